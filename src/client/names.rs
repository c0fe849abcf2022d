//! Parses and resolves host names, for clients and nodes. Parsing checks only the syntax and does
//! no DNS lookup, because DNS answers can change. A name that does not resolve is treated like a
//! node that does not answer, not like invalid input.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, ToSocketAddrs as _, UdpSocket};
use std::str::FromStr;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

/// The interval between two lookups of a host name.
pub const LOOK_UP_EVERY: Duration = Duration::from_secs(3);

/// An IP address or a host name, and a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Host {
    Literal(SocketAddr),
    Name(String, u16),
}

/// The error for a host name that does not resolve to any address at the moment.
#[derive(Debug, thiserror::Error)]
#[error("the host name {0} does not resolve")]
pub struct Unresolved(Host);

impl FromStr for Host {
    type Err = String;

    fn from_str(text: &str) -> Result<Host, String> {
        if let Ok(address) = text.parse() {
            return Ok(Host::Literal(address));
        }
        let (name, port) =
            text.rsplit_once(':').ok_or_else(|| no_address(text, "it has no port"))?;
        let port = port.parse().map_err(|_| no_address(text, "its port is not valid"))?;
        let is_name = !name.is_empty() && !name.contains([':', '/', ' ']);
        // Also accept an IPv6 address without brackets, possibly with an interface name as in
        // `fe80::1%eth0`. `SocketAddr` cannot parse this form, but the system's resolver can.
        let is_ipv6 = name.split('%').next().is_some_and(|it| it.parse::<Ipv6Addr>().is_ok());
        if !is_name && !is_ipv6 {
            return Err(no_address(text, "its host is not valid"));
        }
        Ok(Host::Name(name.into(), port))
    }
}

pub(crate) fn no_address(text: &str, why: impl fmt::Display) -> String {
    format!("{text:?} is not an address ({why}); write one and a port, as in 127.0.0.1:7400")
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Host::Literal(address) => address.fmt(f),
            Host::Name(name, port) => write!(f, "{name}:{port}"),
        }
    }
}

impl Host {
    pub fn port(&self) -> u16 {
        match self {
            Host::Literal(address) => address.port(),
            Host::Name(_, port) => *port,
        }
    }

    /// Resolves this host to the address that a server should listen on. Blocks until the name
    /// server answers or the lookup times out.
    pub fn address(&self) -> Result<SocketAddr, Unresolved> {
        own_address(&self.all()).ok_or_else(|| Unresolved(self.clone()))
    }

    /// Like [`Host::look_up`], but returns an error instead of an empty list.
    pub fn addresses(&self) -> Result<Vec<SocketAddr>, Unresolved> {
        Some(self.look_up()).filter(|it| !it.is_empty()).ok_or_else(|| Unresolved(self.clone()))
    }

    /// Resolves this host to all addresses at which a node may be reached. Drops a resolved address
    /// of `0.0.0.0` or `::`, because some name servers give that answer for a blocked name.
    pub fn look_up(&self) -> Vec<SocketAddr> {
        let mut found = self.all();
        found.retain(|it| !it.ip().is_unspecified() || matches!(self, Host::Literal(_)));
        found
    }

    /// Resolves this host to its distinct addresses. IPv4 addresses come first, because nodes
    /// listen on IPv4 by default.
    fn all(&self) -> Vec<SocketAddr> {
        let mut found = match self {
            Host::Literal(address) => vec![*address],
            Host::Name(name, port) => {
                (name.as_str(), *port).to_socket_addrs().into_iter().flatten().collect()
            }
        };
        found.sort_by_key(SocketAddr::is_ipv6);
        crate::distinct(&found)
    }
}

/// Chooses the address to listen on among `found`, the addresses of a host name. Within the IP
/// version of the first one, prefers an address that belongs to this machine, because DNS may still
/// list the address of a machine that was replaced.
pub fn own_address(found: &[SocketAddr]) -> Option<SocketAddr> {
    let first = *found.first()?;
    let mut family = found.iter().copied().filter(|it| it.is_ipv4() == first.is_ipv4());
    family.find(|it| is_local(it.ip())).or(Some(first))
}

/// Returns whether `ip` is an address of this machine. A successful bind does not prove that,
/// because some machines allow binding to any address. So this function also connects the socket,
/// which works only from a real local address.
pub fn is_local(ip: IpAddr) -> bool {
    let route = UdpSocket::bind((ip, 0)).and_then(|socket| socket.connect((ip, 1)));
    route.is_ok()
}

/// Resolves a list of host names in the background. Each name has its own thread, which repeats the
/// lookup periodically until this value is dropped.
pub struct Names {
    hosts: Vec<Host>,
    shared: Arc<Shared>,
}

struct Shared {
    /// The lookup state of each host, in the order of `Names::hosts`.
    lookups: Mutex<Vec<Lookup>>,
    has_news: Condvar,
}

#[derive(Clone, Default)]
struct Lookup {
    /// The addresses from the latest successful lookup. A failed lookup does not clear them.
    addresses: Vec<SocketAddr>,
    /// Whether the latest lookup found an address; `None` until the first lookup has finished.
    resolves: Option<bool>,
}

impl Shared {
    fn lookups(&self) -> MutexGuard<'_, Vec<Lookup>> {
        self.lookups.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn record(&self, index: usize, found: Vec<SocketAddr>) {
        let lookup = &mut self.lookups()[index];
        lookup.resolves = Some(!found.is_empty());
        if !found.is_empty() {
            lookup.addresses = found;
        }
        self.has_news.notify_all();
    }
}

impl Names {
    pub fn watch(hosts: &[Host]) -> Names {
        Names::watch_with(hosts, Host::look_up)
    }

    fn watch_with(hosts: &[Host], look_up: fn(&Host) -> Vec<SocketAddr>) -> Names {
        let lookups = Mutex::new(vec![Lookup::default(); hosts.len()]);
        let shared = Arc::new(Shared { lookups, has_news: Condvar::new() });
        for (index, host) in hosts.iter().enumerate() {
            let (weak, name) = (Arc::downgrade(&shared), host.clone());
            let repeat = move || {
                while weak.strong_count() > 0 {
                    let found = look_up(&name);
                    weak.upgrade().inspect(|shared| shared.record(index, found));
                    thread::sleep(LOOK_UP_EVERY);
                }
            };
            if matches!(host, Host::Literal(_)) || thread::Builder::new().spawn(repeat).is_err() {
                shared.record(index, look_up(host));
            }
        }
        Names { hosts: hosts.into(), shared }
    }

    /// Waits up to `limit` until the first lookup of every host has finished, successfully or not.
    /// Returns false on timeout.
    pub fn wait(&self, limit: Duration) -> bool {
        self.wait_for_first(self.hosts.len(), limit)
    }

    /// Like [`Names::wait`], but waits only for the first `count` hosts.
    pub fn wait_for_first(&self, count: usize, limit: Duration) -> bool {
        let is_open =
            |all: &mut Vec<Lookup>| all.iter().take(count).any(|it| it.resolves.is_none());
        let waited = self.shared.has_news.wait_timeout_while(self.shared.lookups(), limit, is_open);
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    pub fn hosts(&self) -> &[Host] {
        &self.hosts
    }

    /// Returns one list of addresses for each host. The list is empty if the host has never
    /// resolved.
    pub fn of_each(&self) -> Vec<Vec<SocketAddr>> {
        self.shared.lookups().iter().map(|it| it.addresses.clone()).collect()
    }

    pub fn addresses(&self) -> Vec<SocketAddr> {
        crate::distinct(&self.of_each().concat())
    }

    /// Returns a warning for each name whose latest lookup failed, or whose first lookup is still
    /// running.
    pub fn warnings(&self) -> Vec<String> {
        let warning = |(host, lookup): (&Host, &Lookup)| match lookup.resolves {
            Some(true) => None,
            Some(false) => Some(format!("warning: {}", Unresolved(host.clone()))),
            None => Some(format!("warning: the host name {host} has not resolved yet")),
        };
        self.hosts.iter().zip(&*self.shared.lookups()).filter_map(warning).collect()
    }
}

/// Chooses one of the addresses that a host name resolves to. Prefers the `known` address if it is
/// still among them, because name servers change the order of their answers.
pub fn choose_address(known: Option<SocketAddr>, found: &[SocketAddr]) -> Option<SocketAddr> {
    let first = found.iter().find(|address| address.is_ipv4()).or(found.first());
    known.filter(|known| found.contains(known)).or(first.copied())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_spelling_is_read() {
        for text in ["not..there:7400", "db_1:1", "127.0.0.1:1", "[::1]:1", "fe80::1%eth0:1"] {
            assert_eq!(text.parse::<Host>().unwrap().to_string(), text);
        }
        for text in ["db", "db:", ":1", "db:70000", "a b:1", "udp://db:1"] {
            assert!(text.parse::<Host>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_silent_name_delays_no_other_and_a_name_keeps_all_its_addresses() {
        let look_up = |host: &Host| {
            while host.port() == 0 {
                thread::park();
            }
            Vec::from_iter((1..host.port()).map(|port| SocketAddr::from(([127, 0, 0, 1], port))))
        };
        let hosts = [1, 0, 3].map(|port| Host::Name("db".into(), port));
        let names = Names::watch_with(&hosts, look_up);
        assert!(names.wait_for_first(1, Duration::MAX));
        while names.addresses().is_empty() {
            assert!(!names.wait(Duration::from_millis(1)));
        }
        assert_eq!(Vec::from_iter(names.of_each().iter().map(Vec::len)), [0, 0, 2]);
        assert_eq!(names.warnings().len(), 2);
        assert!(names.warnings()[1].ends_with("db:0 has not resolved yet"));
    }
}
