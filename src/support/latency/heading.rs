//! Finds the separator, the heading and the column of delays in the first rows of a table.

use super::number::{is_number, unit};
use super::rows::{Row, rows};
use anyhow::{Result, bail};

/// Only this many rows at the start of the file are searched for the heading.
const FIRST_ROWS: usize = 200;

/// A heading that contains one of these words identifies the column of delays.
const NAMES: [&str; 5] = ["latency", "delay", "duration", "elapsed", "response time"];

/// Words that a table may contain in place of a failed measurement. A line with such a word is
/// data, not a heading.
const FAILURES: [&str; 7] = ["n/a", "na", "null", "none", "timeout", "error", "failed"];

/// The position and format of the column of delays in a table.
#[derive(Debug)]
pub(super) struct Layout<'a> {
    pub(super) separator: Option<char>,
    /// The cells of the heading row. Empty if the file has no heading.
    pub(super) heading: Vec<&'a str>,
    pub(super) column: usize,
    /// The column's default unit, for numbers that are written without a unit. The value is the
    /// unit's length in milliseconds, so 1000 means seconds. `None` if the file names no unit.
    pub(super) unit: Option<f64>,
    /// The line number of the heading, or of the row of units below it. The data starts after this
    /// line.
    pub(super) end: usize,
}

impl<'a> Layout<'a> {
    /// Finds the column of delays in `text`. Error messages are worded to be appended to the file
    /// name.
    pub(super) fn of(text: &'a str, name: Option<&str>) -> Result<Layout<'a>> {
        let separator = separator(text);
        let first: Vec<Row<'a>> = rows(text, separator).take(FIRST_ROWS).collect();
        if matches!(&first[..], [row] if is_named(row.cell(0), name) && !has_number(row)) {
            bail!(" has 0 delays, only a heading");
        }
        let heading = match separator {
            Some(_) => heading_of_table(&first, name),
            None => heading_of_list(&first),
        };
        let Some(heading) = heading else {
            if separator.is_some() {
                bail!(
                    " has several columns and no heading; keep the column of delays, or write a heading above it"
                );
            }
            if let Some(name) = name.filter(|_| !first.is_empty()) {
                bail!(" has no heading, so no column is named {name}; leave out \"#{name}\"");
            }
            return Ok(Layout { separator, heading: vec![], column: 0, unit: None, end: 0 });
        };
        let column = choose(&heading.cells, name)?;
        let mut above = first.iter().take_while(|row| row.line < heading.line);
        if let Some(row) = above.find(|row| is_sample(row, heading, column)) {
            bail!(
                ", line {}: a delay is written above the heading of line {}; move the heading to the top",
                row.line,
                heading.line
            );
        }
        let below = first.iter().find(|row| row.line > heading.line && !row.is_comment);
        let units = below.filter(|row| is_units(row, column));
        let unit = match unit_of(units.map_or("", |row| row.cell(column)))? {
            None => unit_of(heading.cell(column))?,
            unit => unit,
        };
        let end = units.unwrap_or(heading).line;
        Ok(Layout { separator, heading: heading.cells.clone(), column, unit, end })
    }

    /// Returns whether `row` repeats the table's heading. Only the cell in the column of delays is
    /// compared, because the YCSB benchmark writes the name of each section into the other cells.
    pub(super) fn is_heading(&self, row: &Row<'_>) -> bool {
        self.heading
            .get(self.column)
            .is_some_and(|it| !it.is_empty() && it.eq_ignore_ascii_case(row.cell(self.column)))
    }
}

fn has_number(row: &Row<'_>) -> bool {
    row.cells.iter().any(|cell| is_number(cell))
}

/// Detects the column separator: the first of `;`, tab and `,` that splits at least half of the
/// rows that contain numbers.
fn separator(text: &str) -> Option<char> {
    let first = |separator| rows(text, separator).filter(|row| !row.is_comment).take(FIRST_ROWS);
    let splits = |separator: &char| {
        let numeric: Vec<_> = first(Some(*separator)).filter(has_number).collect();
        let split = numeric.iter().filter(|row| row.cells.len() > 1).count();
        split > 0 && 2 * split >= numeric.len()
    };
    // Read a line such as `2,5` as one number with a decimal comma, unless the line above names two
    // columns.
    let lines: Vec<Row<'_>> = first(None).collect();
    let is_list = lines.iter().position(has_number).is_some_and(|place| {
        let above = place.checked_sub(1).and_then(|above| lines[above].cell(0).split_once(','));
        above.is_none_or(|(name, rest)| is_named(name, None) && unit(rest.trim()).is_some())
    });
    [';', '\t', ','].into_iter().filter(|it| *it != ',' || !is_list).find(splits)
}

/// Finds the heading row of a table with several columns. The best candidates are rows that have no
/// numbers and contain the name of the delay column. Of these, the row with the most filled cells
/// wins, because a title row has fewer.
fn heading_of_table<'r, 'a>(first: &'r [Row<'a>], name: Option<&str>) -> Option<&'r Row<'a>> {
    let start = first.iter().position(|row| !row.is_comment && has_number(row))?;
    let is_words = |row: &&Row<'_>| !row.is_comment && !has_number(row);
    let has_name = |row: &&Row<'_>| row.cells.iter().any(|cell| is_named(cell, name));
    let widest = |rows: &mut dyn Iterator<Item = &'r Row<'a>>| {
        // If several rows are equally wide, pick the nearest one above the first row of numbers. If
        // none is above it, pick the nearest one below.
        let is_above = |row: &Row<'_>| row.line < first[start].line;
        let nearness = |row: &Row<'_>| usize::MAX - row.line.abs_diff(first[start].line);
        rows.max_by_key(|row| (row.filled(), is_above(row), nearness(row)))
    };
    let is_as_wide = |row: &&Row<'_>| row.cells.len() == first[start].cells.len();
    widest(&mut first.iter().filter(is_words).filter(has_name))
        .or_else(|| widest(&mut first[..start].iter().filter(is_words)))
        .or_else(|| first[..start].last().filter(is_as_wide))
}

/// Finds the heading in a file with a single column. The heading is the last line of words above
/// the first number, or else a comment that mentions delays.
fn heading_of_list<'r, 'a>(first: &'r [Row<'a>]) -> Option<&'r Row<'a>> {
    let is_value = |cell: &str| {
        is_number(cell)
            || cell.parse::<f64>().is_ok()
            || cell.starts_with('#')
            || FAILURES.contains(&cell.to_lowercase().as_str())
            || (cell.contains(char::is_numeric) && !cell.contains(char::is_alphabetic))
    };
    let start = first.iter().position(|row| !row.is_comment && is_value(row.cell(0)))?;
    let above = || first[..start].iter().rev();
    let names_delays = |cell: &str| is_named(cell, None) && !cell.contains(char::is_numeric);
    above()
        .find(|row| !row.is_comment && !is_units(row, 0))
        .or_else(|| above().find(|row| !row.is_comment || names_delays(row.cell(0))))
}

/// Whether `row`, which is above the heading, looks like a data row. A row with just a label and
/// one value, such as `Samples,5`, is not data.
fn is_sample(row: &Row<'_>, heading: &Row<'_>, column: usize) -> bool {
    let is_detail = row.filled() == 2 && !is_number(row.cell(0));
    !row.is_comment && !is_detail && row.filled() >= heading.filled() && is_number(row.cell(column))
}

/// Whether a row gives the units of the columns, as in `,(ms),`.
fn is_units(row: &Row<'_>, column: usize) -> bool {
    let name = row.cell(column).trim_matches(['(', ')', '[', ']']).to_lowercase();
    let is_blank = |cell: &&str| cell.trim_matches('-').is_empty();
    !has_number(row) && (unit(&name).is_some() || row.cells.iter().all(is_blank))
}

/// Whether `heading` equals `name`, ignoring case. If `name` is `None`, whether `heading` contains
/// one of the usual `NAMES`.
fn is_named(heading: &str, name: Option<&str>) -> bool {
    let heading = heading.to_lowercase();
    match name {
        Some(name) => heading == name.to_lowercase(),
        None => NAMES.iter().any(|usual| heading.replace('_', " ").contains(usual)),
    }
}

/// Returns the index of the column called `name`. Without `name`, picks the only column, or the
/// only column that has a usual name for delays.
fn choose(heading: &[&str], name: Option<&str>) -> Result<usize> {
    let fits = |at: &usize| is_named(heading[*at], name) || (name.is_none() && heading.len() == 1);
    // If two headings match, ignore one that mentions latency only in a title before a colon. For
    // example, YCSB's `READ latency raw data: op` heads the column of operations, not of delays.
    let is_title =
        |at: usize| [": op", ": kind"].iter().any(|it| heading[at].to_lowercase().ends_with(it));
    match (0..heading.len()).filter(fits).collect::<Vec<_>>()[..] {
        [column] => Ok(column),
        [title, column] if is_title(title) => Ok(column),
        [column, title] if is_title(title) => Ok(column),
        _ => bail!(
            " has the columns {}; name the one with delays, as in \"FILE#{}\"",
            heading.join(", "),
            heading.iter().find(|it| is_named(it, None)).unwrap_or(&heading[0])
        ),
    }
}

/// Splits a heading such as `latency_us` or `p99LatencyMs` into lower-case words.
pub(super) fn words(heading: &str) -> Vec<String> {
    let (mut spaced, mut last) = (String::new(), ' ');
    for char in heading.replace("Sec", "sec").chars() {
        if char.is_uppercase() && char != 'S' && (last.is_lowercase() || last.is_numeric()) {
            spaced.push(' ');
        }
        spaced.extend(char.to_lowercase());
        last = char;
    }
    let spaced = NAMES.iter().chain(&["time"]).fold(spaced, |text, name| {
        if text.contains(&format!("{name}s")) && !text.contains(&format!("{name}sec")) {
            // Do not split a plural such as `delays`: the `s` would be read as the unit seconds.
            text
        } else {
            text.replace(name, &format!(" {name} "))
        }
    });
    spaced
        .split(|c: char| !c.is_alphanumeric())
        .filter(|it| !it.is_empty())
        .map(Into::into)
        .collect()
}

/// Returns the unit that a heading names, as its length in milliseconds. Examples are
/// `latency (s)`, `delay_us_read` and `latencyMicros`. Fails if the unit is ambiguous or
/// unsupported.
fn unit_of(heading: &str) -> Result<Option<f64>> {
    const OTHERS: [&str; 6] = ["minutes", "mins", "hours", "ticks", "cycles", "ps"];
    let words = words(&heading.replace("'s", ""));
    let mut units: Vec<f64> = words.iter().filter_map(|word| unit(word)).collect();
    units.dedup();
    let is_other =
        heading.ends_with("(min)") || words.iter().any(|word| OTHERS.contains(&word.as_str()));
    if units.len() > 1 || (units.is_empty() && is_other) {
        bail!(
            ": the unit of {heading:?} is unclear; use one of ns, us, ms and s, as in \"latency (us)\""
        );
    }
    Ok(units.pop())
}
