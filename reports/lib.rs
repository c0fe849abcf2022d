//! Embeds the reports in this folder, so that the web page can show them. The folder is a crate of
//! its own, because a Cargo package cannot embed files from outside its folder.

use include_dir::{Dir, include_dir};

/// The reports and their pictures.
pub static FILES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR");
