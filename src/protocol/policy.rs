//! The protocol decisions that are known to go wrong. Each bug of the museum is one of these
//! decisions, made wrongly.
//!
//! Only a scenario can make a wrong choice: the configuration of a node has no key for a
//! [`Policy`]. Without the feature `museum` no wrong choice has a name, and [`Policy::has`] is
//! always false, so the compiler removes from a production node what a wrong choice would do.

/// Declares the decisions: the name of each and of its safe choice, then its wrong choices.
macro_rules! decisions {
    ($($decision:literal: $safe:literal $(, $Wrong:ident = $choice:literal)+;)*) => {
        /// A wrong choice. The comments in `policy.rs` describe each one.
        #[doc(hidden)]
        #[derive(Clone, Copy, Debug)]
        pub enum Wrong {
            $($($Wrong,)+)*
        }

        impl Policy {
            /// The names of the decisions, each with the names of its choices. The safe choice
            /// comes first.
            pub const DECISIONS: &'static [(&'static str, &'static [&'static str])] = &[
                $(($decision, &[$safe, $(#[cfg(feature = "museum")] $choice,)+]),)*
            ];

            const WRONG: &'static [(&'static str, &'static str, Wrong)] = &[
                $($(#[cfg(feature = "museum")] ($decision, $choice, Wrong::$Wrong),)+)*
            ];
        }
    };
}

/// The set of wrong choices that a node makes; empty by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Policy(u64);

impl Policy {
    /// Whether this wrong choice is made.
    #[inline]
    pub const fn has(self, wrong: Wrong) -> bool {
        cfg!(feature = "museum") && self.0 >> wrong as u64 & 1 == 1
    }

    /// Sets a decision by name. Returns `false` if there is no such decision or no such choice.
    pub fn choose(&mut self, decision: &str, choice: &str) -> bool {
        let mut decisions = Policy::DECISIONS.iter();
        if !decisions.any(|(name, choices)| *name == decision && choices.contains(&choice)) {
            return false;
        }
        for (_, name, wrong) in Policy::WRONG.iter().filter(|(of, ..)| *of == decision) {
            let bit = 1 << *wrong as u64;
            self.0 = if *name == choice { self.0 | bit } else { self.0 & !bit };
        }
        true
    }

    /// The name of each decision with that of its choice, in the order of [`Self::DECISIONS`].
    pub fn choices(self) -> impl Iterator<Item = (&'static str, &'static str)> {
        Policy::DECISIONS.iter().map(move |&(decision, choices)| {
            let mut wrong = self.unsafe_choices();
            wrong.find(|(of, _)| *of == decision).unwrap_or((decision, choices[0]))
        })
    }

    /// The decisions whose choice is not the safe one.
    pub fn unsafe_choices(self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let wrong = Policy::WRONG.iter().filter(move |(.., wrong)| self.has(*wrong));
        wrong.map(|&(decision, choice, _)| (decision, choice))
    }
}

decisions! {
    // A: versions.

    // The actor whose counter numbers a new version is the coordinator in one epoch of one
    // incarnation. Wrong: the node in all its incarnations and epochs (bugs A2, A6, A15, B1, B2 and
    // G5); the time at which the node has started, which other nodes may share (A5); the client
    // (A7).
    "actor": "epoch", ActorNode = "node", ActorStartTime = "start-time", ActorClient = "client";

    // A new version continues the last counter that this node has recorded. If the copy or the
    // context knows a later one, the put begins a new epoch. Wrong: the highest counter in the
    // coordinator's copy, which starts again at 1 without a copy (A3 and A4); the highest one in
    // the client's context (A15).
    "counter": "recorded", CounterOfCopy = "of-copy", CounterOfContext = "of-context";

    // After a put, the coordinator's copy claims to know the dots of the copy, those of the
    // client's context, and the new one. Wrong: all earlier dots of the new version's actor as well
    // (A16).
    "claims": "known", ClaimsAllBefore = "all-before";

    // A put replaces the versions that its context covers. Wrong: all or none, because one clock
    // stands for all siblings (A8); none, because the context is ignored (H4).
    "replaces": "covered", ReplacesAllOrNothing = "all-or-nothing", ReplacesNothingRead = "nothing-read";

    // An oversized vector clock drops its oldest pairs first, and the coordinator's own last.
    // Wrong: the newest first (A12).
    "truncation": "oldest-first", TruncatesNewestFirst = "newest-first";

    // During a change of the layout, a coordinator sends the new object to the next owners. Wrong:
    // the client's request as well, which they coordinate a second time (A9).
    "handover": "object", HandsOverRequest = "request";

    // A node forwards a put to a second coordinator when the first has refused it, and so has not
    // applied it. Wrong: also when the first does not answer (A10).
    "second-coordinator": "after-refusal", SecondCoordinatorAfterTimeout = "after-timeout";

    // B: deletes.

    // Every node of the cluster must agree before a tombstone is removed. Wrong: only the key's
    // owners (B1, B3, B6, B12); nobody, the key's first owner removes it after the delay (B4, B5).
    "reap-rule": "every-node", ReapedByPrimaries = "primaries", ReapedAlone = "alone";

    // A tombstone that could not be removed is tried again later. Wrong: it stays for ever (B7).
    "failed-reap": "tried-again", FailedReapGivenUp = "given-up";

    // An owner does not take back a tombstone that it has just removed. Wrong: it does, so that an
    // exchange can undo each round (B5).
    "reaped-tombstone": "refused", ReapedTombstoneTaken = "taken-again";

    // A delete leaves a tombstone on each replica. Wrong: nothing, each replica removes the covered
    // versions (B11).
    "deletion": "tombstone", DeletionRemoves = "removal";

    // While data moves, a delete acts on the owners in both layouts, as any put. Wrong: on the old
    // owners only (B9).
    "moving-deletes": "forwarded", MovingDeletesKept = "kept";

    // C: quorums.

    // A request that asks for a kind of quorum gets it. Wrong: it gets the configured one (C6).
    "request-quorum": "honoured", RequestQuorumIgnored = "ignored";

    // A put that has not reached its quorum may be applied, now or later. Wrong: the client hears
    // that it is not (C2).
    "failed-put": "maybe-applied", FailedPutNotApplied = "not-applied";

    // A put fails if no node is left to stand in for its silent replicas. Wrong: the coordinator
    // stands in, and counts as several replicas (C7).
    "stand-in": "nobody", CoordinatorStandsIn = "coordinator";

    // Read repair writes to all owners that hold less than the merged object. Wrong: not to those
    // without a copy (C8).
    "repair-set": "all-that-lack", RepairsStaleOnly = "stale-only";

    // D: hints.

    // A fallback releases a hint when the home has durably merged exactly this hint. Wrong: when it
    // is sent (D1); when the home has merged any hint of the key (D2).
    "hint-release": "when-merged", HintReleasedOnSend = "on-send", HintReleasedByKey = "by-key";

    // A node merges an object with the copy that it holds. Wrong: it replaces its copy (D4); of two
    // objects with the same time it keeps the first, whichever node made them (H3); it stamps the
    // object with its own id first (A14).
    "store": "merge", StoreOverwrites = "overwrite", StoreKeepsFirstOfTie = "first-of-tie", StoreRestamps = "restamped";

    // The list of homes that a node has hints for is on its disk. Wrong: in memory, which a restart
    // empties (D3).
    "hint-index": "on-disk", HintIndexInMemory = "in-memory";

    // A hint whose home no longer owns the key goes to the key's new owners. Wrong: it is dropped
    // (D5).
    "homeless-hint": "rehomed", HomelessHintDropped = "dropped";

    // An old owner removes a copy that moves when all new owners have confirmed that they hold it,
    // and the change has ended. Wrong: when it is sent (D6).
    "donor": "keeps-until-settled", DonorKeepsUntilSent = "keeps-until-sent";

    // E and F: layouts and gossip.

    // An answer to a put counts as the replica that sends it, once. Wrong: as one more replica,
    // whichever it is (E5).
    "tally": "replicas", TallyOfMessages = "messages";

    // While data moves, a put needs a quorum of the present owners, and one of the next owners.
    // Wrong: the next owners are sent the put, but not waited for (E1), or not as soon as one of
    // them is suspected (E3); one quorum of all these owners together (E6).
    "put-quorum": "each-layout", PutQuorumOfPresent = "present-layout", PutQuorumUnlessSuspected = "unless-suspected",
        PutQuorumOfAny = "any-layout";

    // A new owner fetches its copies from all other owners. Wrong: from any one of them (E2).
    "fetch": "from-all", FetchesFromOne = "from-one";

    // While data moves, gets act on the present owners. Wrong: on the next owners (E4).
    "moving-reads": "present-owners", MovingReadsOfNext = "next-owners";

    // The copies of an owner that is refilling do not count for gets. Wrong: they do, as far as
    // they are fetched (E4).
    "while-refilling": "refuses", AnswersWhileRefilling = "answers";

    // Two nodes know the same layouts if the hashes are the same. Wrong: if the versions are (E7).
    "same-layout": "hash", SameLayoutByVersion = "version";

    // An operator's plan takes effect stage by stage, each when all awaited nodes have done their
    // part. Wrong: at once, on the node where it is committed (E8).
    "commit": "agreed", CommitAtOnce = "at-once";

    // A member whose disk is empty fetches its copies from the other owners before they count for
    // reads. Wrong: it founds a new cluster (E11); it goes on as if it had not lost anything (F7).
    "empty-disk": "refill", EmptyDiskFoundsCluster = "found-cluster", EmptyDiskIgnored = "same-node";

    // Gossip about an older layout is answered with the present one. Wrong: it is ignored if no
    // change waits for its sender (F3).
    "stale-gossip": "answered", StaleGossipIgnored = "ignored";

    // A change waits for the nodes that are to join as for all others. Wrong: it does not (F6).
    "joiners": "awaited", JoinersOnTrust = "on-trust";

    // A change does not wait for members that were declared down. Wrong: it waits for every member
    // (F8).
    "declared-down": "not-awaited", DeclaredDownAwaited = "awaited";

    // G: Merkle trees.

    // A Merkle tree hashes a copy's canonical form: values and version stamps. Wrong: the hash
    // depends on the order in which versions arrived (G1); it covers the version stamps alone (G5).
    "tree-hash": "canonical", TreeHashByArrival = "by-arrival", TreeHashOfClocks = "clocks-only";

    // The records of a tree reach the disk together with the copy that they describe. Wrong: later,
    // and what a crash loses is not rebuilt (G2).
    "tree-update": "with-data", TreeUpdatedLater = "later";

    // An exchange merges the other node's object. Wrong: it replaces the copy, even if that has
    // changed since the trees were compared (G3).
    "exchange": "merges", ExchangeCopies = "copies";
}
