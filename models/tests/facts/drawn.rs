//! Draws small scenarios with varied settings, faults and goals.

use dynamo_models::cluster_model::hashed::fingerprint;
use dynamo_models::scenario::Scenario;

const FAULTS: &[&str] = &[
    "",
    "crashes = 1",
    "crashes = 1, lasting = 'on'",
    "crashes = 1, restored-disks = 'on'",
    "disk-losses = 1",
    "drops = 1",
    "drops = 2",
    "duplicates = 1",
    "timeouts = 1",
    "partitions = 1",
    "partitions = 1, lasting = 'on'",
    "one-way-partitions = 1",
    "suspicions = 1",
    "full-disks = 1",
    "repeated-puts = 1",
    "lost-answers = 1",
    "down = 1",
    "down = 1, drops = 1",
    "down = 1, disk-losses = 1",
    "skewed-clocks = 'on'",
    "crashes = 1, timeouts = 1",
];

const PROPERTIES: &[&str] = &[
    "read-your-writes",
    "monotonic-reads",
    "regular",
    "linearizable",
    "no-lost-write",
    "durable-f",
    "no-resurrection",
    "converges",
    "can-converge",
    "no-false-failure",
    "available-writes",
    "available-reads",
    "no-siblings",
];

const SCRIPTS: &[&[&[&str]]] = &[
    &[&["put", "get"]],
    &[&["put", "get", "get"]],
    &[&["put", "put", "get"]],
    &[&["put", "get", "put", "get"]],
    &[&["put", "get", "delete", "get"]],
    &[&["put"], &["get", "get"]],
    &[&["put", "get"], &["put"]],
    &[&["get", "put"], &["get", "put", "get"]],
];

struct Seed(u64);

impl Seed {
    fn below(&self, choice: &str, bound: usize) -> usize {
        fingerprint(&(self.0, choice)) as usize % bound
    }

    fn pick<T: Copy>(&self, choice: &str, among: &[T]) -> T {
        among[self.below(choice, among.len())]
    }

    fn setting(&self, name: &str, among: &[&str]) -> String {
        format!("cluster.{name} = '{}'\n", self.pick(name, among))
    }
}

/// The valid scenarios of the seeds 0, 1, 2 and so on, each with its text.
pub(super) fn scenarios() -> impl Iterator<Item = (String, Scenario)> {
    let texts = (0..10_000).map(|seed| text(&Seed(seed)));
    texts.filter_map(|text| Scenario::parse(&text, "drawn").ok().map(|it| (text, it)))
}

fn text(seed: &Seed) -> String {
    let nodes = seed.pick("nodes", &[2, 3, 3, 3, 4]);
    let extra = seed.pick("extra", &["", "", "", "zones", "reap", "expiry", "join", "leave"]);
    let members = nodes - usize::from(["join", "leave"].contains(&extra));
    let n = members.min(seed.pick("n", &[1, 2, 2, 2, 3, 3]));
    let (r, w) = (1 + seed.below("r", n), 1 + seed.below("w", n));
    let mut text = format!(
        "format = 1\nfaults = {{ {} }}\ncluster.nodes = {nodes}\ncluster.n = {n}\ncluster.r = {r}\n\
         cluster.w = {w}\ncluster.partitions = 16\n",
        seed.pick("faults", FAULTS)
    );
    text += &seed.setting("quorum", &["sloppy", "sloppy", "strict"]);
    text += &seed.setting("versioning", &["dotted", "dotted", "last-writer-wins", "vector-clock"]);
    text += &seed.setting("read-repair", &["off", "async", "blocking"]);
    text += &seed.setting("durability", &["durable", "durable", "buffered"]);
    text += &seed.setting("handoff", &["on", "on", "off"]);
    text += &seed.setting("anti-entropy", &["off", "off", "off", "on"]);
    let (last, operator) =
        (nodes - 1, "search.keys = 'pinned'\nsearch.delays = 1\nmembership.operators");
    text += &match extra {
        "zones" => format!(
            "search.keys = 'pinned'\ncluster.zones = {:?}\n",
            &["east", "west", "east", "west"][..nodes]
        ),
        "reap" => "cluster.reap = 'on'\nsearch.delays = 1\n".into(),
        "expiry" => "expiry = { hints = 'on', tombstones = 'on' }\nsearch.delays = 1\n".into(),
        "join" => format!("{operator} = [['join {last}@0']]\nmembership.founders = {last}\n"),
        "leave" => format!("{operator} = [['leave {}@0']]\n", seed.below("leaver", nodes)),
        _ => String::new(),
    };
    let deletes = ["reap", "expiry"].contains(&extra);
    let scripts = if deletes { SCRIPTS[4] } else { seed.pick("scripts", SCRIPTS) };
    text += &clients(seed, scripts, members, extra == "zones");
    for property in PROPERTIES.iter().filter(|it| seed.below(it, 3) == 0) {
        text += &format!("expect.{property} = '?'\n");
    }
    let client = usize::from(scripts[0].last() != Some(&"get"));
    let get = format!("c{client}.{}", scripts[client].len());
    let answer = seed.pick("answer", &["= none", "= v1", "!= v1", "= failed"]);
    let put = if scripts[0][0] == "put" { "c0.1" } else { "c0.2" };
    let result = seed.pick("result", &["stored", "stored", "failed"]);
    text + &format!("outcomes = {{ '{put} = {result}, {get} {answer}' = '?' }}\n")
}

fn clients(seed: &Seed, scripts: &[&[&str]], members: usize, has_zones: bool) -> String {
    let levels = ["", "all", "one", "local-quorum", "each-quorum"];
    let levels = if has_zones { &levels[1..] } else { &["", "", "", "", "", "all", "one"] };
    let mut clients = Vec::new();
    for (client, script) in scripts.iter().enumerate() {
        let steps = script.iter().enumerate().map(|(step, op)| {
            let node = seed.below(&format!("node {client} {step}"), members);
            match seed.pick(&format!("level {client} {step}"), levels) {
                "" => format!("{op} k@{node}"),
                level => format!("{op} k@{node} {}={level}", if *op == "get" { "r" } else { "w" }),
            }
        });
        clients.push(format!("{{ steps = {:?} }}", Vec::from_iter(steps)));
    }
    format!("client = [{}]\n", clients.join(", "))
}
