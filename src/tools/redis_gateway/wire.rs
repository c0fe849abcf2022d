//! Parses commands and encodes replies. The crate `redis-protocol` encodes the replies. It is not
//! used for commands, because its decoder recurses without a limit: nested arrays from an
//! unauthenticated client could overflow the stack.

use dynamo_protocol::limits::MAX_VALUE_BYTES;
use redis_protocol::resp2::types::{OwnedFrame as Two, Resp2Frame as _};
use redis_protocol::resp3::types::{OwnedFrame as Three, Resp3Frame as _};
use redis_protocol::{resp2, resp3};
use std::io::{self, BufRead, Error, ErrorKind, Read as _, Result};

/// The maximum size of a command. A key, value and context of maximum size fit.
pub(crate) const MAX_BYTES: u64 = 2 << 20;

/// The maximum size of an oversized command that the gateway still reads to its end and discards.
/// Clients do not read while they send. If the gateway closed the connection early, they would
/// report a connection reset instead of the gateway's error message.
pub(crate) const MAX_SKIPPED_BYTES: u64 = 1 << 30;

/// The error kind for an oversized command that was read and discarded. The connection stays
/// usable.
pub(crate) const SKIPPED: ErrorKind = ErrorKind::FileTooLarge;

/// The maximum size of a command before the client has logged in.
pub(crate) const MAX_BYTES_OF_STRANGER: u64 = 4096;

/// The name of a command, and its arguments.
pub(crate) type Command = Vec<Vec<u8>>;

/// Reads the next command, of at most `most` bytes, and returns its words. Accepts a RESP array of
/// strings, or a plain line as typed in a terminal. Keeps at most [`MAX_BYTES`] in memory.
pub(crate) fn read(from: &mut dyn BufRead, most: u64) -> Result<Command> {
    let from = &mut from.take(most);
    let first = line(from)?;
    if !first.starts_with(b"*") {
        // Reject HTTP requests, because any web page can make a browser post commands to this port.
        demand(!first.ends_with(b" HTTP/1.1"), "this is no web server")?;
        return inline_words(&first);
    }
    let mut words = Vec::new();
    for _ in 0..length(&first, "*", most)? {
        let (length, mut word) = (length(&line(from)?, "$", from.limit())?, Vec::new());
        if most - from.limit() + length <= MAX_BYTES {
            from.take(length).read_to_end(&mut word)?;
            words.push(word);
        } else {
            io::copy(&mut from.take(length), &mut io::sink())?;
        }
        demand(line(from)?.is_empty(), "a string is longer than it says")?;
    }
    match most - from.limit() {
        ..=MAX_BYTES => Ok(words),
        bytes => Err(Error::new(
            SKIPPED,
            format!(
                "the command is too large: it has {bytes} bytes; the limit is {MAX_VALUE_BYTES} for a value, and {MAX_BYTES} for a command"
            ),
        )),
    }
}

/// Splits an inline command into words, with the quoting rules of Redis.
fn inline_words(mut rest: &[u8]) -> Result<Command> {
    let mut words = Vec::new();
    loop {
        rest = rest.trim_ascii_start();
        if rest.is_empty() {
            return Ok(words);
        }
        let is_plain = |byte: &&u8| !byte.is_ascii_whitespace() && !b"\"'".contains(byte);
        let mut word = Vec::from_iter(rest.iter().take_while(is_plain).copied());
        rest = &rest[word.len()..];
        if let [quote @ (b'"' | b'\''), quoted @ ..] = rest {
            rest = unquote(*quote, quoted, &mut word)
                .filter(|after| after.first().is_none_or(u8::is_ascii_whitespace))
                .ok_or_else(|| {
                    Error::new(ErrorKind::InvalidData, "unbalanced quotes in request")
                })?;
        }
        words.push(word);
    }
}

/// Appends the text before the closing `quote` to `word`, and returns the text after that quote.
fn unquote<'a>(quote: u8, mut rest: &'a [u8], word: &mut Vec<u8>) -> Option<&'a [u8]> {
    loop {
        let (byte, after) = match rest {
            [] => return None,
            [b'\\', escape @ ..] if quote == b'"' => unescape(escape)?,
            [b'\\', b'\'', after @ ..] => (b'\'', after),
            [byte, after @ ..] if *byte == quote => return Some(after),
            [byte, after @ ..] => (*byte, after),
        };
        word.push(byte);
        rest = after;
    }
}

/// Decodes the escape that follows a backslash. Returns its byte and the remaining text.
fn unescape(text: &[u8]) -> Option<(u8, &[u8])> {
    if let [b'x', high, low, after @ ..] = text
        && let [Some(high), Some(low)] = [high, low].map(|it| char::from(*it).to_digit(16))
    {
        return Some(((high * 16 + low) as u8, after));
    }
    let (letter, after) = text.split_first()?;
    let control = b"nrtba".iter().position(|it| it == letter);
    Some((control.map_or(*letter, |index| b"\n\r\t\x08\x07"[index]), after))
}

const TOO_LONG: &str = "the command is too long";

fn line(from: &mut dyn BufRead) -> Result<Vec<u8>> {
    let mut line = Vec::new();
    from.take(MAX_BYTES).read_until(b'\n', &mut line)?;
    demand(line.pop() == Some(b'\n'), "the command is too long, or ends early")?;
    line.pop_if(|last| *last == b'\r');
    Ok(line)
}

fn length(line: &[u8], sign: &str, most: u64) -> Result<u64> {
    let length = str::from_utf8(line).ok().and_then(|it| it.strip_prefix(sign)?.parse().ok());
    let length = length.ok_or_else(|| {
        Error::new(ErrorKind::InvalidData, format!("expected '{sign}' and a length"))
    })?;
    demand(length <= most, TOO_LONG).map(|()| length)
}

fn demand(holds: bool, otherwise: &str) -> Result<()> {
    if holds { Ok(()) } else { Err(Error::new(ErrorKind::InvalidData, otherwise)) }
}

#[derive(Debug)]
pub(crate) enum Reply {
    Status(&'static str),
    Error(String),
    Number(i64),
    Bytes(Vec<u8>),
    Nil,
    List(Vec<Reply>),
    Map(Vec<(&'static str, Reply)>),
}

/// Returns the first byte that `outcome` has when it is encoded in this `version` of the Redis
/// protocol. That byte gives the reply's type.
pub(crate) fn first_byte(outcome: &Outcome, version: usize) -> u8 {
    match (outcome, version) {
        (Err(_) | Ok(Reply::Error(_)), _) => b'-',
        (Ok(Reply::Status(_)), _) => b'+',
        (Ok(Reply::Number(_)), _) => b':',
        (Ok(Reply::Nil), 3) => b'_',
        (Ok(Reply::Map(_)), 3) => b'%',
        (Ok(Reply::Nil | Reply::Bytes(_)), _) => b'$',
        (Ok(Reply::List(_) | Reply::Map(_)), _) => b'*',
    }
}

impl Reply {
    pub(crate) const OK: Reply = Reply::Status("OK");

    pub(crate) fn text(text: impl Into<String>) -> Reply {
        Reply::Bytes(text.into().into())
    }

    pub(crate) fn encode(self, version: usize) -> Result<Vec<u8>> {
        let mut bytes;
        let length = if version == 3 {
            let frame = self.three();
            bytes = vec![0; frame.encode_len(false)];
            resp3::encode::complete::encode(&mut bytes, &frame, false)
        } else {
            let frame = self.two();
            bytes = vec![0; frame.encode_len(false)];
            resp2::encode::encode(&mut bytes, &frame, false)
        };
        bytes.truncate(length.map_err(|error| Error::other(error.to_string()))?);
        Ok(bytes)
    }

    fn two(self) -> Two {
        match self {
            Reply::Status(text) => Two::SimpleString(text.into()),
            Reply::Error(text) => Two::Error(text),
            Reply::Number(number) => Two::Integer(number),
            Reply::Bytes(bytes) => Two::BulkString(bytes),
            Reply::Nil => Two::Null,
            Reply::List(all) => Two::Array(all.into_iter().map(Reply::two).collect()),
            Reply::Map(all) => {
                let flat = all.into_iter().flat_map(|(name, value)| [Reply::text(name), value]);
                Reply::List(flat.collect()).two()
            }
        }
    }

    fn three(self) -> Three {
        let attributes = None;
        match self {
            Reply::Status(text) => Three::SimpleString { data: text.into(), attributes },
            Reply::Error(data) => Three::SimpleError { data, attributes },
            Reply::Number(number) => Three::Number { data: number, attributes },
            Reply::Bytes(data) => Three::BlobString { data, attributes },
            Reply::Nil => Three::Null,
            Reply::List(all) => {
                Three::Array { data: all.into_iter().map(Reply::three).collect(), attributes }
            }
            Reply::Map(all) => {
                let pairs =
                    all.into_iter().map(|(name, it)| (Reply::text(name).three(), it.three()));
                Three::Map { data: pairs.collect(), attributes }
            }
        }
    }
}

/// A result whose error is the text of an error reply.
pub(crate) type Outcome<T = Reply> = std::result::Result<T, String>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_byte_is_that_of_the_encoded_reply() {
        use Reply::{Error, List, Map, Nil, Number};
        for version in [2, 3] {
            let (error, text) = (Error("ERR".into()), Reply::text(""));
            let replies = [Reply::OK, error, Number(1), text, Nil, List(vec![]), Map(vec![])];
            for outcome in replies.map(Ok) {
                let first = first_byte(&outcome, version);
                assert_eq!(first, outcome.unwrap().encode(version).unwrap()[0]);
            }
        }
    }

    #[test]
    fn an_inline_command_has_the_quotes_of_redis() {
        let words = inline_words(br#" a\n "b c" '' d"'\"\x41\xg\n" '\'\n"' "#).unwrap();
        assert_eq!(words, ["a\\n", "b c", "", "d'\"Axg\n", "'\\n\""].map(str::as_bytes));
        for bad in ["\"a", "it's", "'a'b", "\"a\\", "\"a\\\""] {
            assert!(inline_words(bad.as_bytes()).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_command_past_the_limit_is_skipped() {
        for (bytes, expected) in [(MAX_BYTES, Ok(1)), (MAX_BYTES + 1, Err(SKIPPED))] {
            let word = "v".repeat(bytes as usize - 16);
            let text = format!("*1\r\n${}\r\n{word}\r\nPING\r\n", word.len());
            let mut rest = text.as_bytes();
            let words = read(&mut rest, MAX_SKIPPED_BYTES);
            assert_eq!(words.map(|it| it.len()).map_err(|it| it.kind()), expected);
            assert_eq!(rest, b"PING\r\n");
        }
    }

    #[test]
    fn a_command_is_read_whole_or_not_at_all() {
        let good = b"*2\r\n$3\r\nGET\r\n$3\r\na\r\n\r\n";
        assert_eq!(read(&mut &good[..], good.len() as u64).unwrap(), [b"GET", b"a\r\n"]);
        assert!(read(&mut &good[..], good.len() as u64 - 1).is_err());
        assert!((0..good.len()).all(|length| read(&mut &good[..length], 99).is_err()));
        let words = |count| format!("*{count}\r\n{}", "$0\r\n\r\n".repeat(count as usize));
        assert!(read(&mut words(MAX_BYTES / 6 - 2).as_bytes(), MAX_BYTES).is_ok());
        let (many, nested) = (words(MAX_BYTES / 6), "*1\r\n".repeat(100_000));
        for bad in [
            &many,
            &nested,
            "*-1\r\n",
            "*1\r\n$99999999999\r\n",
            "*1\r\n$1\r\nab\r\n",
            "POST / HTTP/1.1\r\n",
        ] {
            assert!(read(&mut bad.as_bytes(), MAX_BYTES).is_err(), "{bad:.30}");
        }
    }
}
