//! Splits a history into records: JSON objects or EDN maps, one after another or in one list.
//! In Jepsen's `history.txt` and `jepsen.log`, a record is one line.

use super::caveats::{Cause, Caveats};
use super::data::{Data, Scalar};
use super::lines::{Lines, columns, is_remark, with_events_on_new_lines};
use anyhow::{Result, anyhow, bail};
use clojure_reader::edn;
use clojure_reader::error::Code;
use serde_json::{Deserializer, Value};
use std::fmt::Display;

/// The maximum nesting depth of a record; EDN tags count as levels too. The limit prevents a stack
/// overflow, because the EDN parser is recursive.
const MAX_DEPTH: usize = 64;

/// The fields of an event that `Entry::of` reads.
const FIELDS: [&str; 10] =
    ["type", "f", "final", "final?", "time", "key", "value", "values", "request", "context"];

pub(super) struct Records {
    text: String,
    /// The number of bytes of `text` consumed so far.
    read: usize,
    /// The line number at the offset `read`.
    line: u64,
    format: Format,
    lines: Lines,
    /// Whether the last record is incomplete, for example because the program that wrote it was
    /// killed.
    pub(super) is_cut_off: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    Json,
    Edn,
    Text,
}

/// Whether a character separates records: white space, and the commas and brackets of a list.
fn is_between(c: char) -> bool {
    c.is_whitespace() || "[](),".contains(c)
}

impl Records {
    pub(super) fn new(text: String) -> Result<Records> {
        let text = if text.contains('\n') { text } else { text.replace('\r', "\n") };
        let first = text.trim_start_matches(is_between);
        let events = (!first.starts_with('{')).then(|| with_events_on_new_lines(&text));
        let lines = events.as_deref().and_then(Lines::of);
        let format = match first.strip_prefix('{').map(str::trim_start) {
            Some(inner) if inner.starts_with(['"', '}']) => Format::Json,
            Some(_) => Format::Edn,
            None if lines.is_some() => Format::Text,
            None if first.is_empty() || first.starts_with(['#', ';']) => Format::Edn,
            None => {
                let begin: String = first.chars().take(20).collect();
                bail!(
                    "a history has JSON objects or EDN maps, as in {{\"process\": 0, \"type\": \"invoke\", ...}}, or \
                     lines such as `0 :invoke :read nil`, but this begins with {begin:?}"
                )
            }
        };
        Ok(Records {
            text: if format == Format::Text { events.unwrap_or(text) } else { text },
            read: 0,
            line: 1,
            format,
            lines: lines.unwrap_or_default(),
            is_cut_off: false,
        })
    }

    pub(super) fn format(&self) -> &'static str {
        match self.format {
            Format::Json => "JSON",
            Format::Edn => "EDN",
            Format::Text => "Jepsen's text",
        }
    }

    /// The next record, and the line on which it ends.
    pub(super) fn next_record(&mut self, caveats: &mut Caveats) -> Result<Option<(u64, Data)>> {
        if self.format == Format::Text {
            self.skip_lines(caveats)?;
        }
        self.skip();
        if self.read == self.text.len() || self.is_cut_off {
            return Ok(None);
        }
        let record = match self.format {
            Format::Json => self.next_json()?,
            Format::Edn => self.next_edn()?,
            Format::Text => Some(self.next_line()?),
        };
        // An incomplete record is allowed only at the end of the file. If more records follow,
        // report an error: the unclosed record would otherwise hide them all.
        let rest = &self.text[self.read..];
        let processes = || rest.matches(":process").chain(rest.matches("\"process\""));
        let has_next = || rest.contains("\n{") || processes().count() > 1;
        if record.is_none() && has_next() {
            return Err(at(
                self.line,
                "this record is not closed; add its missing bracket or quote",
            ));
        }
        self.is_cut_off = record.is_none();
        Ok(record.map(|record| (self.line, record)))
    }

    fn next_json(&mut self) -> Result<Option<Data>> {
        let mut values = Deserializer::from_str(&self.text[self.read..]).into_iter::<Value>();
        let (value, end) = (values.next(), values.byte_offset());
        match value {
            Some(Ok(value)) => {
                self.go_on(end);
                if is_rounded(&value) {
                    let why =
                        "a number is too large to be represented exactly; write it as a string";
                    return Err(at(self.line, why));
                }
                Ok(Some(value.into()))
            }
            Some(Err(error)) if !error.is_eof() => {
                let line = self.line + error.line() as u64 - 1 - u64::from(error.column() == 0);
                let text = error.to_string();
                let what = text.split(" at line").next().unwrap_or_default();
                Err(at(line, format_args!("no JSON: {what}")))
            }
            _ => Ok(None),
        }
    }

    fn next_edn(&mut self) -> Result<Option<Data>> {
        let record = first_edn(&self.text[self.read..]).map_err(|what| at(self.line, what))?;
        let Some((record, end)) = record else { return Ok(None) };
        self.go_on(end);
        Ok(Some(record))
    }

    fn next_line(&mut self) -> Result<Data> {
        let line = self.text[self.read..].lines().next().unwrap_or_default();
        let wrong = || {
            at(
                self.line,
                "an event has a process, a type, an operation and one value, as in `0 :ok :read 7`; correct the line, or use history.edn",
            )
        };
        let (words @ [process, r#type, _], rest) = columns(line).ok_or_else(wrong)?;
        let word = |word: &str| Data::Text(word.into(), Scalar::Bare);
        let names = ["process", "type", "f"].map(String::from);
        let mut fields = Vec::from_iter(names.into_iter().zip(words.map(word)));
        // Parse the value only for a client's `invoke` and `ok` events. Other events end in free
        // text, such as an error message, and no verdict needs their values.
        if process != "nemesis" && matches!(r#type, "invoke" | "ok") {
            let list = format!("[{}]", rest.split('\t').next().unwrap_or_default());
            match first_edn(&list).map_err(|what| at(self.line, what))? {
                Some((Data::List(mut values), end)) if values.len() == 1 && end == list.len() => {
                    fields.push(("value".into(), values.remove(0)))
                }
                _ => return Err(wrong()),
            }
        }
        self.go_on(line.len());
        Ok(Data::Map(fields))
    }

    /// Advances to the next event line of Jepsen's text format, and counts the skipped lines in
    /// `caveats`. Fails if the log contains a second test.
    fn skip_lines(&mut self, caveats: &mut Caveats) -> Result<()> {
        while let Some(line) = self.text[self.read..].split_inclusive('\n').next() {
            if self.lines.begins_again(line) {
                return Err(at(self.line, "another test begins here; split the log"));
            }
            if !is_remark(line.trim_start()) {
                if !self.lines.skips(line) {
                    break;
                }
                caveats.count(Cause::SkippedLine, self.line);
            }
            self.go_on(line.len());
        }
        Ok(())
    }

    /// Skips the separators between records, and EDN's comments.
    fn skip(&mut self) {
        loop {
            let left = self.text[self.read..].trim_start_matches(is_between);
            self.go_on(self.text.len() - self.read - left.len());
            let signs: &[char] = if self.format == Format::Text { &[';', '#'] } else { &[';'] };
            if !self.text[self.read..].starts_with(signs) {
                return;
            }
            let left = &self.text[self.read..];
            self.go_on(left.find(['\n', '\r']).unwrap_or(left.len()));
        }
    }

    fn go_on(&mut self, bytes: usize) {
        let passed = &self.text.as_bytes()[self.read..self.read + bytes];
        self.line += passed.iter().filter(|byte| **byte == b'\n').count() as u64;
        self.read += bytes;
    }
}

/// Parses the first EDN collection in `text`. Returns it with the offset of its end, or `None` if
/// its closing bracket is missing.
fn first_edn(text: &str) -> Result<Option<(Data, usize)>, String> {
    let Some(Extent { end, suffixes, parts }) = extent(text)? else { return Ok(None) };
    let mut plain = text.as_bytes()[..end].to_vec();
    suffixes.into_iter().for_each(|suffix| plain[suffix] = b' ');
    // The EDN parser cannot read some forms that Clojure prints. So replace the value of each field
    // that is not needed by `0` before parsing.
    let fields = || parts.chunks_exact(2).map(|pair| (pair[0].1, pair[0].0..pair[1].0, pair[1].1));
    let is_nemesis = fields().any(|(key, _, value)| (key, value) == (":process", ":nemesis"));
    for (key, value, _) in fields() {
        let name = key.trim_matches([':', '"']);
        if !(name == "process" || (!is_nemesis && FIELDS.contains(&name))) {
            plain[value.clone()].fill(b' ');
            plain[value.end - 1] = b'0';
        }
    }
    let plain = String::from_utf8(plain).expect("whole tokens were replaced by ASCII");
    match edn::read(&plain) {
        Ok((record, _)) => Ok(Some((Data::from(&record), end))),
        Err(error) if error.code == Code::UnexpectedEOF => Ok(None),
        Err(error) => Err(format!("no EDN: {:?}", error.code)),
    }
}

/// Whether `value` contains a number so large that parsing it as a float may have rounded it.
fn is_rounded(value: &Value) -> bool {
    match value {
        Value::Number(number) => {
            number.is_f64() && number.as_f64().is_some_and(|it| it.abs() >= 1e15)
        }
        Value::Array(parts) => parts.iter().any(is_rounded),
        Value::Object(map) => map.values().any(is_rounded),
        _ => false,
    }
}

/// What a scan of one EDN record has found.
struct Extent<'t> {
    end: usize,
    /// The offsets of the suffixes of big numbers, such as the `N` of `12N`.
    suffixes: Vec<usize>,
    /// If the record is a map, this lists its keys and values in order. Each entry is the offset at
    /// which the key or value ends, and its last token.
    parts: Vec<(usize, &'t str)>,
}

/// Scans the first EDN record in `text`. Returns `None` if the record is not closed.
fn extent(text: &str) -> Result<Option<Extent<'_>>, String> {
    let (mut open, mut suffixes, mut parts, mut place) = (Vec::new(), Vec::new(), Vec::new(), 0);
    while place < text.len() {
        let token = token(&text[place..]);
        place += token.len();
        match token.as_bytes() {
            b"{" | b"[" | b"(" | b"#{" => open.push(Open::Collection),
            // Reject a lone `#`. The EDN parser would read the next word as the name of a tag, and
            // so nest deeper than this function counts. That would defeat `MAX_DEPTH`.
            b"#" => return Err("no EDN: a `#` has no name".into()),
            b"#_" => open.push(Open::Discard),
            [b'#', rest @ ..] if !rest.starts_with(b"#") => open.push(Open::Tag),
            b"}" | b"]" | b")" => {
                while open.pop().is_some_and(|it| it != Open::Collection) {}
                if !open.contains(&Open::Collection) {
                    parts.retain(|_| token == "}");
                    return Ok(Some(Extent { end: place, suffixes, parts }));
                }
                parts.extend(end_value(&mut open).then_some((place, token)));
            }
            _ if token.starts_with(|it: char| it.is_whitespace() || ",;".contains(it)) => {}
            _ => {
                let is_big =
                    matches!(token.as_bytes(), [digits @ .., b'N' | b'M'] if is_number(digits));
                suffixes.extend(is_big.then_some(place - 1));
                parts.extend(end_value(&mut open).then_some((place, token)));
            }
        }
        if open.len() > MAX_DEPTH {
            return Err(format!("a record is nested more than {MAX_DEPTH} levels deep"));
        }
    }
    if open.contains(&Open::Collection) { Ok(None) } else { Err("this is not an EDN map".into()) }
}

/// An EDN construct that has begun but not ended yet. Each one is a level of nesting.
#[derive(PartialEq)]
enum Open {
    Collection,
    Tag,
    /// `#_`, which drops the next value.
    Discard,
}

/// Updates `open` after a value has ended: pops the tags that apply to the value, and a `#_` that
/// discards it. Returns whether the value is a direct element of the outermost collection, and is
/// not discarded.
fn end_value(open: &mut Vec<Open>) -> bool {
    while open.pop_if(|it| *it == Open::Tag).is_some() {}
    let is_discarded = open.pop_if(|it| *it == Open::Discard).is_some();
    let depth = open.iter().filter(|it| **it == Open::Collection).count();
    !is_discarded && depth == 1 && open.last() == Some(&Open::Collection)
}

/// Returns the first EDN token of `text`: a string, a comment, a word or a delimiter. `text` must
/// not be empty.
fn token(text: &str) -> &str {
    let until = |skipped: usize, ends: &mut dyn FnMut(char) -> bool| {
        text.char_indices().skip(skipped).find(|it| ends(it.1)).map_or(text.len(), |it| it.0)
    };
    let (mut is_escaped, mut is_sign) = (false, |it| is_between(it) || "{};\"".contains(it));
    let mut closes = |it| {
        let is_plain = !is_escaped;
        is_escaped = is_plain && it == '\\';
        is_plain && it == '"'
    };
    let length = match text.as_bytes() {
        [b'#', b'_' | b'{', ..] => 2,
        [b';', ..] => until(1, &mut |it| it == '\n' || it == '\r'),
        [b'"', ..] => text.len().min(1 + until(1, &mut closes)),
        [b'\\', ..] => until(2, &mut is_sign),
        _ if text.starts_with(is_sign) => until(1, &mut |_| true),
        _ => until(1, &mut is_sign),
    };
    &text[..length]
}

/// Whether the last word of these bytes is a number.
fn is_number(bytes: &[u8]) -> bool {
    let word = bytes.iter().rev().take_while(|byte| !is_end(Some(byte)));
    let mut word = word.peekable();
    word.peek().is_some_and(|last| last.is_ascii_digit())
        && word.all(|byte| byte.is_ascii_digit() || b"+-.".contains(byte))
}

fn is_end(byte: Option<&u8>) -> bool {
    byte.is_none_or(|byte| byte.is_ascii_whitespace() || b"{}[](),\"".contains(byte))
}

fn at(line: u64, what: impl Display) -> anyhow::Error {
    anyhow!("line {line}: {what}")
}
