//! Classifies what happens when a node adopts a new membership: for example, whether its layout
//! change has ended, or whether it has missed a stage. All mechanisms of the node use this one
//! result.

use super::Base;
use crate::membership::{Membership, Phase, Stage};

#[derive(Clone, Copy, Default)]
pub(crate) struct Transition {
    pub(crate) course: Course,
    /// Whether the node has missed a stage of a layout change. This includes a node on the losing
    /// side of a split cluster, because it has not gone through the stages of the winning change.
    pub(crate) skips: bool,
}

/// What the new membership does to the layout change that the node knew about.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Course {
    /// The change is still in progress, or a new change begins.
    #[default]
    Continued,
    Ended,
    Withdrawn,
    /// A competing change, which started from the same layout, has won and replaces this one.
    Replaced,
    /// A change has ended, but this node did not take part in its last stage.
    Missed,
}

impl Transition {
    pub(crate) fn to(base: &Base, next: &Membership) -> Transition {
        let Some(known) = base.membership() else { return Transition::default() };
        let is_rival = base.heals_splits() && known.is_rival_of(next);
        let is_overruled = base.heals_splits() && known.is_overruled_by(next);
        let course = match next.version().checked_sub(known.version()) {
            _ if is_overruled => Course::Missed,
            Some(0) if is_rival => Course::Replaced,
            Some(0) => Course::Continued,
            Some(1) if next.current() == known.current() => Course::Withdrawn,
            Some(1) if base.rings.view.phase == Phase::Reading => Course::Ended,
            _ => Course::Missed,
        };
        let place = |known: &Membership| {
            (known.version(), known.change().map_or(Stage::Proposed, |change| change.stage))
        };
        let one_stage_later = match known.next_stage() {
            Some(stage) => (known.version(), stage),
            None if known.change().is_some() => {
                (known.version().saturating_add(1), Stage::Proposed)
            }
            None => place(known),
        };
        let leaps = place(next) > one_stage_later;
        Transition { course, skips: is_rival || is_overruled || leaps }
    }
}
