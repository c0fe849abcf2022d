//! Parses and prints the page's queries. A query has the syntax of a link, such as
//! `promise?n=3&r=2&promise=regular`.

use dynamo_models::analyses::promises::enough_nodes;
use dynamo_models::scenario::{Cluster, MAX_NODES, Settings};
use dynamo_protocol::policy::Policy;
use dynamo_protocol::settings::{BadSetting, SETTINGS};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// A request for one view of the page, such as `promise?n=3&r=2`. It has a subject (before the `?`)
/// and fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query {
    about: String,
    fields: BTreeMap<String, String>,
}

/// Why a query has no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The form field that caused the refusal, if any.
    pub field: Option<String>,
    /// The reason, for the user of the page.
    pub message: String,
}

impl Refusal {
    /// Creates an error that is not about a particular form field.
    pub fn new(message: impl Into<String>) -> Refusal {
        Refusal { field: None, message: message.into() }
    }

    /// Creates an error about the form field `field`.
    pub fn of(field: &str, message: impl fmt::Display) -> Refusal {
        Refusal { field: Some(field.into()), message: message.to_string() }
    }

    pub(crate) fn of_setting(bad: BadSetting) -> Refusal {
        Refusal { field: bad.key.map(String::from), message: sentence(&bad.problem.to_string()) }
    }
}

impl<E: std::error::Error> From<E> for Refusal {
    fn from(error: E) -> Refusal {
        Refusal::new(error.to_string())
    }
}

/// Returns `text` with exactly one full stop at its end.
fn sentence(text: &str) -> String {
    format!("{}.", text.trim_end_matches('.'))
}

impl Query {
    /// Creates a query without fields. `about` is its subject, the part before the `?`.
    pub fn new(about: &str) -> Query {
        Query { about: about.into(), fields: BTreeMap::new() }
    }

    /// Parses the part of a link after `#`. Parsing never fails, but [`crate::answer`] refuses a
    /// query with an unknown subject.
    pub fn parse(text: &str) -> Query {
        let (about, fields) = text.split_once('?').unwrap_or((text, ""));
        let fields = form_urlencoded::parse(fields.as_bytes()).into_owned().collect();
        Query { about: about.into(), fields }
    }

    /// The subject: the part before the `?`.
    pub fn about(&self) -> &str {
        &self.about
    }

    /// The value of a field; `None` if it is missing or empty.
    pub fn get(&self, field: &str) -> Option<&str> {
        self.typed(field).filter(|value| !value.is_empty())
    }

    /// The value of a field, even if it is empty. A form shows it again beside an error message.
    pub(crate) fn typed(&self, field: &str) -> Option<&str> {
        self.fields.get(field).map(String::as_str)
    }

    /// Whether a field is there, even if it is empty.
    pub fn has(&self, field: &str) -> bool {
        self.fields.contains_key(field)
    }

    /// The value of a field, parsed; `None` if it is missing.
    pub fn parsed<T: FromStr<Err: fmt::Display>>(&self, field: &str) -> Result<Option<T>, Refusal> {
        let value = self.get(field).map(str::parse).transpose();
        value.map_err(|error| Refusal::of(field, sentence(&format!("{field}: {error}"))))
    }

    /// Parses a field as an integer. Returns `None` if the field is missing. An empty field is an
    /// error.
    pub fn number(&self, field: &str) -> Result<Option<i64>, Refusal> {
        let Some(value) = self.fields.get(field) else { return Ok(None) };
        let number = value.trim().parse().ok();
        number.map(Some).ok_or_else(|| Refusal::of(field, "Write a whole number."))
    }

    /// Returns this query with `field` set to `value`.
    #[must_use]
    pub fn with(mut self, field: &str, value: impl fmt::Display) -> Query {
        self.fields.insert(field.into(), value.to_string());
        self
    }

    /// Returns this query without the given fields.
    #[must_use]
    pub fn without(mut self, fields: &[&str]) -> Query {
        self.fields.retain(|field, _| !fields.contains(&field.as_str()));
        self
    }

    /// Returns a query with the subject `about` and this query's fields.
    #[must_use]
    pub fn ask(&self, about: &str) -> Query {
        Query { about: about.into(), fields: self.fields.clone() }
    }

    /// Returns the cluster that the fields describe. The field `nodes` is optional. With strict
    /// quorums, its default is N. With sloppy quorums, the default includes extra nodes that can
    /// act as fallbacks.
    pub fn cluster(&self) -> Result<Cluster, Refusal> {
        let nodes = self.number("nodes")?;
        if let Some(nodes) = nodes.filter(|nodes| !(1..=i64::from(MAX_NODES)).contains(nodes)) {
            let message = format!("nodes is {nodes}: the checker takes 1 to {MAX_NODES}.");
            return Err(Refusal::of("nodes", message));
        }
        for setting in SETTINGS.iter().filter(|setting| setting.names.is_empty()) {
            self.number(setting.key)?;
        }
        let given = |key: &str| self.get(key).map(Into::into);
        let nodes = nodes.map(|nodes| nodes as u8);
        let settings = Settings::new(3, 2, 2).with(nodes.map(Into::into), given);
        let settings = settings.map_err(Refusal::of_setting)?;
        let nodes = nodes.unwrap_or(enough_nodes(&settings));
        if nodes > MAX_NODES {
            let message =
                format!("n is {}: the checker takes up to {MAX_NODES} nodes.", settings.n);
            return Err(Refusal::of("n", message));
        }
        Ok(Cluster { nodes, settings, policy: Policy::default() })
    }

    /// Returns this query with its cluster settings replaced by those of `cluster`. N, R and W are
    /// always included; other settings only if they differ from their defaults.
    #[must_use]
    pub fn of_cluster(self, cluster: &Cluster) -> Query {
        let keys: Vec<&str> = SETTINGS.iter().map(|setting| setting.key).chain(["nodes"]).collect();
        let usual = Settings::new(cluster.n, cluster.r, cluster.w);
        let usual: Vec<_> = usual.entries().map(|(setting, value)| (setting.key, value)).collect();
        let mut query = self.without(&keys);
        for (setting, value) in cluster.settings.entries() {
            let is_size = ["n", "r", "w"].contains(&setting.key);
            if is_size || !usual.contains(&(setting.key, value.clone())) {
                query = query.with(setting.key, value);
            }
        }
        if cluster.nodes == enough_nodes(cluster) {
            query
        } else {
            query.with("nodes", cluster.nodes)
        }
    }
}

impl fmt::Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.about)?;
        if self.fields.is_empty() {
            return Ok(());
        }
        let mut fields = form_urlencoded::Serializer::new(String::new());
        write!(f, "?{}", fields.extend_pairs(&self.fields).finish())
    }
}
