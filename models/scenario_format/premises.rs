//! Derives the *premises* of a line of `[outcomes]`: the answers that must be possible for the line
//! to be a meaningful question. If one of the premises occurs in no run, the verdict `never` is
//! vacuous. For example, a get never misses an acknowledged put if no put is ever acknowledged.

use super::Scenario;
use super::outcome::{ClientOutcome, Ending, Relation, Test, names_request};

/// Returns the premises of `line`: first one for each request, and then their combination.
///
/// If the line names results of gets, it is a question about the last of these results. Everything
/// else in the line is then a premise: each get succeeds, the earlier gets find their values, and
/// the other requests end as the line says.
///
/// Any other line is a question about failures. Its premises are the successes that it names,
/// unless the whole line is a single success.
pub fn premises(line: &ClientOutcome, scenario: &Scenario) -> Vec<ClientOutcome> {
    let is_result = |it| matches!(it, Ending::None | Ending::Values(..) | Ending::Invented(..));
    let last_get = line.tests().filter(|it| is_result(it.2)).map(|it| it.0).max();
    let names_more = line.tests().count() + line.conditions.len() > 1;
    let mut tests = Vec::new();
    for test @ (request, relation, ending) in line.tests() {
        let is_success = (relation == Relation::IsNot) != (ending == Ending::Stored);
        if !is_result(ending) {
            tests.extend((last_get.is_some() || (is_success && names_more)).then_some(test));
        } else if relation == Relation::IsNot {
            // A comparison such as `c0.2 != v1` is also true if the get fails. So the success of
            // this get is not a premise.
        } else if ending != Ending::None && Some(request) != last_get {
            tests.push(test);
        } else {
            tests.push((request, Relation::IsNot, Ending::Failed));
        }
    }
    tests.sort();
    tests.dedup();
    let each = writes_of_values(line, scenario).into_iter().chain(tests.iter().copied());
    let mut all = Vec::from_iter(each.map(|it| ClientOutcome::of_tests([it])));
    if last_get.is_some() && tests.len() > 1 {
        all.push(ClientOutcome::of_tests(tests));
    }
    all
}

/// Returns the premise "this put is stored" for each put whose value a get in `line` returns. Skips
/// a put if `line` or the `[past]` table already says how it ends.
fn writes_of_values(line: &ClientOutcome, scenario: &Scenario) -> Vec<Test> {
    let mut tests = Vec::new();
    for (number, put) in scenario.puts().iter().enumerate() {
        let request = (put.client, put.index);
        let returns_it = |(_, relation, ending): Test| {
            relation != Relation::IsNot
                && matches!(ending, Ending::Values(all, _) if all.has(number))
        };
        let is_past = scenario.past.iter().any(|it| it.put() == number);
        if line.tests().any(returns_it) && !names_request(line, request) && !is_past {
            tests.push((request, Relation::Is, Ending::Stored));
        }
    }
    tests
}
