//! Keeps the runs that took long to find in the user's cache folder, so that the commands which a
//! check suggests need not search for them again.

use crate::report::suite::Named;
use dynamo_models::check::Conclusion;
use dynamo_models::trace::TraceFile;
use std::cmp::Reverse;
use std::fs;
use std::io::{self, Write as _};
use std::path::Path;
use std::time::Duration;

/// A run that took longer than this to find is saved. A faster search is simply repeated.
const MOMENT: Duration = Duration::from_millis(500);
/// A run that took more states than this to find is saved, however fast the search was.
const MANY_STATES: u64 = 20_000;
/// The most bytes in the folder. The oldest runs are removed to keep to this limit.
const MAX_BYTES: u64 = 32 << 20;
/// The most characters of a scenario's name in the name of a file.
const MAX_NAME_CHARACTERS: usize = 40;

/// Calls [`save`] for the run of `one`, if its search exceeded `MOMENT` or `MANY_STATES`.
pub(super) fn save_if_slow(named: &Named, one: &Conclusion) -> Option<String> {
    if one.search_time <= MOMENT && one.search_states <= MANY_STATES {
        return None;
    }
    save(named, &TraceFile::of(one.run.as_ref()?).to_json())
}

/// Saves `trace`, the text of a trace file on the scenario `named`. Returns the path of the file, or
/// `None` if it cannot be written.
pub(super) fn save(named: &Named, trace: &str) -> Option<String> {
    let folder =
        crate::user_folder(|xdg| Some(etcetera::BaseStrategy::cache_dir(xdg)))?.join("runs");
    let words = named.name.split(|letter: char| !letter.is_ascii_alphanumeric());
    let mut name = Vec::from_iter(words.filter(|word| !word.is_empty())).join("-");
    name.truncate(MAX_NAME_CHARACTERS);
    // The hash keeps another run of the same scenario from replacing this one.
    let path = folder.join(format!("{name}-{:.8}.json", blake3::hash(trace.as_bytes()).to_hex()));
    write_within(&folder, &path, trace, MAX_BYTES).ok()?;
    path.into_os_string().into_string().ok()
}

/// Writes `text` to `path` in `folder`. First removes the oldest files of the folder, so that all
/// together have at most `max_bytes`.
fn write_within(folder: &Path, path: &Path, text: &str, max_bytes: u64) -> io::Result<()> {
    let mut room = max_bytes.checked_sub(text.len() as u64).ok_or(io::ErrorKind::FileTooLarge)?;
    fs::create_dir_all(folder)?;
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        // Another check may just have removed the file.
        let Ok(metadata) = entry.metadata() else { continue };
        files.push((Reverse(metadata.modified()?), metadata.len(), entry.path()));
    }
    files.sort();
    for (_, bytes, old) in files {
        if bytes > room {
            _ = fs::remove_file(old);
        }
        room = room.saturating_sub(bytes);
    }
    let mut file = tempfile::NamedTempFile::new_in(folder)?;
    file.write_all(text.as_bytes())?;
    file.persist(path)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::UNIX_EPOCH;

    #[test]
    fn the_oldest_runs_make_room() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        for (second, name) in (1..).zip(["a", "b", "c", "d"]) {
            write_within(folder.path(), &path(name), "1234", 12).unwrap();
            let file = fs::File::options().write(true).open(path(name)).unwrap();
            file.set_modified(UNIX_EPOCH + Duration::from_secs(second)).unwrap();
        }
        assert_eq!(["a", "b", "c", "d"].map(|name| path(name).exists()), [false, true, true, true]);
        assert!(write_within(folder.path(), &path("e"), "1234567890123", 12).is_err());
        assert!(path("b").exists());
    }
}
