//! Items for the other crates of this project. They are not an API, and may change in any version.

use crate::search::{Exploration, Limits};
use crate::{Action, Bounded};
use dynamo_scenario::Property;

/// Like [`Bounded::search`], but stores every state. Tests compare the two.
pub fn search_in_single_steps(space: Bounded<'_>, asked: &[Property]) -> Exploration<Action> {
    space.search_once(asked, false, Limits::default(), &mut |_| true)
}
