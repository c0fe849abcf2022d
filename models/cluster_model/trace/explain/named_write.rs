//! A put or a delete, with the names that an explanation gives it.

use crate::trace::Trace;
use dynamo_properties::bounded_history::Puts;
use serde::Serialize;

/// A put or a delete.
#[derive(Clone, PartialEq, Serialize)]
pub(crate) struct Write {
    #[serde(skip)]
    pub(super) put: usize,
    /// Whether this is the only delete in the scenario. The text then says "the delete", without
    /// the request's number.
    #[serde(skip)]
    pub(super) is_only_delete: bool,
    pub(super) request: String,
    /// The name of the written value, such as `v1`. `None` for a delete.
    pub(super) value: Option<String>,
}

impl Trace {
    pub(super) fn write(&self, put: usize) -> Write {
        let plan = self.model.plan();
        let (client, index) = plan.place_of(put).expect("a put of the plan");
        let value = (!plan.is_delete(put)).then(|| plan.put_name(put));
        let is_only_delete = (0..plan.puts()).all(|it| plan.is_delete(it) == (it == put));
        Write { put, is_only_delete, request: format!("c{client}.{}", index + 1), value }
    }

    pub(super) fn writes(&self, puts: Puts) -> Vec<Write> {
        puts.iter().map(|put| self.write(put)).collect()
    }
}
