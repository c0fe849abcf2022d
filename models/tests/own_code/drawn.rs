//! Generates random applications for tests. Each seed gives one application.

use dynamo_models::application::{Application, Failed, Store};
use dynamo_models::cluster_model::hashed::fingerprint;
use dynamo_models::scenario::Scenario;

/// The answers that a client has received so far, in order. The client also returns this list as
/// its result.
pub(super) type Seen = Vec<Result<Vec<String>, Failed>>;

pub(super) enum Call {
    Get(&'static str),
    Put(&'static str, &'static str),
    Delete(&'static str),
}

impl Call {
    pub(super) fn send(&self, store: &mut dyn Store) -> Result<Vec<String>, Failed> {
        match *self {
            Call::Get(key) => store.get(key),
            Call::Put(key, value) => store.put(key, value).map(|()| Vec::new()),
            Call::Delete(key) => store.delete(key).map(|()| Vec::new()),
        }
    }
}

/// A random application on a random cluster. Each client chooses its next request from a hash of
/// the seed and of its earlier answers.
#[derive(Debug)]
pub(super) struct Drawn {
    pub(super) seed: u64,
    /// For each client, its maximum number of requests.
    pub(super) lengths: Vec<usize>,
    /// The number of clients that start together. Each later client starts when all clients before
    /// it have finished.
    pub(super) racing: usize,
    pub(super) has_two_keys: bool,
    pub(super) loses_an_answer: bool,
    pub(super) setting: String,
}

impl Drawn {
    pub(super) fn new(seed: u64) -> Drawn {
        let pick = |what: &str, count: u64| (fingerprint(&(seed, what)) % count) as usize;
        let shapes: [(&[usize], usize); 5] =
            [(&[2, 2], 2), (&[3, 1], 2), (&[1, 2, 1], 2), (&[3, 2], 1), (&[1, 2, 1], 1)];
        let (lengths, racing) = shapes[pick("shape", 5)];
        let quorums = ["r = 1, w = 1", "r = 1, w = 2", "r = 2, w = 1"][pick("quorums", 3)];
        let versioning = ["dotted", "dotted", "last-writer-wins"][pick("versioning", 3)];
        let loses_an_answer = pick("faults", 3) == 0;
        // The plain search of `direct.rs` has one clock for all nodes, so the clocks must agree.
        let setting = format!(
            "cluster = {{ nodes = 2, n = 2, {quorums}, quorum = 'strict', anti-entropy = 'off', \
             read-repair = 'off', versioning = '{versioning}' }}\n\
             faults = {{ lost-answers = {}, skewed-clocks = 'off' }}",
            u8::from(loses_an_answer)
        );
        Drawn {
            seed,
            lengths: lengths.into(),
            racing,
            has_two_keys: seed.is_multiple_of(4),
            loses_an_answer,
            setting,
        }
    }

    /// Returns the next request of `client` after the answers `seen`, or `None` if the client has
    /// finished.
    pub(super) fn next(&self, client: usize, seen: &Seen) -> Option<Call> {
        let pick = |what: &str, count: u64| fingerprint(&(self.seed, client, seen, what)) % count;
        let key = if self.has_two_keys && pick("key", 3) == 0 { "b" } else { "a" };
        let is_last_client = client + 1 == self.lengths.len();
        Some(match pick("call", 8) {
            _ if seen.len() == self.lengths[client] => return None,
            _ if is_last_client && seen.len() + 1 == self.lengths[client] => Call::Get(key),
            0 if !seen.is_empty() && !is_last_client => return None,
            0..=2 => Call::Get(key),
            3 => Call::Delete(key),
            _ => Call::Put(key, if pick("value", 2) == 0 { "x" } else { "y" }),
        })
    }

    pub(super) fn run(&self, client: usize, store: &mut dyn Store) -> Seen {
        let mut seen = Seen::new();
        while let Some(call) = self.next(client, &seen) {
            seen.push(call.send(store));
        }
        seen
    }

    pub(super) fn application(&self) -> Application<'_, Seen> {
        let mut application = Application::on(&self.setting).unwrap();
        for client in 0..self.lengths.len() {
            let code = move |store: &mut dyn Store| self.run(client, store);
            application = if client < self.racing {
                application.client(code)
            } else {
                application.then(code)
            };
        }
        application
    }

    pub(super) fn scenario(&self, scripts: &str) -> Scenario {
        let text = format!(
            "format = 1\n{}\nclient = [{scripts}]\nexpect = {{ regular = '?' }}",
            self.setting
        );
        Scenario::parse(&text, "drawn").unwrap()
    }
}
