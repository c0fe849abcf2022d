//! The premises of a line of `[outcomes]`. If no run has one of them, a `never` says nothing.

use super::Scenario;
use super::outcome::{ClientOutcome, Ending, Relation, Test, names_request};

/// The premises of `line`: one for each request, and then all of them together.
///
/// A line that names results of gets asks about the last of these results. All else must happen
/// first: each get succeeds, the earlier ones find their values, and the other requests end as the
/// line says. Any other line asks about failures. Its premises are the successes that it names,
/// unless it names nothing else.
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
            // A get that fails passes this test, so it needs no success.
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

/// A success of the put of each value that a get of `line` returns, unless the line or the `[past]`
/// says how that put ends.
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
