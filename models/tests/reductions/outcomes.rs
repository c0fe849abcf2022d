//! Tests that state-space reductions neither add nor lose an outcome. An outcome is the combination
//! of answers that the clients get in one run.

use super::random;
use dynamo_models::check::{Method, Strategy, Verdict, decide};
use dynamo_models::cluster_model::hashed::long_fingerprint;
use dynamo_models::cluster_model::{Abstraction, Action, ClusterModel, client_of, request_id};
use dynamo_models::scenario::{ClientOutcome, Property, Scenario, Sought, Switch};
use dynamo_models::search::{Exhaust as _, Limits};
use dynamo_protocol::door::Effect;
use dynamo_protocol::message::Answer;
use std::collections::{BTreeSet, HashSet};

fn words(answer: &Answer) -> String {
    match answer {
        Answer::Stored { .. } => "stored".into(),
        Answer::NotFound { .. } => "none".into(),
        Answer::Found { siblings, .. } => {
            let values = BTreeSet::from_iter(
                siblings.iter().flat_map(|it| &it.value).map(ToString::to_string),
            );
            let deleted = siblings.iter().any(|it| it.value.is_none()).then(|| "deleted".into());
            Vec::from_iter(values.into_iter().chain(deleted)).join("|")
        }
        _ => "failed".into(),
    }
}

/// Returns all outcomes of `scenario`, as a reference for the checker. This simple depth-first
/// search reads the nodes' replies directly, so it depends neither on the search engine nor on the
/// history that the model records. Returns `None` if it reaches 5,000 states.
fn plain(scenario: &Scenario) -> Option<BTreeSet<String>> {
    let model = ClusterModel::new(&Scenario { expect: Vec::new(), ..scenario.clone() }).unwrap();
    let (model, requests) = (model.without_pruning(), scenario.clients.concat().len());
    let (mut seen, mut outcomes) = (HashSet::new(), BTreeSet::new());
    let mut left = vec![(model.initial(), BTreeSet::<String>::new())];
    while let Some((state, answers)) = left.pop().filter(|_| seen.len() < 5_000) {
        if answers.len() == requests {
            outcomes.insert(Vec::from_iter(answers).join(", "));
            continue;
        }
        for action in model.actions(&state) {
            let (mut replies, mut answers) = (vec!["failed".to_string(); 5], answers.clone());
            let after = model.explain(&state, &action, &mut |_, effects| {
                for effect in
                    effects.0.iter().filter(|_| !matches!(action, Action::LoseAnswer { .. }))
                {
                    let Effect::Reply { id, answer } = effect else { continue };
                    let (client, script) =
                        (client_of(id.client), &state.run.clients[client_of(id.client)]);
                    if *id == request_id(client, script.session, script.done.into()) {
                        replies[client] = words(answer);
                    }
                }
            });
            for (client, (old, new)) in state.run.clients.iter().zip(&after.run.clients).enumerate()
            {
                answers.extend(
                    (new.done > old.done)
                        .then(|| format!("c{client}.{} = {}", new.done, replies[client])),
                );
            }
            if seen.insert(long_fingerprint(&(&after, &answers))) {
                left.push((after, answers));
            }
        }
    }
    (seen.len() < 5_000).then_some(outcomes)
}

/// Searches for the outcome `sought`, starting with the abstraction instead of the full model.
/// Returns the verdict, which is `Refuted` if the outcome can happen, and the method that decided
/// it.
fn abstracted(scenario: &Scenario, sought: Sought) -> (Verdict, Option<Method>) {
    let model = ClusterModel::new(&scenario.clone().seeking(sought)).unwrap().with_history();
    let strategy = Strategy { first_states: 0, ..Limits::default().into() };
    let decision = decide(&model, &[Property::NotTheOutcome], strategy, &mut |_| true);
    (decision.verdict(Property::NotTheOutcome), decision.method(Property::NotTheOutcome))
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_outcomes_are_those_of_the_unreduced_model() {
    let (wanted, mut compared, mut by_abstraction) =
        (if crate::is_thorough() { 100 } else { 15 }, 0, 0);
    for seed in 0.. {
        let mut scenario =
            if seed % 3 == 0 { random::operated(seed / 3) } else { random::scenario(seed) };
        if scenario.keys().len() > 1 {
            // Fix the owners of the keys, because `plain` tries only one choice of owners.
            scenario =
                Scenario::parse(&(scenario.to_toml() + "[search]\nkeys = 'pinned'"), "it").unwrap();
        }
        let Some(expected) = plain(&scenario) else { continue };
        let limits = Limits { states: Some(20_000), ..Limits::default() };
        let whole = crate::verdicts_only(&scenario)
            .reductions(Switch::Off)
            .limits(limits)
            .outcomes()
            .unwrap();
        if !whole.is_complete {
            continue;
        }
        let (list, about) =
            (crate::verdicts_only(&scenario).outcomes().unwrap(), scenario.to_bare_toml());
        assert!(list.is_complete && list.outcomes == whole.outcomes, "{about}");
        let names = BTreeSet::from_iter(list.outcomes.iter().map(ToString::to_string));
        // The checker may find more outcomes than `plain`, because it also tries missed heartbeats
        // and other owners of the key. In such scenarios, accept a superset.
        let is_wider = list.report.not_covered().len() > 1 || seed % 3 == 0;
        assert!(
            names == expected || (is_wider && names.is_superset(&expected)),
            "{names:?} {expected:?} {about}"
        );
        scenario.set_outcomes(list.outcomes.into_iter().map(|it| (it, true)));
        for (index, line) in
            scenario.outcomes.iter().enumerate().filter(|it| expected.contains(&it.1.name))
        {
            let model = ClusterModel::new(&scenario.clone().seeking(Sought::Line(index))).unwrap();
            let Ok(abstraction) = Abstraction::of(&model.with_history()) else { continue };
            let done = abstraction.in_memory(
                &[Property::NotTheOutcome],
                false,
                Limits::default(),
                &mut |_| true,
            );
            assert!(!done.refuted.is_empty(), "the abstraction lacks {}:\n{about}", line.name);
        }
        by_abstraction += usize::from(
            abstracted(&scenario, Sought::Unlisted) == (Verdict::Holds, Some(Method::Abstraction)),
        );
        compared += 1;
        if compared == wanted {
            break;
        }
    }
    assert!(2 * by_abstraction > wanted, "{by_abstraction}");
}

#[test]
fn a_condition_is_judged_in_every_state_with_and_without_reductions() {
    let scenario = |orders: &str, verdict: &str| {
        let text = format!(
            "format = 1\ntitle = 'n0 forgets a join'\n\
             setup = ['crash 2', 'order 0', 'settled', 'crash 1', 'lose-disk 0', 'recover 0', 'recover 2', 'order 0']\n\
             cluster = {{ nodes = 3, n = 1, r = 1, w = 1, anti-entropy = 'off', partitions = 64 }}\n\
             membership = {{ founders = 1, operators = [['join 1@0', 'up 0@0'{orders}]] }}\n\
             client = [{{ steps = ['get a@0'] }}]\nfaults = {{ crashes = 2, disk-losses = 1 }}\n\
             search = {{ keys = 'pinned', delays = 1 }}\noutcomes = {{ split = '{verdict}' }}"
        );
        Scenario::parse(&text, "it").unwrap()
    };
    for (orders, verdict) in [(", 'join 2@0'", "possible"), ("", "never")] {
        let scenario = scenario(orders, verdict);
        assert_eq!(Scenario::parse(&scenario.to_toml(), "it").unwrap(), scenario);
        for reductions in [Switch::On, Switch::Off] {
            let report = crate::verdicts_only(&scenario).reductions(reductions).run().unwrap();
            assert_eq!(report.outcomes()[0].word(), verdict);
        }
    }
}

#[test]
fn the_abstraction_keeps_after() {
    let mut by_abstraction = 0;
    for (repair, faults) in
        [("off", ""), ("async", "drops=1"), ("blocking", ""), ("off", "partitions=1")]
    {
        let cluster = format!("nodes=2 n=2 r=1 w=1 read-repair='{repair}'");
        let scripts = "get k@1 after c1.1|get k@0|put k@0";
        let mut scenario = crate::analyses::verdicts::scenario(
            "",
            &cluster,
            scripts,
            &format!("[faults] {faults}"),
        );
        let whole =
            crate::verdicts_only(&scenario).reductions(Switch::Off).outcomes().unwrap().outcomes;
        scenario.set_outcomes(whole.into_iter().map(|it| (it, true)));
        for line in 0..scenario.outcomes.len() {
            let (found, name) =
                (abstracted(&scenario, Sought::Line(line)), &scenario.outcomes[line].name);
            assert!(matches!(found.0, Verdict::Refuted(_)), "{name} {repair} {faults}: {found:?}");
        }
        let (verdict, method) = abstracted(&scenario, Sought::Unlisted);
        assert_eq!(verdict, Verdict::Holds);
        by_abstraction += usize::from(method == Some(Method::Abstraction));
    }
    assert!(by_abstraction > 0);
}

const WITHOUT_REPAIR: &str =
    "nodes = 2, n = 2, r = 1, w = 2, quorum = 'strict', anti-entropy = 'off', read-repair = 'off'";

/// Tests the argument about late puts in `abstraction/clients.rs`.
#[test]
fn the_abstraction_has_each_outcome_with_late_puts() {
    let kinds = ["partitions", "one-way-partitions", "crashes", "full-disks", "drops", "timeouts"];
    for kind in kinds {
        let rest = format!("faults.{kind} = 1");
        let mut scenario = crate::scenario(WITHOUT_REPAIR, "put k@0, get k@0, get k@0", &rest);
        let punctual = plain(&scenario).expect("it is small");
        scenario.faults.doubtful_puts_are_late = true;
        let all = plain(&scenario).expect("it is small");
        assert!(all.len() > punctual.len(), "no put is late with {kind}");
        all.iter().for_each(|line| assert_in_abstraction(&scenario, line));
    }
}

#[test]
fn the_abstraction_lets_a_put_that_has_timed_out_appear_at_another_node() {
    let scenario =
        crate::scenario(WITHOUT_REPAIR, "put k@0, get k@1, get k@1", "faults.partitions = 1");
    assert_in_abstraction(&scenario, "c0.1 = timed-out, c0.2 = none, c0.3 = v1");
}

fn assert_in_abstraction(scenario: &Scenario, line: &str) {
    let mut scenario = scenario.clone();
    scenario.set_outcomes([(ClientOutcome::parse(line, &scenario).unwrap(), true)]);
    let model = ClusterModel::new(&scenario.seeking(Sought::Line(0))).unwrap().with_history();
    let (asked, limits) = ([Property::NotTheOutcome], Limits::default());
    let done = Abstraction::of(&model).unwrap().in_memory(&asked, false, limits, &mut |_| true);
    assert!(
        !done.refuted.is_empty(),
        "the abstraction lacks {line}: {:?}",
        model.scenario().faults
    );
}
