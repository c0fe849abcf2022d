//! The build script. It finds the commit for `--version`. If the feature `page` is on, it also
//! compiles the WebAssembly engine of the offline web page, so that the program can embed it.

use std::path::{Path, PathBuf};

/// Runs git with `arguments`, and returns its trimmed output. Returns `None` if git is missing or
/// fails.
fn git(arguments: &[&str]) -> Option<String> {
    let output = std::process::Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().into())
}

/// Returns the hash of the commit that is being built. A published package records it in
/// `.cargo_vcs_info.json`. In a clone of the repository, git reports it.
fn commit() -> Option<String> {
    if let Ok(json) = std::fs::read_to_string(".cargo_vcs_info.json") {
        return json.split('"').skip_while(|word| *word != "sha1").nth(2).map(Into::into);
    }
    // Use git's answer only if this crate is at its usual path in the repository. Otherwise the
    // sources were copied into another project, and git would report that project's commit.
    git(&["rev-parse", "--show-prefix"]).filter(|folder| folder == "src/tools/cli/")?;
    let files = ["HEAD", "logs/HEAD"].map(|name| git(&["rev-parse", "--git-path", name]));
    for file in files.iter().flatten().filter(|file| Path::new(file).exists()) {
        println!("cargo::rerun-if-changed={file}");
    }
    git(&["rev-parse", "HEAD"])
}

fn main() {
    let commit = commit().map_or(String::new(), |commit| format!(" ({commit:.8})"));
    println!("cargo::rustc-env=DYNAMO_VERSION={}{commit}", env!("CARGO_PKG_VERSION"));
    let folder = PathBuf::from(std::env::var_os("OUT_DIR").expect("Cargo names it"));
    if std::env::var_os("CARGO_FEATURE_PAGE").is_none() {
        let empty = folder.join("empty");
        std::fs::write(&empty, []).expect("Cargo has created the folder");
        println!("cargo::rustc-env=DYNAMO_ENGINE={}", empty.display());
        return println!("cargo::rerun-if-changed=build.rs");
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    if !root.join("src/tools/web/wasm/Cargo.toml").exists() {
        return println!("cargo::error=the feature `page` needs a clone of the repository");
    }
    for source in ["src", "models", "Cargo.lock"] {
        println!("cargo::rerun-if-changed={}", root.join(source).display());
    }
    match dynamo_source_hash::wasm::build(&root, &folder) {
        Ok(module) => println!("cargo::rustc-env=DYNAMO_ENGINE={}", module.display()),
        Err(error) => println!("cargo::error={error}"),
    }
}
