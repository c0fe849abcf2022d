//! Dynamo's node as a Stateright actor: check it, explore it, or spawn it.
//!
//!     cargo run --release --example actor -- check
//!     cargo run --release --example actor -- explore
//!     cargo run --release --example actor -- spawn

use dynamo::actor::{ActorCluster, Explorer, NodeActor, json, listen};
use dynamo::{Check, Encoding, Limits, Scenario, trace};
use stateright::report::WriteReporter;
use stateright::{Checker, Model};
use std::error::Error;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};

/// The default settings: sloppy quorums, hinted handoff, read repair and anti-entropy.
const SCENARIO: &str = r#"
    format = 1
    title = "Two owners and a fallback, and any of them may crash"
    reaches = ["hint-released"]
    cluster = { n = 2, r = 1, w = 2 }
    client = [{ steps = ["put cart@0"] }]
    faults = { crashes = 1 }
    expect = { no-lost-write = "holds", unique-dots = "holds", converges = "holds" }
"#;

const SPAWNED: &str = r#"Three nodes listen on UDP ports 3000 to 3002. Try `nc -u 127.0.0.1 3000`, and type:

    {"put": {"key": "cart", "value": "milk"}}
    {"get": {"key": "cart"}}
    {"put": {"key": "cart", "value": "milk, tea", "context": "THE CONTEXT OF THE GET"}}

Any other line gets no answer. A key and all its values must fit in about
32,000 bytes. Stateright saves each node in a file *.storage in this folder.
To keep data, use `dynamo node`."#;

fn main() -> Result<(), Box<dyn Error>> {
    let scenario = Scenario::parse(SCENARIO, "actor.rs")?;
    match std::env::args().nth(1).as_deref() {
        Some("check") => {
            let checker = ActorCluster::of(&scenario)?.checker().spawn_bfs();
            checker.report(&mut WriteReporter::new(&mut std::io::stdout())).assert_properties();
            println!("Every `always` holds. The run above is the example of the `sometimes`.");
        }
        Some("explore") => {
            let explorer = explorer(&scenario)?;
            let listener = listen(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 3000).into())
                .map_err(|error| error.to_string())?;
            println!("{}: http://127.0.0.1:3000{}", explorer.summary(), explorer.path());
            return Err(explorer.serve(listener).into());
        }
        Some("spawn") => {
            let address = |node| SocketAddrV4::new(Ipv4Addr::LOCALHOST, 3000 + u16::from(node));
            for address in (0..scenario.cluster.nodes).map(address) {
                UdpSocket::bind(address).map_err(|error| format!("{address}: {error}"))?;
            }
            println!("{SPAWNED}");
            spawn(&scenario, address)?;
        }
        _ => return Err("name what to do: check, explore or spawn".into()),
    }
    Ok(())
}

/// Creates Stateright's Explorer (a web UI), which also shows the verdicts of a check.
/// `checker().serve(..)` works too, but its page opens without verdicts.
fn explorer(scenario: &Scenario) -> Result<Explorer<ActorCluster>, Box<dyn Error>> {
    let report = Check::new(scenario).encoding(Encoding::Actor).run()?;
    let mut explorer = Explorer::new(&report, ActorCluster::new)?;
    for &mechanism in &scenario.reaches {
        let run = trace::example(scenario, &[mechanism], Limits::default(), &mut |_| true)?;
        explorer.add_example(mechanism, &run)?;
    }
    Ok(explorer)
}

fn spawn(scenario: &Scenario, address: impl Fn(u8) -> SocketAddrV4) -> Result<(), Box<dyn Error>> {
    let actors = NodeActor::at(scenario, address)?;
    stateright::actor::spawn(json::encode, json::decode, json::save, json::load, actors)
        .map_err(|_| "a node has panicked".into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use stateright::actor::{Actor, Command, Out};
    use std::borrow::Cow;
    use std::time::Duration;

    fn scenario() -> Scenario {
        Scenario::parse(SCENARIO, "actor.rs").unwrap()
    }

    #[test]
    fn the_invariants_hold_and_a_hint_goes_home() {
        let checker = ActorCluster::of(&scenario()).unwrap().checker().spawn_bfs().join();
        checker.assert_properties();
        checker.assert_any_discovery("hint-released");
        assert_eq!(checker.model().properties().len(), 4);
    }

    #[test]
    fn the_explorer_opens_with_the_verdicts() {
        let summary = explorer(&scenario()).unwrap().summary();
        assert_eq!(summary, "Every property holds within the scenario's bounds");
    }

    #[test]
    fn a_spawned_node_lets_a_cancelled_timer_fire_without_effect() {
        let address = |node| SocketAddrV4::new(Ipv4Addr::LOCALHOST, u16::from(node));
        let actors = NodeActor::at(&scenario(), address).unwrap();
        let start =
            |(id, actor): &(_, NodeActor)| Cow::Owned(actor.on_start(*id, &None, &mut Out::new()));
        let mut states = Vec::from_iter(actors.iter().map(start));
        let put = json::decode(br#"{"put": {"key": "cart", "value": "milk"}}"#).unwrap();
        let (mut messages, mut fired) = (vec![(address(9).into(), actors[0].0, put)], 0);
        while let Some((from, to, message)) = messages.pop() {
            let Some(node) = actors.iter().position(|actor| actor.0 == to) else { continue };
            let (actor, state, mut out) = (&actors[node].1, &mut states[node], Out::new());
            actor.on_msg(to, state, from, message, &mut out);
            for command in out {
                match command {
                    Command::Send(next, message) => messages.push((to, next, message)),
                    Command::CancelTimer(timer) => panic!("`spawn` would keep {timer:?}"),
                    Command::SetTimer(timer, delay) if delay.is_empty() => {
                        let mut out = Out::new();
                        actor.on_timeout(to, state, &timer, &mut out);
                        assert!(out.is_empty());
                        fired += 1;
                    }
                    _ => {}
                }
            }
        }
        assert!(fired > 0);
    }

    #[test]
    fn spawned_nodes_keep_siblings_and_replace_them() {
        let folder = tempfile::tempdir().unwrap();
        std::env::set_current_dir(&folder).unwrap();
        let bind = || UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let client = bind();
        let ports = [bind(), bind(), bind()].map(|socket| socket.local_addr().unwrap().port());
        let address =
            move |node: u8| SocketAddrV4::new(Ipv4Addr::LOCALHOST, ports[usize::from(node)]);
        std::thread::spawn(move || spawn(&scenario(), address).unwrap());
        let ask = |node, request: Value| {
            client.send_to(request.to_string().as_bytes(), address(node)).unwrap();
            let mut answer = [0; 4096];
            let length = client.recv(&mut answer).ok()?;
            serde_json::from_slice::<Value>(&answer[..length]).ok()
        };
        // A node writes its `.storage` file after it has bound its socket, so the file shows that
        // the node is up.
        let is_up = |node| std::fs::exists(format!("{}.storage", address(node))).unwrap();
        let pause = |_: &u32| std::thread::sleep(Duration::from_millis(10));
        assert!((0..6_000).inspect(pause).any(|_| (0..3).all(is_up)));
        client.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        client.send_to(b"not JSON", address(0)).unwrap();

        let (stored, get) = (Some(json!({"stored": true})), json!({"get": {"key": "cart"}}));
        assert_eq!(ask(0, json!({"put": {"key": "cart", "value": "milk"}})), stored);
        assert_eq!(ask(1, json!({"put": {"key": "cart", "value": "tea"}})), stored);
        let both = ask(2, get.clone()).unwrap();
        assert_eq!(both["values"], json!(["milk", "tea"]));
        let put = json!({"put": {"key": "cart", "value": "milk, tea", "context": both["context"]}});
        assert_eq!(ask(2, put), stored);
        assert_eq!(ask(0, get).unwrap()["values"], json!(["milk, tea"]));
    }
}
