//! Classifies a node's step from one membership to the next, once for all mechanisms.

use super::Base;
use crate::membership::{Membership, Phase, Stage};

#[derive(Clone, Copy, Default)]
pub(crate) struct Transition {
    pub(crate) course: Course,
    /// Whether the node has missed a stage. The losing side of a split has missed those of the winner.
    pub(crate) skips: bool,
}

/// What has become of the change that the node knew.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Course {
    /// It goes on, or one begins.
    #[default]
    Continued,
    Ended,
    Withdrawn,
    /// A rival change from the same layout has won.
    Replaced,
    /// A change has ended that the node did not follow to its last stage.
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
        let place =
            |it: &Membership| (it.version(), it.change().map_or(Stage::Proposed, |it| it.stage));
        let leaps = place(next) > place(known) && place(next) > place(&known.advance());
        Transition { course, skips: is_rival || is_overruled || leaps }
    }
}
