//! The effect of a write on the values of its key.

use super::values::Values;
use super::{Name, Operation as Asked};
use alloc::string::{String, ToString};
use alloc::{format, vec::Vec};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// Removes the values in `removes` (all values if it is `None`), then stores the value `adds`.
    /// For a delete, `adds` is `None`.
    Put { removes: Option<Vec<Name>>, adds: Option<Name> },
    /// Compare-and-set: replaces the single value if it equals `from`.
    Swap { from: Name, to: Name },
    /// Appends text to the single value.
    Append(Name),
    /// Adds to a number.
    Add(i64),
    /// Adds an element to a set, or removes it.
    Member { element: Name, is_add: bool },
}

impl Effect {
    /// Returns the effect of `operation`, which is a write to a register or a counter.
    pub(super) fn of(operation: &Asked) -> Effect {
        match operation {
            Asked::Write { name, .. } => Effect::Put { removes: None, adds: Some(name.clone()) },
            Asked::Swap { from, to } => Effect::Swap { from: from.clone(), to: to.clone() },
            Asked::Append(text) => Effect::Append(text.clone()),
            Asked::Add(number) => Effect::Add(*number),
            Asked::Delete { .. } | Asked::Read { .. } => Effect::Put { removes: None, adds: None },
        }
    }

    /// Converts `operation` to an add to a set or a removal from it. Returns `None` if it is not a
    /// set operation. By convention, a write or delete is a set operation if its `context` equals
    /// its `name`.
    pub(super) fn on_set(operation: &Asked) -> Option<Effect> {
        let (Asked::Write { name, context } | Asked::Delete { name, context }) = operation else {
            return None;
        };
        let is_add = matches!(operation, Asked::Write { .. });
        (context.as_ref() == Some(name)).then(|| Effect::Member { element: name.clone(), is_add })
    }

    pub(super) fn element(&self) -> Option<&Name> {
        match self {
            Effect::Member { element, .. } => Some(element),
            _ => None,
        }
    }

    /// Returns the value that this write stores. Returns `None` if the write stores no value, or if
    /// the result depends on the previous value.
    pub(super) fn adds(&self) -> Option<&Name> {
        match self {
            Effect::Put { adds, .. } => adds.as_ref(),
            Effect::Swap { to, .. } => Some(to),
            Effect::Member { element, is_add } => is_add.then_some(element),
            Effect::Append(_) | Effect::Add(_) => None,
        }
    }

    /// Whether this write may fail to commute with other writes, so that their order matters.
    pub(super) fn is_ordered(&self) -> bool {
        !matches!(self, Effect::Put { removes: Some(_), .. } | Effect::Add(_))
    }

    /// Applies the write to `values`; `None` if it cannot take effect on them.
    pub(super) fn on(&self, values: &Values) -> Option<Values> {
        let only = |text: String| Some(Values::from(Some(Name::from(text))));
        match self {
            Effect::Put { removes: None, adds } => Some(adds.clone().into()),
            Effect::Put { removes: Some(removes), adds } => {
                let mut next = values.0.clone();
                for value in removes {
                    next.remove(value);
                }
                next.extend(adds.clone());
                Some(Values(next))
            }
            Effect::Member { element, is_add: true } => {
                Some(Values(values.0.update(element.clone())))
            }
            Effect::Member { element, is_add: false } => Some(Values(values.0.without(element))),
            Effect::Swap { from, to } => {
                values.are(core::slice::from_ref(from)).then(|| Some(to.clone()).into())
            }
            Effect::Append(text) => {
                let before = values.first().map(Name::to_string).unwrap_or_default();
                only(format!("{before}{text}"))
            }
            Effect::Add(number) => {
                let before = values.first().map_or(Some(0), |value| value.to_string().parse().ok());
                only(before.and_then(|before: i64| before.checked_add(*number))?.to_string())
            }
        }
    }
}
