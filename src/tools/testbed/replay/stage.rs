//! Replays a trace of the model on another cluster: the simulator, or real processes.
//!
//! The model decides which input each node gets. A message can be delivered only if a node of the
//! replaying cluster has really sent it. After each step, the messages sent, the answers to clients
//! and the state digests of all nodes must equal those of the model.

use anyhow::{Context as _, Result, bail, ensure};
use dynamo_models::cluster_model::{Action, State};
use dynamo_models::scenario::Batches;
use dynamo_models::trace::Trace;
use dynamo_protocol::door::{Ambient, Effect, Effects, Input};
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{Answer, Message};
use dynamo_simulator::stepped::Stepped;

#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    Message { from: NodeId, to: NodeId, view: View, message: Message },
    Answer(RequestId, Answer),
}

/// A cluster on which a trace can be replayed, one step at a time.
pub trait Cluster {
    /// Gives `input` to a node. If the input is a message, it is delivered over this cluster's
    /// network.
    fn handle(&mut self, node: NodeId, input: Input) -> Result<()>;

    /// Crashes a node. `before` and `after` are the model's states around the crash. Afterwards the
    /// node's disk must have the same content as in `after`.
    fn crash(&mut self, node: NodeId, before: &State, after: &State) -> Result<()>;

    /// Syncs a node's buffered writes to its disk.
    fn flush(&mut self, node: NodeId) -> Result<()>;

    /// Makes the disk of a running node full, or frees space again.
    fn fill(&mut self, node: NodeId, _is_full: bool) -> Result<()> {
        bail!("this cluster cannot fill the disk of {node}")
    }

    /// Returns the next message or answer that a node has sent, or `None` if there is none. If
    /// `waits` is true, waits for one before giving up.
    fn output(&mut self, waits: bool) -> Result<Option<Output>>;

    /// Returns a hash of the node's state. While the node is down, the hash covers only its disk.
    fn digest(&mut self, node: NodeId) -> Result<[u8; 32]>;
}

/// Starts the nodes of `cluster`, and runs the steps of `trace` on them. Calls `watch` after each
/// step that matches the model. An error describes the first difference, and names its step.
pub fn follow(
    trace: &Trace,
    cluster: &mut dyn Cluster,
    watch: &mut dyn FnMut(usize),
) -> Result<()> {
    ensure!(
        trace.model.scenario().batches == Batches::Shipped,
        "only the core can replay a scenario with `batches = \"small\"`: real nodes have other sizes"
    );
    found(trace, cluster).context("the founding")?;
    let mut sent = Vec::new();
    for (index, step) in trace.steps.iter().enumerate() {
        let name = || format!("step {}, `{}`", index + 1, step.text);
        take(trace, index, cluster, &mut sent).with_context(name)?;
        for (node, expected) in (0..).map(NodeId).zip(&step.digests) {
            let is_equal = cluster.digest(node).with_context(name)? == *expected;
            ensure!(is_equal, "{}: the state of {node} differs from the model's", name());
        }
        watch(index + 1);
    }
    Ok(())
}

/// Starts all nodes for the first time, and applies the scenario's initial writes (its `past`).
fn found(trace: &Trace, cluster: &mut dyn Cluster) -> Result<()> {
    for (node, input) in trace.model.founding() {
        cluster.handle(node, input)?;
        while cluster.output(false)?.is_some() {}
    }
    let scenario = trace.model.scenario();
    if scenario.faults.restored_disks || !scenario.past.is_empty() {
        // Flush, so that no crash undoes the scenario's initial writes. If the scenario restores
        // disks, the flushed state is also the backup that a crash restores.
        (0..trace.nodes() as u64).map(NodeId).try_for_each(|node| cluster.flush(node))?;
    }
    if scenario.faults.disk_check {
        (0..trace.nodes() as u64).map(NodeId).try_for_each(|node| back_up(cluster, node))?;
    }
    Ok(())
}

/// Backs up a node's disk. Then increments the node's rollback counter and delivers the new value
/// to its neighbours, so that a restore of this backup can be detected.
fn back_up(cluster: &mut dyn Cluster, node: NodeId) -> Result<()> {
    cluster.flush(node)?;
    cluster.handle(node, Input::Mark)?;
    while let Some(Output::Message { from, to, view, message }) = cluster.output(false)? {
        cluster.handle(to, Input::Peer { from, view, message, ambient: Ambient::default() })?;
    }
    Ok(())
}

/// Runs step `index` of the trace on `cluster`, and compares the outputs with the model's. `sent`
/// collects all outputs so far. A step may deliver a message only if it is in `sent`.
fn take(
    trace: &Trace,
    index: usize,
    cluster: &mut dyn Cluster,
    sent: &mut Vec<Output>,
) -> Result<()> {
    let (before, step) = (trace.before(index), &trace.steps[index]);
    if let Some(panic) = trace.model.panic_in(before, &step.action) {
        bail!("only the model can replay this step: the variant panics {panic}");
    }
    match &step.action {
        Action::Crash(node) | Action::LoseDisk(node) | Action::Wipe(node) => {
            return cluster.crash(*node, before, &step.after);
        }
        Action::ShutDown(node) => {
            cluster.flush(*node)?;
            cluster.handle(*node, Input::Stop)?;
            cluster.flush(*node)?;
            return cluster.crash(*node, before, &step.after);
        }
        Action::ExpireTombstones(_) | Action::ExpireHint { .. } => {
            bail!("only the model can replay this step: nothing expires on real nodes")
        }
        Action::Flush(node) => cluster.flush(*node)?,
        Action::Fill(node) => return cluster.fill(*node, true),
        Action::MakeRoom(node) => return cluster.fill(*node, false),
        _ => {}
    }
    for (node, input) in trace.model.inputs(before, &step.action) {
        if let Input::Peer { from, view, message, .. } = &input {
            let (from, to, view) = (*from, node, *view);
            let message = Output::Message { from, to, view, message: message.clone() };
            ensure!(sent.contains(&message), "{from} has not sent this message");
        }
        cluster.handle(node, input)?;
    }
    // The messages and answers that the model's node sends in this step.
    let mut expected = Vec::new();
    let mut watch = |from: NodeId, effects: &Effects| {
        expected.extend(effects.0.iter().cloned().filter_map(|effect| match effect {
            Effect::Send { to, view, message } => Some(Output::Message { from, to, view, message }),
            Effect::Reply { id, answer } => Some(Output::Answer(id, answer)),
            _ => None,
        }));
    };
    trace.model.explain(before, &step.action, &mut watch);
    while !expected.is_empty() {
        let Some(output) = cluster.output(true)? else {
            bail!("the model's node {}, and this one does not", expected[0].does());
        };
        let index = expected.iter().position(|other| *other == output);
        let index =
            index.with_context(|| format!("the node {}; the model's does not", output.does()))?;
        sent.push(expected.swap_remove(index));
    }
    match cluster.output(false)? {
        Some(output) => bail!("the node {}; the model's does not", output.does()),
        None => Ok(()),
    }
}

impl Output {
    /// Describes this output as a phrase for an error message, such as `sends n1 ...`.
    fn does(&self) -> String {
        match self {
            Output::Message { to, message, .. } => format!("sends {to} {message}"),
            Output::Answer(id, answer) => format!("answers {id}: {answer}"),
        }
    }
}

impl Cluster for Stepped {
    fn handle(&mut self, node: NodeId, input: Input) -> Result<()> {
        Stepped::handle(self, node, input)
    }

    fn crash(&mut self, node: NodeId, _before: &State, after: &State) -> Result<()> {
        use dynamo_protocol::store::Store as _;
        Stepped::crash(self, node, after.host(node).disk().next(None).is_none());
        Ok(())
    }

    fn flush(&mut self, node: NodeId) -> Result<()> {
        Stepped::flush(self, node);
        Ok(())
    }

    fn fill(&mut self, node: NodeId, is_full: bool) -> Result<()> {
        Stepped::fill(self, node, is_full);
        Ok(())
    }

    fn output(&mut self, _waits: bool) -> Result<Option<Output>> {
        let message = |(from, to, view, message)| Output::Message { from, to, view, message };
        let answer = |(id, answer)| Output::Answer(id, answer);
        Ok(self.messages.pop_front().map(message).or_else(|| self.answers.pop_front().map(answer)))
    }

    fn digest(&mut self, node: NodeId) -> Result<[u8; 32]> {
        Ok(Stepped::digest(self, node))
    }
}
