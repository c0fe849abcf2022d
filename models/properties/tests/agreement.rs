//! Tests that the two history implementations, `small` and `long`, give the same verdicts on random
//! histories of one key.

use dynamo_properties::bounded_history::{Ghost, MAX_PUTS, Puts};
use dynamo_properties::history::{Begun, History, Write};
use proptest::prelude::*;

/// One random event of a history. A `usize` field selects a put, modulo the number of puts called
/// so far.
#[derive(Clone, Debug)]
enum Step {
    /// A client calls a new write. The number is a bit set of the writes that the client had read.
    Call(u32),
    Acknowledge(usize),
    /// Toggles whether the store holds the selected write.
    Copy(usize),
    Reap(usize),
    Begin,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => any::<u32>().prop_map(Step::Call),
        3 => any::<usize>().prop_map(Step::Acknowledge),
        4 => any::<usize>().prop_map(Step::Copy),
        1 => any::<usize>().prop_map(Step::Reap),
        1 => Just(Step::Begin),
    ]
}

/// The same history in both implementations.
struct Both {
    small: Ghost,
    long: History,
    held: Puts,
    /// The writes that were already acknowledged when the last read began, as each of the two
    /// history implementations records them.
    begun: (Puts, Begun),
}

fn writes(set: Puts) -> Vec<Write> {
    set.iter().map(|put| put as Write).collect()
}

fn puts(writes: &[Write]) -> Puts {
    writes.iter().fold(Puts::default(), |set, write| set.with(Puts::one(*write as usize)))
}

impl Both {
    fn go(&mut self, step: &Step) {
        let called = self.small.called.len();
        let pick = |number: &usize| (called > 0).then(|| number % called);
        match step {
            Step::Call(read) if called < MAX_PUTS => {
                let read = Puts(*read).shared(self.small.called);
                self.small.call(called, read);
                self.long.call(0, &writes(read));
            }
            Step::Call(_) => {}
            Step::Acknowledge(number) => {
                let new = pick(number).filter(|put| !self.small.acknowledged.has(*put));
                if let Some(put) = new {
                    self.small.acknowledged = self.small.acknowledged.with(Puts::one(put));
                    self.long.acknowledge(put as Write);
                }
            }
            Step::Copy(number) => {
                let Some(put) = pick(number) else { return };
                if self.held.has(put) {
                    self.long.release(put as Write)
                } else {
                    self.long.hold(put as Write)
                }
                self.held = Puts(self.held.0 ^ 1 << put);
            }
            Step::Reap(number) => {
                let Some(put) = pick(number) else { return };
                self.small.reaped = self.small.reaped.with(Puts::one(put));
                self.long.reap(put as Write);
            }
            Step::Begin => self.begun = (self.small.acknowledged, self.long.begin(0)),
        }
    }

    fn compare(&mut self, returned: Puts) -> Result<(), TestCaseError> {
        let Both { small, long, held, begun } = self;
        let returned = returned.shared(small.called);
        let answer = writes(returned);
        prop_assert_eq!(small.has_order_within(returned), long.has_order_within(&answer));
        let uncovered = puts(&long.uncovered(0, &answer, &writes(small.called)));
        prop_assert_eq!(small.uncovered(returned, small.called), uncovered);
        let covered: Vec<Write> = long.covered_by(&answer).into_iter().collect();
        prop_assert_eq!(small.covered_by(returned), puts(&covered));
        prop_assert_eq!(small.covers(returned, *held), long.covers(0, &answer, &writes(*held)));
        let is_regular = small.is_regular(returned, begun.0);
        prop_assert_eq!(is_regular, long.is_regular(0, &begun.1, &answer));
        // `take_lost` reports only lost writes that no acknowledged write has overwritten.
        let lost = small.lost(*held).without(small.overwritten_by(small.acknowledged));
        prop_assert_eq!(lost, puts(&long.clone().take_lost(0)));
        let (back, gone) = (small.gone.shared(*held), small.gone_from(*held));
        small.gone = gone;
        prop_assert_eq!(back, puts(&long.merged(0, &writes(*held))));
        Ok(())
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, ..ProptestConfig::default() })]

    #[test]
    fn both_histories_judge_alike(steps in prop::collection::vec((step(), any::<u32>()), 1..60)) {
        let (small, long) = (Ghost::new(0, false), History::new(1));
        let begun = (Puts::default(), long.clone().begin(0));
        let mut both = Both { small, long, held: Puts::default(), begun };
        for (step, returned) in &steps {
            both.go(step);
            both.compare(Puts(*returned))?;
        }
    }
}

proptest! {
    /// Checks `most_concurrent` against a brute-force search of all subsets.
    #[test]
    fn the_largest_set_of_concurrent_puts_is_found(reads in prop::collection::vec(any::<u32>(), 1..10)) {
        let mut ghost = Ghost::new(0, false);
        for (put, read) in reads.iter().enumerate() {
            ghost.call(put, Puts(*read).shared(ghost.called));
        }
        let sets = (0..1u32 << reads.len()).map(Puts);
        let most = sets.filter(|set| !ghost.has_order_within(*set)).map(Puts::len).max();
        prop_assert_eq!(Some(ghost.most_concurrent(ghost.called)), most);
    }
}
