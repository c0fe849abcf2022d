//! Tests that the protocol core behaves as `converges.ivy`, the proved model of convergence,
//! assumes. The tests run random clusters in memory, with the real sizes of pages, batches and
//! Merkle trees.
//!
//! Each assertion is a named *rule*. A failure reports that name, which is the name of a guard, an
//! invariant or a theorem of the model. Only the rules `rounds_end` and `equal_trees` are not in
//! the model.

mod host;
mod idle;
mod plan;

use dynamo_protocol::door::{Delay, Effect, Input, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::settings::DurabilityMode;
use dynamo_protocol::versions::Versioning;
use plan::{Load, Plan, plans};
use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::{Config, TestCaseError, TestRunner};
use rand_xoshiro::Xoshiro256PlusPlus as Rng;
use std::cell::RefCell;
use std::collections::BTreeSet;

const LOADS: &[Load] = &[(5, 10), (40, 10), (20, 140_000), (300, 10), (300, 8_000), (1_500, 10)];
const FEW_KEYS: &[Load] = &[(5, 10), (40, 10)];
const SEVERAL_PAGES: &[Load] = &[(200, 20_000)];

/// The result of checking rules. The error is the name of the rule that was broken.
type Checked<T = ()> = Result<T, &'static str>;

/// A function that alters the effects of each step. Tests use it to inject a bug into the core.
type Variant = fn(&Input, &mut Vec<Effect>);

thread_local! {
    /// The names of the rules that `require` has not evaluated yet. One test fills this set, to
    /// check that every guard of the model has a rule. In other tests it is empty.
    static UNUSED: RefCell<BTreeSet<&'static str>> = const { RefCell::new(BTreeSet::new()) };
}

fn require(rule: &'static str, holds: bool) -> Checked {
    UNUSED.with_borrow_mut(|unused| unused.remove(rule));
    if holds { Ok(()) } else { Err(rule) }
}

/// The protocol core under test: its settings, and any bugs that a test injects.
#[derive(Clone, Copy)]
struct Core {
    versioning: Versioning,
    durability: DurabilityMode,
    policy: Policy,
    variant: Variant,
}

impl Core {
    fn shipped() -> Core {
        let (versioning, durability) = (Versioning::Dotted, DurabilityMode::Durable);
        Core { versioning, durability, policy: Policy::default(), variant: |_, _| {} }
    }

    fn with(mut self, decision: &str, choice: &str) -> Core {
        assert!(self.policy.choose(decision, choice), "{decision} = {choice}");
        self
    }
}

/// Returns 300 random test plans. They are the same in every run, whatever `PROPTEST_RNG_SEED` is.
fn fixed_plans(loads: &'static [Load]) -> impl Iterator<Item = Plan> {
    let mut runner = TestRunner::deterministic();
    (0..300).map(move |_| plans(loads).new_tree(&mut runner).unwrap().current())
}

#[test]
fn the_core_follows_the_model() {
    let sample = if dynamo_fixtures::sample::is_thorough() { 200 } else { 50 };
    let cases = if dynamo_fixtures::sample::is_whole() { 1_000 } else { sample };
    let mut runner =
        TestRunner::new(Config { cases, failure_persistence: None, ..Config::default() });
    let follows = |plan: Plan| plan.run(Core::shipped()).map_err(TestCaseError::fail);
    runner.run(&plans(LOADS), follows).unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn each_guard_has_a_rule_that_is_evaluated() {
    let source = dynamo_proofs::source("converges").unwrap();
    let guards = ["require [", "assume ["].into_iter().flat_map(|word| source.split(word).skip(1));
    let mut names = BTreeSet::from_iter(guards.map(|rest| rest.split_once(']').unwrap().0));
    // These three guards need no rule. They only select the part of a run that a theorem is about,
    // and require nothing of the code.
    for premise in ["calm", "repaired", "idle"] {
        assert!(names.remove(premise), "{premise}");
    }
    UNUSED.set(names);
    for plan in fixed_plans(SEVERAL_PAGES).take(50) {
        assert_eq!(plan.run(Core::shipped()), Ok(()), "{plan:?}");
        if UNUSED.with_borrow(BTreeSet::is_empty) {
            return;
        }
    }
    panic!("no rule was evaluated for {:?}", UNUSED.take());
}

/// Asserts that the tests detect the bug `name`. Some plan must make the faulty core `wrong` break
/// `rule`, and the correct core `right` must break no rule in that same plan.
fn assert_caught(name: &str, [right, wrong]: [Core; 2], loads: &'static [Load], rule: &str) {
    let plan = fixed_plans(loads).find(|plan| plan.run(wrong) == Err(rule));
    let plan = plan.unwrap_or_else(|| panic!("{name} does not break `{rule}`"));
    assert_eq!(plan.run(right), Ok(()), "without {name}: {plan:?}");
}

#[test]
fn bugs_of_the_museum_break_their_rules() {
    let shipped = Core::shipped();
    let stamps = Core { versioning: Versioning::LastWriterWins, ..shipped };
    let reuses_dots =
        Core { durability: DurabilityMode::Buffered, ..shipped }.with("actor", "node");
    for (bug, right, decision, choice, rule) in [
        ("A14", stamps, "store", "restamped", "issued"),
        ("D3", shipped, "hint-index", "in-memory", "timers_set"),
        ("G1", shipped, "tree-hash", "by-arrival", "equal_trees"),
        ("G2", shipped, "tree-update", "later", "anti_entropy"),
        ("G3", shipped, "exchange", "copies", "grows"),
        ("G5", reuses_dots, "tree-hash", "clocks-only", "anti_entropy"),
        ("H3", stamps, "store", "first-of-tie", "anti_entropy"),
    ] {
        assert_caught(bug, [right, right.with(decision, choice)], FEW_KEYS, rule);
    }
}

#[test]
fn a_refill_without_a_horizon_is_caught() {
    let cores = [Core::shipped(), Core::shipped().with("new-keys", "chased")];
    assert_caught("chasing new keys", cores, SEVERAL_PAGES, "within_horizon");
}

#[test]
fn a_timer_that_each_message_postpones_is_caught() {
    fn set(input: &Input, effects: &mut Vec<Effect>, timer: fn(NodeId) -> Timer) {
        if let Input::Peer { from, .. } = input {
            effects.push(Effect::SetTimer { timer: timer(*from), delay: Delay::Request });
        }
    }
    let variants: [(&str, Variant); 4] = [
        ("fair_exchange", |input, effects| set(input, effects, Timer::Exchange)),
        ("fair_handoff", |input, effects| set(input, effects, Timer::Handoff)),
        ("fair_settle", |input, effects| set(input, effects, |_| Timer::Settle)),
        ("fair_verify", |input, effects| set(input, effects, |_| Timer::Verify)),
    ];
    for (rule, variant) in variants {
        let cores = [Core::shipped(), Core { variant, ..Core::shipped() }];
        assert_caught("the variant", cores, FEW_KEYS, rule);
    }
}
