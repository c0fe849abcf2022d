//! Merges the logs of several clients by time. The result does not depend on the order of the logs.
//!
//! Events with equal timestamps count as concurrent, so calls are sorted before answers. But the
//! order of each client's own events must be kept. If two clients each get an answer and make their
//! next call at the same timestamp, no order can put both calls before both answers. Such a group
//! of events is called a *tie*.

use super::entry::{Entry, Type};
use dynamo_properties::clients::{Event, EventKind, Name, Operation};
use std::collections::BTreeMap;
use std::ops::Range;

/// Returns whether the file consists of several logs that were concatenated. There are two signs.
/// Either the time jumps back by more than 1% of the total duration. Or the time does not advance
/// at a point after which none of the earlier clients appears again. Other small jumps back are
/// tolerated, because several threads may have written one log.
pub(super) fn are_joined(entries: &[Entry]) -> bool {
    let times: Option<Vec<f64>> = entries.iter().map(|entry| entry.time).collect();
    let Some(times) = times else { return false };
    let least = times.iter().copied().fold(f64::INFINITY, f64::min);
    let most = times.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    let last: BTreeMap<_, usize> = entries.iter().map(|it| &it.process).zip(0..).collect();
    let mut end = 0;
    least < most
        && times.windows(2).enumerate().any(|(index, two)| {
            end = end.max(last[&entries[index].process]);
            two[0] - two[1] > (most - least) / 100.0 || (end == index && two[0] >= two[1])
        })
}

/// Sorts the entries by time. Returns the index ranges of the ties, which are the groups of entries
/// whose order the timestamps leave open.
pub(super) fn merge(entries: &mut [Entry]) -> Vec<Range<usize>> {
    entries.sort_by(|one, other| one.time.partial_cmp(&other.time).expect("no time is NaN"));
    let (mut ties, mut start) = (Vec::new(), 0);
    for group in entries.chunk_by_mut(|one, other| one.time == other.time) {
        let (mut first_answer, mut last_call) = (BTreeMap::new(), BTreeMap::new());
        for entry in &*group {
            match entry.r#type {
                Type::Invoke => _ = last_call.insert(entry.process.clone(), entry.number),
                _ => _ = first_answer.entry(entry.process.clone()).or_insert(entry.number),
            }
        }
        let is_early = |it: &Entry| first_answer.get(&it.process).is_none_or(|at| it.number < *at);
        let is_late = |it: &Entry| last_call.get(&it.process).is_none_or(|at| it.number > *at);
        group.sort_by_cached_key(|it| (!is_early(it), is_late(it), it.process.clone()));
        let (from, to) =
            (group.partition_point(is_early), group.partition_point(|it| !is_late(it)));
        if group[from..to].windows(2).any(|two| two[0].process != two[1].process) {
            ties.push(start + from..start + to);
        }
        start += group.len();
    }
    ties
}

/// Returns another possible order of `events`, in which the clients within each tie (a group of
/// events with equal timestamps) come in reverse order.
pub(super) fn reversed(events: &[Event], ties: &[Range<usize>]) -> Vec<Event> {
    let mut events = events.to_vec();
    for tie in ties {
        events[tie.clone()].sort_by(|one, other| other.client.cmp(&one.client));
    }
    events
}

/// Returns the most permissive order of `events`. A violation in this order is a violation in every
/// possible order.
///
/// Within each tie (a group of events with equal timestamps), every call moves before the answers
/// of all other clients. Only one client of each tie can keep its own order. The calls of the
/// others start new sessions, so that they may overlap their own client's previous request.
pub(super) fn overlapping(events: &[Event], ties: &[Range<usize>]) -> Vec<Event> {
    let (mut ranked, mut sessions) = (Vec::new(), BTreeMap::new());
    // Choose the client that keeps its own order in each tie. Prefer one that writes: if its writes
    // overlapped, later reads could return either value, and the check would be weaker.
    let writes = |it: &&Event| matches!(&it.what, EventKind::Call(_, call) if !matches!(call, Operation::Read { .. }));
    let writer = |tie: &Range<usize>| events[tie.clone()].iter().find(writes);
    let kept = Vec::from_iter(ties.iter().map(|tie| writer(tie).unwrap_or(&events[tie.start])));
    for (index, event) in events.iter().enumerate() {
        let at = ties.partition_point(|tie| tie.end <= index);
        let rank = match ties.get(at).filter(|tie| tie.contains(&index)) {
            None => (index, 0),
            Some(tie) if event.client == kept[at].client => (tie.start, 1),
            Some(tie) if matches!(event.what, EventKind::Call(..)) => {
                let session = Name::unique(&event.client.to_string(), &index.to_string());
                sessions.insert(&event.client, session);
                (tie.start, 0)
            }
            Some(tie) => (tie.start, 2),
        };
        let client = sessions.get(&event.client).unwrap_or(&event.client).clone();
        ranked.push((rank, Event { client, ..event.clone() }));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, event)| event).collect()
}
