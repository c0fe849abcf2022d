//! Publishes a hash of this crate's sources. Crates that store search results use the hash to
//! detect results from different code. Also hashes all code that decides the steps of a trace.

use dynamo_source_hash::{announce, announced, hash, own};

fn main() -> std::io::Result<()> {
    let steps = hash(&[own()?, announced("protocol")?, announced("scenario")?]);
    println!("cargo::rustc-env=DYNAMO_STEP_SOURCES={steps:.8}");
    announce()
}
