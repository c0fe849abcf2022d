//! Coverage: how often each kind of action was taken, and how often it led to a new state. A count
//! of zero warns that the search never tested that kind of action.

use serde::{Deserialize, Serialize};

/// An upper bound on the number of kinds of action in a space.
pub const KINDS: usize = 37;

/// The step counts for one kind of action.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Taken {
    /// The number of steps taken.
    pub steps: u64,
    /// The number of steps that led to a state not visited before.
    pub new: u64,
}

/// Step counts for each kind of action. [`crate::Space::kind`] assigns the kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "Vec<Taken>", try_from = "Vec<Taken>")]
pub struct Coverage([Taken; KINDS]);

impl Default for Coverage {
    fn default() -> Coverage {
        Coverage([Taken::default(); KINDS])
    }
}

impl From<Coverage> for Vec<Taken> {
    fn from(coverage: Coverage) -> Vec<Taken> {
        coverage.0.into()
    }
}

impl TryFrom<Vec<Taken>> for Coverage {
    type Error = std::array::TryFromSliceError;

    fn try_from(counts: Vec<Taken>) -> Result<Coverage, Self::Error> {
        counts[..].try_into().map(Coverage)
    }
}

impl Coverage {
    #[inline]
    pub(crate) fn count(&mut self, kind: u8, is_new: bool) {
        let taken = &mut self.0[usize::from(kind)];
        taken.steps += 1;
        taken.new += u64::from(is_new);
    }

    /// Records that an already counted step led to a new state.
    #[inline]
    pub(crate) fn count_new(&mut self, kind: u8) {
        self.0[usize::from(kind)].new += 1;
    }

    /// Validates counts that were read from a checkpoint: no kind may have more new states than
    /// steps, or more than 2^56 steps. Sums of valid counts cannot overflow.
    pub(crate) fn is_possible(&self) -> bool {
        self.0.iter().all(|taken| [taken.new, taken.steps, 1 << 56].is_sorted())
    }

    /// The counts for one kind of action.
    pub fn of(&self, kind: u8) -> Taken {
        self.0[usize::from(kind)]
    }

    /// The counts summed over all kinds.
    pub fn all(&self) -> Taken {
        self.0.into_iter().fold(Taken::default(), Taken::with)
    }

    /// Adds the counts of `other` to these counts.
    #[must_use]
    pub fn with(self, other: Coverage) -> Coverage {
        let mut sum = self;
        sum.0.iter_mut().zip(other.0).for_each(|(sum, other)| *sum = sum.with(other));
        sum
    }
}

impl Taken {
    fn with(self, other: Taken) -> Taken {
        Taken { steps: self.steps + other.steps, new: self.new + other.new }
    }
}
