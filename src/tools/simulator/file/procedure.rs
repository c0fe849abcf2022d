//! The operator's procedures that the simulator can carry out, such as replacing a dead node. The
//! table `[changes]` of a setup file selects them by name.

use dynamo_protocol::named;

named! {
    /// A procedure from the operator's manual, which a simulated operator carries out.
    #[non_exhaustive]
    pub enum Procedure: "procedure" {
        /// A member dies, and a spare node replaces it.
        ReplaceDead = "replace-dead",
        /// A member dies, and a spare node replaces it at the same address.
        ReuseAddress = "reuse-address",
        /// Two members swap their addresses.
        SwapAddresses = "swap-addresses",
        /// A dead node has been replaced, and then starts again with its old disk.
        BootRemoved = "boot-removed",
        /// A former member joins again. Its disk is erased first if the node is dead or still
        /// stores hints.
        JoinAgain = "join-again",
        /// A member starts on an empty disk.
        WipeDisk = "wipe-disk",
        /// A member starts from a backup of its disk. The backup may have an outdated layout.
        RestoreBackup = "restore-backup",
        /// A member's disk fills up before a layout change. The operator frees space when
        /// `dynamo admin` reports the full disk, or after the change.
        FillDisk = "fill-disk",
        /// The operator turns the removal of tombstones (`reap`) on or off, and restarts all nodes
        /// one after the other.
        SwitchReaping = "switch-reaping",
        /// A founding member moves to a new address. The operator also writes that address into the
        /// configuration files of all nodes.
        MoveFounder = "move-founder",
        /// All members are restored on machines with new addresses.
        MoveAll = "move-all",
        /// A member stops cleanly, as on SIGTERM, and starts again.
        Restart = "restart",
        /// Two routine operations in a row, on one member or on two. Each is a crash, a clean stop,
        /// a lost disk, a restored backup, a join or a leave. In half of the cases the clients
        /// pause meanwhile, because their writes could repair the damage and so hide a bug.
        Pair = "pair",
        /// A member crashes, and starts on a snapshot that was taken just before the crash.
        RestoreSnapshot = "restore-snapshot",
        /// All members are restored from their backups, and start without `--restored`, so they are
        /// not told of the restore. In half of the cases the backups are taken while all members
        /// are stopped.
        RestoreAll = "restore-all",
        /// All members start before their volumes are mounted, and so find empty data folders.
        /// Later they start again on their volumes.
        LateMount = "late-mount",
    }
}
