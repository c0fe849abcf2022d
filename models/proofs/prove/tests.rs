//! Tests that the proofs succeed, and that they are not vacuous. The tests whose names start with
//! `installed_` need z3 and cvc5.

use super::*;
use crate::DYNAMO;

pub(super) const LIMIT: Duration = Duration::from_secs(300);

fn models() -> Vec<Model> {
    Model::all().into_iter().cloned().chain([crate::built_in("reaping")]).collect()
}

pub(super) fn is_satisfiable(script: &str) -> bool {
    matches!(Solver::Z3.ask(script, LIMIT).unwrap(), Answer::Satisfiable(_))
}

/// Like [`is_satisfiable`], but tries cvc5 before z3, because z3 can take minutes to find a
/// satisfying state for `changes.ivy`.
fn has_example(script: &str) -> bool {
    match Solver::Cvc5.ask(script, LIMIT / 10).unwrap() {
        Answer::Unknown => is_satisfiable(script),
        answer => matches!(answer, Answer::Satisfiable(_)),
    }
}

pub(super) fn changed(old: &str, new: &str) -> Model {
    assert_eq!(DYNAMO.matches(old).count(), 1, "{old}");
    Model::parse(&DYNAMO.replace(old, new)).unwrap()
}

#[test]
#[ignore = "needs z3 and cvc5"]
fn installed_solvers_both_prove_all_theorems() {
    for (model, theorems) in models().iter().zip([8, 3, 1, 3, 2, 1]) {
        for solver in Solver::ALL {
            let proof = model.prove(solver, LIMIT, &|| true).unwrap();
            assert!(proof.is_complete(), "{:#?}", proof.failures);
            let proved = proof.theorems.iter().filter(|it| it.outcome == ProofResult::Proved);
            assert_eq!(proved.count(), theorems);
        }
    }
}

#[test]
#[ignore = "needs z3 and cvc5"]
fn installed_solvers_find_every_action_and_every_premise_possible() {
    for model in models() {
        let is_possible = |action: &_| has_example(&(model.enabled(action) + "(check-sat)"));
        let possible = model.actions.iter().zip(in_parallel(&model.actions, is_possible));
        let impossible = Vec::from_iter(possible.filter(|it| !it.1).map(|it| &it.0.name));
        assert!(impossible.is_empty(), "{impossible:?}");
    }
}

#[test]
#[ignore = "needs z3 and cvc5"]
fn installed_solvers_refute_an_obligation_without_any_one_guard_or_axiom() {
    models().iter().for_each(needs_every_guard_and_axiom);
}

fn needs_every_guard_and_axiom(whole: &Model) {
    let mut weakened = Vec::new();
    for (index, action) in whole.actions.iter().enumerate() {
        for guard in 0..action.guards.len() {
            let mut model = whole.clone();
            let dropped = model.actions[index].guards.remove(guard).claim.name;
            weakened.push((format!("{}.{dropped}", action.name), model, Some(index)));
        }
    }
    // Both `changes.ivy` and `handover.ivy` include `views.ivy`. Skip its axioms for
    // `handover.ivy`: it is enough to show that `changes.ivy` needs them.
    let is_second = whole.prefix == crate::HANDOVER.prefix;
    let shared = if is_second { crate::built_in("views").axioms.len() } else { 0 };
    for axiom in shared..whole.axioms.len() {
        let mut model = whole.clone();
        weakened.push((model.axioms.remove(axiom).name, model, None));
    }
    let breaks = |(_, model, action): &(String, Model, Option<usize>)| {
        let obligations = match action {
            Some(action) => model.obligations_of(&model.actions[*action]),
            None => model.obligations(),
        };
        obligations.iter().any(|obligation| has_example(&obligation.script()))
    };
    let results = weakened.iter().zip(in_parallel(&weakened, breaks));
    let needless = Vec::from_iter(results.filter(|it| !it.1).map(|it| &it.0.0));
    assert!(needless.is_empty(), "{needless:?}");
}

#[test]
#[ignore = "needs z3 and cvc5"]
fn installed_solvers_show_a_counterexample_in_the_words_of_the_model() {
    let model = changed("    require [not_grown] includes(c, stored(f, h));\n", "");
    let obligations = model.obligations();
    let broken = obligations.iter().find(|it| it.name() == "release.vote_kept").unwrap();
    for solver in Solver::ALL {
        let text = broken.counterexample(solver, LIMIT).unwrap().join("\n");
        for part in [
            "handed_off(node",
            "the action release(f = node",
            "`vote_kept` false for P = put0, F = node",
        ] {
            assert!(text.contains(part), "{text}");
        }
    }
}

/// Splitting a claim into conjuncts must not change its meaning. If the parts were stronger than
/// the claim, the solver could prove a false theorem. If they were weaker, it could refute a true
/// one.
#[test]
#[ignore = "needs z3"]
fn installed_z3_finds_a_claim_equivalent_to_its_conjuncts() {
    let head = "type t relation a(X:t) relation b(X:t) relation c(X:t) axiom [it]";
    for (claim, count) in [
        ("a(X) & b(Y) & c(X)", 3),
        ("a(X) -> b(X) & (b(Y) -> a(Y) & c(X))", 3),
        ("a(X) & b(X) -> c(X)", 1),
        ("a(X) | b(X) & c(X)", 1),
        ("a(X) <-> b(X) & c(X)", 1),
        ("~(a(X) & b(X))", 1),
        ("c(Y) -> exists X. a(X) & b(X)", 1),
    ] {
        let model = Model::parse(&format!("{head} {claim}")).unwrap();
        let (script, whole) = (model.enabled(&model.init), model.expanded(&model.axioms[0]));
        let (declarations, asserted) = script.split_once("; it\n").unwrap();
        assert_eq!(asserted.lines().count(), count, "{claim}");
        let parts = asserted.replace("(assert ", "(and true ");
        let differ = format!("{declarations}(assert (xor {whole} (and true {parts})))(check-sat)");
        assert!(matches!(Solver::Z3.ask(&differ, LIMIT), Ok(Answer::Unsatisfiable)), "{claim}");
    }
}

#[test]
#[ignore = "needs z3"]
fn installed_z3_proves_nothing_after_a_stop() {
    let proof = Model::dynamo().prove(Solver::Z3, LIMIT, &|| false).unwrap();
    assert!(proof.theorems.iter().all(|theorem| theorem.outcome == ProofResult::Inconclusive));
}

#[test]
fn the_axioms_about_quorums_are_true_and_wrong_ones_are_refuted() {
    let refutations = |model: &Model| {
        let counted = model.axioms.iter().filter(|it| counting::is_about_quorums(model, it));
        Vec::from_iter(counted.map(|axiom| counting::refutation(model, axiom)))
    };
    assert_eq!(refutations(Model::dynamo()), [None; 3]);
    let first = |model: Model| {
        let axiom = model.axioms.iter().find(|axiom| axiom.name == "intersection").unwrap();
        counting::refutation(&model, axiom)
    };
    assert_eq!(first(changed("[intersection] overlap & ", "[intersection] ")), Some([2, 1, 1]));
    assert_eq!(
        first(changed(" & (forall F, H. stands_for(Q, F, H) -> F = H)", "")),
        Some([1, 1, 1])
    );
}

#[test]
fn every_part_of_the_model_has_its_sentence() {
    Model::all().into_iter().for_each(has_all_sentences);
}

fn has_all_sentences(model: &Model) {
    let guards = model.actions.iter().flat_map(|action| &action.guards);
    let assumed = guards.filter(|guard| guard.is_assumed).map(|guard| &guard.claim);
    let claims = model.axioms.iter().chain(&model.invariants).chain(assumed);
    let actions = model.actions.iter().map(|action| (&action.name, &action.sentence));
    for (name, sentence) in claims.map(|claim| (&claim.name, &claim.sentence)).chain(actions) {
        assert!(sentence.ends_with('.'), "{name}");
    }
}

#[test]
fn a_wrong_model_is_refused_with_its_line() {
    let head = "type node\nrelation up(N:node)\n";
    let definition = |at| format!("relation p{} = {}p{at} ", at + 1, "~".repeat(49));
    for (rest, problem) in [
        ("axiom [a] down(N)", "line 3: `down` is not declared"),
        ("axiom [a] up(true)", "line 3: expected a `node`"),
        ("axiom [a] N = M", "line 3: expected a formula"),
        ("\naxiom [a] up(N", "line 4: expected `)`, but the file ends"),
        ("after init { ensure true }", "line 3: `init` cannot have an `ensure`"),
        (
            "after init { up(N) := true } after init { assume [a] up(N); up(N) := false }",
            "line 3: only the first `after init` can have guards",
        ),
        ("include nothing", "line 3: cannot read nothing.ivy"),
        ("include views", "line 3: in views.ivy, line 13: `node` is declared twice"),
        ("type up", "line 3: `up` is declared twice"),
        ("after init { up(N) := up(M) }", "line 3: each variable of an assignment must be"),
        ("axiom [a] up(N) + 1", "line 3: `+` is not part of the notation"),
        (&format!("axiom [a] {}up(N)", "~".repeat(64)), "line 3: a formula is nested 64 deep"),
        (
            &format!("axiom [a] {}up(N)", "up(N) & ".repeat(2_001)),
            "line 3: a formula has more than 2000 operators; split it",
        ),
        (
            &format!("axiom [a] forall {}N. up(N)", "N, ".repeat(40_000)),
            "line 3: a formula has more than 2000 operators; split it",
        ),
        (
            &format!("relation p0 {}", String::from_iter((0..100).map(definition))),
            "line 3: with its definitions, a formula is nested 4050 deep",
        ),
    ] {
        let error = Model::parse(&format!("{head}{rest}")).unwrap_err().to_string();
        assert!(error.starts_with(problem), "{error}");
    }
}

#[test]
fn no_prefix_of_the_model_makes_the_parser_panic() {
    let parsed = (0..DYNAMO.len()).step_by(97).filter(|&end| Model::parse(&DYNAMO[..end]).is_ok());
    assert!((1..DYNAMO.len() / 97).contains(&parsed.count()));
}

#[test]
fn a_second_init_runs_after_an_included_one() {
    let first = |_: &str| Some("relation p relation q after init { p := true }".into());
    let script = |text| Model::parse_with(text, &first).unwrap().obligations()[0].script();
    assert_eq!(
        script("include first after init { q := p } invariant [i] q"),
        script("relation p relation q after init { p := true; q := p } invariant [i] q")
    );
}

#[test]
fn a_file_that_includes_itself_is_read_once() {
    let model = Model::parse_with("include it", &|_| Some("include it type node".into()));
    assert_eq!(model.unwrap().sorts, ["node"]);
}

#[test]
#[ignore = "needs z3"]
fn installed_z3_refutes_wrong_axioms_about_heirs() {
    for (name, removed) in [
        ("heir_is_read", " & overlap(of_readers(R))"),
        ("heir_survives", " | ~stays(of_writers(Q), L, N)"),
        ("heir_survives", "writer(Q, N) | "),
    ] {
        let model = Model::parse(&crate::source("changes").unwrap().replace(removed, "")).unwrap();
        let axiom = model.axioms.iter().find(|it| it.name == name).unwrap();
        assert!(!heirs::is_lemma(&model, axiom));
        assert!(is_satisfiable(&heirs::obligation(&model, axiom).script()), "{removed}");
    }
}

/// Checks that the theorems about layout changes are not vacuous: their preconditions can hold in
/// the middle of a change. The solver must find a run from the initial state in which a put is
/// acknowledged in the first layout, and a change then moves the key to a node that lacks it.
#[test]
#[ignore = "needs z3"]
fn installed_z3_reaches_the_premises_in_the_middle_of_a_change() {
    for (name, run, more) in [
        ("changes", "finish advance adopt begin_get", "exists G. later(G) & strict(G)"),
        ("handover", "adopt", "~unfetched(n)"),
    ] {
        let text = format!(
            "include {name} export action midway(n:node, m:node) = {{
                require [premises] acknowledged & covered & {more};
                require [old] moving(at(n)) & holds(n) & ~owner(to(at(n)), n);
                require [new] owner(to(at(n)), m) & ~holds(m);
                ensure false
            }}"
        );
        let run = format!("store vote acknowledge {run} midway");
        let answer = mechanisms::violation(&Model::parse(&text).unwrap(), &run);
        assert!(matches!(answer, Answer::Satisfiable(_)), "{name}");
    }
}
