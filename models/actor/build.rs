//! Publishes a hash of this crate's sources. Crates that store search results use the hash to
//! detect results from different code.

fn main() -> std::io::Result<()> {
    dynamo_source_hash::announce()
}
