//! Checks one answer to a read.

use super::findings::Findings;
use super::session::Session;
use super::writes::{Begun, Found, Past, Returned, Successor, Writes};
use super::{EventKind, Name, Store};
use crate::Property;
use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::fmt::Display;
use dynamo_protocol::words::listed;

/// The maximum number of values that the description of a violation lists.
const MOST_LISTED: usize = 10;

#[derive(Clone, Copy, Debug)]
pub(super) struct Answer<'a> {
    pub(super) line: u64,
    pub(super) client: &'a Name,
    pub(super) what: &'a EventKind,
}

pub(super) struct ReadAnswer<'a> {
    pub(super) key: &'a Name,
    pub(super) store: Store,
    pub(super) writes: &'a Writes,
    /// The session of the client that has read, if the client has one for this key.
    pub(super) session: Option<&'a Session>,
    pub(super) answer: Answer<'a>,
    pub(super) values: &'a [Name],
    pub(super) returned: &'a Returned,
}

impl ReadAnswer<'_> {
    pub(super) fn judge(&self, begun: &Begun, is_final: bool, findings: &mut Findings) {
        let writes = self.writes;
        let frontier = writes.missed(self.returned, &begun.frontier);
        if !self.is_outdated(begun, findings) {
            self.miss(Property::Regular, &frontier, "which was acknowledged before", findings);
        }
        if is_final {
            self.miss(
                Property::NoLostWrite,
                &frontier,
                "and no later read can return it",
                findings,
            );
        }
        if let Some(session) = self.session {
            let own = writes.gone_back(self.returned, &session.own);
            self.miss(Property::ReadYourWrites, &own, "its own write", findings);
            let seen = writes.gone_back(self.returned, &session.seen);
            match writes.back(&session.vanished, self.returned) {
                Some(Past { name, .. }) => findings.violated(Property::MonotonicReads, || {
                    self.say(format_args!("it had read before that {name} was deleted"))
                }),
                None => {
                    self.miss(Property::MonotonicReads, &seen, "which it had read before", findings)
                }
            }
        }
        if self.store == Store::Siblings {
            self.judge_siblings(findings);
        }
    }

    /// Whether the read returned an invalid value: one that was never written, or was certainly
    /// replaced before the read began. If so, records a violation of `regular`.
    fn is_outdated(&self, begun: &Begun, findings: &mut Findings) -> bool {
        let writes = self.writes;
        if let Some((past, newer)) = writes.stale(begun, self.returned) {
            findings.violated(Property::Regular, || match newer {
                Successor::Delete { line } => self.say(format_args!(
                    "{} was deleted in line {line}, before the read began",
                    past.name
                )),
                Successor::Value(newer) if past.is_delete => {
                    self.say(format_args!("{newer} was written before the read began"))
                }
                Successor::Value(newer) => {
                    self.say(format_args!("{newer} had replaced {} before", past.name))
                }
            });
            return true;
        }
        if let Some(value) = &self.returned.unknown {
            match writes.against_unknown(begun, value) {
                Some(why) => {
                    findings.violated(Property::Regular, || {
                        self.say(format_args!("it returns {value}, {why}"))
                    });
                    return true;
                }
                None => findings.unsure(Property::Regular, || {
                    self.say(format_args!("{value} was replaced, perhaps before the read began"))
                }),
            }
        }
        false
    }

    fn judge_siblings(&self, findings: &mut Findings) {
        if let Some((older, newer)) = self.writes.ordered(&self.returned.known) {
            findings.violated(Property::NoFalseConcurrency, || {
                self.say(format_args!("{} had replaced {}", newer.name, older.name))
            });
        }
        let mut known = self.returned.known.clone();
        known.sort_unstable();
        if let Some(twice) = known.windows(2).find(|pair| pair[0] == pair[1]) {
            let name = self.writes.get(twice[0]).map(|past| past.name.to_string());
            findings.violated(Property::NoFalseConcurrency, || {
                self.say(format_args!("{} is there twice", name.unwrap_or_default()))
            });
        }
    }

    fn miss(
        &self,
        property: Property,
        missed: &Found<&Past>,
        which: &str,
        findings: &mut Findings,
    ) {
        match missed {
            Found::Nothing => {}
            Found::It(past) => findings.violated(property, || {
                let name: &dyn Display = if past.is_delete { &"the delete" } else { &past.name };
                self.say(format_args!("it misses {name} of line {}, {which}", past.line))
            }),
            Found::Unsure => findings.unsure(property, || {
                self.say(format_args!("it depends on writes long ago whether this is right"))
            }),
        }
    }

    fn say(&self, what: core::fmt::Arguments<'_>) -> String {
        sentence(self.answer, self.values, self.key, what)
    }
}

/// Says what is wrong with the answer to a read.
pub(super) fn sentence(
    answer: Answer<'_>,
    values: &[Name],
    key: &Name,
    what: impl Display,
) -> String {
    let Answer { line, client, .. } = answer;
    let key = key_words(key);
    format!("In line {line}, client {client} reads {} from {key}: {what}.", list(values))
}

/// Formats a key for a message as `key NAME`, so that the reader does not mistake it for a value. A
/// history without keys uses the placeholder name `the store`, which gets no prefix.
pub(super) fn key_words(key: &Name) -> String {
    if &*key.0 == "the store" { key.to_string() } else { format!("key {key}") }
}

/// Formats values as `v1 and v2`, or `nothing`.
pub(super) fn list(values: &[Name]) -> String {
    match values {
        [] => "nothing".into(),
        _ if values.len() > MOST_LISTED => {
            let first: Vec<String> = values[..MOST_LISTED].iter().map(Name::to_string).collect();
            format!("{} and {} more", first.join(", "), values.len() - MOST_LISTED)
        }
        _ => listed(values, " and "),
    }
}
