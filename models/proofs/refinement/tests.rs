//! The refinement check looks at each step of a node in isolation. These tests show that this is
//! sound for the Ivy model. `models/tests/refinement.rs` runs the check itself on the protocol
//! core.

use super::state::HISTORY;
use crate::Model;
use std::collections::BTreeSet;

/// Returns the symbols that the protocol's guards (`require` clauses) read. The flag is true if a
/// guard needs the symbol to be true, and false if it needs the symbol to be false.
fn read_by_guards() -> BTreeSet<(&'static str, bool)> {
    let model = Model::dynamo();
    // Skip `repaired`: that action belongs to an outside observer, and no node ever takes it.
    let actions = model.transitions().filter(|action| action.name != "repaired");
    let guards = actions.flat_map(|action| &action.guards).filter(|guard| !guard.is_assumed);
    let read = guards.flat_map(|guard| model.reads(&guard.claim.formula.body));
    read.map(|(symbol, sign)| (model.symbols[symbol].name.as_str(), sign)).collect()
}

#[test]
fn guards_rely_on_the_absence_only_of_facts_that_the_node_knows_completely() {
    let absent =
        BTreeSet::from_iter(read_by_guards().into_iter().filter(|it| !it.1).map(|it| it.0));
    let fixed = ["coordinator", "owner", "reads", "sees", "sibling", "stands_for"];
    // These symbols describe a node's own state, which the node knows completely. So a guard may
    // safely require them to be false. `Follower::compare` checks that the model and the node agree
    // on them, except for `requested`. `Follower::fetch_again` sets that one instead.
    let own = ["admitted", "asked", "dot_of", "refill", "refilling", "requested", "stored"];
    assert_eq!(absent, BTreeSet::from_iter(fixed.into_iter().chain(own)));
}

#[test]
fn history_has_no_influence_on_the_protocol() {
    assert!(read_by_guards().iter().all(|(name, _)| !HISTORY.contains(name)));
    let model = Model::dynamo();
    let is_history = |symbol: usize| HISTORY.contains(&model.symbols[symbol].name.as_str());
    let assignments = model.transitions().flat_map(|action| &action.assignments);
    for assignment in assignments.filter(|assignment| !is_history(assignment.symbol)) {
        let terms = assignment.arguments.iter().chain([&assignment.value.body]);
        assert!(terms.flat_map(|term| model.reads(term)).all(|(symbol, _)| !is_history(symbol)));
    }
}
