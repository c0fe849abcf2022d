//! Tests the page's trace player: links to runs, alternative steps, and the search for violations
//! from the middle of a run.

use super::{ask, asked, links, run_in};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use dynamo_models::trace::{TraceFile, replay_on_core};
use dynamo_web::Query;

const GOES_BACK: &str = "run?n=3&r=2&w=2&quorum=strict&promise=monotonic-reads";

/// Returns the link to the complete run that the HTML `answer` shows.
fn whole(answer: &str) -> String {
    asked(answer, "data-whole").remove(0)
}

#[test]
fn the_link_of_a_run_shows_the_same_run() {
    let answer = ask(GOES_BACK);
    assert!(answer.contains("This breaks the guarantee"), "{answer}");
    assert_eq!(ask(&whole(&answer)), answer);
    let other = whole(&answer).replace("seal=", "seal=0");
    assert!(ask(&other).contains("another version"));
    let steps = Query::parse(&whole(&answer)).with("steps", "99");
    assert!(ask(&steps.to_string()).contains("another version"));
}

#[test]
fn every_step_that_is_offered_can_be_taken() {
    let link = Query::parse(&whole(&ask(GOES_BACK)));
    let begin = link.without(&["seal"]).with("steps", "");
    let choices = ask(&begin.ask("here").to_string());
    let steps: Vec<String> = links(&choices);
    assert!(steps.len() >= 2, "{choices}");
    for step in steps {
        let next = ask(&step);
        assert!(next.contains("class=\"player\""), "{step}: {next}");
    }
}

#[test]
fn what_can_still_go_wrong_is_found_and_shown() {
    let link = Query::parse(&whole(&ask(GOES_BACK))).without(&["seal"]);
    let begin = link.clone().with("steps", "").ask("ahead");
    let ahead = ask(&begin.to_string());
    assert!(ahead.contains("Refuted after"), "{ahead}");
    assert!(ask(&run_in(&ahead)).contains("This breaks the guarantee"));
    // With blocking read repair, no run breaks the guarantee.
    let safe = link.with("read-repair", "blocking").with("steps", "").ask("ahead");
    let ahead = ask(&safe.to_string());
    assert!(ahead.contains("without further faults"), "{ahead}");
    assert!(ahead.contains("holds from here"), "{ahead}");
}

/// Exports the run of `link` in `format`, and returns the text that a browser would save.
fn saved(link: &Query, format: &str) -> String {
    let answer = ask(&link.clone().with("format", format).to_string());
    let text =
        answer.strip_prefix("<pre class=\"file\">").and_then(|text| text.strip_suffix("</pre>"));
    let text = text.unwrap_or_else(|| panic!("{answer}"));
    text.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"").replace("&amp;", "&")
}

#[test]
fn runs_are_saved_in_formats_that_others_read() {
    let link = Query::parse(&whole(&ask(GOES_BACK))).ask("export");
    let file: TraceFile = serde_json::from_str(&saved(&link, "json")).unwrap();
    assert!(replay_on_core(&file).unwrap().refutes());
    assert!(saved(&link, "svg").starts_with("<svg"));
    assert!(saved(&link, "toml").starts_with("format = 1"));
    assert!(saved(&link, "txt").contains("monotonic-reads is false."));
}

/// Opens a file with this content in the page, and returns the page's response.
fn open(file: &str) -> String {
    ask(&Query::new("!open").with("file", BASE64_STANDARD.encode(file)).to_string())
}

#[test]
fn a_trace_file_opens_in_the_player() {
    let shown = ask(GOES_BACK);
    let json = saved(&Query::parse(&whole(&shown)).ask("export"), "json");
    let link = asked(&open(&json), "data-go").remove(0);
    assert!(link.len() < 2_000, "{} characters", link.len());
    let answer = ask(&link);
    assert!(answer.contains("This breaks the guarantee"), "{answer}");
    // Exporting the reopened run must give the original file again.
    assert_eq!(saved(&Query::parse(&whole(&answer)).ask("export"), "json"), json);
    let steps = links(&ask(&Query::parse(&link)
        .without(&["seal"])
        .with("steps", "")
        .ask("here")
        .to_string()));
    assert!(ask(&steps[0]).contains("class=\"player\""));
}

#[test]
fn a_scenario_opens_with_the_shortest_run_that_breaks_a_promise() {
    let scenario = r#"
format = 1
title = "What the nodes held at 14:03"
cluster = { nodes = 3, n = 3, r = 1, w = 1, quorum = "strict", anti-entropy = "off" }
client = [{ steps = ["put cart@0"] }]
past = { writes = ["v1 on 0 1"] }
expect = { regular = "holds" }
"#;
    let answer = ask(&asked(&open(scenario), "data-go").remove(0));
    assert!(answer.contains("This breaks the guarantee"), "{answer}");
    assert!(open("dynamo journal 1\n\u{0}").contains("This is the journal of a node"));
}

#[test]
fn a_damaged_trace_file_is_refused_with_the_step() {
    let json = saved(&Query::parse(&whole(&ask(GOES_BACK))).ask("export"), "json");
    let mut file = TraceFile::from_json(&json).unwrap();
    let digest = file.steps[2].digests.get_mut("n1").unwrap();
    *digest = digest.chars().rev().collect();
    let other = open(&file.to_json());
    assert!(other.contains("After step 3, n1 is in another state"), "{other}");
    file.steps.remove(0);
    assert!(open(&file.to_json()).contains("step 1"), "{}", open(&file.to_json()));
    for text in ["", "{}", &json[..json.len() / 2]] {
        let refused = open(text);
        assert!(refused.contains("class=\"refusal\""), "{refused}");
    }
    // A file that is not JSON opens in the scenario editor. The editor must escape HTML in it.
    let editor = ask(&asked(&open("<img src=x>"), "data-go").remove(0));
    assert!(editor.contains("&lt;img") && !editor.contains("<img src=x"), "{editor}");
}

#[test]
fn a_bug_of_the_museum_goes_with_its_decision() {
    assert!(ask("run?bug=A9").contains("This breaks the guarantee"));
    let safe = ask("run?bug=A9&decision=right");
    assert!(safe.contains("No run breaks it"), "{safe}");
    let walk = run_in(&safe);
    assert!(Query::parse(&walk).has("steps") && ask(&walk).contains("class=\"player\""));
}

#[test]
fn each_mechanism_of_a_scenario_links_to_its_run() {
    let verdicts = ask("verdicts?scenario=hint");
    let runs = links(&verdicts);
    let mechanisms = asked(&verdicts, "data-mechanism");
    assert_eq!(mechanisms, ["hint-kept", "hint-delivered", "hint-released", "fallback-put"]);
    for (mechanism, link) in mechanisms.iter().zip(&runs) {
        assert_eq!(asked(&ask(link), "data-reached"), [mechanism.as_str()]);
    }
    assert_eq!(asked(&ask(&runs[4]), "data-reached").len(), 4);
    assert_eq!(run_in(&ask("run?scenario=hint")), runs[4]);
    assert!(ask("run?scenario=hint&reaches=reaped").contains("No run reaches"));
    assert!(ask("run?scenario=hint&reaches=hint-eaten").contains("class=\"refusal\""));
}

#[test]
fn a_run_that_succeeds_has_a_link_and_a_file() {
    let shown = ask("run?scenario=hint&reaches=hint-released");
    assert!(shown.contains("A run that succeeds"), "{shown}");
    let link = Query::parse(&whole(&shown));
    assert_eq!(ask(&link.to_string()), shown);
    let opened = ask(&asked(&open(&saved(&link.ask("export"), "json")), "data-go").remove(0));
    assert_eq!(asked(&opened, "data-reached"), ["hint-released"]);
    let begun = ask(&link.without(&["seal"]).with("steps", "").to_string());
    assert!(begun.contains("Your own run"), "{begun}");
}

#[test]
fn a_bound_on_delays_is_part_of_the_verdicts_and_of_their_links() {
    let page = links(&ask("check?scenario=hint-handoff-off"));
    assert!(page.contains(&"check?delays=1&scenario=hint-handoff-off".into()), "{page:?}");
    let verdicts = ask("verdicts?scenario=hint-handoff-off&delays=1");
    assert!(verdicts.contains("holds with up to 1 delay"), "{verdicts}");
    assert!(run_in(&verdicts).contains("delays=1"));
    let holding = ask("run?scenario=hint&property=converges&delays=2");
    assert!(holding.contains("holds with up to 2 delays"), "{holding}");
    assert!(ask("verdicts?scenario=hint&delays=0").contains("delays is 0"));
}

const ANY_DOWN: &str = r#"# My comment
format = 1
cluster = { nodes = 3, w = 2, n = 2, r = 1, quorum = "strict", anti-entropy = "off" }
client = [{ steps = ["put cart@0", "get cart@2"] }]
faults = { down = 1 }
expect = { available-writes = "?" }
outcomes = { "c0.1 = failed" = "never", "c0.2 = failed" = "?" }
"#;

#[test]
fn each_way_back_to_the_editor_has_the_text_as_it_was_typed() {
    let typed = Query::new("check").with("text", ANY_DOWN);
    for editor in [typed.clone(), typed.clone().with("delays", 1)] {
        assert!(ask(&editor.to_string()).contains("# My comment"));
        let mut runs = links(&ask(&editor.ask("verdicts").to_string()));
        runs.retain(|it| it.starts_with("run?"));
        assert_eq!(runs.len(), 3);
        for run in runs {
            let begin = Query::parse(&whole(&ask(&run))).without(&["seal"]).with("steps", "");
            let file = saved(&begin.ask("export"), "toml");
            assert!(if editor.has("delays") {
                file.contains("delays = 1")
            } else {
                file == ANY_DOWN
            });
            let further = ["here", "ahead"].map(|it| run_in(&ask(&begin.ask(it).to_string())));
            for run in further.iter().chain([&run]) {
                assert!(links(&ask(run)).contains(&editor.to_string()), "{run}");
            }
        }
    }
    assert!(links(&ask(&asked(&open(ANY_DOWN), "data-go")[0])).contains(&typed.to_string()));
}

#[test]
fn only_a_question_about_an_outcome_is_neither_kept_nor_broken() {
    let verdicts = ask(&Query::new("verdicts").with("text", ANY_DOWN).to_string());
    assert_eq!(asked(&verdicts, "<li class"), ["broken", "broken", "asked"]);
}

#[test]
fn a_choice_of_the_homework_changes_only_three_numbers() {
    let first = links(&ask(&Query::new("check").with("text", ANY_DOWN).to_string())).remove(0);
    let changed = ANY_DOWN.replace("n = 2, r = 1", "n = 3, r = 2");
    assert_eq!(Query::parse(&first).get("text"), Some(&*changed));
}

#[test]
fn the_last_round_has_the_verdicts_of_one_whole_check() {
    for name in ["lecture-322-concurrent", "hint"] {
        let mut answer = ask(&format!("verdicts?scenario={name}&states=2"));
        assert!(answer.contains("verdicts open after"), "{answer}");
        while let Some(next) = asked(&answer, "data-ask").pop() {
            answer = ask(&next);
        }
        assert_eq!(answer, ask(&format!("verdicts?scenario={name}")));
    }
}

/// Asserts that `link` plays a run of `steps` steps, and that the player's own links work too.
#[track_caller]
fn expect_whole_run(link: &str, steps: usize) {
    let shown = ask(link);
    assert!(shown.contains(&format!("step 0 of {steps}<")), "{shown}");
    assert_eq!(ask(&whole(&shown)), shown);
    let here = Query::parse(&asked(&shown, "data-link")[0]);
    let choices = ask(&here.with("steps", &asked(&shown, "data-path")[0]).to_string());
    for further in links(&choices) {
        assert!(ask(&further).contains(&format!(" of {}<", steps + 1)), "{further}");
    }
    let ahead = ask(&asked(&choices, "data-fill")[0]);
    assert!(ahead.contains("These are the runs that go on from here"), "{ahead}");
}

#[test]
fn a_trace_of_format_2_plays_whole_after_a_notice() {
    for (name, has_old_effects) in [("", false), ("-cut-off", true), ("-session", true)] {
        let path = format!("{}/tests/traces/golden/format-2{name}.json", env!("DYNAMO_MODELS"));
        let text = std::fs::read_to_string(path).unwrap();
        let opened = open(&text);
        assert!(opened.contains("its own digests were not compared"), "{opened}");
        let link = run_in(&opened);
        expect_whole_run(&link, TraceFile::from_json(&text).unwrap().steps.len());
        assert_eq!(ask(&link).contains("comes from a trace of format 2"), has_old_effects);
    }
}

const LATE_PUT: &str = r#"format = 1
cluster = { nodes = 1, n = 1, r = 1, w = 1, quorum = "strict", anti-entropy = "off" }
client = [{ steps = ["put k@0", "get k@0", "get k@0"] }]
faults = { crashes = 1 }
outcomes = { "c0.2 = none, c0.3 = v1" = "?" }
"#;

#[test]
fn a_run_with_a_late_put_plays_from_its_link_and_from_its_file() {
    let link = run_in(&ask(&Query::new("verdicts").with("text", LATE_PUT).to_string()));
    expect_whole_run(&link, 6);
    let file = saved(&Query::parse(&link).ask("export"), "json");
    assert!(file.contains("a late put reaches n0"), "{file}");
    expect_whole_run(&asked(&open(&file), "data-go")[0], 6);
}

#[test]
fn a_search_for_a_run_that_meets_its_limit_names_the_command() {
    let shown = ask(&format!("{GOES_BACK}&read-repair=blocking&faults=disk-loss"));
    assert!(shown.contains("a limit came"), "{shown}");
    assert!(shown.contains("blocking --faults 1 --show monotonic-reads --timeout 1h<"), "{shown}");
}

/// The link asks about `regular`, but the search begins in the scenario of `read-your-writes`.
#[test]
fn the_link_of_a_run_with_two_lost_disks_shows_the_same_run() {
    let shown = ask("run?n=2&r=1&w=2&quorum=strict&faults=disk-loss.disk-loss&promise=regular");
    assert!(shown.contains("Back to what this cluster guarantees"), "{shown}");
    let again = ask(&whole(&shown));
    assert!(again.contains("This breaks the guarantee"), "{again}");
}
