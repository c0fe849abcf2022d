//! Refuses tables whose rows are not single measurements: percentiles, histograms, and summaries of
//! time windows. Read as equally likely samples, they would give a wrong distribution.

use super::heading::{Layout, words};
use super::number::Number;
use super::rows::{Row, rows};
use anyhow::{Result, ensure};
use std::collections::BTreeSet;

/// The number of rows at the start of a table that are examined to decide what kind of table it is.
const FIRST_ROWS: usize = 1000;

const RANKS: &str = "percentile percentiles quantile quantiles pctl ile cdf";
const STATISTICS: &str = "mean avg average median med min minimum max maximum stdev stddev";
const BUCKETS: &str = "bucket buckets bin le upper";

/// Words that mark a column of counts, separated by spaces. Such a column says how many
/// measurements each row represents, as in a histogram.
const COUNTS: &str = "count counts cnt n frequency freq occurrences observations hits weight samples \
                      requests operations ops probability share fraction percent percentage pct";
/// Additional words that may appear in the heading of a column of counts, beside those of
/// [`COUNTS`], as in "total number of requests".
const FILLERS: &str = "num number of total cumulative cum bucket sample request op operation";

const REMEDY: &str = "give one measured delay per row, or weigh the values as in \
                      { mixture = [{ weight = 99, of = { constant = 1 } }, ...] }";

/// Returns an error if the table holds aggregated data instead of one measurement per row.
/// `is_named` is true if the user chose the column by name. Error messages are worded to be
/// appended to the file name.
pub(super) fn refuse(text: &str, layout: &Layout<'_>, is_named: bool) -> Result<()> {
    let Some(name) = layout.heading.get(layout.column) else { return Ok(()) };
    let is_data =
        |row: &Row<'_>| row.line > layout.end && !row.is_comment && !layout.is_heading(row);
    let rows = Vec::from_iter(rows(text, layout.separator).filter(is_data).take(FIRST_ROWS));
    let columns = layout.heading.join(", ");
    ensure!(
        !layout.heading.iter().any(|it| has(it, RANKS)) && !lists_statistics(&rows),
        " is a table of percentiles or other statistics (columns {columns}), not of samples; {REMEDY}"
    );
    if !is_named {
        let values = numbers(&rows, layout.column);
        let grows = values.len() > 2 && values.is_sorted() && values.first() < values.last();
        let has_statistics = layout.heading.iter().any(|it| is_statistic(it));
        let otherwise =
            "give one measured delay per row, and name its column as in \"FILE#COLUMN\"";
        ensure!(
            !is_statistic(name),
            " has the columns {columns}, and {name} summarises many delays; {otherwise}"
        );
        let is_clock =
            (has(name, "elapsed") && grows) || (has(name, "elapsed duration") && has_statistics);
        ensure!(
            !is_clock,
            " has the columns {columns}, and {name} looks like the benchmark's clock; {otherwise}"
        );
    }
    ensure!(
        !has(name, BUCKETS),
        " is a histogram (columns {columns}), not a table of samples; {REMEDY}"
    );
    for (column, other) in layout.heading.iter().enumerate() {
        ensure!(
            column == layout.column || !is_count(other, &numbers(&rows, column)),
            " looks like a histogram (columns {columns}); {REMEDY}; if {other} does not count delays, rename it"
        );
    }
    Ok(())
}

fn is_in(word: &str, list: &str) -> bool {
    list.split(' ').any(|it| it == word)
}

fn has(text: &str, list: &str) -> bool {
    words(text).iter().any(|word| is_in(word, list))
}

fn numbers(rows: &[Row<'_>], column: usize) -> Vec<f64> {
    let numbers =
        rows.iter().filter_map(|row| Number::of(row.cell(column).trim_end_matches('%'), 1.0));
    numbers.filter_map(|it| it.with_point.or(it.with_comma)).collect()
}

/// Whether `text` names a statistic, as `Mean`, `p99` and `95th` do.
fn is_statistic(text: &str) -> bool {
    let is_rank = |word: &String| {
        let digits = word.strip_prefix('p').or(word.strip_suffix("th"));
        digits.and_then(|it| it.parse::<u32>().ok()).is_some_and(|it| it >= 10)
    };
    has(text, STATISTICS) || words(text).iter().any(is_rank)
}

/// Whether most rows are labelled with a statistic, such as `Max` or `99%`.
fn lists_statistics<'a>(rows: &[Row<'a>]) -> bool {
    let label = |row: &Row<'a>| {
        // Treat a percentage as a percentile label only in the first cell, or in a table of two
        // columns. Elsewhere it may be a measurement, such as the CPU load.
        let is_share =
            |index, cell: &str| cell.ends_with('%') && (index == 0 || row.cells.len() == 2);
        let mut cells = row.cells.iter().copied().enumerate();
        cells.find(|(index, cell)| is_share(*index, cell) || is_statistic(cell))
    };
    let labels = Vec::from_iter(rows.iter().filter_map(label));
    2 * labels.len() > rows.len() && BTreeSet::from_iter(labels).len() > 1
}

/// Returns whether a column holds counts that give the rows different weights, as in a histogram. A
/// constant column does not, and neither does a column `n` that only numbers the rows.
fn is_count(heading: &str, values: &[f64]) -> bool {
    let is_only_count = words(heading).iter().all(|it| is_in(it, COUNTS) || is_in(it, FILLERS));
    let steps_by = |step| values.windows(2).all(|two| two[1] - two[0] == step);
    let is_index = matches!(heading, "n" | "N") && steps_by(1.0);
    (has(heading, COUNTS) || heading == "%") && is_only_count && !steps_by(0.0) && !is_index
}
