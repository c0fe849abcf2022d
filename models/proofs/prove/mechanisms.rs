//! Tests that each theorem needs the mechanism that its sentence is about.
//!
//! A failed proof alone shows little, because one broken invariant fails all theorems. So the
//! solver must also find a run from the initial state that violates the theorem itself.

use super::solver::{Answer, Solver};
use super::tests::{LIMIT, changed, is_satisfiable};
use crate::ivy::{Action, Model};
use std::collections::BTreeSet;

struct Deletion {
    /// A text of `dynamo.ivy`, and its replacement.
    edit: [&'static str; 2],
    /// The actions that follow the first write. The solver chooses their parameters.
    run: &'static str,
    /// The theorems that are false after that run.
    theorems: &'static [&'static str],
}

const DELETIONS: &[Deletion] = &[
    // No copy ever holds a value. The version vectors stay correct.
    Deletion {
        edit: ["sibling(base, D) & ~sees(context, D) | D = d", "false"],
        run: "acknowledge observe begin_get serve decide",
        theorems: &["no_lost_write", "no_lost_strict_write", "regular", "never_further"],
    },
    // A put does not wait for its quorum.
    Deletion {
        edit: ["asked(p, F, H) & voted(p, F)", "true"],
        run: "acknowledge lose_disk",
        theorems: &["no_lost_write"],
    },
    // A fallback deletes a hint without a handoff.
    Deletion {
        edit: ["require [confirmed] handed_off(h, c);", ""],
        run: "acknowledge release",
        theorems: &["no_lost_write"],
    },
    // A refill fetches nothing.
    Deletion {
        edit: ["M ~= n -> fetched(n, M)", "M ~= n -> true"],
        run: "choose send merge vote acknowledge lose_disk refilled lose_disk",
        theorems: &["no_lost_strict_write"],
    },
    // The bound omits a node that is still down, and so has not asked for a refill.
    Deletion {
        edit: ["refilling(N) -> among", "refilling(N) & requested(N, refill(N)) -> among"],
        run: "acknowledge lose_disk",
        theorems: &["no_lost_strict_write"],
    },
    // A get does not wait for its quorum.
    Deletion {
        edit: ["exists C. served(g, N, C) & includes(c, C)", "true"],
        run: "acknowledge begin_get decide",
        theorems: &["regular"],
    },
    // A write keeps the siblings that its client has read.
    Deletion { edit: [" & ~sees(context, D)", ""], run: "write", theorems: &["exact_siblings"] },
    // A node reuses its actor after it has lost its counter.
    Deletion {
        edit: ["assume [fresh_actor] ~used(actor_of(d));", ""],
        run: "lose_disk new_actor",
        theorems: &["unique_dots"],
    },
    // A received copy overwrites the replica.
    Deletion {
        edit: ["merges(stored(n, h), received, c)", "c = received"],
        run: "observe merge",
        theorems: &["never_further"],
    },
    // A merge ignores the version vector of the other copy.
    Deletion { edit: ["sees(A, D) | sees(B, D)", "sees(A, D)"], run: "", theorems: &["nearer"] },
    // A merge keeps the siblings that the other copy has dropped.
    Deletion {
        edit: [" & (sibling(B, D) | ~sees(B, D))", ""],
        run: "merge write merge",
        theorems: &["exact_siblings", "converged"],
    },
];

/// Returns the action `name`, with the number of the step in the names of its variables.
fn numbered(model: &Model, step: usize, name: &str) -> Action {
    let mut action = model.actions.iter().find(|it| it.name == name).unwrap().clone();
    let guards = action.guards.iter_mut().map(|guard| &mut guard.claim.formula);
    let values = action.assignments.iter_mut().map(|assignment| &mut assignment.value);
    let formulas = guards.chain(values).chain(&mut action.ensure);
    for variable in formulas.flat_map(|it| &mut it.variables).chain(&mut action.parameters) {
        variable.name += &format!(".{step}");
    }
    action
}

pub(super) fn violation(model: &Model, run: &str) -> Answer {
    let actions =
        run.split_whitespace().enumerate().map(|(step, name)| numbered(model, step, name));
    Solver::Z3.ask(&model.violation(&Vec::from_iter(actions)), LIMIT).unwrap()
}

#[test]
fn every_theorem_has_a_mechanism_to_delete() {
    let theorems = Model::dynamo().actions.iter().filter(|it| it.ensure.is_some());
    assert_eq!(
        BTreeSet::from_iter(theorems.map(|it| it.name.as_str())),
        BTreeSet::from_iter(DELETIONS.iter().flat_map(|it| it.theorems).copied())
    );
}

#[test]
#[ignore = "needs z3"]
fn installed_z3_refutes_each_theorem_without_its_mechanism() {
    for Deletion { edit: [old, new], run, theorems } in DELETIONS {
        let model = changed(old, new);
        for theorem in *theorems {
            let run = format!("new_actor write {run} {theorem}");
            assert!(matches!(violation(&model, &run), Answer::Satisfiable(_)), "{old}: {run}");
            assert!(matches!(violation(Model::dynamo(), &run), Answer::Unsatisfiable), "{run}");
        }
        assert!(model.obligations().iter().any(|it| is_satisfiable(&it.script())), "{old}");
    }
}

/// A text of `converges.ivy`, its replacement, and a run that then violates the theorem at its end.
const DIVERGENCES: &[[&str; 3]] = &[
    // There is no anti-entropy.
    ["neighbours(N, M) & lower(N, M) | ", "", "put merge watch idle_means_equal"],
    // Anti-entropy skips one peer.
    [
        "relation initiates(N:node, M:node) =",
        "individual skipped : node relation initiates(N:node, M:node) = M ~= skipped &",
        "put merge merge watch idle_exchange idle_means_equal",
    ],
    // An exchange sends writes, but fetches none.
    [
        "-> agree(n, m) |",
        "-> (forall W. has(n, W) -> has(m, W)) |",
        "put merge watch idle_exchange idle_means_equal",
    ],
    // The timer of anti-entropy is not set again.
    ["& initiates(n, m);", "& fetching(n, m);", "put merge watch fire_exchange idle_means_equal"],
    // There is no handoff.
    [
        "has_hints(f, h) -> blocked(f, h)",
        "true",
        "put keep_hint watch idle_handoff idle_means_equal",
    ],
    // A restart forgets the hints (museum bug D3).
    [
        ":= has_hints(n, H)",
        ":= false",
        "put keep_hint restart end_sweep end_wait watch idle_means_equal",
    ],
    // Two refills wait for each other.
    [
        "fetching(n, m) -> blocked(n, m)",
        "fetching(n, m) -> n ~= m & fetching(m, n)",
        "lose_disk lose_disk watch idle_exchange idle_exchange idle_means_equal",
    ],
    // One lost disk restarts a refill twice.
    ["~heard(n, i)", "true", "lose_disk fetch_again watch fetch_again less_work"],
    // A received copy overwrites the replica.
    ["has(n, w) := true", "has(n, W) := W = w", "put put merge watch merge less_work"],
];

#[test]
#[ignore = "needs z3"]
fn installed_z3_refutes_convergence_without_each_mechanism() {
    let source = crate::source("converges").unwrap();
    for [old, new, run] in DIVERGENCES {
        assert_eq!(source.matches(old).count(), 1, "{old}");
        let model = Model::parse(&source.replace(old, new)).unwrap();
        assert!(matches!(violation(&model, run), Answer::Satisfiable(_)), "{old}");
        assert!(matches!(violation(&crate::CONVERGES, run), Answer::Unsatisfiable), "{old}");
    }
}
