//! Repeats the figures and tables of earlier papers and reports, and shows the published values
//! beside ours (`dynamo report seeds`). `figures.toml` defines the setup, plots and text of each.

mod chart;
mod facts;
mod measurement;

pub(crate) use measurement::Lab;

use crate::plot::balance::{self, PAPER_MEMBERS, PAPER_N, Study};
use crate::report::{Sheet, fill, write};
use anyhow::Context as _;
use chart::Chart;
use measurement::{Cell, Measurement};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

static BOOK: LazyLock<FiguresFile> =
    LazyLock::new(|| toml::from_str(include_str!("figures.toml")).expect("the file fits"));

/// The content of `figures.toml`. That file documents its format.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FiguresFile {
    title: String,
    about: String,
    texts: BTreeMap<String, String>,
    means: BTreeMap<String, String>,
    setups: BTreeMap<String, toml::Table>,
    charts: BTreeMap<String, Chart>,
    figures: Vec<Figure>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Figure {
    name: String,
    title: String,
    before: String,
    after: String,
    #[serde(default)]
    setups: Vec<String>,
    #[serde(default)]
    runs: u64,
    table: String,
    #[serde(default)]
    plots: Vec<Plot>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Plot {
    #[serde(default)]
    chart: String,
    caption: String,
    #[serde(default)]
    row: usize,
    #[serde(default = "forever")]
    until: f64,
}

fn forever() -> f64 {
    f64::INFINITY
}

/// The table cells of each figure measured so far, by the figure's name.
type Tables = BTreeMap<&'static str, Vec<Vec<Cell>>>;

/// A finished figure: its section of the Markdown page, and the SVG of each of its plots.
pub(crate) struct Drawn {
    name: &'static str,
    markdown: String,
    plots: Vec<String>,
}

/// Measures and draws all figures, in the order of `figures.toml`.
pub(crate) fn figures(lab: &Lab) -> anyhow::Result<Vec<Drawn>> {
    let mut tables = Tables::new();
    BOOK.figures.iter().map(|figure| draw(figure, lab, &mut tables)).collect()
}

/// Returns our results beside those in Table 4 of the paper on probabilistically bounded staleness
/// (PBS), for N=3.
pub(crate) fn pbs_table(lab: &Lab) -> anyhow::Result<Sheet> {
    let last = BOOK.figures.last().context("the last figure")?;
    Ok(Measurement::new(lab, last)?.sheet())
}

fn draw(figure: &'static Figure, lab: &Lab, tables: &mut Tables) -> anyhow::Result<Drawn> {
    let Figure { name, title, before, after, .. } = figure;
    let mut measurement = Measurement::new(lab, figure)?;
    let plots = match name.as_str() {
        "dynamo-8" => vec![efficiency(&mut measurement)?],
        _ => {
            figure.plots.iter().map(|plot| measurement.plot(plot)).collect::<anyhow::Result<_>>()?
        }
    };
    let images = figure.plots.iter().zip(1..);
    let images =
        images.map(|(plot, number)| format!("![{}](seeds/{name}-{number}.svg)\n\n", plot.caption));
    let (table, images) = (measurement.sheet().markdown(), images.collect::<String>());
    let [before, after] = [before, after].map(|text| paragraphs(&fill(text, BOOK.texts.clone())));
    let markdown = format!("\n## {title}\n\n{before}\n\n{table}\n\n{images}{after}\n");
    let markdown = fill(&markdown, facts::facts(&mut measurement, tables)?);
    tables.insert(name, measurement.cells);
    Ok(Drawn { name, markdown, plots })
}

/// Joins the lines of each paragraph of `text` into one line.
fn paragraphs(text: &str) -> String {
    let paragraphs = text.split("\n\n").map(|paragraph| paragraph.replace('\n', " "));
    paragraphs.collect::<Vec<_>>().join("\n\n")
}

/// Reproduces Figure 8 of the Dynamo paper, as `dynamo ring --balance` does. Fills the table of
/// `measurement`, and returns the plot as SVG.
fn efficiency(measurement: &mut Measurement) -> anyhow::Result<String> {
    let rings = measurement.lab.scaled(50) as u32;
    let study = Study { members: PAPER_MEMBERS, n: PAPER_N, partitions: 1024, rings, seed: 0 };
    let points = study.points(&|| {})?;
    let row = |point: &balance::Point| {
        let both = point.efficiency.into_iter().zip(point.paper.into_iter().flatten());
        let cells =
            both.flat_map(|(ours, paper)| [Cell::of(ours, Some(3)), Cell::of(paper, Some(2))]);
        [Cell::of(point.metadata.into(), Some(0))].into_iter().chain(cells).collect()
    };
    measurement.cells = points.iter().map(row).collect();
    balance::plot::svg(&study, &points)
}

/// Writes the figures into `folder`: the page `seeds.md`, and an SVG file for each plot. `made` is
/// a line for the page that says which command and git commit produced it.
pub(crate) fn put_down(figures: &[Drawn], folder: &Path, made: &str) -> anyhow::Result<()> {
    let images = folder.join("seeds");
    std::fs::create_dir_all(&images)
        .with_context(|| format!("cannot make {}", images.display()))?;
    let mut page = format!("# {}\n\n{made}\n\n{}\n", BOOK.title, paragraphs(&BOOK.about));
    for Drawn { name, markdown, plots } in figures {
        page += markdown;
        for (plot, number) in plots.iter().zip(1..) {
            write(&images, &format!("{name}-{number}.svg"), plot)?;
        }
    }
    write(folder, "seeds.md", &page)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::num::NonZeroUsize;

    /// Settings with few samples, for fast tests.
    fn lab() -> Lab<'static> {
        let threads = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
        Lab { samples: 50_000, ..Lab::new(threads, &|_| true) }
    }

    fn cells(name: &str) -> Vec<Vec<Cell>> {
        let figure = BOOK.figures.iter().find(|figure| figure.name == name).unwrap();
        Measurement::new(&lab(), figure).unwrap().cells
    }

    #[test]
    fn every_figure_has_a_plot_a_table_and_an_explanation() {
        let figures = figures(&Lab { samples: 10_000, ..lab() }).unwrap();
        let names: BTreeSet<&str> = figures.iter().map(|figure| figure.name).collect();
        assert_eq!(names.len(), figures.len(), "names are used twice");
        assert_eq!(names.len(), 19);
        for Drawn { name, markdown, plots } in &figures {
            assert!(!plots.is_empty() && markdown.contains("|-"), "{name}");
            assert_eq!(markdown.matches("](seeds/").count(), plots.len(), "{name}");
            assert!(!markdown.contains(['{', '}']), "a number is missing: {markdown}");
        }
        let folder = tempfile::tempdir().unwrap();
        put_down(&figures, folder.path(), "By a test.").unwrap();
        let read = |file: &str| std::fs::read_to_string(folder.path().join(file)).unwrap();
        let markdown = read("seeds.md");
        assert_eq!(markdown.matches("\n## ").count(), 19);
        assert!(read("seeds/simulator-1-1.svg").contains("<polyline"));
    }

    #[test]
    fn too_few_samples_are_an_error() {
        let error = figures(&Lab { samples: 1, ..lab() }).err().unwrap();
        assert!(format!("{error:#}").contains("too few samples"), "{error:#}");
    }

    /// Each key of the table `means` in `figures.toml` must occur in some figure's table. Without
    /// this test, a misspelled key would be ignored silently.
    #[test]
    fn every_meaning_is_used() {
        let mut words = BTreeSet::new();
        for figure in &BOOK.figures {
            let mut lines = figure.table.lines().map(|line| line.split('|').map(str::trim));
            let heads: Vec<&str> = lines.next().unwrap().collect();
            words.extend(heads.iter().map(|head| head.to_string()));
            for row in lines.skip(1) {
                words.extend(heads.iter().zip(row).map(|(head, cell)| format!("{head} {cell}")));
            }
        }
        let unused: Vec<&String> = BOOK.means.keys().filter(|key| !words.contains(*key)).collect();
        assert!(unused.is_empty(), "no table has these words: {unused:?}");
    }

    #[test]
    fn only_strict_quorums_are_never_stale() {
        let cells = cells("simulator-1");
        let all = |column: usize| cells.iter().map(move |row| row[column].number.unwrap());
        assert!(all(7).chain(all(8)).all(|share| share == 100.0));
        assert!(all(1).next().unwrap() < 60.0 && all(2).next().unwrap() < 60.0);
        for (ours, pbs) in all(1).zip(all(2)) {
            assert!((ours - pbs).abs() < 15.0, "{ours} {pbs}");
        }
    }

    #[test]
    fn a_get_of_all_copies_finds_at_least_w_new_ones() {
        let cells = cells("simulator-6");
        for (row, w) in [(0, 2), (4, 4)] {
            let tally: Vec<f64> = cells[row][2..].iter().map(|cell| cell.number.unwrap()).collect();
            let (below, rest) = tally.split_at(w);
            assert!(below.iter().all(|count| *count == 0.0), "W={w}: {tally:?}");
            // At least one get must find exactly W up-to-date copies. Otherwise this test could
            // pass just because all copies were always up to date.
            assert!(rest[0] > 0.0, "W={w}: {tally:?}");
        }
    }
}
