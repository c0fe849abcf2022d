//! Computes a hash of the core's sources. A journal names it, so that an audit knows whether its own core is the
//! one that ran.

mod sources;

use sources::collect;
use std::path::Path;
use std::{fs, io};
use xxhash_rust::xxh3::xxh3_64;

fn main() -> io::Result<()> {
    let core = Path::new("../protocol");
    if !core.exists() {
        // A package of its own: its version belongs to one version of the core.
        let version = xxh3_64(env!("CARGO_PKG_VERSION").as_bytes());
        println!("cargo::rustc-env=DYNAMO_CORE={version:016x}");
        return Ok(());
    }
    let mut files = Vec::new();
    collect(core, &mut files)?;
    files.sort();
    let mut sources = Vec::new();
    for file in files {
        sources.extend(fs::read(file)?);
    }
    println!("cargo::rustc-env=DYNAMO_CORE={:016x}", xxh3_64(&sources));
    Ok(())
}
