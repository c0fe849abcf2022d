//! Deprecated methods from earlier releases.

use crate::Sum;
use crate::runs::stepped::{Sent, Stepped};
use anyhow::Result;
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::message::Answer;

#[doc(hidden)]
impl Sum {
    #[deprecated(note = "use `serde_json::from_str`")]
    #[inline] // Only a caller compiles the parser.
    pub fn from_json(text: &str) -> Result<Sum> {
        Ok(serde_json::from_str(text)?)
    }

    #[deprecated(note = "use `serde_json::to_string`")]
    #[inline]
    pub fn to_json(&self) -> Result<String> {
        Ok(serde_json::to_string(self)?)
    }
}

#[doc(hidden)]
impl Stepped {
    #[deprecated(note = "use the field `messages`")]
    pub fn next_message(&mut self) -> Option<Sent> {
        self.messages.pop_front()
    }

    #[deprecated(note = "use the field `answers`")]
    pub fn next_answer(&mut self) -> Option<(RequestId, Answer)> {
        self.answers.pop_front()
    }
}
