//! Hashes the source code of the protocol core. A journal records this hash, so that an audit can
//! tell whether it runs the same code as the node did.

fn main() -> std::io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=DYNAMO_CORE={}", &dynamo_source_hash::announced("protocol")?[..16]);
    Ok(())
}
