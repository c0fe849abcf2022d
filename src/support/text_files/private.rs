//! Keeps files with keys, values or secrets from the other users of the machine. On systems other
//! than Unix, these functions ignore permissions.

use anyhow::Result;
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
#[cfg(unix)]
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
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

/// Replaces `path` atomically and durably: a crash or a full disk leaves the old content. Only the
/// owner can access a new file. An existing file keeps its group, mode and, if possible, owner.
pub fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let folder = path.parent().filter(|folder| *folder != Path::new("")).unwrap_or(Path::new("."));
    let mut fresh = tempfile::NamedTempFile::new_in(folder)?;
    #[cfg(unix)]
    if let Ok(old) = std::fs::metadata(path) {
        // Only root can set another user as the owner. If that fails, keep at least the group.
        fchown(&fresh, Some(old.uid()), Some(old.gid()))
            .or_else(|_| fchown(&fresh, None, Some(old.gid())))
            .map_err(|_| {
                io::Error::other("only root or a member of its group can keep that group")
            })?;
        fresh.as_file().set_permissions(old.permissions())?;
    }
    fresh.write_all(content)?;
    fresh.as_file().sync_all()?;
    fresh.persist(path)?;
    if cfg!(unix) { File::open(folder)?.sync_all() } else { Ok(()) }
}

/// Fails if every user of this machine may read or change `file`, which holds a secret. The check
/// passes if a parent folder keeps other users out. The file's group may have access, because
/// containers receive their secrets that way.
pub fn check_secrets(file: &Path) -> Result<()> {
    #[cfg(unix)]
    if let Ok(real) = file.canonicalize() {
        let allows =
            |path: &Path, bits| path.metadata().is_ok_and(|found| found.mode() & bits != 0);
        let is_reachable = real.ancestors().skip(1).all(|folder| allows(folder, 0o001));
        anyhow::ensure!(
            !(real.is_file() && allows(&real, 0o006) && is_reachable),
            "the secrets in {} are open to all users; use `chmod o-rw {}`",
            file.display(),
            crate::quoted(file)
        );
    }
    Ok(())
}
