//! Builds Stateright properties from closures. Stateright accepts only plain functions, which
//! cannot capture data. So each property gets a separate function that looks up the closure by a
//! fixed index.

use ::stateright::{Expectation, Model, Property};

pub(crate) trait Numbered: Model {
    /// Evaluates the condition of the property with this number.
    fn is_true(&self, number: usize, state: &Self::State) -> bool;
}

/// The maximum number of properties in one model.
pub(crate) const MAX_PROPERTIES: usize = 64;

/// Builds a Stateright property for each pair of expectation and name in `headings`. The condition
/// of the n-th property calls [`Numbered::is_true`] with n.
///
/// # Panics
/// If there are more than [`MAX_PROPERTIES`].
pub(crate) fn numbered<M: Numbered>(
    headings: impl Iterator<Item = (Expectation, &'static str)>,
) -> Vec<Property<M>> {
    macro_rules! conditions {
        ($($number:literal)*) => { [$(|model, state| model.is_true($number, state)),*] };
    }
    let conditions: [fn(&M, &M::State) -> bool; MAX_PROPERTIES] = conditions!(
        0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31
        32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 58 59 60 61 62 63
    );
    let property = |(number, (expectation, name)): (usize, _)| Property {
        expectation,
        name,
        condition: conditions[number],
    };
    headings.enumerate().map(property).collect()
}
