//! One type for the values of both JSON and EDN, the data format of Jepsen.

use clojure_reader::edn::Edn;
use dynamo_protocol::words::escaped;
use serde_json::Value;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Data {
    /// `null` or `nil`.
    Nothing,
    /// Any scalar, as text that is safe to print. An EDN keyword loses its colon.
    Text(String, Scalar),
    List(Vec<Data>),
    Set(Vec<Data>),
    Map(Vec<(String, Data)>),
}

/// The type of a scalar.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scalar {
    String,
    Keyword,
    /// A scalar that is written without quotes or colon: a number, a boolean or a symbol.
    Bare,
}

impl Data {
    /// Looks up `key` in a map. Returns `None` if the key is missing, or if `self` is not a map.
    pub(super) fn get(&self, key: &str) -> Option<&Data> {
        let Data::Map(entries) = self else { return None };
        entries.iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    /// Looks up `key` in a map, and treats a `nil` value as missing.
    pub(super) fn given(&self, key: &str) -> Option<&Data> {
        self.get(key).filter(|value| **value != Data::Nothing)
    }

    pub(super) fn is_collection(&self) -> bool {
        matches!(self, Data::List(_) | Data::Set(_))
    }

    pub(super) fn text(&self) -> String {
        let all = |parts: &[Data]| parts.iter().map(Data::text).collect::<Vec<_>>().join(" ");
        match self {
            Data::Nothing => "nothing".into(),
            Data::Text(text, _) => text.clone(),
            Data::List(parts) => format!("[{}]", all(parts)),
            Data::Set(parts) => format!("#{{{}}}", all(parts)),
            Data::Map(entries) => {
                let entry = |(key, value): &(String, Data)| format!("{key} {}", value.text());
                format!("{{{}}}", entries.iter().map(entry).collect::<Vec<_>>().join(", "))
            }
        }
    }
}

impl From<Value> for Data {
    fn from(value: Value) -> Data {
        match value {
            Value::Null => Data::Nothing,
            Value::Bool(value) => Data::Text(value.to_string(), Scalar::Bare),
            Value::Number(value) => Data::Text(value.to_string(), Scalar::Bare),
            Value::String(value) => Data::Text(escaped(value.as_bytes()), Scalar::String),
            Value::Array(parts) => Data::List(parts.into_iter().map(Data::from).collect()),
            Value::Object(map) => {
                Data::Map(map.into_iter().map(|(key, value)| (key, value.into())).collect())
            }
        }
    }
}

impl From<&Edn<'_>> for Data {
    fn from(value: &Edn<'_>) -> Data {
        match value {
            Edn::Nil => Data::Nothing,
            Edn::Key(text) => Data::Text(escaped(text.as_bytes()), Scalar::Keyword),
            Edn::Symbol(text) => Data::Text(escaped(text.as_bytes()), Scalar::Bare),
            Edn::Str(text) => Data::Text(escaped(text.as_bytes()), Scalar::String),
            Edn::Vector(parts) | Edn::List(parts) => {
                Data::List(parts.iter().map(Data::from).collect())
            }
            Edn::Set(parts) => Data::Set(parts.iter().map(Data::from).collect()),
            Edn::Map(map) => Data::Map(
                map.iter().map(|(key, value)| (Data::from(key).text(), value.into())).collect(),
            ),
            // Ignore the tag of a tagged value, such as `#jepsen.history.Op{...}`.
            Edn::Tagged(_, value) => Data::from(&**value),
            other => Data::Text(other.to_string(), Scalar::Bare),
        }
    }
}
