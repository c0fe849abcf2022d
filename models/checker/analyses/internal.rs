//! Items for the other crates of this project. They are not an API, and may change in any version.

pub use super::promises::scope::without_forwarding;
pub use super::why::words::brief_ending;
