//! `--minimise`: takes a property that was violated in a long simulated or real run, and searches
//! the model for the shortest run that violates the same property.

use super::{interruptible, is_interrupted, say};
use anyhow::{Context as _, Result};
use dynamo_models::analyses::incident::{Incident, MAX_SIZE, minimise as search};
use dynamo_models::search::Limits;
use dynamo_models::trace::{Found, TraceFile, text};
use indicatif::ProgressBar;
use std::path::Path;
use std::time::{Duration, Instant};

/// How long the search may take.
const MAX_TIME: Duration = Duration::from_secs(120);

/// The maximum number of states to explore in one scenario. After that, the search tries the next
/// scenario.
const MAX_STATES: u64 = 300_000;

/// Searches the model for the shortest run that violates the incident's property, prints it, and
/// writes it to `file`. If the search finds none within its limits, prints a note and returns
/// false.
pub(super) fn minimise(incident: &Incident, file: &Path) -> Result<bool> {
    let progress = ProgressBar::new_spinner();
    let limits = Limits { states: Some(MAX_STATES), ..interruptible() };
    let started = Instant::now();
    let found = search(incident, limits, &mut |explored| {
        progress.set_message(format!("{} states", explored.unique));
        !is_interrupted() && started.elapsed() < MAX_TIME
    });
    progress.finish_and_clear();
    let (property, path) = (incident.property, file.display());
    let Found::Trace(trace) = found? else {
        say(format_args!(
            "No run of the model with at most {MAX_SIZE} operations and faults breaks {property}, as far as was \
             searched.\n"
        ))?;
        return Ok(false);
    };
    dynamo_text_files::private::write(file, TraceFile::of(&trace).to_json().as_bytes())
        .with_context(|| format!("cannot write {path}"))?;
    say(format_args!(
        "{}\nOn real nodes: dynamo replay {}\n",
        text::text(&trace),
        dynamo_text_files::quoted(file)
    ))?;
    Ok(true)
}
