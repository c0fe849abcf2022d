//! The kinds of fault, and the budget of each: how often it may happen in a scenario.

use super::down::{self, Down};
use super::zones;
use super::{Cluster, FaultSwitch, MAX_BUDGET, MAX_NODES, Problem};
use dynamo_protocol::named;
use dynamo_protocol::words::listed;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::{Index, IndexMut};
use std::str::FromStr;

named! {
    /// A kind of fault that has a budget.
    pub enum Fault: "fault" {
        /// A node crashes and loses everything except its disk. The restart does not count as a
        /// fault.
        Crash = "crash",
        /// A message is lost.
        Drop = "drop",
        /// A message is delivered twice.
        Duplicate = "duplicate",
        /// A request times out although an answer could still arrive.
        Timeout = "timeout",
        /// A node crashes and loses its disk. The restart does not count as a fault.
        DiskLoss = "disk-loss",
        /// The network splits into two sides that cannot reach each other. Healing the split does
        /// not count as a fault.
        Partition = "partition",
        /// A node's disk becomes full. It stays full until space is freed or the node restarts.
        /// That recovery does not count as a fault.
        FullDisk = "full-disk",
        /// A client's put is delivered to its node again, while the client waits for the answer.
        RepeatedPut = "repeated-put",
        /// Messages from some nodes do not reach the other nodes, but the opposite direction works.
        /// Healing this does not count as a fault.
        OneWayPartition = "one-way-partition",
        /// The answer to a request does not reach its client. The cluster still processes the
        /// request, and the client continues with its next step.
        LostAnswer = "lost-answer",
        /// A node's failure detector suspects another node, rightly or not, although no request has
        /// timed out.
        Suspicion = "suspicion",
    }
}

/// The names of a kind of fault in files, tables and sentences.
pub struct Words {
    /// The name under which `[faults]` and `--faults` set the limit for this kind of fault.
    pub budget: &'static str,
    /// The letter for this kind of fault in the output of `dynamo theorems`.
    pub letter: char,
    pub one: &'static str,
    pub many: &'static str,
}

impl Fault {
    /// The kinds of fault that "any fault" means in `dynamo promises` and `dynamo theorems`. The
    /// other kinds happen only in a scenario that enables them explicitly.
    pub const USUAL: &[Fault] = &[
        Fault::Crash,
        Fault::Drop,
        Fault::Duplicate,
        Fault::Timeout,
        Fault::DiskLoss,
        Fault::Partition,
    ];

    /// The kinds that are not [`Fault::USUAL`], in words: `full disks, repeated puts, ...`.
    pub fn unusual() -> String {
        let others = Fault::ALL.iter().filter(|fault| !Fault::USUAL.contains(fault));
        others.map(|fault| fault.words().many).collect::<Vec<_>>().join(", ")
    }

    pub const fn words(self) -> Words {
        let (budget, letter, one, many) = match self {
            Fault::Crash => ("crashes", 'c', "crash", "crashes"),
            Fault::Drop => ("drops", 'd', "lost message", "lost messages"),
            Fault::Duplicate => ("duplicates", 'u', "repeated message", "repeated messages"),
            Fault::Timeout => ("timeouts", 't', "early timeout", "early timeouts"),
            Fault::DiskLoss => ("disk-losses", 'l', "lost disk", "lost disks"),
            Fault::Partition => ("partitions", 'p', "partition", "partitions"),
            Fault::FullDisk => ("full-disks", 'f', "full disk", "full disks"),
            Fault::RepeatedPut => ("repeated-puts", 'r', "repeated put", "repeated puts"),
            Fault::OneWayPartition => {
                ("one-way-partitions", 'o', "one-way partition", "one-way partitions")
            }
            Fault::LostAnswer => ("lost-answers", 'a', "lost answer", "lost answers"),
            Fault::Suspicion => ("suspicions", 's', "suspicion", "suspicions"),
        };
        Words { budget, letter, one, many }
    }

    /// Returns the name under which `[faults]` and `--faults` set the limit for this kind of fault,
    /// such as `disk-losses`.
    pub const fn budget(self) -> &'static str {
        self.words().budget
    }

    /// Whether `text` is this fault's name, such as `crash`, or the key of its budget, such as
    /// `crashes`.
    pub(super) fn is_called(self, text: &str) -> bool {
        text == self.name() || text == self.budget()
    }

    /// Whether a scenario's content hash includes this fault's budget even if the budget is 0.
    /// Saved traces depend on these hashes.
    pub(super) const fn is_always_printed(self) -> bool {
        matches!(self, Fault::Crash | Fault::Drop | Fault::Duplicate | Fault::Timeout)
    }

    pub fn budgets() -> String {
        Fault::ALL.iter().map(|fault| fault.budget()).collect::<Vec<_>>().join(", ")
    }
}

pub(super) const KEYS: &[&str] = &{
    let mut keys = ["total"; Fault::ALL.len() + FaultSwitch::ALL.len() + 5];
    let mut place = 0;
    while place < Fault::ALL.len() {
        keys[place] = Fault::ALL[place].budget();
        place += 1;
    }
    keys[place] = "restored-disks";
    keys[place + 1] = zones::CUTS;
    keys[place + 2] = zones::LOSS;
    keys[place + 3] = down::KEY;
    let mut switch = 0;
    while switch < FaultSwitch::ALL.len() {
        keys[place + 4 + switch] = FaultSwitch::ALL[switch].key;
        switch += 1;
    }
    keys
};

/// A count for each kind of fault. It is used both for a scenario's limits (budgets), and for the
/// faults that have happened in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FaultCounts([u8; Fault::ALL.len()]);

impl Index<Fault> for FaultCounts {
    type Output = u8;

    #[inline]
    fn index(&self, fault: Fault) -> &u8 {
        &self.0[fault as usize]
    }
}

impl IndexMut<Fault> for FaultCounts {
    #[inline]
    fn index_mut(&mut self, fault: Fault) -> &mut u8 {
        &mut self.0[fault as usize]
    }
}

/// Hashes only the counts. A derived `Hash` would also hash the length of the array.
impl Hash for FaultCounts {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write(&self.0);
    }
}

impl FromIterator<(Fault, u8)> for FaultCounts {
    fn from_iter<I: IntoIterator<Item = (Fault, u8)>>(counts: I) -> FaultCounts {
        let mut all = FaultCounts::default();
        counts.into_iter().for_each(|(fault, times)| all[fault] += times);
        all
    }
}

impl FaultCounts {
    /// Returns counts of `times` for each kind in [`Fault::USUAL`], and of 0 for the other kinds.
    pub const fn each(times: u8) -> FaultCounts {
        let (mut counts, mut left) = ([0; Fault::ALL.len()], Fault::USUAL);
        while let [fault, rest @ ..] = left {
            (counts[*fault as usize], left) = (times, rest);
        }
        FaultCounts(counts)
    }

    /// The kinds of fault whose count is not 0, with their counts.
    pub fn iter(self) -> impl Iterator<Item = (Fault, u8)> {
        let counts = Fault::ALL.iter().map(move |&fault| (fault, self[fault]));
        counts.filter(|(_, times)| *times > 0)
    }

    /// The sum over all kinds.
    #[inline]
    pub fn total(self) -> u8 {
        self.0.iter().sum()
    }

    /// Whether all counts are 0.
    #[inline]
    pub fn is_none(self) -> bool {
        self == FaultCounts::default()
    }

    /// Whether no count exceeds the corresponding one in `other`.
    #[inline]
    pub fn is_within(self, other: FaultCounts) -> bool {
        self.0.iter().zip(other.0).all(|(mine, other)| *mine <= other)
    }
}

/// Prints `one crash, 2 lost disks and one partition`, or `none`.
impl fmt::Display for FaultCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |(fault, times): (Fault, u8)| match times {
            1 => format!("one {}", fault.words().one),
            _ => format!("{times} {}", fault.words().many),
        };
        let counts = listed(self.iter().map(count), " and ");
        f.write_str(if counts.is_empty() { "none" } else { &counts })
    }
}

/// The faults that a scenario allows. A kind of fault without a budget cannot happen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Faults {
    /// How often each kind may happen in a run: at most [`MAX_BUDGET`] times.
    pub budgets: FaultCounts,
    /// The maximum number of faults of all kinds together. `None` means that only `budgets`
    /// applies.
    pub total: Option<u8>,
    /// If true, a crash rolls the disk back to an earlier state, like restoring a backup. A restore
    /// counts as a crash, so it has no separate budget. Without `disk_check`, the backup is any
    /// earlier state, and the node is told about the restore. With it, the backup is the disk as it
    /// was when the cluster was created, or at a `flush` step of the setup.
    pub restored_disks: bool,
    /// If true, a restarted node is told nothing about its disk, and asks its neighbours whether
    /// the disk is old.
    pub disk_check: bool,
    /// Whether the nodes' clocks disagree. A check tries several skews, unless `[search]` has `clocks`.
    /// This has no effect on dotted versions or untruncated vector clocks, which use no timestamps.
    pub skewed_clocks: bool,
    /// Whether the file says `skewed-clocks = "off"`. Otherwise a check tries clocks that disagree
    /// after its main search.
    pub excludes_skew: bool,
    /// If true, no fault ends before the clients have finished.
    pub lasting: bool,
    /// If true, a put that gets no answer may reach its node at any later time.
    pub late_puts: bool,
    /// Whether the file says `late-puts = "off"`. Otherwise a check tries late puts after its main
    /// search.
    pub excludes_late_puts: bool,
    /// If true, a put that a fault can leave in doubt (maybe stored) may reach its node at any
    /// later time. No file sets this field: the checker's search for late puts does, or a web link.
    pub doubtful_puts_are_late: bool,
    /// Replays a trace of format 2, from a file or a web link, by that format's rules. Missed
    /// heartbeats never make a node refuse a request, and only a failed request ends a session.
    pub has_effects_of_format_2: bool,
    /// The members that are down until the clients have finished.
    pub down: Down,
    /// If true, a network partition may only cut between zones, and never splits a zone.
    pub zone_cuts: bool,
    /// If set, only one zone loses disks. The value is the index of that zone's first node.
    pub lost_zone: Option<u8>,
}

impl Index<Fault> for Faults {
    type Output = u8;

    #[inline]
    fn index(&self, fault: Fault) -> &u8 {
        &self.budgets[fault]
    }
}

impl Faults {
    /// Allows each kind of fault as often as `budgets` says, with no limit on the total.
    pub fn of(budgets: impl IntoIterator<Item = (Fault, u8)>) -> Faults {
        Faults { budgets: budgets.into_iter().collect(), ..Faults::default() }
    }

    /// Allows `total` faults in a run, in any mix of the kinds in [`Fault::USUAL`]. A cluster of
    /// one node gets no partitions.
    pub fn any(total: u8, cluster: &Cluster) -> Faults {
        let mut budgets = FaultCounts::each(total);
        if cluster.nodes < 2 {
            budgets[Fault::Partition] = 0;
        }
        Faults { budgets, total: Some(total), ..Faults::default() }
    }

    /// Allows each kind of fault as often as `budgets` says, and sets the total to the sum.
    pub fn at_most(budgets: FaultCounts) -> Faults {
        Faults { budgets, total: Some(budgets.total()), ..Faults::default() }
    }

    /// Whether a crash restores the node's disk from a backup, without the node being told.
    pub fn hides_restores(&self) -> bool {
        self.restored_disks && self.disk_check
    }

    /// Whether a put may reach its node after its client has given up.
    pub fn has_late_puts(&self) -> bool {
        self.late_puts || self.doubtful_puts_are_late
    }

    /// The budgets that remain after `spent`. All are 0 once the total is used up.
    #[inline]
    pub fn left(&self, spent: FaultCounts) -> FaultCounts {
        if self.total.is_some_and(|total| spent.total() >= total) {
            return FaultCounts::default();
        }
        let mut left = self.budgets;
        left.0.iter_mut().zip(spent.0).for_each(|(left, spent)| *left = left.saturating_sub(spent));
        left
    }

    /// Validates these faults for `cluster`: a partition needs two nodes, for example. The parser
    /// does this already; call it only for faults that are built in code.
    pub fn check(&self, cluster: &Cluster) -> Result<(), Problem> {
        let partitions = self[Fault::Partition] + self[Fault::OneWayPartition];
        if partitions == 0 || cluster.nodes >= 2 {
            return Ok(());
        }
        let message = format!(
            "partitions is {partitions} but nodes is {}; a partition splits the nodes in two sides",
            cluster.nodes
        );
        Err(Problem::new(message, "set nodes to at least 2 or remove partitions"))
    }
}

/// Whether `faults` allows no fault at all: no budget can be spent, and no node is `down`.
pub fn is_calm(faults: &Faults) -> bool {
    faults.left(FaultCounts::default()).is_none() && faults.down.is_none()
}

/// Whether every request of `scenario` must succeed. That requires a scenario without faults. It
/// must also have no membership changes, because a node that is not a member refuses requests. And
/// it must have no `setup` or `[past]`, because these can leave a request unanswered.
pub fn cannot_fail(scenario: &super::Scenario) -> bool {
    is_calm(&scenario.faults) && scenario.membership.is_none() && scenario.begins_empty()
}

/// Whether some fault lasts until the clients have finished.
#[inline]
pub fn has_lasting_faults(faults: &Faults) -> bool {
    faults.lasting || !faults.down.is_none()
}

/// Parses budgets such as `crashes=1,drops=2,total=2`.
impl FromStr for Faults {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Faults, Problem> {
        let mut faults = Faults::default();
        for part in text.split(',') {
            let example = "write KIND=COUNT, as in crashes=1";
            let (key, count) = part
                .split_once('=')
                .ok_or_else(|| Problem::new(format!("`{part}` is not a fault budget"), example))?;
            let key = &*super::spelling::plain(key);
            if key == down::KEY {
                let nodes = count.parse().ok().filter(|it| *it < MAX_NODES);
                let help = "write a number below 7 and below that of the nodes";
                let nodes =
                    nodes.ok_or_else(|| Problem::new(format!("down is `{count}`"), help))?;
                faults.down = Down::any(nodes);
                continue;
            }
            let budgeted = Fault::ALL.iter().find(|fault| fault.is_called(key));
            let budget = match (budgeted, key) {
                (Some(&fault), _) => &mut faults.budgets[fault],
                (None, "total") => faults.total.insert(0),
                (None, _) => {
                    let help = format!("use {}, down or total", Fault::budgets());
                    return Err(Problem::new(format!("fault `{key}` is unknown"), help));
                }
            };
            *budget = count.parse().ok().filter(|count| *count <= MAX_BUDGET).ok_or_else(|| {
                let help = format!("write a number from 0 to {MAX_BUDGET}");
                Problem::new(format!("{key} is `{count}`"), help)
            })?;
        }
        Ok(faults)
    }
}
