//! The `SCAN` command. A Redis cursor is a number, but a scan of the cluster resumes at a key. So
//! the gateway remembers that key for each cursor number. It also remembers the scan's *horizons*:
//! for each node, the moment after which newly created keys are skipped, so that the scan ends.

use crate::order::Shown;
use crate::syntax::{is, usage};
use crate::wire::{Outcome, Reply};
use crate::{Gateway, Settings};
use dynamo_client::pool::Horizons;
use dynamo_client::{Bulk, Key, Span};
use dynamo_protocol::limits::MAX_KEY_BYTES;
use dynamo_protocol::membership::LayoutHash;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::str::FromStr;
use std::sync::{Arc, PoisonError};

/// The maximum number of remembered cursors. The oldest is dropped first.
const MAX_CURSORS: usize = 16 * 1024;

/// Maps cursor numbers to the keys at which their scans resume. All connections share it, because a
/// connection pool may send the next `SCAN` on any connection.
pub(crate) type Cursors = VecDeque<(u64, Key, Arc<Horizons>)>;

#[derive(Default)]
pub(crate) struct Scanner {
    bulk: Option<Bulk>,
    cluster: Option<LayoutHash>,
    /// The node addresses with which `bulk` was created. If the gateway's addresses change, `bulk`
    /// is created again.
    nodes: Vec<SocketAddr>,
}

impl Scanner {
    pub(crate) fn scan(&mut self, gateway: &Gateway, cursor: &[u8], options: &[&[u8]]) -> Outcome {
        let (mut span, mut pattern) =
            (Span { values: false, ..Span::of(Key::default()) }, &b"*"[..]);
        let mut wants_strings = true;
        for option in options.chunks(2) {
            match option {
                [what, given] if is(what, "match") && given.len() <= MAX_KEY_BYTES => {
                    pattern = given
                }
                [what, given] if is(what, "count") => span.count = number(given)?,
                [what, given] if is(what, "type") => wants_strings = is(given, "string"),
                _ => return Err(usage("scan")),
            }
        }
        if !wants_strings {
            return Ok(Reply::List(vec![Reply::text("0"), Reply::List(Vec::new())]));
        }
        span.prefix.0.extend(pattern.iter().take_while(|byte| !b"*?[\\".contains(byte)));
        let cursors = || gateway.cursors.lock().unwrap_or_else(PoisonError::into_inner);
        let mut shared = Arc::default();
        if let cursor @ 1.. = number::<u64>(cursor)? {
            let known = cursors().iter().find(|(known, ..)| *known == cursor).cloned();
            (_, span.from, shared) =
                known.ok_or("ERR invalid cursor: it is old, or of another gateway")?;
        }
        let Settings { secrets, timeout, .. } = &gateway.settings;
        let nodes = gateway.lookups.book().nodes(0);
        let cluster = gateway.lookups.book().cluster();
        if nodes != self.nodes || cluster != self.cluster {
            *self = Scanner { bulk: None, nodes, cluster };
        }
        let down = |error| format!("CLUSTERDOWN {error}");
        let bulk = self
            .bulk
            .take()
            .map_or_else(|| Bulk::connect_to(cluster, &self.nodes, secrets.as_ref(), *timeout), Ok);
        let (bulk, mut horizons) =
            (self.bulk.insert(bulk.map_err(down)?), Horizons::clone(&shared));
        let copies = bulk.scan_within(&span, &mut horizons).map_err(down)?;
        // All cursors of one scan share one copy of the horizons, to save memory. Allocate a new
        // copy only if the horizons have changed, which is rare.
        if horizons != *shared {
            shared = Arc::new(horizons);
        }
        let next = copies.next.map_or(0, |key| {
            // Keep cursors below 2^53, so that JavaScript clients can represent them exactly.
            let (cursor, mut cursors) = (rand::random_range(1..1 << 53), cursors());
            cursors.push_front((cursor, key, shared));
            cursors.truncate(MAX_CURSORS);
            cursor
        });
        let all = copies.objects.into_iter();
        let found =
            all.filter(|(key, it)| Shown::of(it.siblings()).exists() && matches(pattern, &key.0));
        let keys = Reply::List(found.map(|(key, _)| Reply::Bytes(key.0)).collect());
        Ok(Reply::List(vec![Reply::text(next.to_string()), keys]))
    }
}

fn number<T: FromStr>(word: &[u8]) -> Outcome<T> {
    str::from_utf8(word).ok().and_then(|it| it.parse().ok()).ok_or_else(|| usage("scan"))
}

/// Whether `text` matches a Redis pattern with `*`, `?`, `[a-z]`, `[^a]` and `\`. Backtracking
/// returns only to the last `*`, so the time is at most the product of the two lengths.
pub(crate) fn matches(mut pattern: &[u8], mut text: &[u8]) -> bool {
    let mut retry = None;
    while let [byte, rest @ ..] = text {
        if let [b'*', after @ ..] = pattern {
            (retry, pattern) = (Some((pattern, rest)), after);
        } else if let Some(next) = after_match(pattern, *byte).map(|after| (after, rest)).or(retry)
        {
            (pattern, text) = next;
        } else {
            return false;
        }
    }
    pattern.iter().all(|byte| *byte == b'*')
}

/// If the first element of `pattern` matches `byte`, returns the rest of the pattern.
fn after_match(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    let (wanted, mut class) = match pattern {
        [] => return None,
        [b'?', rest @ ..] => return Some(rest),
        [b'[', b'^', class @ ..] => (false, class),
        [b'[', class @ ..] => (true, class),
        [b'\\', one, rest @ ..] | [one, rest @ ..] => return (*one == byte).then_some(rest),
    };
    let mut is_inside = false;
    loop {
        let (low, high, rest) = match class {
            [b']', rest @ ..] | rest @ [] => return (is_inside == wanted).then_some(rest),
            [b'\\', one, rest @ ..] => (one, one, rest),
            [low, b'-', high, rest @ ..] => (low.min(high), low.max(high), rest),
            [one, rest @ ..] => (one, one, rest),
        };
        (is_inside, class) = (is_inside || (*low..=*high).contains(&byte), rest);
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn patterns_are_those_of_redis() {
        for (pattern, fits, does_not) in [
            ("h?llo", "hallo", "hllo"),
            ("h*llo*", "hlllo", "helo"),
            ("h[ae]llo", "hello", "hillo"),
            ("h[^e]llo", "hallo", "hello"),
            ("h[a-b]llo", "hbllo", "hcllo"),
            ("a\\*", "a*", "ab"),
            ("", "", "a"),
            ("*a*a*a*a*a*a*a*b", "aaaaaaaab", &"a".repeat(1000)),
        ] {
            let matches = |text: &str| super::matches(pattern.as_bytes(), text.as_bytes());
            assert!(matches(fits) && !matches(does_not), "{pattern}");
        }
    }
}
