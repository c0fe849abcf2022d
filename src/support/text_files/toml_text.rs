//! Parses the TOML that users write, and limits how deeply it nests. The `toml` crate limits the
//! parts of a dotted key and the nesting of tables separately. The two multiply, so without our
//! limit a text of 2 KB could overflow the stack.

use serde::de::DeserializeOwned;
use std::fmt;
use toml::Spanned;
use toml::de::{DeTable, Deserializer};
use toml_parser::Source;
use toml_parser::lexer::TokenKind;

/// The deepest nesting of a value: each part of a dotted key and each bracket is one level.
pub const MAX_DEPTH: usize = 32;

/// Why a text cannot be read.
#[derive(Debug)]
pub struct Unreadable {
    /// The offset of the mistake, in bytes.
    pub offset: usize,
    /// The mistake, on one line.
    pub message: String,
}

impl From<toml::de::Error> for Unreadable {
    fn from(error: toml::de::Error) -> Unreadable {
        let offset = error.span().map_or(0, |span| span.start);
        Unreadable { offset, message: error.message().replace('\n', ", ") }
    }
}

impl Unreadable {
    /// The number of the line in `text` that has the mistake, from 1.
    pub fn line(&self, text: &str) -> usize {
        1 + text.bytes().take(self.offset).filter(|byte| *byte == b'\n').count()
    }
}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Unreadable {}

/// Parses `text` into a tree that knows the place of each key and value.
pub fn parse(text: &str) -> Result<Spanned<DeTable<'_>>, Unreadable> {
    // `outer` holds the nesting depth inside each open bracket. `dots` counts the dots of the
    // current key.
    let (mut outer, mut dots) = (Vec::new(), 0);
    for token in Source::new(text).lex() {
        let depth = outer.last().unwrap_or(&0) + dots;
        if depth > MAX_DEPTH {
            let message = format!("a value is nested more than {MAX_DEPTH} levels deep");
            return Err(Unreadable { offset: token.span().start(), message });
        }
        match token.kind() {
            TokenKind::Dot => dots += 1,
            TokenKind::LeftCurlyBracket | TokenKind::LeftSquareBracket => {
                outer.push(depth + 1);
                dots = 0;
            }
            TokenKind::RightCurlyBracket | TokenKind::RightSquareBracket => {
                outer.pop();
                dots = 0;
            }
            TokenKind::Comma | TokenKind::Newline => dots = 0,
            _ => {}
        }
    }
    Ok(DeTable::parse(text)?)
}

/// Parses `text` into a `T`.
pub fn read<T: DeserializeOwned>(text: &str) -> Result<T, Unreadable> {
    Ok(T::deserialize(Deserializer::from(parse(text)?))?)
}
