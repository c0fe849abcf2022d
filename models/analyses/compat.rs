//! Deprecated names of the analyses. Each is still exported from its original module.

use super::ways;
use crate::cluster_model::ModelError;
use crate::scenario::Property;
use crate::trace::{Trace, model_for};

#[deprecated(note = "use `ways::SearchOptions`")]
pub type How = ways::SearchOptions;

#[deprecated(note = "use `ways::Way`")]
pub type Way = ways::Way;

#[doc(hidden)]
impl ways::Way {
    #[deprecated(note = "use `Trace::new` on `trace::model_for(&way.world, ..)`")]
    pub fn counterexample(&self, property: Property) -> Result<Trace, ModelError> {
        let model = model_for(&self.world, Some(property))?;
        Ok(Trace::new(&model, Some(property), &self.trace))
    }
}
