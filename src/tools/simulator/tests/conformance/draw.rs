//! Generates a small random scenario file, and adds one simulated run's results as expectations.

use crate::run::Run;
use dynamo_fixtures::sample::draft::Draft;
use dynamo_models::scenario::Scenario;

/// The scripts to choose from, separated by spaces. In a script, `|` separates two clients. Most
/// scripts end in gets, because only a get shows what the writes have done.
const SCRIPTS: &str = "put get,get put,get put,put put|get put,get,get put,put,get put,put,get \
    put|put,get put|get,get put,get|get put,get|put put,get,put,get put,get,get,get \
    put,delete,get put,get,delete,get put|delete|get put,get,delete|get get,put|get,put \
    put,get,put-blind,get put,get|put,get put|get,put,get put,get,put,get,put \
    put,delete-blind,get put,get,put,delete-blind,get";

/// The quorum options that a single request may get. `_` stands for `r` (get) or `w` (write).
const LEVELS: [&str; 8] =
    ["_=1", "_=all", "_=all", "_=quorum", "p_=1", "_=quorum p_=quorum", "strict", "sloppy"];

/// The faults to choose from, separated by spaces. `+` combines two. Repeats raise the probability.
const FAULTS: &str = "none none none crashes crashes crashes partitions partitions partitions \
    partitions partitions disk-losses disk-losses disk-losses down down late-puts crashes+crashes \
    crashes+partitions crashes+disk-losses disk-losses+partitions down+crashes down+partitions \
    down+disk-losses";

/// Every fifth seed takes the next scenario of [`SHARP`] instead of a random one.
const SHARP_EVERY: u64 = 5;

const LAST_WRITER: &str = "last-writer-wins";

/// Hand-written ("sharp") scenarios for rare runs, which random scenarios seldom produce. Each
/// entry is ([nodes, N, R, W], versioning, a line of `[faults]`, requests).
const SHARP: [Sharp; 14] = [
    // Clocks disagree, and the key's owners need not be the first N nodes.
    ([3, 2, 2, 1], LAST_WRITER, "", "put k@0,put k@2,get k@0"),
    ([4, 3, 2, 2], LAST_WRITER, "", "put k@0,put k@3,get k@0"),
    // A forwarded put arrives late. Node 0 forwards only if another node owns the key.
    ([2, 1, 1, 1], "dotted", "partitions = 1", "put k@0,get k@0,get k@0"),
    // A copy arrives after its put has timed out.
    ([2, 2, 1, 2], "dotted", "partitions = 1", "put k@0,get k@1,get k@1"),
    // One partition makes a put late, and affects a second request.
    ([2, 2, 1, 2], "dotted", "partitions = 1", "put k@0,get k@0 r=all,get k@0,get k@0"),
    ([3, 3, 2, 3], LAST_WRITER, "partitions = 1", "put k@2,get k@2,put k@0,get k@1"),
    // A put arrives late, clocks disagree, and the key's owners need not be the first N nodes.
    ([3, 2, 2, 1], LAST_WRITER, "late-puts = 'on'", "put k@0,put k@2,get k@0,get k@0"),
    // After a disk loss, a node first refuses all requests, and later only puts of old sessions.
    ([2, 2, 1, 1], "dotted", "disk-losses = 1", "put k@0,get k@0,put k@0"),
    ([2, 2, 1, 2], "vector-clock", "disk-losses = 1", "put k@0,get k@0,put k@0,get k@1,put k@0"),
    // A node crashes before, in or after a request.
    ([2, 2, 1, 1], "dotted", "crashes = 1", "put k@0,get k@0,get k@0"),
    ([3, 3, 2, 2], "dotted", "crashes = 1", "put k@0,get k@1,delete k@0,get k@2"),
    // Too few nodes are up for a quorum.
    ([3, 3, 2, 2], "dotted", "down = 2", "put k@0,get k@0"),
    // A delete without an earlier get must read the key first.
    ([2, 2, 2, 2], "dotted", "", "put k@0,delete k@1,get k@1"),
    // Two puts overlap, although one replica is enough for each.
    ([2, 2, 1, 1], LAST_WRITER, "", "put k@0,get k@0|put k@0"),
];

type Sharp = ([u8; 4], &'static str, &'static str, &'static str);

/// A generated scenario file, still without `[expect]` and `[outcomes]`.
pub(crate) struct Drawn {
    /// All lines but those of the clients and the operator.
    head: String,
    clients: Vec<Vec<String>>,
    /// The operator's command, such as `join 2@0`.
    command: Option<String>,
    /// Whether the scenario is one of [`SHARP`].
    pub(crate) is_sharp: bool,
}

impl Drawn {
    pub(crate) fn new(seed: u64) -> Drawn {
        let draft = &mut Draft::new(seed);
        let is_sharp = seed.is_multiple_of(SHARP_EVERY);
        let mut command = None;
        if is_sharp {
            sharp(draft, SHARP[(seed / SHARP_EVERY % SHARP.len() as u64) as usize]);
        } else {
            let nodes;
            (nodes, command) = if draft.chance(0.1) { changing(draft) } else { fixed(draft) };
            settings(draft);
            faults(draft, nodes, command.is_some());
            // A suffix such as `~7` pins the key to one place on the ring. Otherwise the check
            // tries every placement, which takes long with a layout change.
            let is_pinned = draft.chance(if command.is_some() { 0.8 } else { 0.1 });
            let key = if is_pinned { format!("k~{}", 1 + draft.below(99)) } else { "k".into() };
            requests(draft, nodes, &key);
        }
        if draft.chance(0.2) {
            draft.lines.push("write-after-failed-get = 'on'".into());
        }
        // Use few ring partitions. With the default number, node startup takes most of a run.
        draft.cluster.push("partitions=8".into());
        // Drop the title, which names the seed, so that equal scenarios have equal texts.
        draft.lines[0] = "format = 1".into();
        let clients = std::mem::take(&mut draft.clients);
        Drawn { head: draft.text(), clients, command, is_sharp }
    }

    pub(crate) fn scenario(&self) -> Scenario {
        parse(&self.file(&Run::default()))
    }

    /// Returns the scenario file, with the answers and the violated properties of `run` as its
    /// expectations. `after` clauses force the steps into the real-time order of `run`.
    pub(crate) fn file(&self, run: &Run) -> String {
        let mut lines = vec![self.head.clone()];
        let ordered = |text: &String, earlier: Option<&Vec<String>>| match earlier {
            Some(names) if !names.is_empty() => format!("{text} after {}", names.join(" ")),
            _ => text.clone(),
        };
        if let Some(command) = &self.command {
            let command = ordered(command, run.before_command.as_ref());
            lines.push(format!("membership.operators = [[{command:?}]]"));
        }
        if !run.endings.is_empty() {
            lines.push(format!("outcomes.{:?} = 'possible'", run.line()));
        }
        lines.extend(run.violated.iter().map(|property| format!("expect.{property} = 'refuted'")));
        for (client, steps) in self.clients.iter().enumerate() {
            let step = |(index, text)| ordered(text, run.before.get(&(client, index)));
            let steps = Vec::from_iter(steps.iter().enumerate().map(step));
            lines.push(format!("[[client]]\nsteps = {steps:?}"));
        }
        lines.join("\n") + "\n"
    }
}

pub(crate) fn parse(file: &str) -> Scenario {
    Scenario::parse(file, "drawn").unwrap_or_else(|error| panic!("{error}\n{file}"))
}

fn sharp(draft: &mut Draft, ([nodes, n, r, w], versioning, fault, scripts): Sharp) {
    draft.cluster.push(format!("nodes={nodes}, n={n}, r={r}, w={w}, versioning='{versioning}'"));
    draft.cluster.push("quorum='strict', anti-entropy='off'".into());
    draft.setting("read-repair", "off async");
    if !fault.is_empty() {
        draft.lines.push(format!("faults.{fault}"));
    }
    draft.add_clients(scripts, |_, step| step.into());
}

/// Draws a cluster whose layout never changes. Returns its number of nodes.
fn fixed(draft: &mut Draft) -> (u8, Option<String>) {
    let sizes = [(2, 1), (2, 2), (2, 2), (2, 2), (3, 2), (3, 2), (3, 3), (3, 3), (4, 3), (4, 3)];
    let (nodes, n) = draft.one_of(&sizes);
    if n == 3 && draft.chance(0.5) {
        draft.cluster.push(format!("nodes={nodes}, n=3, r=2, w=2"));
    } else {
        draft.quorums(nodes, n, true);
    }
    (nodes, None)
}

/// Draws a cluster of three nodes, and a command that changes its layout.
fn changing(draft: &mut Draft) -> (u8, Option<String>) {
    let changes = [(2, "join 2"), (3, "leave 2"), (2, "replace 1 2"), (3, "replication 3 2 2")];
    let (founders, change) = draft.one_of(&changes);
    draft.quorums(3, 2, true);
    draft.lines.push(format!("membership.founders = {founders}"));
    (3, Some(format!("{change}@{}", draft.below(2))))
}

fn settings(draft: &mut Draft) {
    draft.setting("quorum", "strict strict sloppy");
    draft.setting("read-repair", "off async async blocking");
    draft.setting("anti-entropy", "off off off on");
    draft.setting("durability", "durable durable durable durable durable durable buffered");
    let versioning =
        draft.word("dotted dotted dotted last-writer-wins last-writer-wins vector-clock");
    draft.cluster.push(format!("versioning='{versioning}'"));
    if versioning == LAST_WRITER && draft.chance(0.2) {
        let switch = draft.word("on off");
        draft.lines.push(format!("faults.skewed-clocks = '{switch}'"));
    }
}

fn faults(draft: &mut Draft, nodes: u8, has_change: bool) {
    let in_change = "none none none crashes partitions disk-losses";
    for fault in draft.word(if has_change { in_change } else { FAULTS }).split('+') {
        match fault {
            "none" => {}
            "late-puts" => draft.lines.push("faults.late-puts = 'on'".into()),
            "down" => {
                let (first, count) = (draft.below(nodes), 1 + draft.below(2.min(nodes - 1)));
                let listed = Vec::from_iter((first..first + count).map(|node| node % nodes));
                let down =
                    if draft.chance(0.3) { count.to_string() } else { format!("{listed:?}") };
                draft.lines.push(format!("faults.down = {down}"));
            }
            budget => draft.allow(budget),
        }
    }
}

fn requests(draft: &mut Draft, nodes: u8, key: &str) {
    let (scripts, favourite) = (draft.word(SCRIPTS), draft.below(nodes));
    let free_share = draft.one_of(&[0.0, 0.0, 0.0, 0.3, 1.0]);
    let favourite_share = draft.one_of(&[0.0, 0.5, 1.0]);
    let level_share = draft.one_of(&[0.0, 0.0, 0.4]);
    draft.add_clients(scripts, |draft, verb| {
        let mut step = format!("{verb} {key}");
        if !draft.chance(free_share) {
            let node = if draft.chance(favourite_share) { favourite } else { draft.below(nodes) };
            step += &format!("@{node}");
        }
        if draft.chance(level_share) {
            step += &format!(" {}", draft.level(verb, &LEVELS));
        }
        step
    });
}
