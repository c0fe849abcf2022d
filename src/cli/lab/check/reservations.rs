//! What a summary of many scenarios says of the verdicts that it only counts.

use super::is_built_in;
use crate::lab::columns::paragraph;
use dynamo_lab::report::suite::Named;
use dynamo_models::check::internal::{Conclusion, placements, remarks};

/// The verdicts on one scenario.
pub(super) struct Unlisted<'a> {
    pub(super) named: &'a Named,
    /// These have their own lines, with their caveats.
    pub(super) listed: Vec<Conclusion>,
    pub(super) others: Vec<Conclusion>,
}

impl Unlisted<'_> {
    fn sentences(&self) -> Vec<String> {
        let reserved = self.others.iter().filter(|it| it.reservation().is_some());
        let mut all = Vec::from_iter(reserved.map(Conclusion::to_string));
        if !is_built_in(self.named) {
            let caveats = |all| [remarks(all), placements(all)].concat();
            let said = caveats(&self.listed);
            all.extend(caveats(&self.others).into_iter().filter(|it| !said.contains(it)));
            all.extend(self.others.iter().filter_map(Conclusion::about_siblings));
        }
        all
    }
}

/// Lists the verdicts that say little, and the caveats on a user's files. Scenarios with the same
/// sentence share a line.
pub(super) fn text(all: &[Unlisted<'_>]) -> Option<String> {
    let mut groups: Vec<(String, Vec<String>)> = Vec::new();
    for one in all {
        for sentence in one.sentences() {
            let name = crate::visible(&one.named.name).to_string();
            match groups.iter_mut().find(|it| it.0 == sentence) {
                Some((_, names)) => names.push(name),
                None => groups.push((sentence, vec![name])),
            }
        }
    }
    let line = |(sentence, names): &(String, Vec<String>)| {
        paragraph("", &format!("{}: {sentence}", names.join(", ")))
    };
    (!groups.is_empty()).then(|| Vec::from_iter(groups.iter().map(line)).join("\n"))
}

/// Most built-in scenarios choose their nodes, so a count is enough.
pub(super) fn placements_of_the_suite(all: &[Unlisted<'_>]) -> Option<String> {
    let is_narrow =
        |it: &&Unlisted<'_>| is_built_in(it.named) && !placements(&it.others).is_empty();
    let count = all.iter().filter(is_narrow).count();
    let text = format!(
        "In {count} of the scenarios, not all owners of the keys were tried. A single check says more."
    );
    (count > 0).then(|| paragraph("", &text))
}
