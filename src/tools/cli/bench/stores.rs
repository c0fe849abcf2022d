//! The clients of `dynamo bench`.

use super::{BenchOperation, PREFIX};
use anyhow::{Context as _, Result, bail, ensure};
use dynamo_udp::client::{Bulk, Client, Context, Key, Read, Span, Value};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

pub trait BenchStore: Send {
    /// Performs one operation on `key`. A write stores `value`, and a scan reads `count` keys.
    fn perform(
        &mut self,
        operation: BenchOperation,
        key: &str,
        value: &[u8],
        count: usize,
    ) -> Result<()>;
}

/// The benchmark's client for Dynamo. An update is a get followed by a put, because a put replaces
/// only the values that were read.
pub struct Dynamo {
    pub client: Client,
    pub bulk: Option<Bulk>,
}

impl Dynamo {
    fn read(&mut self, key: &Key) -> Result<Context> {
        match self.client.get(key)? {
            Read::Found { context, .. } | Read::NotFound { context, .. } => Ok(context),
            Read::QuorumUnavailable { .. } | Read::TimedOut => bail!("too few nodes answer"),
        }
    }

    fn scan(&mut self, from: Key, mut count: usize) -> Result<()> {
        let (bulk, mut next) =
            (self.bulk.as_mut().context("this client does not scan")?, Some(from));
        while let Some(from) = next.filter(|_| count > 0) {
            let copies = bulk.scan(&Span { from, count, ..Span::of(PREFIX.into()) })?;
            (next, count) = (copies.next, count.saturating_sub(copies.objects.len()));
        }
        Ok(())
    }
}

impl BenchStore for Dynamo {
    fn perform(
        &mut self,
        operation: BenchOperation,
        key: &str,
        value: &[u8],
        count: usize,
    ) -> Result<()> {
        let key = Key::from(key);
        let context = match operation {
            BenchOperation::Read => return self.read(&key).map(drop),
            BenchOperation::Scan => return self.scan(key, count),
            BenchOperation::Insert => None,
            BenchOperation::Update | BenchOperation::ReadModifyWrite => Some(self.read(&key)?),
        };
        self.client.put(&key, Value(value.into()), context)?;
        Ok(())
    }
}

#[derive(Clone, Copy)]
pub enum Request<'a> {
    Get,
    Put(&'a [u8]),
    Scan(usize),
}

/// The sans-I/O wire protocol of a connection to Redis or etcd.
pub(crate) trait Protocol: Clone + Send {
    fn request(&mut self, key: &str, request: Request<'_>) -> Result<Vec<u8>>;

    /// Consumes received bytes from `input`, and appends the bytes to send back to `reply`. Returns
    /// whether the request is answered.
    fn hear(&mut self, input: &mut Vec<u8>, reply: &mut Vec<u8>) -> Result<bool>;
}

/// A client of Redis or etcd. It reconnects after a failure.
pub(crate) struct Remote<P> {
    address: SocketAddr,
    timeout: Duration,
    fresh: P,
    open: Option<(TcpStream, P, Vec<u8>)>,
    /// The buffer for reading from the socket. It is reused, because zeroing a new buffer for each
    /// request would add to the latency that the benchmark measures.
    buffer: Vec<u8>,
}

impl<P: Protocol> Remote<P> {
    pub(crate) fn new(address: SocketAddr, timeout: Duration, fresh: P) -> Remote<P> {
        Remote { address, timeout, fresh, open: None, buffer: vec![0; 16 << 10] }
    }

    fn connect(&self) -> Result<(TcpStream, P, Vec<u8>)> {
        let socket = TcpStream::connect_timeout(&self.address, self.timeout);
        let socket = socket.with_context(|| format!("cannot connect to {}", self.address))?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(self.timeout))?;
        socket.set_write_timeout(Some(self.timeout))?;
        Ok((socket, self.fresh.clone(), Vec::new()))
    }

    fn ask(&mut self, key: &str, request: Request<'_>) -> Result<()> {
        let (mut socket, mut protocol, mut input) =
            self.open.take().map_or_else(|| self.connect(), Ok)?;
        socket.write_all(&protocol.request(key, request)?)?;
        let (buffer, mut is_answered) = (&mut self.buffer, false);
        while !is_answered {
            let (length, mut reply) = (socket.read(buffer).context("no answer")?, Vec::new());
            ensure!(length > 0, "{} has closed the connection", self.address);
            input.extend_from_slice(&buffer[..length]);
            is_answered = protocol.hear(&mut input, &mut reply)?;
            socket.write_all(&reply)?;
        }
        self.open = Some((socket, protocol, input));
        Ok(())
    }
}

impl<P: Protocol> BenchStore for Remote<P> {
    fn perform(
        &mut self,
        operation: BenchOperation,
        key: &str,
        value: &[u8],
        count: usize,
    ) -> Result<()> {
        let requests = match operation {
            BenchOperation::Read => &[Request::Get][..],
            BenchOperation::Scan => &[Request::Scan(count)],
            BenchOperation::Insert | BenchOperation::Update => &[Request::Put(value)],
            BenchOperation::ReadModifyWrite => &[Request::Get, Request::Put(value)],
        };
        requests.iter().try_for_each(|request| self.ask(key, *request))
    }
}
