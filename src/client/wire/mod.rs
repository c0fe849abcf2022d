//! The client's socket, and the helpers that need the system clock or name resolution.

pub mod batches;
pub mod caller;
pub mod socket;

use crate::names::{Host, no_address};
use crate::system;
use std::net::SocketAddr;
use std::time::SystemTime;

/// The system clock, in microseconds since 1970.
pub fn now_us() -> u64 {
    let real = || SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64;
    system::simulated(|system| system.clock_us()).unwrap_or_else(real)
}

/// The system clock, in milliseconds since 1970.
pub fn now_ms() -> u64 {
    now_us() / 1000
}

/// Parses an address: an IP address or host name, and a port. Prefers a host's IPv4 address,
/// because nodes listen there by default.
pub fn resolve(text: &str) -> Result<SocketAddr, String> {
    text.parse::<Host>()?.address().map_err(|why| no_address(text, why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_number_or_a_name_with_a_port() {
        let port = 7401;
        for (text, expected) in [
            ("127.0.0.1:7401", Some(([127, 0, 0, 1], port).into())),
            ("[::1]:7401", Some(([0, 0, 0, 0, 0, 0, 0, 1], port).into())),
            ("localhost:7401", Some(([127, 0, 0, 1], port).into())),
            ("localhost", None),
            ("127.0.0.1", None),
            ("localhost:70000", None),
            ("7401", None),
            ("", None),
        ] {
            let said = resolve(text);
            assert_eq!(said.as_ref().ok(), expected.as_ref(), "{text}: {said:?}");
            let explains = |why: &String| why.starts_with(&format!("{text:?} is not an address ("));
            assert!(said.as_ref().err().is_none_or(explains), "{said:?}");
        }
    }
}
