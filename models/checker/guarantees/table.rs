//! Precomputed search results (the *table of theorems*), read from `theorems.jsonl` with one row
//! per line. They are stored because computing the whole table takes minutes.
//! `models/tests/analyses/table.rs` recomputes the rows, and generates the tables in `reports/theorems.md`
//! from them.

use super::configuration::{Configuration, PROPERTIES};
use crate::scenario::{Cluster, Fault, FaultCounts, Property};
use serde::{Deserialize, Serialize};
use std::sync::LazyLock;

/// One row of precomputed search results: for one configuration, the faults that break each
/// property.
#[derive(Clone, Debug)]
pub struct Row {
    /// The configuration.
    pub configuration: Configuration,
    /// How many states were explored.
    pub states: u64,
    /// The row as it is stored.
    pub record: Record,
    /// For each of [`PROPERTIES`], the minimal sets of faults that break it.
    broken_by: Vec<Vec<FaultCounts>>,
}

/// A line of `theorems.jsonl`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Record {
    pub configuration: String,
    pub states: u64,
    pub seconds: f64,
    /// One cell for each of [`PROPERTIES`], in that order.
    pub cells: Vec<Cell>,
}

/// The faults that violate a property.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Cell {
    pub property: Property,
    /// One counterexample for each minimal set of faults; none if the property holds.
    pub broken_by: Vec<Violation>,
    /// True if `broken_by` lists only examples, so that other faults may also violate the property.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_example: bool,
}

/// The faults and the length of a counterexample.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Violation {
    pub faults: Vec<Fault>,
    pub steps: usize,
}

static ROWS: LazyLock<Vec<Row>> = LazyLock::new(|| {
    let parse = |(line, number)| {
        Row::parse(line).unwrap_or_else(|error| panic!("theorems.jsonl:{number}: {error}"))
    };
    include_str!("theorems.jsonl").lines().zip(1..).map(parse).collect()
});

/// All rows.
pub fn rows() -> &'static [Row] {
    &ROWS
}

/// The row of a configuration, if there is one.
pub fn row(configuration: &Configuration) -> Option<&'static Row> {
    ROWS.iter().find(|row| row.configuration == *configuration)
}

/// Returns the precomputed row for the cluster's settings, if the table has one.
pub(super) fn of(cluster: &Cluster) -> Option<&'static Row> {
    row(&Configuration {
        n: cluster.n,
        r: cluster.r,
        w: cluster.w,
        quorum: cluster.quorum,
        read_repair: cluster.read_repair,
    })
}

impl Row {
    /// Returns the minimal sets of faults that break `property`. The list is empty if the property
    /// holds, and may be incomplete if `is_example` is true for the property. Returns `None` if the
    /// table has no column for the property.
    pub fn broken_by(&self, property: Property) -> Option<&[FaultCounts]> {
        Some(&self.broken_by[column(property)?])
    }

    /// Whether the row lists only examples for `property`, so that other faults may break it too.
    pub fn is_example(&self, property: Property) -> bool {
        column(property).is_some_and(|column| self.record.cells[column].is_example)
    }

    /// Reads a line of `theorems.jsonl`.
    pub fn parse(line: &str) -> Result<Row, String> {
        let record: Record = serde_json::from_str(line).map_err(|error| error.to_string())?;
        if !record.cells.iter().map(|cell| cell.property).eq(PROPERTIES) {
            return Err("the cells are not those of the table's properties, in their order".into());
        }
        let counts =
            |violation: &Violation| violation.faults.iter().map(|&fault| (fault, 1)).collect();
        let sets = |cell: &Cell| cell.broken_by.iter().map(counts).collect();
        Ok(Row {
            configuration: record.configuration.parse()?,
            states: record.states,
            broken_by: record.cells.iter().map(sets).collect(),
            record,
        })
    }
}

fn column(property: Property) -> Option<usize> {
    PROPERTIES.iter().position(|&known| known == property)
}
