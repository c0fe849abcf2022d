//! The names of the manual's procedures, as the table `[changes]` lists them.

use dynamo_protocol::named;

named! {
    /// A procedure of the operator's manual.
    #[non_exhaustive]
    pub enum Procedure: "procedure" {
        /// A member dies, and a spare replaces it.
        ReplaceDead = "replace-dead",
        /// A member dies, and a spare replaces it at the same address.
        ReuseAddress = "reuse-address",
        /// Two members swap their addresses.
        SwapAddresses = "swap-addresses",
        /// A node that was replaced while it was dead starts on its old disk.
        BootRemoved = "boot-removed",
        /// A former member joins again, on an empty disk if it keeps hints.
        JoinAgain = "join-again",
        /// A member starts on an empty disk.
        WipeDisk = "wipe-disk",
        /// A member starts on a backup of its disk, which may have an old layout.
        RestoreBackup = "restore-backup",
        /// A member's disk fills up before a change. The operator frees it when `dynamo admin`
        /// names it, or after the change.
        FillDisk = "fill-disk",
        /// All nodes restart, one after the other, with the other value of `reap`.
        SwitchReaping = "switch-reaping",
        /// A founder moves to a new address, which the operator also writes into all files.
        MoveFounder = "move-founder",
        /// All members are restored on machines with new addresses.
        MoveAll = "move-all",
        /// A member stops cleanly, as on SIGTERM, and starts again.
        Restart = "restart",
        /// Two routines in a row, on one member or on two. Half of the time, the clients pause.
        Pair = "pair",
    }
}
