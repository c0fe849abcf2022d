//! Checks the reads of a set, one element at a time.
//!
//! Each element is a register that is present or absent; adds and removes are its writes. Write A
//! is *replaced* by write B if B starts after A was acknowledged. An unanswered write may take
//! effect at any time, so nothing replaces it. Each element begins with a remove at time 0.

use super::Name;
use crate::Property;
use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    vec,
    vec::Vec,
};

#[derive(Debug, Default)]
pub(super) struct Set {
    elements: BTreeMap<Name, Element>,
    /// The unanswered writes, keyed by their start time. Each has its element, `true` for an add or
    /// `false` for a remove, and its line in the history.
    open: BTreeMap<u64, (Name, bool, u64)>,
    sessions: BTreeMap<Name, Session>,
    /// The elements that a read must return, because no remove so far can have undone their last
    /// add. The checker tests a read only on these elements, on those that the read returned, and
    /// on those in its session's `watched`.
    expected: BTreeSet<Name>,
}

#[derive(Debug, Default)]
struct Session {
    known: BTreeMap<Name, Known>,
    /// The elements whose absence from this session's next read may violate `monotonic-reads`. An
    /// element leaves this set if an acknowledged remove was in progress at the time `Known::seen`.
    /// Such a remove explains every later absence.
    watched: BTreeSet<Name>,
}

#[derive(Debug)]
struct Element {
    adds: Writes,
    removes: Writes,
    /// The latest failed add of this element, as the line numbers of its call and its answer in the
    /// history.
    failed: Option<(u64, u64)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Write {
    called: u64,
    acknowledged: u64,
    line: u64,
}

/// The writes of one kind (adds or removes) to one element of a set. In `youngest` and in `oldest`,
/// both the start times and the times of acknowledgement increase.
#[derive(Debug, Default)]
struct Writes {
    /// Lets `latest_before` find the latest start among the writes acknowledged before a given
    /// time. An acknowledged write is appended only if it started later than all writes in the
    /// list.
    youngest: Vec<Write>,
    /// Lets `surviving` find the earliest start among the writes acknowledged since a given time.
    /// Each acknowledged write is appended, after the entries that did not start before it have
    /// been removed.
    oldest: Vec<Write>,
    /// The call times of the unanswered writes.
    unanswered: BTreeSet<u64>,
}

/// Records what one session has written and read of one element of a set.
#[derive(Clone, Copy, Debug, Default)]
struct Known {
    /// The session's latest acknowledged write, and whether that is an add.
    own: Option<(Write, bool)>,
    /// A lower bound on the start time of the newest add or remove that the session has read.
    seen: u64,
}

impl Writes {
    fn acknowledge(&mut self, write: Write) {
        if self.youngest.last().is_none_or(|last| last.called < write.called) {
            self.youngest.push(write);
        }
        self.oldest.truncate(self.oldest.partition_point(|other| other.called < write.called));
        self.oldest.push(write);
    }

    /// Of the writes that were acknowledged before `moment`, returns the one that started last.
    fn latest_before(&self, moment: u64) -> Option<&Write> {
        self.youngest[..self.youngest.partition_point(|write| write.acknowledged < moment)].last()
    }

    /// Considers the writes that are unanswered, or were acknowledged at `moment` or later, and
    /// returns their earliest start time. A write that starts at `moment` replaces none of them.
    fn surviving(&self, moment: u64) -> Option<u64> {
        let first =
            self.oldest.get(self.oldest.partition_point(|write| write.acknowledged < moment));
        first.map(|write| write.called).into_iter().chain(self.unanswered.first().copied()).min()
    }
}

impl Element {
    fn new() -> Element {
        let mut removes = Writes::default();
        removes.acknowledge(Write::default());
        Element { adds: Writes::default(), removes, failed: None }
    }

    /// Whether an acknowledged remove was open at `moment`.
    fn was_being_removed(&self, moment: u64) -> bool {
        let oldest = &self.removes.oldest;
        let first = oldest.get(oldest.partition_point(|remove| remove.acknowledged < moment));
        first.is_some_and(|remove| remove.called <= moment)
    }

    fn is_expected(&self) -> bool {
        self.adds.youngest.last().is_some_and(|add| self.removes.surviving(add.called).is_none())
    }

    fn writes(&mut self, is_add: bool) -> &mut Writes {
        if is_add { &mut self.adds } else { &mut self.removes }
    }
}

/// An answered read.
pub(super) struct Read<'a> {
    pub(super) client: &'a Name,
    pub(super) called: u64,
    pub(super) values: &'a [Name],
    pub(super) is_final: bool,
}

impl Set {
    pub(super) fn call(&mut self, now: u64, line: u64, name: &Name, is_add: bool) {
        let element = self.elements.entry(name.clone()).or_insert_with(Element::new);
        element.writes(is_add).unanswered.insert(now);
        self.open.insert(now, (name.clone(), is_add, line));
        self.update_expected(name);
    }

    pub(super) fn acknowledge(&mut self, called: u64, now: u64, client: &Name) {
        let Some((name, is_add, line)) = self.close(called) else { return };
        let write = Write { called, acknowledged: now, line };
        if let Some(element) = self.elements.get_mut(&name) {
            element.writes(is_add).acknowledge(write);
        }
        self.update_expected(&name);
        let session = self.sessions.entry(client.clone()).or_default();
        session.known.entry(name).or_default().own = Some((write, is_add));
    }

    pub(super) fn refuse(&mut self, called: u64, line: u64) {
        let Some((name, is_add, call)) = self.close(called) else { return };
        if is_add && let Some(element) = self.elements.get_mut(&name) {
            element.failed = Some((call, line));
        }
        self.update_expected(&name);
    }

    fn update_expected(&mut self, name: &Name) {
        if self.elements.get(name).is_some_and(Element::is_expected) {
            self.expected.insert(name.clone());
        } else {
            self.expected.remove(name);
        }
    }

    fn close(&mut self, called: u64) -> Option<(Name, bool, u64)> {
        let (name, is_add, line) = self.open.remove(&called)?;
        self.elements.get_mut(&name)?.writes(is_add).unanswered.remove(&called);
        Some((name, is_add, line))
    }

    pub(super) fn end_session(&mut self, client: &Name) {
        self.sessions.remove(client);
    }

    /// Checks a read of the set. Returns each violated property once, with the first cause found.
    pub(super) fn read(&mut self, read: &Read<'_>) -> Vec<(Property, String)> {
        let (mut wrong, mut present) = (vec![], BTreeSet::new());
        for value in read.values {
            if !present.insert(value) {
                wrong.push((Property::NoFalseConcurrency, format!("{value} is there twice")));
            }
            if self.elements.get(value).is_none_or(|element| element.adds.surviving(0).is_none()) {
                let why = match self.elements.get(value).and_then(|element| element.failed) {
                    Some((call, answer)) => {
                        format!("whose add failed in lines {call} and {answer}")
                    }
                    None => "which nobody had added".into(),
                };
                wrong.push((Property::Regular, format!("it returns {value}, {why}")));
                present.remove(value);
            }
        }
        let session = self.sessions.entry(read.client.clone()).or_default();
        // For each property, count the elements that the read lacks although it must have them.
        let mut missed = BTreeMap::new();
        let watched = core::mem::take(&mut session.watched);
        let names = present.iter().copied().chain(&self.expected).chain(&watched);
        for name in BTreeSet::from_iter(names) {
            let element = &self.elements[name];
            let (known, earlier) = (session.known.entry(name.clone()).or_default(), wrong.len());
            check(name, element, present.contains(name), read, known, &mut wrong);
            if !element.was_being_removed(known.seen) {
                session.watched.insert(name.clone());
            }
            for (property, _) in wrong[earlier..].iter().filter(|_| !present.contains(name)) {
                *missed.entry(*property).or_insert(0) += 1;
            }
        }
        wrong.sort_by_key(|(property, _)| *property);
        wrong.dedup_by_key(|(property, _)| *property);
        for (property, why) in &mut wrong {
            if let Some(count @ 2..) = missed.get(property) {
                *why += &format!(" ({count} of {} elements are missing)", self.elements.len());
            }
        }
        wrong
    }
}

/// Checks one element in a read of a set. If the read returns the element, there must be an add of
/// it. Otherwise there must be a remove; the element's initial absence counts as one. That add or
/// remove must not have been replaced by a write that the read was required to see.
fn check(
    name: &Name,
    element: &Element,
    is_present: bool,
    read: &Read<'_>,
    known: &mut Known,
    wrong: &mut Vec<(Property, String)>,
) {
    let (explaining, opposite) = if is_present {
        (&element.adds, &element.removes)
    } else {
        (&element.removes, &element.adds)
    };
    let is_missed = |write: &&Write| explaining.surviving(write.called).is_none();
    let say = |write: &Write, which: &str| {
        if is_present {
            format!("{name} is back after the remove of line {}, {which}", write.line)
        } else {
            format!("it misses {name} of line {}, {which}", write.line)
        }
    };
    if let Some(write) = opposite.latest_before(read.called).filter(is_missed) {
        wrong.push((Property::Regular, say(write, "which was acknowledged before")));
        if read.is_final {
            wrong.push((Property::NoLostWrite, say(write, "so that write is lost")));
        }
    }
    let own = known.own.as_ref().filter(|(_, is_add)| *is_add != is_present);
    if let Some(write) = own.map(|(write, _)| write).filter(is_missed) {
        wrong.push((Property::ReadYourWrites, say(write, "its own write")));
    }
    match explaining.surviving(known.seen) {
        Some(called) => known.seen = known.seen.max(called),
        None => {
            let why = if is_present {
                format!("{name} is back, although it had read that {name} was removed")
            } else {
                format!("it misses {name}, which it had read before")
            };
            wrong.push((Property::MonotonicReads, why));
            known.seen = explaining.surviving(0).unwrap_or_default();
        }
    }
}
