//! Words the results of a check. `conclusion.rs` has the value that every front end shows.

pub(crate) mod caption;
pub(crate) mod clients;
pub(crate) mod conclusion;
pub(crate) mod empty;
pub(crate) mod gist;
pub(crate) mod header;
pub(crate) mod known;
pub(crate) mod method;
pub(crate) mod placements;
