//! Tests that every section of the page renders, and that the page answers even a malformed link.

use super::{ask, asked, links, run_in};
use dynamo_web::Query;
use std::collections::BTreeSet;

const PARTS: [&str; 7] =
    ["check", "promises", "lessons", "cluster", "museum", "results", "scenarios"];

#[test]
fn every_link_of_the_first_pages_has_an_answer() {
    let mut seen = BTreeSet::new();
    for part in PARTS {
        for link in links(&ask(part)) {
            let query = Query::parse(&link);
            // Follow only one of the links that open a run, because each needs a slow search.
            let name = if query.about() == "run" { "run".into() } else { link.clone() };
            if seen.insert(name) {
                let answer = ask(&link);
                assert!(!answer.contains("class=\"refusal\""), "{link}: {answer}");
            }
        }
    }
    assert!(seen.len() > 200, "{} links", seen.len());
}

#[test]
fn questions_print_as_links() {
    for text in ["promises", "run?scenario=a%26b&steps=0.1", "x?a=%3C&b=1+2"] {
        assert_eq!(Query::parse(text).to_string(), text);
    }
}

#[test]
fn nonsense_is_refused_and_never_shown_as_html() {
    let nonsense = "%3Cimg+src%3Dx%3E";
    let values = ["0", "-1", "999999999999999999999", "1.5", "", "on", nonsense, "%FF%00"];
    let fields = [
        "n",
        "r",
        "w",
        "nodes",
        "faults",
        "promise",
        "scenario",
        "text",
        "trace",
        "bug",
        "steps",
        "seal",
        "world",
        "number",
        "task",
        "id",
        "ms",
        "name",
        "delays",
        "bits",
        "latency",
        "quorum",
        "versioning",
        "at",
        "case",
        "outcome",
        "states",
    ];
    let questions = [
        "promises",
        "promise",
        "down",
        "staleness",
        "run",
        "here",
        "ahead",
        "no-return",
        "export",
        "lesson",
        "judge",
        "report",
        "check",
        "verdicts",
        "cluster",
        "!start",
        "tick",
        "!act",
        "!open",
        "requests",
        nonsense,
    ];
    for question in questions {
        for field in fields {
            for value in values {
                // The cluster has only one node, which keeps each search short.
                let answer =
                    ask(&format!("{question}?n=1&r=1&w=1&promise=no-lost-write&{field}={value}"));
                assert!(!answer.contains("<img src=x>"), "{question}, {field}: {answer}");
            }
        }
    }
}

/// Another site can open any link into this page. So following a link must never start nodes or run
/// other commands.
#[test]
fn a_question_does_nothing() {
    for command in ["start?nodes=3", "act?id=1&do=fail&node=0"] {
        assert!(ask(command).contains("There is no page called"), "{command}");
    }
}

#[test]
fn a_refusal_names_its_field() {
    let answer = ask("promises?n=3&r=4&w=1");
    assert!(answer.contains("data-field=\"r\""), "{answer}");
    assert!(answer.contains("set r to at most 3"), "{answer}");
}

#[test]
fn answers_name_the_settings_that_help() {
    let question = "promise?n=3&r=2&w=2&quorum=sloppy&promise=regular";
    let advice =
        links(&ask(question)).into_iter().find(|link| link.starts_with("promises?")).unwrap();
    assert_eq!(Query::parse(&advice).get("quorum"), Some("strict"));
    let better = ask(&Query::parse(&advice).ask("promise").with("promise", "regular").to_string());
    assert!(better.contains("class=\"kept\""), "{better}");
}

#[test]
fn two_faults_break_more_than_one() {
    let verdict = |faults: u8| {
        let answer = ask(&format!(
            "promise?n=2&r=1&w=2&quorum=strict&promise=no-lost-write&faults={faults}"
        ));
        ["kept", "broken"].into_iter().find(|class| answer.contains(&format!("class=\"{class}\"")))
    };
    assert_eq!([0, 1, 2].map(verdict), [Some("kept"), Some("kept"), Some("broken")]);
    let run = run_in(&ask("promise?n=2&r=1&w=2&quorum=strict&promise=no-lost-write&faults=2"));
    assert!(ask(&run).contains("This breaks the guarantee"));
}

/// Every task of every lesson is solved by some settings, but not by all settings.
#[test]
fn every_lesson_can_be_done() {
    let lessons: Vec<String> =
        links(&ask("lessons")).into_iter().filter(|link| link.starts_with("lesson?")).collect();
    assert_eq!(lessons.len(), 9);
    for lesson in lessons {
        let page = ask(&lesson);
        let tasks: usize = page.split("Task 1 of ").nth(1).unwrap()[..1].parse().unwrap();
        for task in 1..=tasks {
            let judge = Query::parse(&lesson).ask("judge").with("task", task);
            let done = choices(&page).into_iter().filter_map(|chosen| {
                let query = chosen
                    .iter()
                    .fold(judge.clone(), |query, (field, value)| query.with(field, value));
                let answer = ask(&query.to_string());
                // Some combinations of settings are invalid. The answer then reports an error in a
                // form field.
                let is_possible = !answer.contains("data-field=");
                assert!(!is_possible || answer.contains("data-done="), "{query}: {answer}");
                is_possible.then(|| answer.contains("data-done=\"true\""))
            });
            let mut seen = BTreeSet::new();
            for is_done in done {
                seen.insert(is_done);
                if seen.len() == 2 && !dynamo_fixtures::sample::is_thorough() {
                    break;
                }
            }
            assert_eq!(seen.len(), 2, "{lesson}, task {task}: {seen:?}");
        }
    }
}

/// Returns every combination of values for the form in `page`. Number fields take the values 1 to
/// 3.
fn choices(page: &str) -> Vec<Vec<(String, String)>> {
    let mut all = vec![Vec::new()];
    for name in asked(page, "data-name") {
        let control = page.split(&format!(" id=\"{name}\"")).nth(1).unwrap();
        let control = control.split("class=\"problem\"").next().unwrap();
        let values = if control.contains("<option") {
            asked(control, "option value")
        } else {
            ["1", "2", "3"].map(String::from).to_vec()
        };
        let with = |known: &Vec<(String, String)>| {
            let (known, name) = (known.clone(), name.clone());
            values
                .clone()
                .into_iter()
                .map(move |value| [known.clone(), vec![(name.clone(), value)]].concat())
        };
        all = all.iter().flat_map(with).collect();
    }
    all
}

#[test]
fn the_verdicts_lead_to_their_reasons_and_those_to_a_run() {
    for goal in ["expect.regular", "outcomes.'c0.1 = stored, c0.2 = none'"] {
        let text = format!(
            "format = 1\ncluster = {{ nodes = 9, n = 2, r = 1, w = 2, anti-entropy = 'off' }}
            client = [{{ steps = ['put k', 'get k'] }}]\n{goal} = '?'"
        );
        let verdicts = ask(&Query::new("verdicts").with("text", &text).to_string());
        let why = links(&verdicts).into_iter().find(|it| it.starts_with("why?")).unwrap();
        let reasons = ask(&asked(&ask(&why), "data-ask")[0]);
        assert!(reasons.contains("rests on w=2. With w=1,"), "{reasons}");
        assert!(reasons.contains("3 of the 9 nodes stand for all"), "{reasons}");
        let run = ask(&run_in(&reasons));
        assert!(run.contains("<svg") && run.contains("W=1"), "{run}");
        assert!(run.contains("3 of the 9 nodes stand for all"), "{run}");
        assert!(links(&run).contains(&Query::new("check").with("text", text).to_string()));
    }
}
