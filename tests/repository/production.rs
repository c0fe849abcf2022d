//! Checks which packages are compiled into a node for production.

use std::process::Command;

/// Lists the packages that `dynamo` depends on when Cargo is given these arguments.
fn packages(arguments: &[&str]) -> String {
    packages_of("dynamo", arguments)
}

fn has(packages: &str, name: &str) -> bool {
    packages.lines().any(|line| line.split(' ').next() == Some(name))
}

fn packages_of(package: &str, arguments: &[&str]) -> String {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args([
        "tree",
        "--offline",
        "--locked",
        "-e",
        "normal",
        "-p",
        package,
        "--prefix",
        "none",
    ]);
    let output = cargo.args(arguments).output().expect("cargo runs");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("text")
}

#[test]
fn a_production_node_has_no_checker_no_museum_and_no_simulator() {
    let (node, all) = (packages(&["--no-default-features"]), packages(&[]));
    for name in
        ["dynamo-engine", "dynamo-models", "dynamo-proofs", "dynamo-simulator", "stateright"]
    {
        assert!(has(&all, name), "{name}");
        assert!(!has(&node, name), "{name}");
    }
    assert!(has(&node, "dynamo-udp"));
    // The deliberate bugs of the museum are a Cargo feature of packages that a production node
    // needs. Checking the list of packages is therefore not enough. Check that the feature is off.
    let features = ["--format", "{p} {f}"];
    assert!(packages(&features).contains("museum"));
    assert!(!packages(&[&["--no-default-features"], &features[..]].concat()).contains("museum"));
}

#[test]
fn a_client_compiles_no_storage_engine() {
    let (client, node) = (packages_of("dynamo-client", &[]), packages_of("dynamo-udp", &[]));
    for name in ["fjall", "lsm-tree", "dynamo-server", "dynamo-udp"] {
        assert!(has(&node, name), "{name}");
        assert!(!has(&client, name), "{name}");
    }
}

/// The tests should enable the same Cargo features as a normal build. If a package's features
/// differ, Cargo compiles that package and all its dependents a second time.
#[test]
fn the_tests_reuse_the_build_of_the_command() {
    let features = |edges| {
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args("tree --offline --locked --prefix none -f {p}:{f} -e".split(' ')).arg(edges);
        let output = cargo.output().expect("cargo runs");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).expect("text").replace(" (*)", "")
    };
    let (command, tests) = (features("no-dev"), features("normal,build,dev"));
    let changed = command.lines().filter(|line| !tests.lines().any(|it| it == *line));
    let changed =
        std::collections::BTreeSet::from_iter(changed.filter_map(|it| it.split(' ').next()));
    assert_eq!(changed, ["dynamo-redis-gateway"].into(), "only the gateway gets a feature, `tls`");
}
