//! Tests clusters of real processes whose N, R and W change.
#![cfg(feature = "verify")]

use crate::support::{Cluster, key, wait_until};
use dynamo_protocol::settings::{ReadRepair, Settings};
use dynamo_udp::client::{Client, Context, Quorum, Read};
use dynamo_udp::local::Plan;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::thread;

const NODES: [usize; 5] = [0, 1, 2, 3, 4];
const CLIENTS: usize = 3;

/// The numbers of the keys that the clients write continuously. The other (cold) keys are written
/// once, while nodes are down.
const HOT: Range<usize> = 0..12;
const COLD_AT_THREE: Range<usize> = 12..72;
const COLD_AT_FIVE: Range<usize> = 72..132;
const KEYS: usize = COLD_AT_FIVE.end;

/// Tracks the acknowledged value of each key, to detect stale reads. Each key stores a counter that
/// a single writer increments. A get must return at least the value that was acknowledged before
/// the get began.
struct Ledger {
    acknowledged: [AtomicU64; KEYS],
    stale: Mutex<Vec<String>>,
    puts: AtomicU64,
    stop: AtomicBool,
}

impl Ledger {
    fn new() -> Ledger {
        let (stale, puts, stop) = Default::default();
        Ledger { acknowledged: std::array::from_fn(|_| AtomicU64::new(0)), stale, puts, stop }
    }

    /// Reads key `number`, and records a stale result. Returns the key's counter and context, or
    /// `None` if the get fails.
    fn get(&self, client: &mut Client, number: usize) -> Option<(u64, Context)> {
        let least = self.acknowledged[number].load(SeqCst);
        let (siblings, context) = match client.get(&key(number)).ok()? {
            Read::Found { siblings, context, .. } => (siblings, context),
            Read::NotFound { context, .. } => (Vec::new(), context),
            Read::QuorumUnavailable { .. } | Read::TimedOut => return None,
        };
        let values = siblings.iter().filter_map(|it| it.value.as_ref()?.to_string().parse().ok());
        let found = values.max().unwrap_or(0);
        if found < least {
            self.stale.lock().unwrap().push(format!("key-{number} is {found}, not {least}"));
        }
        Some((found, context))
    }

    /// Increments the counter in key `number`. Returns whether the put was acknowledged.
    fn raise(&self, client: &mut Client, number: usize) -> bool {
        let Some((found, context)) = self.get(client, number) else { return false };
        let value = (found + 1).to_string();
        let is_stored = client.put(&key(number), value.as_str().into(), Some(context)).is_ok();
        if is_stored {
            self.acknowledged[number].fetch_max(found + 1, SeqCst);
            self.puts.fetch_add(1, SeqCst);
        }
        is_stored
    }

    /// Runs one client until `stop` is set. The client repeatedly writes its share of the keys in
    /// `HOT`, and reads all keys.
    fn work(&self, me: usize, nodes: &[SocketAddr]) {
        let client = Client::connect(nodes).unwrap();
        let mut client = if me == 0 { client.partition_aware() } else { client };
        for turn in (0..).take_while(|_| !self.stop.load(SeqCst)) {
            client.next_node();
            self.raise(&mut client, (turn * CLIENTS + me) % HOT.end);
            self.get(&mut client, (turn * 7 + me * 40) % KEYS);
        }
    }

    fn await_puts(&self) {
        let before = self.puts.load(SeqCst);
        wait_until("puts are acknowledged", || self.puts.load(SeqCst) >= before + 10);
    }

    /// Writes `keys` while the nodes in `down` are dead. Some of these keys then have only W
    /// copies.
    fn write_without(&self, cluster: &mut Cluster, down: &[usize], keys: Range<usize>) {
        down.iter().for_each(|node| cluster.kill(*node));
        let mut client = cluster.client(0);
        keys.for_each(|number| wait_until("a put", || self.raise(&mut client, number)));
        down.iter().for_each(|node| cluster.restart(*node));
    }

    fn read_everywhere(&self, cluster: &Cluster) {
        for node in NODES {
            let mut client = cluster.client(node);
            (0..KEYS).for_each(|it| wait_until("a get", || self.get(&mut client, it).is_some()));
        }
        assert_eq!(*self.stale.lock().unwrap(), [""; 0]);
    }

    /// Commits the prepared change of settings, and kills the node `victim` as soon as data begins
    /// to move.
    fn commit(&self, cluster: &mut Cluster, victim: usize) {
        let before = cluster.members(0).membership.view();
        cluster.obeyed(0, &["commit"]);
        wait_until("data moves", || cluster.members(0).membership.view() != before);
        cluster.kill(victim);
        self.await_puts();
        println!("n{victim} is down in {}", cluster.members(0).membership);
        cluster.restart(victim);
        wait_until("the change ends", || cluster.are_in_layout(&NODES, before.version + 1));
        self.await_puts();
        self.read_everywhere(cluster);
    }
}

/// Stops the clients even if the test fails.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, SeqCst);
    }
}

/// The number of objects on all nodes together.
fn copies(cluster: &Cluster) -> usize {
    NODES.iter().map(|node| cluster.status(*node).stored.unwrap().0 as usize).sum()
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn n_goes_from_three_to_five_and_back_under_load() {
    // Turn off all repair mechanisms, so that only the change of N, R and W can copy data to a
    // replica.
    let (quorum, read_repair, anti_entropy) = (Quorum::Strict, ReadRepair::Off, false);
    let settings = Settings { quorum, read_repair, anti_entropy, ..Settings::new(3, 2, 2) };
    let journal = Some("journals".into());
    let mut cluster =
        Cluster::start_plan(&Plan { nodes: 5, cluster: settings, journal, ..Plan::default() });
    let (ledger, nodes) = (&Ledger::new(), &cluster.addresses());
    ledger.write_without(&mut cluster, &[], HOT);
    ledger.write_without(&mut cluster, &[1], COLD_AT_THREE);
    thread::scope(|scope| {
        let _stop = StopOnDrop(&ledger.stop);
        (0..CLIENTS).for_each(|me| drop(scope.spawn(move || ledger.work(me, nodes))));
        cluster.succeeds("admin replication --n 5 --r 3 --w 3");
        let plan = cluster.succeeds("admin plan");
        assert!(plan.contains("N=5 R=3 W=3 instead of N=3 R=2 W=2\n"), "{plan}");
        ledger.commit(&mut cluster, 2);
        assert_eq!(copies(&cluster), 5 * COLD_AT_THREE.end);
        assert!(cluster.obeyed(2, &["status"]).contains("\nN=5 R=3 W=3\n"));

        ledger.write_without(&mut cluster, &[3, 4], COLD_AT_FIVE);
        cluster.succeeds("admin replication --n 3 --r 2 --w 2");
        ledger.commit(&mut cluster, 1);
        assert_eq!(copies(&cluster), 3 * KEYS);
    });
    ledger.read_everywhere(&cluster);
    println!("{} puts", ledger.puts.load(SeqCst));
    assert_eq!(cluster.succeeds("keys").lines().count(), KEYS);
    NODES.iter().for_each(|node| drop(cluster.stop(*node)));
    println!("{}", cluster.succeeds("audit journals"));
}

#[test]
fn new_quorums_outlast_restarts_lost_disks_and_joins() {
    let settings = Settings { quorum: Quorum::Strict, ..Settings::new(2, 1, 2) };
    let mut cluster = Cluster::start_with(3, settings);
    cluster.succeeds("put cart apples --replace");
    for (sizes, refusal) in [
        ("--n 4 --r 2 --w 3", "N is 4, which needs 4 members, not 3"),
        ("--n 3 --r 4 --w 1", "N=3 R=4 W=1 is impossible"),
        ("--n 2 --r 1 --w 2", "has N=2 R=1 W=2 already"),
    ] {
        let said = cluster.exits(1, &format!("admin replication {sizes}"));
        assert!(said.contains(refusal), "{said}");
    }
    cluster.succeeds("admin replication --n 3 --r 1 --w 1");
    assert!(cluster.succeeds("admin plan").contains("a get can miss an acknowledged put"));
    cluster.succeeds("admin replication --n 3 --r 1 --w 3");
    cluster.kill(2);
    assert!(cluster.exits(1, "admin commit").contains("no answer from n2"));
    cluster.restart(2);
    cluster.succeeds("admin commit --wait");
    wait_until("the change ends", || cluster.are_in_layout(&[0, 1, 2], 1));

    // The configuration files still say W=2, but the nodes must use the new W=3. With W=3, a put
    // must fail if only two nodes are up. Listing the keys must work with one node, because each
    // node has every write.
    (0..3).for_each(|node| cluster.kill(node));
    cluster.restart(0);
    assert!(cluster.succeeds("keys").starts_with("cart\n"));
    cluster.restart(1);
    assert!(cluster.client(0).put(&"list".into(), "tea".into(), None).is_err());

    std::fs::remove_dir_all(&cluster.configs[2].data).unwrap();
    cluster.restart(2);
    wait_until("n2 has the layout", || cluster.are_in_layout(&[0, 1, 2], 1));
    assert_eq!(cluster.values(2, "cart"), ["apples"]);
    wait_until("n2 has refilled", || !cluster.status(2).refilling);

    let joiner = cluster.start_joiner();
    cluster.obeyed(0, &["join", "n3", &cluster.address(joiner).to_string()]);
    cluster.succeeds("admin commit --wait");
    cluster.succeeds("status --wait 60");
    assert!(cluster.obeyed(joiner, &["status"]).contains("\nN=3 R=1 W=3\n"));
    assert_eq!(cluster.values(joiner, "cart"), ["apples"]);
}

#[test]
fn a_commit_waits_until_every_member_has_the_layout() {
    // Delay the messages of n0, so that the other members finish each phase of the change later
    // than n0. The command must wait for them too.
    let cluster = Cluster::start_changed(&crate::support::patient(3), &|cluster| {
        cluster.configs[0].faults = Some(toml::from_str("latency = { constant = 300 }").unwrap());
    });
    cluster.succeeds("status --wait 60");
    cluster.succeeds("admin replication --n 3 --r 1 --w 1");
    cluster.succeeds("admin commit --wait 60");
    assert!((0..3).all(|node| cluster.members(node).membership.version() == 1));
}

#[test]
fn a_change_of_one_idle_node_ends() {
    let settings = Settings::new(1, 1, 1);
    let plan = Plan { cluster: settings, ..crate::support::patient(1) };
    let mut cluster = Cluster::start_changed(&plan, &|cluster| {
        // Make anti-entropy so rare that its timer never fires in this test. The change must finish
        // without any such event to wake the node.
        let config = &mut cluster.configs[0];
        (config.exchange_ms, config.journal) = (3_600_000, Some("j".into()));
    });
    for zone in ["east", "west"] {
        cluster.succeeds(&format!("admin zone n0 {zone}"));
        cluster.succeeds("admin commit --wait 30");
    }
    cluster.stop(0);
    #[cfg(feature = "verify")]
    cluster.succeeds("audit j");
}
