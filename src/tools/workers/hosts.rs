//! The addresses of the workers, and the TCP connections between them. Each worker connects to
//! those before it in the list.

use super::{Timely, WorkersKey};
use anyhow::{Context as _, bail, ensure};
use dynamo_models::search::MOST_WORKERS;
use socket2::{SockRef, TcpKeepalive};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream, ToSocketAddrs};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The addresses of the workers, each as `HOST:PORT`.
pub struct Hosts(pub(super) Vec<String>);

/// The default port of the first worker on a host. Further workers on that host use the following
/// ports.
const FIRST_PORT: usize = 7500;

/// How long a worker waits for the others to start.
const PATIENCE: Duration = Duration::from_secs(600);

/// The idle time after which TCP keepalive probes begin. A connection counts as broken if the other
/// worker does not respond for about twice this time.
const SILENCE: Duration = Duration::from_secs(30);

const PAUSE: Duration = Duration::from_millis(20);

impl Hosts {
    /// Reads the workers' addresses from `file`. Each line is `HOST` or `HOST:PORT`, and `#` begins
    /// a comment.
    pub fn read(file: &Path) -> anyhow::Result<Hosts> {
        let text = dynamo_text_files::read_lines(file, 1 << 20)?;
        Hosts::parse(&text).with_context(|| file.display().to_string())
    }

    fn parse(text: &str) -> anyhow::Result<Hosts> {
        let (mut hosts, mut earlier) = (Vec::new(), Vec::new());
        for (number, line) in (1..).zip(text.lines()) {
            let line = line.split('#').next().unwrap_or_default().trim();
            if line.is_empty() {
                continue;
            }
            let is_plain = |c: char| c.is_ascii_alphanumeric() || ".-_:[]%".contains(c);
            ensure!(
                line.chars().all(is_plain),
                "line {number} is not an address: write HOST or HOST:PORT"
            );
            let address = match line.rsplit_once(':').filter(|_| !line.ends_with(']')) {
                Some((_, port)) if port.parse::<u16>().is_ok_and(|port| port > 0) => line.into(),
                None => {
                    let before = earlier.iter().filter(|other| **other == line).count();
                    format!("{line}:{}", FIRST_PORT + before)
                }
                Some(_) => bail!("line {number} has no valid port: write HOST or HOST:PORT"),
            };
            ensure!(
                !hosts.contains(&address),
                "line {number} repeats {address}: give it another port"
            );
            earlier.push(line);
            hosts.push(address);
        }
        let count = hosts.len();
        ensure!((1..=MOST_WORKERS).contains(&count), "{count} workers: list 1 to {MOST_WORKERS}");
        Ok(Hosts(hosts))
    }

    /// Listens as worker `index`, and connects to all other workers. While it waits for a worker,
    /// the function repeatedly calls `may_wait` with that worker's name. It gives up if `may_wait`
    /// returns an error. Workers on addresses other than loopback need a `key`.
    pub fn join(
        &self,
        index: usize,
        key: Option<WorkersKey>,
        may_wait: &mut dyn FnMut(&str) -> anyhow::Result<()>,
    ) -> anyhow::Result<Timely> {
        let last = self.0.len() - 1;
        let own = self.0.get(index).with_context(|| format!("the workers are 0 to {last}"))?;
        if let Some(remote) = self.0.iter().find(|host| !is_loopback(host)) {
            ensure!(
                key.is_some(),
                "other machines can reach {remote}; run `dynamo secrets FOLDER`, and give every worker the same \
                 --secrets FOLDER/member.secrets"
            );
        }
        let listener = patiently(own, may_wait, || resolve(own).ok())?;
        let listener = TcpListener::bind(reachable(own, listener))
            .with_context(|| format!("worker {index} cannot listen at {own}"))?;
        self.connect(index, key.unwrap_or_default(), &listener, may_wait)
    }

    pub(super) fn connect(
        &self,
        index: usize,
        key: WorkersKey,
        listener: &TcpListener,
        may_wait: &mut dyn FnMut(&str) -> anyhow::Result<()>,
    ) -> anyhow::Result<Timely> {
        let size = self.0.len();
        let mut sockets: Vec<Option<TcpStream>> = (0..size).map(|_| None).collect();
        let name = |worker: usize| format!("worker {worker} at {}", self.0[worker]);
        for (worker, socket) in sockets.iter_mut().enumerate().take(index) {
            let call = || match call(&self.0[worker], key, index, size) {
                Ok(connected) => Some(Some(connected)),
                Err(error) if error.kind() == ErrorKind::PermissionDenied => Some(None),
                Err(_) => None,
            };
            *socket = patiently(&name(worker), may_wait, call)?;
            ensure!(
                socket.is_some(),
                "{} has other --secrets: give all the same file",
                name(worker)
            );
        }
        listener.set_nonblocking(true)?;
        while let Some(missing) = (index + 1..size).find(|&worker| sockets[worker].is_none()) {
            let (socket, caller, theirs) =
                patiently(&name(missing), may_wait, || answer(listener, key).ok())?;
            ensure!(
                theirs == size && (index + 1..size).contains(&caller),
                "worker {caller} of {theirs} has called worker {index} of {size}: give all the same file"
            );
            sockets[caller] = Some(socket);
        }
        for socket in sockets.iter().flatten() {
            socket.set_nodelay(true)?;
            let keepalive = TcpKeepalive::new().with_time(SILENCE).with_interval(SILENCE / 9);
            SockRef::from(socket).set_tcp_keepalive(&keepalive)?;
            // Also set a timeout for unacknowledged data. TCP keepalive detects a dead peer only on
            // an idle connection.
            #[cfg(target_os = "linux")]
            SockRef::from(socket).set_tcp_user_timeout(Some(2 * SILENCE))?;
        }
        Timely::over(sockets, index)
    }
}

fn patiently<T>(
    whom: &str,
    may_wait: &mut dyn FnMut(&str) -> anyhow::Result<()>,
    mut attempt: impl FnMut() -> Option<T>,
) -> anyhow::Result<T> {
    let began = Instant::now();
    loop {
        if let Some(result) = attempt() {
            return Ok(result);
        }
        ensure!(
            began.elapsed() < PATIENCE,
            "no word from {whom} in ten minutes: start every worker"
        );
        may_wait(whom)?;
        sleep(PAUSE);
    }
}

fn is_loopback(host: &str) -> bool {
    host.starts_with("localhost:")
        || host.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback())
}

fn resolve(address: &str) -> io::Result<SocketAddr> {
    address.to_socket_addrs()?.next().ok_or(ErrorKind::NotFound.into())
}

/// Returns the address to listen on. Debian resolves a machine's own name to 127.0.1.1, which other
/// machines cannot reach. In that case the worker listens on 0.0.0.0.
fn reachable(name: &str, address: SocketAddr) -> SocketAddr {
    let is_own_name = address.ip() == IpAddr::from([127, 0, 1, 1]) && name != address.to_string();
    if is_own_name { (Ipv4Addr::UNSPECIFIED, address.port()).into() } else { address }
}

fn call(address: &str, key: WorkersKey, index: usize, size: usize) -> io::Result<TcpStream> {
    let mut socket = TcpStream::connect_timeout(&resolve(address)?, Duration::from_secs(2))?;
    key.call(&mut socket, index, size)?;
    Ok(socket)
}

/// Accepts a connection from another worker. Returns the socket, that worker's index, and the
/// number of workers that it expects. Fails if the greeting is wrong.
fn answer(listener: &TcpListener, key: WorkersKey) -> io::Result<(TcpStream, usize, usize)> {
    let (mut socket, _) = listener.accept()?;
    socket.set_nonblocking(false)?;
    let (index, size) = key.answer(&mut socket)?;
    Ok((socket, index, size))
}
