//! Progress bars on standard error, if that is a terminal. They are erased when they are dropped.

use crate::verify::is_interrupted;
use dynamo_models::cluster_model::numbers::grouped;
use dynamo_models::search::Progress;
use indicatif::{HumanBytes, MultiProgress, ProgressBar, ProgressDrawTarget, ProgressStyle};

/// The progress bars of a command: one for the total, and one for each running search.
pub(crate) struct Meters {
    lines: MultiProgress,
    total: ProgressBar,
}

pub(crate) struct Meter<'a> {
    total: &'a ProgressBar,
    line: ProgressBar,
}

impl Meters {
    pub(crate) fn new(searches: usize) -> Meters {
        let lines = MultiProgress::new();
        let total =
            ProgressBar::new(searches as u64).with_style(style("{pos} of {len}  {elapsed}"));
        Meters { total: lines.add(total), lines }
    }

    /// Creates progress bars that are never drawn.
    pub(crate) fn none() -> Meters {
        let lines = MultiProgress::with_draw_target(ProgressDrawTarget::hidden());
        Meters { total: ProgressBar::hidden(), lines }
    }

    /// Hides the progress bars while `print` runs.
    pub(crate) fn hidden<T>(&self, print: impl FnOnce() -> T) -> T {
        self.lines.suspend(print)
    }

    pub(crate) fn start(&self, name: &str) -> Meter<'_> {
        let style = style("{prefix:.bold}  {human_pos} states  {per_sec:0}  {msg}");
        let line = ProgressBar::new_spinner().with_style(style).with_prefix(name.to_string());
        Meter { total: &self.total, line: self.lines.add(line) }
    }
}

impl Meter<'_> {
    /// Shows the progress. Returns false after Ctrl-C, to stop the search.
    pub(crate) fn show(&self, progress: &Progress) -> bool {
        let Progress { depth, unique, queue, memory_bytes, .. } = *progress;
        self.line.set_position(unique);
        // Show only the depth for Stateright's checkers, because they report neither queue length
        // nor memory use.
        self.line.set_message(match memory_bytes {
            0 => format!("depth {depth}"),
            _ => format!("depth {depth}  queue {}  {}", grouped(queue), HumanBytes(memory_bytes)),
        });
        !is_interrupted()
    }

    pub(crate) fn finish(self) {
        self.total.inc(1);
    }
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("a constant template")
}
