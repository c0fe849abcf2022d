//! The forms in which the rest of the project handles a variant's messages and timers without
//! knowing their types: `Custom` is an encoded message, and `Alarm` identifies a timer.

use super::{Data, Role, Variant, encode};
use crate::message::{self, AnyLayout, Message, SameLayout};
use crate::renumbering::Renumbering;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};

/// A variant's message, encoded.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Custom {
    role: Role,
    #[serde(with = "serde_bytes")]
    body: Vec<u8>,
    #[serde(skip)]
    printer: Printer,
}

type Print = fn(&[u8], Option<&dyn Renumbering>) -> Option<String>;

/// Turns the encoded body of a message into text for traces. The printer is not serialized, so a
/// message from the network has an empty one. Comparisons and hashes ignore the printer.
#[derive(Clone, Debug, Default)]
struct Printer {
    print: Option<Print>,
    /// The text with the numbers that a user sees, once the message has been renumbered.
    text: Option<String>,
}

impl Custom {
    pub(super) fn message<V: Variant>(msg: &V::Msg) -> Message {
        let print = |body: &[u8], numbers: Option<&dyn Renumbering>| {
            let msg: V::Msg = postcard::from_bytes(body).ok()?;
            let renumbered = numbers.and_then(|numbers| numbers.apply(&msg));
            Some(format!("{:?}", renumbered.unwrap_or(msg)))
        };
        let printer = Printer { print: Some(print), text: None };
        let custom = Box::new(Custom { role: V::role(msg), body: encode(msg), printer });
        if custom.role().is_answer() {
            AnyLayout::Custom(custom).into()
        } else {
            SameLayout::Custom(custom).into()
        }
    }

    pub(crate) fn role(&self) -> message::Role {
        match self.role {
            Role::Read(id) => message::Role::Read(id),
            Role::ReadAnswer(id) => message::Role::ReadAnswer(id),
            Role::Write(id) => message::Role::Write(id),
            Role::WriteAnswer(id) => message::Role::Acknowledgement(id),
            Role::Background => message::Role::Bookkeeping,
        }
    }

    /// The size of the encoded message in bytes.
    pub fn bytes(&self) -> usize {
        self.body.len()
    }

    fn print(&self, numbers: Option<&dyn Renumbering>) -> Option<String> {
        self.printer.print?(&self.body, numbers)
    }

    /// Makes the message print its ids with `numbers`.
    pub fn renumber(&mut self, numbers: &dyn Renumbering) {
        self.printer.text = self.print(Some(numbers));
    }
}

impl fmt::Display for Custom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.printer.text.clone().or_else(|| self.print(None)) {
            Some(text) => f.write_str(&text),
            None => write!(f, "{} bytes of a variant", self.body.len()),
        }
    }
}

impl PartialEq for Printer {
    fn eq(&self, _: &Printer) -> bool {
        true
    }
}

impl Eq for Printer {}

impl PartialOrd for Printer {
    fn partial_cmp(&self, other: &Printer) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Printer {
    fn cmp(&self, _: &Printer) -> Ordering {
        Ordering::Equal
    }
}

impl Hash for Printer {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Message {
    /// Returns the encoded message of a variant, if this is one.
    pub fn custom(&self) -> Option<&Custom> {
        match self {
            Message::SameLayout(SameLayout::Custom(custom))
            | Message::AnyLayout(AnyLayout::Custom(custom)) => Some(custom),
            _ => None,
        }
    }

    /// Decodes this message as a message of the variant `V`. Returns `None` if it is a message of
    /// the shipped protocol, cannot be decoded, or is labelled with the wrong role.
    pub fn of_variant<V: Variant>(&self) -> Option<V::Msg> {
        let custom = self.custom()?;
        let msg = postcard::from_bytes(&custom.body).ok()?;
        // The node decides from the label (`custom.role`, and `SameLayout` or `AnyLayout`) which
        // checks a message must pass. Reject a message whose label does not match its body, because
        // it may have skipped some of these checks.
        let is_guarded = V::role(&msg) == custom.role && self.is_bound() != self.is_answer();
        is_guarded.then_some(msg)
    }
}

/// Names a variant's timer. It is small enough not to enlarge [`Timer`](crate::door::Timer).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Alarm {
    /// The first word of the timer's `Debug` text, for traces.
    word: [u8; 15],
    hash: [u8; 8],
}

impl Alarm {
    pub(super) fn of(timer: &impl Data) -> Alarm {
        let mut alarm = Alarm { word: [0; 15], hash: [0; 8] };
        let text = format!("{timer:?}");
        let word = text.bytes().take_while(u8::is_ascii_alphanumeric);
        for (place, letter) in alarm.word.iter_mut().zip(word) {
            *place = letter;
        }
        alarm.hash.copy_from_slice(&blake3::hash(&encode(timer)).as_bytes()[..8]);
        alarm
    }
}

impl fmt::Display for Alarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = core::str::from_utf8(&self.word).unwrap_or_default().trim_end_matches('\0');
        write!(f, "timer {word} #{:02x}{:02x}", self.hash[0], self.hash[1])
    }
}
