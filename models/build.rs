//! Computes a hash of everything that can change the result of an exploration: the sources, their dependencies
//! and the compiler. Results saved under another hash are stale.

mod sources;

use sources::collect;
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    let root = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it"));
    let mut files = Vec::new();
    let top = root.ancestors().find(|folder| folder.join("Cargo.lock").exists());
    let top = top.ok_or(io::ErrorKind::NotFound)?;
    let others = ["src/protocol", "src/judge", "models/engine"].map(|folder| top.join(folder));
    // In a package of its own the version stands for them.
    let others = others.into_iter().filter(|folder| folder.exists());
    for folder in [root.clone()].into_iter().chain(others) {
        collect(&folder, &mut files)?;
    }
    files.sort();
    files.dedup();
    let mut hasher = blake3::Hasher::new();
    for file in files {
        hasher.update(&fs::read(file)?);
    }
    let lock = top.join("Cargo.lock");
    println!("cargo::rerun-if-changed={}", lock.display());
    hasher.update(&fs::read(lock)?);
    let compiler = env::var_os("RUSTC").expect("cargo sets it");
    hasher.update(&Command::new(compiler).arg("-vV").output()?.stdout);
    println!("cargo::rustc-env=DYNAMO_SOURCES={}", hasher.finalize().to_hex());
    Ok(())
}
