//! The build script. If the feature `page` is on, it compiles the WebAssembly engine of the offline
//! web page, so that the program can embed it.

use std::path::{Path, PathBuf};

fn main() {
    let folder = PathBuf::from(std::env::var_os("OUT_DIR").expect("Cargo names it"));
    if std::env::var_os("CARGO_FEATURE_PAGE").is_none() {
        let empty = folder.join("empty");
        std::fs::write(&empty, []).expect("Cargo has created the folder");
        println!("cargo::rustc-env=DYNAMO_ENGINE={}", empty.display());
        return println!("cargo::rerun-if-changed=build.rs");
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    if !root.join("src/web/wasm/Cargo.toml").exists() {
        return println!("cargo::error=the feature `page` needs a clone of the repository");
    }
    for source in ["src", "models", "Cargo.lock"] {
        println!("cargo::rerun-if-changed={}", root.join(source).display());
    }
    match dynamo_sources::wasm::build(&root, &folder) {
        Ok(module) => println!("cargo::rustc-env=DYNAMO_ENGINE={}", module.display()),
        Err(error) => println!("cargo::error={error}"),
    }
}
