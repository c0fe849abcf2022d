//! The files of this folder, which the web page shows. They are a crate, because a package cannot
//! embed files outside of itself.

use include_dir::{Dir, include_dir};

/// The reports and their pictures.
pub static FILES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR");
