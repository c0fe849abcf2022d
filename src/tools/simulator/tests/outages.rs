//! Tests the simulator's zones, and its report of what clients saw during an outage.

use dynamo_simulator::{FaultKind, Outcome, Simulation};

/// Simulates six nodes in three zones for 10 s. `fault` begins at 2 s and ends at 8 s.
fn outage(quorum: &str, load: &str, fault: &str) -> Outcome {
    let text = format!(
        "nodes = 6
        cluster = {{ n = 3, r = 2, w = 2, quorum = '{quorum}', zones = ['a', 'a', 'b', 'b', 'c', 'c'] }}
        network = {{ latency = {{ constant = 1 }} }}
        faults.events = [{{ at-ms = 2000, for-ms = 6000, {fault} }}]
        [load]
        clients = 9
        {load}"
    );
    Simulation::parse(&text).unwrap().run(0).unwrap()
}

#[test]
fn the_figures_of_a_repeated_zone_add_up() {
    let served = |failed| dynamo_simulator::Served { failed, ..Default::default() };
    let seen = |failed| dynamo_simulator::Seen { gets: served(failed), ..Default::default() };
    let phase = dynamo_simulator::Phase { zones: [1, 2, 4].map(seen).into(), ..Default::default() };
    let names = ["east", "west", "east"].map(String::from);
    assert_eq!(phase.by_zone(&names), [("east", seen(5)), ("west", seen(2))]);
}

const IN_ZONES: &str = "zones = ['a', 'b', 'c']\ncontact = 'zone'";

#[test]
fn a_request_without_an_answer_counts_in_the_percentiles_of_its_phase() {
    let outcome = outage("strict", "", "crash = 'a'");
    assert_eq!(outcome.faults(FaultKind::Crash), 2);
    let [before, during, _] = &outcome.service.phases[..] else { panic!("three phases") };
    assert_eq!((during.from_ms, &during.faults[..]), (2000.0, &["crash zone a".to_string()][..]));
    assert!(before.total().gets.quantile(0.5).is_some_and(|ms| (2.0..2.1).contains(&ms)));
    assert_eq!(during.total().gets.quantile(0.99), None);
    let all = outcome.service.phases.iter().map(|phase| phase.total());
    let failed: u64 = all.map(|seen| seen.gets.failed + seen.puts.failed).sum();
    assert_eq!(failed, outcome.failures());
}

#[test]
fn a_request_that_finds_no_free_client_has_failed() {
    let during = outage("strict", "rate = 100", "crash = 'a'").service.phases[1].total();
    assert!(during.gets.failed + during.puts.failed > 400, "{during:?}");
}

#[test]
fn a_cut_takes_the_clients_of_its_zone_along() {
    for load in [IN_ZONES, "zones = ['a', 'b', 'c']\n[library]"] {
        let during = outage("strict", load, "split = ['b']").service.phases.remove(1);
        let [a, b, _] = &during.zones[..] else { panic!("three zones") };
        assert_eq!(a.gets.failed, 0, "{load}");
        // The partition cuts off zone b with its three clients. Each of them may still have one
        // successful get: one that it sent during the partition, and that was answered after it.
        assert!(b.gets.succeeded.count() <= 3 && a.gets.succeeded.count() > 0, "{load}");
        assert!(b.gets.failed + b.puts.failed > 0, "{load}");
    }
}

#[test]
fn a_stale_value_ages_with_the_partition() {
    let phases = outage("sloppy", IN_ZONES, "split = ['b']").service.phases;
    assert_eq!(phases[0].total().stale.count(), 0);
    let oldest = phases[1].total().stale.quantile(1.0).unwrap();
    assert!((1_000.0..6_100.0).contains(&oldest), "{oldest}");
}

#[test]
fn an_unknown_zone_is_refused() {
    let text =
        "nodes = 2\ncluster = { n = 1, r = 1, w = 1, zones = ['a', 'b'] }\nload.zones = ['x']";
    let error = format!("{:#}", Simulation::parse(text).unwrap_err());
    assert!(error.contains(r#"load.zones names zone "x"; use one of {"a", "b"}"#), "{error}");
}

/// The results are split into phases wherever a fault starts or ends. The `slow` event exists only
/// to start such a phase at 8 s. By then, the surviving nodes have noticed that three nodes are
/// dead.
#[test]
fn no_request_waits_for_members_that_are_known_to_be_silent() {
    let text = "nodes = 5
        cluster = { n = 3, r = 2, w = 2 }
        network = { latency = { constant = 1 } }
        load = { clients = 1, keys = 200, duration-ms = 30000, mix = { get = 1 } }
        library = {}
        faults.events = [
            { at-ms = 1000, for-ms = 29000, crash = 0 },
            { at-ms = 1000, for-ms = 29000, crash = 1 },
            { at-ms = 1000, for-ms = 29000, crash = 2 },
            { at-ms = 8000, for-ms = 20000, slow = [3, 0] },
        ]";
    let phases = Simulation::parse(text).unwrap().run(0).unwrap().service.phases;
    let gets = phases.iter().find(|phase| phase.from_ms == 8000.0).unwrap().total().gets;
    // A get fails if all owners of its key are dead, and it must fail quickly. The only client
    // pauses for 20 ms on average between requests, so more than 500 gets fit into the phase of 20
    // s. If each failing get waited for its timeout, far fewer would fit.
    assert!(gets.failed > 20 && gets.count() > 500, "{gets:?}");
}
