//! Encrypts and authenticates (*seals*) datagrams with the cluster's secrets, and refuses replays.
//! It does not rely on any peer's clock.
//!
//! Two endpoints communicate over a *channel*. One sends a random `hello`, and the other answers
//! with a `ticket`. The ticket is a hash of the hello, its source address, and a salt that only the
//! answering process knows. That process keeps no state until data arrives with the ticket.
//!
//! - A datagram made without a secret costs at most one tag check, and gets no answer.
//! - A replayed datagram is refused. Within its channel, its number was already seen. From another
//!   address or after a restart, its ticket is invalid.
//! - Until an address has used a ticket, it gets no answer larger than its request.
//! - A datagram from a member's address must use a member secret, and must not carry the id of a
//!   different member.
//! - After `REKEY_AFTER` datagrams in one direction, a new channel with new keys replaces the old
//!   one. Datagrams use the old channel until the new one is ready.
//!
//! A process that is resumed twice from one memory snapshot reuses keys and nonces. This module
//! cannot detect that.
//!
//! A datagram is dropped if its channel does not open in time, which is like any other loss. There
//! is no forward secrecy: a secret decrypts everything that was ever sealed with it.

mod aead;
mod envelope;
mod secrets;
#[cfg(test)]
mod tests;

pub use envelope::MAX_SEALED_BYTES;
pub use secrets::{MAX_LIVE, Role, Secret, Secrets};

use super::codec::{Datagram, Refused};
use crate::leg::Leg;
use dynamo_protocol::ids::NodeId;
use envelope::{Cipher, Envelope, Kind, Name, Token};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

/// The maximum number of encrypted channels. At the limit, half of the channels are dropped, namely
/// those that have been silent longest. Their peers must repeat the handshake.
const MAX_CHANNELS: usize = 8192;

/// The size of the replay window. A datagram is refused as a replay if this many later datagrams
/// have overtaken it.
const WINDOW: usize = 1024;

/// The maximum number of datagrams that wait for one channel's handshake. The oldest is dropped
/// first.
const MAX_WAITING: usize = 64;

/// How long a datagram may wait for its channel's handshake. This must be far below `reap-ms`,
/// because tombstone removal assumes that no message is delayed that long.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// An encrypted channel is abandoned if the peer sends nothing back for this long. An operator may
/// have removed the channel's secret from the peer. Without the secret, the peer cannot even send
/// an error.
const MAX_SILENCE: Duration = Duration::from_secs(2);

const HELLO_EVERY: Duration = Duration::from_millis(100);

/// The number of datagrams under one key after which a new handshake starts. That is 10 GB, well
/// within the limit of AES-GCM (RFC 8446, 5.5).
const REKEY_AFTER: u64 = if cfg!(test) { 1 << 11 } else { 1 << 23 };

pub struct Encryption {
    secrets: Secrets,
    me: u64,
    /// On a node, the address and the id of each member. An address without an id may have passed
    /// to a new node, so any id is accepted there. On a client, this is `None`.
    pub members: Option<BTreeSet<(SocketAddr, Option<NodeId>)>>,
    random: blake3::OutputReader,
    /// The secret salt from which handshake tickets are computed. It changes whenever channels are
    /// dropped. Otherwise an old ticket could reopen a channel, which would then reuse its nonces.
    salt: [u8; 32],
    /// The open encrypted channels. Each direction of a channel has its own `Name`, and the key of
    /// this map is the `Name` of the incoming direction.
    channels: BTreeMap<Name, Channel>,
    /// For each address, the encrypted channel that is used to send to it.
    current: BTreeMap<SocketAddr, Name>,
    greetings: BTreeMap<SocketAddr, Greeting>,
    ready: VecDeque<Datagram>,
}

struct Channel {
    address: SocketAddr,
    inward: Cipher,
    outward: Cipher,
    seen: Seen,
    sent: u64,
    heard: Duration,
    /// When this end sent the oldest datagram that the peer has not answered. `None` if nothing was
    /// sent since the peer's last datagram.
    unanswered: Option<Duration>,
    /// The last datagram sent, and when. It is resent if the peer reports that it does not know the
    /// channel. Without this, a client's first request after a node's restart would be lost. The
    /// content may then arrive twice, as any datagram may.
    last: Option<(Duration, Datagram)>,
}

impl Channel {
    /// Whether the channel has carried so many datagrams that it needs new keys. Received datagrams
    /// count as well as sent ones. A node cannot start a handshake with a client, so the client
    /// must also notice when the node's key is used up.
    fn is_worn(&self) -> bool {
        self.sent.max(self.seen.highest) >= REKEY_AFTER
    }
}

/// A handshake in progress. This end repeats its `Hello` until the peer answers with a `Welcome`.
struct Greeting {
    hello: Token,
    /// When to send the handshake's `Hello` again.
    due: Duration,
    /// The creation time of the newest datagram that needed this channel. The handshake is given up
    /// `MAX_WAIT` after this time.
    wanted: Duration,
    waiting: VecDeque<(Duration, Datagram)>,
}

impl Encryption {
    /// Creates the encryption state for the sender id `me`. `seed` must come from a
    /// cryptographically secure generator, and must never be reused.
    pub fn new(secrets: Secrets, me: u64, seed: [u8; 32]) -> Encryption {
        let mut random = blake3::Hasher::new_keyed(&seed).finalize_xof();
        let salt = draw(&mut random);
        let (members, channels, current, greetings, ready) = Default::default();
        Encryption { secrets, me, members, random, salt, channels, current, greetings, ready }
    }

    /// Encrypts a datagram and queues it for sending. If there is no channel to its receiver yet,
    /// the datagram waits for one. `at` is when the datagram was made.
    pub fn send(&mut self, datagram: Datagram, at: Duration) {
        let Datagram { to, leg, .. } = datagram;
        // Check again that the channel's peer is allowed at this address, because a member may have
        // taken the address since the channel was opened.
        let name = self.current.get(&to).filter(|name| self.may_be_at(to, name));
        // Keep a client's channel even if the client is silent, because a node cannot start a new
        // handshake with a client.
        let is_kept = name.is_some_and(|name| self.role(name) != Some(self.secrets.role()));
        if let Some(channel) = name.and_then(|name| self.channels.get_mut(name))
            && (is_kept || at < *channel.unanswered.get_or_insert(at) + MAX_SILENCE)
        {
            let bytes = channel.outward.seal(channel.sent, &datagram.bytes);
            (channel.sent, channel.last) = (channel.sent + 1, Some((at, datagram)));
            if channel.is_worn() && !is_kept {
                self.greeting(to, at);
            }
            return self.ready.push_back(Datagram { to, leg, bytes });
        }
        self.current.remove(&to);
        let waiting = &mut self.greeting(to, at).waiting;
        if waiting.len() == MAX_WAITING {
            waiting.pop_front();
        }
        waiting.push_back((at, datagram));
    }

    /// Returns the pending handshake with `to`, and starts one if there is none. `at` is the
    /// creation time of the datagram that needs the channel.
    fn greeting(&mut self, to: SocketAddr, at: Duration) -> &mut Greeting {
        let waiting = VecDeque::new();
        let new = || Greeting { hello: draw(&mut self.random), due: at, wanted: at, waiting };
        let greeting = self.greetings.entry(to).or_insert_with(new);
        greeting.wanted = greeting.wanted.max(at);
        greeting
    }

    /// Returns the next datagram that may be sent now.
    pub fn next(&mut self, now: Duration) -> Option<Datagram> {
        if self.ready.is_empty() && self.next_deadline().is_some_and(|due| due <= now) {
            self.greet(now);
        }
        self.ready.pop_front()
    }

    pub fn has_channel(&self, to: SocketAddr) -> bool {
        self.current.contains_key(&to)
    }

    pub fn next_deadline(&self) -> Option<Duration> {
        self.greetings.values().map(|greeting| greeting.due).min()
    }

    /// Sends the `Hello` messages of all handshakes that are due. Each handshake tries every secret
    /// of this end's role, newest first, because during a rotation the peer may know only one of
    /// them.
    fn greet(&mut self, now: Duration) {
        self.greetings.retain(|_, greeting| now < greeting.wanted + MAX_WAIT);
        for (&to, greeting) in self.greetings.iter_mut().filter(|(_, it)| it.due <= now) {
            greeting.due = now + HELLO_EVERY;
            for secret in self.secrets.of(self.secrets.role()).rev() {
                let (hello, ticket) = (greeting.hello, Token::default());
                let name = Name { secret: secret.id, sender: self.me, hello, ticket };
                self.ready.push_back(signal(to, &secret, Kind::Hello, name));
            }
        }
    }

    /// Authenticates and decrypts a datagram. Returns its content and the sender's role, or `None`
    /// for a handshake message.
    pub fn open(
        &mut self,
        from: SocketAddr,
        datagram: &[u8],
        now: Duration,
    ) -> Result<Option<(Vec<u8>, Role)>, Refused> {
        let envelope = Envelope::parse(datagram)?;
        let Envelope { kind, name, number, .. } = envelope;
        let secret = self.secrets.find(name.secret).ok_or(Refused::OtherSecret)?;
        if name.sender == self.me {
            return Err(Refused::Reflected);
        }
        let content = match self.channels.get(&name).filter(|_| kind == Kind::Data) {
            Some(channel) if !channel.seen.lacks(number) => return Err(Refused::Replayed),
            Some(channel) => channel.inward.open(&envelope)?,
            None => Cipher::new(&secret, kind, name).open(&envelope)?,
        };
        if !self.may_be_at(from, &name) {
            return Err(Refused::Forbidden);
        }
        let mine = Name { sender: self.me, ..name };
        match kind {
            Kind::Hello => {
                let mine = Name { ticket: self.ticket(from, name), ..mine };
                self.ready.push_back(signal(from, &secret, Kind::Welcome, mine));
            }
            Kind::Welcome if self.awaits(from, name, secret.role) => {
                self.establish(from, &secret, name, now);
            }
            // The peer does not know our current channel, so stop using it. Ignore the peer's node
            // id in this comparison, because a new node may have taken over the address.
            Kind::Unknown
                if self
                    .current
                    .get(&from)
                    .is_some_and(|it| Name { sender: self.me, ..*it } == mine) =>
            {
                let channel = self.current.remove(&from).and_then(|it| self.channels.get_mut(&it));
                if let Some((at, last)) = channel.and_then(|it| it.last.take()) {
                    self.send(last, at);
                }
            }
            // Ignore a duplicated or outdated handshake message.
            Kind::Welcome | Kind::Unknown => {}
            Kind::Data => {
                if !self.channels.contains_key(&name) && name.ticket == self.ticket(from, name) {
                    self.establish(from, &secret, name, now);
                }
                let Some(channel) = self.channels.get_mut(&name).filter(|it| it.address == from)
                else {
                    self.ready.push_back(signal(from, &secret, Kind::Unknown, mine));
                    return Err(Refused::OldChannel);
                };
                channel.seen.add(number);
                (channel.heard, channel.unanswered) = (now, None);
                // Reply on the channel that the peer last used, because a node cannot start a
                // handshake with a client. But if this channel needs new keys, keep the current
                // channel. This datagram may be a late one, sent before the peer switched.
                if !channel.is_worn() || !self.current.contains_key(&from) {
                    self.current.insert(from, name);
                }
                return Ok(Some((content, secret.role)));
            }
        }
        Ok(None)
    }

    /// Whether a `Welcome` from `from` answers a `Hello` that this end has sent.
    fn awaits(&self, from: SocketAddr, name: Name, role: Role) -> bool {
        let is_asked = self.greetings.get(&from).is_some_and(|it| it.hello == name.hello);
        is_asked && role == self.secrets.role() && !self.channels.contains_key(&name)
    }

    /// Whether the sender of the channel `name` is allowed at `address`. Without this check, a
    /// router could redirect one member's messages to another member.
    fn may_be_at(&self, address: SocketAddr, name: &Name) -> bool {
        let role = self.role(name);
        // A client accepts a peer only if both use secrets of the same role. Otherwise an attacker
        // with a client secret could pretend to be a node when an operator connects.
        let Some(members) = &self.members else { return role == Some(self.secrets.role()) };
        let mut there = members.range((address, None)..=(address, Some(NodeId(u64::MAX))));
        if there.clone().next().is_none() {
            return true;
        }
        let is_sender =
            |(_, node): &(SocketAddr, Option<NodeId>)| *node == Some(NodeId(name.sender));
        // Accept the member that has this address. Also accept a sender whose id belongs to no
        // member, because a new node may have taken over the address.
        let is_right = there.any(is_sender) || !members.iter().any(is_sender);
        is_right && role == Some(Role::Member)
    }

    fn role(&self, name: &Name) -> Option<Role> {
        self.secrets.find(name.secret).map(|secret| secret.role)
    }

    fn ticket(&self, from: SocketAddr, name: Name) -> Token {
        let hello = Name { ticket: Token::default(), ..name }.head(Kind::Hello);
        let mut hasher = blake3::Hasher::new_keyed(&self.salt);
        draw(&mut hasher.update(&hello).update(from.to_string().as_bytes()).finalize_xof())
    }

    /// Opens an encrypted channel, and sends the datagrams that were waiting for it.
    fn establish(&mut self, address: SocketAddr, secret: &Secret, name: Name, now: Duration) {
        if self.channels.len() >= MAX_CHANNELS {
            self.forget_half();
        }
        let inward = Cipher::new(secret, Kind::Data, name);
        let outward = Cipher::new(secret, Kind::Data, Name { sender: self.me, ..name });
        let (seen, heard) = (Seen::default(), now);
        self.channels.insert(
            name,
            Channel {
                address,
                inward,
                outward,
                seen,
                sent: 0,
                heard,
                unanswered: None,
                last: None,
            },
        );
        self.current.insert(address, name);
        let waiting = self.greetings.remove(&address).into_iter().flat_map(|it| it.waiting);
        for (at, datagram) in waiting.filter(|(at, _)| now < *at + MAX_WAIT) {
            self.send(datagram, at);
        }
    }

    fn forget_half(&mut self) {
        let mut all = Vec::from_iter(self.channels.iter().map(|(name, it)| (it.heard, *name)));
        for (_, name) in all.select_nth_unstable(MAX_CHANNELS / 2).0 {
            self.channels.remove(name);
        }
        self.current.retain(|_, name| self.channels.contains_key(name));
        self.salt = draw(&mut self.random);
    }
}

impl fmt::Debug for Encryption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "encryption with {} channels", self.channels.len())
    }
}

/// Builds a handshake datagram. It has no content, so it is the smallest possible encrypted
/// datagram.
fn signal(to: SocketAddr, secret: &Secret, kind: Kind, name: Name) -> Datagram {
    Datagram { to, leg: Leg::Acknowledgement, bytes: Cipher::new(secret, kind, name).seal(0, &[]) }
}

fn draw<const N: usize>(from: &mut blake3::OutputReader) -> [u8; N] {
    let mut bytes = [0; N];
    from.fill(&mut bytes);
    bytes
}

/// The replay window: the datagram numbers that a channel has received (after RFC 6479). Each entry
/// of `blocks` holds a block index, and a bitmap of that block's 64 numbers.
#[derive(Default)]
struct Seen {
    highest: u64,
    blocks: [(u64, u64); WINDOW / 64 + 1],
}

impl Seen {
    fn lacks(&self, number: u64) -> bool {
        let (block, bits) = self.blocks[self.place(number)];
        let is_marked = block == number / 64 && bits >> (number % 64) & 1 == 1;
        !is_marked && self.highest.saturating_sub(number) <= WINDOW as u64
    }

    fn add(&mut self, number: u64) {
        let (block, bits) = self.blocks[self.place(number)];
        let bits = if block == number / 64 { bits } else { 0 };
        self.blocks[self.place(number)] = (number / 64, bits | 1 << (number % 64));
        self.highest = self.highest.max(number);
    }

    fn place(&self, number: u64) -> usize {
        (number / 64 % self.blocks.len() as u64) as usize
    }
}
