//! The clocks and the random numbers of a client. A test can replace them, and the network, for one
//! thread. The unchanged [`Client`](crate::Client) then runs in simulated time.

use dynamo_transport::codec::Datagram;
use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Instant;

/// A simulated machine, which supplies time, random numbers and the network to clients. Its clients
/// share no list of suspects: each behaves like a separate process.
pub trait SimulatedSystem {
    /// The simulated time.
    fn now(&self) -> Instant;

    /// The machine's clock, in microseconds since 1970.
    fn clock_us(&self) -> u64;

    /// A number from a seeded generator.
    fn random(&mut self) -> u64;

    /// Opens a socket, and returns its address.
    fn bind(&mut self) -> SocketAddr;

    /// Passes a datagram to the network.
    fn send(&mut self, socket: SocketAddr, datagram: Datagram);

    /// Returns the next datagram that has arrived, with its sender.
    fn receive(&mut self, socket: SocketAddr) -> Option<(SocketAddr, Vec<u8>)>;

    /// Lets time pass until `socket` has a datagram, or until `deadline`.
    fn sleep(&mut self, socket: SocketAddr, deadline: Instant);
}

thread_local! {
    static SIMULATED: RefCell<Option<Rc<RefCell<dyn SimulatedSystem>>>> = const { RefCell::new(None) };
}

/// A guard that switches its thread back to the real clock and network when it is dropped. Drop the
/// simulated clients before the guard.
#[must_use]
pub struct SimulationGuard(());

impl Drop for SimulationGuard {
    fn drop(&mut self) {
        SIMULATED.set(None);
    }
}

/// Makes the clients of this thread use `system`, until the guard is dropped.
pub fn simulate(system: Rc<RefCell<dyn SimulatedSystem>>) -> SimulationGuard {
    SIMULATED.set(Some(system));
    SimulationGuard(())
}

/// Runs `call` on this thread's simulated system. Returns `None` if the thread is not simulated.
pub(crate) fn simulated<T>(call: impl FnOnce(&mut dyn SimulatedSystem) -> T) -> Option<T> {
    SIMULATED.with_borrow(|system| Some(call(&mut *system.as_ref()?.borrow_mut())))
}

pub(crate) fn now() -> Instant {
    simulated(|system| system.now()).unwrap_or_else(Instant::now)
}

pub(crate) fn random() -> u64 {
    simulated(|system| system.random()).unwrap_or_else(rand::random)
}
