//! The format of a sealed datagram, that is, an encrypted and authenticated one.
//!
//! ```text
//! 0       3      4         8        16      28       40       48
//! | "dys" | kind | id of a | sender | hello | ticket | number | a datagram of `codec`, | tag of
//! |       |      | secret  |        |       |        |        | encrypted              | 16 bytes
//! ```
//!
//! The cipher is AES-256-GCM. Its key is the BLAKE3 hash of the first 40 bytes, keyed with the
//! secret. Its nonce is the field `number`. So every byte is authenticated, and each direction of
//! each channel has its own key. Only [`Kind::Data`] has content. The other kinds may safely reuse
//! a key and nonce, because the whole datagram is then identical.

use super::aead::Aead;
use super::secrets::Secret;
use crate::codec::{MAX_DATAGRAM_BYTES, Refused};

const MAGIC: [u8; 3] = *b"dys";
const HEAD_BYTES: usize = 48;
const TAG_BYTES: usize = 16;

/// The largest sealed datagram. It needs an MTU of 1,292 bytes with IPv4, and of 1,312 with IPv6.
pub const MAX_SEALED_BYTES: usize = HEAD_BYTES + MAX_DATAGRAM_BYTES + TAG_BYTES;

pub(super) type Token = [u8; 12];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Starts the handshake for a channel by asking for a ticket.
    Hello,
    /// Answers a hello with a ticket, which opens the channel.
    Welcome,
    Data,
    /// Tells the sender that the receiver does not know the channel, for example after a restart.
    /// The sender's secret is valid.
    Unknown,
}

/// Identifies one direction of an encrypted channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name {
    pub(super) secret: [u8; 4],
    /// The sender's node id or, for a client, a random number.
    pub(super) sender: u64,
    pub(super) hello: Token,
    pub(super) ticket: Token,
}

impl Name {
    pub(super) fn head(&self, kind: Kind) -> Vec<u8> {
        let sender = self.sender.to_le_bytes();
        [&MAGIC[..], &[kind as u8], &self.secret, &sender, &self.hello, &self.ticket].concat()
    }
}

/// A received datagram whose authentication tag is not checked yet.
pub(super) struct Envelope<'a> {
    pub(super) kind: Kind,
    pub(super) name: Name,
    pub(super) number: u64,
    content: &'a [u8],
    tag: [u8; TAG_BYTES],
}

impl Envelope<'_> {
    pub(super) fn parse(mut rest: &[u8]) -> Result<Envelope<'_>, Refused> {
        fn take<const N: usize>(from: &mut &[u8]) -> Result<[u8; N], Refused> {
            let (taken, rest) = from.split_first_chunk().ok_or(Refused::Truncated)?;
            *from = rest;
            Ok(*taken)
        }
        if rest.len() > MAX_SEALED_BYTES {
            return Err(Refused::Oversized);
        }
        if take(&mut rest)? != MAGIC {
            return Err(Refused::Unsealed);
        }
        let [kind] = take(&mut rest)?;
        let kinds = [Kind::Hello, Kind::Welcome, Kind::Data, Kind::Unknown];
        let kind = *kinds.get(usize::from(kind)).ok_or(Refused::Forged)?;
        let name = Name {
            secret: take(&mut rest)?,
            sender: u64::from_le_bytes(take(&mut rest)?),
            hello: take(&mut rest)?,
            ticket: take(&mut rest)?,
        };
        let number = u64::from_le_bytes(take(&mut rest)?);
        let (content, &tag) = rest.split_last_chunk().ok_or(Refused::Truncated)?;
        Ok(Envelope { kind, name, number, content, tag })
    }
}

/// Encrypts or decrypts the datagrams of one `Kind` in one direction of a channel.
pub(super) struct Cipher {
    head: Vec<u8>,
    aead: Box<Aead>,
}

impl Cipher {
    pub(super) fn new(secret: &Secret, kind: Kind, name: Name) -> Cipher {
        let head = name.head(kind);
        let key: [u8; 32] = blake3::keyed_hash(&secret.bytes, &head).into();
        Cipher { head, aead: Box::new(Aead::new(key)) }
    }

    /// Encrypts `content`, with `number` as the nonce. Never use one number for two different
    /// contents: an attacker could then read both, and forge further datagrams.
    pub(super) fn seal(&self, number: u64, content: &[u8]) -> Vec<u8> {
        let mut sealed = [&self.head[..], &number.to_le_bytes(), content, &[0; TAG_BYTES]].concat();
        let (content, place) = sealed[HEAD_BYTES..].split_at_mut(content.len());
        place.copy_from_slice(&self.aead.seal(nonce(number), content));
        sealed
    }

    pub(super) fn open(&self, envelope: &Envelope<'_>) -> Result<Vec<u8>, Refused> {
        let mut content = envelope.content.to_vec();
        let is_true = self.aead.opens(nonce(envelope.number), &mut content, envelope.tag);
        is_true.then_some(content).ok_or(Refused::Forged)
    }
}

fn nonce(number: u64) -> [u8; 12] {
    let mut nonce = [0; 12];
    nonce[..8].copy_from_slice(&number.to_le_bytes());
    nonce
}
