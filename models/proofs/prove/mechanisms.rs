//! Mutation tests for the proofs. Each test removes one mechanism of the protocol from the model,
//! and checks that the theorems that depend on this mechanism become false.
//!
//! A failed proof alone shows little, because one broken invariant makes all theorems fail. So the
//! solver must also find a run from the initial state that violates the theorem itself.

use super::solver::{Answer, Solver};
use super::tests::{LIMIT, changed, is_satisfiable};
use crate::ivy::{Action, Model};
use std::collections::BTreeSet;

struct Deletion {
    /// The mutation: a piece of text in `dynamo.ivy`, and its replacement.
    edit: [&'static str; 2],
    /// The names of the actions that lead to the violation, separated by spaces. They run after one
    /// initial write. The solver chooses their parameters.
    run: &'static str,
    /// The theorems that this run violates in the mutated model.
    theorems: &'static [&'static str],
}

const DELETIONS: &[Deletion] = &[
    // Mutation: a write stores no value, although it updates the version vector correctly.
    Deletion {
        edit: ["sibling(base, D) & ~sees(context, D) | D = d", "false"],
        run: "acknowledge observe begin_get serve decide",
        theorems: &["no_lost_write", "no_lost_strict_write", "regular", "never_further"],
    },
    // Mutation: a put is acknowledged without waiting for its quorum.
    Deletion {
        edit: ["asked(p, F, H) & voted(p, F)", "true"],
        run: "acknowledge lose_disk",
        theorems: &["no_lost_write"],
    },
    // Mutation: a fallback deletes a hint without having handed it off.
    Deletion {
        edit: ["require [confirmed] handed_off(h, c);", ""],
        run: "acknowledge release",
        theorems: &["no_lost_write"],
    },
    // Mutation: a node that lost its disk ends its refill without fetching the other owners'
    // copies.
    Deletion {
        edit: ["M ~= n -> fetched(n, M)", "M ~= n -> true"],
        run: "choose send merge vote acknowledge lose_disk refilled lose_disk",
        theorems: &["no_lost_strict_write"],
    },
    // Mutation: the assumed limit on lost disks does not count a node that is still down, and so
    // has not yet asked for a refill.
    Deletion {
        edit: ["refilling(N) -> among", "refilling(N) & requested(N, refill(N)) -> among"],
        run: "acknowledge lose_disk",
        theorems: &["no_lost_strict_write"],
    },
    // Mutation: a get is answered without waiting for its quorum.
    Deletion {
        edit: ["exists C. served(g, N, C) & includes(c, C)", "true"],
        run: "acknowledge begin_get decide",
        theorems: &["regular"],
    },
    // Mutation: a write keeps the siblings that its client has read, instead of replacing them.
    Deletion { edit: [" & ~sees(context, D)", ""], run: "write", theorems: &["exact_siblings"] },
    // Mutation: a node reuses its actor id after it has lost its write counter.
    Deletion {
        edit: ["assume [fresh_actor] ~used(actor_of(d));", ""],
        run: "lose_disk new_actor",
        theorems: &["unique_dots"],
    },
    // Mutation: a received copy overwrites the replica, instead of being merged into it.
    Deletion {
        edit: ["merges(stored(n, h), received, c)", "c = received"],
        run: "observe merge",
        theorems: &["never_further"],
    },
    // Mutation: a merge ignores the version vector of the other copy.
    Deletion { edit: ["sees(A, D) | sees(B, D)", "sees(A, D)"], run: "", theorems: &["nearer"] },
    // Mutation: a merge keeps the siblings that the other copy has already replaced.
    Deletion {
        edit: [" & (sibling(B, D) | ~sees(B, D))", ""],
        run: "merge write merge",
        theorems: &["exact_siblings", "converged"],
    },
];

/// Returns a copy of the action `name` with `step` appended to the names of its variables. The
/// names then stay unique if a run contains the same action twice.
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

/// Mutations of `converges.ivy`. Each entry has a piece of text, its replacement, and a run of the
/// mutated model. The last name in the run is the theorem that the run violates.
const DIVERGENCES: &[[&str; 3]] = &[
    // Mutation: there is no anti-entropy.
    ["neighbours(N, M) & lower(N, M) | ", "", "put merge watch idle_means_equal"],
    // Mutation: anti-entropy skips one peer.
    [
        "relation initiates(N:node, M:node) =",
        "individual skipped : node relation initiates(N:node, M:node) = M ~= skipped &",
        "put merge merge watch idle_exchange idle_means_equal",
    ],
    // Mutation: an anti-entropy exchange sends writes to the peer, but fetches none from it.
    [
        "-> agree(n, m) |",
        "-> (forall W. has(n, W) -> has(m, W)) |",
        "put merge watch idle_exchange idle_means_equal",
    ],
    // Mutation: the anti-entropy timer is not set again after it fires.
    ["& initiates(n, m);", "& fetching(n, m);", "put merge watch fire_exchange idle_means_equal"],
    // Mutation: hints are never handed off.
    [
        "has_hints(f, h) -> blocked(f, h)",
        "true",
        "put keep_hint watch idle_handoff idle_means_equal",
    ],
    // Mutation: a node forgets at a restart that it holds hints (the injectable bug D3, see
    // `docs/policy.md`).
    [
        ":= has_hints(n, H)",
        ":= false",
        "put keep_hint restart end_sweep end_wait watch idle_means_equal",
    ],
    // Mutation: two nodes that are both refilling wait for each other, which is a deadlock.
    [
        "fetching(n, m) -> blocked(n, m)",
        "fetching(n, m) -> n ~= m & fetching(m, n)",
        "lose_disk lose_disk watch idle_exchange idle_exchange idle_means_equal",
    ],
    // Mutation: a refill restarts more than once because of the same lost disk of a peer.
    ["~heard(n, i)", "true", "lose_disk fetch_again watch fetch_again less_work"],
    // Mutation: a received copy overwrites the replica, instead of being merged into it.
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
