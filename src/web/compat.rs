//! Deprecated names from earlier releases, re-exported from the modules that had them.

use crate::cluster::{self, Plan, answers};

#[deprecated(note = "use `cluster::Reply`")]
pub type Told = cluster::Reply;

#[deprecated(note = "use `cluster::Snapshot`")]
pub type Sight = cluster::Snapshot;

#[deprecated(note = "a cluster returns `cluster::Reply`; the page puts it into words")]
pub type Answered = answers::Answered;

#[deprecated(note = "the page limits the answers that it shows")]
pub const MAX_ANSWERS: usize = answers::MAX_ANSWERS;

#[doc(hidden)]
impl Plan {
    #[deprecated(note = "use the field `setup`")]
    pub fn simulation(&self) -> dynamo_sim::Setup {
        self.setup.clone()
    }
}
