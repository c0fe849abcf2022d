//! The fixed encryption secrets of a simulation with `sealed = true`, in which all datagrams are
//! encrypted and authenticated.

use dynamo_transport::encryption::{Role, Secret, Secrets};

pub(crate) fn secrets(roles: &[Role]) -> Secrets {
    let all = roles.iter().map(|&role| Secret::new(role, [role as u8; 32]));
    Secrets::new(all.collect()).expect("one of each role")
}

/// Returns the random seed for the encryption of one simulated process. It is not secret, but
/// differs for each process.
pub(crate) fn seed_of(sender: u64, process: u32) -> [u8; 32] {
    let bytes = (u128::from(sender) << 32 | u128::from(process)).to_le_bytes();
    std::array::from_fn(|place| bytes[place % bytes.len()])
}
