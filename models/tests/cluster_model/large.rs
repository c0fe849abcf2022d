//! Tests the reduction of clusters with more than seven nodes to smaller ones, and scenarios in
//! which a whole zone is down.

use crate::scenario;
use crate::{is_thorough, is_whole};
use dynamo_models::check::Status;
use dynamo_models::scenario::{Choice, Fault, Property, Scenario};
use dynamo_models::scenario::{reduce, remarks};
use dynamo_models::search::Limits;
use dynamo_models::trace::{Found, counterexample};
use rand::seq::IndexedRandom as _;
use rand::{SeedableRng as _, rngs::StdRng};

const RACKS: &str = "nodes=9, n=3, r=2, w=2, zones=['A','A','A','b','b','b','c','c','c']";

/// Checks `scenario`, and returns its verdicts. Returns `None` if any verdict is inconclusive.
fn verdicts(scenario: &Scenario) -> Option<Vec<Status>> {
    let limits = Limits { states: Some(60_000), threads: 1.try_into().ok(), ..Limits::default() };
    let report = crate::verdicts_only(scenario).limits(limits).run().unwrap();
    let all = Vec::from_iter(report.findings().map(|it| it.status));
    (!all.contains(&Status::Inconclusive)).then_some(all)
}

/// Generates a random scenario of six or seven nodes, and returns it with its reduced form. Returns
/// `None` if the scenario cannot be reduced to fewer nodes.
fn drawn(seed: u64) -> Option<(Scenario, Scenario)> {
    let random = &mut StdRng::seed_from_u64(seed);
    let mut any = |all: &'static str| *Vec::from_iter(all.split(" | ")).choose(random).unwrap();
    let nodes: usize = any("6 | 7").parse().unwrap();
    let sizes =
        any("n=1, r=1, w=1 | n=2, r=1, w=2 | n=2, r=2, w=1 | n=2, r=2, w=2 | n=3, r=2, w=2");
    let zones = any(" |  | aabbccc | aaabbbb | abbbbbb");
    let cluster = format!(
        "nodes={nodes}, {sizes}, quorum='{}', anti-entropy='off', zones={:?}",
        any("strict | sloppy"),
        Vec::from_iter(zones.chars().take(nodes))
    );
    let clients = any("put k, get k | put k; get k | put k@5, get k | put k, get k r=local-quorum");
    let down =
        any(if zones.is_empty() { "0 | 0 | 1 | 2 | [0] | [1, 2, 3]" } else { "0 | 1 | 'a'" });
    let fault =
        any("drops=0 | drops=0 | drops=1 | crashes=1 | disk-losses=1 | timeouts=1 | partitions=1");
    let goal = any(
        "expect.regular | expect.regular | expect.no-lost-write | expect.durable-f | expect.converges | \
         expect.available-writes | expect.available-reads | outcomes.'c0.1 = failed' | outcomes.'c0.1 = stored'",
    );
    let rest =
        format!("faults = {{ down={down}, {fault} }}\n{goal} = '?'\nsearch.keys = 'anywhere'");
    let whole = scenario(&cluster, clients, &rest);
    let down = Vec::from_iter((0..7).filter(|it| whole.faults.down.names(u64::from(*it))));
    let mut smaller = whole.clone();
    reduce(&mut smaller, &down).ok()?;
    (smaller.cluster.nodes < whole.cluster.nodes).then_some((whole, smaller))
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_smaller_cluster_has_the_verdicts_of_the_whole_one() {
    let wanted = match (is_whole(), is_thorough()) {
        (true, _) => 200,
        (false, true) => 30,
        (false, false) => 6,
    };
    let (mut compared, mut with_run) = (0, 0);
    for (seed, (whole, smaller)) in
        (0..10 * wanted as u64).filter_map(|seed| Some((seed, drawn(seed)?)))
    {
        let Some(few) = verdicts(&smaller) else { continue };
        let Some(all) = verdicts(&whole) else { continue };
        assert_eq!(few, all, "{}\n{}", whole.to_bare_toml(), smaller.to_bare_toml());
        compared += 1;
        with_run += usize::from(matches!(all[0], Status::Refuted | Status::Reached));
        println!("seed {seed}: {compared} compared, {with_run} with a run");
        if compared == wanted {
            break;
        }
    }
    assert_eq!(compared, wanted, "too many verdicts are open");
    assert!((wanted / 6..wanted).contains(&with_run));
}

#[test]
fn too_few_nodes_give_another_verdict() {
    use Status::{Holds, Reached, Refuted, Unreachable};
    for (quorum, steps, rest, with_few, with_all) in [
        (
            "strict",
            "put k",
            "faults.down = 2\noutcomes.'c0.1 = stored' = '?'",
            Unreachable,
            Reached,
        ),
        (
            "sloppy",
            "put k",
            "faults.down = 2\noutcomes.'c0.1 = failed' = '?'",
            Reached,
            Unreachable,
        ),
        ("sloppy", "put k", "f = 2\nexpect.available-writes = '?'", Refuted, Holds),
        ("sloppy", "put k, get k", "faults.timeouts = 1\nexpect.regular = '?'", Holds, Refuted),
    ] {
        let [few, whole, reduced] = [3, 7, 12].map(|nodes| {
            let cluster =
                format!("nodes={nodes}, n=2, r=2, w=2, quorum='{quorum}', anti-entropy='off'");
            verdicts(&scenario(&cluster, steps, rest)).unwrap()
        });
        assert_eq!([few, whole, reduced], [[with_few], [with_all], [with_all]], "{rest}");
    }
}

#[test]
fn a_put_survives_one_rack_but_not_two() {
    for (down, status) in [("'A'", Status::Unreachable), ("['a', 8]", Status::Reached)] {
        let rest = format!("faults.down = {down}\noutcomes.'c0.1 = failed' = '?'");
        let asked = scenario(&format!("{RACKS}, quorum='strict'"), "put k", &rest);
        assert_eq!(verdicts(&asked), Some(vec![status]), "{down}");
        assert!(
            remarks(&asked)[0]
                .contains("9 nodes stand for all with these faults, in the placements")
        );
        assert_eq!(Scenario::parse(&asked.to_toml(), "printed").unwrap(), asked);
    }
}

#[test]
fn a_changed_scenario_gains_nodes_or_says_that_it_lacks_them() {
    let rest = "faults.timeouts = 1\nexpect.regular = '?'";
    let strict = scenario("nodes=12, n=2, r=2, w=2, quorum='strict'", "put k@11, get k", rest);
    let mut sloppy = Choice::new("quorum", "sloppy").applied_to(&strict).unwrap();
    let last = |it: &Scenario| (it.cluster.nodes, it.clients[0][0].contact);
    assert_eq!([last(&strict), last(&sloppy)], [(5, Some(4)), (6, Some(5))]);
    sloppy.faults.budgets[Fault::Crash] = 1;
    assert!(remarks(&sloppy)[0].contains("do not stand for all 12"));
    let limits = Limits { states: Some(0), ..Limits::default() };
    let report = crate::verdicts_only(&sloppy).limits(limits).run().unwrap();
    assert_eq!(last(report.model.scenario()), (7, Some(6)));
}

#[test]
fn a_property_that_the_file_lacks_gets_its_fallbacks() {
    let rest = "f = 2\noutcomes.'c0.1 = failed' = '?'";
    let asked = scenario("nodes=9, n=2, r=2, w=2, anti-entropy='off'", "put k", rest);
    let found =
        counterexample(&asked, Some(Property::AvailableWrites), Limits::default(), &mut |_| true);
    assert!(matches!(found, Ok(Found::Holds)));
}

#[test]
fn a_question_that_does_not_fit_is_refused_with_a_command() {
    for (rest, words) in [
        ("faults.partitions = 1", "--w 2 --zones A,A,A,b,b,b,c,c,c`"),
        ("faults.timeouts = 2", "9 of them can matter"),
        ("membership.founders = 8", "with [membership] each node can matter"),
        ("past.writes = ['v1 on 8']", "`dynamo promises`"),
        ("faults.down = 'd'", "zone `d` is unknown"),
        ("faults.down = ['a', 'b', 'c']", "leave one running"),
        ("faults.zone-down = 'b'", "write `down = \"east\"`"),
    ] {
        let text = format!(
            "format = 1\ncluster = {{ {RACKS} }}\nclient = [{{ steps = ['put k'] }}]\n{rest}"
        );
        let error = Scenario::parse(&text, "a test").unwrap_err().to_string();
        assert!(error.contains(words), "{error}");
    }
}
