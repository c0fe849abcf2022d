//! Draws the parts of a diagram that help to read a long run: the frame around a cycle, collapsed
//! rows, operators' commands, the highlight on the step that causes the violation, and the legend.

use super::labels::Rank;
use super::names::order_name;
use super::{MARGIN, Picture};
use crate::trace::layouts::STAGES;
use crate::trace::{Row, Step, Trace};
use dynamo_protocol::ids::NodeId;

impl Picture<'_> {
    /// If the run ends in a cycle that repeats for ever, draws a frame around the cycle's steps.
    pub(super) fn cycle(&mut self) {
        let Some((stem, words)) = self.trace.cycle_mark() else { return };
        let top = self.rows[stem] - self.sizes.rise;
        let (width, height) = (self.width - MARGIN, self.end_y() - top - self.sizes.gap / 2.0);
        self.add(&format!(
            "<rect class=\"cycle\" x=\"{:.1}\" y=\"{top:.1}\" width=\"{width:.1}\" height=\"{height:.1}\" \
             rx=\"8\" fill=\"none\" stroke=\"#c01c28\" stroke-dasharray=\"6 4\"/>",
            MARGIN / 2.0
        ));
        self.label(Rank::Framed, "word wrong", (MARGIN, top - 3.0), "start", &words);
    }

    /// Draws a row that stands for several steps of the setup or of gossip, as a labelled band
    /// across all nodes.
    pub(super) fn fold(&mut self, row: &Row) {
        let (first, last) =
            (self.node(NodeId(0)), self.node(NodeId(self.trace.nodes() as u64 - 1)));
        let is_setup = row.steps.start < self.trace.model.setup().len();
        let word = if is_setup { "setup" } else { "gossip" };
        self.framed(
            "client fold",
            ((first + last) / 2.0, self.rows[row.steps.start]),
            last - first + 50.0,
            word,
        );
    }

    /// Draws an operator's command on the lifeline of its node.
    pub(super) fn command(&mut self, node: NodeId, step: &Step, y: f64) {
        let name = self.trace.order_in(step).map(order_name).unwrap_or_default();
        self.framed("clock", (self.node(node), y), self.label_width(&name) + 12.0, &name);
    }

    fn framed(&mut self, class: &str, (x, y): (f64, f64), width: f64, text: &str) {
        let (left, top) = (x - width / 2.0, y - 9.0);
        self.add(&format!(
            "<rect class=\"{class}\" x=\"{left:.1}\" y=\"{top:.1}\" width=\"{width:.1}\" height=\"18\" rx=\"9\"/>"
        ));
        self.label(Rank::Framed, "word", (x, y + 4.0), "middle", text);
    }

    pub(super) fn deciding_row(&mut self) {
        let Some((step, _)) = self.trace.marked_steps().next() else { return };
        let (top, height) =
            (self.rows[step] - self.sizes.line, self.rows[step + 1] - self.rows[step]);
        self.add(&format!(
            "<rect class=\"decides\" y=\"{top:.1}\" width=\"100%\" height=\"{height:.1}\" fill=\"#c01c28\" opacity=\".1\"/>"
        ));
    }
}

/// Returns the legend below a diagram: the cluster's settings, and the stages of a layout change.
/// It is empty unless the scenario has a layout change or an injected bug.
pub(super) fn legend(trace: &Trace) -> Vec<String> {
    let cluster = &trace.model.scenario().cluster;
    let bugs = cluster
        .policy
        .unsafe_choices()
        .map(|(key, choice)| format!(", injected bug {key} = {choice}"));
    let (bugs, has_changes) = (String::from_iter(bugs), !trace.model.operators().is_empty());
    let settings = format!("N={} R={} W={}{bugs}", cluster.n, cluster.r, cluster.w);
    let lines =
        [(has_changes || !bugs.is_empty(), settings), (has_changes, format!("stages: {STAGES}"))];
    lines.into_iter().filter_map(|(is_shown, line)| is_shown.then_some(line)).collect()
}
