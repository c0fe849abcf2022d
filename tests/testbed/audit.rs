//! Runs `dynamo audit` on the journals of real nodes.
#![cfg(feature = "verify")]

use crate::support::{Cluster, command};
use dynamo_models::cluster_model::Disk;
use dynamo_protocol::config::{Config, DurabilityMode};
use dynamo_protocol::door::{Ambient, Input, Start};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::message::{Operation, Request};
use dynamo_protocol::node::Node;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::ring::Member;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::Incarnation;
use dynamo_udp::client::Read;
use dynamo_udp::disk::Sabotage;
use dynamo_udp::faults::FaultConfig;
use dynamo_udp::journal::files::Files;
use dynamo_udp::journal::format::Header;
use dynamo_udp::journal::recorder::{self, Recorder};
use dynamo_udp::local::Plan;
use serde_json::Value as Json;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

/// Runs `dynamo audit --json` on `journal`, and returns the exit code and the parsed output.
pub(crate) fn audit(journal: &Path) -> (Option<i32>, Json) {
    let output = run(journal, &["--json"]);
    let object = serde_json::from_slice(&output.stdout);
    (output.status.code(), object.unwrap_or_else(|_| panic!("{output:?}")))
}

/// Runs `dynamo audit` with these flags.
fn run(journal: &Path, flags: &[&str]) -> Output {
    command("audit").arg(journal).args(flags).output().unwrap()
}

/// Restarts `node` with journalling on. Returns the journal folder, which all nodes share.
fn journalled(cluster: &mut Cluster, node: usize) -> PathBuf {
    let folder = cluster.folder().join("journals");
    cluster.kill(node);
    cluster.spawn(node, &["--journal", folder.to_str().unwrap()]);
    assert!(cluster.came_up(node), "{}", cluster.log(node));
    folder
}

fn key(i: usize) -> Key {
    Key::from(format!("k{i}").as_str())
}

/// Returns the journal's files (segments) in `folder`, oldest first.
pub(crate) fn segments(folder: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()).collect();
    files.sort();
    files
}

#[test]
fn killed_nodes_conform_and_old_segments_are_deleted() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    for node in 0..3 {
        cluster.configs[node].journal_mib = 1;
        cluster.write_config(&cluster.configs[node]);
        journalled(&mut cluster, node);
    }
    let folder = cluster.folder().join("journals");
    for i in 0..300 {
        let mut client = cluster.client(i % 3);
        // Ignore failed requests: they can happen while one node suspects another.
        let read = client.get(&key(i % 7)).unwrap();
        let (Read::Found { context, .. } | Read::NotFound { context, .. }) = read else { continue };
        let _ = client.put(&key(i % 7), Value(vec![7; 500 * (i % 20)]), Some(context));
        let _ = client.delete(&key(i % 11), None);
        if i % 100 == 50 {
            journalled(&mut cluster, i / 100);
        }
    }
    (0..3).for_each(|node| cluster.kill(node));
    let (code, said) = audit(&folder);
    let nodes = said["nodes"].as_array().unwrap();
    // `kill -9` can stop a node in the middle of a journal write. The audit must then report that
    // it has checked only part of the journal.
    let is_torn = |node: &Json| node["skipped"].to_string().contains("is cut off");
    let result = |node| if is_torn(node) { "conforms as far as judged" } else { "conforms" };
    // The journal's oldest segments are gone, so the audit can check no answer to a client.
    assert_eq!((code, &said["clients"]["judged-answers"]), (Some(2), &0.into()), "{said:#}");
    assert!(nodes.iter().all(|node| node["result"] == result(node)), "{said:#}");
    assert!(nodes.iter().all(|node| node["inputs"].as_u64() > Some(100)), "{said:#}");
    let inputs = nodes.iter().map(|node| node["inputs"].as_u64()).sum::<Option<u64>>();
    assert_eq!(said["refinement"]["followed"].as_u64(), inputs, "{said:#}");
    assert!(!folder.join("n0-000000.journal").exists(), "{:?}", segments(&folder));
    let bytes: u64 = segments(&folder).iter().map(|file| file.metadata().unwrap().len()).sum();
    assert!(bytes < 3 * (3 << 19), "{bytes} bytes of three nodes");
}

/// Runs a node with the injected disk bug `mistake`, and audits its journal. Returns the
/// difference that the audit reports.
fn found(mistake: Sabotage) -> Json {
    let mut cluster = Cluster::start(1, 1, 1, 1);
    let sabotage = Some(mistake);
    cluster.configs[0].faults = Some(FaultConfig { sabotage, ..FaultConfig::default() });
    cluster.write_config(&cluster.configs[0]);
    let folder = journalled(&mut cluster, 0);
    let mut client = cluster.client(0);
    client.put(&Key::from("cart"), Value::from("apples"), None).unwrap();
    match mistake {
        Sabotage::SkipMerge => {
            drop(client.put(&Key::from("cart"), Value::from("pears"), None).unwrap());
        }
        Sabotage::LateCommit => drop(journalled(&mut cluster, 0)),
        Sabotage::ForgetObject => {}
    }
    for key in ["other", "cart"] {
        let _ = cluster.client(0).get(&Key::from(key)).unwrap();
    }
    // Stop gracefully: `kill -9` could lose the last gets from the journal.
    cluster.stop(0);
    let (code, said) = audit(&folder);
    assert_eq!(code, Some(1), "{mistake}: {said:#}");
    said["nodes"][0]["difference"].clone()
}

#[test]
fn each_mistake_of_a_disk_is_found_at_the_first_answer_that_shows_it() {
    for (mistake, answer) in [
        (Sabotage::SkipMerge, "the store answered cart = apples"),
        (Sabotage::LateCommit, "the store answered cart: none, but last it held cart = apples"),
        (Sabotage::ForgetObject, "the store answered cart: none, but last it held cart = apples"),
    ] {
        let difference = found(mistake);
        let (input, wrong) = (&difference["input"][0], &difference["wrong"][0]);
        assert!(input.as_str().unwrap().ends_with("asks: get cart"), "{mistake}: {difference:#}");
        assert!(wrong.as_str().unwrap().starts_with(answer), "{mistake}: {difference:#}");
    }
}

#[test]
fn an_answer_that_breaks_a_promise_is_named_and_its_shortest_run_is_found() {
    let (settings, journal) = (Settings::new(3, 1, 1), Some("journals".into()));
    let plan = Plan { nodes: 3, cluster: settings, journal, ..Plan::default() };
    let mut cluster = Cluster::start_plan(&plan);
    let folder = cluster.folder().join("journals");
    let broken = |folder: &Path| {
        let (code, said) = audit(folder);
        // The audit must exit with 0 even if a property is refuted, because the cluster's settings
        // do not guarantee that property.
        assert_eq!(code, Some(0), "{said:#}");
        let properties = said["clients"]["properties"].as_array().unwrap().iter();
        let broken = properties.filter(|it| it["verdict"] == "refuted");
        broken.map(|it| it["property"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let cart = Key::from("cart");
    cluster.client(0).put(&cart, Value::from("apples"), None).unwrap();
    let found = cluster.client(0).get(&cart).unwrap();
    assert!(matches!(found, Read::Found { .. }), "{found:?}");
    assert!(broken(&folder).is_empty());

    // Cause a stale read: n2 is down during the next put, and is the only running node during the
    // get.
    cluster.kill(2);
    cluster.client(0).put(&Key::from("bag"), Value::from("pears"), None).unwrap();
    (0..2).for_each(|node| cluster.kill(node));
    cluster.restart(2);
    let found = cluster.client(2).get(&Key::from("bag")).unwrap();
    assert!(matches!(found, Read::NotFound { .. }), "{found:?}");
    cluster.stop(2);
    assert_eq!(broken(&folder), ["regular", "linearizable"]);

    let trace = cluster.folder().join("short.json");
    let output = run(&folder, &["--minimise", trace.to_str().unwrap()]);
    assert!(output.status.success(), "{output:?}");
    let trace: Json = serde_json::from_slice(&fs::read(trace).unwrap()).unwrap();
    assert_eq!(trace["property"], "regular", "{trace:#}");
}

#[test]
fn what_precedes_the_damage_of_a_journal_is_judged() {
    let mut cluster = Cluster::start(1, 1, 1, 1);
    let folder = journalled(&mut cluster, 0);
    for i in 0..50 {
        cluster.client(0).put(&key(i), Value::from("v"), None).unwrap();
    }
    cluster.kill(0);
    let file = segments(&folder).pop().unwrap();
    let whole = fs::read(&file).unwrap();
    let (_, said) = audit(&file);
    let inputs = said["nodes"][0]["inputs"].as_u64().unwrap();
    let mut damaged = whole.clone();
    damaged[whole.len() - 2000] ^= 1;
    for (bytes, why) in
        [(&whole[..whole.len() - 2000], "is cut off at byte "), (&damaged, "is damaged at byte ")]
    {
        fs::write(&file, bytes).unwrap();
        let (code, said) = audit(&file);
        let node = &said["nodes"][0];
        assert_eq!(code, Some(2), "{said:#}");
        assert!(node["skipped"][0]["why"].as_str().unwrap().starts_with(why), "{said:#}");
        assert!((5..inputs).contains(&node["inputs"].as_u64().unwrap()), "{said:#}");
    }
    fs::write(&file, "no journal").unwrap();
    let (code, said) = audit(&file);
    assert_eq!(code, Some(64));
    assert!(said["error"].as_str().unwrap().contains("is no journal of a node"), "{said}");
}

/// A cluster with R=W=1 in which the third node has missed the last put.
fn with_a_stale_node() -> Cluster {
    let (settings, journal) = (Settings::new(3, 1, 1), Some("journals".into()));
    let plan = Plan { nodes: 3, cluster: settings, journal, ..Plan::default() };
    let mut cluster = Cluster::start_plan(&plan);
    cluster.client(0).put(&Key::from("cart"), Value::from("apples"), None).unwrap();
    cluster.stop(2);
    cluster.client(0).put(&Key::from("bag"), Value::from("pears"), None).unwrap();
    (0..2).for_each(|node| drop(cluster.stop(node)));
    cluster
}

#[test]
fn the_checker_goes_on_from_a_step_of_real_nodes() {
    let cluster = with_a_stale_node();
    let folder = cluster.folder().join("journals");
    let (_, said) = audit(&folder);
    let inputs = said["nodes"].as_array().unwrap().iter().map(|node| node["inputs"].as_u64());
    let last = inputs.sum::<Option<u64>>().unwrap().to_string();
    let file = cluster.folder().join("then.toml");
    let go_on = |step: &str, key: &str, faults: &str| {
        let save = file.to_str().unwrap();
        let flags = ["--from", step, "--key", key, "--faults", faults, "--save", save];
        let output = run(&folder, &flags);
        let text = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8(text).unwrap())
    };
    // All three nodes have the key `cart`. So a get with R=1 finds it, even if one node loses its
    // disk.
    let (code, text) = go_on(&last, "cart", "1");
    assert_eq!(code, Some(0), "{text}");
    assert!(text.contains("v1 on 0 1 2") && text.contains("v1 is apples"), "{text}");
    // A get of the key `bag` can be stale even without a fault, because it can ask the node that
    // missed the put.
    let (code, text) = go_on(&last, "bag", "0");
    assert_eq!(code, Some(1), "{text}");
    assert!(text.contains("regular is refuted:"), "{text}");
    assert!(text.contains("v1 is pears"), "{text}");
    let (code, text) = go_on("3", "bag", "0");
    assert_eq!(code, Some(64), "{text}");
    assert!(text.contains("no node holds bag at this step"), "{text}");
    // Without the journals of a key's owners, the audit cannot know who holds the key.
    let of_n0 = said["nodes"][0]["inputs"].to_string();
    let flags = ["--from", &of_n0, "--key", "cart", "--save", file.to_str().unwrap()];
    let output = run(&segments(&folder)[0], &flags);
    let text = String::from_utf8(output.stderr).unwrap();
    assert!(text.contains("name those of all nodes"), "{text}");
    let (code, text) = go_on("99999", "bag", "0");
    assert_eq!(code, Some(64), "{text}");
    assert!(text.contains("there is no step 99999"), "{text}");
}

#[test]
fn what_a_run_has_never_met_of_a_scenario_is_named() {
    let cluster = with_a_stale_node();
    let output = run(&cluster.folder().join("journals"), &["--coverage", "hint", "--json"]);
    let said: Json = serde_json::from_slice(&output.stdout).unwrap();
    let coverage = &said["coverage"];
    assert_eq!(coverage["is-complete"], true, "{coverage:#}");
    let never: Vec<&str> =
        coverage["never-met"].as_array().unwrap().iter().filter_map(Json::as_str).collect();
    let met = coverage["met"].as_object().unwrap();
    // The run had no hint and no get. The audit's coverage report must list these situations as
    // untested.
    assert!(never.iter().any(|situation| situation.contains("hint-kept")), "{coverage:#}");
    assert!(met.contains_key("replicate: sends replicated"), "{coverage:#}");
    assert!(never.contains(&"read: sends copy"), "{coverage:#}");
    assert!(never.iter().all(|situation| !met.contains_key(*situation)), "{coverage:#}");
}

#[test]
fn journals_of_two_clusters_are_not_mixed() {
    let clusters = [(); 2].map(|()| with_a_stale_node());
    let [one, other] = clusters.each_ref().map(|it| it.folder().join("journals"));
    let output = run(&one, &[other.to_str().unwrap()]);
    let text = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(64), "{text}");
    assert!(text.contains("name the journals of one cluster"), "{text}");
}

#[test]
fn nodes_of_a_named_cluster_conform() {
    let mut cluster = Cluster::start_changed(&crate::support::patient(3), &|cluster| {
        let journal = cluster.folder().join("journals");
        for config in &mut cluster.configs {
            (config.cluster.name, config.journal) = (Some("shop".into()), Some(journal.clone()));
        }
    });
    cluster.client(0).put(&key(0), "v".into(), None).unwrap();
    (0..3).for_each(|node| _ = cluster.stop(node));
    let (code, object) = audit(&cluster.folder().join("journals"));
    assert_eq!(code, Some(0), "{object:#}");
}

/// Creates the journal of a single node that handles two puts and a get of one key, and then
/// imports an object. Returns the journal's folder.
pub(crate) fn journal_of(settings: Settings, policy: Policy) -> tempfile::TempDir {
    let (folder, id) = (tempfile::tempdir().unwrap(), NodeId(0));
    let me = Member { id, name: "n0".into(), weight: 1, zone: None, address: String::new() };
    let config = Config::founded_on(settings, settings.layout(vec![me]).unwrap()).unwrap();
    let config = config.with_policy(policy);
    let files = Files::new(folder.path(), Header::new(&config, id, "n0", 1).unwrap(), 1 << 20);
    let mut node = Node::new(config.into(), id, Recorder::new(Disk::default()));
    recorder::open(&mut node, files, 0).unwrap();
    let put = |sequence| {
        let operation = Operation::Put { context: None, value: Some("v".into()) };
        let id = RequestId { client: ClientId(1), sequence };
        let request = Request { id, key: key(0), operation, quorum: None };
        Input::Client { request, ambient: Ambient::default() }
    };
    let id = RequestId { client: ClientId(1), sequence: 3 };
    let request = Request { id, key: key(0), operation: Operation::Get, quorum: None };
    let get = Input::Client { request, ambient: Ambient::default() };
    let import = Input::Import { key: key(1), object: settings.versioning.empty_object() };
    let start = Input::Start(Start::Bootstrap { incarnation: Incarnation(1) });
    [start, put(1), put(2), get, import].into_iter().for_each(|input| drop(node.handle(input)));
    recorder::end_turn(&mut node, 1, 1).unwrap();
    folder
}

#[test]
fn a_core_that_deviates_from_the_proved_model_is_found_although_the_node_conforms_to_it() {
    let (settings, mut wrong) = (Settings::new(1, 1, 1), Policy::default());
    let (code, said) = audit(journal_of(settings, wrong).path());
    let expected = serde_json::json!({
        "followed": 4, "deviated": 0, "outside": { "imported objects": 1 }, "first-deviation": null,
    });
    assert_eq!((code, &said["refinement"]), (Some(2), &expected), "an import ends the judging");

    let buffered = Settings { durability: DurabilityMode::Buffered, ..settings };
    let text = String::from_utf8(run(journal_of(buffered, wrong).path(), &[]).stdout).unwrap();
    assert!(text.contains("No step was compared") && text.contains("buffered"), "{text}");

    assert!(wrong.choose("counter", "of-context"));
    let folder = journal_of(settings, wrong);
    let (code, said) = audit(folder.path());
    assert_eq!((code, &said["nodes"][0]["result"]), (Some(1), &"conforms".into()), "{said:#}");
    assert_eq!(said["refinement"]["first-deviation"]["number"], 3, "{said:#}");
    let text = String::from_utf8(run(folder.path(), &[]).stdout).unwrap();
    assert!(text.starts_with("Differs: n0 took a step that the proved model forbids;"), "{text}");
    let text = String::from_utf8(run(folder.path(), &["--no-refinement"]).stdout).unwrap();
    assert!(text.starts_with("Differs: an answer violates read-your-writes"), "{text}");
}

#[test]
fn an_empty_file_does_not_block_an_audit() {
    let folder = journal_of(Settings::new(1, 1, 1), Policy::default());
    let empty = folder.path().join("n0-000009.journal");
    fs::write(&empty, "").unwrap();
    let output = run(folder.path(), &[]);
    assert!(String::from_utf8(output.stdout).unwrap().contains("the core does the same in all"));
    assert!(String::from_utf8(output.stderr).unwrap().contains("is empty"));
    assert_eq!(run(&empty, &[]).status.code(), Some(64));
}
