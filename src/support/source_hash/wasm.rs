//! Builds the WebAssembly engine of the offline web page. `src/tools/cli/build.rs` uses this module
//! for the feature `page`. `dynamo web --output` uses it when it runs in a clone of the repository.

use std::path::{Path, PathBuf};
use std::process::Command;

const TARGET: &str = "wasm32-unknown-unknown";

/// Compiles the WebAssembly module in the repository at `root`, and returns the path of the result.
pub fn build(root: &Path, target_folder: &Path) -> Result<PathBuf, String> {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
    cargo.args(["build", "--package", "dynamo-wasm", "--profile", "wasm", "--target", TARGET]);
    cargo.arg("--target-dir").arg(target_folder).current_dir(root);
    // Clear the outer build's compiler flags and wrappers. They are meant for the host, not for
    // WebAssembly.
    cargo.env_remove("CARGO_ENCODED_RUSTFLAGS").env_remove("RUSTC_WORKSPACE_WRAPPER");
    match cargo.status() {
        Ok(status) if status.success() => {
            Ok(target_folder.join(TARGET).join("wasm/dynamo_wasm.wasm"))
        }
        Ok(_) => Err(format!(
            "the engine was not built; if the target is missing: rustup target add {TARGET}"
        )),
        Err(error) => Err(format!("cannot run cargo: {error}")),
    }
}
