//! Generates scenarios with two operational events in a row: a crash, a lost disk, a restored
//! backup, a join or a leave. Each event is safe alone, but the first can leave a node without some
//! state that the second relies on.
//!
//! The setup applies the first event to n1, and repairs the cluster. The random runs choose the
//! second event, so its fault may hit n1 or a neighbour. A restored backup is *noticed* if the node
//! is told about it, and *unnoticed* otherwise. A scenario can have only one of these two kinds, so
//! no pair combines them.
//!
//! The first event can also be a clean stop. That event hits n0, which coordinates the puts. The
//! disk of n0 at the stop becomes its backup.
//!
//! Each node increases a *rollback counter* while it writes, and other nodes remember that counter.
//! A node detects an old disk if a peer remembers a higher value than the disk has. No timer repeats
//! a message with that counter. So if the second event is an unnoticed backup, some pairs also have
//! a form that loses such a message.

use super::runs::{Sample, model_of, runs_of};
use crate::scenario::Scenario;

const RUNS: u64 = 40;
/// The number of random runs for a pair that loses a message. Such a scenario gets more
/// runs, because they are cheap and only few of them can show a bug.
const LOSSY_RUNS: u64 = 400;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Routine {
    Crash,
    LostDisk,
    NoticedBackup,
    UnnoticedBackup,
    Join,
    Leave,
    CleanStop,
}

use Routine::{CleanStop, Crash, Join, Leave, LostDisk, NoticedBackup, UnnoticedBackup};

#[derive(Clone, Copy)]
pub(super) struct Pair {
    routines: [Routine; 2],
    is_lossy: bool,
}

pub(super) fn all() -> Vec<Pair> {
    let routines = [Crash, LostDisk, NoticedBackup, UnnoticedBackup, Join, Leave];
    let mut pairs = Vec::new();
    for routines in routines.into_iter().flat_map(|first| routines.map(|second| [first, second])) {
        if !(routines.contains(&NoticedBackup) && routines.contains(&UnnoticedBackup)) {
            pairs.push(Pair { routines, is_lossy: false });
        }
    }
    for first in [Crash, LostDisk, UnnoticedBackup, CleanStop] {
        pairs.push(Pair { routines: [first, UnnoticedBackup], is_lossy: true });
    }
    pairs.push(Pair { routines: [CleanStop, UnnoticedBackup], is_lossy: false });
    pairs
}

pub(super) fn scenario(Pair { routines: pair, is_lossy }: Pair) -> Scenario {
    let count = |routine| pair.iter().filter(|other| **other == routine).count();
    let founders = 2 + count(Leave);
    let (mut orders, mut nodes, mut leaver) = (Vec::new(), founders, 1);
    for routine in pair {
        if routine == Join {
            orders.push(format!("join {nodes}@0"));
            nodes += 1;
        } else if routine == Leave {
            orders.push(format!("leave {leaver}@0"));
            leaver += 1;
        }
    }
    let mut text = format!(
        "format = 1\ntitle = 'Generated: {:?}, {}then {:?}'\nsetup = {:?}\n\
         cluster = {{ nodes = {nodes}, n = 2, r = 1, w = 2, quorum = 'strict', read-repair = 'off', anti-entropy = 'off', partitions = 8 }}\n\
         client = [{{ steps = ['put k@0', 'put k@0'] }}, {{ steps = ['put k@0', 'get k'] }}]\n\
         faults.crashes = {}\nfaults.disk-losses = {}\nexpect.no-lost-write = 'holds'\nexpect.unique-dots = 'holds'\n",
        pair[0],
        if is_lossy { "a lost message, " } else { "" },
        pair[1],
        setup(pair, founders, is_lossy),
        count(Crash) + count(CleanStop) + count(NoticedBackup) + count(UnnoticedBackup),
        count(LostDisk),
    );
    // Expect `regular` only if a node is sure to detect that its disk is an old backup. The node
    // detects that by a counter of its writes (the rollback counter), which its peers remember.
    // Detection is not certain if the message with that counter is lost, or if the backup is
    // restored on a node that has left the cluster (`docs/disks.md`).
    if is_lossy {
        text += "faults.drops = 1\n";
    } else if pair != [Leave, UnnoticedBackup] {
        text += "expect.regular = 'holds'\n";
    }
    if pair.contains(&NoticedBackup) {
        text += "faults.restored-disks = 'on'\n";
    } else if pair.contains(&UnnoticedBackup) {
        text += "faults.restored-disks = 'unnoticed'\n";
    }
    if !orders.is_empty() {
        text += &format!("membership = {{ founders = {founders}, operators = [{orders:?}] }}\n");
    }
    Scenario::parse(&text, "pairs").expect("each pair is a valid scenario")
}

pub(super) fn sample(pair: Pair, seed: u64) -> Sample {
    runs_of(&model_of(&scenario(pair)), seed, if pair.is_lossy { LOSSY_RUNS } else { RUNS })
}

/// Returns the setup steps of a pair: a put, the flushes that serve as backups (if needed), a
/// second put, and then the first event with its repair.
fn setup([first, second]: [Routine; 2], founders: usize, is_lossy: bool) -> Vec<&'static str> {
    let mut steps = vec!["call 0"];
    if first == CleanStop {
        steps.extend(["shut-down 0", "recover 0"]);
        if is_lossy {
            // Take a newer backup while n0 runs. n0 then increases its rollback counter, and the
            // message that announces the new value is dropped.
            steps.extend(["flush 0 late 1", "drop"]);
        }
        steps.push("call 0");
        return steps;
    }
    if matches!(first, NoticedBackup | UnnoticedBackup) || second == UnnoticedBackup {
        // A `flush` step saves the node's disk as its backup. With unnoticed backups, the node then
        // raises its rollback counter. If `is_lossy` is set, n1 flushes first, so both backups
        // record n0's counter from before that rise.
        steps.extend(if is_lossy { ["flush 1", "flush 0"] } else { ["flush 0", "flush 1"] });
    }
    steps.push("call 0");
    steps.extend_from_slice(match (first, second) {
        (Join | Leave, _) => &["order 0", "settled"],
        (LostDisk, _) => &["lose-disk 1", "recover 1"],
        // In a scenario with backups, a crash takes the disk back to its last flush. Flush first,
        // so that this crash is an ordinary one and loses no put.
        (Crash, NoticedBackup | UnnoticedBackup) => &["flush 1", "crash 1", "recover 1"],
        _ => &["crash 1", "recover 1"],
    });
    if is_lossy {
        // n0 sends its rollback counter along with the data for n1, and that message is dropped.
        steps.extend(["exchange 1-0 late 1", "deliver 1", "drop"]);
    } else if matches!(
        (first, second),
        (LostDisk | NoticedBackup | UnnoticedBackup, _) | (Crash, UnnoticedBackup)
    ) {
        steps.extend(&["exchange 1-0", "exchange 1-2"][..founders - 1]);
    }
    steps
}
