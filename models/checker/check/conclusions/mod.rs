//! Describes the results of a check in English, so that the command, the Explorer and the web page
//! all say the same. Start with `conclusion.rs`. The head of `check/mod.rs` defines the terms.
//!
//! | file | what it describes |
//! |---|---|
//! | `conclusion.rs` | the verdict on one property or outcome, with everything that limits it |
//! | `printer.rs`, `counts.rs` | a whole report, for the command and for the library; the number of verdicts of each kind |
//! | `header.rs` | the cluster, the clients and the faults that were checked |
//! | `short_meanings.rs` | each property, in a few words |
//! | `method.rs` | the searches that gave the verdicts |
//! | `empty.rs` | why a "holds" is vacuously true |
//! | `clients.rs` | why the scenario's clients may be too few or too simple to violate a property |
//! | `placements.rs` | which assignments of the keys to nodes a "holds" covers |
//! | `known.rs` | how far the search for an undecided property or outcome has come |
//! | `combined.rs` | the verdicts on a user's client code (`Application`), from many checks |
//! | `caption.rs` | the lines above a run in the Explorer and in the web page |

pub(crate) mod caption;
pub(crate) mod clients;
pub(crate) mod combined;
pub(crate) mod conclusion;
pub(crate) mod counts;
pub(crate) mod empty;
pub(crate) mod header;
pub(crate) mod known;
pub(crate) mod method;
pub(crate) mod placements;
pub(crate) mod printer;
pub(crate) mod short_meanings;
