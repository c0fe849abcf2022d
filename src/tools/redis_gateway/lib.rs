//! A gateway that lets Redis clients use a cluster. It speaks RESP 2 and 3, the protocol of Redis,
//! and sends requests to the cluster as an ordinary client (`docs/clients.md`).
//!
//! The gateway is a separate process, so its connections survive any node's restart, and cannot use
//! up a node's file descriptors or memory. Each connection has one thread, and runs one batch of
//! commands at a time.
//!
//! | module | purpose |
//! |---|---|
//! | `line`, `tls` | a connection's bytes, its deadlines, and whether its client has given up |
//! | `lookups` | resolves the nodes' addresses, and checks which cluster they belong to |
//! | `pauses` | detects that the gateway's process was paused |
//! | `wire` | reads commands, writes replies |
//! | `syntax` | lists all commands with their arguments |
//! | `commands` | dispatches the commands, and implements those that concern the connection |
//! | `refusals` | says why a command is refused |
//! | `pipeline`, `width` | decide which commands run concurrently |
//! | `store`, `reads` | gets and puts, contexts and siblings |
//! | `order` | decides which sibling `GET` shows |
//! | `writes` | orders slow writes of one key across connections |
//! | `scan` | cursors and patterns |
#![warn(missing_docs)]

mod commands;
mod line;
mod lookups;
mod order;
mod pauses;
mod pipeline;
mod reads;
mod refusals;
mod scan;
mod store;
mod syntax;
#[cfg(feature = "tls")]
mod tls;
mod width;
mod wire;
mod writes;

use anyhow::Result;
use commands::Connection;
use dynamo_client::Secrets;
use dynamo_client::names::Host;
use line::{Encoding, Line, Stream};
use std::io::{self, BufRead as _, BufReader, ErrorKind, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use wire::{Command, Reply};

/// The size of a connection's read buffer. Only commands that are completely in the buffer can run
/// concurrently.
const BUFFER_BYTES: usize = 32 << 10;

/// The settings of a gateway.
pub struct Settings {
    /// The addresses of the cluster nodes to which the gateway sends its requests.
    pub nodes: Vec<SocketAddr>,
    /// The cluster's client secrets, if it has any.
    pub secrets: Option<Secrets>,
    /// How long to wait for a node.
    pub timeout: Duration,
    /// The time limit for a client to log in, to finish sending a command, and to read a reply.
    pub patience: Duration,
    /// The maximum number of connections. The gateway refuses further ones.
    pub max_connections: usize,
    /// The password that clients must give with `AUTH`. A gateway with `secrets` needs one.
    pub password: Option<String>,
    /// The PEM files with the TLS certificate chain and its private key.
    pub tls: Option<(PathBuf, PathBuf)>,
}

/// A gateway that is ready to serve.
pub struct Gateway {
    settings: Settings,
    #[cfg(feature = "tls")]
    tls: Option<tls::Tls>,
    lookups: Arc<lookups::Lookups>,
    cursors: Mutex<scan::Cursors>,
    writes: writes::Writes,
    pauses: pauses::Pauses,
    counts: Counts,
    is_server_driven: bool,
}

/// The counters that the `INFO` command reports.
#[derive(Default)]
struct Counts {
    connected: AtomicUsize,
    accepted: AtomicUsize,
    rejected: AtomicUsize,
    /// The number of connections that the gateway closed because they were too slow or did not
    /// speak RESP.
    dropped: AtomicUsize,
    wrong_passwords: AtomicUsize,
    commands: AtomicUsize,
}

/// Counts one open connection towards the connection limit, until this value is dropped.
struct Place(Arc<Gateway>);

impl Drop for Place {
    fn drop(&mut self) {
        self.0.counts.connected.fetch_sub(1, Relaxed);
    }
}

impl Gateway {
    /// Creates a gateway to the nodes at `hosts`, which may be host names. The gateway passes warnings
    /// and changes of these nodes to `log`. If `cluster` is given, it serves only the cluster with that
    /// name or id.
    ///
    /// `settings.nodes` is only a placeholder here. While no host name resolves, it determines which
    /// kind of socket the gateway opens.
    pub fn with_hosts(
        mut settings: Settings,
        hosts: &[Host],
        cluster: Option<&str>,
        log: fn(&str),
    ) -> Result<Gateway> {
        let is_possible = cfg!(feature = "tls") || settings.tls.is_none();
        anyhow::ensure!(is_possible, "this build has no TLS; build with `--features tls`");
        anyhow::ensure!(
            settings.secrets.is_none() || settings.password.is_some(),
            "every user of this machine could read the encrypted cluster through the gateway; give --password-file"
        );
        let lookups = lookups::Lookups::start(&settings, hosts, cluster, log)?;
        let resolved = lookups.book().given();
        if !resolved.is_empty() {
            settings.nodes = resolved;
        }
        Ok(Gateway {
            #[cfg(feature = "tls")]
            tls: settings.tls.as_ref().map(tls::Tls::read).transpose()?,
            lookups,
            settings,
            cursors: Mutex::default(),
            writes: writes::Writes::default(),
            pauses: pauses::Pauses::watch()?,
            counts: Counts::default(),
            is_server_driven: false,
        })
    }

    /// Makes the gateway send requests only to the nodes in its settings, instead of directly to
    /// each key's owners. See `Client::server_driven`.
    #[must_use]
    pub fn server_driven(self) -> Gateway {
        Gateway { is_server_driven: true, ..self }
    }

    /// Serves each connection in a thread of its own, until the process exits.
    pub fn serve(self, listener: &TcpListener) -> ! {
        let gateway = Arc::new(self);
        loop {
            let Ok((mut socket, _)) = listener.accept() else {
                // The process is probably out of file descriptors. Wait for some connections to
                // close.
                std::thread::sleep(Duration::from_millis(10));
                continue;
            };
            let (counts, place) = (&gateway.counts, Place(gateway.clone()));
            if counts.connected.fetch_add(1, Relaxed) >= gateway.settings.max_connections {
                counts.rejected.fetch_add(1, Relaxed);
                let _ = socket.write_all(b"-ERR max number of clients reached\r\n");
                continue;
            }
            let _ = std::thread::Builder::new().spawn(move || {
                if place.0.converse(socket).is_err() {
                    place.0.counts.dropped.fetch_add(1, Relaxed);
                }
            });
        }
    }

    fn converse(&self, socket: TcpStream) -> io::Result<()> {
        let soon = || Some(Instant::now() + self.settings.patience);
        let line = Line::new(socket, soon(), self.pauses.clone())?;
        let mut stream = BufReader::with_capacity(BUFFER_BYTES, self.stream(line.clone())?);
        let mut connection = Connection::new(self, line.clone());
        while !connection.has_quit {
            let is_known = connection.is_logged_in;
            line.set_logged_in(is_known);
            line.allow(None);
            match stream.fill_buf() {
                Ok([_, ..]) => line.allow(soon()),
                Err(error) if !is_known => return Err(error),
                _ => break,
            }
            line.begin_wait(match self.settings.tls {
                Some(_) => Encoding::Tls,
                None => Encoding::Plain(connection.version),
            });
            let most = if is_known { wire::MAX_SKIPPED_BYTES } else { wire::MAX_BYTES_OF_STRANGER };
            let (replies, ending) = match wire::read(&mut stream, most) {
                Ok(words) if words.is_empty() => continue,
                Ok(words) if connection.can_overlap(&words) => {
                    let commands = following(words, &mut stream, &connection);
                    (connection.obey_together(&commands), Ok(()))
                }
                Ok(words) => (vec![connection.obey(&words)], Ok(())),
                Err(error) if error.kind() == wire::SKIPPED => {
                    (vec![Reply::Error(format!("ERR {error}"))], Ok(()))
                }
                Err(error) if error.kind() == ErrorKind::InvalidData => {
                    (vec![Reply::Error(format!("ERR Protocol error: {error}"))], Err(error))
                }
                Err(error) => return Err(error),
            };
            line.end_wait();
            line.allow(soon());
            let encoded = replies.into_iter().map(|reply| reply.encode(connection.version));
            stream.get_mut().write_all(&encoded.collect::<io::Result<Vec<_>>>()?.concat())?;
            stream.get_mut().flush()?;
            ending?;
        }
        Ok(())
    }

    fn stream(&self, line: Line) -> io::Result<Box<dyn Stream>> {
        #[cfg(feature = "tls")]
        if let Some(tls) = &self.tls {
            return tls.around(line);
        }
        Ok(Box::new(line))
    }
}

/// Returns `first` plus the following buffered commands that can run concurrently with it. Never
/// waits for more input from the client.
fn following(
    first: Command,
    stream: &mut BufReader<Box<dyn Stream>>,
    connection: &Connection<'_>,
) -> Vec<Command> {
    let mut commands = vec![first];
    while commands.len() < connection.width() && !stream.buffer().is_empty() {
        let mut rest = stream.buffer();
        match wire::read(&mut rest, wire::MAX_BYTES) {
            Ok(words) if connection.can_overlap(&words) => commands.push(words),
            _ => break,
        }
        stream.consume(stream.buffer().len() - rest.len());
    }
    commands
}
