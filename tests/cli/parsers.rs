//! Fuzzes all file parsers (readers) with mutated files. A parser may accept or reject a file, but
//! must not panic.
#![cfg(feature = "verify")]

use crate::support::{Cluster, dynamo, dynamo_in, out, patient, root};
use dynamo::Scenario;
use dynamo_cli::export::Import;
use dynamo_fixtures::mutate::Mutator;
use dynamo_fixtures::sample::seeds;
use dynamo_models::trace::{TraceFile, replay_on_core};
use dynamo_protocol::versions::Versioning;
use dynamo_testbed::histories::{Assumed, History};
use dynamo_transport::encryption::{Role, Secret, Secrets};
use dynamo_udp::ConfigFile;
use dynamo_udp::local::Plan;
use std::fs;
use std::io::Cursor;
use std::panic::catch_unwind;
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64;

const HISTORIES: [&str; 3] = [
    "{:process 0 :type :invoke :f :cas :value [1 2]} ; a\n{:process 0 :type :ok :f :cas :value [1 2]}\n",
    r#"{"process":0,"type":"invoke","f":"read"}{"process":0,"type":"ok","f":"read","value":[1,2]}"#,
    "0 :invoke :write 1\n1 :invoke :read nil\n0 :info :write 1\n1 :ok :read 1\n",
];

const LATENCIES: &str = "sent,latency_ms\n901,4\n902,0.5\n";

/// One parser to fuzz. The fields are the name of its input file, valid sample texts, the step
/// between seeds (larger for slow parsers), and a function that returns whether it accepts a file.
type Reader = (&'static str, Vec<String>, usize, fn(&Path) -> bool);

fn files(folder: &Path) -> Vec<PathBuf> {
    let mut all = Vec::new();
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        all.extend(if path.is_dir() { files(&path) } else { vec![path] });
    }
    all.sort();
    all
}

fn text(file: &Path) -> String {
    fs::read_to_string(file).unwrap()
}

fn samples(folder: &str, extension: &str) -> Vec<String> {
    let all = files(&root().join(folder)).into_iter();
    all.filter(|file| file.extension() == Some(extension.as_ref()))
        .map(|file| text(&file))
        .collect()
}

/// Runs `dynamo` with the arguments `words`, and asserts that it does not crash. Returns false if
/// it rejects its input (exit code 64).
fn runs(folder: &Path, words: &str) -> bool {
    let output = dynamo_in(folder, words);
    assert!(matches!(output.status.code(), Some(0 | 1 | 2 | 64)), "{output:?}");
    output.status.code() != Some(64)
}

fn readers(cluster: &Cluster) -> Vec<Reader> {
    let shards = ["simulate", "check converges-drop", "promises --n 3 --every r"];
    let shards = shards.map(|words| out(&dynamo(&format!("{words} --shard 0/1 --json"))));
    let export = out(&cluster.command("export -").output().unwrap());
    let node = text(&cluster.write_config(&cluster.configs[0]));
    vec![
        ("scenario.toml", samples("models/scenarios", "toml"), 1, |file| {
            Scenario::load(file).map(|read| Scenario::parse(&read.to_toml(), "").unwrap()).is_ok()
        }),
        ("exhibit.toml", samples("models/museum", "toml"), 1, |file| {
            dynamo_models::scenario::Museum::default().add(&text(file), "").is_ok()
        }),
        ("simulation.toml", samples("models/simulations", "toml"), 1, |file| {
            dynamo::Simulation::read(file).is_ok()
        }),
        ("node.toml", vec![node], 1, |file| ConfigFile::read(file, false).is_ok()),
        ("secrets", vec![Secret::new(Role::Member, [7; 32]).line()], 1, |file| {
            Secrets::read(file).is_ok()
        }),
        ("trace.json", samples("tests/traces", "json"), 4, |file| {
            TraceFile::from_json(&text(file)).is_ok_and(|trace| replay_on_core(&trace).is_ok())
        }),
        ("model.ivy", samples("models/proofs", "ivy"), 2, |file| {
            dynamo_proofs::Model::parse(&text(file)).is_ok()
        }),
        ("history", HISTORIES.map(String::from).into(), 1, |file| {
            History::read(text(file).as_bytes(), &Assumed::default(), false).is_ok()
        }),
        ("latencies.csv", vec![LATENCIES.into()], 1, |file| {
            dynamo_latency::legs(file.to_str().unwrap()).is_ok()
        }),
        ("export.jsonl", vec![export], 1, |file| {
            Import::new(Box::new(Cursor::new(text(file))), Versioning::Dotted, 1).step().1.is_ok()
        }),
        ("shard.json", shards.into(), 10, |file| runs(file.parent().unwrap(), "merge shard.json")),
    ]
}

#[test]
fn no_mutated_text_makes_its_reader_panic() {
    let cluster = Cluster::start_plan(&patient(3));
    cluster.succeeds("put k v");
    let mut panics = Vec::new();
    for (name, samples, step, takes) in readers(&cluster) {
        let file = cluster.folder().join(name);
        dynamo_text_files::private::write(&file, samples[0].as_bytes()).unwrap();
        assert!(takes(&file), "{name} needs a valid sample");
        for seed in seeds(200, 12_000).step_by(step) {
            let mut mutator = Mutator::new(seed);
            let (mut text, other) = (mutator.pick(&samples).clone(), mutator.pick(&samples));
            for _ in 0..=mutator.below(3) {
                text = mutator.text(&text, other);
            }
            fs::write(&file, text).unwrap();
            panics.extend(catch_unwind(|| takes(&file)).is_err().then_some((name, seed)));
        }
    }
    assert_eq!(panics, []);
}

fn mutate_checkpoint(mutator: &mut Mutator, file: &[u8]) -> Vec<u8> {
    // In half of the cases, mutate only the last 150 bytes before the checksum, because most of a
    // checkpoint's counts are stored there.
    let (end, length) = (file.len() - 8, mutator.pick([150, usize::MAX]));
    let start = end.saturating_sub(length);
    let content = [&file[..start], &mutator.bytes(&file[start..end])].concat();
    [&content[..], &xxh3_64(&content).to_le_bytes()].concat()
}

fn mutate_journal(mutator: &mut Mutator, file: &[u8]) -> Vec<u8> {
    let (mut frames, mut at) = (Vec::new(), dynamo_udp::journal::format::MAGIC.len());
    while let Some(length) = file[at..].first_chunk() {
        let end = at + 12 + u32::from_le_bytes(*length) as usize;
        frames.push((std::mem::replace(&mut at, end), end));
    }
    let (start, end) = mutator.pick(frames);
    let content = mutator.bytes(&file[start + 12..end]);
    let (length, hash) = ((content.len() as u32).to_le_bytes(), xxh3_64(&content).to_le_bytes());
    [&file[..start], &length, &hash, &content, &file[end..]].concat()
}

#[test]
fn no_mutated_checkpoint_or_journal_makes_its_reader_panic() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, mut panics) = (folder.path(), Vec::new());
    let mut cluster =
        Cluster::start_plan(&Plan { journal: Some(folder.join("journals")), ..patient(3) });
    cluster.succeeds("put k v");
    (0..3).for_each(|node| _ = cluster.stop(node));
    for (words, name, mutate) in [
        ("check converges-drop --checkpoint", "memory", mutate_checkpoint as fn(&mut _, &_) -> _),
        ("check converges-drop --spill", "disk", mutate_checkpoint),
        ("audit", "journals", mutate_journal),
    ] {
        let words = format!("{words} {name}");
        let limit = if name == "journals" { "" } else { "--max-states 8" };
        assert!(runs(folder, &format!("{words} {limit}")));
        let read = |file| (fs::read(&file).unwrap(), file);
        let mut samples = Vec::from_iter(files(&folder.join(name)).into_iter().map(read));
        samples.retain(|(bytes, _)| bytes.len() > 8);
        // Three seeds are always added, because they once found bugs: a time beyond the year 9999,
        // an unknown property, and a path with an action that does not exist.
        for seed in seeds(10, 500).chain([19, 79, 435]) {
            files(&folder.join(name)).iter().for_each(|file| fs::remove_file(file).unwrap());
            samples.iter().for_each(|(bytes, file)| fs::write(file, bytes).unwrap());
            let mut mutator = Mutator::new(seed);
            let (bytes, file) = mutator.pick(&samples);
            fs::write(file, mutate(&mut mutator, bytes)).unwrap();
            panics.extend(catch_unwind(|| runs(folder, &words)).is_err().then_some((name, seed)));
        }
    }
    assert_eq!(panics, []);
}
