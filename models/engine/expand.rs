//! Processes one batch of the breadth-first search, in two phases. First, several threads compute
//! the successors of the batch's states. Then one thread assigns numbers to the new states.

use crate::batches::PIECE;
use crate::fairness::{Duty, HELD_BACK, OUTSIDE};
use crate::ledger::Ledger;
use crate::space::{Marks, Space};
use hashbrown::HashTable;

/// The successors that one thread has computed for its part of a batch of states. The steps and
/// their target states are stored separately, because a target state is needed only if it is new.
pub(crate) struct Expanded<S> {
    states: Vec<Parent>,
    steps: Vec<PathStep>,
    /// The target state of each [`To::Unseen`] step, in the order of `steps`.
    unseen: Vec<S>,
}

/// A state that was expanded.
struct Parent {
    index: u32,
    steps: usize,
    marks: Marks,
    /// The actions that fairness requires in this state, but that are not enabled here. `None` if
    /// the state cannot be on a fair cycle, or if the search checks no liveness property.
    held_back: Option<Vec<Duty>>,
}

struct PathStep {
    to: To,
    is_fault: bool,
    kind: u8,
    duty: Option<Duty>,
}

enum To {
    /// The step leads to the visited state with this number.
    Seen(u32),
    /// The step leads to a state with this fingerprint that was unvisited when the batch began.
    /// Another step of the batch may lead to the same state.
    Unseen(u64),
    /// The step leads to a new state with this fingerprint, but an earlier step in this thread's
    /// part of the batch led there too. The state is not checked or copied again.
    Again(u64),
}

/// The statistics of a batch of states, as two ordered lists. The first list gives each expanded
/// state's number of steps and their coverage flags. The second list gives each step's kind, and
/// whether the step led to a new state.
pub(crate) type Numbered = (Vec<(usize, Marks)>, Vec<(u8, bool)>);

/// Computes the successors of the states in `piece`. If `may_stop` is true, an interruption ends the
/// work, and the result is `None`.
pub(crate) fn expand<S: Space>(
    space: &S,
    ledger: &Ledger,
    piece: &[(u32, S::State)],
    may_stop: bool,
) -> Option<Expanded<S::State>> {
    let (states, steps) = (Vec::with_capacity(PIECE), Vec::with_capacity(8 * PIECE));
    let mut expanded = Expanded { states, steps, unseen: Vec::with_capacity(4 * PIECE) };
    let mut met = HashTable::with_capacity(4 * PIECE);
    for (index, state) in piece {
        if may_stop && ledger.known.is_interrupted() {
            return None;
        }
        let (mut marks, begin) = (Marks::default(), expanded.steps.len());
        let mut may_recur = ledger.duties.is_some();
        space.successors(state, &mut marks, &mut |action, after| {
            let fingerprint = space.fingerprint(after) as u64;
            let to = if met.find(fingerprint, |&it| it == fingerprint).is_some() {
                To::Again(fingerprint)
            } else if let Some(seen) = ledger.visited.find(fingerprint) {
                To::Seen(seen)
            } else {
                met.insert_unique(fingerprint, fingerprint, |&it| it);
                space.judge(state, after);
                expanded.unseen.push(after.clone());
                To::Unseen(fingerprint)
            };
            let duty = if may_recur { space.duty(state, action) } else { None };
            may_recur &= duty != Some(Duty::Once);
            let (is_fault, kind) = (space.is_fault(action), space.kind(action));
            expanded.steps.push(PathStep { to, is_fault, kind, duty });
        });
        let held_back = may_recur.then(|| space.held_back(state));
        let steps = expanded.steps.len() - begin;
        expanded.states.push(Parent { index: *index, steps, marks, held_back });
    }
    Some(expanded)
}

/// Assigns a number to each new state, and adds it to `next`, the next layer. Also adds the steps
/// to the graphs for liveness and reachability, if those are checked.
pub(crate) fn number<S>(
    ledger: &mut Ledger,
    pieces: Vec<Expanded<S>>,
    next: &mut Vec<(u32, S)>,
) -> Numbered {
    let (mut expanded, mut taken) = (Vec::new(), Vec::new());
    for Expanded { states, steps, unseen } in pieces {
        let (mut steps, mut unseen) = (steps.into_iter(), unseen.into_iter());
        for Parent { index, steps: count, marks, held_back } in states {
            for (place, step) in steps.by_ref().take(count).enumerate() {
                let (to, is_new) = match step.to {
                    To::Seen(to) => (to, false),
                    To::Again(fingerprint) => ledger.visited.insert(fingerprint, index, place),
                    To::Unseen(fingerprint) => {
                        let (to, is_new) = ledger.visited.insert(fingerprint, index, place);
                        next.extend(unseen.next().filter(|_| is_new).map(|state| (to, state)));
                        (to, is_new)
                    }
                };
                taken.push((step.kind, is_new));
                if let Some(graph) = ledger.continuations.as_mut().filter(|_| !step.is_fault) {
                    graph.leads_to(to);
                }
                if let (Some(graph), Some(duty), Some(_)) =
                    (&mut ledger.duties, step.duty, &held_back)
                {
                    graph.owes(duty, to);
                }
            }
            ledger.continuations.iter_mut().for_each(|graph| graph.expanded());
            if let Some(graph) = &mut ledger.duties {
                match held_back {
                    Some(duties) => duties.into_iter().for_each(|duty| graph.owes(duty, HELD_BACK)),
                    None => graph.owes(Duty::Once, OUTSIDE),
                }
                graph.expanded();
            }
            expanded.push((count, marks));
        }
    }
    (expanded, taken)
}
