//! Publishes a hash of this crate's sources, for crates that store results computed by this code.

fn main() -> std::io::Result<()> {
    dynamo_source_hash::announce()
}
