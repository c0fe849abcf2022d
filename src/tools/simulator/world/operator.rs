//! A simulated operator, who changes the members and the quorums as `dynamo admin` does.

use crate::base::queue::Time;
use crate::base::random::{exponential, pick};
use crate::file::changes::Changes;
use crate::file::setup::Property;
use crate::world::procedures::Runbook;
use crate::world::{Happening, World};
use dynamo_protocol::door::Input;
use dynamo_protocol::membership::{Command, CommandError, LayoutHash, Membership, Step, plan};
use dynamo_protocol::ring::{Member, Replication};

/// Interval between two actions of the simulated operator, in milliseconds.
const LOOK_EVERY_MS: f64 = 100.0;

/// The time limit for growing the cluster from its founding members to its full size, in
/// milliseconds.
const GROWTH_MS: f64 = 600_000.0;

pub(crate) struct Operator {
    pub(crate) changes: Changes,
    pub(crate) runbook: Runbook,
    /// When the operator committed the last change.
    last: Time,
    /// When the next change is due.
    next: Time,
}

impl Operator {
    pub(crate) fn new(changes: Changes) -> Operator {
        let (runbook, last, next) = Default::default();
        Operator { changes, runbook, last, next }
    }
}

impl World {
    /// Performs the initial layout changes, which take the cluster from its founding members to the
    /// members and the N, R and W of the setup. Then schedules the first random change.
    pub(crate) fn grow(&mut self) {
        let members = self.setup.nodes - self.operator.changes.spares;
        let joiners = self.layouts.latest.current().members().len() as u32..members;
        let mut steps: Vec<_> = joiners.map(|node| Step::Join(self.joiner(node))).collect();
        let wanted = Replication::of(&self.setup.cluster);
        if wanted != Replication::of(self.files.config.settings()) {
            steps.push(Step::Replication(wanted));
        }
        let end = self.now.after_ms(GROWTH_MS);
        for steps in steps.chunks(dynamo_protocol::limits::MAX_STAGED) {
            while self.hosts[0].is_busy && self.step(end) {}
            let (before, told) = (self.layouts.latest.version(), self.commit(0, steps));
            while self.layouts.latest.version() == before || !self.is_settled() {
                if told.is_err() || !self.step(end) {
                    let why = told.map_or_else(|it| it.to_string(), |()| self.disagreement());
                    let what = format!("the cluster does not grow from its founders: {why}");
                    return self.judge.wrong(Property::Converges, self.now, what);
                }
            }
        }
        if self.operator.changes.every_ms.is_some() {
            self.plan_change();
            self.queue.push(self.now, Happening::Operate);
        }
    }

    pub(crate) fn plan_change(&mut self) {
        let mean = self.operator.changes.every_ms.unwrap_or_default() as f64;
        self.operator.last = self.now;
        self.operator.next = self.now.after_ms(exponential(mean, &mut self.random.changes));
    }

    /// Performs the operator's next action at a random node: continues a procedure, helps a layout
    /// change to finish, or starts something new. The operator relies on that node's view of the
    /// membership. The view can be outdated, so two changes can compete.
    pub(crate) fn operate(&mut self) {
        self.queue.push(self.now.after_ms(LOOK_EVERY_MS), Happening::Operate);
        self.wipe_refused_disks();
        if self.has_ended && self.operator.runbook.is_done() {
            self.correct_stale_files();
            return self.stop_stranded();
        }
        let contact = pick(&mut self.random.changes, self.hosts.len()) as u32;
        if self.hosts.iter().all(|host| host.is_stopped) {
            // The operator's current procedure has stopped all nodes, so `contact` cannot answer.
            // Continue the procedure anyway, because its next tasks need no running node.
            return self.follow_runbook(contact);
        }
        let host = &self.hosts[contact as usize];
        let answers = host.is_up() && !host.is_busy && !host.node().is_verifying();
        let Some(known) = host.node().membership().filter(|_| answers).cloned() else { return };
        if !self.operator.runbook.is_done() {
            self.follow_runbook(contact);
        } else if known.change().is_some() {
            self.declare_down(contact);
        } else if self.now >= self.operator.next
            && !self.opens_runbook()
            && let Some((counter, step)) = self.draw_step(&known)
            && self.commit(contact, &[step]).is_ok()
        {
            self.counters.count(counter);
            self.plan_change();
        }
    }

    fn declare_down(&mut self, contact: u32) {
        let Operator { changes, last, .. } = &self.operator;
        let is_late = changes.down_after_ms.is_some_and(|ms| self.now >= last.after_ms(ms as f64));
        let node = self.hosts[contact as usize].node();
        let is_allowed = |command: &Command| is_late && node.check_command(command).is_ok();
        let command = node.suspects().map(Command::Down).find(is_allowed);
        if let Some(command) = command {
            self.counters.count("declared-down");
            self.order(contact, [Input::Operator(command)]);
        }
    }

    /// Returns the running nodes that are ready to join: non-members that have no hints and no
    /// cleanup left from an earlier membership.
    pub(crate) fn spares(&self) -> Vec<u32> {
        let is_spare = |node: &u32| {
            let (host, node) = (&self.hosts[*node as usize], self.hosts[*node as usize].node());
            host.is_up() && !node.is_member() && !node.is_settling() && node.hints() == 0
        };
        (0..self.setup.nodes).filter(is_spare).collect()
    }

    /// Draws a random layout change, and returns it with the name of the counter for its kind.
    /// Returns `None` if the drawn kind is impossible, such as a join without a spare node.
    pub(crate) fn draw_step(&mut self, known: &Membership) -> Option<(&'static str, Step)> {
        let spares = self.spares();
        let mut draw = |count: usize| pick(&mut self.random.changes, count.max(1));
        let (members, all) = (known.current().members(), &self.operator.changes.replications);
        let (old, new) = (members[draw(members.len())].id, spares.get(draw(spares.len())));
        Some(match draw(4) {
            0 => ("joins", Step::Join(self.joiner(*new?))),
            1 => ("leaves", Step::Leave(old)),
            2 => ("replacements", Step::Replace { old, new: self.joiner(*new?) }),
            _ => ("replications", Step::Replication(*all.get(draw(all.len()))?)),
        })
    }

    pub(crate) fn joiner(&self, node: u32) -> Member {
        let address = self.address_of(node).to_string();
        Member { address, ..self.setup.member(node) }
    }

    /// Stages `steps` at the node `contact` and commits them. All commands run in one event-loop
    /// iteration of that node, so nothing can happen between them.
    pub(crate) fn commit(&mut self, contact: u32, steps: &[Step]) -> Result<(), CommandError> {
        let node = self.hosts[contact as usize].node();
        node.check_command(&Command::Clear)?;
        let current = node.membership().ok_or(CommandError::NoLayout)?.current();
        let layout = plan(current, steps)?;
        if layout == *current {
            return Err(CommandError::NothingStaged);
        }
        let mut commands = vec![Command::Clear];
        commands.extend(steps.iter().cloned().map(Command::Stage));
        commands.push(Command::Commit(LayoutHash::of_layout(&layout)));
        self.order(contact, commands.into_iter().map(Input::Operator));
        Ok(())
    }

    /// Updates the simulator's record of the latest membership, if `node` knows a newer one. When
    /// that completes a layout change, counts the change and remembers the previous members.
    pub(crate) fn follow_layout(&mut self, node: u32) {
        let Some(known) = self.hosts[node as usize].node().membership() else { return };
        if let Some(before) = self.layouts.follow(known)
            && known.version() > before.version()
        {
            self.counters.count("changes-ended");
            let members = before.current().members().iter();
            self.operator.runbook.veterans.extend(members.map(|member| member.id.0 as u32));
        }
    }

    /// Whether all layout changes have ended. That is so if the members know the latest layout, all
    /// other nodes know that they are not members, and no node is still cleaning up its old copies.
    pub(crate) fn is_settled(&self) -> bool {
        self.unsettled().next().is_none()
    }

    pub(crate) fn unsettled(&self) -> impl Iterator<Item = String> + '_ {
        self.hosts.iter().filter(|host| !host.is_stopped).map(|host| host.node()).filter_map(
            |node| {
                let known = node.membership()?;
                let knows = if self.layouts.latest.has(node.id()) {
                    known.version() == self.layouts.latest.version()
                        && known.current() == self.layouts.latest.current()
                        && known.change().is_none()
                        && !node.is_unconfirmed()
                } else {
                    !node.is_member()
                };
                (!knows || node.is_settling())
                    .then(|| format!("{} is in {known}", self.setup.name(node.id().0 as u32)))
            },
        )
    }
}
