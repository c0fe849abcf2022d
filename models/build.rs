//! Computes a hash of everything that can change the result of a search: the sources, their
//! dependencies and the compiler. A saved result is reused only if this hash is unchanged.

use std::path::PathBuf;
use std::process::Command;
use std::{env, fs, io};

/// The other crates of this workspace whose code runs during a search.
const CRATES: [&str; 6] =
    ["protocol", "properties", "engine", "proofs", "scenario", "cluster_model"];

fn main() -> io::Result<()> {
    let mut parts = vec![dynamo_source_hash::own()?.into_bytes()];
    for name in CRATES {
        parts.push(dynamo_source_hash::announced(name)?.into_bytes());
    }
    if env::var_os("CARGO_FEATURE_STATERIGHT").is_some() {
        parts.push(dynamo_source_hash::announced("actor")?.into_bytes());
    }
    let root = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it"));
    // Tell dependent crates where this folder is, because the web page embeds scenarios from it.
    println!("cargo::metadata=folder={}", root.display());
    let lock = root.ancestors().map(|folder| folder.join("Cargo.lock")).find(|file| file.exists());
    let lock = lock.ok_or_else(|| io::Error::other("no Cargo.lock names the dependencies"))?;
    println!("cargo::rerun-if-changed={}", lock.display());
    parts.push(fs::read(lock)?);
    let compiler = env::var_os("RUSTC").expect("cargo sets it");
    parts.push(Command::new(compiler).arg("-vV").output()?.stdout);
    println!("cargo::rustc-env=DYNAMO_SOURCES={}", dynamo_source_hash::hash(&parts));
    Ok(())
}
