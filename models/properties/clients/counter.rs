//! Checks the reads of a counter against the sums that its adds allow.
//!
//! A read must count each add that was acknowledged before the read began. It may also count any
//! other add that began before the read ended, unless the store refused that add.

use super::Name;
use crate::Property;
use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    vec::Vec,
};

/// A final read (made after all faults and writes have ended) must equal one of the sums that the
/// adds allow. The checker lists at most this many sums. If there are more, it only checks that the
/// read lies between the lowest and the highest sum.
const MOST_SUMS: usize = 4096;

#[derive(Debug, Default)]
pub(super) struct Counter {
    initial: i128,
    /// The acknowledged adds as (time of acknowledgement, amount), sorted by time.
    acknowledged: Vec<(u64, i64)>,
    sums: Range,
    /// The amount of each unanswered add, keyed by the add's start time.
    unanswered: BTreeMap<u64, i64>,
}

/// The lowest and the highest sum that can result from applying any subset of a group of adds.
#[derive(Clone, Copy, Debug, Default)]
struct Range {
    least: i128,
    most: i128,
}

impl Range {
    fn with(self, add: &i64) -> Range {
        let add = i128::from(*add);
        Range { least: self.least + add.min(0), most: self.most + add.max(0) }
    }
}

/// Parses the value that a read of a counter returned. An absent value counts as 0.
pub(super) fn number(values: &[Name]) -> Result<i64, String> {
    match values {
        [] => Ok(0),
        [value] => value.0.parse().map_err(|_| format!("a counter is a whole number, not {value}")),
        _ => Err("a counter has only one value".into()),
    }
}

impl Counter {
    pub(super) fn new(initial: i64) -> Counter {
        Counter { initial: initial.into(), ..Counter::default() }
    }

    pub(super) fn call(&mut self, now: u64, add: i64) {
        self.unanswered.insert(now, add);
    }

    pub(super) fn acknowledge(&mut self, called: u64, now: u64) {
        if let Some(add) = self.unanswered.remove(&called) {
            self.acknowledged.push((now, add));
            self.sums = self.sums.with(&add);
        }
    }

    pub(super) fn refuse(&mut self, called: u64) {
        self.unanswered.remove(&called);
    }

    /// Checks a read of the counter that started at `called` and returned `value`. Returns each
    /// violated property with its cause.
    pub(super) fn read(&self, called: u64, value: i64, is_final: bool) -> Vec<(Property, String)> {
        let late = &self.acknowledged[self.acknowledged.partition_point(|(at, _)| *at < called)..];
        let late = || late.iter().map(|(_, add)| add);
        let optional = || late().chain(self.unanswered.values());
        let overlap = late().fold(Range::default(), Range::with);
        let sure =
            Range { least: self.sums.least - overlap.least, most: self.sums.most - overlap.most };
        let open = optional().fold(Range::default(), Range::with);
        let sum = self.initial + sure.least + sure.most;
        let (value, least, most) = (i128::from(value), sum + open.least, sum + open.most);
        if (least..=most).contains(&value) {
            if !is_final || may_sum_to(optional(), value - sum) {
                return Vec::new();
            }
            let why = format!(
                "the acknowledged adds give {sum}, and no choice of the adds without an answer gives the rest"
            );
            return [Property::Regular, Property::NoFalseConcurrency]
                .map(|property| (property, why.clone()))
                .into();
        }
        let expected = if least == most { sum.to_string() } else { format!("{least} to {most}") };
        // Find the likely cause of the wrong sum. `by_loss` is the largest error that lost adds can
        // explain. `may_repeat` says whether an add that was counted twice could explain the error
        // too.
        let (side, error, by_loss, may_repeat) = if value < least {
            ("low", least - value, sure.most, sure.least + open.least < 0)
        } else {
            ("high", value - most, -sure.least, sure.most + open.most > 0)
        };
        let is_loss = by_loss > 0 && (error <= by_loss || !may_repeat);
        let cause = match (is_loss, is_final) {
            (true, _) if may_repeat => {
                "an acknowledged add is missing, or another one counts twice"
            }
            (true, true) => "an acknowledged add is lost",
            (true, false) => "it misses an acknowledged add",
            (false, _) if may_repeat => "an add counts twice, or one that failed counts",
            (false, _) => "an add counts that failed, or that nobody made",
        };
        let why = format!("that is {error} too {side}, for the adds give {expected}; {cause}");
        let also = if is_loss {
            is_final.then_some(Property::NoLostWrite)
        } else {
            Some(Property::NoFalseConcurrency)
        };
        also.into_iter()
            .chain([Property::Regular])
            .map(|property| (property, why.clone()))
            .collect()
    }
}

/// Whether a subset of the adds sums to `wanted`. Also true if there are more than [`MOST_SUMS`]
/// possible sums.
fn may_sum_to<'a>(adds: impl Iterator<Item = &'a i64>, wanted: i128) -> bool {
    let mut sums = BTreeSet::from([0]);
    for add in adds {
        let more: Vec<i128> = sums.iter().map(|sum| sum + i128::from(*add)).collect();
        sums.extend(more);
        if sums.len() > MOST_SUMS {
            return true;
        }
    }
    sums.contains(&wanted)
}
