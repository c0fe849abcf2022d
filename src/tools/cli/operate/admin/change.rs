//! The `dynamo admin` subcommands that stage a layout change, or control a change in progress.

use super::{Admin, find, member_called};
use crate::operate::connect::host;
use anyhow::{Context, Result, bail};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Command, Step, plan};
use dynamo_protocol::ring::{Layout, Member};
use dynamo_transport::status::{Digests, Members};
use dynamo_udp::client::names::Host;
use serde_json::json;
use std::net::SocketAddr;
use std::process::ExitCode;

#[derive(clap::Args)]
pub(super) struct JoinArgs {
    /// The new node's name
    name: String,
    /// The new node's address
    #[arg(value_parser = host)]
    address: Host,
    /// The new node's id. Needed if the node is not running yet [default: the id of the node at
    /// that address]
    #[arg(long)]
    id: Option<u64>,
    /// The new node's weight, relative to the other members [default: the weight in its
    /// configuration, or 1]
    #[arg(long)]
    weight: Option<u32>,
    /// The new node's zone, a group of nodes that may fail together [default: the zone in its
    /// configuration]
    #[arg(long)]
    zone: Option<String>,
}

#[derive(clap::Args)]
pub(super) struct ReplaceArgs {
    /// The member to be replaced
    old: String,
    #[command(flatten)]
    new: JoinArgs,
}

impl Admin {
    pub(super) fn replace(&self, args: ReplaceArgs) -> Result<ExitCode> {
        let old = self.planned(&args.old)?;
        let new = self.newcomer(args.new)?;
        if new.id == old {
            bail!("{} cannot replace itself; name another node", args.old);
        }
        self.stage(Step::Replace { old, new })
    }

    pub(super) fn address(&self, name: &str, host: &Host) -> Result<ExitCode> {
        let members = self.members()?;
        let (known, planned) = (&members.membership, planned_layout(&members));
        // Check whether `name` is a node that is joining in the running layout change. The staged
        // plan starts from the current layout, so it does not contain such a node, and the lookup
        // in the plan would fail.
        let joiner = known.members().find(|it| it.name == name && !known.current().has(it.id));
        let joiner = joiner.filter(|it| !planned.as_ref().is_ok_and(|plan| plan.has(it.id)));
        let node = match joiner {
            Some(joiner) => joiner.id,
            None => find(planned?.members().iter(), name)?.id,
        };
        let (address, there) = self.seek(name, host, &members)?;
        let step = Step::Address { node, address: address.to_string() };
        match there {
            None => bail!("no node answers at {address}; start {name} there first"),
            Some(there) if there.me.id != node => {
                let its = there.me.name;
                bail!("the node at {address} is {its}, not {name}; correct one of them")
            }
            Some(_) if joiner.is_some() => {
                self.tell(&Command::Stage(step))?;
                let text = format!(
                    "{} looks for {name} there until it restarts; tell the other members too, and when \
                     the change has ended, repeat this command and run `dynamo admin commit`",
                    members.me.name
                );
                self.done(&text, "noted")
            }
            Some(_) => self.stage(step),
        }
    }

    pub(super) fn clear(&self) -> Result<ExitCode> {
        if self.members()?.staged.is_empty() {
            return self.done("nothing is staged", "nothing-staged");
        }
        self.tell(&Command::Clear)?;
        self.done("the plan is dropped", "cleared")
    }

    pub(super) fn abort(&self, force: bool) -> Result<ExitCode> {
        let members = self.members()?;
        for member in members.membership.current().members() {
            if !force && self.examine_member(member)?.is_none() {
                bail!(
                    "{} does not answer, and a withdrawal waits for every present member, even for one \
                     declared down; bring it back first, with an empty disk if need be, or add --force",
                    member.name
                );
            }
        }
        self.tell(&Command::Abort)?;
        let text = "the change is withdrawn as soon as every member has heard so; the plan is still \
                    staged where it was committed, `dynamo admin clear` drops it";
        self.done(text, "aborted")
    }

    pub(super) fn down(&self, name: &str, force: bool) -> Result<ExitCode> {
        let members = self.members()?;
        let member = member_called(&members, name)?;
        if !force && members.membership.change().is_some() {
            if self.examine_member(member)?.is_some()
                && let (_, Some(address)) = self.locate(member)?
            {
                bail!("{name} answers at {address}; to declare it down anyway, add --force");
            }
            self.check_no_refill(&members, member)?;
        }
        self.tell(&Command::Down(member.id))?;
        let text = format!(
            "the change does not wait for {name} any more; that costs as much as a lost disk until \
             `dynamo status` says that the cluster is whole"
        );
        self.done(&text, "down")
    }

    /// Fails if it is unsafe to declare the member `down` down, because another member is refilling
    /// a lost disk (fetching its data again). That refill would finish without the copies on
    /// `down`, which may be the only ones left.
    ///
    /// There is one exception: all other members are refilling, and the operator has confirmed with
    /// `dynamo admin up` that no member with intact data can come back.
    fn check_no_refill(&self, members: &Members, down: &Member) -> Result<()> {
        let (known, name) = (&members.membership, &down.name);
        let others = known.current().members().iter();
        let (mut refilling, mut all_refill, mut is_vouched) = (None, true, false);
        for other in others.filter(|it| it.id != down.id && !known.down().contains(&it.id)) {
            let status = self.examine_member(other)?.unwrap_or_default();
            refilling = refilling.or(status.refills_all().then_some(&other.name));
            all_refill &= status.refills_all();
            is_vouched |= status.is_vouched();
        }
        match refilling.filter(|_| !(all_refill && is_vouched)) {
            Some(other) => bail!(
                "unsafe: {other} refills its disk, and {name} may have the last copy of acknowledged \
                 writes; bring {name} back, or add --force to go on without those writes"
            ),
            None => Ok(()),
        }
    }

    pub(super) fn up(&self, name: &str) -> Result<ExitCode> {
        let (status, members) = self.asked(Digests::Nothing)?;
        self.tell(&Command::Up(member_called(&members, name)?.id))?;
        if status.is_unconfirmed() {
            let text = format!(
                "{name} serves on the layout that it has; its copies count for gets once each missing \
                 member is back, on an empty disk if need be, or is replaced"
            );
            return self.done(&text, "up");
        }
        self.done(&format!("the change waits for {name} again"), "up")
    }

    pub(super) fn stage(&self, step: Step) -> Result<ExitCode> {
        self.tell(&Command::Stage(step))?;
        if let Ok(layout) = self.members().and_then(|members| planned_layout(&members)) {
            crate::warn_of_zones(layout.members().iter().flat_map(|member| &member.zone));
        }
        self.done("staged; look with `dynamo admin plan`, then `dynamo admin commit`", "staged")
    }

    fn done(&self, text: &str, result: &str) -> Result<ExitCode> {
        self.print(&json!({ "result": result }), &format!("{text}\n"))
    }

    /// The id of the member called `name` in the planned layout.
    pub(super) fn planned(&self, name: &str) -> Result<NodeId> {
        let layout = planned_layout(&self.members()?)?;
        find(layout.members().iter(), name).map(|member| member.id)
    }

    /// Builds the description of a joining node. Asks that node for any values that the arguments
    /// omit.
    pub(super) fn newcomer(&self, args: JoinArgs) -> Result<Member> {
        let JoinArgs { name, address, id, weight, zone } = args;
        let members = self.members()?;
        let is_called = |member: &Member| member.name == name;
        if members.membership.members().any(is_called) {
            bail!("{name} is a member already; see `dynamo admin status`");
        }
        if planned_layout(&members)?.members().iter().any(is_called) {
            bail!("{name} is staged already; see `dynamo admin plan`");
        }
        let (address, there) = self.seek(&name, &address, &members)?;
        if there.as_ref().is_some_and(|there| !there.hints.is_empty()) {
            bail!(
                "{name} keeps hints from its time as a member; wait until it has handed them off, or, if \
                 reap was ever on, start it on an empty data folder"
            );
        }
        let there = there.map(|there| there.me);
        match (&there, id) {
            (None, None) => {
                bail!("no node answers at {address}; start {name} there, or give its --id")
            }
            (Some(there), _) if there.name != name => bail!(
                "the node at {address} is called {}, not {name}; correct one of them",
                there.name
            ),
            (Some(there), Some(id)) if there.id != NodeId(id) => {
                let its = there.id.0;
                bail!("the node at {address} has the id {its}, not {id}; leave --id out")
            }
            _ => {}
        }
        let id = id.map(NodeId).or(there.as_ref().map(|there| there.id));
        let default_weight = there.as_ref().map_or(1, |there| there.weight);
        Ok(Member {
            id: id.context("the node has no id")?,
            name,
            weight: weight.unwrap_or(default_weight),
            zone: zone.or(there.and_then(|there| there.zone)),
            address: address.to_string(),
        })
    }

    /// Looks for the node called `name` at each address of `host`, and returns its address and what
    /// it reports. If only a different node answers, returns that node's address and report. If no
    /// node answers, returns the first address and `None`. Fails if the node that would be returned
    /// belongs to another cluster.
    fn seek(
        &self,
        name: &str,
        host: &Host,
        ours: &Members,
    ) -> Result<(SocketAddr, Option<Members>)> {
        let is_ours = |it: &Members| it.membership.cluster() == ours.membership.cluster();
        let (addresses, mut other) = (host.addresses()?, None);
        for &address in &addresses {
            match self.who_is_at(address)? {
                Some(it) if is_ours(&it) && it.me.name == name => return Ok((address, Some(it))),
                there => other = other.or(there.map(|it| (address, it))),
            }
        }
        match other {
            None => Ok((addresses[0], None)),
            Some((address, there)) if is_ours(&there) => Ok((address, Some(there))),
            Some((address, _)) => bail!(
                "the node at {address} is of another cluster than {}: [cluster] and [[nodes]] must \
                 be the same in their files, but for addresses",
                ours.me.name
            ),
        }
    }

    /// Asks the node at `address` for its identity and the membership that it knows. Returns `None`
    /// if no node answers.
    fn who_is_at(&self, address: SocketAddr) -> Result<Option<Members>> {
        let Some(status) = self.sealing.examine(address, Digests::Nothing, self.timeout)? else {
            return Ok(None);
        };
        let members = status.members.context("the node there has no layout")?;
        Ok(Some(*members))
    }
}

/// The current layout with all staged steps applied.
pub(super) fn planned_layout(members: &Members) -> Result<Layout> {
    plan(members.membership.current(), &members.staged)
        .context("the plan cannot be met; drop it with `dynamo admin clear`")
}
