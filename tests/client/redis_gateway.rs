//! Tests `dynamo resp`, the gateway for Redis clients, with real nodes.

use crate::support::{Cluster, PATIENCE, Running, patient, wait_until};
use dynamo_protocol::settings::Settings;
use dynamo_text_files::private;
use dynamo_udp::client::{Key, Merge};
use dynamo_udp::local::Plan;
use redis_protocol::resp2::decode::decode;
use redis_protocol::resp2::types::{OwnedFrame, Resp2Frame as _};
use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::{Command, Stdio};

pub(crate) fn gateway(cluster: &Cluster, flags: &str) -> (Running, SocketAddr) {
    private::write(&cluster.folder().join("password"), b"sesame\r\n").unwrap();
    let mut command = cluster.command(format!("resp --listen 127.0.0.1:0 {flags}").trim());
    let (mut running, mut said) =
        (Running(command.stderr(Stdio::piped()).spawn().unwrap()), String::new());
    BufReader::new(running.0.stderr.as_mut().unwrap()).read_line(&mut said).unwrap();
    (running, said.split_whitespace().last().unwrap().parse().expect(&said))
}

pub(crate) struct Line(pub(crate) TcpStream);

impl Line {
    pub(crate) fn to(address: SocketAddr) -> Line {
        let socket = TcpStream::connect(address).unwrap();
        socket.set_read_timeout(Some(PATIENCE)).unwrap();
        Line(socket)
    }

    /// Sends a Redis command, and returns the strings of the reply, joined by spaces.
    pub(crate) fn ask(&mut self, command: &str) -> String {
        fn flat(frame: &OwnedFrame) -> String {
            match frame {
                OwnedFrame::Array(all) => Vec::from_iter(all.iter().map(flat)).join(" "),
                other => other.to_string().unwrap_or("nil".into()),
            }
        }
        let _ = self.0.write_all(format!("{command}\r\n").as_bytes());
        let (mut input, mut buffer) = (Vec::new(), [0; 4096]);
        while let Ok(length @ 1..) = self.0.read(&mut buffer) {
            input.extend(&buffer[..length]);
            if let Some((frame, _)) = decode(&input).unwrap() {
                return flat(&frame);
            }
        }
        "closed".into()
    }

    /// Reads and returns everything until the gateway closes the connection.
    pub(crate) fn rest(mut self) -> String {
        let mut text = String::new();
        self.0.read_to_string(&mut text).unwrap();
        text
    }
}

#[test]
fn a_key_whose_owners_are_down_is_in_doubt_and_can_be_set() {
    let mut cluster = Cluster::start(2, 1, 1, 1);
    let key = Key::from("old");
    let owner = cluster.client(0).put(&key, "v".into(), None).unwrap().primaries[0].0 as usize;
    assert!(!cluster.client(0).get(&"never".into()).unwrap().is_in_doubt());
    cluster.kill(owner);
    let mut client = cluster.client(1 - owner);
    wait_until("a doubt", || client.get(&key).unwrap().is_in_doubt());
    assert!(client.get_cart(&key, Merge::Union).unwrap().is_in_doubt());
    assert!(cluster.exits(3, "get old").contains("no owner of the key answered"));
    assert!(cluster.exits(3, "get old --json").contains("\"in-doubt\":true"));
    let (_gateway, address) = gateway(&cluster, "");
    let mut line = Line::to(address);
    for verb in ["GET", "MGET", "EXISTS", "TYPE", "DEL", "DYNAMO.GET"] {
        let reply = line.ask(&format!("{verb} old"));
        assert!(reply.starts_with("CLUSTERDOWN no owner"), "{verb}: {reply}");
    }
    assert_eq!([line.ask("SET old w"), line.ask("GET old")], ["OK", "w"]);
    cluster.restart(owner);
    wait_until("both values", || cluster.values(owner, "old") == ["v", "w"]);
}

#[test]
fn a_cr_does_not_shorten_the_password() {
    let cluster = Cluster::start(1, 1, 1, 1);
    private::write(&cluster.folder().join("long"), b"open\rsesame\n").unwrap();
    let (_gateway, address) = gateway(&cluster, "--password-file long");
    assert!(Line::to(address).ask("AUTH open").starts_with("WRONGPASS"));
    assert_eq!(Line::to(address).ask("*2\r\n$4\r\nAUTH\r\n$11\r\nopen\rsesame"), "OK");
}

#[test]
fn commands_answer_as_those_of_redis_or_say_that_they_do_not() {
    let cluster = Cluster::start_changed(&patient(3), &Cluster::seal);
    let (_gateway, address) =
        gateway(&cluster, "--password-file password --secrets client.secrets");
    let mut line = Line::to(address);
    for (command, reply) in [
        ("SET a 0", "NOAUTH …"),
        ("HELLO 3", "NOAUTH …"),
        ("AUTH sesame", "OK"),
        ("GET a", "nil"),
        ("SET a 1", "OK"),
        ("set a 2", "OK"),
        ("SET b 3", "OK"),
        ("SET a 4 NX", "ERR this store cannot read and write a key atomically…"),
        ("SET a 4 ex 300", "ERR keys cannot expire here…"),
        ("SET a 4 NX PX 300", "ERR keys cannot expire here, and this store cannot…"),
        ("SETEX a 300 4", "ERR unknown command 'setex': keys cannot expire here…"),
        ("SET ex nx 4", "ERR this store has only SET key value"),
        ("MULTI", "OK"),
        ("SET a 5", "QUEUED"),
        ("EXEC", "EXECABORT …"),
        ("EXEC", "ERR EXEC without MULTI"),
        ("MULTI", "OK"),
        ("DEL a", "QUEUED"),
        ("DISCARD", "OK"),
        ("MULTI", "OK"),
        ("RESET", "RESET"),
        ("GET a", "NOAUTH …"),
        ("AUTH sesame", "OK"),
        ("SET 'c' \"6 7\"", "OK"),
        ("GET c", "6 7"),
        ("SET c 8 KEEPTTL", "OK"),
        ("GET c", "8"),
        ("TYPE c", "string"),
        ("UNLINK c d", "1"),
        ("TYPE c", "none"),
        ("TTL a", "-1"),
        ("PTTL c", "-2"),
        ("PERSIST a", "0"),
        ("MGET a c b", "2 nil 3"),
        ("EXISTS a b c", "2"),
        ("SCAN 0 MATCH [b-z]", "0 b"),
        ("DEL b c b", "1"),
        ("SCAN 0", "0 a"),
        ("SCAN 0 TYPE String", "0 a"),
        ("SCAN 0 TYPE hash", "0 "),
        ("SCAN 5", "ERR invalid cursor…"),
        ("DYNAMO.SET a wrong 6", "ERR …"),
        ("CLIENT SETNAME me", "OK"),
        ("CLIENT GETNAME", "me"),
        ("CLIENT SETINFO lib-name x", "OK"),
        ("CONFIG GET append*", "appendonly yes"),
        ("COMMAND DOCS get", "get summary …"),
        ("INCR a", "ERR unknown command …"),
        ("HELLO 4", "NOPROTO …"),
    ] {
        let said = line.ask(command);
        assert!(
            reply.strip_suffix('…').map_or(said == reply, |it| said.starts_with(it)),
            "{command}: {said}"
        );
    }
    assert_eq!(cluster.values(0, "a"), ["2"]);
    line.0.write_all(b"HELLO 3\r\nGET c\r\nQUIT\r\n").unwrap();
    let said = line.rest();
    assert!(said.starts_with("%7\r\n") && said.ends_with("\r\n_\r\n+OK\r\n"), "{said}");
    assert!(
        cluster
            .exits(64, "resp --listen 0.0.0.0:0 --password-file password")
            .contains("--tls-cert")
    );
    let without_password = "resp --listen 127.0.0.1:0 --secrets client.secrets --insecure";
    assert!(cluster.exits(64, without_password).contains("--password-file"));
}

#[test]
fn a_client_that_ignores_a_refusal_does_no_harm() {
    let cluster = Cluster::start_plan(&patient(3));
    let (_gateway, address) = gateway(&cluster, "");
    let mut line = Line::to(address);
    assert_eq!(line.ask("SET k zero"), "OK");
    for (away, back) in [("SELECT 1", "SELECT 0"), ("MULTI,SELECT 2,EXEC", "RESET")] {
        away.split(',').for_each(|command| _ = line.ask(command));
        for command in ["SET k 1", "GET k", "DEL k l", "MGET k", "SCAN 0", "DYNAMO.SET k '' 1"] {
            assert!(line.ask(command).contains("only database 0"), "{away}: {command}");
        }
        line.ask(back);
        assert_eq!(line.ask("GET k"), "zero");
    }
    for command in ["MULTI", "SELECT 1", "DISCARD", "MULTI", "EXEC"] {
        line.ask(command);
    }
    assert_eq!(line.ask("GET k"), "zero");
    assert!(line.ask("CLIENT REPLY SKIP").contains("answers every command"));
    assert_eq!(line.ask("GET k"), "closed");
}

#[test]
fn a_value_over_the_limit_gets_an_error_and_the_connection_goes_on() {
    let cluster = Cluster::start_plan(&patient(3));
    let (_gateway, address) = gateway(&cluster, "--patience-ms 60000");
    let mut line = Line::to(address);
    for bytes in [(1 << 20) + 1, 20 << 20] {
        let said =
            line.ask(&format!("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n${bytes}\r\n{}", "v".repeat(bytes)));
        assert!(said.starts_with("ERR") && said.contains("value"), "{said}");
        assert_eq!(line.ask("GET k"), "nil");
    }
}

#[test]
fn a_pool_reads_its_last_write_and_keeps_no_earlier_one() {
    let cluster = Cluster::start_plan(&patient(3));
    let (_gateway, address) = gateway(&cluster, "");
    let mut pool: Vec<Line> = (0..7).map(|_| Line::to(address)).collect();
    pool.iter_mut().for_each(|line| assert_eq!(line.ask("GET k"), "nil"));
    // Use the connections in reverse order, so that the oldest one writes last.
    for (line, number) in pool.iter_mut().rev().zip(1..) {
        assert_eq!(line.ask(&format!("SET k {number}")), "OK");
        assert_eq!(line.ask("GET k"), number.to_string());
    }
    let said = pool[0].ask("DYNAMO.GET k");
    let (context, siblings) = said.split_once(' ').unwrap();
    assert_eq!(siblings, "7");
    assert_eq!(pool[1].ask(&format!("DYNAMO.SET k {context} merged")), "OK");
    assert_eq!(cluster.values(0, "k"), ["merged"]);
    pool[0].ask("SET l 1");
    let page = pool[0].ask("SCAN 0 COUNT 1");
    assert_eq!(pool[1].ask(&format!("SCAN {}", page.strip_suffix(" k").unwrap())), "0 l");
}

#[test]
fn get_hides_no_sibling_of_another_kind_of_client() {
    let cluster = Cluster::start_plan(&patient(3));
    let (_gateway, address) = gateway(&cluster, "");
    let mut line = Line::to(address);
    for key in ["command", "imported", "explicit"] {
        assert_eq!(line.ask(&format!("SET {key} mine")), "OK");
    }
    cluster.succeeds("put command theirs");
    fs::write(cluster.folder().join("in"), r#"{"key":"imported","values":["theirs"]}"#).unwrap();
    cluster.succeeds("import in");
    assert_eq!(line.ask("DYNAMO.SET explicit '' theirs"), "OK");
    for key in ["command", "imported", "explicit"] {
        for verb in ["GET", "MGET"] {
            let reply = line.ask(&format!("{verb} {key}"));
            assert!(reply.starts_with("ERR") && reply.contains("DYNAMO.GET"), "{key}: {reply}");
        }
        assert_eq!(line.ask(&format!("EXISTS {key}")), "1");
    }
}

#[test]
fn del_leaves_no_value_that_was_written_after_its_connection_has_read() {
    let cluster = Cluster::start_plan(&patient(3));
    let (_gateway, address) = gateway(&cluster, "");
    let (mut pooled, mut other) = (Line::to(address), Line::to(address));
    assert_eq!([other.ask("SET k old"), pooled.ask("GET k")], ["OK", "old"]);
    assert_eq!([other.ask("SET k private"), pooled.ask("DEL k")], ["OK", "1"]);
    assert!(!cluster.succeeds("export -").contains("private"));
}

#[test]
fn a_put_in_doubt_does_not_undo_a_later_set() {
    let plan = Plan { nodes: 3, request_timeout_ms: 200, ..Plan::default() };
    let mut cluster = Cluster::start_plan(&Plan { cluster: Settings::new(3, 1, 2), ..plan });
    let (_gateway, address) = gateway(&cluster, "");
    // Open three connections. The gateway sends their requests to nodes 1, 2 and 0, in this order.
    let [mut old, _, mut young] = [(); 3].map(|()| {
        let mut line = Line::to(address);
        assert_eq!(line.ask("GET other"), "nil");
        line
    });
    (1..3).for_each(|node| cluster.kill(node));
    assert!(young.ask("SET k first").starts_with("MAYBEAPPLIED"));
    cluster.kill(0);
    (1..3).for_each(|node| cluster.restart(node));
    assert_eq!(old.ask("SET k second"), "OK");
    cluster.restart(0);
    wait_until("both", || (0..3).all(|node| cluster.values(node, "k").contains(&"first".into())));
    assert_eq!(old.ask("GET k"), "second");
}

/// The gateway must not retry a `SET` that has timed out. The first attempt may have been applied,
/// and a second one would store the value again as a sibling.
#[test]
fn a_write_that_has_used_up_its_timeout_is_not_tried_again() {
    let plan = Plan { nodes: 2, request_timeout_ms: 60_000, ..Plan::default() };
    let mut cluster = Cluster::start_plan(&Plan { cluster: Settings::new(2, 1, 2), ..plan });
    let (_gateway, address) = gateway(&cluster, "--timeout-ms 2000");
    let mut line = Line::to(address);
    assert_eq!(line.ask("SET other v"), "OK");
    cluster.kill(1);
    let reply = line.ask("SET k v");
    assert!(reply.starts_with("MAYBEAPPLIED"), "{reply}");
    assert_eq!(cluster.values(0, "k"), ["v"]);
}

#[test]
fn a_client_may_send_a_long_pipeline_before_it_reads() {
    let (_gateway, address) = gateway(&Cluster::start(1, 1, 1, 1), "");
    let (mut line, text) =
        (Line::to(address), format!("$1000000\r\n{}\r\n", "v".repeat(1_000_000)));
    let commands = format!("*2\r\n$4\r\nECHO\r\n{text}").repeat(50) + "QUIT\r\n";
    line.0.write_all(commands.as_bytes()).unwrap();
    assert!(line.rest() == text.repeat(50) + "+OK\r\n");
}

#[test]
fn a_pipeline_answers_as_if_its_commands_ran_one_after_the_other() {
    let cluster = Cluster::start_plan(&patient(4));
    let (_gateway, address) = gateway(&cluster, "--timeout-ms 60000");
    let (mut commands, mut replies, mut values) = (String::new(), String::new(), [None; 101]);
    for step in 1000..2500 {
        let key = step * step / 7 % values.len();
        let (command, reply) = match (step % 5, values[key]) {
            (0 | 1, _) => (format!("SET {key} {step}"), "+OK".into()),
            (2, value) => (format!("DEL {key}"), format!(":{}", u8::from(value.is_some()))),
            (_, Some(value)) => (format!("GET {key}"), format!("$4\r\n{value}")),
            (_, None) => (format!("GET {key}"), "$-1".into()),
        };
        values[key] = [Some(step), Some(step), None].get(step % 5).copied().unwrap_or(values[key]);
        (commands, replies) = (commands + &command + "\r\n", replies + &reply + "\r\n");
    }
    let mut line = Line::to(address);
    line.0.write_all((commands + "QUIT\r\n").as_bytes()).unwrap();
    assert_eq!(line.rest(), replies + "+OK\r\n");
}

#[test]
fn slow_and_greedy_connections_cost_a_counter() {
    let cluster = Cluster::start(1, 1, 1, 1);
    cluster.client(0).put(&"large".into(), "v".repeat(1 << 19).as_str().into(), None).unwrap();
    let (_gateway, address) =
        gateway(&cluster, "--password-file password --max-connections 5 --patience-ms 2000");
    let [mut good, mut slow, mut deaf] = [(); 3].map(|()| {
        let mut line = Line::to(address);
        assert_eq!(line.ask("AUTH sesame"), "OK");
        line
    });
    let [silent, mut greedy, sixth] = [(); 3].map(|()| Line::to(address));
    assert!(sixth.rest().contains("max number of clients"));
    assert!(greedy.ask("*1\r\n$5000").contains("too long"));
    deaf.0.write_all("GET large\r\n".repeat(200).as_bytes()).unwrap();
    wait_until("a byte at a time is too slow", || slow.0.write_all(b"x").is_err());
    assert_eq!(silent.rest(), "");
    wait_until("all are gone", || good.ask("INFO").contains("connected_clients:1\r"));
    let mut guesser = Line::to(address);
    assert!(guesser.ask("AUTH barley").starts_with("WRONGPASS"));
    assert_eq!(guesser.ask("AUTH sesame"), "closed");
    let counters =
        "rejected_connections:1\r\ndropped_connections:4\r\nacl_access_denied_auth:1\r\n";
    assert!(good.ask("INFO").contains(counters), "{}", good.ask("INFO"));
}

fn shell(cluster: &Cluster, address: SocketAddr, script: &str) -> Command {
    let mut command = Command::new("sh");
    command
        .args(["-ec", script])
        .current_dir(cluster.folder())
        .env("PORT", address.port().to_string());
    command.stdin(Stdio::null()).stdout(Stdio::null());
    command
}

/// Scripts for real Redis clients. Each script writes and reads until the key `stop` exists, and
/// fails at the first wrong answer.
const CLIENTS: [(&str, &str); 4] = [
    (
        "cli",
        r#"r="redis-cli -3 -e -p $PORT"; i=0
        while [ "$($r exists stop)" = 0 ]; do i=$((i + 1)); $r set cli $i; [ "$($r get cli)" = $i ]; done
        $r --scan | grep -x cli"#,
    ),
    (
        "benchmark",
        r#"r="redis-cli -p $PORT"; i=0
        while [ "$($r exists stop)" = 0 ]; do
            redis-benchmark -p $PORT -t set,get -n 60 -c 6; i=$((i + 1)); $r set benchmark $i
        done"#,
    ),
    (
        "python",
        r#"exec /usr/bin/python3 -c "import redis
r, i = redis.Redis('127.0.0.1', $PORT, client_name='test'), 0
while not r.exists('stop'):
    i += 1
    assert r.pipeline(transaction=False).set('python', i).get('python').execute() == [True, b'%d' % i]
assert list(r.scan_iter('py*', 1)) == [b'python'] and r.info()['dynamo_version']""#,
    ),
    (
        "perl",
        r#"exec perl -MRedis -e '$r = Redis->new(server => "127.0.0.1:$ENV{PORT}");
        until ($r->exists("stop")) { $r->set(perl => ++$i); $r->get("perl") == $i or die "stale" }'"#,
    ),
];

#[test]
#[ignore = "needs redis-tools, python3-redis and libredis-perl"]
fn installed_clients_go_on_while_a_node_is_killed() {
    let mut cluster = Cluster::start_plan(&patient(3));
    let (_gateway, address) = gateway(&cluster, "");
    let running =
        CLIENTS.map(|(_, script)| Running(shell(&cluster, address, script).spawn().unwrap()));
    let all_advance = |cluster: &Cluster, node| {
        for (name, _) in CLIENTS {
            let before = cluster.values(node, name);
            wait_until(name, || cluster.values(node, name) != before);
        }
    };
    all_advance(&cluster, 0);
    // Kill each node in turn, so that the node behind each client connection fails at least once.
    for node in 0..3 {
        cluster.kill(node);
        all_advance(&cluster, (node + 1) % 3);
        cluster.restart(node);
        all_advance(&cluster, node);
    }
    assert_eq!(Line::to(address).ask("SET stop now"), "OK");
    for (mut client, (name, _)) in running.into_iter().zip(CLIENTS) {
        assert!(client.0.wait().unwrap().success(), "{name}");
    }
}

#[test]
#[ignore = "needs redis-tools and openssl"]
fn installed_clients_speak_tls() {
    let cluster = Cluster::start(1, 1, 1, 1);
    let make =
        "openssl req -x509 -newkey ed25519 -nodes -subj /CN=localhost -keyout key -out cert 2>&1";
    assert!(shell(&cluster, cluster.address(0), make).status().unwrap().success());
    assert!(cluster.exits(64, "resp --tls-cert key --tls-key key").contains("has no certificate"));
    let (_gateway, address) =
        gateway(&cluster, "--password-file password --tls-cert cert --tls-key key");
    for (flags, gets_in) in [
        ("-a sesame", false),
        ("--tls --cacert cert", false),
        ("--tls --cacert cert -a sesame", true),
    ] {
        shell(&cluster, address, &format!("redis-cli -p $PORT {flags} set k v 2>&1"))
            .status()
            .unwrap();
        assert_eq!(cluster.values(0, "k") == ["v"], gets_in, "{flags}");
    }
}

#[test]
fn a_gateway_refuses_to_start_on_nodes_of_two_clusters() {
    let clusters = [3, 4].map(|nodes| Cluster::start(nodes, 3, 2, 2));
    let [one, other] = clusters.each_ref().map(|it| it.configs[0].nodes[0].address);
    // If one node answers too late, the gateway does not notice the second cluster and starts. Give
    // it a port that is in use, so that it exits in that case too, and the test can retry.
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let line = format!("resp --listen {} --node {one},{other}", taken.local_addr().unwrap());
    wait_until("the gateway refuses", || {
        let said = clusters[0].command(&line).output().unwrap().stderr;
        String::from_utf8_lossy(&said).contains("are of different clusters")
    });
}
