//! The receiving half of a transfer: puts the pieces of large frames together, and acknowledges
//! them.
//!
//! [`super::transfers`] is the sending half. A frame that gets no new piece within
//! [`Limits::max_age`] is dropped. The ids of complete frames are remembered for twice that time.
//! If the last acknowledgement was lost, the sender repeats pieces, and the frame must not be
//! delivered twice.
//!
//! The number and total size of incomplete frames are limited, and so is their number per sender.
//! So forged pieces cannot fill the memory.

use super::codec::{
    ACKNOWLEDGED_AHEAD, Acknowledgement, HEADER_BYTES, Header, MAX_PIECE_BYTES, Refused,
};
use super::traffic::SHORT_PIECES;
use super::transfers::MAX_LIFETIME;
use crate::moment::Moment;
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

/// The maximum number of completed frames whose ids are remembered.
const MAX_COMPLETE: usize = 4096;

/// The factor by which the buffer of an incomplete frame grows. The buffer is not allocated at the
/// frame's announced size at once, because an attacker could announce a large size with one
/// datagram.
const GROWTH: usize = 4;

#[derive(Clone, Copy, Debug, Default)]
pub struct Limits {
    pub max_frame_bytes: usize,
    /// The maximum number of incomplete frames from all senders together.
    pub max_frames: usize,
    /// The maximum number of incomplete frames from one sender.
    pub max_frames_of_one: usize,
    pub max_bytes: usize,
    /// An incomplete frame is dropped if no new piece of it arrives for this long.
    pub max_age: Duration,
}

/// Identifies a frame: its sender's address and its id.
type Name = (SocketAddr, u64);

#[derive(Debug)]
pub struct Fragments<T = Duration> {
    limits: Limits,
    frames: BTreeMap<Name, Incomplete<T>>,
    bytes: usize,
    /// Recently completed or refused frames. The value is the `index` to send in an
    /// acknowledgement: the number of pieces for a completed frame, or `REFUSAL` for a refused one.
    complete: BTreeMap<Name, u16>,
    /// The frames in `complete` with their completion times, oldest first.
    completed: VecDeque<(T, Name)>,
    /// The frames that have received pieces since their last acknowledgement. The value is the size
    /// of those pieces in bytes. The next acknowledgement may not be larger than that.
    unacknowledged: BTreeMap<Name, usize>,
}

#[derive(Debug)]
struct Incomplete<T> {
    since: T,
    /// When the most recent new piece of this frame arrived.
    progressed: T,
    count: u16,
    /// Whether the transfer is paused. During a pause the receiver acknowledges nothing, which
    /// makes the sender wait. The receiver then stores only the first `SHORT_PIECES` pieces.
    is_paused: bool,
    /// The concatenated bytes of all pieces before the first missing one.
    joined: Vec<u8>,
    /// The pieces that have arrived out of order, after the first missing one. The key is the
    /// index.
    pieces: BTreeMap<u16, Vec<u8>>,
    /// The first missing piece.
    missing: u16,
    bytes: usize,
}

impl<T: Moment> Fragments<T> {
    pub fn new(limits: Limits) -> Fragments<T> {
        let (frames, complete, completed, unacknowledged) = Default::default();
        Fragments { limits, frames, bytes: 0, complete, completed, unacknowledged }
    }

    /// Adds a piece. Returns the frame's bytes if it is complete now.
    pub fn accept(
        &mut self,
        from: SocketAddr,
        header: Header,
        piece: &[u8],
        now: T,
    ) -> Result<Option<Vec<u8>>, Refused> {
        match header.count {
            0 => return Err(Refused::BadFragment),
            1 => return Ok(Some(piece.to_vec())),
            _ => {}
        }
        let name = (from, header.message);
        if usize::from(header.count - 1) * MAX_PIECE_BYTES > self.limits.max_frame_bytes {
            self.answer(name, piece);
            return Err(Refused::Oversized);
        }
        if self.complete.contains_key(&name) {
            self.answer(name, piece);
            return Err(Refused::DuplicateFragment);
        }
        // If there is no room, the piece is not acknowledged. Its sender then slows down and
        // repeats it.
        if !self.frames.contains_key(&name) {
            self.make_room(from, now)?;
        }
        if self.bytes + piece.len() > self.limits.max_bytes {
            return Err(Refused::TooManyFragments);
        }
        match self.frames.get(&name).is_some_and(|frame| frame.is_paused) {
            true if header.index >= SHORT_PIECES => return Ok(None),
            true => {}
            false => self.answer(name, piece),
        }
        let frame = self.frames.entry(name).or_insert_with(|| {
            let (count, pieces) = (header.count, BTreeMap::new());
            Incomplete {
                since: now,
                progressed: now,
                count,
                is_paused: false,
                joined: Vec::new(),
                pieces,
                missing: 0,
                bytes: 0,
            }
        });
        frame.add(header, piece)?;
        frame.progressed = now;
        self.bytes += piece.len();
        if frame.missing < frame.count {
            return Ok(None);
        }
        if frame.is_paused {
            self.answer(name, piece);
        }
        self.remember(name, header.count, now);
        Ok(self.remove(name).map(|frame| frame.joined))
    }

    /// Makes the sender of an incomplete frame wait. Returns false if there is no such frame.
    pub(super) fn pause(&mut self, name: Name) -> bool {
        let Some(frame) = self.frames.get_mut(&name) else { return false };
        frame.is_paused = true;
        self.unacknowledged.remove(&name);
        true
    }

    /// Acknowledges the pieces of a paused frame, so that its sender goes on.
    pub(super) fn resume(&mut self, name: Name) {
        if let Some(frame) = self.frames.get_mut(&name) {
            frame.is_paused = false;
            self.unacknowledged.insert(name, frame.bytes);
        }
    }

    /// Drops an incomplete frame, and tells its sender to stop. Returns false if there is no such
    /// frame.
    pub(super) fn refuse(&mut self, name: Name, now: T) -> bool {
        let Some(frame) = self.remove(name) else { return false };
        self.remember(name, Acknowledgement::refusal(name.1).before, now);
        self.unacknowledged.insert(name, frame.bytes);
        true
    }

    /// Whether [`Fragments::acknowledge`] would return any datagram.
    pub fn owes_acknowledgements(&self) -> bool {
        !self.unacknowledged.is_empty()
    }

    /// Returns one acknowledgement for each frame that got pieces since the last call, or a refusal
    /// if the frame is too large. No answer is larger than the datagrams that caused it. So an
    /// attacker who forges a victim's address cannot use this node to flood the victim.
    pub fn acknowledge(&mut self) -> Vec<(SocketAddr, Vec<u8>)> {
        if !self.owes_acknowledgements() {
            return Vec::new();
        }
        let unacknowledged = std::mem::take(&mut self.unacknowledged).into_iter();
        let datagram = |(name, max_bytes): (Name, usize)| {
            let (from, message) = name;
            let ahead = self.frames.get(&name).map(|frame| frame.ahead()).unwrap_or_default();
            let before = self.frames.get(&name).map(|frame| frame.missing);
            let before = before.or_else(|| self.complete.get(&name).copied());
            let acknowledgement = match before {
                Some(before) => Acknowledgement { message, before, ahead: &ahead },
                None => Acknowledgement::refusal(message),
            };
            (from, acknowledgement.datagram(max_bytes))
        };
        unacknowledged.map(datagram).collect()
    }

    fn answer(&mut self, name: Name, piece: &[u8]) {
        *self.unacknowledged.entry(name).or_default() += HEADER_BYTES + piece.len();
    }

    /// Returns when `from` last sent a new piece of a frame that is still incomplete.
    pub(super) fn last_progress(&self, from: SocketAddr) -> Option<T> {
        self.frames.range((from, 0)..=(from, u64::MAX)).map(|(_, frame)| frame.progressed).max()
    }

    pub fn len(&self) -> usize {
        self.frames.len()
    }

    pub fn is_empty(&self) -> bool {
        self.frames.is_empty()
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Drops incomplete frames that are stalled or too old, and returns their number.
    pub fn expire(&mut self, now: T) -> usize {
        let max_age = self.limits.max_age;
        let too_old = |frame: &Incomplete<T>| {
            now.since(frame.progressed) > max_age || now.since(frame.since) > MAX_LIFETIME
        };
        let old = self.frames.iter().filter(|(_, frame)| too_old(frame));
        let old: Vec<_> = old.map(|(name, _)| *name).collect();
        old.iter().for_each(|name| drop(self.remove(*name)));
        old.len()
    }

    /// Remembers that a frame is complete, for as long as its sender may repeat pieces. Repeated
    /// pieces then do not deliver the frame a second time.
    fn remember(&mut self, name: Name, count: u16, now: T) {
        let is_old = |at: T| now.since(at) > 2 * self.limits.max_age;
        while let Some((at, oldest)) = self.completed.front().copied()
            && (is_old(at) || self.completed.len() >= MAX_COMPLETE)
        {
            self.completed.pop_front();
            self.complete.remove(&oldest);
        }
        self.complete.insert(name, count);
        self.completed.push_back((now, name));
    }

    fn make_room(&mut self, from: SocketAddr, now: T) -> Result<(), Refused> {
        let full = |all: &Self| {
            all.frames.len() >= all.limits.max_frames
                || all.frames.range((from, 0)..=(from, u64::MAX)).count()
                    >= all.limits.max_frames_of_one
        };
        if full(self) {
            self.expire(now);
        }
        if full(self) { Err(Refused::TooManyFragments) } else { Ok(()) }
    }

    fn remove(&mut self, name: Name) -> Option<Incomplete<T>> {
        let frame = self.frames.remove(&name)?;
        self.bytes -= frame.bytes;
        Some(frame)
    }
}

impl<T> Incomplete<T> {
    fn add(&mut self, header: Header, piece: &[u8]) -> Result<(), Refused> {
        if header.count != self.count {
            return Err(Refused::BadFragment);
        }
        if header.index < self.missing || self.pieces.contains_key(&header.index) {
            return Err(Refused::DuplicateFragment);
        }
        self.bytes += piece.len();
        if header.index > self.missing {
            self.pieces.insert(header.index, piece.to_vec());
            return Ok(());
        }
        self.join(piece);
        while let Some(next) = self.pieces.remove(&self.missing) {
            self.join(&next);
        }
        Ok(())
    }

    /// Appends `piece`, which must be the first missing piece, to `joined`.
    fn join(&mut self, piece: &[u8]) {
        let needed = self.joined.len() + piece.len();
        if needed > self.joined.capacity() {
            let whole = usize::from(self.count) * MAX_PIECE_BYTES;
            self.joined
                .reserve_exact((GROWTH * needed).min(whole).saturating_sub(self.joined.len()));
        }
        self.joined.extend_from_slice(piece);
        self.missing += 1;
    }

    /// Returns a bitmap of the pieces received after the first missing one. See
    /// [`Acknowledgement::ahead`].
    fn ahead(&self) -> Vec<u8> {
        let first = self.missing.saturating_add(1);
        let mut bits = Vec::new();
        for (index, _) in self.pieces.range(first..first.saturating_add(ACKNOWLEDGED_AHEAD)) {
            let bit = index - first;
            bits.resize(usize::from(bit / 8) + 1, 0);
            bits[usize::from(bit / 8)] |= 1 << (bit % 8);
        }
        bits
    }
}
