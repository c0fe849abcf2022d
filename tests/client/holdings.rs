//! Tests that the library, the command and the gateway agree on what a key holds, and on its name.

use super::redis_gateway::{Line, gateway};
use crate::support::{Cluster, PATIENCE, finish, patient};
use dynamo_protocol::settings::Settings;
use dynamo_udp::client::{Client, Key, Read, Store as _};
use dynamo_udp::local::Plan;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

/// A plain model of one key. Writes do not overlap here, so it needs no versions.
#[derive(Default)]
struct Held {
    was_written: bool,
    values: BTreeSet<String>,
    /// The values that do not come from `SET`.
    foreign: BTreeSet<String>,
    /// For each gateway connection, the values at its last `GET`; `None` if it has written since.
    last_gets: [Option<BTreeSet<String>>; 2],
}

impl Held {
    fn add(&mut self, value: &str) {
        self.was_written = true;
        self.values.insert(value.into());
        self.foreign.insert(value.into());
    }

    /// What `GET` shows: all `foreign` values, and the newest `SET` value, which sorts last.
    fn shown(&self) -> Vec<&String> {
        let foreign = self.values.intersection(&self.foreign);
        foreign.chain(self.values.difference(&self.foreign).last()).collect()
    }

    fn set(&mut self, connection: usize, value: &str) {
        match self.last_gets[connection].take() {
            Some(read)
                if self.values.intersection(&self.foreign).any(|old| !read.contains(old)) =>
            {
                self.values = &self.values - &read;
            }
            _ => self.values.clear(),
        }
        self.was_written = true;
        self.values.insert(value.into());
    }
}

struct Interfaces {
    cluster: Cluster,
    client: Client,
    lines: [Line; 2],
}

impl Interfaces {
    fn write(&mut self, draw: &mut StdRng, key: &str, value: &str, held: &mut Held) {
        let connection = draw.random_range(0..2);
        match draw.random_range(0..8) {
            0 => {
                self.client.put(&key.into(), value.into(), None).unwrap();
                held.add(value);
            }
            1 => {
                self.cluster.succeeds(&format!("put {key} {value}"));
                held.add(value);
            }
            2 => {
                self.cluster.succeeds(&format!("put {key} {value} --replace"));
                held.values.clear();
                held.add(value);
            }
            3 | 4 => {
                assert_eq!(self.lines[connection].ask(&format!("SET {key} {value}")), "OK");
                held.set(connection, value);
            }
            5 => {
                self.client.delete(&key.into(), None).unwrap();
                held.values.clear();
            }
            6 => {
                let said = self.cluster.succeeds(&format!("delete {key}"));
                assert_eq!(said.contains("nothing to delete"), !held.was_written, "{said}");
                held.values.clear();
            }
            _ => {
                let count = usize::from(!held.values.is_empty());
                assert_eq!(self.lines[connection].ask(&format!("DEL {key}")), count.to_string());
                held.last_gets[connection].take_if(|_| count > 0);
                held.values.clear();
            }
        }
    }

    fn read(&mut self, draw: &mut StdRng, key: &str, held: &mut Held) {
        let values = Vec::from_iter(held.values.iter().cloned());
        assert_eq!(self.client.store().get(key).unwrap(), values);
        let (code, output, _) = finish(&mut self.cluster.command(&format!("get {key}")));
        let expected = match values.as_slice() {
            [] => (Some(1), ""),
            [value] => (Some(0), value.as_str()),
            _ => (Some(2), ""),
        };
        assert_eq!((code, output.as_str()), expected);
        let connection = draw.random_range(0..2);
        let reply = self.lines[connection].ask(&format!("GET {key}"));
        match held.shown().as_slice() {
            [] => assert_eq!(reply, "nil"),
            [value] => assert_eq!(reply, **value),
            _ => return assert!(reply.starts_with("ERR the key has siblings"), "{reply}"),
        }
        held.last_gets[connection] = Some(held.values.clone());
    }
}

#[test]
fn all_interfaces_answer_as_a_plain_model_does() {
    let cluster = Cluster::start_plan(&Plan { cluster: Settings::new(3, 3, 3), ..patient(3) });
    let (_gateway, address) = gateway(&cluster, "");
    let (client, lines) = (cluster.client(0).with_timeout(PATIENCE), [address; 2].map(Line::to));
    let (mut all, mut model) = (Interfaces { cluster, client, lines }, BTreeMap::new());
    for seed in 0..60 {
        let (mut draw, key) = (StdRng::seed_from_u64(seed), format!("seed-{seed}"));
        let mut held = Held::default();
        for step in 0..=seed % 15 {
            all.write(&mut draw, &key, &format!("v{step:02}"), &mut held);
            if draw.random_bool(0.6) {
                all.read(&mut draw, &key, &mut held);
            }
        }
        model.extend(held.was_written.then_some((key, held.values)));
    }
    assert!((50..60).contains(&model.len()), "some keys must get only deletes");
    let mut exported = BTreeMap::new();
    for line in finish(&mut all.cluster.command("export -")).1.lines() {
        let line: serde_json::Value = serde_json::from_str(line).unwrap();
        let (Some(key), Some(values)) = (line["key"].as_str(), line["values"].as_array()) else {
            continue;
        };
        let values = values.iter().filter_map(|value| value.as_str().map(String::from));
        exported.insert(key.to_owned(), BTreeSet::from_iter(values));
    }
    assert_eq!(exported, model);
}

#[test]
fn a_listed_key_names_the_key() {
    let cluster = Cluster::start_plan(&Plan { cluster: Settings::new(1, 1, 1), ..patient(1) });
    let keys: [&[u8]; 5] = [b"-x", b"App\\User:1", b"a \x1b[0m", b"user:1000", b"\xff\xfe"];
    for key in keys {
        cluster.client(0).put(&Key(key.into()), "v".into(), None).unwrap();
    }
    let listed = cluster.command("keys").output().unwrap().stdout;
    assert_eq!(listed, [keys.join(&b'\n'), vec![b'\n']].concat());
    let node = format!("--node {}", cluster.address(0));
    for key in keys {
        for (verb, output) in [("get", "v"), ("delete", "")] {
            let mut command = cluster.command(&format!("{verb} {node} --"));
            let (code, printed, _) = finish(command.arg(OsStr::from_bytes(key)));
            assert_eq!((code, printed.as_str()), (Some(0), output));
        }
        assert!(matches!(cluster.client(0).get(&Key(key.into())), Ok(Read::NotFound { .. })));
    }
    cluster.exits(1, &format!("get {node} user:1000"));
    cluster.client(0).put(&"two\nlines".into(), "v".into(), None).unwrap();
    assert!(cluster.exits(1, "keys").contains("use --json"));
}
