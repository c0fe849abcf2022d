//! The first bytes on a connection between two workers. The caller says which worker it is, and
//! each side proves that it has the shared key, by a keyed hash of both sides' random challenges.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

/// The first bytes on a connection. The caller's index, the number of workers and the caller's
/// challenge follow.
const GREETING: &[u8; 12] = b"dynamo check";

const CHALLENGE_BYTES: usize = 16;

/// How long a worker waits for each part of the other side's greeting.
const PATIENCE: Duration = Duration::from_secs(5);

/// The key with which the workers of a distributed search authenticate each other. Workers that
/// were given no secret use the default key, which is all zeros.
#[derive(Clone, Copy, Default)]
pub struct WorkersKey([u8; 32]);

impl WorkersKey {
    /// Derives the key with which workers prove that they know `secret`.
    pub fn of_secret(secret: &[u8]) -> WorkersKey {
        WorkersKey(blake3::derive_key("dynamo check --workers", secret))
    }

    /// Returns the keyed hash with which `side` proves that it has the key. The hash covers the
    /// caller's `hello` and the answering worker's `challenge`.
    fn proof(&self, side: &str, hello: &[u8], challenge: &[u8]) -> blake3::Hash {
        blake3::keyed_hash(&self.0, &[side.as_bytes(), hello, challenge].concat())
    }

    /// Greets a worker as worker `index` of `size`. Fails with `PermissionDenied` if that worker has
    /// another key.
    pub(super) fn call(&self, socket: &mut TcpStream, index: usize, size: usize) -> io::Result<()> {
        socket.set_read_timeout(Some(PATIENCE))?;
        let [index, size] = [index, size].map(|number| (number as u16).to_be_bytes());
        let mine: [u8; CHALLENGE_BYTES] = rand::random();
        let hello = [&GREETING[..], &index, &size, &mine].concat();
        socket.write_all(&hello)?;
        let challenge: [u8; CHALLENGE_BYTES] = read(socket)?;
        if self.proof("callee", &hello, &challenge) != read::<32>(socket)? {
            return Err(ErrorKind::PermissionDenied.into());
        }
        socket.write_all(self.proof("caller", &hello, &challenge).as_bytes())?;
        socket.set_read_timeout(None)
    }

    /// Answers the greeting of a caller. Returns the caller's index, and the number of workers that
    /// it expects. Fails if the caller is no worker, or has another key.
    pub(super) fn answer(&self, socket: &mut TcpStream) -> io::Result<(usize, usize)> {
        socket.set_read_timeout(Some(PATIENCE))?;
        let hello: [u8; GREETING.len() + 4 + CHALLENGE_BYTES] = read(socket)?;
        let Some(&[a, b, c, d, ..]) = hello.strip_prefix(GREETING) else {
            return Err(ErrorKind::InvalidData.into());
        };
        let challenge: [u8; CHALLENGE_BYTES] = rand::random();
        let proof = self.proof("callee", &hello, &challenge);
        socket.write_all(&[&challenge[..], proof.as_bytes()].concat())?;
        if self.proof("caller", &hello, &challenge) != read::<32>(socket)? {
            return Err(ErrorKind::PermissionDenied.into());
        }
        socket.set_read_timeout(None)?;
        Ok((u16::from_be_bytes([a, b]).into(), u16::from_be_bytes([c, d]).into()))
    }
}

fn read<const BYTES: usize>(socket: &mut TcpStream) -> io::Result<[u8; BYTES]> {
    let mut bytes = [0; BYTES];
    socket.read_exact(&mut bytes)?;
    Ok(bytes)
}
