//! Compares the checker for sets and counters with brute-force definitions, which try every order
//! and every subset of the writes.

use dynamo_properties::Property;
use dynamo_properties::clients::{Event, EventKind, Judge, Name, Operation, Store, Verdict};
use proptest::prelude::*;
use std::collections::BTreeSet;

const ELEMENTS: i64 = 3;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    /// A read and its result. A set is encoded as a bit mask.
    Read(i64),
    Member(i64, bool),
    Add(i64),
}

impl Action {
    fn after(self, state: i64) -> Option<i64> {
        match self {
            Action::Read(value) => (value == state).then_some(state),
            Action::Member(element, true) => Some(state | 1 << element),
            Action::Member(element, false) => Some(state & !(1 << element)),
            Action::Add(add) => Some(state + add),
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Call {
    action: Action,
    called: usize,
    /// The time of the answer; `usize::MAX` if there was none.
    answered: usize,
}

/// Builds a history of four clients from random `steps`. Returns its events, and the operations
/// that may have taken effect. Most reads return a recent state.
fn history(store: Store, steps: &[(usize, u8)]) -> (Vec<Event>, Vec<Call>) {
    let (mut events, mut calls, mut states) = (vec![], vec![], vec![0]);
    let mut open: [Option<(Call, bool)>; 4] = [None; 4];
    for (now, &(client, dice)) in (1..).zip(steps) {
        let (state, luck) = (states[states.len() - 1], i64::from(dice / 8));
        let what = match open[client].take() {
            None => {
                let action = match (dice % 8, store) {
                    (0..3, _) => Action::Read(0),
                    (_, Store::Counter) => Action::Add(luck % 5 - 1),
                    (kind, _) => Action::Member(luck % ELEMENTS, kind < 6),
                };
                states.extend(action.after(state).filter(|_| luck < 16));
                open[client] =
                    Some((Call { action, called: now, answered: usize::MAX }, luck < 16));
                EventKind::Call("k".into(), operation(action))
            }
            Some((call @ Call { action: Action::Read(_), .. }, _)) => {
                let back = usize::from(dice % 4).saturating_sub(1).min(states.len() - 1);
                let value = states[states.len() - 1 - back] ^ i64::from(luck == 0);
                calls.push(Call { action: Action::Read(value), answered: now, ..call });
                EventKind::Returned(names(store, value), None)
            }
            Some((_, false)) if dice % 8 == 0 => EventKind::Refused,
            Some((call, is_applied)) => {
                states.extend(call.action.after(state).filter(|_| !is_applied));
                let is_told = dice % 8 > 1;
                calls.push(Call { answered: if is_told { now } else { usize::MAX }, ..call });
                if is_told { EventKind::Stored } else { EventKind::Unknown }
            }
        };
        events.push(Event { line: now as u64, client: client.to_string().into(), what });
    }
    let unanswered = open.into_iter().flatten().map(|(call, _)| call);
    calls.extend(unanswered.filter(|call| !matches!(call.action, Action::Read(_))));
    (events, calls)
}

fn operation(action: Action) -> Operation {
    match action {
        Action::Read(_) => Operation::Read { is_final: true },
        Action::Add(add) => Operation::Add(add),
        Action::Member(element, is_add) => {
            let name = Name::from(element.to_string());
            let context = Some(name.clone());
            if is_add {
                Operation::Write { name, context }
            } else {
                Operation::Delete { name, context }
            }
        }
    }
}

fn names(store: Store, value: i64) -> Vec<Name> {
    let all: Vec<i64> = match store {
        Store::Counter => vec![value],
        _ => (0..ELEMENTS).filter(|element| value >> element & 1 == 1).collect(),
    };
    all.iter().map(|element| element.to_string().into()).collect()
}

fn is_linearizable(
    calls: &[Call],
    done: u32,
    state: i64,
    tried: &mut BTreeSet<(u32, i64)>,
) -> bool {
    let left = || (0..calls.len()).filter(|index| done >> index & 1 == 0);
    let deadline = left().map(|index| calls[index].answered).min().unwrap_or(usize::MAX);
    deadline == usize::MAX
        || tried.insert((done, state))
            && left().filter(|index| calls[*index].called < deadline).any(|index| {
                let next = calls[index].action.after(state);
                next.is_some_and(|next| is_linearizable(calls, done | 1 << index, next, tried))
            })
}

/// Whether every read is regular. A read is regular if the history of all writes and that one read
/// is linearizable. Each element of a set is checked separately. A read of a counter may count any
/// subset of the adds that overlap it.
fn is_regular(store: Store, calls: &[Call]) -> bool {
    let explains = |read: &Call, value: i64, mask: i64| {
        let writes = calls.iter().filter_map(|call| match call.action {
            Action::Member(element, _) if 1 << element == mask => Some(*call),
            Action::Add(_) if call.answered > read.called => {
                Some(Call { answered: usize::MAX, ..*call })
            }
            Action::Add(_) => Some(*call),
            _ => None,
        });
        let all: Vec<Call> =
            writes.chain([Call { action: Action::Read(value & mask), ..*read }]).collect();
        is_linearizable(&all, 0, 0, &mut BTreeSet::new())
    };
    calls.iter().all(|call| match (call.action, store) {
        (Action::Read(value), Store::Counter) => explains(call, value, -1),
        (Action::Read(value), _) => {
            (0..ELEMENTS).all(|element| explains(call, value, 1 << element))
        }
        _ => true,
    })
}

fn compare(store: Store, steps: &[(usize, u8)]) -> Result<(), TestCaseError> {
    let (events, calls) = history(store, steps);
    let mut judge = Judge::new(store);
    events.iter().try_for_each(|event| judge.take(event)).map_err(TestCaseError::fail)?;
    let linearizable = is_linearizable(&calls, 0, 0, &mut BTreeSet::new());
    // A read may return the value of a write that the store later refuses. The `linearizable` check
    // detects this, but the `regular` check does not. So allow `regular` to miss a violation if the
    // history has a refusal.
    let has_refusal = events.iter().any(|event| event.what == EventKind::Refused);
    for finding in judge.findings() {
        let is_refuted = finding.verdict == Verdict::Refuted;
        let agrees = match finding.property {
            Property::Linearizable => is_refuted != linearizable,
            Property::Regular if is_refuted || !has_refusal => {
                is_refuted != is_regular(store, &calls)
            }
            _ => !(is_refuted && linearizable),
        };
        prop_assert!(agrees && finding.verdict != Verdict::Inconclusive, "{finding:?}\n{calls:?}");
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 10_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn histories_of_a_set(steps in prop::collection::vec((0..4_usize, any::<u8>()), 1..32)) {
        compare(Store::Siblings, &steps)?;
    }

    #[test]
    fn histories_of_a_counter(steps in prop::collection::vec((0..4_usize, any::<u8>()), 1..28)) {
        compare(Store::Counter, &steps)?;
    }
}
