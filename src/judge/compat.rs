//! Deprecated names from earlier releases. Each is re-exported at its old path.

#[deprecated(note = "use `clients::EventKind`")]
pub type What = crate::clients::EventKind;
