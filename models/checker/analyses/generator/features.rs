//! Generates a random scenario. Each feature of the scenario language is turned on or off
//! independently of the others.
//!
//! A bug often needs two or three features that nobody has thought of combining. So one random
//! choice depends on another only where the result would otherwise be invalid or pointless.
//! `models/tests/analyses/generator.rs` lists the scenario keys that are never generated, with the reasons.

use super::{Rng, guarantees};
use crate::cluster_model::hashed::fingerprint;
use crate::scenario::{Fault, Scenario};
use std::fmt::Write as _;

const MAX_NODES: usize = 5;
/// The maximum number of commands that a scenario allows for one operator.
const MAX_ORDERS: usize = 6;

/// Generates a scenario, with `title` as the random seed.
pub(super) fn scenario(title: &str) -> Scenario {
    let rng = &mut Rng(fingerprint(&title));
    loop {
        let text = file(rng);
        // Retry if parsing fails. Some random combinations are invalid, such as a consistency level
        // that asks for more than N replicas.
        if let Ok(scenario) = Scenario::parse(&text, title) {
            return guarantees::expecting(Scenario { title: title.into(), ..scenario });
        }
    }
}

fn file(rng: &mut Rng) -> String {
    let [n, r, w] = rng.one_of(&[
        [3, 2, 2],
        [3, 2, 2],
        [3, 2, 2],
        [2, 1, 2],
        [2, 1, 2],
        [2, 1, 2],
        [2, 2, 1],
        [2, 2, 2],
        [3, 1, 3],
        [3, 3, 1],
        [2, 1, 1],
        [1, 1, 1],
    ]);
    let founders = (n + rng.one_of(&[0, 1, 1, 1, 2])).clamp(2, MAX_NODES - 1);
    let plan = Plan::draw(rng, founders, [n, w]);
    let (has_zones, reaps) = (rng.percent(12), rng.percent(22));
    let batches = rng.one_of(&["small", "small", "small", "shipped"]);
    let mut text = format!("format = 1\nbatches = '{batches}'\n");
    text += &format!("[cluster]\nnodes = {}\nn = {n}\nr = {r}\nw = {w}\n", plan.nodes);
    text += &settings(rng, reaps);
    text += &ring(rng, plan.nodes, has_zones);
    text += &clients(rng, founders, [has_zones, reaps]);
    if !plan.operators[0].is_empty() {
        let operators = Vec::from_iter(plan.operators.iter().filter(|orders| !orders.is_empty()));
        text += &format!("[membership]\nfounders = {founders}\noperators = {operators:?}\n");
    }
    // Choose a founder that is down from the start, or none. Prefer the founder that an operator
    // declares down, so that the declaration is often true.
    let declared = plan.dead.filter(|dead| *dead < founders && rng.percent(50));
    let down = declared.or_else(|| rng.percent(30).then(|| rng.below(founders)));
    text + &faults(rng, down, has_zones)
}

fn settings(rng: &mut Rng, reaps: bool) -> String {
    let mut lines = vec![
        rng.one_of(&["quorum = 'strict'", "quorum = 'sloppy'"]),
        rng.one_of(&["", "", "read-repair = 'blocking'", "read-repair = 'off'"]),
        rng.one_of(&["", "anti-entropy = 'off'"]),
        rng.one_of(&["", "", "", "", "durability = 'buffered'", "durability = 'one-durable'"]),
    ];
    lines.extend(reaps.then_some("reap = 'on'"));
    lines.extend(rng.percent(3).then_some("handoff = 'off'"));
    if rng.percent(8) {
        lines.push(rng.one_of(&[
            "versioning = 'last-writer-wins'",
            "versioning = 'last-writer-wins'",
            "versioning = 'last-writer-wins'",
            "versioning = 'vector-clock'\nclock-limit = 2",
        ]));
    }
    lines.join("\n") + "\n"
}

fn ring(rng: &mut Rng, nodes: usize, has_zones: bool) -> String {
    let mut text = String::from(rng.one_of(&[
        "partitions = 5\n",
        "partitions = 8\n",
        "partitions = 8\nplacement = 'even'\n",
        "strategy = 1\ntokens = 2\n",
        "strategy = 1\ntokens = 2\n",
        "strategy = 2\ntokens = 2\npartitions = 8\n",
    ]));
    if has_zones {
        let zones = Vec::from_iter((0..nodes).map(|_| rng.one_of(&["a", "a", "b", "b", "c"])));
        _ = writeln!(text, "zones = {zones:?}");
    }
    if rng.percent(5) {
        _ = writeln!(text, "weights = {:?}", Vec::from_iter((0..nodes).map(|_| 1 + rng.below(2))));
    }
    text
}

fn clients(rng: &mut Rng, founders: usize, [has_zones, reaps]: [bool; 2]) -> String {
    let keys = &["a", "b", "c", "d", "e"][..rng.one_of(&[1, 1, 2, 3, 5, 5])];
    // Choose one consistency level for the whole scenario, and not one for each request. Otherwise
    // most scenarios would contain some weak level, and so guarantee little. Below, `_` becomes `r`
    // for a get and `w` for a write.
    let level = match (has_zones && rng.percent(60), rng.percent(15)) {
        (true, _) => rng.one_of(&[" _=local-quorum", " _=each-quorum"]),
        (_, true) => rng.one_of(&[" _=all", " _=all", " _=quorum", " _=one", " p_=1", " strict"]),
        _ => "",
    };
    let mut operations = vec!["put", "put", "put-blind", "get", "get", "get,put"];
    let deletes = if reaps { 4 } else { usize::from(rng.percent(30)) };
    operations.extend(std::iter::repeat_n("get,delete", deletes));
    let mut text = String::new();
    for _ in 0..=rng.below(3) {
        let contact = if rng.percent(25) { format!("@{}", rng.below(founders)) } else { "".into() };
        let (mut steps, length) = (Vec::new(), 3 + rng.below(5));
        while steps.len() < length {
            let key = rng.one_of(keys);
            for verb in rng.one_of(&operations).split(',') {
                let level = if rng.percent(50) { level } else { "" };
                let level = level.replace('_', if verb == "get" { "r" } else { "w" });
                steps.push(format!("{verb} {key}{contact}{level}"));
            }
        }
        _ = writeln!(text, "[[client]]\nsteps = {steps:?}");
    }
    text
}

fn faults(rng: &mut Rng, down: Option<usize>, has_zones: bool) -> String {
    let mut text = String::from("[faults]\n");
    for fault in Fault::ALL {
        let chance = match fault {
            Fault::Crash => 75,
            Fault::DiskLoss | Fault::Timeout | Fault::Partition | Fault::Suspicion => 25,
            Fault::Drop | Fault::Duplicate => 20,
            Fault::FullDisk | Fault::RepeatedPut | Fault::LostAnswer | Fault::OneWayPartition => 8,
        };
        if rng.percent(chance) {
            let most = if *fault == Fault::Crash { 3 } else { 2 };
            _ = writeln!(text, "{} = {}", fault.budget(), rng.one_of(&[1, 1, 2, most]));
        }
    }
    if text.contains("crashes") && rng.percent(40) {
        text += rng.one_of(&[
            "restored-disks = 'on'\n",
            "restored-disks = 'unnoticed'\n",
            "disk-check = 'on'\n",
        ]);
    }
    if has_zones && !text.contains("partitions") && rng.percent(30) {
        text += "zone-cuts = 1\n";
    }
    if let Some(node) = down {
        _ = writeln!(text, "down = [{node}]");
    }
    text
}

/// The randomly chosen commands of the operators, and the cluster that results if all succeed.
struct Plan {
    /// The commands of each of two operators. The second operator has at most one command, which
    /// races with those of the first.
    operators: [Vec<String>; 2],
    members: Vec<usize>,
    /// The number of founders and joiners.
    nodes: usize,
    /// The replication factor N after the commands so far.
    n: usize,
    /// The member that was last declared down.
    dead: Option<usize>,
}

impl Plan {
    fn draw(rng: &mut Rng, founders: usize, [n, w]: [usize; 2]) -> Plan {
        let (operators, members) = Default::default();
        let mut plan = Plan { operators, members, nodes: founders, n, dead: None };
        plan.members.extend(0..founders);
        for _ in 0..rng.one_of(&[0, 0, 1, 1, 1, 2, 2, 3]) {
            let (contact, others) = plan.contact_and_others(rng);
            let mut orders = vec![plan.change(rng, &others)];
            if rng.percent(25) {
                // Add a second change to the same command. A node may appear only once in a
                // command, so the second change must not remove a node that the first has removed.
                let mut staying = others.clone();
                staying.retain(|member| plan.members.contains(member));
                if !staying.is_empty() {
                    orders[0] += &format!(" {}", plan.change(rng, &staying));
                }
            }
            let aborts = rng.percent(8);
            if aborts {
                orders.push("abort".into());
            } else if w > 1 && others.len() > 1 && rng.percent(55) {
                let dead = plan.dead.filter(|dead| others.contains(dead));
                let dead = *plan.dead.insert(dead.unwrap_or(rng.one_of(&others)));
                orders.push(format!("down {dead}"));
                orders.extend(rng.percent(12).then(|| format!("up {dead}")));
            }
            plan.operators[0].extend(orders.iter().map(|order| format!("{order}@{contact}")));
            if aborts || plan.operators[0].len() + 2 > MAX_ORDERS {
                break;
            }
        }
        if !plan.operators[0].is_empty() && rng.percent(10) {
            let (contact, others) = plan.contact_and_others(rng);
            let rival = plan.change(rng, &others);
            plan.operators[1].push(format!("{rival}@{contact}"));
        }
        plan
    }

    /// Picks a random member to receive an operator's command, but not the one that is declared
    /// down. Returns that member, and all other members.
    fn contact_and_others(&self, rng: &mut Rng) -> (usize, Vec<usize>) {
        let mut alive = self.members.clone();
        alive.retain(|member| Some(*member) != self.dead);
        let contact = rng.one_of(&alive);
        (contact, self.members.iter().copied().filter(|member| *member != contact).collect())
    }

    /// Picks a random layout change, applies it to this plan, and returns its command text. If the
    /// change removes a node, that node is one of `others`.
    fn change(&mut self, rng: &mut Rng, others: &[usize]) -> String {
        let mut kinds = vec!["replication"; 2];
        if self.nodes < MAX_NODES {
            kinds.extend(["join", "join", "join", "replace"]);
        }
        if self.members.len() > self.n.max(2) {
            kinds.extend(["leave"; 4]);
        }
        let (kind, leaver, joiner) = (rng.one_of(&kinds), rng.one_of(others), self.nodes);
        if matches!(kind, "leave" | "replace") {
            self.members.retain(|member| *member != leaver);
        }
        if matches!(kind, "join" | "replace") {
            self.members.push(joiner);
            self.nodes += 1;
        }
        match kind {
            "join" => format!("join {joiner}"),
            "leave" => format!("leave {leaver}"),
            "replace" => format!("replace {leaver} {joiner}"),
            _ => {
                // Choose the new R so that R + W > N. `guarantees.rs` assumes that the quorums of
                // every later layout intersect.
                self.n = 1 + rng.below(self.members.len().min(3));
                let w = 1 + rng.below(self.n);
                format!("replication {} {} {w}", self.n, self.n - w + 1)
            }
        }
    }
}
