//! The read-only subcommands of `dynamo admin`.

use super::Admin;
use super::plan::{name_of, owned, waits_for};
use crate::hex;
use crate::operate::motion::ownership;
use crate::operate::percent;
use crate::{table, visible};
use anyhow::Result;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::LayoutHash;
use dynamo_protocol::ring::{Member, Ring};
use dynamo_transport::status::{Digests, Members, Status};
use serde_json::{Value, json};
use std::process::ExitCode;

impl Admin {
    pub(super) fn status(&self) -> Result<ExitCode> {
        let (status, members) = self.asked(Digests::Layout)?;
        crate::warn_of_zones(members.membership.members().flat_map(|member| &member.zone));
        let full = self.full_in_change(&members)?;
        if self.json {
            return self.print(&status_json(&status, &members, &full), "");
        }
        let mut rows = table(["node", "id", "address", "weight", "zone", "owns", "seems"]);
        let shares = ownership(members.membership.current());
        for member in members.membership.members() {
            rows.add_row(crate::cells([
                member.name.clone(),
                member.id.to_string(),
                member.address.clone(),
                member.weight.to_string(),
                member.zone.clone().unwrap_or("-".into()),
                owned(shares.get(&member.id).copied()),
                seems(&status, &members, member).into(),
            ]));
        }
        let membership = &members.membership;
        let hash = LayoutHash::of_layout(membership.current());
        let mut text =
            format!("layout {} {hash}, as {} sees it\n", membership.version(), members.me.name);
        let replication = status.replication(membership.current());
        text.extend(replication.map(|replication| format!("{replication}\n")));
        match membership.change() {
            Some(change) => {
                let mut next = LayoutHash::of_layout(&change.layout).to_string();
                let new = change.layout.replication().filter(|new| Some(*new) != replication);
                next.extend(new.map(|new| format!(" with {new}")));
                text += &format!("a change to {next} is {}\n", waits_for(&members));
                text.extend(super::room::advice(&full).map(|advice| advice + "\n"));
            }
            None => text += "no change is under way\n",
        }
        if !membership.has(members.me.id) {
            text += &format!("{} is not a member of it\n", members.me.name);
        }
        if !members.staged.is_empty() {
            let steps = members.staged.len();
            text += &format!("{steps} staged: see `dynamo admin plan`\n");
        }
        self.print(&Value::Null, &format!("{rows}\n{text}"))
    }

    pub(super) fn ping(&self) -> Result<ExitCode> {
        let members = self.members()?;
        let mut all = true;
        let mut rows = table(["node", "address", "answers", "layout"]);
        let mut list = Vec::new();
        for member in members.membership.members() {
            let (cluster, address) = self.locate(member)?;
            let ask = |address| self.sealing.examine(address, Digests::Nothing, self.timeout);
            let its = address.map_or(Ok(None), ask)?.and_then(|status| status.members);
            let answers = match &its {
                None => "no",
                Some(its) if its.me.id != member.id => "as another node",
                Some(its) if its.membership.cluster() != cluster => "from another cluster",
                Some(its) if its.membership.is_rival_of(&members.membership) => {
                    "from a rival layout"
                }
                Some(_) => "yes",
            };
            all &= answers == "yes";
            let version = its.map(|its| its.membership.version());
            let layout = version.map_or("-".into(), |version| version.to_string());
            let (name, address) = (
                &member.name,
                &address.map_or_else(|| member.address.clone(), |it| it.to_string()),
            );
            rows.add_row(crate::cells([name, address, answers, &layout]));
            let is_there = answers == "yes";
            list.push(json!({ "node": name, "address": address, "answers": is_there, "version": version }));
        }
        self.print(&json!({ "nodes": list }), &format!("{rows}\n"))?;
        Ok(if all { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }

    pub(super) fn ring(&self) -> Result<ExitCode> {
        let members = self.members()?;
        let layout = members.membership.current();
        let shares = ownership(layout);
        let total: f64 = layout.members().iter().map(|member| f64::from(member.weight)).sum();
        let (mut rows, mut list) = (table(["node", "weight", "owns", "fair share"]), Vec::new());
        for member in layout.members() {
            let share = shares.get(&member.id).copied();
            let fair = f64::from(member.weight) / total;
            let (name, weight) = (&member.name, member.weight);
            rows.add_row(crate::cells([
                name.clone(),
                weight.to_string(),
                owned(share),
                percent(fair),
            ]));
            let (partitions, share) = share.unwrap_or_default();
            list.push(json!({ "node": name, "weight": weight, "partitions": partitions, "share": share, "fair": fair }));
        }
        self.print(&json!({ "nodes": list }), &format!("{rows}\n"))
    }

    /// Prints the owners and the fallbacks of each of `keys`.
    pub(super) fn owners(&self, keys: &[String]) -> Result<ExitCode> {
        let members = self.members()?;
        let ring = Ring::new(members.membership.current());
        let (mut rows, mut list) = (table(["key", "owners", "fallbacks"]), Vec::new());
        for key in keys {
            let found = ring.preference_list(&Key::from(key.as_str()));
            let name = |node: NodeId| members.name_of(node);
            let owners: Vec<String> = found.primaries().iter().copied().map(name).collect();
            let fallbacks: Vec<String> = found.fallbacks().map(name).collect();
            rows.add_row(crate::cells([visible(key), owners.join(" "), fallbacks.join(" ")]));
            list.push(json!({ "key": key, "owners": owners, "fallbacks": fallbacks }));
        }
        self.print(&json!({ "keys": list }), &format!("{rows}\n"))
    }

    pub(super) fn transfers(&self) -> Result<ExitCode> {
        let members = self.members()?;
        let (mut rows, mut list) = (table(["node", "state", "fetched from"]), Vec::new());
        let mut code = ExitCode::SUCCESS;
        for (member, status) in self.everybody(&members)? {
            let its = status.and_then(|status| status.members);
            let (state, merged) = match &its {
                None => {
                    code = ExitCode::FAILURE;
                    ("no answer", None)
                }
                Some(its) if its.merged.is_some() => ("fetching data", its.merged.clone()),
                Some(its) if !its.has_done => ("moving hints", None),
                Some(its) if its.is_settling => ("removing moved data", None),
                Some(_) => ("done", None),
            };
            let merged: Vec<String> =
                merged.into_iter().flatten().map(|node| members.name_of(node)).collect();
            rows.add_row(crate::cells([member.name.clone(), state.into(), merged.join(" ")]));
            list.push(
                json!({ "node": member.name, "state": state.replace(' ', "-"), "merged": merged }),
            );
        }
        self.print(&json!({ "nodes": list }), &format!("{rows}\n"))?;
        Ok(code)
    }

    pub(super) fn hints(&self) -> Result<ExitCode> {
        let members = self.members()?;
        let (mut rows, mut list) = (table(["kept by", "for", "hints"]), Vec::new());
        let mut code = ExitCode::SUCCESS;
        for (member, status) in self.everybody(&members)? {
            let Some(its) = status.and_then(|status| status.members) else {
                rows.add_row(crate::cells([&member.name, "no answer", ""]));
                list.push(json!({ "node": member.name, "answers": false }));
                code = ExitCode::FAILURE;
                continue;
            };
            for (home, count) in &its.hints {
                let home = members.name_of(*home);
                rows.add_row(crate::cells([&member.name, &home, &count.to_string()]));
                list.push(json!({ "node": member.name, "for": home, "hints": count }));
            }
        }
        let text = if list.is_empty() { "no hints\n".into() } else { format!("{rows}\n") };
        self.print(&json!({ "hints": list }), &text)?;
        Ok(code)
    }
}

/// Returns the members that the running layout change does not wait for, because they were declared
/// down. The list is empty if the change is *contested*: it has replaced a concurrent change that
/// already moved data, and so must wait for every member.
fn skipped(members: &Members) -> Vec<NodeId> {
    members.membership.down().into_iter().filter(|_| !members.membership.is_contested()).collect()
}

/// Returns a short label for the state of `member`, according to the node that sent `status`.
fn seems(status: &Status, members: &Members, member: &Member) -> &'static str {
    match member.id {
        id if skipped(members).contains(&id) => "declared down",
        id if members.awaited.contains(&id) && !members.membership.current().has(id) => "to join",
        id if id == members.me.id => "up (asked)",
        id if status.suspects.contains(&id) => "suspect",
        _ => "not suspected",
    }
}

fn status_json(status: &Status, members: &Members, full: &[String]) -> Value {
    let membership = &members.membership;
    let names = |nodes: &mut dyn Iterator<Item = &NodeId>| -> Vec<String> {
        nodes.map(|node| members.name_of(*node)).collect()
    };
    let shares = ownership(membership.current());
    let member = |member: &Member| {
        let (partitions, share) = shares.get(&member.id).copied().unwrap_or_default();
        let mut object = json!(member);
        object["partitions"] = partitions.into();
        object["share"] = share.into();
        object["seems"] = seems(status, members, member).into();
        object
    };
    let change = membership.change().map(|change| {
        json!({
            "layout": hex(&LayoutHash::of_layout(&change.layout).0),
            "replication": status.replication(&change.layout),
            "stage": name_of(change.stage),
            "down": names(&mut skipped(members).iter()),
            "contested": membership.is_contested(),
            "disk-full": full,
            "awaited": names(&mut members.awaited.iter()),
        })
    });
    json!({
        "node": members.me.name,
        "is-member": membership.current().has(members.me.id),
        "version": membership.version(),
        "layout": hex(&LayoutHash::of_layout(membership.current()).0),
        "replication": status.replication(membership.current()),
        "members": membership.members().map(member).collect::<Vec<_>>(),
        "change": change,
        "staged": members.staged.len(),
    })
}
