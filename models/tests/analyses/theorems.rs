//! Compares the table of theorems with a separate check for each set of faults.

use crate::{is_whole, sampled};
use dynamo_models::analyses::theorems::{
    Broken, Configuration, Effort, Gets, LECTURE, PROPERTIES, Row, Theorem, required,
};
use dynamo_models::check::Check;
use dynamo_models::scenario::{Fault, FaultCounts, Faults, Property, Quorum, Switch};
use dynamo_models::search::Limits;
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// Maximum number of faults, of all kinds together.
const MOST: u8 = 2;

fn row(name: &str, limits: Limits) -> Row {
    let configuration: Configuration = name.parse().expect("a configuration");
    let effort = Effort { most: MOST, gets: Gets::Three, reductions: Switch::Off, limits };
    configuration.theorems(&effort, &mut |_| true).expect("a cluster")
}

/// The theorems of one small strict configuration. They are computed once, because two tests need
/// them.
static STRICT: LazyLock<Row> = LazyLock::new(|| row("211-strict-off", Limits::default()));

/// All sets of at most [`MOST`] faults.
fn sets() -> Vec<FaultCounts> {
    let mut sets = vec![FaultCounts::default()];
    for _ in 0..MOST {
        let one_more = |spent: &FaultCounts| {
            let spent = *spent;
            Fault::USUAL.iter().map(move |&fault| spent.iter().chain([(fault, 1)]).collect())
        };
        let more: Vec<FaultCounts> = sets.iter().flat_map(one_more).collect();
        sets.extend(more);
    }
    let mut seen = BTreeSet::new();
    sets.retain(|set| seen.insert(*set));
    sets
}

/// Checks `configuration` with the fault budgets `set`. Returns each property with the length of
/// its shortest counterexample, or with `None` if it holds.
fn checked(configuration: &Configuration, set: FaultCounts) -> Vec<(Property, Option<usize>)> {
    let mut scenario = configuration.scenario(MOST);
    scenario.faults = Faults { budgets: set, ..Faults::default() };
    let report = Check::new(&scenario).run().expect("a cluster");
    assert_eq!(report.limited_by(), None);
    report
        .properties()
        .iter()
        .map(|one| (one.property().unwrap(), one.actions().map(|run| run.len())))
        .collect()
}

/// A single search for all minimal sets of faults must agree with separate checks, one for each set
/// of faults.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_set_of_faults_breaks_a_property_exactly_if_it_has_a_minimal_one_within() {
    assert_eq!(sets().len(), 28);
    let (mut broken, mut whole, mut minimal) = (0, 0, 0);
    for name in ["211-strict-off", "111-sloppy-off"]
        .into_iter()
        .chain(is_whole().then_some("211-strict-async"))
    {
        let row = if name == "211-strict-off" { &*STRICT } else { &row(name, Limits::default()) };
        for set in sampled(sets(), 9) {
            for (theorem, (property, shortest)) in
                row.theorems.iter().zip(checked(&name.parse().expect("a configuration"), set))
            {
                assert_eq!((theorem.property, theorem.explored_faults), (property, Some(MOST)));
                let within = theorem.ways.iter().filter(|way| way.faults().is_within(set));
                let about = format!("{name}, {property}, {set}");
                // The table checks `linearizable` with two writers and the separate check does not,
                // so the table may find more violations.
                if property == Property::Linearizable {
                    assert!(within.count() > 0 || shortest.is_none(), "{about}");
                    continue;
                }
                assert_eq!(within.count() > 0, shortest.is_some(), "{about}");
                if let Some(way) = theorem.ways.iter().find(|way| way.faults() == set) {
                    let trace = way.trace().expect("a trace of this core");
                    assert_eq!(Some(trace.steps.len()), shortest, "{about}");
                    let faults = trace.steps.iter().filter(|step| step.action.is_fault()).count();
                    assert_eq!(faults, usize::from(set.total()), "{about}");
                    minimal += 1;
                }
                if shortest.is_some() { broken += 1 } else { whole += 1 }
            }
        }
    }
    println!("{broken} refuted, {whole} hold, {minimal} minimal");
    assert!(broken > 10 && whole > 10 && minimal > 1);
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_limit_leaves_what_fewer_faults_do() {
    let whole = &*STRICT;
    let limits = Limits { states: Some(2_000), ..Limits::default() };
    let limited = row("211-strict-off", limits);
    let mut short = 0;
    for (all, some) in whole.theorems.iter().zip(&limited.theorems) {
        let total = some.explored_faults.expect("there are fewer states without faults");
        short += usize::from(total < MOST);
        let size = |way: &Broken| (way.faults(), way.counterexample.steps.len());
        let few: Vec<_> =
            all.ways.iter().map(size).filter(|(set, _)| set.total() <= total).collect();
        let found: Vec<_> = some.ways.iter().map(size).collect();
        assert_eq!(found, few, "{}", all.property);
    }
    // Make sure that the state limit had an effect. For at least three properties, the search must
    // have stopped before it had explored all sets of `MOST` faults.
    assert!(short >= 3, "{short}");
}

#[test]
fn configurations_have_names() {
    let all: Vec<Configuration> = required().collect();
    assert_eq!(all.len(), LECTURE.len() * 2 * 3);
    for configuration in all {
        assert_eq!(configuration.to_string().parse(), Ok(configuration));
        let asked = configuration.scenario(1).expect;
        assert!(asked.iter().map(|(property, _)| *property).eq(PROPERTIES));
    }
    for bad in
        ["322", "322-strict", "32-strict-off", "342-strict-off", "322-weak-off", "3x2-strict-off"]
    {
        assert!(bad.parse::<Configuration>().is_err(), "{bad}");
    }
}

/// The standard scenario of `dynamo promises` has two gets. A third concurrent get must not change
/// which sets of faults violate a property.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn two_gets_together_are_as_good_as_three() {
    let found = |configuration: &Configuration, gets| {
        let (reductions, limits) = (Switch::On, Limits::default());
        let effort = Effort { most: 1, gets, reductions, limits };
        let row = configuration.theorems(&effort, &mut |_| true).expect("a cluster");
        let ways =
            |theorem: &Theorem| theorem.ways.iter().map(|way| way.faults().to_string()).collect();
        let ways: Vec<BTreeSet<String>> = row.theorems.iter().map(ways).collect();
        (ways, row.states)
    };
    let sizes = [(2, 1, 1), (2, 1, 2), (2, 2, 1), (2, 2, 2)];
    let strict = required().filter(|one| one.quorum == Quorum::Strict && (one.r, one.w) == (2, 2));
    let all = strict.flat_map(|one| sizes.map(|(n, r, w)| Configuration { n, r, w, ..one }));
    for configuration in sampled(all, 5) {
        let [(two, fewer), (three, more)] =
            [Gets::Two, Gets::Three].map(|gets| found(&configuration, gets));
        for ((property, two), three) in PROPERTIES.iter().zip(two).zip(three) {
            // The third get may repair the replicas. So some sets of faults may break `converges`
            // with two gets, but not with three.
            match property {
                Property::Converges => assert!(three.is_subset(&two), "{configuration}"),
                _ => assert_eq!(two, three, "{configuration}, {property}"),
            }
        }
        println!("{configuration}: {fewer} states, {more} with three gets");
    }
}
