//! A gateway that speaks RESP 2 and 3, the protocol of Redis, and is an ordinary client of a cluster (`docs/redis.md`).
//!
//! It is a process of its own, so its connections outlive any node and cannot use up a node's files or memory. Each connection
//! has a thread and one request under way.
//!
//! | module | purpose |
//! |---|---|
//! | `line`, `tls` | a connection's bytes, and its deadlines |
//! | `wire` | reads commands, writes replies |
//! | `commands` | which commands exist; those about the connection |
//! | `store` | gets and puts, contexts and siblings |
//! | `scan` | cursors and patterns |

mod commands;
mod line;
mod scan;
mod store;
#[cfg(feature = "tls")]
mod tls;
mod wire;

use anyhow::Result;
use commands::Connection;
use dynamo_node::client::Secrets;
use line::{Line, Stream, Terms};
use std::io::{self, BufRead as _, BufReader, ErrorKind, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use wire::Reply;

pub struct Settings {
    pub nodes: Vec<SocketAddr>,
    pub secrets: Option<Secrets>,
    /// How long to wait for a node.
    pub timeout: Duration,
    /// How long a client may take to log in, to finish a command, and to take a reply.
    pub patience: Duration,
    pub max_connections: usize,
    pub password: Option<String>,
    /// The certificate chain and its private key, in PEM.
    pub tls: Option<(PathBuf, PathBuf)>,
}

pub struct Gateway {
    settings: Settings,
    #[cfg(feature = "tls")]
    tls: Option<tls::Tls>,
    cursors: Mutex<scan::Cursors>,
    doubted: store::Doubted,
    counts: Counts,
}

/// The figures of `INFO`.
#[derive(Default)]
struct Counts {
    connected: AtomicUsize,
    accepted: AtomicUsize,
    rejected: AtomicUsize,
    /// Connections that were too slow, or did not speak RESP.
    dropped: AtomicUsize,
    wrong_passwords: AtomicUsize,
    commands: AtomicUsize,
}

/// One of the connections that the gateway allows.
struct Place(Arc<Gateway>);

impl Drop for Place {
    fn drop(&mut self) {
        self.0.counts.connected.fetch_sub(1, Relaxed);
    }
}

impl Gateway {
    pub fn new(settings: Settings) -> Result<Gateway> {
        let is_possible = cfg!(feature = "tls") || settings.tls.is_none();
        anyhow::ensure!(is_possible, "this build has no TLS; build with `--features tls`");
        Ok(Gateway {
            #[cfg(feature = "tls")]
            tls: settings.tls.as_ref().map(tls::Tls::read).transpose()?,
            settings,
            cursors: Mutex::default(),
            doubted: store::Doubted::default(),
            counts: Counts::default(),
        })
    }

    pub fn serve(self, listener: &TcpListener) -> ! {
        let gateway = Arc::new(self);
        loop {
            let Ok((mut socket, _)) = listener.accept() else {
                // No file is left. Connections that end give some back.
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
        // A client that is not logged in has this one deadline for everything.
        let terms = Rc::new(Terms { deadline: soon().into(), ..Terms::default() });
        let mut stream = BufReader::new(self.stream(Line::new(socket, terms.clone())?)?);
        let mut connection = Connection::new(self);
        while !connection.has_quit {
            let (is_known, deadline) = (connection.is_logged_in, &terms.deadline);
            terms.is_logged_in.set(is_known);
            let allow = |until| deadline.set(if is_known { until } else { deadline.get() });
            allow(None);
            match stream.fill_buf() {
                Ok([_, ..]) => allow(soon()),
                Err(error) if !is_known => return Err(error),
                _ => break,
            }
            let most = if is_known { wire::MAX_BYTES } else { wire::MAX_BYTES_OF_STRANGER };
            let words = wire::read(&mut stream, most);
            let reply = match &words {
                Ok(words) if words.is_empty() => continue,
                Ok(words) => connection.obey(words),
                Err(error) if error.kind() == ErrorKind::InvalidData => {
                    Reply::Error(format!("ERR Protocol error: {error}"))
                }
                Err(_) => return words.map(drop),
            };
            allow(soon());
            stream.get_mut().write_all(&reply.encode(connection.version)?)?;
            stream.get_mut().flush()?;
            words?;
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
