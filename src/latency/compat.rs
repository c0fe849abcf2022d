//! Deprecated names from earlier releases.

use crate::Legs;

#[doc(hidden)]
impl Legs {
    #[deprecated(note = "use the field `local`")]
    pub fn has_local_coordinators(&self) -> bool {
        self.local
    }

    #[deprecated(note = "use the field `remote`")]
    pub fn remote(&self) -> Option<f64> {
        self.remote
    }
}
