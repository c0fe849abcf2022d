//! Parses the client steps `add ITEM to KEY` and `remove ITEM from KEY`. Each step takes the
//! shopping cart that the client read last, changes one item, and puts the cart back.

use super::{MAX_KEY_CHARS, Op, Problem, Property, Scenario, Step};
use std::fmt;

/// The change that a put makes to a cart.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Edit {
    /// Adds this item.
    Add(String),
    /// Removes this item. If another client added the same item and this client has not read that
    /// addition, the item stays.
    Remove(String),
}

impl Edit {
    /// The item that is added or removed.
    pub fn item(&self) -> &str {
        let (Edit::Add(item) | Edit::Remove(item)) = self;
        item
    }

    /// Returns the word between the item and the key, as in `add milk to cart`: `to` or `from`.
    pub(super) fn preposition(&self) -> &'static str {
        match self {
            Edit::Add(_) => "to",
            Edit::Remove(_) => "from",
        }
    }

    /// Parses the part `milk to` of a step such as `add milk to cart`. Returns `None` if `verb` is
    /// neither `add` nor `remove`.
    pub(super) fn read<'a>(
        step: &str,
        verb: &str,
        words: &mut impl Iterator<Item = &'a str>,
    ) -> Result<Option<Edit>, Problem> {
        let edit = match verb {
            "add" => Edit::Add(words.next().unwrap_or_default().into()),
            "remove" => Edit::Remove(words.next().unwrap_or_default().into()),
            _ => return Ok(None),
        };
        let (item, preposition) = (edit.item(), edit.preposition());
        if words.next() != Some(preposition) {
            let help = format!("write `{verb} ITEM {preposition} KEY`");
            return Err(Problem::new(format!("step `{step}` is not understood"), help));
        }
        if item.len() > MAX_KEY_CHARS
            || !item.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        {
            let help = format!("use 1 to {MAX_KEY_CHARS} letters, digits and `-`");
            return Err(Problem::new(format!("step `{step}` has a bad item"), help));
        }
        Ok(Some(edit))
    }
}

/// Prints `add milk` or `remove milk`.
impl fmt::Display for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Edit::Add(item) => write!(f, "add {item}"),
            Edit::Remove(item) => write!(f, "remove {item}"),
        }
    }
}

impl Scenario {
    /// Whether some step adds or removes an item.
    pub fn has_cart(&self) -> bool {
        self.clients.iter().flatten().any(|step| step.edit.is_some())
    }

    /// Validates the use of shopping carts. No key may be used both as a cart and for plain values.
    /// A property about carts may be requested only if some step changes a cart.
    pub fn check_carts(&self) -> Result<(), Problem> {
        let steps = || self.clients.iter().flatten();
        let is_cart = |key: &str| steps().any(|step| step.key == key && step.edit.is_some());
        let is_plain =
            |step: &Step| matches!(step.op, Op::Put | Op::PutBlind) && step.edit.is_none();
        if let Some(step) = steps().find(|step| is_plain(step) && is_cart(&step.key)) {
            let message = format!("step `{step}` writes a plain value into a cart");
            return Err(Problem::new(message, "use `add` or `remove`, or another key"));
        }
        let mut asked = self.expect.iter().map(|(property, _)| property);
        match asked.find(|it| matches!(it, Property::NoLostItem | Property::NoReturnedItem)) {
            Some(property) if !self.has_cart() => Err(Problem::new(
                format!("`{property}` cannot be checked, because no step changes a cart"),
                "write a scenario with a step such as `add milk to cart`",
            )),
            _ => Ok(()),
        }
    }
}
