//! The order of a check's searches.
//!
//! A check has one or two passes for each placement of its keys. It runs in *rounds*, from cheap
//! searches to dear ones. Each round visits all placements, so a search that never ends comes only
//! after the searches that give an answer.

use super::CheckError;
use super::pass::Pass;
use crate::cluster_model::Class::{self, Availability, Convergence, Safety};
use crate::cluster_model::{Bound, Orders};
use crate::scenario::{MAX_BUDGET, Scenario};
use crate::search::Progress;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// Searches the whole model, up to `Strategy::first_states`.
    First,
    /// Searches the smaller, over-approximating model. The number, if given, is the state limit.
    Abstraction(Option<u64>),
    /// Searches with this many delays, if one delay fewer took at most this many states.
    Delays(Class, u8, u64),
    /// Searches the whole model again, up to `states`, if no bounded search took more than `bounded`.
    /// It leaves out availability, which costs most, until it knows that the model is this small.
    Second {
        states: u64,
        bounded: u64,
    },
    /// Looks for counterexamples within a bound, up to this many states.
    Hunt(Class, Bound, u64),
    /// Looks for wrong answers in selected orders of steps: any request between nodes may be late,
    /// but no response. A get that returns an older value than the last can need four delays.
    Selected,
    /// Takes random runs with this many steps in total.
    Walks(Orders, u64),
    /// Searches the whole model like `Last`, but uses only half of the remaining time. This stage
    /// is for `linearizable`, which usually ends early, and leaves the other half for the rest.
    Half,
    Last,
}

use Stage::{Abstraction, Delays, First, Half, Hunt, Last, Second, Selected, Walks};

pub(super) type Round = Vec<Stage>;

const CLASSES: [Class; 3] = [Safety, Convergence, Availability];

/// The first search of the abstraction is brief and finds most violations. The later ones skip the
/// refuted properties, which saves states. A large abstraction waits for the first bounded answer.
const OPENING: [Stage; 7] = [
    First,
    Abstraction(Some(30_000)),
    Abstraction(Some(700_000)),
    Delays(Safety, 0, 500_000),
    Walks(Orders::Prompt, 10_000),
    Delays(Safety, 1, 150_000),
    Abstraction(None),
];

const NEAR: [Stage; 4] = [
    Delays(Convergence, 0, 1_000_000),
    Delays(Convergence, 1, 30_000),
    Delays(Safety, 2, 150_000),
    Second { states: 2_000_000, bounded: 20_000 },
];

const WIDE: [Stage; 8] = [
    Delays(Availability, 0, 500_000),
    Delays(Availability, 1, 30_000),
    Second { states: 600_000, bounded: 600_000 },
    Selected,
    Hunt(Safety, Bound::Late(0), 500_000),
    Hunt(Convergence, Bound::Late(0), 2_000_000),
    Hunt(Convergence, Bound::LateInTurns(1), 2_000_000),
    Hunt(Safety, Bound::Late(1), 500_000),
];

const WALKS: [Stage; 2] = [Walks(Orders::Prompt, 2_000_000), Walks(Orders::All, 2_000_000)];

/// A further delay is tried only after a search of at most this many states.
const DEEP_STATES: u64 = 1_000_000;

/// How much work comes before the last search of the whole model.
#[derive(Clone, Copy)]
pub(super) enum Prelude {
    /// The reductions are off.
    None,
    /// The caller needs the last search anyway: it resumes one, or wants all minimal sets of faults.
    Brief,
    Whole,
}

pub(super) fn rounds(scenario: &Scenario, prelude: Prelude) -> Vec<Round> {
    let up_to = |delays: u8| {
        let both = |class| [delays - 1, delays].map(|it| Delays(class, it, DEEP_STATES));
        CLASSES.into_iter().flat_map(both).collect()
    };
    let deeper = |delays| CLASSES.map(|class| Delays(class, delays, DEEP_STATES)).into();
    if let Some(delays) = scenario.delays() {
        return (1..=delays).map(up_to).collect();
    }
    let mut rounds: Vec<Round> = match prelude {
        Prelude::None => Vec::new(),
        Prelude::Brief => vec![OPENING.into(), vec![Selected], WALKS.into()],
        Prelude::Whole => {
            let first = [OPENING.into(), NEAR.into(), WIDE.into(), WALKS.into()];
            first.into_iter().chain((1..=MAX_BUDGET).map(deeper)).collect()
        }
    };
    rounds.push(vec![Half, Last]);
    rounds
}

/// The passes of each placement. If a placement has both, the main pass is first.
pub(super) type Passes<'a> = [Vec<Pass<'a>>];

/// Runs `rounds`. Calls `before` ahead of each stage, and stops if it returns false.
pub(super) fn run(
    placements: &mut Passes<'_>,
    rounds: &[Round],
    report: &mut dyn FnMut(&Progress) -> bool,
    before: &mut dyn FnMut(&Passes<'_>, Stage) -> bool,
) -> Result<(), CheckError> {
    let places = 0..placements.len();
    let visits = (0..rounds.len()).flat_map(|round| places.clone().map(move |it| (round, it)));
    let mut visits = Vec::from_iter(visits);
    // The first placement takes two rounds at once, so that it gets a deep answer soon.
    visits.sort_by_key(|&visit| visit != (0, 0) && visit != (1, 0));
    let mut last = 0;
    for (round, place) in visits {
        if place != last {
            placements[std::mem::replace(&mut last, place)].iter_mut().for_each(Pass::forget_steps);
        }
        for &stage in &rounds[round] {
            for pass in 0..placements[place].len() {
                let is_idle = stage == Half && (pass == 0 || placements[place][0].is_done());
                if is_idle || placements[place][pass].is_done() {
                    continue;
                }
                if !before(placements, stage) {
                    return Ok(());
                }
                run_stage(placements, (place, pass), stage, report)?;
            }
        }
    }
    Ok(())
}

/// Runs one stage of one pass. The placements share their limit on states and their refutations.
fn run_stage(
    placements: &mut Passes<'_>,
    (place, pass): (usize, usize),
    stage: Stage,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<(), CheckError> {
    let others = placements.iter().enumerate().filter(|(other, _)| *other != place);
    let is_alike =
        |it: &&Pass<'_>| it.model.has_history() == placements[place][pass].model.has_history();
    let states = others.flat_map(|(_, passes)| passes).filter(is_alike).map(Pass::unique).sum();
    let is_behind = placements[..place].iter().flatten().any(|it| it.extent().is_some());
    let running = &mut placements[place][pass];
    running.beside(states, is_behind);
    running.run(stage, report)?;
    let refuted = Vec::from_iter(running.refuted());
    let others = placements.iter_mut().enumerate().filter(|(other, _)| *other != place);
    others.flat_map(|(_, passes)| passes).for_each(|other| other.give_up(&refuted));
    Ok(())
}
