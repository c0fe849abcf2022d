//! Passes a hash of this crate's source code to the crates that depend on it. When they save
//! results of the history checker, the hash identifies the code that produced those results.

fn main() -> std::io::Result<()> {
    dynamo_source_hash::announce()
}
