//! Finds and reads scenario files.

use super::{MAX_FILE_BYTES, Problem, Scenario, ScenarioError, limits};
use super::{parse, spelling};
use dynamo_protocol::names::nearest;
use dynamo_text_files::{decode, has_ending};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The TOML files of a folder and its subfolders, sorted by path. Hidden files are skipped. Links
/// to folders are not followed, because they could form a cycle.
pub(super) fn files(folder: &Path) -> Result<Vec<PathBuf>, ScenarioError> {
    let fail = |error: std::io::Error| {
        let problem = Problem::new(format!("cannot be listed ({error})"), "check the path");
        ScenarioError::of_file(&folder.display().to_string(), problem)
    };
    let mut files = Vec::new();
    for entry in folder.read_dir().map_err(fail)? {
        let entry = entry.map_err(fail)?;
        let path = entry.path();
        if entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        }
        if entry.file_type().map_err(fail)?.is_dir() {
            files.extend(self::files(&path)?);
        } else if has_ending(&path, "toml") && !path.is_dir() {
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
    let text = decode(&bytes).map_err(|_| fail("is not UTF-8 text".into(), "save it as UTF-8"))?;
    Ok((text, file))
}

impl Scenario {
    /// Reads and parses a scenario file.
    pub fn load(path: impl AsRef<Path>) -> Result<Self, ScenarioError> {
        let (text, file) = read(path.as_ref())?;
        Self::parse(&text, &file)
    }

    /// Like [`Self::load`], but also returns a warning for each key that no longer has an effect.
    pub fn load_with_warnings(path: &Path) -> Result<(Self, Vec<String>), ScenarioError> {
        let (text, file) = read(path)?;
        let scenario = Self::parse(&text, &file)?;
        let retired = parse::document(&text, &file, spelling::normalise, parse::retired_decisions)?;
        let warning =
            |key| format!("{file}: `{key}` in [policy] no longer has an effect; remove it");
        Ok((scenario, retired.into_iter().map(warning).collect()))
    }

    /// Reads all scenarios at a path, in the order of [`Self::files`]. Each comes with its name:
    /// the file name without the extension.
    pub fn load_all(path: impl AsRef<Path>) -> Result<Vec<(String, Self)>, ScenarioError> {
        let load = |file: PathBuf| Ok((Self::name_of(&file), Self::load(&file)?));
        Self::files(path)?.into_iter().map(load).collect()
    }

    /// The name of the scenario in a file: the file name without the extension.
    pub fn name_of(file: &Path) -> String {
        file.file_stem().unwrap_or(file.as_os_str()).to_string_lossy().into_owned()
    }

    /// Finds the file of the scenario called `name`, in a folder or its subfolders.
    pub fn find(folder: impl AsRef<Path>, name: &str) -> Result<PathBuf, ScenarioError> {
        let folder = folder.as_ref();
        let mut files = files(folder)?;
        if let Some(index) = files.iter().position(|file| Self::name_of(file) == name) {
            return Ok(files.swap_remove(index));
        }
        let names: Vec<String> = files.iter().map(|file| Self::name_of(file)).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let help = match nearest(name, &names) {
            Some(name) => format!("did you mean `{name}`?"),
            None => format!("the scenarios are in {}", folder.display()),
        };
        let problem = Problem::new(format!("holds no scenario `{name}`"), help);
        Err(ScenarioError::of_file(&folder.display().to_string(), problem))
    }

    /// The scenario files at a path: the file itself, or all TOML files of the folder and its
    /// subfolders, sorted by path.
    pub fn files(path: impl AsRef<Path>) -> Result<Vec<PathBuf>, ScenarioError> {
        let path = path.as_ref();
        if path.is_dir() { files(path) } else { Ok(vec![path.into()]) }
    }
}
