//! Says which guarantees a cluster configuration gives, where that is known without a search. Both
//! `dynamo check` and `dynamo promises` use this module.
//!
//! | file | job |
//! |---|---|
//! | `proved.rs` | what the theorems of `dynamo prove` guarantee, for any size |
//! | `table.rs`, `configuration.rs` | most settings with N up to 3, precomputed by searches that take minutes |
//! | `rules.rs` | closed-form rules for larger N, where a search does not finish, and for the cases that the table lacks |
//! | `settled.rs` | tries the proofs, the table and the rules, in this order |
//! | `sizes.rs` | how many nodes a cluster needs to show every violation |

pub(crate) mod configuration;
pub(crate) mod proved;
pub(crate) mod rules;
pub(crate) mod settled;
pub(crate) mod sizes;
pub mod table;

use crate::scenario::{Property, Subject};
use dynamo_protocol::named;

named! {
    /// A guarantee that clients may want to rely on.
    pub enum Promise: "promise" {
        /// An acknowledged write is not lost.
        NoLostWrite = "no-lost-write",
        /// An acknowledged write survives even the loss of one more disk, on top of other faults.
        DurableF = "durable-f",
        /// If two clients write a key at the same time, neither write is lost.
        ConcurrentWrites = "concurrent-writes",
        /// A client reads its own writes.
        ReadYourWrites = "read-your-writes",
        /// A read sees every write that was acknowledged before the read began, by any client.
        Regular = "regular",
        /// A client does not read a new value and then an old one.
        MonotonicReads = "monotonic-reads",
        /// Clients cannot tell the replicas from a single copy.
        Linearizable = "linearizable",
        /// The replicas eventually agree again after faults.
        Converges = "converges",
    }
}

impl Promise {
    /// The property that the checker evaluates for this guarantee.
    pub const fn property(self) -> Property {
        match self {
            Promise::NoLostWrite | Promise::ConcurrentWrites => Property::NoLostWrite,
            Promise::DurableF => Property::DurableF,
            Promise::ReadYourWrites => Property::ReadYourWrites,
            Promise::Regular => Property::Regular,
            Promise::MonotonicReads => Property::MonotonicReads,
            Promise::Linearizable => Property::Linearizable,
            Promise::Converges => Property::Converges,
        }
    }

    /// Whether the guarantee is about the results of gets. The scenarios for such a guarantee have
    /// many more states.
    pub const fn is_about_reads(self) -> bool {
        matches!(self.property().subject(), Subject::Answer)
    }
}
