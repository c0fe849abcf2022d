//! Formats the table that `dynamo theorems` prints: which properties each cluster configuration
//! guarantees, and which faults break them.

use super::{Sheet, kept};
use dynamo_models::analyses::theorems::{Effort, Gets, PROPERTIES, Row};
use dynamo_models::scenario::{Fault, Property, Switch};

impl kept::KeptFinding for Row {
    fn tells(&self, key: &str) -> bool {
        self.key == key && self.is_complete()
    }
}

/// Builds the table of `dynamo theorems`, with one row for each cluster configuration and one
/// column for each property.
pub(crate) fn sheet(rows: &[Row], faults: u8) -> Sheet {
    let columns = PROPERTIES.iter().map(|property| property.name());
    let head = ["configuration"].into_iter().chain(columns).chain(["states", "seconds"]);
    let row = |row: &Row| {
        let cells = row.theorems.iter().map(|theorem| theorem.cell(faults));
        let counts = [row.states.to_string(), format!("{:.1}", row.seconds)];
        [row.configuration.clone()].into_iter().chain(cells).chain(counts).collect()
    };
    Sheet { head: head.collect(), rows: rows.iter().map(row).collect(), numbers: 0..0 }
}

/// Returns the legend that explains the cells of [`sheet`].
pub(crate) fn legend(rows: &[Row], question: &Effort) -> String {
    let faults = question.most;
    let gets = match question.gets {
        Gets::Two => "at most two gets",
        Gets::Three => "three gets",
    };
    let how_long = match question.reductions {
        Switch::On => "a counterexample that is a shortest one, or has no step to spare",
        Switch::Off => "a shortest counterexample",
    };
    const LINEARIZABLE: Property = Property::Linearizable;
    let letters =
        Fault::USUAL.iter().map(|fault| format!("{} {}", fault.words().letter, fault.words().one));
    let letters = letters.collect::<Vec<_>>().join(", ");
    let odds: f64 = rows.iter().map(|row| row.odds).sum();
    format!(
        "holds: within the bounds, at most {faults} faults of all kinds together. Else each minimal set \
         of faults that breaks it, with the length of {how_long}: {letters}, 0 none; no part of a set is \
         enough. With …: an example; other faults break it, too. With <N, or ?: a limit came first, and only fewer than N faults, or nothing, was explored \
         to the end.\n\
         Bounds: one key, one put, or two for {LINEARIZABLE}; {gets} at any nodes, one final read; N nodes, or where \
         quorums are sloppy R + W, and at least one more than N. Not covered: anti-entropy, deletes, buffered writes, changes of \
         the layout, several keys, clocks that disagree.\n\
         The odds that a hash collision hid a state: {odds:.0e}."
    )
}
