//! The premises of a line of `[outcomes]`. If no run has one of them, a `never` says nothing.

use super::outcome::{ClientOutcome, Ending, Relation};

/// The premises of `line`: one for each request, and then all of them together.
///
/// A line that names the result of a get asks about that result. All else must happen first: the
/// get succeeds, and the other requests end as the line says. Any other line asks about failures.
/// Its premises are the successes that it names, unless it names nothing else.
pub fn premises(line: &ClientOutcome) -> Vec<ClientOutcome> {
    let is_result = |it| matches!(it, Ending::None | Ending::Values(..) | Ending::Invented(..));
    let names_a_result = line.tests().any(|it| is_result(it.2));
    let names_more = line.tests().count() + line.conditions.len() > 1;
    let mut tests = Vec::new();
    for test @ (request, relation, ending) in line.tests() {
        let is_success = matches!(
            (relation, ending),
            (Relation::Is, Ending::Stored) | (Relation::IsNot, Ending::Failed)
        );
        if is_result(ending) {
            // A get that fails passes a test with `!=`.
            tests.extend((relation != Relation::IsNot).then_some((
                request,
                Relation::IsNot,
                Ending::Failed,
            )));
        } else if names_a_result || (is_success && names_more) {
            tests.push(test);
        }
    }
    tests.sort();
    tests.dedup();
    let mut all = Vec::from_iter(tests.iter().map(|it| ClientOutcome::of_tests([*it])));
    if names_a_result && tests.len() > 1 {
        all.push(ClientOutcome::of_tests(tests));
    }
    all
}
