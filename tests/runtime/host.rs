//! Tests how nodes deal with their machine: its disk, signals, file permissions, addresses and host
//! names.

use crate::support::{
    Cluster, DYNAMO, PATIENCE, Running, Signal, free_address, patient, wait_until,
};
use dynamo_protocol::message::Refusal;
use dynamo_protocol::ring::{Ring, Strategy};
use dynamo_protocol::settings::Settings;
use dynamo_udp::client::{Client, Key, Put, PutError, Read, Value};
use dynamo_udp::local::Plan;
use std::fs;
use std::net::{SocketAddr, UdpSocket};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Stdio};

fn single() -> Plan {
    Plan { cluster: Settings::new(1, 1, 1), ..patient(1) }
}

fn log_bytes(cluster: &Cluster, node: usize) -> u64 {
    let files = fs::read_dir(cluster.configs[node].data.join("store")).unwrap();
    files.filter_map(|file| file.ok()?.metadata().ok()).map(|file| file.len()).sum()
}

#[test]
fn a_full_node_compacts_its_log_without_writes() {
    let mut cluster =
        Cluster::start_changed(&single(), &|it| it.configs[0].journal = Some("j".into()));
    let (mut client, key) = (cluster.client(0).with_timeout(PATIENCE), "k".into());
    for value in (0..6).map(|_| Value(vec![7; 1 << 20])).chain(["last".into()]) {
        let (Read::Found { context, .. } | Read::NotFound { context, .. }) =
            client.get(&key).unwrap()
        else {
            panic!("no quorum")
        };
        client.put(&key, value, Some(context)).unwrap();
    }
    cluster.stop(0);
    cluster.configs[0].reserve_mib = 1 << 40;
    cluster.write_config(&cluster.configs[0]);
    cluster.restart(0);
    wait_until("a small log", || log_bytes(&cluster, 0) < 1 << 20);
    cluster.stop(0);
    #[cfg(feature = "verify")]
    cluster.succeeds("audit j");
    cluster.restart(0);
    assert_eq!(cluster.values(0, "k"), ["last"]);
    assert!(!cluster.log(0).contains("lacks something"));
}

#[test]
fn full_nodes_take_deletes_and_give_the_room_back() {
    let plan = Plan { cluster: Settings::new(2, 2, 2), ..patient(3) };
    let mut cluster = Cluster::start_changed(&plan, &|it| it.configs[0].journal = Some("j".into()));
    let mut client = cluster.client(0).with_timeout(PATIENCE);
    // Use enough keys that node 0 does not own all of them, and must forward some requests.
    let keys = Vec::from_iter((0..12).map(|number| Key::from(format!("k{number}").as_str())));
    keys.iter().for_each(|key| _ = client.put(key, Value(vec![7; 1 << 19]), None).unwrap());
    for node in 0..3 {
        cluster.stop(node);
        cluster.configs[node].reserve_mib = 1 << 40;
        cluster.write_config(&cluster.configs[node]);
        cluster.restart(node);
    }
    let is_refused = |put| matches!(put, Err(PutError::Refused(Refusal::DiskFull)));
    for key in &keys {
        let mut read = None;
        wait_until("a value", || {
            read = client.get(key).ok();
            matches!(read, Some(Read::Found { .. }))
        });
        let Some(Read::Found { context, .. }) = read else { unreachable!() };
        assert!(is_refused(client.put(key, "v".into(), Some(context.clone()))));
        let nothing = Some(Settings::new(2, 2, 2).versioning.empty_context());
        client.delete(key, nothing).expect("a delete is replicated even if it leaves a sibling");
        client.delete(key, Some(context)).unwrap();
    }
    cluster.obeyed(0, &["leave", "n2"]);
    let (code, said) = cluster.admin(0, &["commit"]);
    assert!(code != Some(0) && said.contains("the disk is full on n0 n1;"), "{said}");
    wait_until("small logs", || (0..3).all(|node| log_bytes(&cluster, node) < 2 << 20));
    cluster.stop(0);
    #[cfg(feature = "verify")]
    assert!(cluster.exits(2, "audit j").contains("the core does the same in all"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn a_node_near_its_memory_limit_refuses_only_new_keys_and_can_start_again() {
    // The allocator first tries to reserve 128 MiB. Test one memory limit below that size, and one
    // above it.
    for limit_kib in [130_000, 160_000] {
        fill_memory_and_restart(limit_kib);
    }
}

fn fill_memory_and_restart(limit_kib: u32) {
    let mut cluster = Cluster::start_plan(&single());
    cluster.stop(0);
    let config = cluster.write_config(&cluster.configs[0]);
    let start = || {
        let mut command = Command::new("sh");
        let script = format!(r#"ulimit -d {limit_kib} && exec "$0" node --config "$1""#);
        command.args(["-c", &script, DYNAMO]);
        Running(command.arg(&config).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap())
    };
    let node = start();
    cluster.status(0);
    let mut client = cluster.client(0).with_timeout(PATIENCE);
    let key = |number: usize| Key::from(format!("{number:01000}").as_str());
    client.put(&"first".into(), "old".into(), None).unwrap();
    let is_refused = |put: &Result<_, _>| matches!(put, Err(PutError::Refused(Refusal::DiskFull)));
    let refused = (0..1_000).find(|batch| {
        let puts = (0..200).map(|index| (key(200 * batch + index), Some("v".into()), None));
        let puts = puts.map(|(key, value, context)| Put { key, value, context, after: Vec::new() });
        let puts = Vec::from_iter(puts);
        client.put_all(&Vec::from_iter(&puts)).iter().any(|(_, outcome)| is_refused(outcome))
    });
    assert!(refused.unwrap() > 20, "the node must take keys at first: {refused:?}");

    let Ok(Read::Found { context, .. }) = client.get(&"first".into()) else { panic!("no value") };
    client.put(&"first".into(), "new".into(), Some(context)).unwrap();
    drop(node);
    let _node = start();
    cluster.status(0);
    assert_eq!(cluster.values(0, "first"), ["new"]);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn a_hangup_stops_a_node_unless_it_runs_under_nohup() {
    let mut cluster = Cluster::start(1, 1, 1, 1);
    cluster.stop(0);
    let config = cluster.write_config(&cluster.configs[0]);
    for (wrapper, is_ignored) in [(&["nohup"][..], true), (&["env", "--default-signal=HUP"], false)]
    {
        let mut command = Command::new(wrapper[0]);
        command.args(&wrapper[1..]).args([DYNAMO, "node", "--config"]).arg(&config);
        let mut node =
            Running(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        cluster.status(0);
        let id = node.0.id().to_string();
        assert!(Command::new("kill").args(["-HUP", &id]).status().unwrap().success());
        if is_ignored {
            let status = fs::read_to_string(format!("/proc/{id}/status")).unwrap();
            let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:")).unwrap();
            assert_eq!(u64::from_str_radix(mask.trim(), 16).unwrap() & 1, 1);
            cluster.status(0);
        } else {
            wait_until("the node stops", || node.0.try_wait().unwrap().is_some());
            assert!(node.0.wait().unwrap().success());
        }
    }
}

#[test]
fn node_client_and_gateway_refuse_secrets_that_all_users_can_read() {
    let mut cluster = Cluster::start_changed(&single(), &Cluster::seal);
    let file = cluster.folder().join("member.secrets");
    fs::set_permissions(&file, fs::Permissions::from_mode(0o440)).unwrap();
    cluster.stop(0);
    cluster.restart(0);
    cluster.succeeds("keys --secrets member.secrets");

    cluster.succeeds("secrets . --add");
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o440);

    fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
    fs::set_permissions(cluster.folder(), fs::Permissions::from_mode(0o700)).unwrap();
    cluster.succeeds("keys --secrets member.secrets");
    fs::set_permissions(cluster.folder(), fs::Permissions::from_mode(0o755)).unwrap();
    for flags in ["--password-file member.secrets", "--tls-cert none --tls-key member.secrets"] {
        let said = cluster.exits(64, &format!("resp --listen 127.0.0.1:0 {flags}"));
        assert!(said.contains("are open to all users"), "{said}");
    }
    let (code, of_node) = crate::support::refused(&cluster.write_config(&cluster.configs[0]), &[]);
    assert_eq!(code, Some(64));
    for said in [of_node, cluster.exits(64, "keys --secrets member.secrets")] {
        assert!(said.contains("are open to all users"), "{said}");
    }
}

/// A node that listens on all addresses must send from its configured address. By default, the
/// kernel would send all datagrams of this test from 127.0.0.1.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs 127.0.0.2")]
fn nodes_that_listen_on_all_addresses_send_from_the_right_one() {
    let plan = Plan { cluster: Settings::new(2, 2, 2), ..patient(2) };
    let mut cluster = Cluster::start_changed(&plan, &Cluster::seal);
    let has_v6 = UdpSocket::bind("[::1]:0").is_ok();
    let ports = [0, 1].map(|node| cluster.address(node).port());
    let at = |last: u8, node: usize| SocketAddr::from(([127, 0, 0, last], ports[node]));
    for (node, port) in ports.into_iter().enumerate() {
        cluster.stop(node);
        let mut config = cluster.configs[node].clone();
        (config.nodes[0].address, config.nodes[1].address) = (at(2, 0), at(3, 1));
        let all = if node == 1 && has_v6 { "[::]" } else { "0.0.0.0" };
        config.listen = Some(format!("{all}:{port}").parse().unwrap());
        cluster.write_config(&config);
    }
    (0..2).for_each(|node| cluster.restart(node));
    for node in 0..2 {
        let client = Client::connect(&[at(9, node)]).unwrap();
        let mut client = client.with_secrets(&cluster.secrets().unwrap());
        wait_until("a get from both nodes", || {
            matches!(client.get(&"k".into()), Ok(Read::NotFound { .. }))
        });
    }
}

/// Rewrites the configuration file of `node`, so that the cluster's three initial members have the
/// given `addresses`.
fn write_addresses(cluster: &Cluster, node: usize, addresses: [&str; 3]) {
    let file = cluster.write_config(&cluster.configs[node]);
    let mut text = fs::read_to_string(&file).unwrap();
    for (founder, address) in cluster.configs[node].nodes.iter().zip(addresses) {
        text = text.replace(
            &format!("address = \"{}\"", founder.address),
            &format!("address = \"{address}\""),
        );
    }
    fs::write(file, text).unwrap();
}

/// A host name that never resolves. Its empty label makes the lookup fail without a query to any
/// name server.
const NO_HOST: &str = "not..there:7400";

#[test]
fn founders_agree_on_their_layout_although_their_names_resolve_differently() {
    let mut cluster = Cluster::start_changed(&patient(3), &Cluster::seal);
    let [a, b, c] = [0, 1, 2].map(|node| format!("localhost:{}", cluster.address(node).port()));
    (0..3).for_each(|node| _ = cluster.stop(node));
    write_addresses(&cluster, 0, [&a, &b, NO_HOST]);
    write_addresses(&cluster, 1, [&a, &b, &c]);
    write_addresses(&cluster, 2, [&a, &b, NO_HOST]);
    cluster.spawn(2, &[]);
    assert_eq!(cluster.ended(2), Some(1), "without its own address, but worth another start");
    // Pause n0 while n1 starts, so that neither node can query the other during its own start.
    cluster.restart(0);
    cluster.signal(0, Signal::STOP);
    cluster.restart(1);
    cluster.signal(0, Signal::CONT);
    // After a restart, a node refuses requests until it has verified that its disk is not an old
    // backup.
    let serves = |node| matches!(cluster.client(node).get(&"k".into()), Ok(Read::NotFound { .. }));
    wait_until("both nodes serve", || serves(0) && serves(1));
    let log = cluster.log(0);
    assert!(log.contains("of n2 does not resolve") && log.contains("starts again"), "{log}");
}

#[test]
fn a_member_is_found_where_its_host_name_leads() {
    let plan = Plan { cluster: Settings::new(3, 3, 3), ..patient(3) };
    let mut cluster = Cluster::start_changed(&plan, &Cluster::seal);
    cluster.client(0).put(&"k".into(), "v".into(), None).unwrap();
    (0..3).for_each(|node| _ = cluster.stop(node));
    let moved = free_address();
    cluster.configs[2].nodes[2].address = moved;
    for node in 0..3 {
        cluster.configs[node].hosts.insert("n2".into(), format!("localhost:{}", moved.port()));
        cluster.write_config(&cluster.configs[node]);
        cluster.restart(node);
    }
    (0..3).for_each(|node| assert_eq!(cluster.values(node, "k"), ["v"]));
    for asked in [cluster.address(0), moved] {
        let run =
            |verb| cluster.succeeds(&format!("{verb} --node {asked} --secrets member.secrets"));
        assert!(run("status --wait 600").contains(&moved.to_string()));
        run("export all.jsonl");
        // An import succeeds only if it reaches all owners of each key. This shows that the node is
        // reachable at its new address.
        run("import all.jsonl");
        fs::remove_file(cluster.folder().join("all.jsonl")).unwrap();
    }
    cluster.succeeds(&format!("admin address n2 {moved} --secrets member.secrets"));
    cluster.succeeds("admin commit --secrets member.secrets");
    wait_until("the change", || cluster.are_in_layout(&[0, 1, 2], 1));
    assert_eq!(cluster.succeeds("keys --secrets member.secrets"), "k\n");
}

/// The node with the full disk gains no range in this change, so it has no data to fetch. But the
/// leaving node holds a hint for it, and cannot leave until that hint is delivered.
#[test]
fn a_change_is_refused_if_it_would_wait_for_hints_to_a_full_disk() {
    let strategy = Strategy::EqualPartitions { partitions: 4 };
    let mut cluster = Cluster::start_with(4, Settings { strategy, ..Settings::new(2, 1, 2) });
    let before = cluster.members(0).membership.current().clone();
    let ids = Vec::from_iter((0..4).map(|node| cluster.members(node).me.id));
    let old = Ring::new(&before);
    let keeps_its_ranges = |&(leaver, full): &(usize, usize)| {
        let new = Ring::new(&before.leave(ids[leaver]).unwrap());
        let owns =
            |ring: &Ring, at, node: usize| ring.preference_list_at(at).contains_primary(ids[node]);
        old.starts().all(|at| owns(&old, at, full) == owns(&new, at, full))
            && old.starts().any(|at| owns(&old, at, full) && owns(&old, at, leaver))
    };
    let (leaver, full) = (0..16).map(|it| (it / 4, it % 4)).find(keeps_its_ranges).unwrap();
    cluster.stop(full);
    cluster.configs[full].reserve_mib = 1 << 40;
    cluster.write_config(&cluster.configs[full]);
    cluster.restart(full);
    let shared = |key: &Key| {
        [leaver, full].iter().all(|it| old.preference_list(key).contains_primary(ids[*it]))
    };
    let key = (0..100).map(|it| Key::from(&*it.to_string())).find(shared).unwrap();
    wait_until("a hint", || cluster.client(leaver).put(&key, "v".into(), None).is_ok());
    cluster.obeyed(leaver, &["leave", &format!("n{leaver}")]);
    let (code, said) = cluster.admin(leaver, &["commit"]);
    assert!(code == Some(1) && said.contains(&format!("the disk is full on n{full};")), "{said}");
}

#[test]
fn a_name_that_does_not_resolve_is_a_node_that_does_not_answer() {
    let cluster = Cluster::start_plan(&single());
    let nodes = format!("--node {NO_HOST},localhost:{}", cluster.address(0).port());
    for verb in ["status --wait 60", "put k v --no-context", "get k --no-context", "export -"] {
        let said = cluster.succeeds(&format!("{verb} {nodes}"));
        assert!(said.contains(&format!("the host name {NO_HOST} does not resolve")), "{said}");
    }
    cluster.exits(3, &format!("get k --no-context --timeout-ms 100 --node {NO_HOST}"));
    for verb in ["put k v --no-context", "keys", "bench", "status"] {
        cluster.exits(1, &format!("{verb} --timeout-ms 100 --node {NO_HOST}"));
    }
    for flags in ["", " --json", " --wait 0"] {
        let said = cluster.exits(1, &format!("status --node {NO_HOST}{flags}"));
        assert!(said.contains(&format!("{NO_HOST} does not answer")), "{said}");
        assert!(!said.contains("0.0.0.0"), "{said}");
    }
    cluster.exits(1, &format!("status {nodes}"));
    // A staged plan is stored only on the first node of the list. So `admin plan` must fail instead
    // of trying the next node.
    assert!(cluster.exits(1, &format!("admin plan {nodes}")).contains("does not answer"));
    cluster.exits(1, &format!("admin join n1 {NO_HOST}"));
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let gateway = format!("resp --listen {} {nodes}", taken.local_addr().unwrap());
    assert!(cluster.exits(1, &gateway).contains("cannot listen"));
}

#[test]
fn a_node_whose_own_names_do_not_resolve_is_worth_another_start() {
    let mut cluster = Cluster::start_plan(&single());
    cluster.stop(0);
    for key in ["listen", "metrics"] {
        let file = cluster.write_config(&cluster.configs[0]);
        let text = fs::read_to_string(&file).unwrap();
        fs::write(file, format!("{key} = \"{NO_HOST}\"\n{text}")).unwrap();
        cluster.spawn(0, &[]);
        assert_eq!(cluster.ended(0), Some(1), "{}", cluster.log(0));
    }
}

#[test]
fn every_file_with_keys_or_values_is_for_its_owner_only() {
    let mut cluster = Cluster::start_changed(&single(), &|it| {
        fs::create_dir(it.folder().join("j")).unwrap();
        it.configs[0].journal = Some("j".into());
    });
    for words in [
        "put private-key private-value",
        "export out",
        "get private-key --into files --context seen",
    ] {
        cluster.succeeds(words);
    }
    // Crash and restart the node, because it then copies the last file of its log. That copy must
    // be private too.
    cluster.kill(0);
    cluster.restart(0);
    cluster.stop(0);
    let (mut open, mut found) = (vec![cluster.folder().to_owned()], 0);
    while let Some(path) = open.pop() {
        if let Ok(entries) = fs::read_dir(&path) {
            open.extend(entries.map(|entry| entry.unwrap().path()));
        } else if fs::read(&path).unwrap().windows(8).any(|bytes| bytes == b"private-") {
            assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o077, 0, "{path:?}");
            found += 1;
        }
    }
    assert!(found >= 5, "{found}");
}
