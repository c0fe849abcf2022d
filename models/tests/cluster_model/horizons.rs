//! Tests *horizons* on the model checker's disk. A refill, or a pass that removes tombstones, skips
//! the keys that were created after it began (its horizon). So it ends even while clients add keys.

use dynamo_fixtures::{PLAIN, ring, sent, write};
use dynamo_models::cluster_model::Disk;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Input, Start, Timer};
use dynamo_protocol::ids::{Key, NodeId, Value};
use dynamo_protocol::message::{Message, Operation, RefillId, Request, SameLayout};
use dynamo_protocol::node::Node;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::store::{RecordKey, Store as _};
use dynamo_protocol::versions::Incarnation;
use std::sync::Arc;

struct Owner {
    config: Arc<Config>,
    node: Node<Disk>,
    writes: u64,
}

impl Owner {
    /// Starts node n0 in a cluster of `n` nodes that own all keys. Batches are so small that each
    /// refill page and each vote on tombstones has one key. `new_keys` is the value of the policy
    /// `new-keys`.
    fn new(n: u8, new_keys: &str) -> Owner {
        let mut policy = Policy::default();
        assert!(policy.choose("new-keys", new_keys));
        let settings = Settings { n, r: 1, w: 1, reap: true, ..PLAIN };
        let config = Config::new(settings, ring(n.into(), n.into())).unwrap();
        let config = Arc::new(config.with_small_batches().with_policy(policy));
        let mut node = Node::new(config.clone(), NodeId(0), Disk::default());
        let _ = node.handle(Input::Start(Start::Bootstrap { incarnation: Incarnation(1) }));
        Owner { config, node, writes: 0 }
    }

    fn write(&mut self, key: &str, value: Option<&str>) {
        self.writes += 1;
        let operation = Operation::Put { context: None, value: value.map(Value::from) };
        let request = Request { key: key.into(), operation, ..write(self.writes, None, None) };
        let _ = self.node.handle(Input::Client { request, ambient: Ambient::default() });
    }

    /// Asks the node for the refill page that follows the key `after`, and returns the keys of that
    /// page, joined into one string. A different `losses` starts a new refill attempt.
    fn page(&mut self, losses: u32, after: Option<&str>) -> String {
        let (disk, memory) = (self.node.store().clone(), self.node.memory());
        self.node = Node::recall(self.config.clone(), disk, &memory).unwrap();
        let refill = RefillId { life: Incarnation(2), only_gained: false, losses };
        let message = SameLayout::RefillAsk { refill, after: after.map(Key::from) }.into();
        let (view, ambient) = (self.node.view(), Ambient::default());
        let effects = self.node.handle(Input::Peer { from: NodeId(1), view, message, ambient });
        let messages = Vec::from_iter(sent(&effects.0).into_iter().map(|(_, message)| message));
        messages
            .iter()
            .flat_map(Message::objects)
            .map(|(key, _)| key.unwrap().to_string())
            .collect()
    }
}

#[test]
fn a_page_omits_only_the_keys_that_were_created_in_its_attempt() {
    for (new_keys, second, third) in [("omitted", "c", ""), ("chased", "b", "d")] {
        let mut donor = Owner::new(2, new_keys);
        ["a", "c"].into_iter().for_each(|key| donor.write(key, Some("old")));
        assert_eq!(donor.page(0, None), "a");
        ["b", "c", "d"].into_iter().for_each(|key| donor.write(key, Some("new")));
        assert_eq!([donor.page(0, Some("a")), donor.page(0, Some("c"))], [second, third]);
        assert_eq!(donor.page(1, Some("a")), "b");
    }
}

#[test]
fn a_lap_of_reaping_ends_although_rising_keys_are_deleted_faster() {
    for (new_keys, stays) in [("omitted", false), ("chased", true)] {
        let mut reaper = Owner::new(1, new_keys);
        reaper.write("user", None);
        for number in 10..50 {
            reaper.write(&format!("job{number}"), None);
            let _ = reaper.node.handle(Input::Timer(Timer::Reap));
        }
        assert_eq!(reaper.node.store().get(&RecordKey::Object("user".into())).is_some(), stays);
    }
}
