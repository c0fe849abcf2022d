//! Rebuilds the frontier of an exploration, the states that are not expanded yet, from its
//! checkpoint. A checkpoint contains no whole states.

use crate::batches::BATCH;
use crate::batches::PIECE;
use crate::batches::Waiting;
use crate::ledger::Ledger;
use crate::space::{Marks, Space};
use crate::threads::Threads;
use std::{iter, mem};

pub(crate) enum Halt {
    Interrupted,
    /// Replaying the saved action does not give the saved state. The checkpoint therefore does not
    /// match the model.
    LeadsElsewhere,
}

/// Rebuilds the unexpanded states (the frontier) of a saved search. Stops if `goes_on` returns
/// false.
///
/// The function replays actions layer by layer, but only for the frontier and its ancestors. It
/// therefore stores no more whole states at a time than the original search did.
pub(crate) fn waiting<S: Space>(
    space: &S,
    ledger: &Ledger,
    threads: Threads,
    goes_on: &mut dyn FnMut() -> bool,
) -> Result<Waiting<S>, Halt> {
    let needed = needed(ledger);
    let parent = |index: u32| ledger.visited.parent(index);
    let mut children = (1..ledger.visited.len()).filter(|&i| needed[i as usize]).peekable();
    let (mut parents, mut found) = (vec![(0, space.initial())], Vec::new());
    while children.peek().is_some() {
        let newest = parents.last().map_or(0, |(index, _)| *index);
        let of_this_layer = || children.next_if(|&child| parent(child) <= newest);
        let batch: Vec<u32> = iter::from_fn(of_this_layer).take(BATCH).collect();
        if batch.is_empty() {
            parents = mem::take(&mut found);
            if parents.is_empty() {
                return Err(Halt::LeadsElsewhere);
            }
        }
        let siblings: Vec<&[u32]> = batch.chunk_by(|&a, &b| parent(a) == parent(b)).collect();
        let make = |families: &[&[u32]]| -> Option<Vec<Vec<_>>> {
            families.iter().map(|siblings| make(space, ledger, siblings, &parents)).collect()
        };
        for made in threads.share(siblings.chunks(PIECE).collect(), make) {
            made.ok_or(Halt::LeadsElsewhere)?.into_iter().for_each(|made| found.extend(made));
        }
        if !goes_on() {
            return Err(Halt::Interrupted);
        }
    }
    let waits = parents.into_iter().chain(found).filter(|(index, _)| *index >= ledger.expanded);
    let (layer, next) = waits.partition(|(index, _)| *index < ledger.layer_end);
    Ok(Waiting { layer, next })
}

/// Returns, for each state, whether it must be rebuilt: the state or one of its descendants is not
/// expanded yet.
fn needed(ledger: &Ledger) -> Vec<bool> {
    let all = 0..ledger.visited.len();
    let mut needed: Vec<bool> = all.clone().map(|index| index >= ledger.expanded).collect();
    for index in all.skip(1).rev() {
        if needed[index as usize] {
            needed[ledger.visited.parent(index) as usize] = true;
        }
    }
    needed
}

/// Rebuilds the states in `siblings`, which all have the same parent, by replaying that parent's
/// actions. Returns `None` if some state cannot be reproduced.
fn make<S: Space>(
    space: &S,
    ledger: &Ledger,
    siblings: &[u32],
    parents: &[(u32, S::State)],
) -> Option<Vec<(u32, S::State)>> {
    let parent = ledger.visited.parent(*siblings.first()?);
    let place = parents.binary_search_by_key(&parent, |(index, _)| *index).ok()?;
    let (_, parent) = &parents[place];
    let actions = space.actions(parent);
    let make = |&child: &u32| {
        let (wanted, places) = ledger.visited.way_to(child);
        let mut led_to = places.map_while(|place| {
            let action = actions.get(place)?;
            Some(space.step(parent, action, &mut Marks::default()))
        });
        Some((child, led_to.find(|state| space.fingerprint(state) as u64 == wanted)?))
    };
    siblings.iter().map(make).collect()
}
