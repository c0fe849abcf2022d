//! Finds source files, for build scripts that hash them.

use std::path::{Path, PathBuf};
use std::{fs, io};

/// Collects the Rust files below a folder, except tests, and lets Cargo watch them. A new file counts as soon as another
/// one names it.
pub(crate) fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() && !path.ends_with("tests") {
            collect(&path, files)?;
        } else if path.extension().is_some_and(|ending| ending == "rs") {
            println!("cargo::rerun-if-changed={}", path.display());
            files.push(path);
        }
    }
    Ok(())
}
