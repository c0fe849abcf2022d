//! Tests that background work, such as repair or a layout change, finishes although clients keep
//! writing. The tests vary the network latency and the pattern of writes.

use dynamo_protocol::policy::Policy;
use dynamo_simulator::{Outcome, Property, Refine, Seeds, Simulation};
use rand::{RngExt as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus;
use std::num::NonZero;

const EXAMPLE: &str = include_str!("../../../../models/simulations/steady.toml");

/// The kinds of background work (jobs) to test. Each entry has the job's name, the number of nodes,
/// and the TOML for the fault or layout change that causes the work.
const JOBS: [(&str, u32, &str); 5] = [
    ("refill", 3, "faults.events = [{ erase = 2, at-ms = 2900, for-ms = 100 }]"),
    ("change", 5, "changes = { spares = 1, every-ms = 500 }"),
    ("handoff", 4, "faults.events = [{ crash = 2, at-ms = 500, for-ms = 2500 }]"),
    ("repair", 3, "faults.events = [{ split = [0], at-ms = 1500, for-ms = 1500 }]"),
    ("rebuild", 3, "faults.events = [{ crash = 1, at-ms = 2900, for-ms = 100 }]"),
];

/// Regression seeds that are always run. Seed 14 checks that an index rebuild speeds up as clients
/// write (`src/runtime/server/node/background/scans.rs`). Without that speed-up, the rebuild never catches up
/// with the new keys, and the run fails.
const PINNED: [u64; 1] = [14];

/// Returns the text of a random simulation file. Any 20 consecutive seeds cover all combinations of
/// the five jobs and the four write patterns.
fn draw(seed: u64) -> String {
    let random = &mut Xoshiro256PlusPlus::seed_from_u64(seed);
    let (job, nodes, last) = JOBS[seed as usize % 5];
    let writes = ["rising", "scattered", "queue", "hot"][seed as usize % 4];
    let one_way_ms = [1, 10, 35, 70, 110, 150][random.random_range(0..6)];
    // Choose the requests per second and the value size. The load must fit into 1 MB/s, which is
    // what a link carries at the highest latency. A hot key gets the smallest load, because its
    // concurrent updates become siblings and make its object large.
    let (rate, bytes) = match writes {
        "hot" => (30, 100),
        // A refill (a node fetching its lost data) gets one page of keys per round trip. At a
        // latency of 110 ms or more, this load creates new keys faster than that.
        "rising" if job == "refill" => (120, 10_000),
        _ => [(150, 20), (150, 1_000), (100, 3_000), (60, 10_000)][random.random_range(0..4)],
    };
    // Choose the pause between two batches of a background scan. With the long pause, even this
    // small load adds keys faster than the scan visits them.
    let pause_ms = [5, 1_000][random.random_range(0..2)];
    let commit_ms = [0, 2, 5][random.random_range(0..3)];
    // Choose the size of the occasional large value. A hot key gets no large values, because
    // siblings of that size would overload the link.
    let large = if writes == "hot" { bytes } else { [bytes, 40_000][random.random_range(0..2)] };
    let max_latency_ms = [one_way_ms, 40][random.random_range(0..2)];
    format!(
        "title = '{job}'\nnodes = {nodes}\nsettle-ms = 90000\ncluster = {{ n = 3, r = 2, w = 2 }}\n\
         network.latency.constant = {one_way_ms}\ntimers.settle-ms = {pause_ms}\nsteady.writes = '{writes}'\n{last}\n\
         machines.commit.constant = {commit_ms}\nsteady.large = {{ bytes = {large}, one-in = 41 }}\n\
         steady.links = {{ every-ms = 700, max-latency-ms = {max_latency_ms}, max-loss-percent = 1, max-late-percent = 5 }}\n\
         load = {{ clients = 500, rate = {rate}, value-bytes = {bytes}, keys = {}, duration-ms = 3000, contact = 'owner' }}",
        100 * rate
    )
}

fn read(text: &str) -> Result<Simulation, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    Simulation::read(file.path()).map_err(|error| format!("{error:#}"))
}

fn count(outcome: &Outcome, name: &str) -> u64 {
    outcome.counts.get(name).copied().unwrap_or(0)
}

fn failure(text: &str, seed: u64) -> Option<String> {
    let simulation = read(text).unwrap();
    let outcome = simulation.run(seed).unwrap();
    for (property, violation) in &outcome.violations {
        if simulation.must_hold(*property) {
            return Some(violation.what.clone());
        }
    }
    // Also require that two thirds of the writes are stored. Otherwise a cluster could pass the
    // test by refusing the load.
    let stored = count(&outcome, "puts-stored");
    let offered = outcome.requests + count(&outcome, "no-free-client");
    (3 * stored < 2 * offered).then(|| format!("only {stored} of {offered} writes are stored"))
}

#[test]
fn background_work_ends_while_clients_write() {
    let seeds = if dynamo_fixtures::sample::is_whole() { 1_000 } else { crate::sample(12, 200) };
    for seed in (0..seeds).chain(PINNED.into_iter().filter(|seed| *seed >= seeds)) {
        assert_eq!(failure(&draw(seed), seed), None, "seed {seed}:\n{}", draw(seed));
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn pages_that_omit_new_keys_follow_the_proved_models() {
    let change =
        EXAMPLE.replace("nodes = 3", "nodes = 4\nchanges = { spares = 1, every-ms = 1000 }");
    for text in [EXAMPLE, change.split("[faults]").next().unwrap()] {
        let seeds = Seeds { seed: 1, runs: 1, shard: "0/1".parse().unwrap() };
        let swept = read(text).unwrap().sweep(seeds, Refine::All, NonZero::<usize>::MIN, &|_| true);
        let (outcome, refinement, _) = swept.unwrap();
        assert_eq!(refinement.steps.first_deviation, None);
        assert_eq!(outcome.violations.get(&Property::Converges), None);
        assert!(count(&outcome, "refilled") > 1 && refinement.steps.followed > 1_000);
    }
}

#[test]
fn a_refill_that_chases_new_keys_is_reported() {
    let mut policy = Policy::default();
    assert!(policy.choose("new-keys", "chased"));
    let near = EXAMPLE.replace("constant = 150", "constant = 10");
    let outcome = read(&near).unwrap().run_with_policy(0, policy).unwrap();
    let what = &outcome.violations[&Property::Converges].what;
    assert!(
        what.starts_with("a refill has not ended") && what.contains("beside overwrites"),
        "{what}"
    );
}

#[test]
fn a_write_that_nothing_repairs_is_reported() {
    let text = draw(3).replace("w = 2", "w = 2, anti-entropy = 'off'");
    let outcome = read(&text).unwrap().run(0).unwrap();
    assert_eq!(
        outcome.violations[&Property::Converges].what,
        "the repair of earlier writes has not ended after 90000 ms of overwrites"
    );
}

#[test]
fn a_steady_load_must_be_able_to_go_on() {
    let simulation = read(&draw(3)).unwrap();
    assert_eq!(read(&simulation.to_toml().unwrap()), Ok(simulation));
    for (old, new, error) in [
        ("rate = 30,", "", "set load.rate"),
        ("keys = 3000", "keys = 2789", "raise load.keys to 2790"),
        ("clients = 500", "requests = 500", "remove load.requests"),
        ("one-in = 41", "one-in = 0", "steady.large.one-in is 0"),
        ("every-ms = 700", "every-ms = 0", "steady.links.every-ms is 0"),
        ("max-late-", "max-slowdown-", "set network.mbit"),
        ("'hot'", "'warm'", ":7: unknown variant `warm`"),
    ] {
        let said = read(&draw(3).replace(old, new)).unwrap_err();
        assert!(said.contains(error), "{said}");
    }
}

/// Returns the text of a random simulation file with small and large puts, on links whose quality
/// changes over time. Also returns the fraction of a link's bandwidth that is needed to send each
/// put once.
fn draw_two_sizes(seed: u64, duration_ms: u32) -> (String, f64) {
    let random = &mut Xoshiro256PlusPlus::seed_from_u64(seed);
    let mut pick = |all: &[u32]| all[random.random_range(0..all.len())];
    let (one_way_ms, mbit, commit_ms) = (pick(&[10, 20]), pick(&[45, 50]), pick(&[1, 2, 5]));
    let (small, large) = (pick(&[3_000, 6_000]), pick(&[60_000, 150_000]));
    let text = format!(
        "nodes = 3\nsettle-ms = 30000\ncluster = {{ n = 3, r = 2, w = 2 }}\nmachines.commit.constant = {commit_ms}\n\
         network = {{ latency.constant = {one_way_ms}, mbit = {mbit} }}\n\
         load = {{ clients = 400, rate = 120, value-bytes = {small}, keys = 5000, duration-ms = {duration_ms}, contact.node = 0 }}\n\
         steady.writes = 'rising'\nsteady.large = {{ bytes = {large}, one-in = 40 }}\n\
         steady.links = {{ every-ms = 500, max-latency-ms = 20, max-slowdown-percent = 40, max-loss-percent = 1, max-late-percent = 5 }}\n"
    );
    (text, f64::from(117 * small + 3 * large) / f64::from(mbit * 125_000))
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_load_below_capacity_fills_no_queue() {
    // Seed 22 is always added, because in that run a link drops the answer to a put.
    for seed in (0..crate::sample(8, 40)).chain([22]) {
        let (text, _) = draw_two_sizes(seed, 6_000);
        let outcome = read(&text).unwrap().run(seed).unwrap();
        let [full, stored, given_up, dropped] =
            ["queue-full", "puts-stored", "given-up", "link-overflows-to-clients"]
                .map(|name| count(&outcome, name));
        assert_eq!([full, stored + given_up], [0, outcome.requests], "seed {seed}:\n{text}");
        assert!(given_up <= dropped, "{given_up} puts have no answer with seed {seed}:\n{text}");
    }
}

/// A node with an erased disk fetches its data again (a refill) while clients keep putting. The
/// transfer must use at least a quarter of the link's bandwidth. Unlike the test above, this one
/// ignores the counter `queue-full`: a refill keeps the queue for background messages full, so a
/// repair message may be dropped.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_refill_beside_puts_uses_a_quarter_of_its_link() {
    for seed in 0..crate::sample(4, 40) {
        // Write for 11 seconds first, so that there is much data to transfer. With less data, the
        // measured time would mostly be the node's startup and the wait for anti-entropy.
        let (mut text, share_of_puts) = draw_two_sizes(seed, 11_000);
        text += "faults.events = [{ erase = 2, at-ms = 10900, for-ms = 100 }]";
        let outcome = read(&text).unwrap().run(seed).unwrap();
        assert_eq!(outcome.violations.get(&Property::Converges), None, "seed {seed}:\n{text}");
        // The clients stop when the refill and the repair have ended. The node has then received
        // the puts of all `seconds`, within the time since its restart at 11 s. That gives the
        // fraction of the link that it has used.
        let seconds = outcome.load_ns as f64 / 1e9;
        let share = share_of_puts * seconds / (seconds - 11.0);
        assert!(share >= 0.25, "a share of {share:.2} with seed {seed}:\n{text}");
    }
}
