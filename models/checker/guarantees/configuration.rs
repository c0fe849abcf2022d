//! Defines the rows (configurations) and the columns (properties) of the table that
//! `dynamo theorems` prints.

use super::sizes::enough_nodes;
use crate::scenario::{Cluster, Property, Quorum, ReadRepair, Settings};
use dynamo_protocol::policy::Policy;
use std::fmt;
use std::str::FromStr;

/// A configuration: one row of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Configuration {
    pub n: u8,
    pub r: u8,
    pub w: u8,
    /// The kind of quorum. With a sloppy quorum, the cluster has more than N nodes.
    pub quorum: Quorum,
    pub read_repair: ReadRepair,
}

/// The properties in the table.
pub const PROPERTIES: [Property; 8] = [
    Property::NoLostWrite,
    Property::ReadYourWrites,
    Property::MonotonicReads,
    Property::Regular,
    Property::Linearizable,
    Property::DurableF,
    Property::NoResurrection,
    Property::Converges,
];

impl Configuration {
    /// Builds the cluster to check. Anti-entropy is off, because it would repair the differences
    /// that the faults cause, and so hide them.
    pub(crate) fn cluster(&self) -> Cluster {
        let Configuration { n, r, w, quorum, read_repair } = *self;
        let settings =
            Settings { quorum, read_repair, anti_entropy: false, ..Settings::new(n, r, w) };
        Cluster { nodes: enough_nodes(&settings), settings, policy: Policy::default() }
    }
}

impl fmt::Display for Configuration {
    /// Prints a name such as `322-strict-async`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Configuration { n, r, w, quorum, read_repair } = self;
        write!(f, "{n}{r}{w}-{quorum}-{read_repair}")
    }
}

impl FromStr for Configuration {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let bad = || {
            format!(
                "{text:?} is not a configuration; write NRW-QUORUM-REPAIR, as in 322-sloppy-async (strict or sloppy; \
                 off, async or blocking)"
            )
        };
        let [sizes, quorum, read_repair] = text.split('-').collect::<Vec<_>>()[..] else {
            return Err(bad());
        };
        let digit = |c: char| c.to_digit(10).and_then(|digit| u8::try_from(digit).ok());
        let sizes: Option<Vec<u8>> = sizes.chars().map(digit).collect();
        let Some([n, r, w]) = sizes.as_deref() else { return Err(bad()) };
        let (Ok(quorum), Ok(read_repair)) = (quorum.parse(), read_repair.parse()) else {
            return Err(bad());
        };
        let configuration = Configuration { n: *n, r: *r, w: *w, quorum, read_repair };
        configuration.cluster().check().map_err(|problem| problem.to_string())?;
        Ok(configuration)
    }
}
