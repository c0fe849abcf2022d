//! The command `dynamo`, and what it does beyond parsing and printing and no crate below it does.

pub mod balance;
pub mod bench;
pub mod cli;
pub mod contexts;
pub mod export;
mod http;
pub mod plot;

#[cfg(feature = "lab")]
pub mod experiments;
#[cfg(feature = "lab")]
pub mod histories;
#[cfg(feature = "lab")]
pub mod measure;
#[cfg(feature = "lab")]
pub mod playground;
#[cfg(feature = "lab")]
pub mod processes;
#[cfg(feature = "lab")]
pub mod replay;
#[cfg(feature = "lab")]
pub mod report;
#[cfg(feature = "lab")]
pub mod torture;

/// A node for production contains none of the wrong decisions that re-create known bugs. If this fails, some
/// package of the same build has the feature `museum` of `dynamo-protocol`: build `-p dynamo` alone.
#[cfg(not(feature = "lab"))]
const _: () = {
    let mut left = dynamo_protocol::policy::Policy::DECISIONS;
    while let [(_, choices), rest @ ..] = left {
        assert!(choices.len() == 1, "a wrong decision of the museum is compiled in");
        left = rest;
    }
};

/// Bytes as hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
