//! Computes the numbers that the report quotes in the text beside each figure. `figures.toml`
//! refers to these numbers by name.

use super::Tables;
use super::measurement::{Cell, Measurement};
use anyhow::Result;

type Facts = Vec<(&'static str, String)>;

/// Returns the numbers that the report quotes beside one figure, each with its name. `measurement`
/// has that figure's table, and `earlier` has the tables of the preceding figures.
pub(super) fn facts(measurement: &mut Measurement, earlier: &Tables) -> Result<Facts> {
    let name = measurement.figure.name.as_str();
    if let "simulator-1" | "simulator-2" = name {
        return races(measurement, earlier);
    }
    let cells = &measurement.cells;
    let at = |row: usize, column: usize| cells[row][column].number.unwrap_or(f64::NAN);
    // Returns by how many per cent `a` exceeds `b`.
    let more = |a: f64, b: f64| 100.0 * (a / b - 1.0);
    Ok(match name {
        "simulator-3" => vec![
            ("gets-3", format!("{:+.0}", more(at(1, 2), at(0, 2)))),
            ("puts-3", format!("{:+.0}", more(at(1, 4), at(0, 4)))),
            ("gets-1", format!("{:+.0}", more(at(3, 2), at(2, 2)))),
            ("puts-1", format!("{:+.0}", more(at(3, 4), at(2, 4)))),
        ],
        "simulator-6" => {
            // Returns the smallest number of up-to-date copies that any get found in this table
            // row. Rows 3 and 7 are skipped below, because they hold published values and not our
            // measurements.
            let fewest = |row: usize| (0..=5).find(|copies| at(row, copies + 2) > 0.0).unwrap_or(0);
            let [two, four] = [0..3, 4..7].map(|rows| rows.map(fewest));
            let below = two.clone().filter(|fewest| *fewest < 2).count()
                + four.clone().filter(|fewest| *fewest < 4).count();
            vec![
                ("below", below.to_string()),
                ("least-2", two.min().unwrap_or(0).to_string()),
                ("least-4", four.min().unwrap_or(0).to_string()),
            ]
        }
        "report-4" | "report-5" => vec![
            ("clients-5", format!("{:+.1}", more(at(4, 2), at(4, 1)))),
            ("clients-10", format!("{:+.1}", more(at(4, 4), at(4, 3)))),
            ("servers-1", format!("{:+.1}", more(at(4, 3), at(4, 1)))),
            ("servers-5", format!("{:+.1}", more(at(4, 4), at(4, 2)))),
        ],
        "report-6" => vec![("ratio", format!("{:.2}", at(4, 3) / at(4, 1)))],
        "report-quorums" => vec![
            ("sides", format!("{:.0}", more(at(1, 3), at(3, 3)).abs())),
            ("to-2", format!("{:.0}", more(at(2, 3), at(0, 3)))),
            ("to-3", format!("{:.0}", more(at(4, 3), at(2, 3)))),
        ],
        "dynamo-8" => {
            let far = |column| format!("{:.3}", apart(cells, column).fold(0.0, f64::max));
            let text = |row: usize, column: usize| cells[row][column].text.clone();
            vec![
                ("far-1", far(1)),
                ("far-2", far(3)),
                ("far-3", far(5)),
                ("rings", measurement.lab.scaled(50).to_string()),
                ("last", text(9, 0)),
                ("last-1", text(9, 1)),
                ("sixteenth", text(5, 0)),
                ("sixteenth-3", text(5, 5)),
            ]
        }
        "dynamo-table-2" => vec![
            ("gets", format!("{:.2}", at(0, 3) - at(1, 3))),
            ("puts", format!("{:.2}", at(0, 7) - at(1, 7))),
        ],
        "pbs-table-4" => published(cells),
        _ => Vec::new(),
    })
}

/// Returns, for each row, the absolute difference between `column` and the column after it.
fn apart(cells: &[Vec<Cell>], column: usize) -> impl Iterator<Item = f64> {
    cells.iter().filter_map(move |row| Some((row[column].number? - row[column + 1].number?).abs()))
}

/// Compares our results with Table 4 of the paper on probabilistically bounded staleness (PBS).
/// Returns how far the paper's values are below ours, in per cent.
fn published(cells: &[Vec<Cell>]) -> Facts {
    let below = |column: usize| {
        let both =
            cells.iter().filter_map(move |row| row[column].number.zip(row[column + 2].number));
        let both = both.filter(|(ours, paper)| *ours > 0.0 && *paper > 0.0);
        both.map(|(ours, paper)| 100.0 * (1.0 - paper / ours))
    };
    let latency = below(3).chain(below(6)).map(f64::abs).fold(0.0, f64::max);
    let (least, most) =
        (below(9).fold(f64::INFINITY, f64::min), below(9).fold(f64::NEG_INFINITY, f64::max));
    vec![
        ("latency", format!("{latency:.0}")),
        ("least", format!("{least:.0}")),
        ("most", format!("{most:.0}")),
    ]
}

/// Returns the numbers that our report quotes when it reproduces Figures 1 and 2 of the earlier
/// report "Dynamo Simulator".
fn races(measurement: &mut Measurement, earlier: &Tables) -> Result<Facts> {
    let [gets, stale] = [measurement.total("gets", 7)?, measurement.total("stale", 7)?];
    let cells = &measurement.cells;
    let pairs = |a: usize, b: usize| cells.iter().map(move |row| (row[a].number, row[b].number));
    let distance = [1, 3, 5, 7].into_iter().flat_map(|column| apart(cells, column));
    let mut facts = vec![
        ("stale", stale.to_string()),
        ("gets", gets.to_string()),
        ("above", pairs(5, 3).filter(|(reads, writes)| reads > writes).count().to_string()),
        ("distance", format!("{:.2}", distance.fold(0.0, f64::max))),
        ("each", format!("{:.0}", gets / cells.len() as f64)),
    ];
    if let Some(normal) = earlier.get("simulator-1") {
        let rows = cells.iter().zip(normal);
        let pairs = rows.flat_map(|(uniform, normal)| {
            [1, 3, 5].map(|at| (uniform[at].number, normal[at].number))
        });
        facts.push((
            "higher",
            pairs.filter(|(uniform, normal)| uniform >= normal).count().to_string(),
        ));
    }
    Ok(facts)
}
