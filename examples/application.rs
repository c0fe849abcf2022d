//! A counter that loses an increment, and a fixed version of it. The same functions run in the
//! model checker and over UDP.
//!
//!     cargo run --release --example application -- check
//!     cargo run --release --example application -- explore [ADDRESS]
//!     cargo run --release --example application -- run [ADDRESS]      # after `dynamo cluster`

use dynamo::actor::{ActorCluster, Explorer, listen};
use dynamo::client::{Client, Failed, Quorum, Store};
use dynamo::{Application, Report};
use std::collections::BTreeSet;
use std::error::Error;
use std::net::SocketAddr;

const CLUSTER: &str = r#"
    cluster = { nodes = 3, n = 3, r = 2, w = 2, quorum = "strict" }
    faults = { crashes = 1 }"#;

fn count(store: &mut dyn Store) -> Result<usize, Failed> {
    Ok(store.get("n")?.iter().map(|sibling| sibling.parse().unwrap()).max().unwrap_or(0))
}

fn increment(store: &mut dyn Store) -> Result<usize, Failed> {
    let next = count(store)? + 1;
    store.put("n", &next.to_string()).map(|()| next)
}

fn check_counter() -> Result<Report, Box<dyn Error>> {
    let report = Application::on(CLUSTER)?
        .client(increment)
        .client(increment)
        .then(count)
        .always("both count", |all| !matches!(all, [Ok(_), Ok(_), Ok(0 | 1)]))
        .run()?;
    Ok(report)
}

/// Reads the fixed counter, which stores the id of each increment. If concurrent puts have left
/// several values (siblings), it returns the union of their ids.
fn ids(store: &mut dyn Store) -> Result<BTreeSet<String>, Failed> {
    Ok(store.get("ids")?.iter().flat_map(|sibling| sibling.split(' ')).map(String::from).collect())
}

/// Increments the fixed counter by adding `id` to its set. The set holds each id only once, so it
/// is safe to retry this function after any failure.
fn add(store: &mut dyn Store, id: &str) -> Result<usize, Failed> {
    let mut all = ids(store)?;
    all.insert(id.into());
    store.put("ids", &Vec::from_iter(all.clone()).join(" ")).map(|()| all.len())
}

fn check_mended() -> Result<Report, Box<dyn Error>> {
    let report = Application::on(CLUSTER)?
        .client(|store| add(store, "a"))
        .client(|store| add(store, "b"))
        .then(|store| Ok(ids(store)?.len()))
        .always("both count", |all| !matches!(all, [Ok(_), Ok(_), Ok(0 | 1)]))
        .run()?;
    Ok(report)
}

const CLIENTS: usize = 2;
const INCREMENTS: usize = 200;
/// The maximum number of attempts for one increment. If all of them fail, the run stops.
const TRIES: usize = 20;

type Step<'a> = &'a (dyn Fn(&mut dyn Store, &str) -> Result<usize, Failed> + Sync);

/// Runs `CLIENTS` concurrent clients against real nodes. Each client performs `step` `INCREMENTS`
/// times, with a new id for each increment.
fn race(nodes: &[SocketAddr], step: Step) -> Result<(), String> {
    let work = |me: usize| {
        let mut client = connect(nodes)?;
        let run: u32 = rand::random();
        for number in 0..INCREMENTS {
            let (mut store, id) = (client.store(), format!("{run:x}-{me}-{number}"));
            if !(0..TRIES).any(|_| step(&mut store, &id).is_ok()) {
                return Err(store.last_failure().unwrap_or_default().to_string());
            }
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let clients = Vec::from_iter((0..CLIENTS).map(|me| scope.spawn(move || work(me))));
        clients.into_iter().try_for_each(|client| client.join().expect("no client panics"))
    })
}

/// Connects to real nodes. The client asks for strict quorums, because the model check used them.
fn connect(nodes: &[SocketAddr]) -> Result<Client, String> {
    Ok(Client::connect(nodes).map_err(|error| error.to_string())?.with_quorum(Quorum::Strict))
}

fn run(nodes: &[SocketAddr]) -> Result<(), Box<dyn Error>> {
    let mut client = connect(nodes)?;
    let mut read = || -> Result<_, Box<dyn Error>> {
        let mut store = client.store();
        let both = count(&mut store).and_then(|first| Ok((first, ids(&mut store)?.len())));
        Ok(both.map_err(|_| store.last_failure().unwrap_or_default())?)
    };
    let (before, all) = (read()?, CLIENTS * INCREMENTS);
    race(nodes, &|store, _| increment(store))?;
    race(nodes, &add)?;
    let after = read()?;
    println!("The counter has counted {} of {all} increments.", after.0 - before.0);
    println!("The mended one has counted {} of {all}.", after.1 - before.1);
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let words = Vec::from_iter(std::env::args().skip(1));
    let address = |usual: &str| words.get(1).map_or(usual, String::as_str).parse::<SocketAddr>();
    match words.first().map(String::as_str) {
        Some("check") => {
            println!("The counter:\n{}\n", check_counter()?);
            println!("The mended one:\n{}", check_mended()?);
            Ok(())
        }
        Some("explore") => {
            let listener = listen(address("127.0.0.1:3000")?)?;
            let explorer = Explorer::new(&check_counter()?, ActorCluster::new)?;
            println!("http://{}{}", listener.local_addr()?, explorer.path());
            Err(explorer.serve(listener).into())
        }
        Some("run") => run(&[address("127.0.0.1:7400")?]),
        _ => Err("write check, explore [ADDRESS] or run [ADDRESS]".into()),
    }
}

#[test]
fn the_counter_loses_an_increment_and_the_explorer_opens_at_that_run() {
    let report = check_counter().unwrap();
    assert!(report.to_string().contains("the clients return [Ok(1), Ok(1), Ok(1)]"), "{report}");
    let explorer = Explorer::new(&report, ActorCluster::new).unwrap();
    assert!(explorer.summary().starts_with("both count is refuted"), "{}", explorer.summary());
}

#[test]
fn the_mended_counter_holds() {
    check_mended().unwrap().assert_holds();
}

#[test]
fn the_mended_counter_counts_every_increment_while_a_node_is_killed() {
    use dynamo::protocol::ids::Key;
    let mut cluster = dynamo_harness::Cluster::start(5, 3, 2, 2);
    let (nodes, mut reader) = (cluster.addresses(), cluster.client(0));
    let read = reader.get(&Key::from("ids")).unwrap();
    let dynamo::client::Read::NotFound { replicas, .. } = read else { panic!("{read:?}") };
    let owner = (0..5).find(|node| {
        cluster.client(*node).server_driven().ping().unwrap() == Some(replicas.primaries[0])
    });
    let steps = std::sync::atomic::AtomicUsize::new(0);
    let cluster = std::sync::Mutex::new(&mut cluster);
    let step = |store: &mut dyn Store, id: &str| {
        if steps.fetch_add(1, std::sync::atomic::Ordering::Relaxed) == INCREMENTS {
            cluster.lock().unwrap().kill(owner.unwrap());
        }
        add(store, id)
    };
    race(&nodes, &step).unwrap();
    assert_eq!(ids(&mut connect(&nodes).unwrap().store()).unwrap().len(), CLIENTS * INCREMENTS);
}
