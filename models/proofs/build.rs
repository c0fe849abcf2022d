//! Passes a hash of this crate's sources to the crates that store results of it.

fn main() -> std::io::Result<()> {
    dynamo_sources::announce()
}
