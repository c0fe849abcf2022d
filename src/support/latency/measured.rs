//! Reads measured delays from files that programs and spreadsheets save: one value per line, or one
//! column of a table.

use super::aggregates;
use super::heading::Layout;
use super::number::{Number, Separators, symbol, unit};
use super::rows::rows;
use anyhow::{Context as _, Result, anyhow, ensure};
use std::collections::BTreeSet;
use std::path::Path;

/// The largest file of measured delays.
const MAX_BYTES: u64 = 256 << 20;

/// Words that mark a summary row, such as a total. The list is separated by spaces.
const SUMMARIES: &str = "total totals subtotal sum summe gesamt overall average avg mean median min minimum max \
                         maximum count stdev stddev p50 p75 p90 p95 p99 p99.9 p999";

/// Reads the delays in a file, in milliseconds. A path of the form `FILE#COLUMN` selects a column
/// of a table. Also returns a description of what was read, for the user.
///
/// # Errors
/// The file has no delays, or it is unclear which column has them or what a number means.
pub(super) fn read(path: &Path) -> Result<(Vec<f64>, String)> {
    let name = path.to_string_lossy();
    let (file, column) = match name.rsplit_once('#') {
        Some((file, column)) if !path.exists() => (Path::new(file), Some(column)),
        _ => (path, None),
    };
    described(&dynamo_text_files::read(file, MAX_BYTES)?, column)
        .map_err(|error| anyhow!("{}{error}", file.display()))
}

/// A cell of the column of delays.
struct Sample<'a> {
    line: usize,
    cell: &'a str,
    number: Option<Number>,
    /// The word that may mark this cell's row as a summary, such as `total` (see [`SUMMARIES`]).
    label: Option<&'static str>,
    /// Whether this cell's row has fewer filled cells than the previous ordinary row (one without a
    /// word such as `total`). Summary rows are often that sparse.
    is_sparse: bool,
}

/// Parses the delays in `text`. Error messages are worded to be appended to the file name.
fn described(text: &str, column: Option<&str>) -> Result<(Vec<f64>, String)> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let layout = Layout::of(&text, column)?;
    aggregates::refuse(&text, &layout, column.is_some())?;
    let (mut samples, sections, comments) = samples(&text, &layout)?;
    let rows = samples.len();
    drop_summaries(&mut samples);
    ensure!(!samples.is_empty(), " has 0 delays");
    let mut separators = Separators::default();
    for sample in &samples {
        sample.number.into_iter().for_each(|number| separators.learn(sample.cell, number));
    }
    let delays = samples.iter().map(|sample| delay(sample, &separators)).collect::<Result<_>>()?;
    let mut about = description(&samples, &layout);
    if sections.len() > 1 {
        about += &format!("; sections: {}", Vec::from_iter(sections).join(", "));
    }
    if rows > samples.len() {
        about += &format!("; summary rows left out: {}", rows - samples.len());
    }
    if comments > 0 {
        about += &format!("; comments left out: {comments}");
    }
    Ok((delays, about))
}

/// Describes for the user how many samples were read, from which column, and in which unit.
fn description(samples: &[Sample<'_>], layout: &Layout<'_>) -> String {
    let place = match layout.heading.get(layout.column) {
        Some(name) => format!("the column {name:?}"),
        None if samples.iter().any(|it| it.cell.contains(',')) => {
            "a list with decimal commas (if these are two columns, add a heading)".into()
        }
        None => "a list".into(),
    };
    let has_unit = |it: &Sample<'_>| it.cell.ends_with(char::is_alphabetic);
    let unit = match layout.unit {
        _ if column_of_units(layout).is_some() || samples.iter().all(has_unit) => {
            "the unit of each row"
        }
        Some(unit) => symbol(unit),
        None => "ms (assumed)",
    };
    let plural = if samples.len() == 1 { "" } else { "s" };
    format!("{} sample{plural} from {place}, in {unit}", samples.len())
}

fn column_of_units(layout: &Layout<'_>) -> Option<usize> {
    let is_units = |name: &&str| matches!(name.to_lowercase().as_str(), "unit" | "units");
    layout.heading.iter().position(is_units).filter(|_| layout.unit.is_none())
}

fn delay(&Sample { line, cell, number, .. }: &Sample<'_>, separators: &Separators) -> Result<f64> {
    let number = number.with_context(|| {
        format!(", line {line}: {cell:?} is not a delay; use milliseconds, 0 or more, or a unit as in 2.5s")
    })?;
    separators.resolve(cell, number).with_context(|| {
        let digits = cell.trim_end_matches(char::is_alphabetic).trim();
        let (whole, fraction) = digits.split_once([',', '.']).unwrap_or((digits, ""));
        let small = format!("{whole}.{fraction}");
        let small = small.trim_end_matches('0').trim_end_matches('.');
        format!(
            ", line {line}: {cell:?} is ambiguous, it may be {small} or {whole}{fraction}; write all delays with a \
             decimal point and no mark between thousands"
        )
    })
}

/// Parses the rows of a table of measured delays. Returns the cells of the delay column, the names
/// of the table's sections, and the number of comment lines below the heading. Comment lines and
/// repeated headings give no cells.
fn samples<'a>(
    text: &'a str,
    layout: &Layout<'a>,
) -> Result<(Vec<Sample<'a>>, BTreeSet<&'a str>, usize)> {
    /// The label for the `CLEANUP` section of the YCSB benchmark. That section is skipped, because
    /// it reports the time to close each client, not the latency of requests.
    const CLEANUP: &str = "CLEANUP (left out)";
    let name = |title: &'a str| match title.split_once(' ') {
        Some(("CLEANUP", _)) => CLEANUP,
        words => words.map_or(title, |(first, _)| first),
    };
    let mut section = name(layout.heading.first().unwrap_or(&""));
    let (mut samples, mut sections, mut filled) = (Vec::new(), BTreeSet::from([section]), 0);
    let (units, mut comments) = (column_of_units(layout), 0);
    for row in rows(text, layout.separator).filter(|row| row.line > layout.end) {
        // A row such as `#cart,900` starts like a comment. It is data, because it has a number in
        // the column of delays.
        let has_delay = layout.column > 0
            && row.cells.len() == layout.heading.len()
            && Number::of(row.cell(layout.column), 1.0).is_some();
        if row.is_comment && !has_delay {
            comments += 1;
            continue;
        }
        if layout.is_heading(&row) {
            section = name(row.cell(0));
            sections.insert(section);
            continue;
        }
        if section == CLEANUP {
            continue;
        }
        let (line, cell) = (row.line, row.cell(layout.column));
        ensure!(
            row.cells.len() <= layout.heading.len().max(1),
            ", line {line}: there are more cells than headings; put quotes around a cell with a comma"
        );
        let label = row.cells.iter().find_map(|cell| label(cell));
        let usual = match units
            .map(|column| row.cell(column))
            .filter(|it| !it.is_empty() || label.is_none())
        {
            Some(name) => unit(&name.to_lowercase()).with_context(|| {
                format!(", line {line}: {name:?} is not a unit; use ns, us, ms or s")
            })?,
            None => layout.unit.unwrap_or(1.0),
        };
        let (number, is_sparse) = (Number::of(cell, usual), row.filled() < filled);
        if label.is_none() {
            filled = row.filled();
        }
        samples.push(Sample { line, cell, number, label, is_sparse });
    }
    Ok((samples, sections, comments))
}

/// Returns the summary word in a cell such as `Total`, `Grand total:` or `Mean: 2.5`. A host name
/// such as `max-1` does not match.
fn label(cell: &str) -> Option<&'static str> {
    if !cell.starts_with(char::is_alphabetic) {
        return None;
    }
    let mut words = cell.split([' ', ':', '=']).take(2);
    words.find_map(|word| SUMMARIES.split(' ').find(|label| label.eq_ignore_ascii_case(word)))
}

/// Drops totals and other summary rows from `samples`. A word such as `count` in a row is not
/// enough to drop the row, because it may be the name of a measured request.
fn drop_summaries(samples: &mut Vec<Sample<'_>>) {
    let body = samples.iter().rposition(|sample| sample.label.is_none()).map_or(0, |last| last + 1);
    let (mut names, mut place) = (BTreeSet::new(), 0);
    // `total` sums all samples so far. `subtotal` sums the samples since the last summary row.
    let (mut total, mut subtotal, mut count) = (0.0, 0.0, 0);
    let (mut least, mut most) = (f64::INFINITY, 0.0_f64);
    samples.retain(|sample| {
        place += 1;
        let value = sample.number.and_then(|it| it.with_point.or(it.with_comma));
        let equals = |sum: f64| value.is_some_and(|value| (value - sum).abs() <= sum * 1e-3);
        let is_sum = count > 1 && (equals(total) || equals(subtotal));
        let is_summary = match sample.label {
            Some(label) if names.contains(label) => false,
            Some(_) if sample.is_sparse || value.is_none() => true,
            Some("min" | "minimum") => count > 1 && equals(least),
            Some("max" | "maximum") => count > 1 && equals(most),
            Some("count") => count > 1 && equals(f64::from(count)),
            Some(_) => is_sum || (body > 0 && place > body),
            None => sample.is_sparse && is_sum,
        };
        if is_summary {
            subtotal = 0.0;
        } else {
            names.extend(sample.label);
            let value = value.unwrap_or_default();
            (total, subtotal, count) = (total + value, subtotal + value, count + 1);
            (least, most) = (least.min(value), most.max(value));
        }
        !is_summary
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, column: Option<&str>) -> Result<Vec<f64>> {
        Ok(described(text, column)?.0)
    }

    #[test]
    fn tables_and_units_are_read() {
        for (text, column, expected) in [
            ("2.5\n\n3.1\n", None, [2.5, 3.1]),
            ("2.5\r3.1\r", None, [2.5, 3.1]),
            ("2,5\n3,1\n", None, [2.5, 3.1]),
            ("latency (s)\n0.5\n1\n", None, [500.0, 1000.0]),
            ("Latency, s\n0,5\n1,5\n", None, [500.0, 1500.0]),
            ("# latency in seconds\n0.5\n1\n", None, [500.0, 1000.0]),
            ("# one probe every 5 s\n0.5\n1\n", None, [0.5, 1.0]),
            ("Probe 7\n\nrtt\n(s)\n0.5\n1\nTotal: 1.5\n", None, [500.0, 1000.0]),
            ("250 us\n3ms\n", None, [0.25, 3.0]),
            ("start,Latency,code\n17,2.5,200\n18,3.1,200\n", None, [2.5, 3.1]),
            ("# start,latency\n17,2.5\n18,3.1\n", None, [2.5, 3.1]),
            ("#,latency\n#1,2.5\n#2,3.1\n", None, [2.5, 3.1]),
            ("a;b\n1;2,5\n2;3,1\n", Some("b"), [2.5, 3.1]),
            ("a,delay\n,s\nx,2\ny,3\n", None, [2000.0, 3000.0]),
            ("a,delay\n\"x,\n\"\"y\"\"\",2\n5\" disk,3\n", None, [2.0, 3.0]),
            ("a,\"Latency (seconds)\"\n1,\"2,5\"\n2,3\n", None, [2500.0, 3000.0]),
        ] {
            assert_eq!(parse(text, column).expect(text), expected, "{text}");
        }
    }

    #[test]
    fn rows_around_the_samples_are_left_out() {
        let heading = "node,latency,zone\n";
        for (above, between, below) in [
            ("# Saved on Monday, \"early\n// by a probe; twice\n", "# a pause\n", "# the end"),
            ("Latency of March,,\n,,\n", ",,\n", ",,\n,,\n"),
            ("Latency of March\nSamples,3\n\n", "\n", ""),
            ("```csv\nsep=,\nWhere,What,\n", heading, "```\n"),
            ("", "", "Total,13,\n"),
            ("", "", ",13,\n"),
            ("", "", "Min,2,all\nCount,3,all\np99,6.9,all\n"),
            ("", "Subtotal,6,east\n", "Grand total:,13,all\nMean,4.3,all\nMax,7,all\n"),
        ] {
            let text = format!("{above}{heading}a,2,east\nb,4,east\n{between}c,7,west\n{below}");
            for text in [text.replace(',', ";"), text.replace(',', "\t"), text] {
                for column in [None, Some("Latency")] {
                    assert_eq!(parse(&text, column).expect(&text), [2.0, 4.0, 7.0], "{text}");
                }
            }
        }
    }

    #[test]
    fn samples_that_resemble_summaries_are_kept() {
        for text in [
            "1\n2\n3\n",
            "host,delay\na,1\nb,2\nmax-1,3\n",
            "user,delay\nAda,1\nBo,2\nMax,3\n",
            "request,delay\nget,1\nput,2\ncount,3\n",
            "request,delay\ncount,1\nget,2\ncount,3\n",
            "request,delay\nsum,1\nsum,2\nsum,3\n",
        ] {
            assert_eq!(parse(text, None).expect(text), [1.0, 2.0, 3.0], "{text}");
        }
    }

    #[test]
    fn the_other_numbers_of_the_column_decide_what_a_mark_means() {
        for (text, expected) in [
            ("1.250\n3\n", [1.25, 3.0]),
            ("1,250\n0,500\n", [1.25, 0.5]),
            ("1,250\n2,000.5\n", [1250.0, 2000.5]),
            ("1.250,5\n1\u{a0}250,5\n", [1250.5, 1250.5]),
        ] {
            assert_eq!(parse(text, None).expect(text), expected, "{text}");
        }
    }

    #[test]
    fn unclear_files_are_refused_with_the_cause() {
        for (text, problem) in [
            ("a,b\n1,2\n", " has the columns a, b; name the one with delays"),
            ("Report,\na,b\n1,2\n", " has the columns a, b; name the one with delays"),
            ("1;2\n3;4\n", " has several columns and no heading"),
            ("a,delay\n1,2,5\n2,3\n", ", line 2: there are more cells than headings"),
            (
                "1,2,3\na,delay,b\n4,5,6\n",
                ", line 1: a delay is written above the heading of line 2",
            ),
            ("7\n3,750\n", ", line 2: \"3,750\" is ambiguous, it may be 3.75 or 3750;"),
            ("delay\n3,000 ms\n2.5\n", ", line 2: \"3,000 ms\" is ambiguous, it may be 3 or 3000;"),
            ("a,delay\nx,\"3,750\"\n", ", line 2: \"3,750\" is ambiguous"),
            ("2,5\n3.750\n", ", line 2: \"3.750\" is ambiguous"),
            ("2\n3\n1,23.5\n", ", line 3: \"1,23.5\" is not a delay"),
            ("id,ms\n1,5\n2,7\n", " has the columns id, ms;"),
            ("a,delay\nx,n/a\ny,2\n", ", line 2: \"n/a\" is not a delay"),
            ("1\n#N/A\n", ", line 2: \"#N/A\" is not a delay"),
            ("timeout\n2\n", ", line 1: \"timeout\" is not a delay"),
            ("2.5\n-1\n", ", line 2: \"-1\" is not a delay"),
            ("# nothing yet\n", " has 0 delays"),
            ("a,delay\n", " has 0 delays"),
            ("", " has 0 delays"),
        ] {
            let error = parse(text, None).expect_err(text).to_string();
            assert!(error.starts_with(problem), "{error}");
        }
    }
}
