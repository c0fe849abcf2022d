//! Announces a hash of this crate's sources. Crates that store the history checker's results use
//! the hash to identify the code that produced them.

fn main() -> std::io::Result<()> {
    dynamo_sources::announce()
}
