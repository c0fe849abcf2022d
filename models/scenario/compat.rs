//! Deprecated names from earlier releases.

use crate::Fault;

#[doc(hidden)]
impl Fault {
    #[deprecated(note = "use `words().letter`")]
    pub const fn letter(self) -> char {
        self.words().letter
    }

    #[deprecated(note = "use `words().one`")]
    pub const fn one(self) -> &'static str {
        self.words().one
    }

    #[deprecated(note = "use `words().many`")]
    pub const fn many(self) -> &'static str {
        self.words().many
    }
}
