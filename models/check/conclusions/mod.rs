//! Words the results of a check. `conclusion.rs` has the value that every front end shows.
//!
//! | file | words |
//! |---|---|
//! | `header.rs`, `short_meanings.rs`, `method.rs` | what was checked, each property in brief, and how |
//! | `empty.rs`, `clients.rs`, `placements.rs` | why a "holds" may say less than it seems to |
//! | `known.rs` | the status of a goal without a verdict |
//! | `combined.rs` | the verdicts on an application, which rest on many checks |
//! | `caption.rs` | the lines above a run in the Explorer and in the web page |

pub(crate) mod caption;
pub(crate) mod clients;
pub(crate) mod combined;
pub(crate) mod conclusion;
pub(crate) mod empty;
pub(crate) mod header;
pub(crate) mod known;
pub(crate) mod method;
pub(crate) mod placements;
pub(crate) mod short_meanings;
