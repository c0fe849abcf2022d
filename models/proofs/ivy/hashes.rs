//! Weak but cheap hashes, for tables that compare whole keys and that nothing iterates over.

/// Hashes the length of `name`, and its first and its last byte. Few symbols agree in all three.
pub(super) fn hash_of_name(name: &str) -> u64 {
    let byte = |byte: Option<&u8>| u64::from(byte.copied().unwrap_or(0));
    let bytes = name.as_bytes();
    scrambled((bytes.len() as u64) << 16 | byte(bytes.first()) << 8 | byte(bytes.last()))
}

/// Makes the high and the low bits of the result depend on all of `number`. A `HashTable` chooses a
/// slot by the low bits of a hash, and compares the high bits before it compares keys.
pub(crate) fn scrambled(number: u64) -> u64 {
    let product = u128::from(number) * 0x9e37_79b9_7f4a_7c15;
    (product >> 64) as u64 ^ product as u64
}
