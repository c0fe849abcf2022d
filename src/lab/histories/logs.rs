//! Merges the logs of several clients by time. The result does not depend on the order of the logs.
//!
//! Events with equal times are concurrent, so calls go before answers. But each client's own order
//! must stay. If two clients each get an answer and call again at one time, no sequence puts both
//! calls first. Such a run of events is a *tie*.

use super::entry::{Entry, Type};
use dynamo_judge::clients::{Event, EventKind, Name, Operation};
use std::collections::BTreeMap;
use std::ops::Range;

/// Whether the file has several logs one after another. Either time jumps back, or it does not
/// advance at a place where all clients change. Other small jumps are tolerated, because several
/// threads may have written one log.
pub(super) fn are_joined(entries: &[Entry]) -> bool {
    let times: Option<Vec<f64>> = entries.iter().map(|entry| entry.time).collect();
    let Some(times) = times else { return false };
    let least = times.iter().copied().fold(f64::INFINITY, f64::min);
    let most = times.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    let last: BTreeMap<_, usize> = entries.iter().map(|it| &it.process).zip(0..).collect();
    let mut end = 0;
    least < most
        && times.windows(2).enumerate().any(|(place, two)| {
            end = end.max(last[&entries[place].process]);
            two[0] - two[1] > (most - least) / 100.0 || (end == place && two[0] >= two[1])
        })
}

/// Sorts the entries by time, and returns the ties.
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

/// Another possible order of `events`: the clients of each tie are reversed.
pub(super) fn reversed(events: &[Event], ties: &[Range<usize>]) -> Vec<Event> {
    let mut events = events.to_vec();
    for tie in ties {
        events[tie.clone()].sort_by(|one, other| other.client.cmp(&one.client));
    }
    events
}

/// Puts each call of a tie before the answers of all other clients. Only one client of each tie
/// keeps its own order; the others' calls start new sessions. A violation in the result is a
/// violation in every possible order.
pub(super) fn overlapping(events: &[Event], ties: &[Range<usize>]) -> Vec<Event> {
    let (mut ranked, mut sessions) = (Vec::new(), BTreeMap::new());
    // Prefer a writer: if its writes overlapped, later reads could return either.
    let writes = |it: &&Event| matches!(&it.what, EventKind::Call(_, call) if !matches!(call, Operation::Read { .. }));
    let writer = |tie: &Range<usize>| events[tie.clone()].iter().find(writes);
    let kept = Vec::from_iter(ties.iter().map(|tie| writer(tie).unwrap_or(&events[tie.start])));
    for (place, event) in events.iter().enumerate() {
        let at = ties.partition_point(|tie| tie.end <= place);
        let rank = match ties.get(at).filter(|tie| tie.contains(&place)) {
            None => (place, 0),
            Some(tie) if event.client == kept[at].client => (tie.start, 1),
            Some(tie) if matches!(event.what, EventKind::Call(..)) => {
                let session = Name::unique(&event.client.to_string(), &place.to_string());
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
