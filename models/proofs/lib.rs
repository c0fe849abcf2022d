//! An abstract model of Dynamo, with proofs that hold for any cluster size. The crate also checks
//! that the real protocol core follows this model.
//!
//! | file | content |
//! |---|---|
//! | `dynamo.ivy` | the model and its theorems: read this first |
//! | `layouts.ivy`, `reaping.ivy` | two smaller models, which no check ties to the code |
//! | `prove/` | turns the model into obligations, and asks z3 or cvc5 |
//! | `refinement/` | maps one step of a real node to actions of the model |
//! | `ivy/` | reads and evaluates the notation |
//!
//! ```no_run
//! use dynamo_proofs::{Model, Solver};
//! let proof = Model::dynamo().prove(Solver::Z3, std::time::Duration::from_secs(60), &|| true)?;
//! assert!(proof.is_complete());
//! # Ok::<(), dynamo_proofs::SolverError>(())
//! ```

#![warn(missing_docs)]

mod ivy;
mod prove;
pub mod refinement;

pub use ivy::{Model, SyntaxError};
pub use prove::{Failure, Obligation, Outcome, Proof, Solver, SolverError, Statement, Theorem};

use std::sync::LazyLock;

/// The Ivy source of the abstract model. The refinement check compares the protocol core with this
/// model.
pub const DYNAMO: &str = include_str!("dynamo.ivy");

impl Model {
    /// The model in [`DYNAMO`].
    pub fn dynamo() -> &'static Model {
        static MODEL: LazyLock<Model> =
            LazyLock::new(|| Model::parse(DYNAMO).expect("a test parses dynamo.ivy"));
        &MODEL
    }
}
