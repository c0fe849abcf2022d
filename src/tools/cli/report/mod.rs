//! Results of the checker as tables, and the pages of `dynamo report`.

pub mod actors;
pub mod coverage;
pub mod kept;
pub mod museum;
pub mod numbers;
mod sheet;
pub mod suite;
pub mod tally;
pub mod theorems;
pub mod topics;
pub mod verdicts;

pub(crate) use sheet::Sheet;

use anyhow::Context as _;
use std::fmt::Display;
use std::path::Path;

/// Replaces each `{name}` in a text by its value.
pub fn fill<N: Display>(text: &str, values: impl IntoIterator<Item = (N, String)>) -> String {
    let fill =
        |text: String, (name, value): (N, String)| text.replace(&format!("{{{name}}}"), &value);
    values.into_iter().fold(text.to_owned(), fill)
}

pub fn write(folder: &Path, file: &str, text: &str) -> anyhow::Result<()> {
    let path = folder.join(file);
    std::fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// A short description of this machine: CPUs, operating system, architecture.
pub fn machine() -> String {
    let cpus = std::thread::available_parallelism().map_or(1, usize::from);
    let info = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = info.lines().find_map(|line| line.strip_prefix("model name")?.split(':').nth(1));
    let model = model.map_or(String::new(), |model| format!(" ({})", model.trim()));
    format!("{cpus} CPUs{model}, {} {}", std::env::consts::OS, std::env::consts::ARCH)
}

/// Returns the checked-out git commit as text, which also says whether the sources have local
/// changes. `None` without git.
pub fn commit() -> Option<String> {
    let git = |arguments: &[&str]| {
        let output = std::process::Command::new("git").args(arguments).output().ok()?;
        let text = String::from_utf8(output.stdout).ok()?;
        output.status.success().then(|| text.trim().to_string())
    };
    let commit = git(&["rev-parse", "--short", "HEAD"])?;
    let changed = git(&["status", "--porcelain", "--", "src", "models", "Cargo.toml"])?;
    Some(if changed.is_empty() { commit } else { format!("{commit} and changes") })
}
