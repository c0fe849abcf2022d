//! Tests nodes on links with limited bandwidth. A replica that missed writes must catch up at the
//! link's rate, and overload must not lower throughput.

use dynamo_simulator::{Choice, Mix, Outcome, Property, Simulation};

fn setup(name: &str) -> Simulation {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../models/simulations");
    Simulation::read(&folder.join(name)).unwrap()
}

fn outcome(setup: &Simulation) -> Outcome {
    let outcome = setup.run(0).unwrap();
    for property in Property::ALL.iter().filter(|property| setup.must_hold(**property)) {
        assert_eq!(outcome.violations.get(property), None);
    }
    outcome
}

fn count(outcome: &Outcome, name: &str) -> u64 {
    outcome.counts.get(name).copied().unwrap_or(0)
}

/// Runs `setup`, and checks that the replicas catch up without sending much more than the missing
/// data. The time limit in `setup` is twice the time that the link needs to carry that data.
fn catches_up(setup: &Simulation) -> Outcome {
    let outcome = outcome(setup);
    let stored = count(&outcome, "puts-stored") * u64::from(setup.load.value_bytes);
    let data = stored * 3 / u64::from(setup.nodes);
    let moved = count(&outcome, "link-bytes-after-the-load");
    assert!(stored > 7_000_000 && moved <= data * 3 / 2, "{:?}", outcome.counts);
    outcome
}

#[test]
fn repair_fills_a_narrow_link_and_sends_each_object_once() {
    // Of two nodes, the one with the lower id starts anti-entropy. Test both cases: the node that
    // was down has the higher id, or the lower id.
    for (down, contact) in [(2, 0), (0, 2)] {
        let mut setup = setup("narrow.toml");
        setup.faults.events[0].crash = Some(dynamo_simulator::Target::Node(down));
        setup.load.contact = dynamo_simulator::Contact::Node(contact);
        catches_up(&setup);
    }
}

#[test]
fn a_refill_fetches_each_large_object_from_one_owner() {
    let mut setup = setup("narrow.toml");
    let event = &mut setup.faults.events[0];
    event.erase = event.crash.take();
    assert!(count(&catches_up(&setup), "pages-not-fetched") > 30);
}

#[test]
fn a_refill_fetches_each_page_of_medium_objects_from_one_owner() {
    let mut setup = setup("narrow.toml");
    let event = &mut setup.faults.events[0];
    event.erase = event.crash.take();
    (setup.load.value_bytes, setup.load.keys, setup.load.requests) = (10_000, 100_000, Some(750));
    let pages = count(&catches_up(&setup), "pages-not-fetched");
    assert!((25..40).contains(&pages), "{pages}");
}

#[test]
fn hints_are_not_repeated_while_they_are_on_their_way() {
    let mut setup = setup("narrow.toml");
    setup.nodes = 4;
    setup.timers.request_timeout_ms = 2_000;
    setup.load.timeout_ms = 10_000;
    assert!(count(&catches_up(&setup), "merged-hints") > 10);
}

#[test]
fn many_writers_store_as_much_as_few() {
    let cases = [(100.0, 1 << 20, 50), (10.0, 10_000, 200)];
    for (mbit, value_bytes, many) in cases.into_iter().skip(crate::sample(1, 0)) {
        let [few, many] = [4, many].map(|clients| {
            let mut setup = setup("writers.toml");
            setup.network.mbit = Some(mbit);
            (setup.load.clients, setup.load.value_bytes) = (clients, value_bytes);
            count(&outcome(&setup), "puts-stored")
        });
        assert!(few > 40 && many * 10 >= few * 7, "{value_bytes} bytes: {few} and {many} puts");
    }
}

/// Each writer adds a sibling to one key, so every request has to transfer all these siblings.
#[test]
fn a_hot_key_with_large_siblings_is_served_without_timeouts() {
    let mut setup = setup("writers.toml");
    (setup.load.value_bytes, setup.load.duration_ms) = (10_000, 4_000);
    setup.load.choice = Choice::Hotspot { keys: 1, share: 1.0 };
    setup.load.mix = Mix { get: 0.0, put: 0.0, update: 1.0, blind: 0.0, delete: 0.0 };
    let outcome = outcome(&setup);
    let failed = count(&outcome, "quorum-unavailable") + count(&outcome, "given-up");
    assert!(failed * 10 < count(&outcome, "puts-stored"), "{:?}", outcome.counts);
}

#[test]
fn at_two_percent_loss_at_most_one_put_in_a_thousand_is_unknown() {
    for (quorum, w) in [("sloppy", 2), ("strict", 3)] {
        let text = format!(
            "nodes = 6\ncluster = {{ n = 3, r = 2, w = {w}, quorum = '{quorum}' }}\nnetwork.loss = 0.02\n\
             load = {{ clients = 10, keys = 1000, requests = 4000, duration-ms = 600000, mix.blind = 1 }}"
        );
        let outcome = outcome(&toml::from_str(&text).unwrap());
        println!("{:?}", outcome.counts);
        assert!(count(&outcome, "forwarded-puts") > 1000 && count(&outcome, "puts-stored") >= 3996);
    }
}
