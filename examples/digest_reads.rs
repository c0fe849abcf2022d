//! Digest reads, as a variant of the protocol: for a get, one replica sends its value, and the
//! others send only a hash. The same value is checked, explored, simulated and run over UDP.
//!
//!     cargo run --release --example digest_reads -- check
//!     cargo run --release --example digest_reads -- explore
//!     cargo run --release --example digest_reads -- simulate
//!     cargo run --release --example digest_reads -- cluster
//!
//! With `MISTAKE=1` in the environment, the variant has a bug that `check` finds.

use dynamo::variant::{AnyLayout, Hash, Input, Key, Message, NodeId, Object, RequestId};
use dynamo::variant::{Out, Peer, Role, SameLayout, Variant, data};
use std::collections::BTreeMap;
use std::time::Duration;

struct DigestReads {
    /// An injected bug: the coordinator assumes that every digest matches a value that it already
    /// has.
    trusts_any_digest: bool,
}

data! {
    enum Msg {
        ReadDigest { id: RequestId, key: Key, home: Option<NodeId> },
        Digest { id: RequestId, hash: Hash },
    }

    /// The timer that ends the wait for a get's value.
    struct SourceIsSlow(RequestId);

    /// What a coordinator knows about one get.
    #[derive(Default)]
    struct Get {
        key: Key,
        /// The replica whose value the get still waits for.
        source: Option<NodeId>,
        values: BTreeMap<Hash, Object>,
        /// The replicas that were asked for a digest, each with the owner that it stands in for.
        asked: BTreeMap<NodeId, Option<NodeId>>,
        /// The digests that match no known value yet. They wait here until `source` sends its
        /// value.
        parked: BTreeMap<NodeId, (Peer, Hash)>,
    }
}

type Gets = BTreeMap<RequestId, Get>;

impl Variant for DigestReads {
    const NAME: &str = "digest-reads-1";
    type Msg = Msg;
    type State = Gets;
    type Timer = SourceIsSlow;

    fn role(msg: &Msg) -> Role {
        match *msg {
            Msg::ReadDigest { id, .. } => Role::Read(id),
            Msg::Digest { id, .. } => Role::ReadAnswer(id),
        }
    }

    fn postpones(SourceIsSlow(id): &SourceIsSlow) -> Option<RequestId> {
        Some(*id)
    }

    fn on_input(&self, gets: &mut Gets, input: Input, out: &mut Out<Self>) {
        if let Input::Peer { from, message, .. } = &input
            && let Some(get) = message.request().and_then(|id| gets.get_mut(&id))
        {
            get.source.take_if(|source| source == from);
            if let Message::AnyLayout(AnyLayout::Copy { object: Some(object), .. }) = message {
                get.learn(object.clone());
            }
        }
        let request = match &input {
            Input::Client { request, .. } => Some((request.id, request.key.clone())),
            _ => None,
        };
        out.handle(input);
        if let Some((id, key)) = request.filter(|(id, _)| !gets.contains_key(id)) {
            let get = ask_for_digests(key, out);
            if !get.asked.is_empty() {
                out.set_timer(SourceIsSlow(id), Duration::from_millis(20));
                gets.insert(id, get);
            }
        }
        self.settle(gets, out);
    }

    fn on_msg(&self, gets: &mut Gets, from: Peer, msg: Msg, out: &mut Out<Self>) {
        match msg {
            // The standard protocol code handles this as a normal read, and decides whether to
            // answer. The variant only replaces the object in that answer by its hash.
            Msg::ReadDigest { id, key, home } => {
                out.deliver(from, SameLayout::Read { id, key: key.clone(), home });
                out.replace(|_, message| match message {
                    Message::AnyLayout(AnyLayout::Copy { object: Some(object), .. }) => {
                        Some(Msg::Digest { id, hash: Hash::of_object(&key, object) })
                    }
                    _ => None,
                });
            }
            Msg::Digest { id, hash } => {
                if let Some(get) = gets.get_mut(&id) {
                    get.parked.insert(from.id, (from, hash));
                }
            }
        }
        self.settle(gets, out);
    }

    fn on_timeout(&self, gets: &mut Gets, SourceIsSlow(id): SourceIsSlow, out: &mut Out<Self>) {
        gets.entry(id).and_modify(|get| get.source = None);
        self.settle(gets, out);
    }
}

/// Turns the reads of this step into requests for a digest. The first read stays as it is, unless
/// the coordinator has a copy of its own.
fn ask_for_digests(key: Key, out: &mut Out<DigestReads>) -> Get {
    let own = out.copy(&key);
    let mut get = Get { key, ..Get::default() };
    if let Some(own) = own {
        get.learn(own);
    }
    out.replace(|to, message| {
        let Message::SameLayout(SameLayout::Read { id, key, home }) = message else { return None };
        if get.values.is_empty() && get.source.is_none() {
            get.source = Some(to);
            return None;
        }
        get.asked.insert(to, *home);
        Some(Msg::ReadDigest { id: *id, key: key.clone(), home: *home })
    });
    get
}

impl DigestReads {
    /// Passes each digest that matches a known value to the node, as if the replica had sent that
    /// value. For any other digest, asks the replica for its value, unless the get still waits for
    /// `source`. Also forgets the gets that have ended.
    fn settle(&self, gets: &mut Gets, out: &mut Out<Self>) {
        gets.retain(|&id, get| {
            get.parked.retain(|node, (from, hash)| {
                let any = get.values.values().next().filter(|_| self.trusts_any_digest);
                if let Some(object) = get.values.get(hash).or(any) {
                    out.deliver(*from, AnyLayout::Copy { id, object: Some(object.clone()) });
                } else if get.source.is_some() {
                    return true;
                } else if let Some(home) = get.asked.remove(node) {
                    out.send_shipped(*node, SameLayout::Read { id, key: get.key.clone(), home });
                }
                false
            });
            // The node still collects copies for read repair after the client has its answer.
            let collects_copies = out.node().is_pending(id);
            if !collects_copies || get.source.is_none() {
                out.cancel_timer(SourceIsSlow(id));
            }
            collects_copies
        });
    }
}

impl Get {
    fn learn(&mut self, object: Object) {
        self.values.insert(Hash::of_object(&self.key, &object), object);
    }
}

fn main() -> std::process::ExitCode {
    dynamo::main_with(DigestReads { trusts_any_digest: std::env::var_os("MISTAKE").is_some() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo::variant::Protocol;
    use dynamo::{Check, Encoding, Report, Scenario, Simulation, Snapshot, Status};
    use std::error::Error;

    const TWO_PUTS: &str = r#"
        format = 1
        title = "Two puts, and a get at an owner that may have only the first"
        cluster = { nodes = 3, n = 3, r = 2, w = 2, quorum = "strict", anti-entropy = "off" }
        client = [{ steps = ["put k@0", "put k@0", "get k@2"] }]
        expect = { regular = "holds", converges = "holds" }
    "#;

    const LOSSY: &str = r#"
        nodes = 5
        cluster = { n = 3, r = 3, w = 2, quorum = "strict" }
        network = { latency = { uniform = { low = 1, high = 2 } }, loss = 0.02 }
        load = { value-bytes = 1000, mix = { get = 90, update = 10 } }
    "#;

    fn a_digest_travels(state: &Snapshot) -> bool {
        let mut own = state.messages().filter_map(|sent| sent.message.of_variant::<DigestReads>());
        own.any(|msg| matches!(msg, Msg::Digest { .. }))
    }

    fn no_get_is_leaked(state: &Snapshot) -> bool {
        state.nodes().all(|node| {
            let mut gets = node.state_of::<DigestReads>().into_iter().flatten();
            gets.all(|(id, _)| node.is_pending(*id))
        })
    }

    fn check(variant: DigestReads, encoding: Encoding) -> Result<Report, Box<dyn Error>> {
        let scenario = Scenario::parse(TWO_PUTS, "digest_reads.rs")?;
        let check = Check::new(&scenario).protocol(variant).encoding(encoding);
        let check = check.sometimes("a digest travels", a_digest_travels);
        Ok(check.always("no get is leaked", no_get_is_leaked).run()?)
    }

    /// Returns the number of failed requests, and the bytes of the replicas' answers to reads.
    fn simulate(protocol: Protocol) -> Result<(u64, u64), Box<dyn Error>> {
        let outcome = Simulation { protocol, ..Simulation::parse(LOSSY)? }.run(1)?;
        Ok((outcome.failures(), outcome.bytes()["read-answer"]))
    }

    const RIGHT: DigestReads = DigestReads { trusts_any_digest: false };

    #[test]
    fn both_encodings_clear_digest_reads_and_refute_the_mistake() {
        for encoding in [Encoding::Actor, Encoding::Cluster] {
            let report = check(RIGHT, encoding).unwrap();
            let status = |name| report.finding(name).unwrap().status;
            assert_eq!(
                ["regular", "converges", "no get is leaked"].map(status),
                [Status::Holds; 3]
            );
            assert_eq!(status("a digest travels"), Status::Reached);
            let text = report.to_string();
            assert!(text.starts_with("Protocol: the variant digest-reads-1. No theorem"), "{text}");

            let wrong = check(DigestReads { trusts_any_digest: true }, encoding).unwrap();
            let trace = wrong.finding("regular").unwrap().trace.unwrap().to_string();
            assert!(trace.contains("Digest { id: c0.3, hash: "), "{trace}");
        }
    }

    #[test]
    fn a_get_succeeds_although_the_source_of_its_value_is_down() {
        let text = r#"
            format = 1
            title = "One owner is down, and the get goes to a node that is not an owner"
            cluster = { nodes = 4, n = 3, r = 2, w = 2, quorum = "strict", anti-entropy = "off" }
            client = [{ steps = ["put k@1", "get k@3"] }]
            faults = { down = [0] }
            outcomes = { "c0.2 = failed" = "never" }
        "#;
        let scenario = Scenario::parse(text, "a test").unwrap();
        let report = Check::new(&scenario).protocol(RIGHT).run().unwrap();
        assert_eq!(report.outcomes()[0].status, Status::Unreachable, "{report}");
    }

    #[test]
    fn on_a_lossy_network_no_request_fails_and_reads_return_fewer_bytes() {
        let (failures, bytes) = simulate(RIGHT.into()).unwrap();
        let (_, shipped_bytes) = simulate(Protocol::default()).unwrap();
        assert_eq!(failures, 0);
        assert!(2 * bytes < shipped_bytes, "{bytes} against {shipped_bytes}");
    }
}
