//! Museum bugs in merging two nodes' views of the cluster's membership. With each buggy rule, the
//! result depends on the order of the messages, or on which node receives which message.

use super::placement::cluster;
use super::{Found, Tried, look};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Membership, Stage};
use std::collections::BTreeSet;

/// A minimal ring with a single partition. It stores the partition's owner, and a vector clock that
/// counts how often each of two nodes has changed the owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct OldRing {
    clock: [u8; 2],
    owner: u8,
}

/// A change of the ring: a node assigns the partition to `owner`. If `by_force` is set, the ring's
/// vector clock is not incremented.
#[derive(Clone, Copy)]
struct Edit {
    owner: u8,
    by_force: bool,
}

impl OldRing {
    fn edited(self, by: usize, edit: &Edit) -> OldRing {
        let mut clock = self.clock;
        clock[by] += u8::from(!edit.by_force);
        OldRing { clock, owner: edit.owner }
    }

    /// Merges two rings by keeping the one with the newer clock. For equal clocks it keeps `self`,
    /// and for concurrent clocks the larger owner wins.
    fn reconcile(self, heard: OldRing) -> OldRing {
        let clock = [0, 1].map(|node| self.clock[node].max(heard.clock[node]));
        match (clock == self.clock, clock == heard.clock) {
            (true, _) => self,
            (_, true) => heard,
            _ => OldRing { clock, owner: self.owner.max(heard.owner) },
        }
    }
}

/// Museum bug E10: a forced change of the ring does not increase the ring's version. Two different
/// rings can then have the same version, and each node keeps its own ring for ever.
pub(super) fn unversioned_ring() -> Tried {
    let edits = || {
        let edit = |kind: u8| Edit { owner: kind % 2, by_force: kind / 2 == 1 };
        let kinds = move || (0..4).map(edit);
        let pairs = kinds().flat_map(move |first| kinds().map(move |second| vec![first, second]));
        [Vec::new()].into_iter().chain(kinds().map(|edit| vec![edit])).chain(pairs)
    };
    let ring = |by: usize, edits: &[Edit]| {
        let founding = OldRing { clock: [0, 0], owner: 0 };
        edits.iter().fold(founding, |ring, edit| ring.edited(by, edit))
    };
    let rings =
        edits().flat_map(|mine| edits().map(move |theirs| (ring(0, &mine), ring(1, &theirs))));
    let broken = look(rings, |(a, b)| {
        (a.reconcile(*b) != b.reconcile(*a)).then(|| {
            format!(
                "version {:?} with the partition at n{} and version {:?} with it at n{} stay apart",
                a.clock, a.owner, b.clock, b.owner
            )
        })
    });
    Tried { broken, safe: reconciled() }
}

/// Tests our own rule for merging two views of the membership. The merge must be idempotent,
/// commutative and associative. The test tries all triples of views that can arise in one cluster
/// after a few commands.
fn reconciled() -> Found {
    let states = reachable(4);
    let all = || states.iter();
    let triples = all().flat_map(|a| all().flat_map(move |b| all().map(move |c| [a, b, c])));
    let meet = |[a, b, c]: &[&Membership; 3]| can_meet(a, b) && can_meet(b, c) && can_meet(a, c);
    look(triples.filter(meet), |[a, b, c]| {
        let is_sound = a.merge(a) == **a
            && a.merge(b) == b.merge(a)
            && a.merge(b).merge(c) == a.merge(&b.merge(c));
        (!is_sound).then(|| format!("{a}; {b}; {c}"))
    })
}

/// Whether two views of the membership can exist at the same time in a real cluster. In a real
/// cluster, different ring layouts have different versions, and only one membership change moves
/// data at a time.
fn can_meet(a: &Membership, b: &Membership) -> bool {
    let both = a.change().zip(b.change());
    let meet = both.is_none_or(|(mine, theirs)| {
        let leads_back = a.is_withdrawal() || b.is_withdrawal();
        mine.layout == theirs.layout
            || leads_back
            || mine.stage.min(theirs.stage) == Stage::Proposed
    });
    a.version() != b.version() || (a.current() == b.current() && meet)
}

/// Returns all memberships that a cluster of two nodes can reach in at most `steps` steps. A step
/// is an operator's command, or the start of the next stage of a layout change.
fn reachable(steps: usize) -> Vec<Membership> {
    let mut states = vec![founding()];
    let mut layer = states.clone();
    for _ in 0..steps {
        let next: Vec<Membership> = layer.iter().flat_map(next).collect();
        layer = Vec::new();
        for state in next {
            if !states.contains(&state) {
                states.push(state.clone());
                layer.push(state);
            }
        }
    }
    states
}

fn next(from: &Membership) -> Vec<Membership> {
    let Some(change) = from.change() else {
        let leaves = [0, 1].into_iter().filter_map(|node| from.current().leave(NodeId(node)).ok());
        return leaves.map(|layout| from.propose(layout)).collect();
    };
    let mut next = vec![from.advance()];
    if !from.is_withdrawal() {
        next.extend([0, 1].map(|node| from.declare_down(NodeId(node))));
        next.extend([0, 1].map(|node| from.declare_up(NodeId(node))));
        next.extend((change.stage == Stage::Proposed).then(|| from.withdraw()));
    }
    next
}

fn founding() -> Membership {
    Membership::founding(cluster(2, 1, &[None, None]), &())
}

/// The owner of each of three partitions.
type Owners = [u8; 3];

/// Museum bug E9: if two nodes disagree on a partition's owner, each picks one of the two owners at
/// random. The nodes may swap their opinions in every round, and then never agree.
pub(super) fn random_ring() -> Tried {
    let ring = |case: u8| -> Owners { [0, 1, 2].map(|partition| case >> partition & 1) };
    let rings = || (0..8).map(ring);
    let dice = || (0..8u8).flat_map(|mine| (0..8u8).map(move |theirs| (mine, theirs)));
    let cases = rings()
        .flat_map(move |a| rings().flat_map(move |b| dice().map(move |thrown| (a, b, thrown))));
    let pick = |mine: Owners, heard: Owners, die: u8| -> Owners {
        [0, 1, 2].map(|p| if die >> p & 1 == 1 { heard[p] } else { mine[p] })
    };
    let broken = look(cases, |&(a, b, (first, second))| {
        let (after_a, after_b) = (pick(a, b, first), pick(b, a, second));
        let is_swapped = a != b && (after_a, after_b) == (b, a);
        is_swapped.then(|| format!("{a:?} and {b:?} become {after_a:?} and {after_b:?}"))
    });
    let states = reachable(5);
    let pairs = states.iter().flat_map(|a| states.iter().map(move |b| (a, b)));
    let safe = look(pairs.filter(|(a, b)| can_meet(a, b)), |(a, b)| {
        (a.merge(b) != b.merge(a)).then(|| format!("{a}; {b}"))
    });
    Tried { broken, safe }
}

/// An event after both nodes have learned that a member was removed.
#[derive(Clone, Copy)]
enum Since {
    /// The node's record of the removal expires.
    Forgets(usize),
    /// This node receives the other node's current view of the membership.
    Hears(usize),
    /// The node receives a message from before the removal.
    HearsOld(usize),
}

fn told(run: &[Since]) -> String {
    let told = |since: &Since| match since {
        Since::Forgets(node) => format!("n{node} forgets"),
        Since::Hears(node) => format!("n{node} hears n{}", 1 - node),
        Since::HearsOld(node) => format!("n{node} hears what is old"),
    };
    let told: Vec<String> = run.iter().map(told).collect();
    format!("{}: there it is again", told.join(", "))
}

/// Museum bug F1: each node forgets the removal of a member after its own timeout. A node that
/// still remembers the removal may then mention the member. A node that has forgotten adds the
/// member again.
pub(super) fn forgotten_member() -> Tried {
    let kinds = [Since::Forgets(0), Since::Forgets(1), Since::Hears(0), Since::Hears(1)];
    let old = [Since::HearsOld(0), Since::HearsOld(1), Since::Hears(0), Since::Hears(1)];
    let runs = |kinds: [Since; 4]| {
        let all = (1..=6).flat_map(|steps| (0..4usize.pow(steps)).map(move |case| (steps, case)));
        all.map(move |(steps, case)| {
            let kind = |step: u32| kinds[case / 4usize.pow(step) % 4];
            (0..steps).map(kind).collect::<Vec<Since>>()
        })
    };
    let broken = look(runs(kinds), |run| {
        let mut knows = [true, true];
        let is_back = run.iter().any(|since| match *since {
            Since::Forgets(node) => {
                knows[node] = false;
                false
            }
            Since::Hears(node) => !knows[node] && knows[1 - node],
            Since::HearsOld(_) => false,
        });
        is_back.then(|| told(run))
    });
    Tried { broken, safe: remembered(runs(old)) }
}

/// Tests our own rule against museum bug F1 (a removed member returns). We record a removal in the
/// layout's version, which never expires, so no node can forget it.
fn remembered(runs: impl Iterator<Item = Vec<Since>>) -> Found {
    let gone = NodeId(1);
    let leave = founding().current().leave(gone).expect("one stays");
    let old = founding().propose(leave).advance();
    let removed = old.advance().advance();
    look(runs, |run| {
        let mut known = [removed.clone(), removed.clone()];
        let is_back = run.iter().any(|since| {
            let (node, heard) = match *since {
                Since::Forgets(node) | Since::HearsOld(node) => (node, old.clone()),
                Since::Hears(node) => (node, known[1 - node].clone()),
            };
            known[node] = known[node].merge(&heard);
            known[node].members().any(|member| member.id == gone)
        });
        is_back.then(|| told(run))
    })
}

/// A rumour about one member: its incarnation number, and whether it is dead.
type Rumour = (u8, bool);

/// Museum bug F2: a node that already considers a member dead ignores a newer rumour of that
/// member's death. The node therefore keeps an old incarnation number for the member. Later, an
/// outdated "alive" rumour with a higher number arrives, and the node wrongly accepts it.
pub(super) fn dead_twice() -> Tried {
    let rumours = (0..3usize.pow(4)).map(|case| {
        let kind = |number: u8| case / 3usize.pow(u32::from(number)) % 3;
        (0..4).filter(|n| kind(*n) > 0).map(|n| (n + 1, kind(n) == 1)).collect::<Vec<Rumour>>()
    });
    let broken = look(rumours.flat_map(orders), |heard| {
        let believed = heard.iter().fold((0, false), |known, rumour| believe(known, *rumour)).1;
        let truth = heard.iter().max().is_some_and(|(_, is_dead)| *is_dead);
        let told = || {
            heard.iter().map(
                |(n, is_dead)| if *is_dead { format!("dead@{n}") } else { format!("alive@{n}") },
            )
        };
        (believed != truth).then(|| told().collect::<Vec<_>>().join(", "))
    });
    Tried { broken, safe: declared() }
}

fn believe(known: Rumour, heard: Rumour) -> Rumour {
    match (known, heard) {
        // The bug: a second rumour of death is ignored, even if its incarnation number is higher.
        ((_, true), (_, true)) => known,
        ((number, _), (newer, false)) if newer <= number => known,
        ((number, _), (newer, true)) if newer < number => known,
        _ => heard,
    }
}

/// Tests our own merge rule. A member is declared down and up several times. The last declaration
/// must win, whatever the order in which the declarations arrive.
fn declared() -> Found {
    let node = NodeId(0);
    let leave = founding().current().leave(NodeId(1)).expect("one stays");
    let turn = |of: &Membership| {
        if of.down().contains(&node) { of.declare_up(node) } else { of.declare_down(node) }
    };
    let declared: Vec<_> =
        std::iter::successors(Some(founding().propose(leave)), |of| Some(turn(of)))
            .take(5)
            .collect();
    let subsets = (1..1usize << declared.len())
        .map(|set| (0..declared.len()).filter(|turn| set >> turn & 1 == 1).collect::<Vec<_>>());
    look(subsets.flat_map(orders), |heard| {
        let all = heard.iter().map(|turn| declared[*turn].clone());
        let merged = all.reduce(|known, heard| known.merge(&heard));
        let last = heard.iter().max().map(|turn| declared[*turn].clone());
        (merged != last).then(|| format!("turns {heard:?}"))
    })
}

fn orders<T: Clone + Ord>(things: Vec<T>) -> Vec<Vec<T>> {
    let Some((first, rest)) = things.split_first() else { return vec![things] };
    let with_first = |order: Vec<T>| {
        (0..=order.len()).map(move |at| {
            let (before, after) = order.split_at(at);
            [before, std::slice::from_ref(first), after].concat()
        })
    };
    orders(rest.to_vec())
        .into_iter()
        .flat_map(with_first)
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect()
}
