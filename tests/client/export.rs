//! `dynamo keys`, `export` and `import` on real nodes.

use crate::support::{Cluster, PATIENCE, patient, wait_until};
use dynamo_protocol::config::DurabilityMode;
use dynamo_protocol::limits::MAX_VALUE_BYTES;
use dynamo_protocol::ring::Ring;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::Versioning;
use dynamo_udp::client::{Bulk, Key, Read, Span, Value};
use dynamo_udp::local::Plan;
use std::fs;

/// The number of keys in the test. An export needs more than two pages of results for them.
const KEYS: usize = 700;

fn import(cluster: &Cluster, code: i32, text: &str) -> String {
    fs::write(cluster.folder().join("in"), text).unwrap();
    cluster.exits(code, "import in --timeout-ms 60000")
}

fn export(cluster: &Cluster) -> String {
    let file = cluster.folder().join("out");
    let _ = fs::remove_file(&file);
    cluster.succeeds("export out --timeout-ms 60000");
    fs::read_to_string(file).unwrap()
}

fn filled(nodes: u16) -> Cluster {
    let cluster = Cluster::start_plan(&patient(nodes));
    let lines =
        (0..KEYS).map(|number| format!("{{\"key\":\"k{number:03}\",\"values\":[\"v\"]}}\n"));
    import(&cluster, 0, &lines.collect::<String>());
    cluster
}

fn replace(cluster: &Cluster, key: &str, value: Option<&str>) {
    let (mut client, key) = (cluster.client(0), Key::from(key));
    let Read::Found { context, .. } = client.get(&key).unwrap() else { panic!("{key}") };
    match value {
        Some(value) => client.put(&key, value.into(), Some(context)).unwrap(),
        None => client.delete(&key, Some(context)).unwrap(),
    };
}

fn count(bulk: &mut Bulk) -> usize {
    let (mut next, mut count) = (Some(Key::default()), 0);
    while let Some(from) = next {
        let copies = bulk.scan(&Span { from, count: 30, ..Span::of(Key::default()) }).unwrap();
        (next, count) = (copies.next, count + copies.objects.len());
    }
    count
}

#[test]
fn data_moves_to_a_cluster_with_other_quorums_and_catches_up() {
    let (old, mut new) = (filled(4), Cluster::start(2, 1, 1, 1));
    let mut client = old.client(1).with_timeout(PATIENCE);
    for key in [&b""[..], b"\xff\0\n", b"k001"] {
        client.put(&Key(key.into()), Value(b"\xfe\"".into()), None).unwrap();
    }
    replace(&old, "k002", None);
    assert_eq!(
        old.succeeds("keys --prefix k00"),
        [0, 1, 3, 4, 5, 6, 7, 8, 9].map(|it| format!("k00{it}\n")).concat()
    );
    let first = export(&old);
    assert!(
        first.contains(r#"{"key":"k002","values":[null],"#) && first.lines().count() == KEYS + 4
    );
    import(&new, 0, &first);
    new.kill(1);
    new.restart(1);
    // The two exports must be equal except for their first line, which names the cluster.
    assert_eq!(export(&new).split_once('\n').unwrap().1, first.split_once('\n').unwrap().1);
    assert_eq!(new.values(0, "k001"), old.values(0, "k001"));
    // Write to both clusters, then import again. The import must not bring back a value that was
    // replaced in either cluster.
    replace(&old, "k003", Some("later"));
    replace(&old, "k004", None);
    replace(&new, "k005", Some("here"));
    import(&new, 0, &(export(&old) + &first));
    assert_eq!(
        ["k003", "k004", "k005"].map(|key| new.values(0, key).concat()),
        ["later", "", "here"]
    );
}

#[test]
fn a_restore_undoes_deletes_and_overwrites_newer_values_only_if_told() {
    for versioning in
        [Versioning::Dotted, Versioning::VectorClock { limit: None }, Versioning::LastWriterWins]
    {
        let cluster = Cluster::start_with(3, Settings { versioning, ..Settings::new(3, 2, 2) });
        let keys = ["deleted", "kept", "newer", "revived"];
        for key in keys {
            cluster.succeeds(&format!("put {key} old"));
        }
        cluster.succeeds("delete revived");
        cluster.succeeds("export backup");
        for words in ["delete deleted", "put newer new --replace", "put revived new --replace"] {
            cluster.succeeds(words);
        }
        let values = || keys.map(|key| cluster.values(0, key).join(" "));
        let said = cluster.exits(1, "restore backup");
        assert!(
            said.starts_with("has a newer value: newer\nhas a newer value: revived\n"),
            "{said}"
        );
        assert_eq!(values(), ["old", "old", "new", "new"], "{versioning:?}");
        assert_eq!(cluster.succeeds("get deleted"), "old", "no tombstone stays as a sibling");
        for unchanged in [2, 4] {
            let said = cluster.succeeds("restore backup --replace --json");
            let result: serde_json::Value = serde_json::from_str(&said).unwrap();
            assert_eq!((&result["unchanged"], &result["newer"]), (&unchanged.into(), &0.into()));
            assert_eq!(values(), ["old", "old", "old", ""], "{versioning:?}");
        }
    }
}

#[test]
fn a_plain_line_is_a_new_write_unless_its_key_has_the_value() {
    let cluster = Cluster::start(3, 3, 2, 2);
    let line = "{\"key\":\"k\",\"values\":[\"v\"]}\n";
    cluster.succeeds("put k v");
    assert!(import(&cluster, 0, line).contains("no effect on 1 of them"));
    cluster.succeeds("delete k");
    for _ in 0..2 {
        import(&cluster, 0, &line.repeat(2));
        assert_eq!(cluster.succeeds("get k"), "v");
    }
}

#[test]
fn the_lines_of_one_key_apply_in_order_and_cost_one_write() {
    let cluster = Cluster::start(1, 1, 1, 1);
    cluster.succeeds("put old gone");
    let backup = export(&cluster);
    replace(&cluster, "old", None);
    let commits = cluster.counter(0, "commits");
    let line = |key: &str, value: &str| format!("{{\"key\":\"{key}\",\"values\":[{value}]}}\n");
    let mut text =
        ["null", "\"a\"", "null", "\"b\"", "\"a\""].map(|value| line("new", value)).concat();
    text += &format!("{}\n", backup.lines().find(|line| line.contains("gone")).unwrap());
    text += &line("old", "\"c\"").repeat(200);
    assert!(import(&cluster, 0, &text).contains("no effect on 202 of them"));
    assert_eq!([cluster.values(0, "new"), cluster.values(0, "old")], [&["a", "b"][..], &["c"]]);
    assert!(cluster.counter(0, "commits") <= commits + 2);
}

#[test]
fn an_object_larger_than_any_put_moves() {
    let cluster = Cluster::start(1, 1, 1, 1);
    let line = |values: &[String]| format!("{{\"key\":\"k\",\"values\":{values:?}}}");
    let values = ["a", "b", "c"].map(|letter| letter.repeat(MAX_VALUE_BYTES));
    import(&cluster, 0, &line(&values));
    let more = ["d", "e"].map(|letter| letter.repeat(MAX_VALUE_BYTES));
    assert!(import(&cluster, 1, &line(&more)).contains("k would have too many or too large"));
    let copies = cluster.bulk().scan(&Span::of("k".into())).unwrap();
    assert_eq!(copies.objects[&"k".into()].value_bytes(), 3 * MAX_VALUE_BYTES);
    assert!(import(&cluster, 64, &line(&["a".repeat(MAX_VALUE_BYTES + 1)])).contains("longer"));
}

#[test]
fn an_export_goes_on_where_it_was_cut_and_an_import_notices_the_cut() {
    let cluster = filled(3);
    let (whole, file) = (export(&cluster), cluster.folder().join("out"));
    assert!(cluster.exits(64, "export out").contains("exists"));
    assert!(cluster.exits(64, "export out --resume --prefix k").contains("was begun with"));
    assert!(cluster.exits(64, "export in --resume").contains("not an export"));
    let last = whole.rfind("{\"end").unwrap();
    assert!(cluster.exits(64, "export out --resume").contains("whole already"));
    fs::write(&file, whole[..last].replacen("[\"v", "[\"w", 1)).unwrap();
    assert!(cluster.exits(64, "export out --resume").contains("line 2 is damaged"));
    let said =
        Cluster::start_plan(&patient(3)).exits(64, &format!("export {} --resume", file.display()));
    assert!(said.contains("another cluster"), "{said}");
    for length in [0, whole.find('\n').unwrap() + 30, whole.len() / 2, last] {
        fs::write(&file, &whole[..length]).unwrap();
        cluster.exits(64, "import out");
        cluster.succeeds("export out --resume");
        assert_eq!(fs::read_to_string(&file).unwrap(), whole);
    }
    let said = cluster.succeeds("import out --from-line 602");
    assert!(said.starts_with("keys imported: 100\nno effect on 100 of them"), "{said}");
    let second = whole.lines().nth(1).unwrap();
    for (from, to, why) in [
        (second, "", "had 700 keys, and this file has 699"),
        ("[\"v\"]", "[\"w\"]", "line 2: it was changed"),
        ("export\":1", "export\":2", "line 1: the format is 2"),
    ] {
        let said = import(&cluster, 64, &whole.replacen(from, to, 1));
        assert!(said.contains(why), "{said}");
    }
}

#[test]
fn an_export_is_not_resumed_from_a_cluster_that_was_founded_anew() {
    let mut cluster = filled(3);
    let whole = export(&cluster);
    fs::write(cluster.folder().join("out"), &whole[..whole.len() / 2]).unwrap();
    (0..3).for_each(|node| cluster.kill(node));
    for node in 0..3 {
        fs::remove_dir_all(&cluster.configs[node].data).unwrap();
        cluster.spawn(node, &["--bootstrap"]);
    }
    assert!((0..3).all(|node| cluster.came_up(node)));
    assert!(cluster.exits(64, "export out --resume").contains("this cluster lacks k3"));
}

#[test]
fn an_export_is_resumed_after_a_move_but_not_from_a_restored_copy() {
    let mut cluster = filled(3);
    // Change the layout once, so that it is stored on the nodes' disks. A restored copy of the
    // cluster then still has the original's addresses in its layout.
    cluster.succeeds("admin weight n1 2");
    cluster.succeeds(&format!("admin commit --wait {}", u64::MAX));
    cluster.succeeds("status --wait 60");
    let (whole, file) = (export(&cluster), cluster.folder().join("out"));
    let begun = &whole[..whole.len() / 2];
    let restart_elsewhere = |cluster: &mut Cluster, nodes: &[usize]| {
        for &node in nodes {
            cluster.stop(node);
            let address = dynamo_harness::free_address();
            cluster.configs.iter_mut().for_each(|it| it.nodes[node].address = address);
        }
        (0..3).filter(|node| !nodes.contains(node)).for_each(|node| _ = cluster.stop(node));
        for node in 0..3 {
            cluster.write_config(&cluster.configs[node]);
            cluster.restart(node);
        }
        cluster.succeeds("status --wait 60");
        fs::write(&file, begun).unwrap();
    };
    restart_elsewhere(&mut cluster, &[2]);
    cluster.succeeds("export out --resume");
    restart_elsewhere(&mut cluster, &[0, 1, 2]);
    assert!(cluster.exits(64, "export out --resume").contains("a copy of this one"));
    // Remove the addresses from the file's header, as in an export by version 0.1.3 or earlier.
    // Such a file must still be resumable.
    let (name, rest) = begun.split_once('@').unwrap();
    fs::write(&file, format!("{name}{}", &rest[rest.find('"').unwrap()..])).unwrap();
    cluster.succeeds("export out --resume");
}

#[test]
fn siblings_reach_another_versioning_or_are_refused() {
    let old = Cluster::start(1, 1, 1, 1);
    import(
        &old,
        0,
        "\u{feff}{\"key\":\"a\",\"values\":[\"1\"]}\r\n\r\n{\"key\":\"b\",\"values\":[\"1\",\"2\"]}",
    );
    for (versioning, code, both) in
        [(Versioning::VectorClock { limit: None }, 0, "12"), (Versioning::LastWriterWins, 64, "")]
    {
        let new = Cluster::start_with(1, Settings { versioning, ..Settings::new(1, 1, 1) });
        assert!(import(&new, 64, &export(&old)).contains("another `versioning`"));
        import(
            &new,
            code,
            &(fs::read_to_string(old.folder().join("in")).unwrap() + "\n").repeat(2),
        );
        assert_eq!(["a", "b"].map(|key| new.values(0, key).concat()), ["1", both]);
    }
}

#[test]
fn a_scan_does_without_one_node_and_not_without_w() {
    let mut cluster = filled(4);
    cluster.kill(3);
    let said = cluster.succeeds("keys --timeout-ms 1500");
    assert!(said.lines().count() == KEYS + 1 && said.contains("read without n3"), "{said}");
    let new = (0..50).map(|key| format!("{{\"key\":\"new{key}\",\"values\":[\"v\"]}}\n"));
    fs::write(cluster.folder().join("new"), String::from_iter(new)).unwrap();
    assert!(cluster.exits(1, "import new --timeout-ms 1500").contains("go on with --from-line 1"));
    // n2 loses its disk, and cannot fetch all its data while n3 is down. `dynamo keys` must then
    // fail, and its error must mention both nodes.
    cluster.kill(2);
    fs::remove_dir_all(&cluster.configs[2].data).unwrap();
    cluster.restart(2);
    assert!(cluster.exits(1, "keys --timeout-ms 500").contains("n2 n3;"));
}

#[test]
fn a_scan_counts_a_lost_disk_as_missing_until_the_cluster_was_seen_whole() {
    let mut cluster = filled(4);
    cluster.kill(2);
    fs::remove_dir_all(&cluster.configs[2].data).unwrap();
    cluster.restart(2);
    wait_until("the refill", || !cluster.status(2).refilling);
    cluster.stop(2);
    cluster.restart(2);
    assert_eq!(cluster.succeeds("keys").lines().count(), KEYS);
    cluster.stop(3);
    let said = cluster.exits(1, "keys --timeout-ms 500");
    assert!(said.contains("n3; a disk may have been lost"), "{said}");

    cluster.restart(3);
    cluster.succeeds("status --wait 60");
    cluster.stop(2);
    cluster.restart(2);
    cluster.stop(3);
    assert!(cluster.succeeds("keys --timeout-ms 1500").contains("read without n3"));
}

#[test]
fn a_scan_counts_a_member_that_was_declared_down_as_a_lost_disk() {
    let mut cluster = filled(4);
    cluster.kill(3);
    for words in [&["leave", "n3"][..], &["commit"], &["down", "n3"]] {
        cluster.obeyed(0, words);
    }
    wait_until("the change ends", || cluster.are_in_layout(&[0, 1, 2], 1));
    cluster.stop(2);
    let said = cluster.exits(1, &format!("keys --timeout-ms 500 --node {}", cluster.address(0)));
    assert!(said.contains("n2; a disk may have been lost"), "{said}");
}

#[test]
fn a_delete_or_a_replacement_needs_an_owner_of_the_key() {
    let mut cluster = Cluster::start_plan(&Plan {
        nodes: 2,
        request_timeout_ms: 200,
        cluster: Settings::new(1, 1, 1),
        ..Plan::default()
    });
    let (ring, key) = (Ring::new(cluster.members(0).membership.current()), Key::from("k"));
    let owner = ring.preference_list(&key).primaries()[0].0 as usize;
    cluster.succeeds("put k old");
    cluster.kill(owner);
    let mut client = cluster.client(1 - owner);
    wait_until("a hint", || client.put(&key, "new".into(), None).is_ok());
    assert!(client.delete(&key, None).unwrap_err().to_string().contains("no owner"));
    for write in ["delete k", "put k newer --replace"] {
        let said = cluster.exits(1, &format!("{write} --node {}", cluster.address(1 - owner)));
        assert!(said.contains("no owner of the key answered"), "{said}");
    }
    for table in ["hints", "transfers"] {
        assert_eq!(cluster.admin(1 - owner, &[table]).0, Some(1), "{table}");
    }
}

#[test]
fn a_restore_keeps_the_request_of_each_sibling() {
    let cluster = Cluster::start(1, 1, 1, 1);
    let siblings = || match cluster.client(0).get(&"k".into()).unwrap() {
        Read::Found { siblings, .. } => std::collections::BTreeSet::from_iter(siblings),
        other => panic!("{other:?}"),
    };
    for words in ["put k a", "put k b", "export backup"] {
        cluster.succeeds(words);
    }
    let before = siblings();
    cluster.succeeds("delete k");
    cluster.succeeds("restore backup");
    assert_eq!(siblings(), before);
    import(&cluster, 64, "\n");
}

#[test]
fn a_scan_needs_all_nodes_if_writes_are_buffered() {
    let settings = Settings { durability: DurabilityMode::OneDurable, ..Settings::new(3, 2, 2) };
    let mut cluster = Cluster::start_with(3, settings);
    cluster.succeeds("keys");
    cluster.kill(2);
    assert!(cluster.exits(1, "keys --timeout-ms 500").contains("writes could be missing"));
}

#[test]
fn a_scan_finds_a_write_that_is_only_a_hint() {
    let cluster = Settings { handoff: false, ..Settings::new(1, 1, 1) };
    let mut cluster = Cluster::start_plan(&Plan {
        nodes: 2,
        request_timeout_ms: 200,
        cluster,
        ..Plan::default()
    });
    let (ring, key) = (Ring::new(cluster.members(0).membership.current()), Key::from("k"));
    let owner = ring.preference_list(&key).primaries()[0].0 as usize;
    cluster.kill(owner);
    wait_until("a hint", || cluster.client(1 - owner).put(&key, "v".into(), None).is_ok());
    cluster.restart(owner);
    assert_eq!(cluster.status(owner).stored, Some((0, 0)));
    assert_eq!(cluster.succeeds("keys"), "k\n");
}

#[test]
fn scans_are_whole_while_the_only_copies_move() {
    let mut cluster = Cluster::start(2, 1, 1, 1);
    import(&cluster, 0, &export(&filled(3)));
    let (mut busy, mut idle, joiner) = (cluster.bulk(), cluster.bulk(), cluster.start_joiner());
    cluster.obeyed(0, &["join", "n2", &cluster.address(joiner).to_string()]);
    cluster.obeyed(0, &["leave", "n1"]);
    cluster.obeyed(0, &["commit"]);
    wait_until("the change", || {
        assert_eq!(count(&mut busy), KEYS);
        cluster.are_in_layout(&[0, 2], 1)
    });
    assert_eq!(count(&mut idle), KEYS);
}

#[test]
#[ignore = "needs strace"]
fn installed_strace_makes_the_sync_and_the_lock_of_an_export_fail() {
    let cluster = filled(3);
    for (call, code, advice) in [("fsync", 1, "a new file"), ("flock", 0, "only one export")] {
        let (file, mut strace) =
            (cluster.folder().join(call), std::process::Command::new("strace"));
        strace
            .args(["-fo", "/dev/null", "-e", &format!("inject={call}:error=EIO"), "-P"])
            .arg(&file);
        strace.arg(&cluster.program).arg("export").arg(&file);
        let output = strace.args(["--node", &cluster.address(0).to_string()]).output().unwrap();
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(text.contains("os error 5") && text.contains(advice), "{text}");
        assert_eq!(output.status.code(), Some(code));
    }
}
