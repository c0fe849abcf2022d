//! Keeps files with keys, values or secrets from the other users of the machine. On systems other
//! than Unix, these functions ignore permissions.

use anyhow::Result;
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
#[cfg(unix)]
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

/// Opens or creates a file as `options` say, for its owner only. Every file that holds keys or
/// values must be created by this function.
pub fn open(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    #[cfg(unix)]
    options.mode(0o600);
    let file = options.open(path)?;
    // A file that existed already has kept its permissions. Ignore a failure to change them: the
    // file system may have none, or the file may belong to another user.
    #[cfg(unix)]
    if file.metadata().is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o077 != 0)
    {
        let _ = file.set_permissions(std::fs::Permissions::from_mode(0o600));
    }
    Ok(file)
}

/// Like [`std::fs::write`], but through [`open`].
pub fn write(path: &Path, content: &[u8]) -> io::Result<()> {
    open(path, File::options().write(true).create(true).truncate(true))?.write_all(content)
}

/// Replaces `path` atomically and durably, so that a crash or a full disk leaves its old content.
pub fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let folder = path.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new("."));
    let mut fresh = tempfile::NamedTempFile::new_in(folder)?;
    fresh.write_all(content)?;
    fresh.as_file().sync_all()?;
    fresh.persist(path)?;
    if cfg!(unix) { File::open(folder)?.sync_all() } else { Ok(()) }
}

/// Fails if every user of this machine may read or change the secrets in `file`. The file's group
/// may have access, because containers receive their secrets that way.
pub fn check_secrets(file: &Path) -> Result<()> {
    #[cfg(unix)]
    if std::fs::metadata(file)
        .is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o006 != 0)
    {
        let name = file.display();
        anyhow::bail!(
            "the secrets in {name} are open to all users; use `chmod o-rw {}`",
            crate::quoted(file)
        );
    }
    Ok(())
}
