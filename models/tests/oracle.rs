//! Checks the answers of `dynamo promises` with an independent search of quorum reads and writes.
//! That search shares no code with the checker or the protocol. It implements only the rules for
//! strict quorums from ARCHITECTURE.md:
//!
//! - The coordinator of a put stores it and sends it to all owners. It answers the client once W
//!   owners have stored the put.
//! - A get returns the merge of the first R copies. With blocking read repair, it first waits until
//!   N-R+1 owners store that merged result.
//! - A node that crashes forgets its requests. A node that loses its disk answers reads again only
//!   after it has copied the data from all other owners.
//!
//! The search omits read repair that runs after the answer, because it may always come too late.

use dynamo_allocator as _;
use dynamo_models::analyses::promises::{Promise, words::Answer};
use dynamo_models::scenario::{Cluster, Fault, FaultCounts, Quorum, ReadRepair, Settings};
use dynamo_models::search::{Limits, Threads};
use dynamo_protocol::policy::Policy;
use rustc_hash::FxHashSet;
use std::collections::HashMap;

/// A set of nodes or puts, as a bit mask.
type Set = u8;

/// The maximum number of owners of the key (N) that this search supports.
const MAX_N: usize = 3;

/// A cluster with strict quorums, and the single fault that may happen to it.
#[derive(Clone, Copy)]
struct World {
    n: u8,
    r: u8,
    w: u8,
    waits: bool,
    /// Whether an additional node, which is not an owner, also coordinates gets. This node never
    /// fails.
    has_bystander: bool,
    fault: Option<Fault>,
    /// The number of writing clients. Each of them puts once.
    puts: usize,
    /// For each reading client, the number of its gets.
    gets: &'static [u8],
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct State {
    /// The puts that each owner holds.
    copies: [Set; MAX_N],
    down: Set,
    /// The progress of an owner that lost its disk and fetches its data again; `None` at other
    /// times. The tuple holds that owner, the nodes that it has copied from, and the copies in
    /// flight to it.
    refill: Option<(usize, Set, Vec<Option<Set>>)>,
    is_faulty: bool,
    puts: Vec<Put>,
    readers: Vec<Reader>,
    /// The puts that were acknowledged, as a bit mask of their numbers.
    acknowledged: Set,
    /// The operations that have ended, as a bit mask of their numbers.
    ended: Set,
}

#[derive(Clone, PartialEq, Eq, Hash, Default)]
struct Put {
    /// The put's coordinator. `None` once the coordinator has forgotten the put.
    by: Option<usize>,
    has_begun: bool,
    /// The owners to which the put is in flight.
    to: Set,
    /// The owners that have stored the put.
    stored: Set,
    /// The operations that had ended before this put began.
    after: Set,
}

#[derive(Clone, PartialEq, Eq, Hash, Default)]
struct Reader {
    /// One pair for each finished get: the puts that it returned, and the operations that had ended
    /// before it began.
    returned: Vec<(Set, Set)>,
    open: Option<Get>,
    is_lost: bool,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Get {
    by: usize,
    answered: Set,
    merged: Set,
    /// The owners that hold the merged result of the get. `None` until R owners have answered.
    holders: Option<Set>,
    /// For each owner, the copy that it sent in its answer to the get.
    told: [Set; MAX_N],
    acknowledged: Set,
    after: Set,
}

fn size(set: Set) -> u8 {
    set.count_ones() as u8
}

impl World {
    /// Whether some run makes `is_broken` true.
    fn breaks(&self, is_broken: Violation) -> bool {
        let start = State {
            copies: [0; MAX_N],
            down: 0,
            refill: None,
            is_faulty: false,
            puts: vec![Put::default(); self.puts],
            readers: vec![Reader::default(); self.gets.len()],
            acknowledged: 0,
            ended: 0,
        };
        let (mut seen, mut left) = (FxHashSet::from_iter([start.clone()]), vec![start]);
        while let Some(state) = left.pop() {
            if is_broken(self, &state) {
                return true;
            }
            for next in self.next(&state) {
                if next != state && !seen.contains(&next) {
                    seen.insert(next.clone());
                    left.push(next);
                }
            }
        }
        false
    }

    fn next(&self, state: &State) -> Vec<State> {
        let mut all = Vec::new();
        let mut step = |change: &dyn Fn(&mut State)| {
            let mut next = state.clone();
            change(&mut next);
            all.push(next);
        };
        for node in 0..usize::from(self.n) {
            if state.down >> node & 1 == 1 {
                step(&|next| next.down &= !(1 << node));
                continue;
            }
            for put in (0..self.puts).filter(|put| !state.puts[*put].has_begun) {
                step(&|next| self.begin_put(next, put, node));
            }
            for reader in 0..self.gets.len() {
                if self.may_get(state, reader) {
                    step(&|next| self.begin_get(next, reader, node));
                }
            }
            if !state.is_faulty && self.fault.is_some() {
                step(&|next| self.fail(next, node));
            }
        }
        for reader in (0..self.gets.len()).filter(|_| self.has_bystander) {
            if self.may_get(state, reader) {
                step(&|next| self.begin_get(next, reader, self.n.into()));
            }
        }
        for (put, node) in (0..self.puts).flat_map(|put| (0..self.n).map(move |node| (put, node))) {
            if state.puts[put].to >> node & 1 == 1 {
                step(&|next| self.store(next, put, node.into()));
            }
        }
        for (reader, node) in (0..self.gets.len()).flat_map(|r| (0..self.n).map(move |n| (r, n))) {
            if state.readers[reader].open.is_some() && state.down >> node & 1 == 0 {
                step(&|next| self.hear(next, reader, node.into()));
            }
        }
        if let Some((lost, _, pages)) = &state.refill {
            for (from, page) in pages.iter().enumerate() {
                let is_up = (state.down >> from | state.down >> lost) & 1 == 0;
                if from != *lost && is_up {
                    step(&|next| refill(next, *lost, from, *page));
                }
            }
        }
        all
    }

    fn may_get(&self, state: &State, reader: usize) -> bool {
        let Reader { returned, open, is_lost } = &state.readers[reader];
        open.is_none() && !is_lost && returned.len() < self.gets[reader].into()
    }

    fn begin_put(&self, state: &mut State, put: usize, by: usize) {
        state.copies[by] |= 1 << put;
        let others = ((1 << self.n) - 1) & !(1 << by);
        let after = state.ended;
        state.puts[put] = Put { by: Some(by), has_begun: true, to: others, stored: 1 << by, after };
        self.acknowledge(state, put);
    }

    /// Delivers a put to the owner `node`, which stores and acknowledges it. If the owner is down,
    /// the message is lost.
    fn store(&self, state: &mut State, put: usize, node: usize) {
        state.puts[put].to &= !(1 << node);
        if state.down >> node & 1 == 0 {
            state.copies[node] |= 1 << put;
            state.puts[put].stored |= 1 << node;
            self.acknowledge(state, put);
        }
    }

    fn acknowledge(&self, state: &mut State, put: usize) {
        if state.puts[put].by.is_some() && size(state.puts[put].stored) >= self.w {
            state.acknowledged |= 1 << put;
            state.ended |= 1 << put;
        }
    }

    fn begin_get(&self, state: &mut State, reader: usize, by: usize) {
        let (acknowledged, after) = (state.acknowledged, state.ended);
        let told = [0; MAX_N];
        let get = Get { by, answered: 0, merged: 0, holders: None, told, acknowledged, after };
        state.readers[reader].open = Some(get);
        if by < self.n.into() {
            self.hear(state, reader, by);
        }
    }

    /// Delivers an owner's answer to the coordinator of a get. Normally the answer is the owner's
    /// copy. During blocking read repair, it confirms that the owner has stored the merged result.
    fn hear(&self, state: &mut State, reader: usize, node: usize) {
        let is_whole = state.refill.as_ref().is_none_or(|(lost, ..)| *lost != node);
        let copy = state.copies[node];
        let Some(get) = &mut state.readers[reader].open else { return };
        if let Some(holders) = &mut get.holders {
            *holders |= 1 << node;
            state.copies[node] |= get.merged;
        } else if is_whole && get.answered >> node & 1 == 0 {
            get.answered |= 1 << node;
            get.merged |= copy;
            get.told[node] = copy;
            if size(get.answered) == self.r {
                let holds = |node: &u8| get.told[usize::from(*node)] == get.merged;
                let answered = (0..self.n).filter(|node| get.answered >> node & 1 == 1);
                get.holders = Some(answered.filter(holds).fold(0, |all, node| all | 1 << node));
            }
        }
        let enough = if self.waits { self.n - self.r + 1 } else { 0 };
        if get.holders.is_some_and(|holders| size(holders) >= enough) {
            let told = (get.merged, get.after);
            state.readers[reader].open = None;
            state.readers[reader].returned.push(told);
            let gets = self.gets[..reader].iter().sum::<u8>() as usize;
            state.ended |= 1 << (self.puts + gets + state.readers[reader].returned.len() - 1);
        }
    }

    fn fail(&self, state: &mut State, node: usize) {
        (state.is_faulty, state.down) = (true, 1 << node);
        if self.fault == Some(Fault::DiskLoss) {
            state.copies[node] = 0;
            if self.n > 1 {
                state.refill = Some((node, 0, vec![None; self.n.into()]));
            }
        }
        state.puts.iter_mut().filter(|put| put.by == Some(node)).for_each(|put| put.by = None);
        for reader in &mut state.readers {
            if reader.open.as_ref().is_some_and(|get| get.by == node) {
                (reader.open, reader.is_lost) = (None, true);
            }
        }
    }

    /// Returns the acknowledged puts that would be lost if the nodes in `without` lost their disks.
    fn missing(&self, state: &State, without: Set) -> Set {
        let left = (0..usize::from(self.n)).filter(|node| without >> node & 1 == 0);
        state.acknowledged & !left.fold(0, |all, node| all | state.copies[node])
    }

    /// Returns whether the gets are linearizable: one total order of all operations explains their
    /// results. The key's value is a set that only grows, because the puts have no context and
    /// replace nothing.
    fn has_order(&self, state: &State, placed: Set, held: Set) -> bool {
        let gets = state.readers.iter().enumerate().flat_map(|(reader, it)| {
            let first = self.puts + self.gets[..reader].iter().sum::<u8>() as usize;
            it.returned.iter().enumerate().map(move |(index, told)| (first + index, *told))
        });
        let mut left = gets.filter(|(id, _)| placed >> id & 1 == 0).peekable();
        if left.peek().is_none() {
            return true;
        }
        let puts =
            (0..self.puts).filter(|put| state.puts[*put].has_begun && placed >> put & 1 == 0);
        let in_time = |after: Set| after & !placed == 0;
        left.any(|(id, (returned, after))| {
            in_time(after) && returned == held && self.has_order(state, placed | 1 << id, held)
        }) || puts.into_iter().any(|put| {
            let bit = 1 << put;
            in_time(state.puts[put].after) && self.has_order(state, placed | bit, held | bit)
        })
    }
}

/// Takes one step in which the owner `lost` fetches its data after a disk loss. If `page` is
/// `None`, `lost` asks the owner `from` for its copy. Otherwise `lost` receives that copy.
fn refill(state: &mut State, lost: usize, from: usize, page: Option<Set>) {
    let copy = state.copies[from];
    let Some((_, heard, pages)) = &mut state.refill else { return };
    match page {
        None if *heard >> from & 1 == 0 => pages[from] = Some(copy),
        None => {}
        Some(page) => {
            pages[from] = None;
            *heard |= 1 << from;
            let is_done = size(*heard) as usize == pages.len() - 1;
            state.copies[lost] |= page;
            if is_done {
                state.refill = None;
            }
        }
    }
}

/// The clients of a scenario: the number of writers, and the number of gets of each reader.
type Clients = (usize, &'static [u8]);

/// A function that returns whether a state violates a guarantee.
type Violation = fn(&World, &State) -> bool;

/// Returns the sets of clients that can expose a violation of `promise`, and a function that
/// detects the violation.
fn question(promise: Promise) -> (&'static [Clients], Violation) {
    fn stale(state: &State) -> bool {
        let open = state.readers.iter().flat_map(|reader| &reader.returned);
        // A get is stale if it began after the put had ended, but did not return the put. The
        // scenario has a single put. Bit 0 of `after` says that this put had ended, and bit 0 of
        // `returned` says that the get returned it.
        open.into_iter().any(|(returned, after)| after & 1 & !returned != 0)
    }
    match promise {
        Promise::NoLostWrite => (&[(1, &[])], |world, state| world.missing(state, 0) != 0),
        Promise::DurableF => (&[(1, &[])], |world, state| {
            (0..world.n).any(|node| world.missing(state, 1 << node) != 0)
        }),
        Promise::ReadYourWrites | Promise::Regular => (&[(1, &[1])], |_, state| stale(state)),
        Promise::MonotonicReads => (&[(1, &[2])], |_, state| {
            let returned = &state.readers[0].returned;
            returned.windows(2).any(|two| two[0].0 & !two[1].0 != 0)
        }),
        Promise::Linearizable => {
            (&[(2, &[1]), (2, &[1, 1])], |world, state| !world.has_order(state, 0, 0))
        }
        Promise::ConcurrentWrites => (&[(2, &[])], |world, state| world.missing(state, 0) != 0),
        Promise::Converges => unreachable!("copies only ever merge here"),
    }
}

/// Compares this file's own search with `dynamo promises` for one N, R and W. The cluster has N
/// nodes, or N+1 if `has_bystander` is true. Returns how many answers were compared, and how many
/// of them say that a guarantee is broken.
fn compare(((n, r, w), has_bystander): ((u8, u8, u8), bool)) -> (u32, u32) {
    let (mut compared, mut broken, mut known) = (0, 0, HashMap::new());
    for &read_repair in ReadRepair::ALL {
        let settings = Settings {
            quorum: Quorum::Strict,
            read_repair,
            anti_entropy: false,
            ..Settings::new(n, r, w)
        };
        let nodes = n + u8::from(has_bystander);
        let cluster = Cluster { nodes, settings, policy: Policy::default() };
        let is_asked = |promise: &&Promise| {
            if has_bystander {
                matches!(promise, Promise::Regular | Promise::MonotonicReads)
            } else {
                **promise != Promise::Converges
            }
        };
        for &promise in Promise::ALL.iter().filter(is_asked) {
            let answer = Answer::find(&cluster, promise, 1, Limits::default(), &mut |_| true);
            let answer = answer.expect("a cluster");
            let ways = answer.broken_by.expect("there is no limit");
            for fault in [None, Some(Fault::Crash), Some(Fault::DiskLoss)] {
                let (worlds, is_broken) = question(promise);
                // Skip the combination of two writers and a fault, because `dynamo promises` does
                // not search it either.
                let is_small = worlds[0].0 == 1;
                if fault.is_some() && !is_small {
                    continue;
                }
                let waits = read_repair == ReadRepair::Blocking;
                let asked = (waits, promise.name(), fault.map(Fault::name));
                let breaks = *known.entry(asked).or_insert_with(|| {
                    worlds.iter().any(|&(puts, gets)| {
                        World { n, r, w, waits, has_bystander, fault, puts, gets }.breaks(is_broken)
                    })
                });
                let may: FaultCounts = fault.into_iter().map(|fault| (fault, 1)).collect();
                let said = ways.iter().any(|way| way.is_within(may));
                assert_eq!(
                    said, breaks,
                    "({n},{r},{w}) of {nodes}, {read_repair}, {promise}, {fault:?}"
                );
                (compared, broken) = (compared + 1, broken + u32::from(breaks));
            }
        }
    }
    (compared, broken)
}

#[test]
fn a_search_that_shares_no_code_gives_the_same_answers() {
    let sizes =
        (1..=MAX_N as u8).flat_map(|n| (1..=n).flat_map(move |r| (1..=n).map(move |w| (n, r, w))));
    let sizes = sizes.flat_map(|size| [(size, false), (size, true)]);
    let all = Threads::new(None).share(sizes.collect(), compare).into_iter();
    let (compared, broken) = all.fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
    println!("{compared} answers compared, {broken} of them refuted");
    assert!(compared > 500 && broken > 150);
}
