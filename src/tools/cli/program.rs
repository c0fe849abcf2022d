//! What this program is: the shipped `dynamo`, or a user's program that runs the same command with
//! a variant of the protocol.

use anyhow::bail;
use dynamo_protocol::variant::Protocol;
use std::sync::OnceLock;

/// The subcommands that support only the shipped protocol, and refuse to run with a variant.
pub(crate) const SHIPPED_ONLY: [&str; 10] = [
    "promises", "web", "theorems", "prove", "museum", "report", "pbs", "torture", "measure",
    "audit",
];

static PROTOCOL: OnceLock<Protocol> = OnceLock::new();

/// Makes every verb of this process run `protocol`.
///
/// # Panics
/// If the command has already run in this process.
pub(crate) fn choose(protocol: Protocol) {
    assert!(PROTOCOL.set(protocol).is_ok(), "the command runs only once in a process");
}

/// The protocol that this program's nodes and models run.
pub(crate) fn protocol() -> Protocol {
    PROTOCOL.get().cloned().unwrap_or_default()
}

/// The name of this program's variant; `None` for the shipped protocol.
pub(crate) fn variant() -> Option<&'static str> {
    PROTOCOL.get()?.name()
}

/// The program name for commands that are suggested to the user. A program with a variant gives its
/// own path, because `dynamo` would run the shipped protocol instead of the variant.
pub(crate) fn name() -> String {
    match variant().and(std::env::args_os().next()) {
        Some(path) => dynamo_text_files::quoted(&path),
        None => "dynamo".into(),
    }
}

/// Fails if this program runs a variant. `what` names the subcommand or flag that supports none.
pub(crate) fn refuse_variant(what: &str) -> anyhow::Result<()> {
    if let Some(name) = variant() {
        bail!(
            "{what} knows only the shipped protocol, not the variant {name}; use check, trace, \
             explore, simulate, replay, node or cluster"
        );
    }
    Ok(())
}
