//! Measures which bugs planted in the protocol core are detected by the property `refines` alone.
//! That property compares each step of a node with the proved model.

use crate::copy::Copy;
use crate::everything;
use crate::list::{CORE, Catcher, Mistake};

/// The state limit of each scenario, when the property `refines` is expected to detect the planted
/// bug.
const STATES: u64 = 5_000;

/// The state limit of each scenario, when the property `refines` is expected to miss the planted
/// bug. The limit is low because such a bug is tried in every scenario.
const STATES_IF_ALLOWED: u64 = 300;

const NEVER_HAPPENS: &str =
    "an exchange, a repair, a handoff, a refill or a removal never happens, or never ends";

/// The planted bugs that the property `refines` misses, although the proved model describes their
/// mechanism. They are grouped by the reason.
const ALLOWED: &[(&str, &[&str])] = &[
    (
        "it shows only with buffered writes",
        &[
            "a-promise-is-left-in-the-buffer",
            "nobody-writes-durably",
            "what-is-held-is-not-written-again",
            "a-lone-replica-buffers",
            "only-buffered-mode-buffers",
            "indexes-survive-a-lost-buffer",
            "a-layout-is-buffered-like-data",
            "later-fallbacks-buffer",
            "what-a-change-brings-is-noted-in-the-buffer",
            "an-unexpected-coordinator-buffers",
            "a-lost-disk-is-noted-in-the-buffer",
            "a-replica-chooses-its-durability",
            "a-hint-for-an-absent-heir-is-buffered",
            "a-home-buffers-what-it-is-given-back",
            "a-rehomed-hint-waits-in-the-buffer",
            "new-owners-buffer-what-they-fetch",
            "refill-progress-is-durable-before-its-pages",
            "counters-go-on-after-a-lost-buffer",
            "sessions-go-on-after-a-lost-buffer",
            "only-the-counter-under-the-sweep-is-distrusted",
        ],
    ),
    (
        "it is in the check for a backup that was restored unnoticed",
        &[
            "a-counter-vouches-for-every-start",
            "a-clean-stop-counts-for-ever",
            "a-forgotten-counter-needs-no-new-name",
            "a-counter-from-the-disk-vouches",
            "each-restart-in-doubt-writes-under-a-new-name",
            "an-old-disk-lives-on",
            "a-new-disk-hears-no-counter",
            "a-disk-in-doubt-goes-on-with-its-names",
            "a-node-serves-before-its-neighbours-have-answered",
            "marks-of-silent-neighbours-rise",
            "a-new-disk-is-taken-for-old",
            "a-repeated-mark-is-believed",
            "an-answer-to-an-earlier-start-counts",
            "a-sweep-keeps-its-timer",
            "a-neighbour-answers-with-its-own-mark",
            "a-late-neighbour-is-believed",
            "a-node-in-doubt-asks-only-when-it-sends",
            "a-put-in-doubt-goes-to-the-unheard",
        ],
    ),
    (
        "it shows only with vector clocks or last-writer-wins",
        &[
            "a-stamp-ignores-what-the-writer-read",
            "a-clock-counts-from-the-coordinator-s-copy",
            "a-put-may-have-the-stamp-that-it-replaces",
            "a-clock-covers-what-the-coordinator-holds",
            "stamps-only-count",
            "equal-times-keep-what-is-here",
        ],
    ),
    (
        NEVER_HAPPENS,
        &[
            "a-reaper-does-not-repeat-its-order",
            "a-reaped-key-takes-no-repairs",
            "a-new-question-does-not-reopen-a-reaped-key",
            "a-leaving-node-coordinates",
            "a-leaver-takes-its-hints-along",
            "trees-are-rebuilt-while-layouts-are-cut-differently",
            "a-rehomed-hint-stays-a-hint",
            "a-start-does-not-look-for-leftovers",
            "declared-up-not-asked-again",
            "copies-of-former-owners-are-not-waited-for",
            "ranges-that-only-the-other-has-are-skipped",
            "missing-keys-are-not-asked-for",
            "a-swap-answers-only-who-has-nothing",
            "only-missing-keys-differ",
            "a-branch-never-becomes-a-leaf-again",
            "a-new-version-leaves-the-tree-as-it-is",
            "deleted-keys-are-not-in-the-tree",
            "a-sweep-indexes-only-for-the-reaper",
            "a-key-that-the-peer-has-is-only-asked-for",
            "no-repair-when-a-replica-is-silent",
            "a-satisfied-get-asks-nobody",
            "a-coordinator-sends-itself-the-repair",
            "a-home-answers-with-its-own-copy",
            "answered-put-is-finished",
            "a-refill-that-begins-anew-sets-no-timers",
            "a-sloppy-put-does-not-follow-up",
            "a-lap-over-the-tombstones-never-starts-again",
            "swap-reply-inclusion-reversed",
        ],
    ),
    (
        "a request fails or waits although it could succeed",
        &[
            "the-next-node-on-the-ring-stands-in",
            "a-confirmation-is-repeated-only-to-who-was-read",
            "a-fallback-that-gains-the-key-mislays-its-put",
            "an-heir-stands-in-within-both-quorums",
            "a-new-disk-refuses-every-session",
            "a-put-that-comes-home-is-refused",
            "who-has-caught-up-is-not-asked-again",
            "news-of-a-proposal-asks-nobody-again",
            "news-of-a-declaration-asks-nobody-again",
            "an-old-copy-goes-although-its-put-is-open",
            "a-node-that-has-left-is-not-heard",
            "a-change-ends-under-a-put",
            "a-removed-node-goes-on-reading",
            "a-get-is-admitted-like-a-put",
            "a-level-reads-both-layouts",
            "a-renewed-put-is-not-sent-again",
            "who-gains-keys-serves-no-reads",
            "the-larger-w-holds-in-both-layouts",
            "old-copies-do-not-count-during-the-fetch",
            "each-stage-fetches-again",
            "suspects-are-forwarded-to",
            "a-silent-coordinator-is-not-suspected",
            "who-has-refused-is-asked-again",
            "a-refilling-replica-cannot-confirm",
            "suspected-fallbacks-stand-in",
            "a-next-owner-is-fallback-enough",
            "replaced-suspects-are-asked-as-well",
            "a-replaced-owner-is-replaced-again",
            "only-silent-owners-are-replaced",
            "as-many-fallbacks-as-owners",
            "a-coordinator-does-not-stand-in-later",
            "suspects-without-a-fallback-are-not-asked",
            "a-quorum-must-still-be-silent",
            "a-level-cannot-lower-the-quorum",
            "a-number-excludes-the-coordinator",
            "a-quorum-is-rounded-up",
            "fallbacks-count-for-no-level",
            "a-level-needs-a-spare-replica",
            "a-level-must-still-be-silent",
            "a-get-with-r-copies-asks-nobody",
            "blocking-repair-sends-only-for-r",
            "a-sloppy-put-is-forwarded-only-to-owners",
            "a-fallback-refuses-a-sloppy-put",
            "an-each-quorum-put-stays-in-its-zone",
            "every-put-stays-in-its-zone",
            "a-zone-needs-all-its-owners",
            "each-quorum-includes-an-empty-local-zone",
            "a-put-that-comes-home-answers-the-refuser",
            "a-node-that-is-behind-sends-its-news",
        ],
    ),
    (
        "a refused put takes effect, or one request has two coordinators",
        &[
            "a-forward-begins-anew-in-a-new-layout",
            "a-failed-put-is-tried-elsewhere",
            "any-node-may-answer-a-forward",
            "a-forgotten-session-is-a-refusal",
            "a-removed-forwarder-refuses",
            "a-removed-coordinator-refuses",
            "a-refused-put-is-not-remembered",
            "a-silent-coordinator-is-a-refusal",
            "a-refusal-comes-before-admission",
            "an-overloaded-node-refuses-without-looking",
        ],
    ),
    (
        "it concerns monotonic reads or sloppy reads, which no theorem is about",
        &[
            "an-heir-in-a-cluster-of-n-nodes",
            "confirmations-of-either-layout-count",
            "only-who-was-read-confirms",
            "a-level-confirms-in-one-layout",
            "a-get-confirms-for-one-r",
            "a-get-confirms-for-the-configured-r",
            "any-copy-confirms",
            "r-replicas-confirm",
            "replicas-with-an-older-copy-hold-the-result",
            "a-blocking-get-returns-the-latest-copies",
            "a-full-coordinator-confirms",
            "a-stale-copy-confirms",
            "a-coordinator-confirms-what-it-has-only-read",
            "a-fallback-reads-one-hint",
            "blocking-repair-ignores-the-level",
        ],
    ),
    (
        "keys are placed differently, but alike on all nodes",
        &[
            "a-token-owns-its-own-position",
            "fallbacks-are-the-first-of-the-ring",
            "owners-may-share-a-zone",
            "even-placement-follows-the-ring",
            "every-placement-is-even",
            "even-placement-has-two-rounds",
            "a-chosen-owner-uses-up-its-zone-again",
            "nodes-without-a-zone-share-one",
        ],
    ),
    (
        "a put that should be refused is tried, and fails",
        &[
            "admission-counts-on-suspects",
            "an-impossible-level-is-tried",
            "one-possible-condition-admits-a-request",
            "admission-ignores-suspects",
        ],
    ),
    (
        "the comparison with the proved model uses the same code to tell strict from sloppy",
        &[
            "a-level-forgets-its-kind",
            "a-level-has-the-kind-of-the-cluster",
            "a-level-is-strict-by-default",
            "a-level-is-sloppy-by-default",
            "a-local-quorum-may-be-sloppy",
            "each-quorum-may-be-sloppy",
            "a-sloppy-request-overrides-its-zones",
        ],
    ),
    (
        "a request misses its consistency level, but the proved model knows only R and W",
        &[
            "a-fallback-that-became-an-owner-counts-twice",
            "a-level-reads-the-next-owners",
            "a-level-reads-the-old-owners",
            "a-level-writes-to-the-old-owners",
            "a-joining-node-has-no-zone",
            "pw-alone-is-not-a-level",
            "a-missing-count-ends-the-conditions",
            "all-spares-one-replica",
            "half-is-a-quorum",
            "fallbacks-count-for-pw",
            "a-timed-out-put-settles-for-w",
            "local-put-leaves-its-zone",
            "a-refused-local-put-leaves-its-zone",
            "a-local-pw-is-not-local",
            "the-first-owner-s-zone-is-local",
            "a-local-quorum-counts-all-zones",
            "a-zone-without-owners-uses-all-owners",
            "one-owner-speaks-for-its-zone",
            "each-quorum-is-one-majority",
            "each-quorum-skips-the-local-zone",
            "each-quorum-counts-two-zones",
            "a-node-without-a-zone-is-its-own-zone",
        ],
    ),
    (
        "a change is refused, never ends, or leads to another layout than was asked for",
        &[
            "a-change-waits-for-the-hint-of-a-dead-owner",
            "a-leaver-waits-until-it-has-no-hint",
            "the-last-declaration-heard-wins",
            "r-limits-every-declaration",
            "a-join-forgets-r-and-w",
            "a-peer-s-layout-must-have-the-configured-n",
            "r-and-w-may-exceed-n",
            "the-receiver-of-a-page-picks-its-own-keys",
        ],
    ),
    (
        "it breaks the premise P2, which concerns several nodes",
        &["r-owners-may-be-declared-down", "declarations-use-the-configured-quorums"],
    ),
    (
        "it does no harm in the steps that this test searches, which are all of written scenarios",
        &[
            "a-rehomed-hint-always-goes",
            "a-cleanup-forgets-what-it-has-put-off",
            "a-cleanup-ends-in-one-step",
            "a-withdrawal-does-not-wait-for-members-declared-down",
            "a-down-member-starts-to-move-beside-a-rival",
            "the-two-quorum-sizes-are-swapped",
            "a-home-outlives-the-layout",
            "a-rehomed-hint-overwrites-what-is-there",
            "an-exchange-timer-ends-during-a-sweep",
            "no-write-is-indexed-during-a-sweep",
            "a-clean-first-batch-needs-no-cleanup",
            "rehomed-hint-skips-this-node",
            "cleanup-judged-by-first-batch",
            "a-restart-forgets-that-the-layout-is-unconfirmed",
            "any-other-layout-is-the-next-one",
            "only-an-acknowledgement-continues-the-scan-of-hints",
            "awaited-hints-queue-behind-refused-ones",
        ],
    ),
];

fn is_within(mistake: &Mistake) -> bool {
    mistake.paths() == CORE && mistake.caught_by != Catcher::Hidden
}

#[test]
fn only_mistakes_that_exist_are_allowed() {
    let all = everything().1;
    for name in ALLOWED.iter().flat_map(|(_, names)| *names) {
        assert!(all.iter().any(|mistake| mistake.name == *name && is_within(mistake)), "{name}");
    }
}

#[test]
#[ignore = "takes minutes: it builds a copy of the core and searches scenarios once for each mistake"]
fn every_mistake_deviates_or_is_allowed_for_a_reason() {
    let (workspace, all) = everything();
    let copy = Copy::new(&workspace, &all);
    let refiner = ["--no-default-features", "--example", "refiner"];
    copy.build(&[&["build", "--release", "-p", "dynamo-models"], &refiner[..]].concat());
    assert_eq!(copy.refine(0, STATES_IF_ALLOWED), None, "without a mistake the core follows");
    let is_asked = |&(number, it): &(usize, &Mistake)| is_within(it) && it.is_selected(number);
    let asked = Vec::from_iter((1..).zip(&all).filter(is_asked));
    assert!(!asked.is_empty(), "MISTAKE and SHARE select no mistake");
    let mut unexpected = Vec::new();
    for (number, Mistake { mechanism, name, .. }) in asked {
        let reason = ALLOWED.iter().find(|(_, names)| names.contains(&name.as_str()));
        let found = copy.refine(number, if reason.is_some() { STATES_IF_ALLOWED } else { STATES });
        match (&found, reason) {
            (Some(said), _) => println!("{mechanism}/{name}: caught in {said}"),
            (None, Some((reason, _))) => println!("{mechanism}/{name}: allowed: {reason}"),
            (None, None) => println!("{mechanism}/{name}: MISSED"),
        }
        // A crash or a timeout of the program does not count as a deviation from the proved model.
        let deviates = found
            .as_ref()
            .is_some_and(|said| said.contains(".ivy") || said.contains(": the last step "));
        if deviates == reason.is_some() || found.is_some() != deviates {
            unexpected.push(name);
        }
    }
    assert!(unexpected.is_empty(), "not as `ALLOWED` says: {unexpected:?}");
}

/// `refines` checks only the steps that a node takes, so it cannot detect a bug that keeps a repair
/// from ever happening. The tests in `models/proofs/tests/rounds/` must detect those bugs.
#[test]
#[ignore = "builds a copy of the core; `.ci/thorough` runs it"]
fn a_repair_that_never_happens_breaks_a_rule_of_convergence() {
    let (workspace, all) = everything();
    let copy = Copy::new(&workspace, &all);
    assert_eq!(copy.rounds(0), None, "without a mistake the core follows");
    let (_, names) = ALLOWED.iter().find(|(reason, _)| *reason == NEVER_HAPPENS).unwrap();
    let mut missed = Vec::new();
    for (number, Mistake { mechanism, name, .. }) in (1..).zip(&all) {
        if names.contains(&name.as_str())
            && ["exchange", "hints", "refill"].contains(&mechanism.as_str())
        {
            match copy.rounds(number) {
                Some(rule) => println!("{mechanism}/{name}: {rule}"),
                None => missed.push(name),
            }
        }
    }
    // This bug shows only when a key is removed from a Merkle tree. Only reaping and layout changes
    // do that, and the round tests have neither.
    assert_eq!(missed, ["a-branch-never-becomes-a-leaf-again"]);
}
