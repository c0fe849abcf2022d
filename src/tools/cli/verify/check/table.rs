//! `--table`: prints every verdict, with a row for each scenario and a column for each property.

use crate::report::Sheet;
use crate::report::suite::{Checked, cell};
use comfy_table::{CellAlignment, Table, presets};
use dynamo_models::scenario::Property;
use std::iter::once;
use unicode_width::UnicodeWidthStr as _;

const ABOUT: &str = "holds: in every run within the bounds. A number: refuted, after this many actions. \
    -: not asked.\n?: inconclusive, a limit came first. !: not as expected. holds/2: with up to 2 delays.\n\
    holds*: empty, or refuted with other owners or clocks. holds~: not tried with all owners.";

/// A column: the lines of its heading, and one cell for each row.
struct Column {
    heading: Vec<String>,
    cells: Vec<String>,
}

/// Formats one table of verdicts for each scenario folder. A table that is too wide is split.
pub(super) fn text(reports: &[Checked]) -> String {
    let folder = |checked: &Checked| checked.0.folder().map(str::to_owned);
    let by_folder = reports.chunk_by(|one, next| folder(one) == folder(next));
    let tables = by_folder.map(|reports| {
        let folder = folder(&reports[0]).unwrap_or_default();
        format!("{}\n{}\n", folder.to_uppercase(), tables(reports).join("\n\n"))
    });
    once(format!("{ABOUT}\n")).chain(tables).collect::<Vec<_>>().join("\n") + "\n"
}

fn tables(reports: &[Checked]) -> Vec<String> {
    let column = |heading: &str, cell: &dyn Fn(&Checked) -> String| Column {
        heading: Sheet::stacked(heading).lines().map(String::from).collect(),
        cells: reports.iter().map(cell).collect(),
    };
    let names = column("scenario", &|(named, _)| named.name.clone());
    let counts = [
        column("states", &|(_, report)| report.unique().to_string()),
        column("seconds", &|(_, report)| format!("{:.1}", report.elapsed().as_secs_f64())),
    ];
    let verdicts = Property::ALL
        .iter()
        .map(|&property| column(property.name(), &|(_, report)| cell(report, property)));
    let asked = verdicts.filter(|column| column.cells.iter().any(|cell| cell != "-"));
    let mut parts: Vec<Vec<Column>> = vec![Vec::new()];
    let mut width = names.width();
    for column in counts.into_iter().chain(asked) {
        if width + column.width() > crate::terminal::width().into() {
            parts.push(Vec::new());
            width = names.width();
        }
        width += column.width();
        parts.last_mut().expect("there is a first").push(column);
    }
    parts.iter().map(|columns| table(&names, columns)).collect()
}

/// Formats a table of `columns`, with one row for each scenario in `names`. Omits a row if all its
/// cells are `-`.
fn table(names: &Column, columns: &[Column]) -> String {
    let columns: Vec<&Column> = once(names).chain(columns).collect();
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(columns.iter().map(|column| column.heading.join("\n")));
    for row in 0..names.cells.len() {
        let cells: Vec<&String> = columns.iter().map(|column| &column.cells[row]).collect();
        if cells[1..].iter().any(|cell| *cell != "-") {
            table.add_row(cells);
        }
    }
    for (index, column) in table.column_iter_mut().enumerate() {
        column.set_padding((0, 1));
        if index > 0 {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table.trim_fmt()
}

impl Column {
    /// The width, including the space after the column.
    fn width(&self) -> usize {
        let texts = self.heading.iter().chain(&self.cells);
        texts.map(|text| text.width()).max().unwrap_or(0) + 1
    }
}
