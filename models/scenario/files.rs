//! Finds and reads scenario files.

use super::{MAX_FILE_BYTES, Problem, ScenarioError, limits};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The TOML files of a folder and its subfolders, sorted by path. Links to folders are not
/// followed, because they could form a cycle.
pub(super) fn files(folder: &Path) -> Result<Vec<PathBuf>, ScenarioError> {
    let fail = |error: std::io::Error| {
        let problem = Problem::new(format!("cannot be listed ({error})"), "check the path");
        ScenarioError::of_file(&folder.display().to_string(), problem)
    };
    let mut files = Vec::new();
    for entry in folder.read_dir().map_err(fail)? {
        let entry = entry.map_err(fail)?;
        let path = entry.path();
        if entry.file_type().map_err(fail)?.is_dir() {
            files.extend(self::files(&path)?);
        } else if path.extension().is_some_and(|ending| ending == "toml") && !path.is_dir() {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

pub(super) fn read(path: &Path) -> Result<(String, String), ScenarioError> {
    let file = path.display().to_string();
    let fail =
        |message: String, help: &str| ScenarioError::of_file(&file, Problem::new(message, help));
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|open| open.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes))
        .map_err(|error| fail(format!("cannot be read ({error})"), "check the path"))?;
    limits::check_size(bytes.len(), &file)?;
    let text = String::from_utf8(bytes)
        .map_err(|_| fail("is not UTF-8 text".into(), "save it as UTF-8"))?;
    Ok((text, file))
}
