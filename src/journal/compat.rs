//! Deprecated names from earlier releases, re-exported from the modules that had them.

#[deprecated(note = "use `replay::Mismatch`")]
pub type What = crate::replay::Mismatch;

#[deprecated(note = "use `segment::SkipReason`")]
pub type Why = crate::segment::SkipReason;

#[deprecated(note = "use `segment::SkipReason`")]
pub type Unreadable = crate::segment::SkipReason;
