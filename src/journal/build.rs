//! Hashes the core's sources. A journal records the hash, so that an audit knows whether it has the
//! same core as the node.

fn main() -> std::io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=DYNAMO_CORE={}", &dynamo_sources::announced("protocol")?[..16]);
    Ok(())
}
