//! The requests of clients, from their admission to their answers.
//!
//! | file | what it does |
//! |---|---|
//! | `clients.rs` | admits or refuses a request, and sends its answer |
//! | `repeats.rs` | repeats lost messages and answers |
//! | `aliases.rs` | keeps the ids to which puts are addressed |
//! | `notices.rs` | warns clients of stalls and of forgotten sessions |

mod aliases;
mod clients;
mod notices;
mod repeats;

pub(super) use aliases::{Aliases, name_in_pong};
pub(super) use clients::Served;
pub(super) use notices::Notices;
pub(super) use repeats::{Asker, Repeats};
