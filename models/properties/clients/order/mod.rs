//! An incremental linearizability checker for the operations of one key.
//!
//! The algorithm is that of Wing and Gong (1993), as refined by Lowe (2017). An operation takes
//! effect between its call and its return. So at each return, the search applies pending writes
//! until that operation has taken effect. One valid order is enough. If an answer contradicts the
//! current order, the search backtracks to the last choice. A [`Configuration`] that has failed
//! once is not tried again.
//!
//! A read that overlaps no write fixes the value. No earlier choice matters after it, so the
//! earlier history is dropped.
//!
//! The search needs a read's answer before it can process the call. So steps are queued until the
//! oldest call has its answer.

mod counters;
mod sets;

use super::Name;
use super::effect::Effect;
use super::values::Values;
use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque, btree_map::Entry},
    vec,
    vec::Vec,
};
use im::OrdSet;

pub(super) type Id = u64;

/// The most calls and returns that may queue while the search waits for an operation's answer.
/// Above this limit, the search treats that operation as unanswered.
const MOST_WAITING: usize = 4096;

/// The most search states to try. The count restarts at each read that overlaps no write. If the
/// search needs more states, the verdict for this key is inconclusive.
const MOST_TRIED: usize = 2_000_000;

/// A violation names at most this many states that the key could have had.
const SHOWN_STATES: usize = 3;

/// A placeholder for all values that no read returns, so that the search treats them as one.
const UNSEEN: &str = "a value that no read returns";

#[derive(Clone, Debug)]
pub(super) enum Action {
    /// A read that returned these values, in ascending order.
    Read(Vec<Name>),
    Write(Effect),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The operation took effect before it returned.
    Done,
    /// The write's outcome is unknown. It may take effect at any time after its call, or never.
    Maybe,
    /// The operation had no effect. This includes unanswered reads.
    Never,
}

#[derive(Debug)]
pub(super) enum End {
    /// The history is not linearizable: one operation fits no order. The fields are its line in the
    /// history, its action, and some values that the key could have had at that point.
    NoOrder(u64, Action, Vec<Vec<Name>>),
    TooMany,
    /// An answer came after its operation was counted as unanswered (see [`MOST_WAITING`]).
    TooLate,
}

#[derive(Debug)]
struct Operation {
    line: u64,
    /// The read with its result, or the write. `None` for a read without an answer.
    action: Option<Action>,
    outcome: Option<Outcome>,
}

impl Operation {
    /// The values that the key must have just before this operation takes effect.
    fn wants(&self) -> &[Name] {
        match &self.action {
            Some(Action::Read(values)) => values,
            Some(Action::Write(Effect::Swap { from, .. })) => core::slice::from_ref(from),
            _ => &[],
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Call(Id),
    Return(Id),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Configuration {
    values: Values,
    /// The pending operations that have already taken effect.
    done: OrdSet<Id>,
}

/// A backtracking point: an operation returns, and several writes could take effect next.
#[derive(Debug)]
struct Choice {
    place: usize,
    before: Configuration,
    /// The writes not tried yet, with the most promising last.
    left: Vec<Id>,
}

#[derive(Debug, Default)]
pub(super) struct Order {
    waiting: VecDeque<Step>,
    operations: BTreeMap<Id, Operation>,
    next: Id,
    /// The calls and returns since the last read that overlapped no write.
    taken: Vec<Step>,
    /// The search's current position, as an index into `taken`.
    place: usize,
    configuration: Configuration,
    choices: Vec<Choice>,
    failed: BTreeSet<(usize, Configuration)>,
    /// The furthest position in `taken` at which the search got stuck, and the values that the key
    /// could have had there. Used to report a violation.
    furthest: (usize, BTreeSet<Values>),
    /// The reads that are in progress at the search's current position, and get an answer later.
    reads: BTreeSet<Id>,
    /// The writes that are in progress at the search's current position, and succeed later.
    writes: BTreeSet<Id>,
    /// The unanswered writes, grouped by the value that they add. Each may or may not take effect.
    maybes: BTreeMap<Option<Name>, BTreeSet<Id>>,
    /// The unanswered writes that are a compare-and-set.
    maybe_swaps: BTreeSet<Id>,
    /// The pending reads that have overlapped no write so far.
    alone: BTreeSet<Id>,
    /// Whether any write is an append. If so, the search waits for the whole history.
    appends: bool,
    /// The values that reads return or compare-and-sets expect. Empty unless there are appends.
    wanted: BTreeSet<Name>,
    is_set: bool,
    /// Whether the key is a counter.
    adds_numbers: bool,
    /// Whether a client has tried to add a negative number to the counter.
    subtracts: bool,
}

impl Order {
    pub(super) fn new(initial: Option<&Name>) -> Order {
        let configuration = Configuration { values: initial.cloned().into(), done: OrdSet::new() };
        Order { configuration, ..Order::default() }
    }

    pub(super) fn call(&mut self, line: u64, effect: Option<Effect>) -> Id {
        let id = self.next;
        self.next += 1;
        self.appends |= matches!(effect, Some(Effect::Append(_)));
        self.is_set |= matches!(effect, Some(Effect::Member { .. }));
        self.adds_numbers |= matches!(effect, Some(Effect::Add(_)));
        self.subtracts |= matches!(effect, Some(Effect::Add(..0)));
        let action = effect.map(Action::Write);
        self.operations.insert(id, Operation { line, action, outcome: None });
        self.waiting.push_back(Step::Call(id));
        id
    }

    /// Records how an operation ended; `values` is the answer to a read, in ascending order.
    pub(super) fn end(
        &mut self,
        id: Id,
        outcome: Outcome,
        values: Option<Vec<Name>>,
    ) -> Result<(), End> {
        let open = self.operations.get_mut(&id).filter(|operation| operation.outcome.is_none());
        let Some(operation) = open else {
            return if outcome == Outcome::Done { Err(End::TooLate) } else { Ok(()) };
        };
        operation.action = values.map(Action::Read).or(operation.action.take());
        let is_read = !matches!(operation.action, Some(Action::Write(_)));
        let outcome = if outcome == Outcome::Maybe && is_read { Outcome::Never } else { outcome };
        operation.outcome = Some(outcome);
        if outcome == Outcome::Done {
            self.waiting.push_back(Step::Return(id));
        }
        self.advance(MOST_WAITING)
    }

    /// Passes queued calls and returns to the search, and stops at the first call without an
    /// answer. If the queue is longer than `most`, it treats that call as unanswered and continues.
    pub(super) fn advance(&mut self, most: usize) -> Result<(), End> {
        if self.appends {
            if most > 0 {
                return Ok(());
            }
            self.wanted = self.operations.values().flat_map(Operation::wants).cloned().collect();
        }
        while let Some(step) = self.waiting.front().copied() {
            if let Step::Call(id) = step {
                let Some(operation) = self.operations.get_mut(&id) else { break };
                if operation.outcome.is_none() && self.waiting.len() <= most {
                    break;
                }
                let unanswered = match operation.action {
                    Some(_) => Outcome::Maybe,
                    None => Outcome::Never,
                };
                operation.outcome.get_or_insert(unanswered);
            }
            self.waiting.pop_front();
            self.taken.push(step);
            self.search()?;
            self.forget(step);
        }
        Ok(())
    }

    /// Searches for a valid order of all operations in `taken`, and backtracks where necessary.
    fn search(&mut self) -> Result<(), End> {
        while let Some(step) = self.taken.get(self.place).copied() {
            match step {
                Step::Call(id) => {
                    self.open(id);
                    self.read();
                    self.place += 1;
                }
                Step::Return(id) => match self.configuration.done.remove(&id) {
                    Some(_) => {
                        self.close(id);
                        self.place += 1;
                    }
                    None => self.let_return(id)?,
                },
            }
        }
        Ok(())
    }

    /// Applies one pending write, because operation `id` returns now but has not yet taken effect.
    /// Backtracks if no write is left to try.
    fn let_return(&mut self, id: Id) -> Result<(), End> {
        if self.place >= self.furthest.0 {
            if self.place > self.furthest.0 {
                self.furthest = (self.place, BTreeSet::new());
            }
            self.furthest.1.insert(self.configuration.values.clone());
        }
        let before = self.configuration.clone();
        // Do not record failed configurations before the first choice. The search never backtracks
        // that far, so recording them would only waste memory.
        let is_first = self.choices.is_empty() && self.failed.is_empty();
        let is_new = is_first || self.failed.insert((self.place, before.clone()));
        if self.failed.len() > MOST_TRIED {
            return Err(End::TooMany);
        }
        let left = match (is_new && !self.has_passed_a_read(), self.is_set) {
            (false, _) => vec![],
            (true, false) => self.candidates(id),
            (true, true) => self.candidates_of_set(id),
        };
        self.choices.push(Choice { place: self.place, before, left });
        while let Some(choice) = self.choices.last_mut() {
            let (place, next) = (choice.place, choice.left.pop());
            let Some(write) = next else {
                self.choices.pop();
                continue;
            };
            self.configuration.clone_from(&choice.before);
            if choice.left.is_empty() {
                self.choices.pop();
            }
            self.go_back_to(place);
            if self.apply(write) {
                return Ok(());
            }
        }
        Err(self.no_order())
    }

    fn no_order(&mut self) -> End {
        let (place, possible) = core::mem::take(&mut self.furthest);
        let (Step::Call(id) | Step::Return(id)) = self.taken[place];
        match self.operations.remove(&id) {
            Some(Operation { line, action: Some(action), .. }) => End::NoOrder(
                line,
                action,
                possible.iter().take(SHOWN_STATES).map(Values::to_vec).collect(),
            ),
            _ => End::TooLate,
        }
    }

    /// Undoes the steps from `place` on.
    fn go_back_to(&mut self, place: usize) {
        while self.place > place {
            self.place -= 1;
            match self.taken[self.place] {
                Step::Call(id) => self.close(id),
                Step::Return(id) => self.open(id),
            }
        }
    }

    fn open(&mut self, id: Id) {
        let operation = &self.operations[&id];
        match (operation.outcome, &operation.action) {
            (Some(Outcome::Done), Some(Action::Read(_))) => _ = self.reads.insert(id),
            (Some(Outcome::Done), Some(Action::Write(_))) => _ = self.writes.insert(id),
            (Some(Outcome::Maybe), Some(Action::Write(effect))) => {
                let adds = effect.adds().cloned();
                self.maybes.entry(adds).or_default().insert(id);
                if matches!(effect, Effect::Swap { .. }) {
                    self.maybe_swaps.insert(id);
                }
            }
            _ => {}
        }
    }

    fn close(&mut self, id: Id) {
        self.reads.remove(&id);
        self.writes.remove(&id);
        self.maybe_swaps.remove(&id);
        let adds = self.effect(id).and_then(Effect::adds).cloned();
        if let Entry::Occupied(mut ids) = self.maybes.entry(adds)
            && ids.get_mut().remove(&id)
            && ids.get().is_empty()
        {
            ids.remove();
        }
    }

    /// Linearizes each pending read that matches the current values. Doing so early is always safe.
    fn read(&mut self) {
        let configuration = &mut self.configuration;
        for id in &self.reads {
            if let Some(Action::Read(values)) = &self.operations[id].action
                && !configuration.done.contains(id)
                && configuration.values.are(values)
            {
                configuration.done.insert(*id);
            }
        }
    }

    /// The writes that may take effect next, so that operation `id` can return. The most promising
    /// comes last.
    ///
    /// An acknowledged write is a candidate if its order matters, as in a register, or if a pending
    /// read returns it. An unanswered write is a candidate only if a pending operation needs its
    /// value.
    fn candidates(&self, id: Id) -> Vec<Id> {
        let is_open = |id: &&Id| !self.configuration.done.contains(*id);
        let mut needed: BTreeSet<Option<&Name>> = BTreeSet::new();
        for read in self.reads.iter().filter(is_open) {
            if let Some(Action::Read(values)) = &self.operations[read].action {
                needed.extend(values.iter().map(Some));
                // A read may also depend on a write for which `Effect::adds` is `None`: a delete,
                // an append, or an addition to a counter.
                needed.insert(None);
            }
        }
        let open = self.writes.iter().chain(&self.maybe_swaps).filter(is_open);
        needed.extend(open.filter_map(|id| match self.effect(*id) {
            Some(Effect::Swap { from, .. }) => Some(Some(from)),
            _ => None,
        }));
        let is_tried = |other: &&Id| {
            let Some(effect) = self.effect(**other) else { return false };
            **other == id || effect.is_ordered() || needed.contains(&effect.adds())
        };
        let mut next = Vec::new();
        for value in &needed {
            let mut tried: Vec<&Effect> = vec![];
            for id in self.maybes.get(&value.cloned()).into_iter().flatten().filter(is_open) {
                // If several unanswered writes have the same effect, try only one of them.
                if let Some(effect) = self.effect(*id).filter(|effect| !tried.contains(effect)) {
                    tried.push(effect);
                    next.push(*id);
                }
            }
        }
        next.extend(self.writes.iter().filter(is_open).filter(is_tried).rev());
        // If `id` is a write, try it first. If it is a read, start with the writes that it saw.
        let returned = match &self.operations[&id].action {
            Some(Action::Read(values)) => &values[..],
            _ => &[],
        };
        let helps = |other: &Id| {
            *other == id
                || self
                    .effect(*other)
                    .and_then(Effect::adds)
                    .is_some_and(|element| returned.contains(element))
        };
        next.sort_by_key(helps);
        next
    }

    fn effect(&self, id: Id) -> Option<&Effect> {
        match &self.operations[&id].action {
            Some(Action::Write(effect)) => Some(effect),
            _ => None,
        }
    }

    /// Applies write `id` to the key's current values. Returns false if the write cannot take
    /// effect, or if it is unanswered and would change nothing.
    fn apply(&mut self, id: Id) -> bool {
        let Some(values) = self.effect(id).and_then(|effect| effect.on(&self.configuration.values))
        else {
            return false;
        };
        let values = self.simplified(values);
        let is_maybe = self.operations[&id].outcome == Some(Outcome::Maybe);
        if is_maybe && values == self.configuration.values {
            return false;
        }
        self.configuration.values = values;
        self.configuration.done.insert(id);
        self.read();
        true
    }

    /// Shrinks the search if the history has appends. If the key's text is not a prefix of any
    /// read's result, no read can have seen it. All such texts are replaced by [`UNSEEN`].
    fn simplified(&self, values: Values) -> Values {
        let is_wanted = |value: &Name| {
            let mut from = self.wanted.range(value.clone()..);
            from.next().is_some_and(|next| next.0.starts_with(&*value.0))
        };
        match values.first() {
            Some(value) if self.appends && !is_wanted(value) => Some(Name::from(UNSEEN)).into(),
            _ => values,
        }
    }

    /// Drops the processed history when a read returns, provided that no write has overlapped this
    /// read or any pending read. Every valid order then leads to the current search state, so
    /// backtracking into the dropped history could not help.
    fn forget(&mut self, step: Step) {
        let has_writes = !self.writes.is_empty() || !self.maybes.is_empty();
        match step {
            Step::Call(_) if has_writes => self.alone.clear(),
            Step::Call(id) if self.reads.contains(&id) => _ = self.alone.insert(id),
            // Keep the history if a pending read has overlapped a write: it may force backtracking.
            Step::Return(id) if self.alone.remove(&id) && self.alone.len() == self.reads.len() => {
                for step in core::mem::take(&mut self.taken) {
                    let (Step::Call(id) | Step::Return(id)) = step;
                    if !self.reads.contains(&id) {
                        self.operations.remove(&id);
                    }
                }
                self.place = 0;
                self.choices.clear();
                self.failed.clear();
                self.furthest = (0, BTreeSet::new());
            }
            _ => {}
        }
    }
}
