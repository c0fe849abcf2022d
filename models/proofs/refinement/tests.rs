//! The refinement check looks at each step of a node in isolation. These tests show that this is
//! sound for the Ivy model. `models/tests/cluster_model/refinement.rs` runs the check itself on the protocol
//! core.

use super::change::agreement::AGREEMENT;
use super::change::line::{CHANGES, HANDOVER};
use super::reaping::REAPING;
use super::state::Tables;
use super::universe::DYNAMO;
use crate::Model;
use crate::ivy::SymbolId;
use std::collections::BTreeSet;

/// Returns the symbols that the protocol's guards (`require` clauses) read. The flag is true if a
/// guard needs the symbol to be true, and false if it needs the symbol to be false.
fn read_by_guards(model: &Model) -> BTreeSet<(SymbolId, bool)> {
    // These two actions belong to an outside observer, and no node ever takes them.
    let actions = model.transitions().filter(|it| it.name != "repaired" && it.name != "whole");
    let guards = actions.flat_map(|action| &action.guards).filter(|guard| !guard.is_assumed);
    guards.flat_map(|guard| model.reads(&guard.claim.formula.body)).collect()
}

/// Returns the names of the symbols that some guard requires to be false. It omits symbols with a
/// fixed meaning, which no action can change.
fn absent<U>(Tables { model, meanings, .. }: &Tables<U>) -> Vec<&'static str> {
    let absent = read_by_guards(model).into_iter().filter(|it| !it.1 && meanings[it.0].is_none());
    Vec::from_iter(BTreeSet::from_iter(absent.map(|it| model.symbols[it.0].name.as_str())))
}

#[test]
fn guards_rely_on_the_absence_only_of_facts_that_the_node_knows_completely() {
    // These symbols describe a node's own state, which the node knows completely. So a guard may
    // safely require them to be false. `Follower::compare` checks that the model and the node agree
    // on them, except for `requested`. `Follower::fetch_again` sets that one instead.
    // `nothing` is a constant.
    let own = [
        "admitted",
        "asked",
        "disk",
        "dot_of",
        "nothing",
        "refill",
        "refilling",
        "requested",
        "stored",
    ];
    assert_eq!(absent(&DYNAMO), own);
    // A guard may require `strict` to be false, because a coordinator knows whether its own get is
    // strict.
    assert_eq!(absent(&CHANGES), ["at", "disk", "holds", "strict"]);
    assert_eq!(absent(&HANDOVER), ["at", "holds", "unfetched"]);
    assert_eq!(absent(&AGREEMENT), ["plan_of", "stage_of"]);
    assert_eq!(absent(&REAPING), ["stale", "third_round"]);
}

#[test]
fn history_has_no_influence_on_the_protocol() {
    ignores_history(&DYNAMO);
    ignores_history(&CHANGES);
    ignores_history(&HANDOVER);
    ignores_history(&AGREEMENT);
    ignores_history(&REAPING);
}

fn ignores_history<U>(Tables { model, is_history, .. }: &Tables<U>) {
    assert!(read_by_guards(model).iter().all(|(symbol, _)| !is_history[*symbol]));
    let assignments = model.transitions().flat_map(|action| &action.assignments);
    for assignment in assignments.filter(|assignment| !is_history[assignment.symbol]) {
        let terms = assignment.arguments.iter().chain([&assignment.value.body]);
        assert!(terms.flat_map(|term| model.reads(term)).all(|(symbol, _)| !is_history[symbol]));
    }
}
