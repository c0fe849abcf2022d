//! An abstract model of Dynamo, with proofs that hold for any cluster size. The crate also checks
//! that the real protocol core follows this model.
//!
//! | file | content |
//! |---|---|
//! | `dynamo.ivy` | the model of a fixed layout: read this first |
//! | `changes.ivy`, `handover.ivy` | quorums and copies in a layout change; both use `views.ivy` |
//! | `agreement.ivy` | how the members agree on the next layout |
//! | `converges.ivy` | eventual consistency; `tests/rounds/` compares the core with it |
//! | `reaping.ivy` | the removal of tombstones |
//! | `prove/` | turns a model into proof obligations, and sends them to z3 or cvc5 |
//! | `refinement/` | maps one step of a real node to actions of the model |
//! | `invariants/` | checks invariants of a single node that the Ivy models do not cover |
//! | `ivy/` | parses and evaluates the Ivy language |
//!
//! ```no_run
//! use dynamo_proofs::{Model, Solver};
//! let proof = Model::dynamo().prove(Solver::Z3, std::time::Duration::from_secs(60), &|| true)?;
//! assert!(proof.is_complete());
//! # Ok::<(), dynamo_proofs::SolverError>(())
//! ```

mod invariants;
mod ivy;
mod prove;
pub mod refinement;

pub use invariants::recovery::NodeStep;
pub use invariants::work::{Work, idle_work};
pub use ivy::{Model, SyntaxError};
pub use prove::{Failure, Obligation, Proof, ProofResult, Solver, SolverError, Statement, Theorem};
pub use refinement::horizons::check_with_horizons;
pub use refinement::reaping::Reaping;

use std::sync::LazyLock;

/// The Ivy source of the abstract model. The refinement check compares the protocol core with this
/// model.
pub const DYNAMO: &str = include_str!("dynamo.ivy");

/// Returns the Ivy source of the built-in file `NAME.ivy`.
pub fn source(name: &str) -> Option<&'static str> {
    Some(match name {
        "dynamo" => DYNAMO,
        "changes" | "layouts" => include_str!("changes.ivy"),
        "handover" => include_str!("handover.ivy"),
        "agreement" => include_str!("agreement.ivy"),
        "converges" => include_str!("converges.ivy"),
        "views" => include_str!("views.ivy"),
        "reaping" => include_str!("reaping.ivy"),
        _ => return None,
    })
}

static CHANGES: LazyLock<Model> = LazyLock::new(|| built_in("changes"));
static HANDOVER: LazyLock<Model> = LazyLock::new(|| built_in("handover"));
static AGREEMENT: LazyLock<Model> = LazyLock::new(|| built_in("agreement"));
static CONVERGES: LazyLock<Model> = LazyLock::new(|| built_in("converges"));
static REAPING: LazyLock<Model> = LazyLock::new(|| built_in("reaping"));

fn built_in(name: &str) -> Model {
    let model = Model::parse(&format!("include {name}")).expect("a test parses the models");
    Model { prefix: format!("{name}."), ..model }
}

impl Model {
    /// Returns the five models that `dynamo prove` proves. They cover a fixed layout, quorums
    /// during layout changes, the handover of copies to new owners, agreement on the next layout,
    /// and convergence.
    pub fn all() -> Vec<&'static Model> {
        vec![Model::dynamo(), &CHANGES, &HANDOVER, &AGREEMENT, &CONVERGES]
    }

    /// The model in [`DYNAMO`].
    pub fn dynamo() -> &'static Model {
        static MODEL: LazyLock<Model> =
            LazyLock::new(|| Model::parse(DYNAMO).expect("a test parses dynamo.ivy"));
        &MODEL
    }
}
