//! Runs `dynamo audit --history` on history files in the formats that other programs and people
//! write.
#![cfg(feature = "verify")]

use crate::support::{command, finish};
use serde_json::Value;
use std::fs;
use std::io::Read as _;

/// A history of one register: a write, and a concurrent read that returns the written value.
const EVENTS: [&str; 4] = [
    r#"{"process": 0, "type": "invoke", "f": "write", "key": "x", "value": 3, "time": 1000}"#,
    r#"{"process": 1, "type": "invoke", "f": "read", "key": "x", "time": 1200}"#,
    r#"{"process": 0, "type": "ok", "f": "write", "key": "x", "value": 3, "time": 1900}"#,
    r#"{"process": 1, "type": "ok", "f": "read", "key": "x", "value": 3, "time": 2100}"#,
];

fn audit(history: impl AsRef<[u8]>, flags: &str) -> (Option<i32>, String, String) {
    run(history, &format!("--json {flags}"))
}

fn run(history: impl AsRef<[u8]>, flags: &str) -> (Option<i32>, String, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("history");
    fs::write(&file, history).expect("it can be written");
    finish(command("audit --history").arg(&file).args(flags.split_whitespace()))
}

/// Audits `history`. Returns the JSON output, and each violated property with its number of
/// violations.
fn judged(history: impl AsRef<[u8]>, flags: &str) -> (Value, Vec<(String, u64)>) {
    let (code, out, errors) = audit(history, flags);
    assert!(matches!(code, Some(0 | 1)), "{out}{errors}");
    let said: Value = serde_json::from_str(&out).expect("JSON");
    let properties = said["properties"].as_array().expect("a list");
    let count =
        |it: &Value| (it["property"].as_str().unwrap().into(), it["violations"].as_u64().unwrap());
    let counts = properties.iter().map(count).filter(|(_, count)| *count > 0).collect();
    (said, counts)
}

/// Builds a history in EDN format. Each operation is a function name, its value at the invocation,
/// and its value at the completion.
fn edn(operations: &[(&str, &str, &str)]) -> String {
    let events = operations.iter().map(|(f, call, answer)| {
        format!(
            "{{:process 0, :type :invoke, :f :{f}, :value {call}}}\n{{:process 0, :type :ok, :f :{f}, :value {answer}}}\n"
        )
    });
    events.collect()
}

#[test]
fn the_same_events_are_read_however_they_are_saved() {
    let lines = EVENTS.join("\n");
    let list = format!("[{}]", EVENTS.join(", "));
    let indented: Value = serde_json::from_str(&list).unwrap();
    let indented = serde_json::to_string_pretty(&indented).unwrap();
    let wide: Vec<u8> =
        [0xFEFF].into_iter().chain(lines.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    // The same events grouped by client, as if the clients' logs were concatenated.
    let logs = [0, 2, 1, 3].map(|index| EVENTS[index]).join("\n");
    let half = format!("{lines}\n{}", &EVENTS[0][..30]);
    for history in [
        lines.clone().into_bytes(),
        lines.replace('\n', "\r\n").into_bytes(),
        list.into_bytes(),
        indented.into_bytes(),
        format!("\u{feff}{lines}").into_bytes(),
        wide,
        logs.into_bytes(),
        half.into_bytes(),
    ] {
        let (said, violations) = judged(&history, "");
        assert_eq!((said["operations"].as_u64(), violations), (Some(2), vec![]), "{said}");
    }
}

#[test]
fn a_verdict_on_a_set_counts_the_missing_elements() {
    let adds = ["1", "2", "3", "4", "5"].map(|element| ("add", element, element));
    let (code, said, _) = run(edn(&[&adds[..], &[("read", "nil", "#{1 4}")]].concat()), "");
    assert_eq!(code, Some(1), "{said}");
    assert!(said.contains("(3 of 5 elements are missing)"), "{said}");
}

#[test]
fn the_answers_decide_what_the_store_is() {
    let counter = edn(&[("add", "2", "2"), ("add", "3N", "3N"), ("read", "nil", "5")]);
    let set = edn(&[("add", "2", "2"), ("add", "3", "3"), ("read", "nil", "#{2 3}")]);
    let overwritten = edn(&[("put", "1", "1"), ("put", "2", "2"), ("get", "nil", "2")]);
    let text =
        edn(&[("append", "\"a\"", "nil"), ("append", "\"b\"", "nil"), ("get", "nil", "\"ab\"")]);
    let from_0 = edn(&[("read", "nil", "0"), ("write", "7", "7"), ("read", "nil", "7")]);
    for (history, kind, initial) in [
        (&counter, "a counter", None),
        (&set, "a set", None),
        (&overwritten, "a register", None),
        (&text, "a register", None),
        (&from_0, "a register", Some("0")),
    ] {
        let (said, violations) = judged(history, "");
        assert!(said["judged-as"].as_str().unwrap().starts_with(kind), "{said}");
        assert_eq!((said["initial"].as_str(), violations), (initial, vec![]), "{said}");
    }
    // The flag `--initial` sets the register's initial value. It overrides the value that the audit
    // infers from the history.
    assert!(!judged(&from_0, "--initial 1").1.is_empty());
    assert!(!judged(&overwritten, "--store siblings").1.is_empty());
}

/// Builds a history in EDN format from events such as `0 invoke add 1`, separated by `;`. The type
/// `do` stands for an `invoke` followed by its `ok`. The type `final` is like `do`, but marks a
/// final read.
fn events(short: &str) -> String {
    let event = |short: &str| {
        let [process, kind, f, value] = short.trim().splitn(4, ' ').collect::<Vec<_>>()[..] else {
            panic!("{short} needs four words")
        };
        let line = |kind: &str, value: &str, more: &str| {
            format!("{{:process {process} :type :{kind} :f :{f} :value {value}{more}}}\n")
        };
        match kind {
            "do" if f != "read" => line("invoke", value, "") + &line("ok", value, ""),
            "do" => line("invoke", "nil", "") + &line("ok", value, ""),
            "final" => line("invoke", "nil", "") + &line("ok", value, " :final? true"),
            _ => line(kind, value, ""),
        }
    };
    short.split(';').map(event).collect()
}

/// Audits the history that `short` describes. Asserts that it violates exactly `properties`, and
/// that the output contains `words`.
#[track_caller]
fn refutes(short: &str, properties: &str, words: &str) {
    let (said, violations) = judged(events(short), "");
    let refuted: Vec<&str> = violations.iter().map(|(property, _)| property.as_str()).collect();
    assert_eq!(refuted.join(" "), properties, "{short}\n{said}");
    assert!(said.to_string().contains(words), "{short}\n{said}");
    assert!(!said.to_string().contains("inconclusive"), "{short}\n{said}");
}

#[test]
fn a_removed_item_must_stay_out_of_the_cart() {
    for remove in ["delete", "remove"] {
        let cart = format!("0 do add :tea; 0 do add :jam; 0 do {remove} :tea");
        let then =
            |rest: &str, properties, words| refutes(&format!("{cart}; {rest}"), properties, words);
        then("1 final read #{:jam}", "", "a set");
        then("0 do add :tea; 1 final read [:tea :jam]", "", "a set");
        then(
            "1 do read #{:tea :jam}",
            "regular linearizable",
            "tea is back after the remove of line 5",
        );
        then("1 final read #{:tea :jam}", "no-lost-write regular linearizable", "is lost");
        then("1 final read #{}", "no-lost-write regular linearizable", "misses jam of line 3");
        then("0 do read #{:tea :jam}", "read-your-writes regular linearizable", "its own write");
        then("1 do read #{:jam :gin}", "regular linearizable", "gin, which nobody had added");
        then("1 do read [:jam :jam]", "linearizable no-false-concurrency", "jam is there twice");
    }
    refutes("0 do put 1; 0 do put 2; 0 do delete 1; 1 do read [2]", "", "a set");
    refutes(
        "0 do add [:a 1]; 0 do add [:b 1]; 0 do remove [:a 1]; 1 do read [:b [1]]",
        "",
        "a set",
    );
}

#[test]
fn a_remove_without_an_answer_may_take_effect_once() {
    let cart = "0 do add 1; 0 invoke remove 1; 0 info remove 1";
    refutes(&format!("{cart}; 1 do read #{{1}}; 1 final read #{{}}"), "", "a set");
    let back = format!("{cart}; 1 do read #{{1}}; 1 do read #{{}}; 1 do read #{{1}}");
    refutes(&back, "monotonic-reads linearizable", "it had read that 1 was removed");
    let failed = "0 do add 1; 0 invoke remove 1; 0 fail remove 1; 1 do read #{}";
    refutes(failed, "regular linearizable", "misses 1 of line 1");
}

#[test]
fn a_counter_ends_too_low_too_high_or_right() {
    // The stale read refutes `regular` and `linearizable`, whatever the final read returns.
    let ends = |sum| format!("0 do add 4; 1 do read 0; 0 do add 6; 1 final read {sum}");
    refutes(&ends(10), "regular linearizable", r#""no-lost-write","verdict":"holds""#);
    refutes(&ends(4), "no-lost-write regular linearizable", "6 too low");
    refutes(&ends(16), "regular linearizable no-false-concurrency", "an add counts twice");

    let unsure = |sum| format!("0 do add 4; 0 invoke add 6; 0 info add 6; 1 final read {sum}");
    refutes(&unsure(4), "", "a counter");
    refutes(&unsure(10), "", "a counter");
    refutes(&unsure(8), "regular linearizable no-false-concurrency", "no choice of the adds");

    refutes("0 do add -2; 1 final read 0", "no-lost-write regular linearizable", "2 too high");
    refutes("0 invoke add 1; 1 do read 0; 0 ok add 1; 1 final read 1", "", "a counter");
    let from_7 = events("1 do read 7; 0 do inc nil; 0 do decrement 3; 1 final read 5");
    assert_eq!(judged(from_7, "--initial 7").1, []);
}

#[test]
fn a_call_and_an_answer_that_disagree_are_refused_with_both_lines() {
    for (right, wrong, cause) in [
        ("\"x\"", "\"X\"", "line 1 has the key \"x\", but its answer in line 3 has \"X\""),
        ("write", "read", "line 1 has the operation \"write\", but its answer in line 3 has"),
        (": 3", ": 4", "line 1 has the value \"3\", but its answer in line 3 has \"4\""),
    ] {
        let mut events = EVENTS.map(String::from);
        events[2] = events[2].replace(right, wrong);
        is_refused(&events.join("\n"), cause);
        is_refused(&format!("[{}]", events.join(",")), "its answer in line 1 (event 3)");
    }
    let pairs = events("0 do write [:a 1]; 0 invoke read [:a nil]; 0 ok read [:b 1]");
    is_refused(&pairs, "line 3 has the key \"a\", but its answer in line 4 has \"b\"");
}

#[track_caller]
fn is_refused(history: &str, cause: &str) {
    let (code, out, errors) = audit(history, "");
    let said = (out + &errors).replace("\\\"", "\"");
    assert!(code == Some(64) && said.contains(cause), "{history}\n{said}");
}

#[test]
fn an_operation_that_cannot_be_checked_is_refused() {
    for (short, cause) in [
        ("0 do write 1; 0 do scan nil", "line 3: `f` is scan"),
        ("0 invoke write 1; 0 done write 1", "line 2: `type` is \"done\""),
        ("0 do write 1; 0 ok write 1", "line 3: client 0 gets an answer without a call"),
        ("0 do add 1; 0 do delete nil; 0 do read #{}", "line 3: this delete names no element"),
        ("0 do add #{1 2}; 0 do read #{1 2}", "line 1: this add names a set"),
        ("0 do add 1; 0 do read #{1}; 0 do read 1", "line 6: a read of a set returns 1"),
        ("0 do add 1; 0 do read {1 2}", "line 4: a read of a set returns {1 2}"),
        ("0 do add 1; 0 do delete 1; 0 do read 0", "line 3: a counter has no delete"),
        ("0 do add 1; 0 do read :many", "line 4: a counter takes whole numbers"),
        ("0 do add 1; 0 do put 2", "put in line 3 and add in line 1"),
        ("0 do write 1; 0 do read #{1}", "line 4: a read returns the collection #{1}"),
        ("0 do write [:a 1]; 0 do write 2", "line 3 names no key, but line 1 does"),
        ("0 do write 1; 0 do write [2; 0 do read 7", "line 3: this record is not closed"),
    ] {
        is_refused(&events(short), cause);
    }
}

#[test]
fn what_the_verdicts_do_not_cover_is_counted_in_text_and_json() {
    let no_value = events("0 invoke read nil") + "{:process 0 :type :ok :f :read :result 1}";
    let two_keys = "0 do write [:a 1]; 0 do write [:b 1]; 0 do read [:a 1]";
    for (history, what, count, line) in [
        (events("0 do read 0; :nemesis info kill nil; :nemesis info heal nil"), "nemesis", 2, 3),
        (events("0 invoke write 1; 0 do read 1; 1 invoke read nil"), "unanswered", 2, 1),
        (no_value, "read-without-value", 1, 2),
        (events("0 do add 1; 0 invoke add 1; 0 ok add 2; 0 do read 2"), "answer-of-add", 1, 4),
        (events("0 do write 1; 0 do delete 2; 0 do read nil"), "value-of-delete", 1, 3),
        (events("0 do put 1; 0 do delete nil; 0 do read [1]"), "delete-without-context", 1, 3),
        (events(two_keys), "never-read", 1, 3),
        (events(&format!("{two_keys}; 0 final read [:b 1]")), "no-final-read", 1, 1),
    ] {
        let said = judged(&history, "").0;
        let [caveat] = &said["caveats"].as_array().expect("a list")[..] else { panic!("{said}") };
        let found = (&caveat["what"], &caveat["count"], &caveat["first-line"]);
        assert_eq!(found, (&what.into(), &count.into(), &line.into()), "{said}");
        let text = run(&history, "").1;
        assert!(text.contains(&format!(": {count}, first in line {line}.")), "{text}");
    }
    assert_eq!(judged(EVENTS.join("\n"), "").0["caveats"], Value::Array(vec![]));
}

#[test]
fn many_writers_at_once_fit_an_order() {
    let event = |client: usize, kind: &str| {
        format!("{{:process {client} :type :{kind} :f :write :value {client}}}\n")
    };
    let calls: String = (0..24).map(|client| event(client, "invoke")).collect();
    let answers: String = (0..24).map(|client| event(client, "ok")).collect();
    let read = "{:process 99 :type :invoke :f :read}\n{:process 99 :type :ok :f :read :value 23}\n";
    assert_eq!(judged(calls + &answers + read, "").1, []);
}

#[test]
fn a_wrong_answer_counts_once() {
    let history = "{:process 1 :type :invoke :f :read :value nil}\n{:process 2 :type :invoke :f :write :value 3}\n\
                   {:process 2 :type :fail :f :write :value 3}\n{:process 1 :type :ok :f :read :value 3}\n";
    let one = |property: &str| (property.to_string(), 1);
    assert_eq!(judged(history, "--initial nil").1, [one("regular"), one("linearizable")]);
}

#[test]
fn what_is_no_history_is_refused_with_the_cause() {
    let deep = format!("{{:a {}{}}}", "[".repeat(10_000), "]".repeat(10_000));
    for prefix in ["#a ", "#a\u{a0}", "#_", "#a #_ 1 ", "#a ; \"\n"] {
        is_refused(&format!("{{:a {}1}}", prefix.repeat(20_000)), "nested more than 64 levels");
    }
    for (history, cause) in [
        (deep.as_str(), "line 1: a record is nested more than 64 levels deep"),
        ("time,latency\n1,2\n", "a history has JSON objects or EDN maps"),
        ("{\"process\": 0, \"type\" 5}\n", "line 1: no JSON"),
        ("{\"process\": 0, \"type\": \"invoke\"}\n", "line 1: the event has no `f`"),
        ("{\"value\": 18446744073709551617}\n", "line 1: a number is too large"),
    ] {
        is_refused(history, cause);
    }
    // An empty history is inconclusive, not a pass.
    assert_eq!(audit("", "").0, Some(2));
}

#[test]
fn values_of_different_types_differ() {
    let both = "regular linearizable";
    refutes("0 do write 7; 1 do read \"7\"", both, "differ only in type");
    refutes("0 do write [1 :a]; 1 do read [1 \"a\"]", both, "differ only in type");
    refutes("0 do add 7; 1 do read [\"7\"]", both, "nobody had added");
    refutes("0 do write 7; 0 do write \"7\"; 1 do read \"7\"", "", "a register");
    refutes("0 do append 7; 1 do read \"7\"", "", "a register");
    is_refused(&events("0 do add 1; 0 do add 2; 1 do read \"3\""), "mix a number and a string");
    is_refused(&events("0 do write [1 2]; 1 do read [\"1\" 2]"), "key 1 has different types");
}

#[test]
fn a_guessed_initial_value_does_not_pass_a_history() {
    for (short, initial) in [
        ("0 do read 3; 0 do write 1", 3),
        ("0 do write [:a 0]; 0 do read [:b 0]", 0),
        ("0 do read -7; 0 do add 1", -7),
    ] {
        let codes = ["", "--initial nil", &format!("--initial {initial}")]
            .map(|flags| audit(events(short), flags).0);
        assert_eq!(codes, [2, 1, 0].map(Some), "{short}");
    }
}

#[test]
fn a_reason_names_the_delete_or_the_failed_write() {
    let both = "regular linearizable";
    refutes("0 do write 1; 0 do delete nil; 1 do read 1", both, "1 was deleted in line 3");
    refutes("0 do write 1; 1 do read nil", both, "1 was written before");
    refutes("0 invoke add 1; 0 fail add 1; 1 do read [1]", both, "add failed in lines 1 and 2");
    for (count, why) in [(64, "write failed in lines 1 and 2"), (65, "no recent successful")] {
        let failed = (0..count).map(|it| format!("0 invoke write {it}; 0 fail write {it};"));
        // The final read of `nil` rules out that 0 was the register's initial value. So the read of
        // 0 can only come from the failed write.
        refutes(&format!("{}1 do read 0; 1 do read nil", String::from_iter(failed)), both, why);
    }
}

#[test]
fn a_history_that_is_valid_from_some_first_value_is_not_refuted() {
    for valid in [
        "0 invoke cas [2 3]; 0 fail cas [2 3]; 1 do read 0; 0 do write 0",
        "0 do cas [4 1]; 1 do read 1",
        "0 invoke write 1; 1 do read 4; 0 ok write 1; 1 do read 1",
        "0 invoke cas [0 2]; 0 info cas [0 2]; 1 do read 2; 1 do cas [2 0]",
    ] {
        let (code, output, _) = audit(events(valid), "");
        assert!(code == Some(2) && output.contains("add --initial "), "{valid}\n{output}");
        assert_eq!(audit(events(valid), "--initial nil").0, Some(1), "{valid}");
    }
    assert_eq!(audit(events("0 do cas [4 1]; 1 do read 4"), "").0, Some(1));
}

#[test]
fn the_forms_of_jepsen_and_maelstrom_are_read() {
    refutes("0 do broadcast 1; 1 final read [1]", "", "a set");
    refutes("0 do broadcast 1; 1 final read []", "no-lost-write regular linearizable", "is lost");
    refutes("0 do write [:k 1]; 0 do cas [:k 1 2]; 1 do read [:k 2]", "", "a register");
    let text = ":nemesis\t:info\t:start\tCut off {\n0\t:invoke\t:write\t[1 \"a b\"]\n\
                0\t:info\t:write\t[1 \"a b\"]\ttimed out :(\n1\t:invoke\t:read\t[1 nil]\n\
                1\t:ok\t:read\t[1 \"a b\"]\n";
    let logged = text.lines().map(|line| format!("INFO  jepsen.util - {line}\r\n")).collect();
    for text in [text.into(), text.replace('\t', "  "), logged] {
        assert_eq!(audit(&text, "").0, Some(0), "{text}");
        assert_eq!(audit(text.replacen("a b", "c", 2), "--initial nil").0, Some(1), "{text}");
        is_refused(&(text + "1 :invoke :write [1\n"), "line 6: an event has");
    }
}

#[test]
fn the_order_of_joined_logs_does_not_decide_a_verdict() {
    let log = |process: u8, f: &str, operations: &[(&str, u8, u8)]| {
        let event = |kind, value, time| {
            format!("{{:process {process} :type :{kind} :f :{f} :value {value} :time {time}}}\n")
        };
        String::from_iter(
            operations
                .iter()
                .map(|(value, from, to)| event("invoke", value, from) + &event("ok", value, to)),
        )
    };
    let two = [("1", 1, 5), ("2", 5, 9)];
    for (writes, reads, code) in [
        (&two[..1], &[("nil", 5, 6)][..], 0),
        (&two[..1], &[("nil", 6, 7)], 1),
        (&two, &[("nil", 2, 5), ("nil", 5, 6)], 0),
        (&two, &[("2", 2, 5), ("2", 5, 6)], 0),
        (&two, &[("nil", 2, 5), ("1", 5, 6), ("1", 10, 11)], 1),
        (&two, &[("2", 2, 5), ("nil", 5, 6)], 2),
    ] {
        for writer in [0, 1] {
            let (one, other) = (log(writer, "write", writes), log(1 - writer, "read", reads));
            for history in [format!("{one}{other}"), format!("{other}{one}")] {
                let (found, said, _) = audit(&history, "");
                assert_eq!(found, Some(code), "{history}{said}");
            }
        }
    }
}

#[test]
fn times_that_are_not_used_are_reported() {
    let text = run(EVENTS.join("\n").replace("1200", "\"noon\""), "").1;
    assert!(text.contains("the order of the file is used"), "{text}");
}

#[test]
fn a_reason_tells_keys_from_values() {
    let history =
        EVENTS.join("\n").replace("\"x\"", "1").replace("3, \"time\": 2100", "1, \"time\": 2100");
    let (_, said, _) = run(history, "--initial nil");
    assert!(said.contains("reads 1 from key 1") && said.contains("but key 1 could"), "{said}");
}

#[test]
fn an_endless_history_is_refused() {
    let said = crate::support::refusal(&crate::support::dynamo("audit --history /dev/zero"));
    assert!(said.contains("larger than 1 GiB"), "{said}");
}

#[test]
fn a_compressed_history_is_read_whole_or_refused() {
    let mut packed = Vec::new();
    for event in EVENTS {
        flate2::read::GzEncoder::new(event.as_bytes(), flate2::Compression::fast())
            .read_to_end(&mut packed)
            .unwrap();
    }
    assert_eq!(judged(&packed, ""), judged(EVENTS.concat(), ""));
    let (code, said, _) = audit(&packed[..packed.len() - 9], "");
    assert!(code == Some(64) && said.contains("gzip"), "{said}");
}

#[test]
fn other_lines_are_counted_but_a_damaged_event_is_refused() {
    let events = "@0 :invoke :write 3\n@0 :ok :write 3\n@1 :invoke :read nil\n\
                  @1 :fail :read nil [:no-leader {\n more info here\n}\n]\n@2 :invoke :read nil\n@2 :ok :read 3\n";
    let log = |logger| {
        let events =
            events.replace('@', &format!("12:00:00,000{{GMT}}\tINFO\t[worker] {logger}: "));
        format!(
            "INFO jepsen.core: Running test\n{events}INFO jepsen.core: Analysis\n2 :ok :read 3\n"
        )
    };
    for (text, skipped) in
        [(events.replace('@', ""), 3), (log("jepsen.util"), 6), (log("jepsen.print"), 6)]
    {
        let (said, violations) = judged(&text, "");
        assert_eq!(violations, []);
        assert_eq!(said["caveats"][0]["what"], "skipped-line");
        assert_eq!(said["caveats"][0]["count"], skipped);
        assert_eq!(audit(text.replace(":read 3", ":read 4"), "").0, Some(1));
        for damaged in ["2 :invok", ":invoke"] {
            is_refused(&text.replace("2 :invoke", damaged), "an event has");
        }
    }
    is_refused(&(events.replace('@', "") + "more\n"), "line 10: an event has");
    is_refused(&log("jepsen.util").repeat(2), "line 13: another test");
}
