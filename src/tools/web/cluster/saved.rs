//! Writes the finished requests of a cluster as a file.

use super::Finished;
use crate::Refusal;
use serde::Serialize;

/// One finished request, as a row of the exported file. `node` and `value` are set only for
/// requests that the user made by hand, and not for those of the generated load.
#[derive(Clone, Default, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Row {
    pub(super) at_ms: f64,
    pub(super) took_ms: f64,
    pub(super) operation: &'static str,
    pub(super) key: String,
    pub(super) result: &'static str,
    pub(super) node: Option<usize>,
    /// The value of a put, or the values that a get has returned.
    pub(super) value: Option<String>,
}

impl From<Finished> for Row {
    fn from(Finished { at_ms, took_ms, key, is_get, result }: Finished) -> Row {
        let operation = if is_get { "get" } else { "put" };
        let (at_ms, took_ms) = (to_microseconds(at_ms), to_microseconds(took_ms));
        Row { at_ms, took_ms, operation, key: format!("k{key}"), result, ..Row::default() }
    }
}

pub(super) fn to_microseconds(ms: f64) -> f64 {
    (ms * 1e3).round() / 1e3
}

pub(super) fn json(rows: &[Row]) -> Result<String, Refusal> {
    Ok(serde_json::to_string(rows)? + "\n")
}

pub(super) fn csv(rows: Vec<Row>) -> Result<String, Refusal> {
    let mut bytes = Vec::new();
    let mut writer = csv::WriterBuilder::new().has_headers(false).from_writer(&mut bytes);
    writer.write_record(["at-ms", "took-ms", "operation", "key", "result", "node", "value"])?;
    for row in rows {
        writer.serialize(Row { key: as_text(row.key), value: row.value.map(as_text), ..row })?;
    }
    drop(writer);
    Ok(String::from_utf8(bytes)?)
}

/// Puts an apostrophe before a cell that a spreadsheet would take for a formula.
fn as_text(cell: String) -> String {
    if cell.trim_start().starts_with(['=', '+', '-', '@']) { format!("'{cell}") } else { cell }
}
