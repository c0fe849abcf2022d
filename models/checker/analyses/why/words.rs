//! Formats the results of `dynamo check --why` as sentences and as JSON.

use super::neighbours::{fetching_first, majorities, present, protections};
use super::price::{cost, denial, failing_requests, lost_overlap};
use super::{Reason, Reasons, open_choices};
use crate::check::Conclusion;
use crate::check::Status;
use crate::cluster_model::numbers::counted;
use crate::scenario::{Choice, Scenario};
use dynamo_protocol::words::listed;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

impl Reason {
    pub(super) fn new(
        choice: &Choice,
        (scenario, before): (&Scenario, &Conclusion),
        (neighbour, after): (&Scenario, &Conclusion),
    ) -> Reason {
        let mut it = Reason {
            goal: before.name.clone(),
            property: before.property(),
            choice: choice.clone(),
            run: after.run.clone(),
            bug: None,
            cost: None,
            warnings: Vec::new(),
            sentence: String::new(),
        };
        let (key, effect) = (&choice.key, &after.words);
        if after.run.is_none() {
            let mut with = format!("With {choice}");
            if majorities(scenario).as_ref() == Some(choice) {
                with += " (majorities, so R + W > N)";
            }
            it.sentence = match after.property() {
                Some(property) => format!("{with}, {property} {}.", after.claim()),
                None => format!("{with}, the answer to \"{}\" is {}.", it.goal, after.claim()),
            };
            it.cost = cost(choice, scenario, neighbour);
            it.warnings.extend(after.reservation().map(|why| format!("But {why}.")));
            it.warnings.extend(failing_requests(scenario, neighbour));
            it.warnings.extend(lost_overlap(scenario, neighbour));
            it.warnings.extend(denial(before, neighbour));
        } else if let Some(lost) =
            protections().chain([fetching_first()]).find(|lost| lost.choice == *choice)
        {
            let (goal, name, otherwise, bug) =
                (subject(before), lost.name, lost.otherwise, lost.bug);
            it.sentence = format!("{goal} rests on {name}. If {otherwise} (bug {bug}), {effect}.");
            it.bug = Some(bug);
        } else {
            let now = present(scenario, key);
            let now = now.map_or(format!("the level of {key}"), |now| format!("{key}={now}"));
            it.sentence = format!("{} rests on {now}. With {choice}, {effect}.", subject(before));
        }
        it
    }

    fn json(&self) -> Value {
        json!({
            "choice": self.choice.to_string(),
            "kind": if self.run.is_some() { "protection" } else { "remedy" },
            "bug": self.bug,
            "cost": self.cost,
            "warnings": self.warnings,
            "sentence": self.to_string(),
        })
    }
}

fn subject(verdict: &Conclusion) -> String {
    match verdict.status {
        Status::Unreachable => format!("\"Never {}\"", verdict.name),
        _ if verdict.property().is_none() => format!("\"{}\"", verdict.name),
        _ => verdict.name.clone(),
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.sentence)?;
        self.warnings.iter().try_for_each(|warning| write!(f, " {warning}"))?;
        self.cost.iter().try_for_each(|cost| write!(f, " The cost: {cost}."))
    }
}

impl Reasons {
    /// Returns these reasons as one entry of the list `why` in `dynamo check --why --json`.
    pub fn json(&self) -> Value {
        let names = |all: &[Choice]| Vec::from_iter(all.iter().map(ToString::to_string));
        let caveats =
            self.caveats.iter().map(|(it, with)| json!({ "choices": names(with), "sentence": it }));
        json!({
            "name": self.goal,
            "found": Vec::from_iter(self.found.iter().map(Reason::json)),
            "same": names(&self.same),
            "caveats": Vec::from_iter(caveats),
            "not-known": names(&self.unknown),
            "skipped": names(&self.skipped),
            "sentence": self.to_string(),
        })
    }
}

impl fmt::Display for Reasons {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verdict = &self.verdict;
        write!(f, "{}:", subject(verdict))?;
        if verdict.status == Status::Inconclusive {
            return f.write_str(" not known, because it has no verdict.");
        }
        let verb = if verdict.run.is_some() { "prevent the run" } else { "break it" };
        match self.found.len() {
            0 => write!(f, " no single change was found to {verb}.")?,
            count => write!(f, " {} can {verb}.", counted(count, "change"))?,
        }
        if verdict.run.is_some() && !self.found.is_empty() {
            f.write_str(" That is only for this scenario.")?;
        }
        if !self.same.is_empty() {
            write!(f, " The verdict stayed with {}.", counted(self.same.len(), "change"))?;
        }
        if let Some(why) = &verdict.empty {
            write!(f, " The verdict is empty: {why}.")?;
        }
        let mut unknown = Vec::from_iter(self.unknown.iter().map(ToString::to_string));
        let skipped = counted(self.skipped.len(), "wrong choice");
        match self.has_seen_all_steps {
            _ if self.skipped.is_empty() => {}
            true => write!(f, " Skipped: {skipped} that changed no step.")?,
            false => unknown.push(format!("{skipped} that changed no step of a short search")),
        }
        if !unknown.is_empty() {
            write!(f, " Not known: {}.", listed(unknown, " and "))?;
        }
        for (caveat, choices) in &self.caveats {
            write!(f, " With {}: {caveat}", listed(choices, " or "))?;
        }
        Ok(())
    }
}

/// Returns the closing sentences of a brief `--why` report on `all` verdicts. They name the
/// verdicts that no change reverses, the caveats, and the undecided choices. Each sentence appears
/// once, and none counts the choices that were tried.
pub fn brief_ending(all: &[Reasons]) -> Vec<String> {
    let mut unexplained = BTreeMap::<_, Vec<_>>::new();
    for Reasons { verdict, .. } in all.iter().filter(|reasons| reasons.found.is_empty()) {
        let words = match verdict.status {
            Status::Inconclusive => "No change was tried for the inconclusive",
            Status::Refuted => "No single change was found to restore",
            Status::Reached => "No single change was found to prevent",
            _ => "No single change was found to break",
        };
        unexplained.entry(words).or_default().push(subject(verdict));
    }
    let sentence = |(words, goals)| format!("{words} {}.", listed(goals, " or "));
    let mut sentences = Vec::from_iter(unexplained.into_iter().map(sentence));
    if all.iter().flat_map(|reasons| &reasons.found).any(|reason| reason.run.is_none()) {
        sentences.push("A remedy is only for this scenario.".into());
    }
    let mut caveats = BTreeMap::<_, BTreeSet<_>>::new();
    for reasons in all {
        for (caveat, choices) in &reasons.caveats {
            for reason in reasons.found.iter().filter(|reason| choices.contains(&reason.choice)) {
                caveats.entry(caveat).or_default().insert(reason.choice.to_string());
            }
        }
    }
    for (caveat, choices) in caveats {
        sentences.push(format!("With {}: {caveat}", listed(choices, " or ")));
    }
    let mut unknown = Vec::new();
    for choice in open_choices(all) {
        // A choice may reverse one verdict and be undecided for another. Name the undecided
        // verdicts then, so that the same choice does not appear as both a reason and "not known".
        if all.iter().flat_map(|reasons| &reasons.found).any(|reason| reason.choice == choice) {
            let open = all.iter().filter(|reasons| reasons.unknown.contains(&choice));
            let goals = listed(open.map(|reasons| subject(&reasons.verdict)), " or ");
            sentences.push(format!("Whether {choice} also changes {goals} was not decided."));
        } else {
            unknown.push(choice.to_string());
        }
    }
    if all.iter().any(|reasons| !reasons.has_seen_all_steps && !reasons.skipped.is_empty()) {
        unknown.push("the known bugs that a short search did not trigger".into());
    }
    if !unknown.is_empty() {
        sentences.push(format!("Not known: {}.", listed(unknown, " and ")));
    }
    sentences
}
