//! Switches that re-create known bugs. Each switch is a protocol *decision* with one safe choice
//! and one or more wrong choices. Each bug in the museum of known bugs is a wrong choice.
//!
//! Only a checker scenario can select a wrong choice; a node's configuration file has no key for a
//! [`Policy`]. Without the feature `museum`, wrong choices have no names and [`Policy::has`] is
//! always false. The compiler therefore removes the buggy code from a production node.

/// Declares the decisions. Each entry gives a decision's name, the name of its safe choice, and
/// then its wrong choices. Do not reorder the entries: a scenario prints its choices in this order,
/// and traces store a hash of that text.
macro_rules! decisions {
    ($($decision:literal: $safe:literal $(, $Wrong:ident = $choice:literal)+;)*) => {
        /// A deliberately wrong protocol choice, which re-creates a known bug. The comments in
        /// `policy.rs` describe each choice.
        #[derive(Clone, Copy, Debug)]
        pub enum Wrong {
            $($(#[doc = concat!("`", $decision, " = ", $choice, "`")] $Wrong,)+)*
        }

        impl Policy {
            /// The names of the decisions, each with the names of its choices. The safe choice
            /// comes first.
            pub const DECISIONS: &'static [(&'static str, &'static [&'static str])] = &[
                $(($decision, &[$safe, $(#[cfg(feature = "museum")] $choice,)+]),)*
            ];

            /// All wrong choices. Each entry has the decision's name, the choice's name, and the
            /// choice's bit in a `Policy`.
            const WRONG: &'static [(&'static str, &'static str, u128)] = &[
                $($(#[cfg(feature = "museum")] ($decision, $choice, 1 << Wrong::$Wrong as u64),)+)*
            ];
        }
    };
}

const _: () = assert!(Policy::WRONG.len() <= 128, "a `Policy` has one bit for each bug");

/// The set of known bugs that a node deliberately re-creates. It is empty by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Policy(u128);

impl Policy {
    /// Decisions that have no effect on the core, with the names of their choices. Stored scenarios
    /// and journals name them, so [`Policy::choose`] accepts these choices and ignores them.
    pub const RETIRED: &'static [(&'static str, &'static [&'static str])] = &[
        ("fetched-keys", &["gained", "all"]),
        ("ended-cleanup", &["recorded", "repeated"]),
        ("new-disk-counter", &["far-above", "next"]),
        ("small-batches", &["count-or-bytes", "count"]),
        ("refill-at-restart", &["reviewed", "kept"]),
    ];

    /// All decisions that a file may name: [`Self::DECISIONS`], and then [`Self::RETIRED`].
    pub fn accepted() -> impl Iterator<Item = (&'static str, &'static [&'static str])> {
        Policy::DECISIONS.iter().chain(Policy::RETIRED).copied()
    }

    /// Whether the deliberate bug `wrong` is enabled.
    #[inline]
    pub const fn has(self, wrong: Wrong) -> bool {
        cfg!(feature = "museum") && self.0 >> wrong as u64 & 1 == 1
    }

    /// Selects `choice` for the protocol decision named `decision`. Returns `false` if either name
    /// is unknown.
    pub fn choose(&mut self, decision: &str, choice: &str) -> bool {
        if !Policy::accepted().any(|(name, choices)| name == decision && choices.contains(&choice))
        {
            return false;
        }
        for (_, name, bit) in Policy::WRONG.iter().filter(|(of, ..)| *of == decision) {
            self.0 = if *name == choice { self.0 | bit } else { self.0 & !bit };
        }
        true
    }

    /// Returns the name of each decision and the name of its selected choice, in the order of
    /// [`Self::DECISIONS`].
    pub fn choices(self) -> impl Iterator<Item = (&'static str, &'static str)> {
        Policy::DECISIONS.iter().map(move |&(decision, choices)| {
            let mut wrong = self.unsafe_choices();
            wrong.find(|(of, _)| *of == decision).unwrap_or((decision, choices[0]))
        })
    }

    /// Returns each decision that is set to a wrong choice, with the name of that choice.
    pub fn unsafe_choices(self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let wrong = Policy::WRONG.iter().filter(move |(.., bit)| self.0 & bit != 0);
        wrong.map(|&(decision, choice, _)| (decision, choice))
    }
}

decisions! {
    // A: versions.

    // An actor is the identity of a writer in a version vector.
    // Correct: a new version's actor is the coordinator, with its incarnation and epoch.
    // Museum bugs A2, A6, A15, B1, B2 and G5: the actor is only the node id.
    // Museum bug A5: the actor is the node's start time, which other nodes may share.
    // Museum bug A7: the actor is the client.
    "actor": "epoch", ActorNode = "node", ActorStartTime = "start-time", ActorClient = "client";

    // Correct: a new version's counter is this node's stored counter plus one. If the copy or the
    // context has a higher counter, the put starts a new epoch instead.
    // Museum bugs A3 and A4: the counter comes from the coordinator's copy, so it restarts at 1 if
    // there is no copy.
    // Museum bug A15: the counter comes from the client's context.
    "counter": "recorded", CounterOfCopy = "of-copy", CounterOfContext = "of-context";

    // Correct: after a put, the version vector has the dots (write ids) of the old copy, the dots
    // of the client's context, and the new dot.
    // Museum bug A16: the vector also gets all earlier dots of the same writer (actor), even those
    // that the coordinator's copy has not seen.
    "claims": "known", ClaimsAllBefore = "all-before";

    // Correct: a put replaces the versions that its client has read.
    // Museum bug A8: a put replaces all siblings or none, because they share one clock.
    // Museum bug H4: a put replaces nothing, because its context is ignored.
    "replaces": "covered", ReplacesAllOrNothing = "all-or-nothing", ReplacesNothingRead = "nothing-read";

    // Correct: an oversized vector clock drops its oldest entries first, and the coordinator's
    // entry last.
    // Museum bug A12: the clock drops its newest entries first.
    "truncation": "oldest-first", TruncatesNewestFirst = "newest-first";

    // Correct: during a layout change, a coordinator sends the new object to the next owners.
    // Museum bug A9: it also sends them the client's request, and they coordinate the put again.
    "handover": "object", HandsOverRequest = "request";

    // Correct: a node forwards a put to a second coordinator only if the first has refused it.
    // Museum bug A10: the node also does so after a timeout, when the put may have been applied.
    "second-coordinator": "after-refusal", SecondCoordinatorAfterTimeout = "after-timeout";

    // B: deletes.

    // Correct: every node of the cluster must agree before a tombstone is removed.
    // Museum bugs B1, B3, B6 and B12: only the key's owners must agree.
    // Museum bugs B4 and B5: the key's first owner removes it after a delay, without asking.
    "reap-rule": "every-node", ReapedByPrimaries = "primaries", ReapedAlone = "alone";

    // Correct: if a tombstone could not be removed, the node tries again later.
    // Museum bug B7: the node gives up, and the tombstone stays forever.
    "failed-reap": "tried-again", FailedReapGivenUp = "given-up";

    // Correct: an owner refuses to store a tombstone that it has just removed.
    // Museum bug B5: the owner stores it again, so anti-entropy can undo every removal.
    "reaped-tombstone": "refused", ReapedTombstoneTaken = "taken-again";

    // Correct: a delete leaves a tombstone on each replica.
    // Museum bug B11: each replica removes the deleted versions and keeps no tombstone.
    "deletion": "tombstone", DeletionRemoves = "removal";

    // Correct: while data moves, a delete goes to the owners in both layouts, like any put.
    // Museum bug B9: a delete goes only to the old owners.
    "moving-deletes": "forwarded", MovingDeletesKept = "kept";

    // C: quorums.

    // Correct: a request that asks for a strict or a sloppy quorum gets that kind.
    // Museum bug C6: the request always gets the configured kind.
    "request-quorum": "honoured", RequestQuorumIgnored = "ignored";

    // Correct: a put that has not reached its quorum is reported as "maybe applied".
    // Museum bug C2: the client is told that the put was not applied.
    "failed-put": "maybe-applied", FailedPutNotApplied = "not-applied";

    // Correct: a put fails if too few replicas answer and no fallback is left. Museum bug C7: the
    // coordinator stores a hint for each missing replica, and counts each hint as an
    // acknowledgement.
    "stand-in": "nobody", CoordinatorStandsIn = "coordinator";

    // Correct: read repair writes to all owners that lack part of the merged object.
    // Museum bug C8: read repair skips owners that have no copy at all.
    "repair-set": "all-that-lack", RepairsStaleOnly = "stale-only";

    // D: hints.

    // Correct: a fallback deletes a hint once the owner has durably merged exactly this hint.
    // Museum bug D1: the fallback deletes the hint as soon as it has sent it.
    // Museum bug D2: the fallback deletes the hint once the owner has merged any hint of the key.
    "hint-release": "when-merged", HintReleasedOnSend = "on-send", HintReleasedByKey = "by-key";

    // Correct: a node merges a received object with its own copy.
    // Museum bug D4: the node overwrites its copy.
    // Museum bug H3: of two objects with the same timestamp, the node keeps the first to arrive.
    // Museum bug A14: the node stamps the object with its own id before merging.
    "store": "merge", StoreOverwrites = "overwrite", StoreKeepsFirstOfTie = "first-of-tie", StoreRestamps = "restamped";

    // Correct: a node finds the owners of its hints by reading its disk.
    // Museum bug D3: the list of these owners is kept only in memory, so a restart loses it.
    "hint-index": "on-disk", HintIndexInMemory = "in-memory";

    // Correct: a hint for a node that no longer owns the key goes to the key's new owners.
    // Museum bug D5: the hint is dropped.
    "homeless-hint": "rehomed", HomelessHintDropped = "dropped";

    // Correct: an old owner removes its copy only after all new owners have confirmed that they
    // hold it, and the layout change has ended.
    // Museum bug D6: the old owner removes its copy as soon as it has sent it.
    "donor": "keeps-until-settled", DonorKeepsUntilSent = "keeps-until-sent";

    // E and F: layouts and gossip.

    // Correct: each replica's answer to a put counts once towards the quorum.
    // Museum bug E5: every answer counts, even a duplicate.
    "tally": "replicas", TallyOfMessages = "messages";

    // Correct: while data moves, a put needs one quorum of the old owners and one of the new.
    // Museum bug E1: the put is sent to the new owners, but does not wait for them.
    // Museum bug E3: the put stops waiting for the new owners if one of them is suspected.
    // Museum bug E6: the put needs only one quorum among the old and new owners together.
    "put-quorum": "each-layout", PutQuorumOfPresent = "present-layout", PutQuorumUnlessSuspected = "unless-suspected",
        PutQuorumOfAny = "any-layout";

    // Correct: a new owner fetches its copies from all other owners.
    // Museum bug E2: it fetches from only one of them.
    "fetch": "from-all", FetchesFromOne = "from-one";

    // Correct: while data moves, gets read from the old owners.
    // Museum bug E4: gets already read from the new owners.
    "moving-reads": "present-owners", MovingReadsOfNext = "next-owners";

    // Correct: while an owner is still fetching its data, its copies do not count towards read
    // quorums. Museum bug E4: the owner answers gets with whatever it has fetched so far.
    "while-refilling": "refuses", AnswersWhileRefilling = "answers";

    // Correct: two nodes compare their layouts by hash.
    // Museum bug E7: they compare only the version numbers.
    "same-layout": "hash", SameLayoutByVersion = "version";

    // Correct: a layout change enters each stage only when all participating nodes are ready.
    // Museum bug E8: the change takes effect immediately on the node where it is committed.
    "commit": "agreed", CommitAtOnce = "at-once";

    // Correct: a member with an empty disk fetches the other owners' copies before it serves reads.
    // Museum bug E11: the member founds a new cluster.
    // Museum bug F7: the member continues as if it had lost nothing.
    "empty-disk": "refill", EmptyDiskFoundsCluster = "found-cluster", EmptyDiskIgnored = "same-node";

    // Correct: if a peer gossips about an older layout, the node replies with the current layout.
    // Museum bug F3: the node ignores such gossip, unless a layout change is waiting for that peer.
    "stale-gossip": "answered", StaleGossipIgnored = "ignored";

    // Correct: a layout change waits for joining nodes, as it does for members.
    // Museum bug F6: the change does not wait for joining nodes.
    "joiners": "awaited", JoinersOnTrust = "on-trust";

    // Correct: a layout change does not wait for members that were declared down.
    // Museum bug F8: the change waits for every member.
    "declared-down": "not-awaited", DeclaredDownAwaited = "awaited";

    // G: Merkle trees.

    // Correct: a Merkle tree hashes a copy's canonical form, with values and version stamps.
    // Museum bug G1: the hash depends on the order in which the versions arrived.
    // Museum bug G5: the hash covers only the version stamps.
    "tree-hash": "canonical", TreeHashByArrival = "by-arrival", TreeHashOfClocks = "clocks-only";

    // Correct: a Merkle tree's records reach the disk together with the copy that they describe.
    // Museum bug G2: they are written later, and are not rebuilt if a crash loses them.
    "tree-update": "with-data", TreeUpdatedLater = "later";

    // Correct: anti-entropy merges the other node's object into the local copy.
    // Museum bug G3: it overwrites the copy, even if that changed after the trees were compared.
    "exchange": "merges", ExchangeCopies = "copies";

    // Further bugs of the museum.

    // Correct: a node that has missed a part of a layout change hands its old copies to the
    // owners. Museum bug E14: it drops them, although the owners may not have fetched them.
    "unfetched-copy": "handed-off", UnfetchedCopyDropped = "dropped";

    // Correct: after a disk loss, a node refuses requests until a member confirms its layout.
    // Museum bug E15: the node serves at once, with the founding members and quorums.
    "unconfirmed-layout": "refuses", ServesUnconfirmed = "serves";

    // Correct: a replica's answer counts only under the layouts in which it was given.
    // Museum bug E16: a put counts an answer from before a layout change, although the replica
    // now has a different role.
    "earlier-answer": "void", EarlierAnswerCounts = "counts";

    // Correct: with `one-durable`, all replicas write a put durably while the layout changes.
    // Museum bug E17: only one replica does, and that one may lose the key.
    "moving-durability": "all", OneDurableInChange = "one";

    // Correct: if a fallback becomes an owner of a key, it hands off its hints of that key
    // before the layout change ends.
    // Museum bug E18: the change ends while one disk has both the hint and the owner's copy, so
    // the put is on fewer than W disks.
    "gained-hint": "handed-off", GainedHintKept = "kept";

    // Correct: only a current member starts the stages of a layout change in which data moves
    // and in which gets switch to the new owners.
    // Museum bug E19: a joining node starts them too, even while the members withdraw the
    // change.
    "stage-opener": "member", JoinerOpensStages = "any-node";

    // Correct: if two different layouts have the same version, or two competing changes are in
    // the same stage, the one with the larger hash wins.
    // Museum bug E20: each node keeps its own layout, and the cluster stays split.
    "rival-layouts": "one-wins", RivalLayoutsStay = "both-stay";

    // Correct: if the cluster removes tombstones, a node with a new disk accepts no copies
    // until half of the members have confirmed its layout.
    // Museum bug B13: one member's confirmation is enough, although that member may have been
    // removed while it was down, and still hold deleted values.
    "refill-source": "confirmed", RefillsFromAnyMember = "any-member";

    // Correct: if a replica has dropped a request because it had an older layout, the
    // coordinator resends the request as soon as the replica has the current layout.
    // Museum bug E21: the coordinator notices that only from `Gossip`. If the replica sends
    // `News` instead, the request fails.
    "ask-again": "after-news-too", AskedAgainAfterGossip = "after-gossip";

    // Correct: a layout change may remove a node that is declared down but still runs. The
    // change first waits for the puts that were forwarded to that node. The removed node
    // refuses its open gets.
    // Museum bug E22: these puts and gets time out.
    "requests-at-removal": "ended", RequestsAbandoned = "abandoned";

    // Correct: with last-writer-wins, a coordinator raises a put's timestamp above that of its
    // own copy, and above the one that the client has read.
    // Museum bug H5: the coordinator uses its clock unchanged, as Cassandra does. A write at
    // level ALL can then lose to an older write.
    "stamp": "raised", StampAsGiven = "as-given";

    // Canaries: each of the wrong choices below makes some test fail, which shows that the test can
    // fail. They are not listed in the museum of known bugs.

    // Correct: a node that sends its copies to another owner (a refill) uses large pages, and omits
    // keys that are created after the refill began. The scan for removable tombstones omits new
    // keys too.
    // Canary: pages are small, and both scans include new keys. The scans may then never end while
    // clients keep adding keys.
    "new-keys": "omitted", ChasesNewKeys = "chased";

    // Correct: a node resends its rollback counter to a neighbour that refills after a disk
    // loss. If a neighbour does not vouch for the counter of a restarted node, that node begins a
    // new incarnation.
    // Canary: a neighbour with a new disk lets any old backup pass the rollback
    // check. The restored node then reuses dots and loses a write.
    "forgotten-counter": "repeated", ForgottenCounterVouches = "vouches";

    // Correct: while data moves, a suspected owner gets a fallback that has no other role in the
    // put. If there is none and the owner is declared down, a node that gains the key counts for
    // that owner in the old layout's quorum.
    // Canary: a suspected owner is left without a fallback if its usual fallback is an owner in the
    // other layout, and a sloppy put then fails. Also, the cleanup after the change may move a hint
    // that the coordinator of an open put still needs, and that put then fails.
    "moving-fallback": "replaced", MovingFallbackDropped = "dropped";

    // Correct: a node confirms that a neighbour's disk is current (vouches for it) only if the node
    // has received the neighbour's rollback counter since its own start.
    // Canary: the node also relies on a counter from its own disk. If both nodes are restored from
    // backups of the same moment, the neighbour's backup passes the rollback check. That neighbour
    // then reuses dots and loses a write.
    "restored-counters": "reset", RestoredCountersVouch = "kept";

    // Correct: during a layout change, a request prefers fallbacks that own the key in neither
    // layout.
    // Canary: a get may choose the node that gains the key. The get then fails,
    // because that node is still fetching the key.
    "first-fallback": "free", FallbackInRingOrder = "next-on-ring";

    // Correct: a node begins a new incarnation unless its disk records a clean stop.
    // Canary: the node treats every stop as clean. A snapshot from just before a crash then passes
    // the rollback check, and the node reuses dots. The model has no clean stops, so this choice
    // also lets the checker test the other conditions of that check.
    "unclean-stop": "doubted", UncleanStopTrusted = "trusted";

    // Correct: while data moves, only an owner in the layout that serves reads coordinates a put.
    // Canary: an owner in either layout coordinates. A replica that acknowledges the put and then
    // loses its disk may fetch its data again without asking the coordinator. The replica then
    // lacks the put, and a strict get misses it.
    "moving-coordinator": "read-owner", AnyOwnerCoordinates = "any-owner";

    // Correct: a node that does not own a key refuses a put that was forwarded under an earlier
    // layout, unless it would choose itself as a fallback.
    // Canary: a former owner takes itself for a fallback. It acknowledges a hint although all owners
    // are up, and a get misses the put.
    "late-forward": "refused", LateForwardTaken = "taken";
}
