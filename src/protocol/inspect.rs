//! Lets the model checker and the proofs look inside a node, and forget parts of its state.

pub use crate::node::refill::Heading;

pub use crate::node::work::Unfinished;

pub use crate::node::base::Flag;
pub use crate::node::base::suffice;
pub use crate::node::pages::{expects_in_page, headings};
pub use crate::node::progress::{Layouts, OpenRequest, Progress};
pub use crate::node::queries::{
    forget_confirmations, heard_of_peers, set_peers_behind, with_config,
};
pub use crate::node::reap::{Vote, votes};
pub use crate::node::requests::open::{forget_request, has_read_other_requests, watch_requests};
pub use crate::node::rollback::doubted_with;
pub use crate::node::unfinished::{stale_cache, unfinished};
