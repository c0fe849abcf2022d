//! Takes the hash of the core's sources. A journal names it, so that an audit knows whether its own core is the one that ran.

fn main() -> std::io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=DYNAMO_CORE={}", &dynamo_sources::announced("protocol")?[..16]);
    Ok(())
}
