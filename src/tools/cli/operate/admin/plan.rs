//! `dynamo admin plan` and `commit`: the staged change, and its progress.

use super::Admin;
use super::change::planned_layout;
use crate::hex;
use crate::operate::motion::{Changed, Move, changes, moves, ownership, share, traffic};
use crate::operate::percent;
use crate::{table, tell};
use anyhow::{Result, bail};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Command, LayoutHash, Stage};
use dynamo_protocol::ring::{Layout, Member, Replication, Ring};
use dynamo_transport::status::{Digests, Members, Status};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Interval between polls of the progress of a change.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The upper limit for `--wait`, about 136 years. A longer time could overflow when it is added to
/// the current time.
const MAX_WAIT: Duration = Duration::from_secs(u32::MAX as u64);

#[derive(clap::Args)]
pub(super) struct CommitArgs {
    /// The plan's hash, as `dynamo admin plan` printed it. If the plan has changed since then,
    /// nothing is committed
    plan: Option<String>,
    /// Wait until the change is complete at every member, at most this many seconds [default: 600]
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "600")]
    wait: Option<u64>,
    /// Commit even if the change can neither end nor be aborted until a silent member is back
    #[arg(long)]
    force: bool,
}

struct Plan {
    before: Layout,
    after: Layout,
    hash: LayoutHash,
    moves: BTreeMap<(NodeId, NodeId), Move>,
    /// The old and the new values of N, R and W; `None` if the plan keeps them.
    resize: Option<[Replication; 2]>,
}

impl Plan {
    fn of(admin: &Admin, members: &Members) -> Result<Plan> {
        if members.staged.is_empty() {
            bail!("nothing is staged at {}; see `dynamo admin --help`", members.me.name);
        }
        let before = members.membership.current().clone();
        let after = planned_layout(members)?;
        crate::warn_of_zones(after.members().iter().flat_map(|member| &member.zone));
        if after == before {
            bail!("the plan changes nothing; drop it with `dynamo admin clear`");
        }
        let (hash, moves) = (LayoutHash::of_layout(&after), moves(&before, &after));
        let resize = admin.resize(&before, &after)?;
        Ok(Plan { before, after, hash, moves, resize })
    }

    fn name(&self, node: NodeId) -> String {
        let mut all = self.before.members().iter().chain(self.after.members());
        let member = all.find(|member| member.id == node);
        member.map_or_else(|| node.to_string(), |member| member.name.clone())
    }

    /// Returns a lower bound on the data that the plan transfers, in units of one full copy of all
    /// keys. If N, R or W changes, a key is transferred many times: each of its owners in the new
    /// layout fetches it from every other current owner.
    fn volume(&self) -> f64 {
        let Some([old, new]) = self.resize else {
            return self.moves.values().map(|m| m.share).sum();
        };
        f64::from(old.n) * f64::from(new.n) - f64::from(old.n.min(new.n))
    }

    /// Returns the fraction of all replicas that move to a different node.
    fn share(&self) -> f64 {
        self.moves.values().map(|m| m.share).sum::<f64>() / f64::from(self.before.n())
    }
}

impl Admin {
    pub(super) fn plan(&self) -> Result<ExitCode> {
        let (status, members) = self.asked(Digests::Objects)?;
        let plan = Plan::of(self, &members)?;
        let estimate = estimate(&plan, &status, members.me.id);
        self.print(&as_json(&plan, estimate), &text(&plan, estimate))
    }

    pub(super) fn commit(&self, args: &CommitArgs) -> Result<ExitCode> {
        let members = self.members()?;
        let plan = Plan::of(self, &members)?;
        let (short, long) = (plan.hash.to_string(), hex(&plan.hash.0));
        if let Some(wanted) = &args.plan
            && ![&short, &long].contains(&wanted)
        {
            bail!("the plan is {short} by now, not {wanted}; look at it with `dynamo admin plan`");
        }
        self.check_can_end(&members.membership, &plan.after, args.force)?;
        let started = Instant::now();
        self.tell(&Command::Commit(plan.hash))?;
        let version = members.membership.version() + 1;
        let Some(seconds) = args.wait else {
            let text = format!("layout {version} {short} is proposed; see `dynamo admin status`\n");
            return self.print(&json!({ "result": "proposed", "layout": long }), &text);
        };
        let deadline = started + Duration::from_secs(seconds).min(MAX_WAIT);
        let (before, (status, members)) = (members, self.follow(version, deadline)?);
        if members.membership.current() == before.membership.current() {
            bail!("the change was withdrawn; the plan is still staged");
        }
        if LayoutHash::of_layout(members.membership.current()) != plan.hash
            && members.membership.version() == version
        {
            bail!("another plan was committed at the same time; yours is still staged");
        }
        let silent = self.await_members((&status, &members), version, deadline)?;
        let took = started.elapsed();
        let mut text =
            format!("layout {version} {short} is settled after {:.1} s\n", took.as_secs_f64());
        if !silent.is_empty() {
            text += &format!(
                "no answer from {}, which may still have the old layout\n",
                silent.join(" ")
            );
        }
        let took = took.as_millis() as u64;
        self.print(
            &json!({ "result": "settled", "layout": long, "ms": took, "silent": silent }),
            &text,
        )
    }

    /// Polls the node until layout `version` is in effect, and prints the progress of the change.
    fn follow(&self, version: u64, deadline: Instant) -> Result<(Status, Members)> {
        let mut told = format!("{} does not answer", self.node);
        loop {
            // A busy or restarting node may not answer. In that case, try again at the next poll.
            if let Ok((status, members)) = self.asked(Digests::Layout) {
                if members.membership.version() >= version {
                    return Ok((status, members));
                }
                let now = waits_for(&members);
                if now != told {
                    tell(&now);
                    told = now;
                }
            }
            if Instant::now() > deadline {
                let full = self.members().and_then(|members| self.full_in_change(&members));
                if let Some(advice) = super::room::advice(&full.unwrap_or_default()) {
                    bail!("the change goes on, but is not at its end yet: {told}; {advice}");
                }
                bail!(
                    "the change goes on, but is not at its end yet: {told}; `dynamo admin ping` shows \
                     who answers, and if a node stays down, say so with `dynamo admin down NAME`"
                );
            }
            sleep(LOOK_EVERY);
        }
    }
}

pub(super) fn waits_for(members: &Members) -> String {
    let Some(change) = members.membership.change() else { return "no change is under way".into() };
    let names: Vec<String> = members.awaited.iter().map(|node| members.name_of(*node)).collect();
    let stage = match members.membership.is_withdrawal() {
        true => "withdrawn".into(),
        false if members.membership.is_contested() => name_of(change.stage) + " and contested",
        false => name_of(change.stage),
    };
    let whom = if names.is_empty() { "nobody".into() } else { names.join(" ") };
    format!("{stage}, waiting for {whom}")
}

pub(super) fn name_of(stage: Stage) -> String {
    format!("{stage:?}").to_lowercase()
}

/// Estimates how many objects and bytes the plan moves. The estimate extrapolates from the data
/// that the node `asked` stores.
fn estimate(plan: &Plan, status: &Status, asked: NodeId) -> Option<(u64, u64)> {
    let (objects, bytes) = status.stored?;
    let ring = Ring::new(&plan.before);
    let all = ring.ranges().count() as f64;
    let held = ring.ranges().filter(|(_, list)| list.contains_primary(asked)).count() as f64 / all;
    let scaled = |amount: u64| (amount as f64 / held * plan.volume()).round() as u64;
    (held > 0.0).then(|| (scaled(objects), scaled(bytes)))
}

fn text(plan: &Plan, estimate: Option<(u64, u64)>) -> String {
    let mut moved = table(["from", "to", "ranges", "of the ring"]);
    for ((from, to), what) in &plan.moves {
        let ranges = what.ranges.to_string();
        moved.add_row(crate::cells([
            plan.name(*from),
            plan.name(*to),
            ranges,
            percent(what.share),
        ]));
    }
    let mut balance = table(["node", "owns before", "after"]);
    for (name, before, after) in balances(plan) {
        balance.add_row(crate::cells([name, owned(before), owned(after)]));
    }
    let about = match estimate {
        Some((objects, bytes)) => format!(", about {objects} objects with {bytes} bytes of values"),
        None => String::new(),
    };
    let changes: String = changes(&plan.before, &plan.after).into_iter().map(line).collect();
    let effects = match plan.resize {
        Some(resize) => resize_text(plan, resize, &about),
        None if plan.moves.is_empty() => format!("nothing moves\n{balance}"),
        None => format!("{moved}\n{} of all copies move{about}\n{balance}", percent(plan.share())),
    };
    format!("plan {0}\n{changes}{effects}\ncommit it with `dynamo admin commit {0}`\n", plan.hash)
}

/// Describes the effects of changing N, R or W: the data to transfer, and the fraction of all keys
/// that each node stores before and after.
fn resize_text(plan: &Plan, [old, new]: [Replication; 2], about: &str) -> String {
    let warning = if u16::from(new.r) + u16::from(new.w) > u16::from(new.n) {
        ""
    } else {
        "R + W is not above N, so a get can miss an acknowledged put\n"
    };
    let loads = [&plan.before, &plan.after].map(|layout| Ring::new(layout).load());
    let mut stores = table(["node", "stores before", "after"]);
    for node in BTreeSet::from_iter(loads.iter().flat_map(BTreeMap::keys)) {
        let shown = |load: &u128| percent(share(*load));
        let [before, after] = loads.each_ref().map(|all| all.get(node).map_or("-".into(), shown));
        stores.add_row(crate::cells([plan.name(*node), before, after]));
    }
    format!(
        "{new} instead of {old}\n{warning}every owner fetches its keys from all other owners{about}\n{stores}"
    )
}

fn line((before, after): Changed<'_>) -> String {
    let zone = |zone: &String| format!("zone {zone}");
    let facts = |member: &Member| {
        let zone = member.zone.as_ref().map_or("no zone".into(), zone);
        [member.address.clone(), format!("weight {}", member.weight), zone]
    };
    match (before, after) {
        (Some(old), Some(new)) => {
            let both = facts(old).into_iter().zip(facts(new)).filter(|(old, new)| old != new);
            let both: Vec<String> =
                both.map(|(old, new)| format!("{new} instead of {old}")).collect();
            format!("{} changes: {}\n", new.name, both.join(", "))
        }
        (None, Some(new)) => format!("{} joins: {}\n", new.name, facts(new).join(", ")),
        (Some(old), None) => format!("{} leaves\n", old.name),
        (None, None) => String::new(),
    }
}

type Owned = Option<(usize, f64)>;

/// Returns each member's name, and the part of the ring that it owns before and after the change.
fn balances(plan: &Plan) -> Vec<(String, Owned, Owned)> {
    let (before, after) = (ownership(&plan.before), ownership(&plan.after));
    let all: BTreeSet<NodeId> = before.keys().chain(after.keys()).copied().collect();
    let row = |node| (plan.name(node), before.get(&node).copied(), after.get(&node).copied());
    all.into_iter().map(row).collect()
}

pub(super) fn owned(owned: Owned) -> String {
    match owned {
        None => "-".into(),
        Some((0, share)) => percent(share),
        Some((partitions, share)) => format!("{partitions} ({})", percent(share)),
    }
}

fn as_json(plan: &Plan, estimate: Option<(u64, u64)>) -> Value {
    let of = |owned: Owned| {
        owned.map(|(partitions, share)| json!({ "partitions": partitions, "share": share }))
    };
    let changes = changes(&plan.before, &plan.after).into_iter().map(|(before, after)| {
        let name = before.or(after).map(|member| &member.name);
        json!({ "node": name, "before": before, "after": after })
    });
    let pair = |((from, to), what): (&(NodeId, NodeId), &Move)| {
        let (from, to) = (plan.name(*from), plan.name(*to));
        json!({ "from": from, "to": to, "ranges": what.ranges, "share": what.share })
    };
    let balance = balances(plan).into_iter().map(
        |(name, before, after)| json!({ "node": name, "before": of(before), "after": of(after) }),
    );
    let rings = [&plan.before, &plan.after].map(Ring::new);
    let traffic = traffic(&rings[0], &rings[1], plan.resize.is_some());
    let drops = traffic.drops.iter().map(|(node, what)| {
        json!({ "node": plan.name(*node), "ranges": what.ranges, "share": what.share })
    });
    let loads = rings.each_ref().map(Ring::load);
    let stores =
        BTreeSet::from_iter(loads.iter().flat_map(BTreeMap::keys)).into_iter().map(|node| {
            let [before, after] = loads.each_ref().map(|all| all.get(node).copied().map(share));
            json!({ "node": plan.name(*node), "before": before, "after": after })
        });
    json!({
        "plan": hex(&plan.hash.0),
        "changes": changes.collect::<Vec<_>>(),
        "replication": plan.resize.map(|[before, after]| json!({ "before": before, "after": after })),
        "moves": plan.moves.iter().map(pair).collect::<Vec<_>>(),
        "fetches": traffic.fetches.iter().map(pair).collect::<Vec<_>>(),
        "drops": drops.collect::<Vec<_>>(),
        "stores": stores.collect::<Vec<_>>(),
        "share": plan.share(),
        "objects": estimate.map(|(objects, _)| objects),
        "bytes": estimate.map(|(_, bytes)| bytes),
        "balance": balance.collect::<Vec<_>>(),
    })
}
