//! Compares the verdicts of `Application` with those of a simple, independent search. That search
//! runs random applications directly on two nodes.
//!
//! The simple search uses real values, lets each client choose its next request from its earlier
//! answers, and tries every order of the messages. It shares only the protocol core with the
//! checker, and uses none of the checker's shortcuts or reductions.

use super::drawn::{Call, Drawn, Seen};
use dynamo_fixtures::sample::is_thorough;
use dynamo_models::application::{Application, Failed, Store};
use dynamo_models::check::needs_stale_read;
use dynamo_models::check::{Check, Status};
use dynamo_models::cluster_model::hashed::fingerprint;
use dynamo_models::cluster_model::{ClusterModel, Disk, Variant};
use dynamo_models::scenario::ClientOutcome;
use dynamo_protocol::door::{Ambient, Effect, Input};
use dynamo_protocol::ids::{ClientId, NodeId, RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::node::Node;
use dynamo_protocol::versions::{Context, Epoch, Stamp};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// The results of a run are hashed into this many classes. Each name in `CONDITIONS` is an
/// invariant that forbids one class. This gives a random mix of invariants that hold and that fail.
const CLASSES: u64 = 24;
const CONDITIONS: [&str; 4] = ["0", "1", "2", "3"];

#[derive(Clone, Default, Hash)]
struct Client {
    seen: Seen,
    contexts: BTreeMap<&'static str, Context>,
    /// The keys that were read, and have been neither put nor deleted since.
    just_read: BTreeSet<&'static str>,
    session: u64,
    sent: u64,
    /// The open request: its id, its key, and its purpose.
    waiting: Option<(RequestId, &'static str, Purpose)>,
}

#[derive(Clone, Copy, Hash, PartialEq)]
enum Purpose {
    Get,
    /// The get with which a delete begins. The application does not see its answer.
    GetForDelete,
    Put,
    Delete,
}

/// One state of the search. Nodes and messages are stored as indexes into the tables of [`Plain`].
#[derive(Clone, Hash)]
struct World {
    nodes: [usize; 2],
    network: Vec<usize>,
    clients: Vec<Client>,
    writes: u64,
    may_lose: bool,
}

/// The cached result of one node step: the index of the node's next state, the indexes of the
/// messages that it sends, and its answers to clients.
type Handled = (usize, Vec<usize>, Vec<(RequestId, Answer)>);

#[derive(Default)]
struct Plain {
    nodes: Vec<Node<Disk>>,
    digests: HashMap<(NodeId, [u8; 32]), usize>,
    inputs: Vec<(usize, Input)>,
    numbers: HashMap<u64, usize>,
    steps: HashMap<(usize, usize), Handled>,
    /// Whether a put whose answer is lost may reach its node at any later time.
    has_late_puts: bool,
}

impl Plain {
    /// Explores all runs of the application `drawn`. Returns each combination of client results
    /// that a run can end with.
    fn results(drawn: &Drawn, has_late_puts: bool) -> BTreeSet<Vec<Seen>> {
        let (mut plain, mut results) =
            (Plain { has_late_puts, ..Plain::default() }, BTreeSet::new());
        let founded =
            ClusterModel::new(&drawn.scenario("{ steps = ['get a'] }")).unwrap().initial();
        let nodes = [0, 1].map(|node| plain.node(founded.nodes[node].up().unwrap().clone()));
        let clients = vec![Client::default(); drawn.lengths.len()];
        let mut open = vec![World {
            nodes,
            network: Vec::new(),
            clients,
            writes: 0,
            may_lose: drawn.loses_an_answer,
        }];
        let mut seen = HashSet::new();
        while let Some(world) = open.pop() {
            let mut next = Vec::new();
            let mut busy = 0;
            for (number, client) in world.clients.iter().enumerate() {
                let Some(call) = drawn.next(number, &client.seen) else { continue };
                if client.waiting.is_none() && (number < drawn.racing || busy == 0) {
                    next.extend(plain.calls(&world, number, &call));
                }
                busy += 1;
            }
            if busy == 0 {
                results.insert(world.clients.into_iter().map(|client| client.seen).collect());
                continue;
            }
            for index in 0..world.network.len() {
                let mut after = world.clone();
                let input = after.network.remove(index);
                plain.handle(&mut after, input);
                next.push(after);
            }
            open.extend(next.into_iter().filter(|after| seen.insert(fingerprint(after))));
        }
        results
    }

    /// Returns the states that can follow when the client `number` sends `call`. The request can go
    /// to either node, and its answer can be lost if the fault budget allows that.
    fn calls(&mut self, world: &World, number: usize, call: &Call) -> Vec<World> {
        let client = &world.clients[number];
        let write =
            |key, value| Operation::Put { context: client.contexts.get(key).cloned(), value };
        let (key, operation, purpose) = match *call {
            Call::Get(key) => (key, Operation::Get, Purpose::Get),
            Call::Put(key, value) => (key, write(key, Some(Value::from(value))), Purpose::Put),
            Call::Delete(key) if client.just_read.contains(key) => {
                (key, write(key, None), Purpose::Delete)
            }
            Call::Delete(key) => (key, Operation::Get, Purpose::GetForDelete),
        };
        let (is_get, sequence) = (operation == Operation::Get, client.sent + 1);
        let id = RequestId { client: ClientId(number as u64 + 10 * client.session), sequence };
        let (writes, mut all) = (world.writes + u64::from(!is_get), Vec::new());
        let ambient = Ambient { stamp: Stamp(writes), epoch: Epoch(10 * number as u64 + sequence) };
        let request = Request { id, key: key.into(), operation, quorum: None };
        for (node, is_lost) in [(0, false), (1, false), (0, true), (1, true)] {
            let mut after = World { writes, ..world.clone() };
            let client = &mut after.clients[number];
            client.sent = sequence;
            if purpose == Purpose::Put {
                client.just_read.remove(key);
            }
            if !is_lost {
                client.waiting = Some((id, key, purpose));
            } else if world.may_lose {
                client.seen.push(Err(if is_get {
                    Failed::NotApplied
                } else {
                    Failed::MaybeApplied
                }));
                (client.session, after.may_lose) = (client.session + 1, false);
            } else {
                continue;
            }
            let input = self.input(node, Input::Client { request: request.clone(), ambient });
            if is_lost && !is_get && self.has_late_puts {
                after.network.push(input);
                after.network.sort_unstable();
            } else {
                self.handle(&mut after, input);
            }
            all.push(after);
        }
        all
    }

    fn handle(&mut self, world: &mut World, input: usize) {
        let to = self.inputs[input].0;
        let step = (world.nodes[to], input);
        if !self.steps.contains_key(&step) {
            let handled = self.run(step);
            self.steps.insert(step, handled);
        }
        let (node, sent, answers) = &self.steps[&step];
        world.nodes[to] = *node;
        world.network.extend(sent);
        world.network.sort_unstable();
        for (id, answer) in answers {
            let is_its = |client: &&mut Client| client.waiting.is_some_and(|open| open.0 == *id);
            let Some(client) = world.clients.iter_mut().find(is_its) else { continue };
            let (_, key, purpose) = client.waiting.take().unwrap();
            let (siblings, context) = match answer {
                Answer::Found { siblings, context, .. } => (&siblings[..], Some(context)),
                Answer::NotFound { context, .. } => (&[][..], Some(context)),
                Answer::Stored { .. } => (&[][..], None),
                _ => panic!("{answer} without a fault"),
            };
            client.contexts.extend(context.map(|context| (key, context.clone())));
            let mut values = Vec::from_iter(
                siblings.iter().filter_map(|it| Some(it.value.as_ref()?.to_string())),
            );
            values.sort();
            match purpose {
                Purpose::Get | Purpose::GetForDelete => client.just_read.insert(key),
                Purpose::Put | Purpose::Delete => client.just_read.remove(key),
            };
            if purpose != Purpose::GetForDelete {
                client.seen.push(Ok(values));
            }
        }
    }

    fn run(&mut self, (node, input): (usize, usize)) -> Handled {
        let (mut node, mut sent, mut answers) = (self.nodes[node].clone(), Vec::new(), Vec::new());
        for effect in Variant::default().handle(&mut node, self.inputs[input].1.clone()) {
            match effect {
                Effect::Send { to, view, message } => {
                    let input =
                        Input::Peer { from: node.id(), view, message, ambient: Ambient::default() };
                    sent.push(self.input(to.0 as usize, input));
                }
                Effect::Reply { id, answer } => answers.push((id, answer)),
                _ => {}
            }
        }
        (self.node(node), sent, answers)
    }

    fn node(&mut self, node: Node<Disk>) -> usize {
        *self.digests.entry((node.id(), node.digest())).or_insert_with(|| {
            self.nodes.push(node);
            self.nodes.len() - 1
        })
    }

    fn input(&mut self, to: usize, input: Input) -> usize {
        *self.numbers.entry(fingerprint(&(to, &input))).or_insert_with(|| {
            self.inputs.push((to, input));
            self.inputs.len() - 1
        })
    }
}

/// `Application` must reach every result that the simple search finds. It must refute an invariant
/// exactly if one of these results violates it.
#[test]
fn a_plain_search_of_drawn_applications_agrees() {
    let (seeds, mut counts) = (if is_thorough() { 200 } else { 12 }, [0, 0]);
    for drawn in (0..seeds).map(Drawn::new) {
        let real = Plain::results(&drawn, drawn.loses_an_answer);
        let class = |results: &[Seen]| fingerprint(&(drawn.seed, results)) % CLASSES;
        let mut application = drawn.application();
        for (number, name) in (0..).zip(CONDITIONS) {
            application = application.always(name, move |results| class(results) != number);
        }
        for (index, results) in real.iter().enumerate() {
            application =
                application.sometimes(format!("real {index}").leak(), move |all| all == results);
        }
        let report = application.run().unwrap();
        for (number, finding) in (0..).zip(report.findings()) {
            let wanted = match real.iter().any(|results| class(results) == number) {
                _ if finding.name.starts_with("real") => Status::Reached,
                true => Status::Refuted,
                false => Status::Holds,
            };
            assert_eq!(finding.status, wanted, "{}: {drawn:?}\n{report}\n{real:?}", finding.name);
            counts[usize::from(wanted == Status::Holds)] += 1;
        }
    }
    println!("{} verdicts with a run, and {} without", counts[0], counts[1]);
    assert!(counts.iter().all(|count| *count > seeds), "{counts:?}");
}

/// Shows why the checker must not use the ideal store under last-writer-wins. `regular` holds here,
/// and the ideal store says that a get cannot return only the second put. But the real cluster does
/// exactly that, so the shortcut would wrongly report `never`.
#[test]
fn the_ideal_store_is_wrong_under_last_writer_wins() {
    let mut drawn = Drawn::new(0);
    drawn.setting =
        "cluster = { nodes = 2, n = 2, r = 1, w = 2, versioning = 'last-writer-wins' }".into();
    let scenario = drawn.scenario("{ steps = ['put a', 'put a', 'get a'] }");
    let line = ClientOutcome::parse("c0.1 = stored, c0.2 = stored, c0.3 = v2", &scenario).unwrap();
    assert!(needs_stale_read(&scenario, &line));
    assert_eq!(
        Check::new(&scenario).run().unwrap().finding("regular").unwrap().status,
        Status::Holds
    );
    let client = |store: &mut dyn Store| {
        store.put("a", "x").and_then(|()| store.put("a", "y")).and_then(|()| store.get("a"))
    };
    let application = Application::on(&drawn.setting).unwrap().client(client);
    let report =
        application.sometimes("y alone", |all| all[0] == Ok(vec!["y".into()])).run().unwrap();
    assert_eq!(report.finding("y alone").unwrap().status, Status::Reached);
}
