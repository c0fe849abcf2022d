//! Deprecated names from earlier releases, re-exported from the modules that had them.

#[deprecated(note = "use `clients::EventKind`")]
pub type What = crate::clients::EventKind;
