//! Prints a report for people. `dynamo check` wraps these paragraphs to the terminal, and adds its
//! advice. `Display for Report` prints each paragraph as one line.

use super::caption::settings_line;
use super::conclusion::{Conclusion, placements, remarks};
use super::counts::VerdictCounts;
use super::header::Label;
use super::method::method_line;
use crate::check::planning::goal::Goal;
use crate::check::{Finding, Outcome, Report, Status, with_delays};
use crate::cluster_model::waits_for_a_change;
use crate::scenario::{Property, has_lasting_faults, is_calm};
use crate::search::Stopped;
use std::fmt;

/// A text that a front end may wrap into lines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Paragraph {
    /// The start of the first line, such as an indent or a label.
    pub head: String,
    /// The text after `head`, which may be wrapped.
    pub text: String,
    /// Whether the later lines are indented further than the first.
    pub is_hanging: bool,
}

impl Paragraph {
    fn new(head: &str, text: impl Into<String>) -> Paragraph {
        Paragraph { head: head.into(), text: text.into(), is_hanging: false }
    }

    fn hanging(head: &str, text: String) -> Paragraph {
        Paragraph { is_hanging: true, ..Paragraph::new(head, text) }
    }
}

/// The printer of one report.
pub struct ReportPrinter<'a> {
    /// The report to print.
    pub report: &'a Report,
    /// The faults that the user has added to the scenario, in words such as `an added crash`.
    pub added: Option<String>,
    /// The properties that the user has named. The output omits that these are expected to hold.
    pub named: &'a [Property],
}

impl ReportPrinter<'_> {
    /// Returns the verdicts in the order for printing: first the unexpected ones, then those with a
    /// run.
    pub fn conclusions(&self) -> Vec<Conclusion> {
        let mut all = self.report.conclusions();
        all.sort_by_key(|one| {
            (one.outcome != Outcome::Different, one.property().is_some() && one.run.is_none())
        });
        all
    }

    /// Returns the result: a headline, the verdicts `all` with their causes, and their caveats.
    pub fn result(&self, all: &[Conclusion]) -> Vec<Paragraph> {
        let mut paragraphs = Vec::from_iter(self.protocol());
        paragraphs.extend(self.headline());
        paragraphs.extend(self.verdicts(all));
        paragraphs.extend(self.unreached());
        paragraphs.extend(self.reservations(all));
        // Define "delay", unless the scenario bounds delays: then `checked_only` defines it.
        let names_delays = |one: &Conclusion| one.searched.is_some() && one.delays.is_none();
        if self.report.application.is_none() && all.iter().any(names_delays) {
            let legend = "A bound counts delays. A delay is a late message, or a background round \
                          out of turn.";
            paragraphs.push(Paragraph::new("", legend));
        }
        paragraphs
    }

    fn protocol(&self) -> Option<Paragraph> {
        let variant = self.report.model.variant();
        let name = variant.protocol.name();
        let name = name.map_or("a variant".into(), |name| format!("the variant {name}"));
        let off = "the abstraction, symmetry and pruning are off";
        let twins = "At most two equal messages are in flight";
        let text = format!("Protocol: {name}. No theorem applies, and {off}. {twins}.");
        variant.changes_the_protocol().then(|| Paragraph::new("", text))
    }

    /// Counts the verdicts on properties, names the limit that stopped the search if one did, and
    /// says which search method was used.
    fn headline(&self) -> Option<Paragraph> {
        let (report, mut sentences) = (self.report, Vec::new());
        let mut counts = VerdictCounts::of([report]);
        if report.application.is_none() {
            let is_own =
                |finding: &&Finding| matches!(finding.goal, Goal::User { is_wanted: false, .. });
            counts = report.asked().filter(is_own).fold(counts, VerdictCounts::with);
        }
        let (all, different, open) = (counts.all(), counts.different, counts.inconclusive);
        if all > 0 {
            sentences.push(match &self.added {
                _ if different == 0 && open > 0 => format!("{open} of {all} properties are open."),
                Some(added) => self.effect_of(added, counts),
                None if different == 0 => format!("{}.", counts.sentence()),
                None => format!("{different} of {all} properties are NOT as expected."),
            });
        }
        if counts.holding > 0 && is_calm(&report.model.scenario().faults) {
            sentences.push("This is without faults.".into());
        }
        if let Some(limit) = report.limited_by() {
            // `--fail-fast` stops the search by the same means as Ctrl-C. So after an unexpected
            // verdict, do not report the stop as an interruption.
            if limit == Stopped::Interrupted.reason() && report.outcome() == Outcome::Different {
                sentences.push("The search has stopped after an unexpected verdict.".into());
            } else {
                sentences.push(format!("The search has stopped, because {limit} came first."));
            }
        }
        sentences.extend((all > 0).then(|| method_line(report)));
        (!sentences.is_empty()).then(|| Paragraph::new("", sentences.join(" ")))
    }

    /// Returns a sentence that says how many properties are refuted with the faults `added`.
    fn effect_of(&self, added: &str, counts: VerdictCounts) -> String {
        let properties = self.report.properties().iter();
        let broken = properties.filter(|finding| finding.status == Status::Refuted).count();
        // Blame the addition only if the file expects every refuted property to hold. Any other
        // property may be refuted without the addition too, so then just count the verdicts.
        if counts.refuted + counts.on_purpose > 0 || broken != counts.different {
            return format!("With {added}, {}.", counts.sentence());
        }
        let ending = |count| if count == 1 { "s" } else { "" };
        let start = format!("With {added}, {broken} of the properties break{}", ending(broken));
        if counts.inconclusive > 0 {
            return format!("{start}.");
        }
        format!("{start}, and {} survive{}.", counts.holding, ending(counts.holding))
    }

    /// Formats the verdicts with their causes. Verdicts that have the same cause are listed
    /// together, and the cause is printed once below them.
    pub fn verdicts(&self, all: &[Conclusion]) -> Vec<Paragraph> {
        let mut groups: Vec<(Option<String>, Vec<&Conclusion>)> = Vec::new();
        for one in all {
            let cause = one.cause();
            match groups.iter_mut().find(|group| cause.is_some() && group.0 == cause) {
                Some((_, group)) => group.push(one),
                None => groups.push((cause, vec![one])),
            }
        }
        let (mut paragraphs, below) = (Vec::new(), |text: String| Paragraph::new("    ", text));
        for (cause, group) in groups {
            let (own, shared) = if group.len() == 1 { (cause, None) } else { (None, cause) };
            for one in &group {
                // A verdict on a user's own client code has its meaning and its run in the details.
                if self.report.application.is_some() {
                    paragraphs.push(Paragraph::hanging("", one.to_string()));
                    paragraphs.extend(one.details().map(|detail| Paragraph::new("  ", detail)));
                    continue;
                }
                let mut text = one.answer();
                text.extend(own.as_ref().map(|cause| format!(" {cause}")));
                text.extend(self.expectation(one).map(|expected| format!(" {expected}")));
                paragraphs.push(Paragraph::hanging("  ", text));
                paragraphs.extend(one.theorem.map(|theorem| below(theorem.to_string())));
                paragraphs.extend(one.about_siblings().map(below));
            }
            let count = group.len();
            paragraphs
                .extend(shared.map(|cause| below(format!("These {count} share a cause. {cause}"))));
        }
        paragraphs
    }

    /// For an unexpected verdict on a built-in property or an outcome, returns a sentence that says
    /// what was expected instead.
    fn expectation(&self, one: &Conclusion) -> Option<String> {
        if one.outcome != Outcome::Different || !one.goal.has_flag() {
            return None;
        }
        let of_file = format!("The file expects `{}`.", one.opposite());
        let Some(property) = one.property() else { return Some(of_file) };
        if self.added.is_some() {
            return None;
        }
        match self.report.model.scenario().expect.iter().find(|(listed, _)| *listed == property) {
            None => Some("Each check demands this property.".into()),
            Some(_) if one.run.is_some() && self.named.contains(&property) => None,
            Some((_, None)) => Some("It is expected to hold by default.".into()),
            Some(_) => Some(of_file),
        }
    }

    /// Returns a warning that lists the mechanisms, such as hinted handoff, which the scenario's
    /// `reaches` requires but which occur in no run. Returns `None` if all occur.
    pub fn unreached(&self) -> Option<Paragraph> {
        let names = Vec::from_iter(self.report.unreached().map(|mechanism| mechanism.name()));
        let mut text = names.join(", ");
        if let Some(delays) = self.report.model.scenario().search.delays {
            text += &format!(", {}", with_delays(delays));
        }
        text += ". The scenario demands it; without it, what holds says little.";
        (!names.is_empty()).then(|| Paragraph::new("  NOT REACHED: ", text))
    }

    /// Returns the caveats to print with the verdicts `shown`: the parts of the scenario that never
    /// happen, the settings that are easy to misunderstand, and which owners of the keys were tried.
    pub fn reservations(&self, shown: &[Conclusion]) -> Vec<Paragraph> {
        let mut paragraphs = self.never_happens();
        let sentences = remarks(shown).into_iter().chain(placements(shown));
        paragraphs.extend(sentences.map(|sentence| Paragraph::new("", sentence)));
        paragraphs
    }

    /// Lists the parts of the scenario that happen in no run, below a warning.
    pub fn never_happens(&self) -> Vec<Paragraph> {
        let (report, parts) = (self.report, self.report.never_happens());
        if parts.is_empty() {
            return Vec::new();
        }
        let holds = report.asked().any(|one| one.line().is_none() && one.status.has_no_run());
        let what = match (report.has_sought_all_witnesses(), holds) {
            (true, true) => "NEVER HAPPENS, so what holds is empty",
            (true, false) => "NEVER HAPPENS",
            (false, true) => "MAY NEVER HAPPEN, so what holds may be empty",
            (false, false) => "MAY NEVER HAPPEN",
        };
        let mut paragraphs = vec![Paragraph::new("", format!("A part of the scenario {what}:"))];
        paragraphs.extend(parts.iter().map(|part| Paragraph::new("  ", part)));
        paragraphs
    }

    /// Says what the check covers. `more` has further sentences on the scenario, each after a space.
    /// `has_notes` adds the scenario's notes.
    pub fn checked_only(&self, more: &str, has_notes: bool) -> Vec<Paragraph> {
        let (report, scenario) = (self.report, self.report.model.scenario());
        let (settings, bounds) = (settings_line(scenario), report.brief_bounds());
        let mut text = format!("Checked only: {settings}; {bounds}.{more}");
        if scenario.levels().next().is_some() && report.outcomes().is_empty() {
            text += " Requests set their own R or W.";
        }
        if scenario.search.delays.is_some() {
            text += " A delay is a late message or timer.";
        }
        text.extend(report.bounded_parts().map(|sentence| format!(" {sentence}")));
        let mut paragraphs = vec![Paragraph::hanging("", text)];
        paragraphs.extend(self.rows(|label| match label {
            Label::Clocks | Label::Stamps => true,
            Label::Note | Label::More => has_notes,
            _ => false,
        }));
        paragraphs.extend(self.waiting());
        paragraphs
    }

    /// Formats the rows that describe the scenario, if `is_shown` accepts their label.
    pub fn rows(&self, is_shown: impl Fn(Label) -> bool) -> Vec<Paragraph> {
        let shown = self.report.header_rows().into_iter().filter(|(label, _)| is_shown(*label));
        shown.map(|(label, text)| Paragraph::new(&format!("  {:10}", label.name()), text)).collect()
    }

    /// Says what is not checked if a step waits for a layout change that never ends.
    pub fn waiting(&self) -> Option<Paragraph> {
        let scenario = self.report.model.scenario();
        let mut text = "If a change never ends, a step that waits for it has no answer".to_string();
        let asks_convergence =
            scenario.expect.iter().any(|(asked, _)| asked.is_about_convergence());
        if has_lasting_faults(&scenario.faults) && asks_convergence {
            text += "; if a fault lasts meanwhile, convergence is not checked in that run";
        }
        waits_for_a_change(scenario).then(|| Paragraph::new("", text + "."))
    }

    /// Lists the behaviours of real nodes that the searches have not covered.
    pub fn gaps(&self) -> Option<Paragraph> {
        let gaps = self.report.not_covered();
        let text = format!("real nodes do more under these faults: {}", gaps.join("; "));
        (!gaps.is_empty()).then(|| Paragraph::new("  gaps      ", text))
    }
}

/// Prints the verdicts and what was checked, as `dynamo check` does. `{:#}` adds the gaps, as
/// `--verbose` does.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let printer = ReportPrinter { report: self, added: None, named: &[] };
        let mut paragraphs = printer.result(&printer.conclusions());
        paragraphs.extend(printer.checked_only("", false));
        if self.application.is_some() {
            // A failure that the scenario leaves out is one that the user's code may mishandle.
            let gaps = self.not_covered().into_iter();
            paragraphs.extend(gaps.map(|gap| Paragraph::new("not covered: ", gap)));
        } else if f.alternate() {
            paragraphs.extend(printer.gaps());
        }
        let lines = paragraphs.into_iter().map(|paragraph| paragraph.head + &paragraph.text);
        f.write_str(&Vec::from_iter(lines).join("\n"))
    }
}
