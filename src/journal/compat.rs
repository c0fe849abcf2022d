//! Deprecated names from earlier releases. Each is re-exported at its old path.

#[deprecated(note = "use `replay::Mismatch`")]
pub type What = crate::replay::Mismatch;

#[deprecated(note = "use `segment::SkipReason`")]
pub type Why = crate::segment::SkipReason;

#[deprecated(note = "use `segment::SkipReason`")]
pub type Unreadable = crate::segment::SkipReason;
