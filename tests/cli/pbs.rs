//! Runs `dynamo pbs` as a user does.
#![cfg(feature = "verify")]

use crate::support::{dynamo_in, printed, refusal};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::{Command, Output};

fn pbs_in(folder: &Path, arguments: &str) -> Output {
    dynamo_in(folder, &format!("pbs {arguments}"))
}

fn pbs(arguments: &str) -> Output {
    pbs_in(Path::new("."), arguments)
}

/// The standard output of a successful run.
fn text_in(folder: &Path, arguments: &str) -> String {
    printed(&pbs_in(folder, arguments), 0)
}

fn text(arguments: &str) -> String {
    text_in(Path::new("."), arguments)
}

fn json(arguments: &str) -> Value {
    serde_json::from_str(&text(&format!("{arguments} --json"))).expect("one JSON object")
}

#[test]
fn json_has_quantiles_and_shares_each_with_an_interval() {
    let found =
        json("--distribution lnkd-disk --n 3 --r 1 --w 1 --t 0 10 --samples 200000 --seed 5");
    assert_eq!(found["distribution"], "lnkd-disk");
    assert_eq!([&found["n"], &found["r"], &found["w"]], [3, 1, 1]);
    assert_eq!((&found["samples"], &found["seed"]), (&200_000.into(), &5.into()));
    // The expected values come from Table 4 of the PBS paper (Probabilistically Bounded Staleness).
    // The paper's times until reads are consistent (t-visibility) are too small; see
    // `reports/pbs.md`.
    for (name, expected) in
        [("read-p999", 0.66), ("write-p999", 10.99), ("t-visibility-p999", 51.7)]
    {
        let value = found[format!("{name}-ms")].as_f64().expect(name);
        let interval = &found[format!("{name}-interval-ms")];
        let (low, high) = (interval[0].as_f64().expect(name), interval[1].as_f64().expect(name));
        assert!(low < value && value < high, "{name}: {low} {value} {high}");
        assert!((value / expected - 1.0).abs() < 0.1, "{name}: {value}");
    }
    let consistent = found["p-consistent"].as_array().expect("a list");
    for (point, (t, published)) in consistent.iter().zip([(0.0, 0.439), (10.0, 0.925)]) {
        let [p, low, high] = ["p", "low", "high"].map(|name| point[name].as_f64().expect(name));
        assert_eq!(point["t-ms"], t);
        assert!(low < p && p < high && (p - published).abs() < 0.01, "{point}");
    }
    assert_eq!(consistent.len(), 2);
    let within = &found["p-within-k-versions"][1];
    assert_eq!(within["k"], 2);
    assert!((within["p"].as_f64().unwrap() - 5.0 / 9.0).abs() < 1e-12, "{within}");
}

#[test]
fn the_result_depends_on_the_seed_and_not_on_threads() {
    let with = |more: &str| text(&format!("--distribution wan --samples 200000 --json {more}"));
    assert_eq!(with("--threads 1"), with("--threads 3"));
    assert_eq!(with("--threads 1"), with(""));
    assert_ne!(with("--seed 1"), with("--seed 2"));
}

#[test]
fn a_strict_quorum_is_reported() {
    let arguments = "--distribution ymmr --r 2 --w 2 --samples 10000";
    let table = text(arguments);
    assert!(table.contains("R + W > N: every read is consistent."), "{table}");
    let found = json(arguments);
    assert_eq!(found["t-visibility-p999-ms"], 0.0);
    assert!(found["p-consistent"].as_array().unwrap().iter().all(|point| point["p"] == 1.0));
}

#[test]
fn too_few_samples_give_no_upper_bound() {
    let arguments = "--distribution lnkd-ssd --samples 100";
    assert_eq!(json(arguments)["read-p999-interval-ms"][1], Value::Null);
    assert!(text(arguments).contains("? (too few samples)"));
}

#[test]
fn help_has_examples_that_work() {
    let help = text("--help");
    let lines = help.lines().map(|line| line.trim().split("  ").next().unwrap());
    let examples: Vec<_> = lines.filter_map(|line| line.strip_prefix("dynamo pbs ")).collect();
    assert_eq!(examples.len(), 3, "{help}");
    let folder = tempfile::tempdir().unwrap();
    for example in examples {
        text_in(folder.path(), &example.replace("100000", "1000"));
    }
    let picture = fs::read_to_string(folder.path().join("pbs.svg")).unwrap();
    assert!(picture.starts_with("<svg") && picture.trim_end().ends_with("</svg>"));
    assert_eq!(picture.matches("<circle").count(), 8, "one for each time");

    // Extract the example file from the help text.
    let file: String = help
        .lines()
        .skip_while(|line| !line.trim().starts_with("w = "))
        .take_while(|line| !line.trim().is_empty())
        .map(|line| format!("{line}\n"))
        .collect();
    fs::write(folder.path().join("own.toml"), file).unwrap();
    fs::write(folder.path().join("answers.txt"), "1.5\n\n2\n 0.5 \n").unwrap();
    text_in(folder.path(), "--distribution own.toml --samples 1000");
}

#[test]
fn a_file_gives_the_same_result_as_its_name() {
    let folder = tempfile::tempdir().unwrap();
    let ars = "{ exponential = { rate = 1.0 } }";
    let file =
        format!("w = {{ exponential = {{ rate = 0.1 }} }}\na = {ars}\nr = {ars}\ns = {ars}\n");
    fs::write(folder.path().join("own.toml"), file).unwrap();
    let found = |distribution: &str| {
        let arguments = format!("--distribution {distribution} --samples 100000 --json");
        let found: Value = serde_json::from_str(&text_in(folder.path(), &arguments)).unwrap();
        (found["p-consistent"].clone(), found["read-p999-ms"].clone())
    };
    assert_eq!(found("own.toml"), found("exponential:0.1:1"));
}

#[test]
fn a_saved_table_gives_the_same_result_as_its_samples_alone() {
    let folder = tempfile::tempdir().unwrap();
    let legs = ["w", "a", "r", "s"].map(|leg| format!("{leg} = {{ empirical = \"m.csv\" }}\n"));
    fs::write(folder.path().join("own.toml"), legs.concat()).unwrap();
    let found = |measured: &str| {
        fs::write(folder.path().join("m.csv"), measured).unwrap();
        let text = text_in(folder.path(), "--distribution own.toml --samples 2000");
        text.split_once('\n').expect("the first line says what was read").1.to_string()
    };
    let plain = found("4\n0.5\n30\n");
    assert_ne!(found("4\n0.5\n30\n34.5\n"), plain, "one more sample shows");
    let table = "Sent,Latency,Status\n901,4,200\n902,0.5,200\n903,30,200\n";
    for saved in [
        "\u{feff}4\n0.5\n30\n".to_string(),
        table.to_string(),
        format!("# Saved by the probe\n# Region: north\n{table}"),
        format!("Latency in May,,\n,,\n{table},,\nTotal,34.5,\n"),
    ] {
        assert_eq!(found(&saved), plain, "{saved}");
    }
}

#[test]
fn the_table_has_the_papers_values_beside_ours() {
    let table = text("--table --samples 20000");
    let rows: Vec<_> = table.lines().filter(|line| line.contains("lnkd-disk")).collect();
    assert_eq!(rows.len(), 6, "{table}");
    assert!(rows[0].contains("10.99") && rows[0].contains("45.5"), "{table}");
    assert_eq!(table.lines().count(), 2 + 5 * 6, "{table}");
}

#[test]
fn bad_input_is_refused_in_one_sentence() {
    for (arguments, complaint) in [
        ("--distribution wan --r 4", "R is 4, but N is 3; use 1 to 3"),
        ("--distribution wan --w 0", "W is 0, but N is 3"),
        ("--distribution wan --n 0", "N is 0; use 1 to 100"),
        ("--distribution wan --n 101", "N is 101; use 1 to 100"),
        ("--distribution wan --samples 0", "0 samples; use 1 to 100000000000"),
        ("--table --samples 0", "0 samples"),
        ("--distribution wan --t 0 -1", "t is -1; use milliseconds, 0 or more"),
        ("--distribution wan --t NaN", "t is NaN"),
        ("--distribution lnkd-dsk", "\"lnkd-dsk\" is unknown; did you mean lnkd-disk?"),
        ("--distribution YMMR-CODES", "did you mean ymmr-code?"),
        ("--distribution gaussian", "use lnkd-ssd, lnkd-disk, ymmr, ymmr-code, wan, exponential"),
        (
            "--distribution exponential:1",
            "use two rates, as in exponential:0.1:1: the second rate is missing",
        ),
        ("--distribution exponential:1:x", "\"x\" is not a number"),
        ("--distribution exponential:0:1", "the rate of an exponential delay is 0"),
        ("--distribution exponential:1:-1", "the rate of an exponential delay is -1"),
        ("--distribution none.toml", "cannot read none.toml"),
        ("--distribution wan --samples 10 --svg no/such/x.svg", "cannot write the plot to no/such"),
    ] {
        let message = refusal(&pbs(arguments));
        assert!(message.contains(complaint), "{arguments}: {message}");
        assert_eq!(message.trim_end().lines().count(), 1, "{arguments}: {message}");
    }
    for arguments in [
        "",
        "--distribution wan --t x",
        "--distribution wan --threads 0",
        "--distribution wan --table",
    ] {
        assert!(refusal(&pbs(arguments)).contains("error:"), "{arguments}");
    }
}

#[test]
fn damaged_files_are_refused_with_the_line() {
    let folder = tempfile::tempdir().unwrap();
    let whole = "w = { constant = 1 }\na = { constant = 1 }\nr = { constant = 1 }\n";
    for (file, measured, complaint) in [
        ("s = {", "", "own.toml, line 4: "),
        ("", "", "own.toml, line 1: missing field `s`"),
        ("s = { constant = 1 }\nx = 1", "", "own.toml, line 5: unknown field `x`"),
        ("s = { weibull = 1 }", "", "own.toml, line 4: unknown variant `weibull`"),
        ("s = { constant = -1 }", "", "own.toml: a constant delay is -1"),
        ("s = { constant = 1 }\nremote = -5", "", "own.toml: the way to remote replicas is -5"),
        ("s = { empirical = \"m.txt\" }", "1\n2\nx\n", "m.txt, line 3: \"x\" is not a delay"),
        ("s = { empirical = \"m.txt\" }", "1\n\n-2\n", "m.txt, line 3: \"-2\" is not a delay"),
        ("s = { empirical = \"m.txt\" }", "inf", "m.txt, line 1: \"inf\" is not a delay"),
        ("s = { empirical = \"m.txt\" }", "\n", "m.txt has 0 delays"),
        ("s = { empirical = \"m.txt\" }", "4,125\n8,000", "line 1: \"4,125\" is ambiguous"),
        ("s = { empirical = \"n.txt\" }", "", "cannot read n.txt"),
    ] {
        fs::write(folder.path().join("own.toml"), format!("{whole}{file}\n")).unwrap();
        fs::write(folder.path().join("m.txt"), measured).unwrap();
        let message = refusal(&pbs_in(folder.path(), "--distribution own.toml --samples 10"));
        assert!(message.contains(complaint), "{file}: {message}");
        assert_eq!(message.trim_end().lines().count(), 1, "{file}: {message}");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn ctrl_c_stops_it_without_results() {
    use std::io::Read as _;
    use std::{thread, time};
    let mut command = crate::support::command("pbs --distribution wan --samples 100000000000");
    command.stdout(std::process::Stdio::piped()).stderr(std::process::Stdio::piped());
    let mut child = command.spawn().expect("dynamo runs");
    let pid = child.id();
    let catches_it = || {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).expect("it runs");
        let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:")).expect("a mask");
        u64::from_str_radix(caught.trim(), 16).expect("a number") >> 1 & 1 == 1
    };
    while !catches_it() {
        assert_eq!(child.try_wait().expect("a child"), None, "it goes on");
        thread::sleep(time::Duration::from_millis(5));
    }
    Command::new("kill").args(["-INT", &pid.to_string()]).status().expect("kill runs");
    assert_eq!(child.wait().expect("it ends").code(), Some(2));
    let (mut out, mut errors) = (String::new(), String::new());
    child.stdout.take().unwrap().read_to_string(&mut out).unwrap();
    child.stderr.take().unwrap().read_to_string(&mut errors).unwrap();
    assert_eq!((out.as_str(), errors.as_str()), ("", "interrupted: there is no result\n"));
}

/// Runs `dynamo pbs` on measured latencies, and returns its JSON output. `table` is the text of the
/// measurement file, and `column` is appended to the file's name to select a column. All four
/// message delays of the model (W, A, R and S) are drawn from that file.
fn measured(table: &str, column: &str) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let legs = ["w", "a", "r", "s"].map(|leg| format!("{leg} = {{ empirical = \"m{column}\" }}\n"));
    fs::write(folder.path().join("own.toml"), legs.concat()).unwrap();
    fs::write(folder.path().join("m"), table).unwrap();
    let output = pbs_in(folder.path(), "--distribution own.toml --samples 100 --json");
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn the_output_names_the_samples_their_column_and_their_unit() {
    let section =
        |(op, us)| format!("{op} latency raw data: op, timestamp(ms), latency(us)\n{op},7,{us}\n");
    let ycsb = [("CLEANUP", 9), ("READ", 2000), ("UPDATE", 2000)].map(section).concat();
    for (table, about) in [
        ("2\n2\n", "2 samples from a list, in ms (assumed)"),
        ("delays\n2\n", "in ms (assumed)"),
        ("op,latency_usec\nget,2000\n", "1 sample from the column \"latency_usec\", in us"),
        ("LatencyNanos\n2000000\n", "in ns"),
        ("latencySeconds\n0.002\n", "in s"),
        ("latency (uSec)\n2000\n", "in us"),
        ("delay_us_read\n2000\n", "in us"),
        ("delay,unit\n2000,us\n2,ms\n", "the unit of each row"),
        ("n,delay,retry_count\n1,2,0\n2,2,5\n", "2 samples"),
        (&ycsb, "in us; sections: CLEANUP (left out), READ, UPDATE"),
    ] {
        let said = measured(table, "");
        assert!(said["measured"][0].as_str().is_some_and(|it| it.contains(about)), "{table}{said}");
        assert!((said["read-p999-ms"].as_f64().unwrap() - 4.0).abs() < 0.05, "{table}{said}");
    }
}

#[test]
fn a_table_whose_rows_are_not_samples_is_refused() {
    let clock = "elapsed,rtt\n10,3\n20,1\n30,2\n";
    for (table, column, cause) in [
        ("quantile,latency\n0.5,1\n0.99,9\n", "", "percentiles"),
        ("Value,Percentile,TotalCount\n1,0.5,50\n9,1,100\n", "#Value", "percentiles"),
        ("what,latency\np25,1\np50,2\np99,9\n", "", "percentiles"),
        ("what,latency\n50%,1\n99.9%,9\n", "", "percentiles"),
        ("latency;Number of requests\n1;90\n9;10\n", "", "histogram"),
        ("ms,count\n1,90\n9,10\n", "#ms", "histogram"),
        ("second,avgLatency\n1,2\n2,2\n", "", "summarises"),
        ("duration,mean,p99\n10,1,5\n10,1,6\n", "", "clock"),
        (clock, "", "columns elapsed, rtt, and elapsed looks like the benchmark's clock"),
        ("latency (cycles)\n900\n", "", "unit"),
        ("a,delay_us\nx,1\nb,delay_ms\nx,1\n", "", "line 3"),
    ] {
        let said = measured(table, column);
        assert!(said["error"].as_str().is_some_and(|it| it.contains(cause)), "{table}{said}");
    }
    assert!(measured(clock, "#elapsed")["error"].is_null());
}

#[test]
fn a_table_of_latencies_is_a_distribution() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("m.csv"), "latency,other\n2,5\n2,5\n").unwrap();
    for (name, expected) in [("m.csv", 4.0), ("m.csv#other", 10.0)] {
        let said = text_in(folder.path(), &format!("--distribution {name} --samples 9999 --json"));
        let found: Value = serde_json::from_str(&said).unwrap();
        for figure in ["read-p999-ms", "write-p999-ms"] {
            assert!((found[figure].as_f64().unwrap() - expected).abs() < 0.1, "{said}");
        }
    }
    assert!(refusal(&pbs("--distribution none.csv")).contains("cannot read none.csv"));
}
