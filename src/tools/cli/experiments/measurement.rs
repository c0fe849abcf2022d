//! Computes the cells of a figure's table, and draws its plots.

use super::chart::{Mark, Series};
use super::{BOOK, Figure, Plot};
use crate::report::Sheet;
use crate::report::numbers::{interval, ms, share};
use anyhow::{Context as _, Result, bail, ensure};
use dynamo_latency::Latency;
use dynamo_simulator::pbs::{self, Histogram, Legs, Quorum, Study, wilson};
use dynamo_simulator::{
    Contact, Outcome, Probe, Refine, ScheduledFault, Seeds, Shard, Simulation, Target,
};
use std::collections::BTreeMap;
use std::num::NonZeroUsize;

/// The number of trials of each PBS (probabilistically bounded staleness) estimate in the published
/// report.
const SAMPLES: u64 = 1_000_000;

/// The settings for all measurements.
pub(crate) struct Lab<'a> {
    pub(crate) threads: NonZeroUsize,
    /// The number of trials for each staleness estimate (PBS). If it is below `SAMPLES`, all other
    /// experiments are scaled down in proportion.
    pub(crate) samples: u64,
    pub(crate) seed: u64,
    /// Called regularly with the name of the current figure. Returns false to stop.
    pub(crate) goes_on: &'a (dyn Fn(&str) -> bool + Sync),
}

impl<'a> Lab<'a> {
    /// Creates settings with the full number of samples, as used for the published report.
    pub(crate) fn new(
        threads: NonZeroUsize,
        goes_on: &'a (dyn Fn(&str) -> bool + Sync),
    ) -> Lab<'a> {
        Lab { threads, samples: SAMPLES, seed: 0, goes_on }
    }

    /// Scales the sample count `whole` by `self.samples / SAMPLES`. The result is between 1 and
    /// `whole`.
    pub(super) fn scaled(&self, whole: u64) -> u64 {
        (whole * self.samples / SAMPLES).min(whole).max(1)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Cell {
    pub(super) text: String,
    pub(super) number: Option<f64>,
}

impl Cell {
    fn read(text: &str) -> Cell {
        Cell { text: text.into(), number: text.parse().ok() }
    }

    /// Creates a table cell for `number`. With `decimals`, the cell's text is rounded to that many
    /// places, but its stored number stays exact. Without `decimals`, both are rounded to four
    /// significant digits.
    pub(super) fn of(number: f64, decimals: Option<usize>) -> Cell {
        match decimals {
            Some(decimals) => Cell { text: format!("{number:.decimals$}"), number: Some(number) },
            None => Cell::read(&ms(number)),
        }
    }
}

/// The table of one figure while it is being computed. Results are cached, so each setup is
/// simulated once even if several cells use it.
pub(super) struct Measurement<'a> {
    pub(super) lab: &'a Lab<'a>,
    pub(super) figure: &'static Figure,
    heads: Vec<&'static str>,
    questions: Vec<&'static str>,
    rows: Vec<Vec<&'static str>>,
    pub(super) cells: Vec<Vec<Cell>>,
    simulated: Vec<(Simulation, Outcome)>,
    raced: Vec<(Simulation, pbs::Outcome)>,
}

impl<'a> Measurement<'a> {
    pub(super) fn new(lab: &'a Lab<'a>, figure: &'static Figure) -> Result<Measurement<'a>> {
        let mut lines = figure.table.lines().map(|line| line.split('|').map(str::trim).collect());
        let heads: Vec<&str> = lines.next().context("a table has headings")?;
        let questions = lines.next().unwrap_or_default();
        let rows = lines.collect();
        let (cells, simulated, raced) = (Vec::new(), Vec::new(), Vec::new());
        let mut measurement =
            Measurement { lab, figure, heads, questions, rows, cells, simulated, raced };
        if measurement.rows.is_empty() && !figure.setups.is_empty() {
            measurement.rows = vec![Vec::new(); measurement.setup(&[], 0)?.load.probes_ms.len()];
        }
        measurement.cells =
            (0..measurement.rows.len()).map(|row| measurement.row(row)).collect::<Result<_>>()?;
        Ok(measurement)
    }

    fn row(&mut self, row: usize) -> Result<Vec<Cell>> {
        let columns = 0..self.heads.len();
        columns
            .map(|column| {
                let text = self.rows[row].get(column).copied().unwrap_or_default();
                let question = self.questions.get(column).copied().unwrap_or_default();
                match (text, question) {
                    ("", question) if !question.is_empty() => self.answer(row, column, question),
                    _ => Ok(Cell::read(text)),
                }
            })
            .collect()
    }

    /// Evaluates a cell's expression from `figures.toml`. For example, `mean get .1` is the
    /// statistic `mean` with the argument `get` (the latency of gets), shown with one decimal. The
    /// default argument is the last word of the row's first cell. If the row has no cells, the
    /// default is the row's index.
    fn answer(&mut self, row: usize, column: usize, question: &str) -> Result<Cell> {
        let texts = self.rows[row].clone();
        let (question, decimals) = match question.split_once(" .") {
            Some((question, decimals)) => (question, Some(decimals.parse()?)),
            None => (question, None),
        };
        let subject = texts.first().and_then(|text| text.rsplit(' ').next()).map(str::to_owned);
        let subject = subject.unwrap_or_else(|| row.to_string());
        let (what, of) = question.split_once(' ').unwrap_or((question, &subject));
        let setup = self.setup(&texts, column)?;
        if what == "interval" {
            return Ok(Cell::read(&interval(&self.latency(&setup, of)?.quantile(0.999))));
        }
        let number = self.number(&setup, what, of)?;
        Ok(match what {
            "share" => Cell::read(&share(number)),
            _ => Cell::of(number, decimals),
        })
    }

    /// Computes the statistic `what` with the settings of `column` alone. No row's settings are
    /// applied.
    pub(super) fn total(&mut self, what: &str, column: usize) -> Result<f64> {
        self.number(&self.setup(&[], column)?, what, "")
    }

    /// Runs `setup` and returns the statistic named `what`. `of` is the statistic's argument: the
    /// name of a latency (such as `get`), a number of copies, or an index into `probes_ms` (the
    /// delays between a put and its get).
    fn number(&mut self, setup: &Simulation, what: &str, of: &str) -> Result<f64> {
        let place = of.parse().unwrap_or(0);
        let requests = setup.load.requests.unwrap_or(0) / u64::from(setup.load.clients);
        Ok(match what {
            "after" => self.probe(setup, place)?.after_ms,
            "fresh" => {
                let probe = self.probe(setup, place)?;
                100.0 * wilson(probe.fresh, probe.gets.max(1)).p
            }
            "gets" => self.simulate(setup)?.probes.iter().map(|probe| probe.gets as f64).sum(),
            "stale" => {
                let stale = |probe: &Probe| (probe.gets - probe.fresh) as f64;
                self.simulate(setup)?.probes.iter().map(stale).sum()
            }
            // Out of 1,000 gets, how many found exactly `place` up-to-date copies.
            "copies" => {
                let tally = &self.simulate(setup)?.fresh_copies.0;
                let all = tally.iter().sum::<u64>().max(1) as f64;
                1000.0 * tally.get(place).copied().unwrap_or(0) as f64 / all
            }
            "served" => {
                let all = self.simulate(setup)?;
                let served = all.get_ms.count() + all.put_ms.count();
                100.0 * served as f64 / all.requests as f64
            }
            "consistent" => 100.0 * self.number(setup, "share", of)?,
            "share" => self.race(setup)?.consistent().nth(place).context("a time")?.1.p,
            // `total` is the time in seconds that one client needs for all its requests, sent one
            // after the other. `both` is the mean of the totals for gets and for puts.
            "total" if of == "both" => {
                (self.number(setup, what, "get")? + self.number(setup, what, "put")?) / 2.0
            }
            "total" => self.latency(setup, of)?.mean() * requests as f64 / 1000.0,
            "rate" => 1000.0 / self.latency(setup, of)?.mean(),
            "mean" => self.latency(setup, of)?.mean(),
            quantile => self.latency(setup, of)?.quantile(quantile.parse()?).ms,
        })
    }

    fn latency(&mut self, setup: &Simulation, of: &str) -> Result<&Histogram> {
        Ok(match of {
            "get" => &self.simulate(setup)?.get_ms,
            "put" => &self.simulate(setup)?.put_ms,
            "read" => &self.race(setup)?.read,
            "write" => &self.race(setup)?.write,
            "visibility" => &self.race(setup)?.visibility,
            _ => bail!("{}: there is no measurement of {of:?}", self.figure.name),
        })
    }

    /// Builds the simulator setup for one table cell. It starts with the figure's own settings. It
    /// then applies the settings of the cell's row (`texts`) and of its column.
    fn setup(&self, texts: &[&str], column: usize) -> Result<Simulation> {
        let means = &BOOK.means;
        let mut setup = toml::Table::new();
        let mut change = |changes: &toml::Table| {
            for (key, value) in changes {
                match (setup.get_mut(key), value) {
                    (Some(toml::Value::Table(section)), toml::Value::Table(changes)) => {
                        section.extend(changes.clone());
                    }
                    _ => _ = setup.insert(key.clone(), value.clone()),
                }
            }
        };
        self.figure.setups.iter().for_each(|name| change(&BOOK.setups[name]));
        for (head, text) in self.heads.iter().zip(texts).filter(|(_, text)| !text.is_empty()) {
            let meaning = means.get(&format!("{head} {text}")).or_else(|| means.get(*head));
            if let Some(meaning) = meaning {
                change(&meaning.replace("{}", text).parse()?);
            }
        }
        let asked = self.heads.iter().zip(&self.questions).take(column + 1);
        let asked = asked.filter(|(_, question)| !question.is_empty());
        if let Some(meaning) = asked.rev().find_map(|(head, _)| means.get(*head)) {
            change(&meaning.parse()?);
        }
        let number =
            |value: Option<toml::Value>| value.and_then(|value| value.as_integer()).unwrap_or(0);
        let (failing, down) = (number(setup.remove("failing")), number(setup.remove("down")));
        let mut setup: Simulation = setup.try_into().with_context(|| self.figure.name.clone())?;
        setup.title.clone_from(&self.figure.title);
        setup.faults.events = failures(&setup, failing as u32, down as u32);
        setup.load.requests = setup.load.requests.map(|each| each * u64::from(setup.load.clients));
        if !setup.load.probes_ms.is_empty() {
            setup.load.keys = self.lab.scaled(setup.load.keys.into()) as u32;
        }
        Ok(setup)
    }

    /// Simulates `setup` with the figure's number of seeds, starting at seed 0. The result is
    /// cached.
    fn simulate(&mut self, setup: &Simulation) -> Result<&Outcome> {
        let known = self.simulated.iter().position(|(known, _)| known == setup);
        let Lab { threads, goes_on, .. } = *self.lab;
        if known.is_none() {
            let runs = if setup.load.probes_ms.is_empty() {
                self.lab.scaled(self.figure.runs)
            } else {
                self.figure.runs
            };
            let seeds = Seeds { seed: 0, runs, shard: Shard::WHOLE };
            // With few samples, the report saves time mainly by simulating fewer seeds. Below a
            // tenth of the full number of samples, also shorten each simulation.
            let shorter = |whole: u64| self.lab.scaled(10 * whole).max(200).min(whole);
            let mut sample = setup.clone();
            if setup.load.probes_ms.is_empty() {
                sample.load.requests = setup.load.requests.map(shorter);
                sample.load.duration_ms = shorter(setup.load.duration_ms);
            }
            let (outcome, _, is_complete) =
                sample.sweep(seeds, Refine::Off, threads, &|_| goes_on(&setup.title))?;
            ensure!(is_complete, "interrupted");
            let mut violated =
                outcome.violations.keys().filter(|property| setup.must_hold(**property));
            if let Some(property) = violated.next() {
                bail!("{}: {property:?} is violated", setup.title);
            }
            self.simulated.push((setup.clone(), outcome));
        }
        Ok(&self.simulated[known.unwrap_or(self.simulated.len() - 1)].1)
    }

    /// Simulates `setup`, and returns the results of one staleness probe: the gets that start a
    /// fixed delay after a put. `index` is the index of that delay in `setup.load.probes_ms`.
    fn probe(&mut self, setup: &Simulation, index: usize) -> Result<Probe> {
        let probe = self.simulate(setup)?.probes.get(index).copied();
        probe.with_context(|| format!("{}: too few samples to try every delay", self.figure.name))
    }

    /// Estimates staleness with the PBS model, using the message delays and the quorum of `setup`.
    fn race(&mut self, setup: &Simulation) -> Result<&pbs::Outcome> {
        let known = self.raced.iter().position(|(known, _)| known == setup);
        if known.is_none() {
            let legs = match &setup.network.latency {
                Latency::Legs(name) => dynamo_latency::legs(name)?,
                each => {
                    let [w, a, r, s] = each.legs("".as_ref())?;
                    Legs::new(w, a, r, s, None)?
                }
            };
            let legs = match setup.load.contact {
                Contact::Owner => legs.with_local_coordinators(),
                _ => legs,
            };
            let [n, r, w] = [setup.cluster.n, setup.cluster.r, setup.cluster.w].map(usize::from);
            let Lab { threads, samples, seed, goes_on } = *self.lab;
            let study = Study::new(
                legs,
                Quorum::new(n, r, w)?,
                setup.load.probes_ms.clone(),
                samples,
                seed,
            )?;
            let outcome = study.run(threads, &|_| goes_on(&setup.title)).context("interrupted")?;
            self.raced.push((setup.clone(), outcome));
        }
        Ok(&self.raced[known.unwrap_or(self.raced.len() - 1)].1)
    }

    /// Returns the figure's table for printing. Columns that were computed or contain only numbers
    /// are aligned to the right.
    pub(super) fn sheet(&self) -> Sheet {
        let is_number = |column: &usize| {
            let mut cells = self.cells.iter().map(|row| &row[*column]);
            let is_asked = self.questions.get(*column).is_some_and(|question| !question.is_empty());
            is_asked || cells.all(|cell| cell.number.is_some() || cell.text.is_empty())
        };
        let numbers: Vec<usize> = (0..self.heads.len()).filter(is_number).collect();
        let rows = self.cells.iter().map(|row| row.iter().map(|cell| cell.text.clone()).collect());
        Sheet {
            head: self.heads.clone(),
            rows: rows.collect(),
            numbers: numbers[0]..numbers[numbers.len() - 1] + 1,
        }
    }

    pub(super) fn plot(&mut self, plot: &Plot) -> Result<String> {
        let chart = &BOOK.charts[&plot.chart];
        let points = chart.series.iter().map(|series| self.points(plot, series, chart.log_x));
        let points = points.collect::<Result<Vec<_>>>()?;
        chart.svg(&points)
    }

    fn points(&mut self, plot: &Plot, series: &Series, log_x: bool) -> Result<Vec<(f64, f64)>> {
        let row = plot.row + series.row;
        if let Some(of) = &series.latency {
            let setup = self.setup(&self.rows[row], 0)?;
            let percent = |(ms, share): (f64, f64)| (ms, 100.0 * share);
            return Ok(match series.mark {
                Mark::Bars(width) => density(self.latency(&setup, of)?, width, plot.until),
                _ if of == "visibility" => {
                    self.race(&setup)?.curve(plot.until).into_iter().map(percent).collect()
                }
                _ if log_x => thinned(self.latency(&setup, of)?.cumulative().map(percent)),
                _ => self.latency(&setup, of)?.cumulative().map(percent).collect(),
            });
        }
        let Some(column) = series.column else {
            let cells = self.heads.iter().zip(&self.cells[row]);
            let point = |(head, cell): (&&str, &Cell)| {
                Some((head.parse::<f64>().ok()? + series.shift, cell.number?))
            };
            return Ok(cells.filter_map(point).collect());
        };
        let rows = (0..).zip(self.cells.iter().step_by(series.every));
        let point = |(index, row): (u32, &Vec<Cell>)| match series.mark {
            Mark::Bars(_) => Some((f64::from(index) + series.shift, row[column].number?)),
            _ => Some((row[0].number?, row[column].number?)),
        };
        Ok(rows.filter_map(point).collect())
    }
}

/// Builds the schedule of faults. Each second, `failing` nodes are cut off, one after another. In
/// addition, `down` nodes are crashed for the whole run.
fn failures(setup: &Simulation, failing: u32, down: u32) -> Vec<ScheduledFault> {
    /// An upper bound on the duration of any simulated run, in seconds.
    const LONGEST_S: u32 = 120;
    let period = 1000.0 / f64::from(failing);
    let split = (0..LONGEST_S * failing).map(|time| {
        // Pick the failing nodes in a scrambled order. Each group of `nodes` failures hits every
        // node once, unless `nodes` is a multiple of 5.
        let node = (time * 5 + time / setup.nodes) % setup.nodes;
        ScheduledFault {
            split: Some(vec![Target::Node(node)]),
            ..ScheduledFault::at(f64::from(time) * period, period)
        }
    });
    let always = setup.load.duration_ms as f64;
    let crashes = (0..down).map(|node| ScheduledFault {
        crash: Some(Target::Node(node)),
        ..ScheduledFault::at(0.0, always)
    });
    split.chain(crashes).collect()
}

/// Groups the latencies below `end` into bins of `width` milliseconds. Returns the start of each
/// non-empty bin, and the percentage of all values that fall into it.
fn density(all: &Histogram, width: f64, end: f64) -> Vec<(f64, f64)> {
    let mut steps: BTreeMap<u64, f64> = BTreeMap::new();
    let mut before = 0.0;
    for (ms, share) in all.cumulative() {
        *steps.entry((ms / width) as u64).or_default() += 100.0 * (share - before);
        before = share;
    }
    let steps = steps.into_iter().map(|(step, share)| (step as f64 * width, share));
    steps.take_while(|(ms, _)| *ms < end).collect()
}

/// Leaves out points that would overlap on a logarithmic axis.
fn thinned(points: impl Iterator<Item = (f64, f64)>) -> Vec<(f64, f64)> {
    let mut kept: Vec<(f64, f64)> = Vec::new();
    for point in points.filter(|(ms, _)| *ms > 0.01) {
        if kept.last().is_none_or(|last| point.0 > 1.01 * last.0) {
            kept.push(point);
        }
    }
    kept
}
