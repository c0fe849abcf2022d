//! Runs `dynamo cluster`, `get`, `put` and `delete` as a user does.

use crate::support::terminal;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(60);
const NODES: u16 = 3;

/// A simulated user of the command line, with a private folder and a private cluster.
struct User {
    folder: tempfile::TempDir,
    port: u16,
    cluster: Option<Child>,
}

impl User {
    fn new() -> User {
        let folder = tempfile::tempdir().unwrap();
        // Find three consecutive free ports. Each test process and each `User` tries different
        // ones. They are below the range of ephemeral ports.
        static USERS: AtomicU16 = AtomicU16::new(0);
        let user = USERS.fetch_add(1, Ordering::Relaxed);
        let start = 20_000 + (std::process::id() as u16 % 1_200) * 8 + user * 100;
        let free = |port: &u16| {
            (*port..port + NODES).all(|port| std::net::UdpSocket::bind(("127.0.0.1", port)).is_ok())
        };
        let port = (0..500).map(|i| start + i * 4).find(free).expect("free ports");
        User { folder, port, cluster: None }
    }

    fn log(&self) -> PathBuf {
        self.folder.path().join("log")
    }

    fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = crate::support::command("");
        command.args(arguments).env("XDG_STATE_HOME", self.folder.path());
        command.env("XDG_DATA_HOME", self.folder.path());
        command.env("DYNAMO_NODES", format!("127.0.0.1:{}", self.port));
        command.stdin(Stdio::null());
        command
    }

    fn run(&self, arguments: &[&str]) -> (Option<i32>, String) {
        text(&self.command(arguments).output().unwrap())
    }

    /// Runs a command whose standard output is `terminal`. Returns its exit code and standard error.
    fn run_on(&self, (_, terminal): &(File, File), arguments: &[&str]) -> (Option<i32>, String) {
        text(&self.command(arguments).stdout(terminal.try_clone().unwrap()).output().unwrap())
    }

    /// All siblings of a key, sorted.
    fn values(&self, key: &str) -> Vec<String> {
        let output = self.command(&["get", key, "--json"]).output().unwrap();
        let read: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let siblings = read["siblings"].as_array().unwrap().iter();
        let mut values: Vec<String> =
            siblings.map(|sibling| sibling["value"].as_str().unwrap().into()).collect();
        values.sort();
        values
    }

    /// Starts a shell that runs `script`. `$0` is the command `dynamo`.
    fn shell(&self, script: &str) -> Child {
        let dynamo = self.command(&[]);
        let mut shell = Command::new("sh");
        shell.args(["-c", script, env!("CARGO_BIN_EXE_dynamo")]);
        shell.envs(dynamo.get_envs().filter_map(|(name, value)| Some((name, value?))));
        shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap()
    }

    fn cluster_command(&self, flags: &[&str]) -> Command {
        let (data, port) = (self.data(), self.port.to_string());
        let mut command = self.command(&["cluster", "--port", &port, "--data"]);
        command.arg(data).args(flags);
        command
    }

    fn start(&mut self, flags: &[&str]) {
        self.launch(self.cluster_command(flags));
    }

    fn launch(&mut self, mut command: Command) {
        let log = File::create(self.log()).unwrap();
        let child = command.stdout(log).spawn().unwrap();
        self.cluster = Some(child);
        let deadline = Instant::now() + PATIENCE;
        while !fs::read_to_string(self.log()).unwrap().contains("nodes are up") {
            assert!(Instant::now() < deadline, "the cluster does not come up");
            sleep(Duration::from_millis(20));
        }
    }

    /// Stops the cluster with the signal that Ctrl-C sends.
    fn stop(&mut self) {
        let mut cluster = self.cluster.take().expect("it runs");
        let id = cluster.id().to_string();
        assert!(Command::new("kill").args(["-INT", &id]).status().unwrap().success());
        assert!(cluster.wait().unwrap().success());
    }
}

impl Drop for User {
    fn drop(&mut self) {
        if let Some(mut cluster) = self.cluster.take() {
            // Killing `dynamo cluster` also stops its nodes, because they exit when their standard
            // input closes.
            let _ = cluster.kill();
            let _ = cluster.wait();
        }
    }
}

fn text(output: &Output) -> (Option<i32>, String) {
    let all = [&output.stdout[..], &output.stderr[..]].concat();
    (output.status.code(), String::from_utf8(all).unwrap())
}

/// A pipe whose reading end is closed.
fn closed_pipe() -> Stdio {
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    writer.into()
}

fn contexts(folder: &Path) -> usize {
    fs::read_dir(folder.join("dynamo/contexts")).map_or(0, Iterator::count)
}

#[test]
fn a_node_outlives_the_reader_of_its_log() {
    let mut user = User::new();
    user.start(&["--nodes", "3"]);
    user.stop();
    let config = user.data().join("n0.toml");
    let mut command = user.command(&["node", "--config"]);
    let mut node = command
        .arg(config)
        .env("DYNAMO_LOG", "debug")
        .stderr(closed_pipe())
        .spawn()
        .expect("dynamo runs");
    let deadline = Instant::now() + PATIENCE;
    // Wait until the node that was just started is up. The other two nodes are down, so the get
    // always fails. But once this node is up, the error says that one replica has answered.
    while !user.run(&["get", "cart"]).1.contains("1 of 2 replicas") {
        assert_eq!(node.try_wait().unwrap(), None, "the node has died");
        assert!(Instant::now() < deadline, "the node does not answer");
    }
    let id = node.id().to_string();
    assert!(Command::new("kill").args(["-INT", &id]).status().unwrap().success());
    assert!(node.wait().unwrap().success());
}

#[test]
fn a_new_cluster_overwrites_no_node_file() {
    let user = User::new();
    let file = user.data().join("n1.toml");
    fs::create_dir(user.data()).unwrap();
    fs::write(&file, "# mine").unwrap();
    let (code, said) = text(&user.cluster_command(&[]).output().unwrap());
    assert!(code == Some(64) && said.contains("n1.toml, and would overwrite it"), "{said}");
    assert_eq!(fs::read_to_string(file).unwrap(), "# mine");
}

#[test]
fn a_node_that_refuses_requests_is_not_up() {
    let mut user = User::new();
    user.start(&["--nodes", "3"]);
    user.stop();
    let file = user.data().join("n2.toml");
    let usual = fs::read_to_string(&file).unwrap();
    fs::write(file, usual.replace("reserve-mib = 16", "reserve-mib = 1000000000")).unwrap();
    user.start(&[]);
    let said = fs::read_to_string(user.log()).unwrap();
    assert!(
        said.contains("2 nodes are up") && said.contains("refuses requests: disk full"),
        "{said}"
    );
}

#[test]
fn an_invalid_address_is_explained() {
    let (code, said) = User::new().run(&["get", "--node", "cart"]);
    assert_eq!(code, Some(64));
    assert!(said.contains("\"cart\" is not an address ("), "{said}");
    assert!(said.contains("a key or value goes before --node"), "{said}");
}

#[test]
fn the_replicas_that_answered_are_printed() {
    let mut user = User::new();
    user.start(&["--nodes", "3"]);
    let (code, said) = user.run(&["put", "cart", "apples", "--json", "--quorum", "strict"]);
    assert_eq!(code, Some(0));
    assert!(said.contains(r#""replicas":{"fallbacks":[],"owners":["n"#), "{said}");
    let (code, said) = user.run(&["get", "cart", "--verbose"]);
    assert_eq!(code, Some(0));
    assert!(said.starts_with("applesanswered by n"), "{said}");
    let (_, said) = user.run(&["get", "cart", "--json"]);
    assert!(said.contains(r#""replicas":{"fallbacks":[],"owners":["n"#), "{said}");
    let all: Vec<String> = (0..NODES).map(|i| format!("127.0.0.1:{}", user.port + i)).collect();
    let (code, said) = user.run(&["status", "--deep", "--wait", "60", "--node", &all.join(",")]);
    assert_eq!(code, Some(0), "{said}");
    assert!(said.contains("ready") && said.contains("replicas"), "{said}");
    user.stop();
    let (code, said) = user.run(&["status", "--timeout-ms", "50"]);
    assert_eq!(code, Some(1), "{said}");
    assert!(said.contains("no answer"), "{said}");
}

#[test]
fn a_session_at_the_terminal() {
    let mut user = User::new();
    user.start(&["--nodes", "3"]);

    let tty = terminal();
    assert_eq!(user.run_on(&tty, &["get", "cart"]), (Some(1), "not found\n".into()));
    assert_eq!(user.run_on(&tty, &["put", "cart", "apples"]), (Some(0), "stored\n".into()));
    assert_eq!(contexts(user.folder.path()), 0, "a stored put uses the context up");
    let (code, said) = user.run_on(&tty, &["put", "cart", "pears"]);
    assert_eq!(code, Some(0));
    assert!(said.contains("blind"), "{said}");
    assert_eq!(user.values("cart"), ["apples", "pears"]);
    user.run_on(&tty, &["get", "cart"]);
    assert_eq!(user.run_on(&tty, &["put", "cart", "both"]), (Some(0), "stored\n".into()));
    assert_eq!(user.run(&["get", "cart"]), (Some(0), "both".into()));

    // Another cluster cannot start on these ports.
    let (code, said) = text(&user.cluster_command(&["--nodes", "3"]).output().unwrap());
    assert_eq!(code, Some(64));
    assert!(said.contains("cannot listen on"), "{said}");

    // A second cluster cannot start with the same data folder either, even on other ports. The
    // failed start must not change any file.
    let config = fs::read_to_string(user.data().join("n0.toml")).unwrap();
    let elsewhere = user.port - NODES;
    let port = elsewhere.to_string();
    let mut rival = user.command(&["cluster", "--nodes", "3", "--port", &port, "--data"]);
    let (code, said) = text(&rival.arg(user.data()).output().unwrap());
    assert_eq!(code, Some(64));
    assert!(said.contains("a cluster is running in"), "{said}");
    assert_eq!(fs::read_to_string(user.data().join("n0.toml")).unwrap(), config);

    // A closed pipe causes no panic.
    let mut unread = user.command(&["get", "cart"]);
    unread.stdout(closed_pipe());
    assert_eq!(text(&unread.output().unwrap()), (Some(141), String::new()));
    user.stop();
    let (code, said) = text(&user.cluster_command(&["--nodes", "5"]).output().unwrap());
    assert_eq!(code, Some(64));
    assert!(said.contains("holds a cluster of 3 nodes"), "{said}");
    user.start(&[]);
    assert_eq!(user.run(&["get", "cart"]), (Some(0), "both".into()));
    assert_eq!(user.run(&["delete", "cart"]), (Some(0), "stored\n".into()));
    assert_eq!(user.run(&["get", "cart"]), (Some(1), "not found: deleted\n".into()));
    user.stop();

    // A node whose disk was erased recovers by itself.
    fs::remove_dir_all(user.data().join("n1")).unwrap();
    user.start(&[]);
    let nodes = format!("127.0.0.1:{}", user.port + 1);
    let deadline = Instant::now() + PATIENCE;
    while !user.run(&["status", "--node", &nodes, "--json"]).1.contains("\"refilling\":false") {
        assert!(Instant::now() < deadline, "the erased node does not recover");
        sleep(Duration::from_millis(100));
    }
    assert_eq!(
        user.run(&["get", "cart", "--node", &nodes]),
        (Some(1), "not found: deleted\n".into())
    );
    user.stop();

    let (code, said) = user.run(&["put", "cart", "x", "--no-context"]);
    assert_eq!(code, Some(1));
    assert!(said.contains("not applied: none of the nodes answers"), "{said}");
}

#[test]
fn a_cluster_restarts_with_its_changed_membership() {
    let mut user = User::new();
    user.start(&["--nodes", "3", "--n", "2"]);
    let node = format!("127.0.0.1:{}", user.port);
    let admin = |user: &User, verb: &[&str]| {
        let (code, said) = user.run(&[&["admin", "--node", &node], verb].concat());
        assert_eq!(code, Some(0), "{said}");
    };
    admin(&user, &["leave", "n2"]);
    admin(&user, &["commit", "--wait"]);
    user.stop();

    user.start(&[]);
    let greeting = fs::read_to_string(user.log()).unwrap();
    let last = user.port + 2;
    assert!(greeting.starts_with("2 nodes are up: "), "{greeting}");
    assert!(greeting.contains(&format!("no longer members: 127.0.0.1:{last}\n")), "{greeting}");
    user.stop();

    // After a membership change, `dynamo cluster` must refuse to restart the cluster on different
    // ports.
    let port = (user.port - NODES).to_string();
    let mut moved = user.command(&["cluster", "--port", &port, "--data"]);
    let (code, said) = text(&moved.arg(user.data()).output().unwrap());
    assert_eq!(code, Some(64));
    assert!(said.contains("leave --port out"), "{said}");
}

#[test]
fn a_value_comes_back_byte_for_byte() {
    let mut user = User::new();
    user.start(&["--nodes", "3"]);
    let bytes: Vec<u8> = (0..=255).collect();
    let file = user.folder.path().join("value");
    let large = (0..200_000_u64).map(|i| (i * i / 251) as u8).collect();
    for value in [bytes.clone(), Vec::new(), b"a\\b\n".into(), large] {
        fs::write(&file, &value).unwrap();
        let stored =
            user.command(&["put", "photo", "--replace", "--file"]).arg(&file).output().unwrap();
        assert_eq!(text(&stored), (Some(0), "stored\n".into()));
        // Copy a value by piping the output of a get into a put.
        let copy =
            user.shell(r#""$0" get photo | "$0" put copy - --replace 2>&1 && "$0" get copy"#);
        let copy = copy.wait_with_output().unwrap().stdout;
        let first_line = copy.iter().position(|byte| *byte == b'\n').unwrap();
        assert!(copy[first_line + 1..] == value, "{}", copy.len());
    }
    // Pass the value as a command-line argument. Leave out its first byte, because an argument
    // cannot contain a zero byte.
    let argument = OsStr::from_bytes(&bytes[1..]);
    assert!(
        user.command(&["put", "photo", "--replace"])
            .arg(argument)
            .output()
            .unwrap()
            .status
            .success()
    );
    assert_eq!(user.command(&["get", "photo"]).output().unwrap().stdout, bytes[1..]);
}

#[test]
fn a_put_replaces_only_what_its_own_terminal_has_shown() {
    let mut user = User::new();
    user.start(&["--nodes", "3"]);
    let (mine, other) = (terminal(), terminal());
    user.run(&["put", "cart", "old"]);
    user.run(&["get", "cart"]);
    assert_eq!(contexts(user.folder.path()), 0, "a get into a pipe saves nothing");
    let into = user.folder.path().join("into");
    user.run_on(&mine, &["get", "cart", "--into", into.to_str().unwrap()]);
    assert_eq!(contexts(user.folder.path()), 0, "the terminal has shown no value");
    user.run_on(&mine, &["get", "cart"]);
    let (_, said) = user.run(&["put", "cart", "script"]);
    assert!(said.contains("blind") && said.contains("--context FILE"), "{said}");
    assert!(user.run_on(&other, &["put", "cart", "other"]).1.contains("blind"));
    user.run_on(&other, &["get", "cart"]);
    assert_eq!(user.run_on(&mine, &["put", "cart", "new"]), (Some(0), "stored\n".into()));
    assert_eq!(user.values("cart"), ["new", "other", "script"]);

    let (code, said) = user.run_on(&other, &["delete", "cart"]);
    assert!(code == Some(1) && said.contains("your last get has not shown"), "{said}");
    user.run_on(&other, &["get", "cart"]);
    assert_eq!(user.run_on(&other, &["delete", "cart"]), (Some(0), "stored\n".into()));
    assert_eq!(user.run(&["get", "cart"]).0, Some(1));
}

#[test]
fn a_pipe_gets_one_value_or_none() {
    let mut user = User::new();
    user.start(&["--nodes", "3"]);
    user.run(&["put", "cart", "apples"]);
    user.run(&["put", "cart", "pears\n"]);
    let output = user.command(&["get", "cart"]).output().unwrap();
    assert_eq!((output.status.code(), output.stdout.len()), (Some(2), 0));
    let (_, said) = text(&output);
    assert!(said.contains("2 siblings") && said.contains("--into FOLDER or --json"), "{said}");
    assert!(said.contains("  apples\n") && said.contains("  pears\\n\n"), "{said}");
    assert!(user.run(&["put", "cart", "plums"]).1.contains("blind"));

    let (folder, seen) = (user.folder.path().join("versions"), user.folder.path().join("seen"));
    let seen = seen.to_str().unwrap();
    let into = |user: &User| {
        text(
            &user
                .command(&["get", "cart", "--context", seen, "--into"])
                .arg(&folder)
                .output()
                .unwrap(),
        )
    };
    assert_eq!(into(&user).0, Some(0));
    let files = ["1", "2", "3"].map(|name| fs::read_to_string(folder.join(name)).unwrap());
    assert_eq!(BTreeSet::from(files), ["apples", "pears\n", "plums"].map(String::from).into());
    let (code, said) = into(&user);
    assert!(code == Some(64) && said.contains("is not empty; name a new folder"), "{said}");
    let mut chosen = user.command(&["put", "cart", "--context", seen, "--file"]);
    let chosen = chosen.arg(folder.join("2")).output().unwrap();
    assert_eq!(text(&chosen), (Some(0), "stored\n".into()));
    assert_eq!(user.values("cart").len(), 1);
}

#[test]
fn a_write_with_a_named_context_replaces_only_what_that_get_has_read() {
    let mut user = User::new();
    user.start(&["--nodes", "3"]);
    let seen = user.folder.path().join("seen");
    let with_context =
        |words: &[&str]| user.run(&[words, &["--context", seen.to_str().unwrap()]].concat());
    user.run(&["put", "cart", "old"]);
    with_context(&["get", "cart"]);
    user.run(&["put", "cart", "other"]);
    assert_eq!(with_context(&["put", "cart", "new"]), (Some(0), "stored\n".into()));
    assert_eq!(user.values("cart"), ["new", "other"]);

    // The first get below saves a context in the file. The second get, without `--json`, prints no
    // value because the key has siblings. So it must discard the saved context, and the delete and
    // the put that name the file must fail.
    with_context(&["get", "cart", "--json"]);
    assert_eq!(with_context(&["get", "cart"]).0, Some(2));
    assert_eq!(with_context(&["delete", "cart"]).0, Some(1));
    assert_eq!(with_context(&["put", "cart", "third"]).0, Some(1));
    assert_eq!(user.values("cart"), ["new", "other"]);
}

#[test]
fn replace_and_delete_need_no_earlier_get() {
    let mut user = User::new();
    let (code, said) = user.run(&["put", "cart", "figs", "--replace", "--timeout-ms", "50"]);
    assert!(code == Some(1) && said.starts_with("not applied: --replace cannot read"), "{said}");

    user.start(&["--nodes", "3"]);
    let stored = (Some(0), "stored\n".into());
    user.run(&["put", "cart", "apples"]);
    user.run(&["put", "cart", "pears"]);
    assert_eq!(user.run(&["put", "cart", "plums", "--replace"]), stored);
    assert_eq!(user.run(&["get", "cart"]), (Some(0), "plums".into()));
    assert_eq!(user.run(&["put", "cart", "figs", "--replace"]), stored);

    assert_eq!(user.run(&["delete", "cart", "--replace"]), stored);
    for flags in [&[][..], &["--no-context"]] {
        user.run(&["put", "cart", "apples"]);
        assert_eq!(user.run(&[&["delete", "cart"], flags].concat()), stored);
    }
    assert_eq!(user.run(&["get", "cart"]), (Some(1), "not found: deleted\n".into()));
}

#[test]
fn a_put_after_a_restore_survives_an_import() {
    let mut user = User::new();
    let data = user.data();
    let (copy, export) = (data.with_extension("copy"), data.with_extension("jsonl"));
    let run = |user: &User, words: &[&str]| {
        let (code, said) = user.run(words);
        assert_eq!(code, Some(0), "{said}");
    };
    let put = |user: &User, value| run(user, &["put", "k", value, "--replace"]);
    user.start(&["--nodes", "3"]);
    put(&user, "1");
    user.stop();
    assert!(Command::new("cp").arg("-a").args([&data, &copy]).status().unwrap().success());
    user.start(&[]);
    put(&user, "2");
    put(&user, "3");
    run(&user, &["export", export.to_str().unwrap()]);
    user.stop();
    fs::remove_dir_all(&data).unwrap();
    assert_eq!(text(&user.cluster_command(&["--restored"]).output().unwrap()).0, Some(64));
    fs::rename(copy, data).unwrap();
    user.start(&["--restored"]);
    run(&user, &["status", "--wait", "60"]);
    put(&user, "4");
    run(&user, &["import", export.to_str().unwrap()]);
    assert!(user.values("k").contains(&"4".into()));
}

#[test]
fn exit_codes_tell_a_missing_key_from_a_failure_and_one_node_from_the_cluster() {
    let mut cluster = crate::support::Cluster::start(3, 3, 2, 2);
    let status = format!("status --timeout-ms 500 --node {}", cluster.address(0));
    cluster.succeeds("status --wait 60");
    cluster.succeeds(&status);
    cluster.exits(1, "get missing");
    cluster.stop(2);
    assert!(cluster.exits(1, &status).contains("no answer"));
    cluster.stop(1);
    cluster.exits(3, "get missing");
    cluster.stop(0);
    cluster.exits(3, "get missing --timeout-ms 100");
}

#[test]
fn the_same_command_finds_its_data_again_and_other_flags_do_not() {
    let mut user = User::new();
    let port = user.port.to_string();
    let runs = [
        (&[][..], None),
        (&["--r", "1"], None),
        (&["--temporary"], None),
        (&["--temporary"], None),
        (&[], Some("apples")),
    ];
    for (flags, expected) in runs {
        user.launch(user.command(&[&["cluster", "--nodes", "3", "--port", &port], flags].concat()));
        let (code, said) = user.run(&["get", "cart"]);
        assert_eq!((code == Some(0)).then_some(said.as_str()), expected, "{flags:?}");
        assert_eq!(user.run(&["put", "cart", "apples", "--replace"]).0, Some(0));
        user.stop();
    }
    let folder = user.folder.path().join(format!("dynamo/clusters/3-nodes-{port}"));
    assert!(folder.join("n0.toml").exists());
    assert!(fs::read_to_string(user.log()).unwrap().contains(folder.to_str().unwrap()));
}

#[test]
#[ignore = "needs the program `script` of util-linux"]
fn installed_script_keeps_the_context_of_a_terminal_whose_mode_changes() {
    let mut user = User::new();
    user.start(&["--nodes", "3"]);
    user.run(&["put", "k", "old"]);
    let in_terminal = |lines: &str| {
        let script = format!(r#"D="$0" script -qec '{lines}' /dev/null </dev/null"#);
        assert!(user.shell(&script).wait_with_output().unwrap().status.success());
    };
    in_terminal(r#""$D" get k; sleep 0.1; chmod g-w "$(tty)"; "$D" put k new; "$D" get k"#);
    in_terminal(r#""$D" put k other"#);
    assert_eq!(user.values("k"), ["new", "other"]);
}
