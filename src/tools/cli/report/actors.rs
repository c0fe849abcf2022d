//! Builds the report's page that compares two models of the cluster: Stateright's actor model, and
//! this project's own model.

use super::suite::Checked;
use super::{Sheet, fill};
use dynamo_models::check::{Finding, Report, Status};
use dynamo_models::cluster_model::numbers::grouped;
use dynamo_models::scenario::Property;
use std::time::Duration;

/// The default time limit for checking one scenario as a Stateright actor model.
pub(crate) const TIME: Duration = Duration::from_secs(10);

/// Builds the page that compares Stateright's actor model with this project's cluster model.
/// `actors` and `cluster` must hold the reports of the same scenarios, in the same order.
pub fn page(actors: &[Checked], cluster: &[Checked], time: Duration) -> String {
    let row = |((named, actors), (_, cluster)): (&Checked, &Checked)| {
        let ours: Vec<&str> = by_our_engine(actors).map(Property::name).collect();
        let (states, seconds) = (grouped(actors.unique()), actors.elapsed().as_secs_f64());
        let verdicts = verdicts(actors, cluster);
        vec![named.name.clone(), verdicts, states, format!("{seconds:.1}"), ours.join(", ")]
    };
    let rows: Vec<Vec<String>> = actors.iter().zip(cluster).map(row).collect();
    let count = |is: fn(&[String]) -> bool| rows.iter().filter(|row| is(row)).count();
    let summary = format!(
        "{} scenarios run as actors. {} are decided within {} s each, with the verdicts of the cluster model; {} of them by \
         Stateright's checker alone. {} are open, and {} differ.",
        rows.len(),
        count(|row| row[1] == "same"),
        time.as_secs(),
        count(|row| row[1] == "same" && row[4].is_empty()),
        count(|row| row[1] == "open"),
        count(|row| row[1].starts_with("DIFFER")),
    );
    let head = vec!["scenario", "verdicts", "states", "seconds", "our engine for"];
    let table = Sheet { head, rows, numbers: 2..4 }.markdown();
    let values = [("summary", summary), ("seconds", time.as_secs().to_string()), ("table", table)];
    fill(include_str!("pages/actors.md"), values)
}

fn verdicts(actors: &Report, cluster: &Report) -> String {
    let pairs = actors.findings().zip(cluster.findings());
    let (open, decided): (Vec<_>, Vec<_>) =
        pairs.partition(|(one, other)| [one.status, other.status].contains(&Status::Inconclusive));
    let different = decided.iter().filter(|(one, other)| one.status != other.status);
    let different: Vec<String> = different.map(|(one, _)| one.name.clone()).collect();
    match (different.is_empty(), open.is_empty()) {
        (false, _) => format!("DIFFER: {}", different.join(", ")),
        (true, false) => "open".into(),
        (true, true) => "same".into(),
    }
}

/// Returns the properties that Stateright cannot check, and that this project's own search engine
/// has therefore checked. These properties depend on the future of a run, as liveness does. The
/// property `converges` is left out if it has a finite counterexample, because Stateright can find
/// that.
fn by_our_engine(actors: &Report) -> impl Iterator<Item = Property> {
    let is_ours = |one: &&Finding| {
        let lasso = one.trace.as_ref().and_then(|trace| trace.lasso());
        one.status != Status::Inconclusive && lasso.is_none_or(|lasso| lasso.cycle > 0)
    };
    let decided = actors.properties().iter().filter(is_ours).filter_map(Finding::property);
    decided.filter(|property| property.is_about_continuations())
}
