//! Reserves the Explorer's two ports: the proxy's, and that of Stateright's server behind it.
//!
//! A port must stay bound from the moment it is chosen. If it is released and bound again, the
//! system may give it to another process in between, and the browser would talk to that process.

use super::ExplorerError;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};

/// Listens at `address`. If its port is 0, the system chooses a free port.
pub fn listen(address: SocketAddr) -> Result<TcpListener, ExplorerError> {
    TcpListener::bind(address).map_err(|error| ExplorerError::Address { address, error })
}

/// A port that is reserved for Stateright's server. We must choose the port in advance, because
/// that server neither accepts a bound listener nor reports which port it binds.
///
/// An open connection on the port stops the system from giving it to a process that asks for any
/// free port. A listener that asks for this exact port can still bind it (`SO_REUSEADDR`).
pub(super) struct Reserved {
    pub(super) address: SocketAddr,
    _connection: [TcpStream; 2],
}

impl Reserved {
    /// Reserves a port at a random loopback address. Stateright's server cannot refuse requests
    /// from other web sites in the user's browser, so its address must be hard to guess. On a
    /// system with only one loopback address, such as macOS, the function uses that address.
    pub(super) fn on_loopback() -> Result<Reserved, ExplorerError> {
        let [a, b, c, ..] = RandomState::new().hash_one(()).to_le_bytes();
        let hidden = SocketAddr::from((Ipv4Addr::new(127, a.max(1), b, c.clamp(1, 254)), 0));
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let listener = listen(hidden).or_else(|_| listen(address))?;
        Reserved::of(&listener).map_err(|error| ExplorerError::Address { address, error })
    }

    fn of(listener: &TcpListener) -> io::Result<Reserved> {
        let address = listener.local_addr()?;
        Ok(Reserved { address, _connection: [TcpStream::connect(address)?, listener.accept()?.0] })
    }
}
