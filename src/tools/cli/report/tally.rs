//! Sums up the verdicts and the searches of many scenarios.

use super::suite::Checked;
use dynamo_models::check::{NEVER_COVERED, VerdictCounts};
use dynamo_models::cluster_model::numbers::grouped;
use std::time::Duration;

/// Counts the verdicts of some scenarios.
pub fn verdicts_of(reports: &[Checked]) -> VerdictCounts {
    VerdictCounts::of(reports.iter().map(|(_, report)| report))
}

/// Summarises the searches in a few sentences: the number of states, the time, the probability of a
/// hash collision, and what the model does not cover.
pub fn effort(reports: &[Checked], elapsed: Option<Duration>) -> String {
    let states: u64 = reports.iter().map(|(_, report)| report.unique()).sum();
    let passes = reports.iter().flat_map(|(_, report)| report.passes());
    let odds: f64 = passes.map(|pass| pass.omission_odds()).sum();
    let scenarios = match reports.len() {
        1 => String::new(),
        count => format!("{count} scenarios, "),
    };
    let time = elapsed.map_or(String::new(), |time| format!(", {:.1} s", time.as_secs_f64()));
    format!(
        "{scenarios}{} states{time}. A hash collision hid a state with a probability of {}. \
         Not covered: {NEVER_COVERED}.",
        grouped(states),
        one_in(odds)
    )
}

/// Formats a small probability, rounded up, as in `1 in 60,000,000`.
fn one_in(probability: f64) -> String {
    const TRILLION: f64 = 1e12;
    let inverse = 1.0 / probability;
    if inverse >= TRILLION {
        return "less than 1 in a trillion".into();
    }
    let unit = 10f64.powf(inverse.max(1.0).log10().floor());
    format!("1 in {}", grouped(((inverse / unit).floor() * unit) as u64))
}

#[cfg(test)]
mod tests {
    use super::one_in;

    #[test]
    fn a_probability_is_rounded_up() {
        let cases = [(2.1e-8, "1 in 40,000,000"), (0.5, "1 in 2"), (1.0, "1 in 1")];
        for (probability, text) in cases.into_iter().chain([(0.0, "less than 1 in a trillion")]) {
            assert_eq!(one_in(probability), text);
        }
    }
}
