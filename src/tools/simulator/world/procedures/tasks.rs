//! The tasks of which an operator's procedure consists. `runbook.rs` performs them.

use dynamo_protocol::membership::Step;

#[derive(Clone, Debug)]
pub(super) enum Task {
    /// Waits until the cluster is fully healthy, like `dynamo status --wait`.
    AwaitWhole,
    /// Chooses the next procedure.
    Choose,
    Pause,
    /// A placeholder for a routine (see `pairs.rs`) on a node. It is expanded into tasks only when
    /// it is reached, because these tasks depend on the cluster's state at that time.
    Routine(Routine, u32),
    HoldClients,
    ReleaseClients,
    /// Sends SIGTERM, and waits until the node has exited.
    Close(u32),
    Stop(u32),
    /// Like `Stop`, but buffered writes are lost.
    Kill(u32),
    Boot(u32),
    /// Starts a node with `--restored`.
    BootRestored(u32),
    /// Gives each of two stopped nodes the other's address.
    Swap(u32, u32),
    Erase(u32),
    BackUp(u32),
    Restore(u32),
    /// Restores the backups of all members at once.
    RestoreAll,
    Unmount(u32),
    Mount(u32),
    Fill(u32),
    Free(u32),
    /// Turns the removal of tombstones (`reap`) on or off in the configuration files of all nodes.
    SwitchReaping,
    /// Removes the table `[hosts]` from the configuration files of all nodes.
    ClearHosts,
    /// Commits `steps` as a change of the layout with the number `version`, and waits until that
    /// change has ended.
    Change {
        version: u64,
        steps: Vec<Step>,
    },
}

/// A simple operation on one node, which `pairs.rs` expands into tasks.
#[derive(Clone, Copy, Debug)]
pub(super) enum Routine {
    Crash,
    CleanStop,
    LostDisk,
    NoticedBackup,
    UnnoticedBackup,
    Join,
    Leave,
}
