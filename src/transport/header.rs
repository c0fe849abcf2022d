//! Reads and writes the header of a datagram. [`super::codec`] describes the header's byte layout.

use super::codec::{
    ACKNOWLEDGED_AHEAD, FORMAT_VERSION, HEADER_BYTES, MAX_DATAGRAM_BYTES, MAX_PIECE_BYTES, Refused,
};
use dynamo_protocol::membership::LayoutHash;

const MAGIC: [u8; 3] = *b"dyn";

const STAMPED_VERSION: u8 = 9;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Unstamped,
    Stamped,
}

impl Format {
    pub(super) fn stamp_bytes(self) -> usize {
        if self == Format::Stamped { size_of::<LayoutHash>() } else { 0 }
    }

    /// Splits the content of a datagram, or of a reassembled large frame, into the stamp (the
    /// sender's cluster id, if this format has one) and the encoded frames.
    pub fn split(self, content: &[u8]) -> Result<(Option<LayoutHash>, &[u8]), Refused> {
        if self == Format::Unstamped {
            return Ok((None, content));
        }
        let (stamp, frames) = content.split_first_chunk().ok_or(Refused::Malformed)?;
        Ok((Some(LayoutHash(*stamp)), frames))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// The id of the frame. The sender never reuses an id.
    pub message: u64,
    /// The position of this datagram within its frame, counted from 0.
    pub index: u16,
    /// The number of datagrams of the frame; 0 in an acknowledgement.
    pub count: u16,
}

impl Header {
    pub fn is_acknowledgement(self) -> bool {
        self.count == 0
    }

    /// Checks a datagram of [`FORMAT_VERSION`], and splits it into its header and its piece of a
    /// frame.
    pub fn parse(datagram: &[u8]) -> Result<(Header, &[u8]), Refused> {
        match Header::parse_any(datagram)? {
            (Format::Unstamped, header, piece) => Ok((header, piece)),
            (Format::Stamped, ..) => Err(Refused::Version),
        }
    }

    pub fn parse_any(datagram: &[u8]) -> Result<(Format, Header, &[u8]), Refused> {
        if datagram.len() > MAX_DATAGRAM_BYTES {
            return Err(Refused::Oversized);
        }
        let magic = datagram.get(..MAGIC.len()).ok_or(Refused::Truncated)?;
        if magic != MAGIC {
            return Err(Refused::Foreign);
        }
        let (head, piece) = datagram.split_at_checked(HEADER_BYTES).ok_or(Refused::Truncated)?;
        if ![FORMAT_VERSION, STAMPED_VERSION].contains(&head[3]) {
            return Err(Refused::Version);
        }
        let checksum = u32::from_le_bytes([head[4], head[5], head[6], head[7]]);
        let format = match (head[3], checksum ^ crc32fast::hash(&datagram[8..])) {
            (FORMAT_VERSION, 0) => Format::Unstamped,
            (STAMPED_VERSION, u32::MAX) => Format::Stamped,
            (_, 0 | u32::MAX) => return Err(Refused::Version),
            _ => return Err(Refused::Damaged),
        };
        let u16_at = |at: usize| u16::from_le_bytes([head[at], head[at + 1]]);
        let mut message = [0; 8];
        message.copy_from_slice(&head[8..16]);
        let header =
            Header { message: u64::from_le_bytes(message), index: u16_at(16), count: u16_at(18) };
        header.check(piece.len())?;
        Ok((format, header, piece))
    }

    /// Checks the length of a frame's piece. All pieces except the last must be full. The last
    /// piece may be empty only if the frame has no other piece.
    fn check(self, piece_bytes: usize) -> Result<(), Refused> {
        if self.is_acknowledgement() {
            let fits = piece_bytes <= usize::from(ACKNOWLEDGED_AHEAD / 8);
            return if fits { Ok(()) } else { Err(Refused::BadFragment) };
        }
        let is_last = self.index.checked_add(1) == Some(self.count);
        let fits = self.index < self.count
            && (is_last || piece_bytes == MAX_PIECE_BYTES)
            && (piece_bytes > 0 || self.count == 1);
        if fits { Ok(()) } else { Err(Refused::BadFragment) }
    }

    pub(super) fn write(self, format: Format, datagram: &mut [u8]) {
        datagram[8..16].copy_from_slice(&self.message.to_le_bytes());
        datagram[16..18].copy_from_slice(&self.index.to_le_bytes());
        datagram[18..20].copy_from_slice(&self.count.to_le_bytes());
        let checksum = crc32fast::hash(&datagram[8..]);
        let (version, checksum) = match format {
            Format::Unstamped => (FORMAT_VERSION, checksum),
            Format::Stamped => (STAMPED_VERSION, !checksum),
        };
        datagram[..3].copy_from_slice(&MAGIC);
        datagram[3] = version;
        datagram[4..8].copy_from_slice(&checksum.to_le_bytes());
    }
}
