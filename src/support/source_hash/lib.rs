//! Hashes source files, for use in build scripts. Checkpoints and journals store such a hash to
//! identify the code that wrote them.
//!
//! Each crate hashes its own folder and passes the result to the build scripts of the crates that
//! depend on it. No build script reads another crate's folder, which a published package would not
//! contain. A published package therefore has the same hash as a clone of the repository. To take
//! part, a crate `dynamo-NAME` has `links = "dynamo-NAME"` in its manifest and calls [`announce`]
//! in its build script.

pub mod wasm;

use std::path::{Path, PathBuf};
use std::{env, fs, io};
use xxhash_rust::xxh3::Xxh3;

/// The file extensions that count as source files.
const ENDINGS: [&str; 2] = ["rs", "ivy"];

/// Passes the hash of the crate that is being built to its dependents, which read it with
/// [`announced`].
pub fn announce() -> io::Result<()> {
    println!("cargo::metadata=sources={}", own()?);
    Ok(())
}

/// Returns the source hash of the direct dependency `dynamo-NAME`. Fails if that crate's build
/// script did not call `announce`.
pub fn announced(name: &str) -> io::Result<String> {
    env::var(format!("DEP_DYNAMO_{}_SOURCES", name.to_uppercase()))
        .map_err(|_| io::Error::other(format!("dynamo-{name} announces no hash of its sources")))
}

/// The hash of the crate that is being built. Cargo runs the build script again when one of its
/// files changes.
pub fn own() -> io::Result<String> {
    let files = sources(Path::new("."))?;
    for file in &files {
        println!("cargo::rerun-if-changed={}", file.display());
    }
    Ok(hash(&files.iter().map(fs::read).collect::<io::Result<Vec<_>>>()?))
}

/// A hash of some texts, as 32 hexadecimal digits.
pub fn hash(parts: &[impl AsRef<[u8]>]) -> String {
    let mut hasher = Xxh3::new();
    for part in parts {
        hasher.update(&(part.as_ref().len() as u64).to_le_bytes());
        hasher.update(part.as_ref());
    }
    format!("{:032x}", hasher.digest128())
}

/// The source files of the crate in `root`, sorted, without tests and nested crates. It is an error
/// if `lib.rs` is not among them.
fn sources(root: &Path) -> io::Result<Vec<PathBuf>> {
    let (mut folders, mut files) = (vec![root.to_owned()], Vec::new());
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            let is_foreign = ["tests", "target"].iter().any(|name| path.ends_with(name));
            if path.is_dir() && !is_foreign && !path.join("Cargo.toml").exists() {
                folders.push(path);
            } else if path.extension().is_some_and(|ending| ENDINGS.iter().any(|it| ending == *it))
            {
                files.push(path);
            }
        }
    }
    if !files.iter().any(|file| file.ends_with("lib.rs")) {
        return Err(io::Error::other(
            "the sources of this crate are not in the folder of its Cargo.toml",
        ));
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources_among(files: &[&str]) -> io::Result<Vec<PathBuf>> {
        let root = tempfile::tempdir()?;
        for file in files.iter().map(|name| root.path().join(name)) {
            fs::create_dir_all(file.parent().unwrap())?;
            fs::write(file, "")?;
        }
        let found = sources(root.path())?;
        Ok(found.iter().map(|file| file.strip_prefix(root.path()).unwrap().into()).collect())
    }

    #[test]
    fn tests_data_and_nested_crates_are_no_sources() {
        let files = ["lib.rs", "a/b.ivy", "a/c.toml", "tests/d.rs", "e/Cargo.toml", "e/lib.rs"];
        assert_eq!(sources_among(&files).unwrap(), ["a/b.ivy", "lib.rs"].map(PathBuf::from));
    }

    #[test]
    fn missing_sources_are_an_error() {
        assert!(sources_among(&["build.rs"]).is_err());
        assert!(announced("nothing").is_err());
    }
}
