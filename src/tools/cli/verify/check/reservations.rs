//! Formats the caveats for a summary of many scenarios. The summary only counts most verdicts, so
//! without these lines the user would not learn that a `holds` is vacuous or covers only some
//! cases.

use super::is_built_in;
use crate::report::suite::Named;
use crate::verify::columns::paragraph;
use dynamo_models::check::{Conclusion, placements, remarks};

/// The verdicts on one scenario, split into those that the summary prints (`listed`) and those that
/// it only counts (`others`).
pub(super) struct Unlisted<'a> {
    pub(super) named: &'a Named,
    /// The verdicts that the summary prints in full. Their caveats are printed with them, and must
    /// not be repeated.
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

/// Lists the counted verdicts that prove less than they seem to, such as a vacuous `holds`. For the
/// user's own scenario files, also lists all other caveats. Scenarios with the same caveat share
/// one line.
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

/// Returns a sentence that counts the built-in scenarios in which not every choice of the keys'
/// owners was tried. It does not name them, because most built-in scenarios fix their nodes on
/// purpose.
pub(super) fn placements_of_the_suite(all: &[Unlisted<'_>]) -> Option<String> {
    let is_narrow =
        |it: &&Unlisted<'_>| is_built_in(it.named) && !placements(&it.others).is_empty();
    let count = all.iter().filter(is_narrow).count();
    let text = format!(
        "In {count} of the scenarios, not all owners of the keys were tried. A single check says more."
    );
    (count > 0).then(|| paragraph("", &text))
}
