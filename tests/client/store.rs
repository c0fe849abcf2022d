//! Tests the client library's simple key-value interface, `Store`, on real nodes.

use dynamo::client::{Client, Failed, Key, Store, Value};
use dynamo_harness::{Cluster, free_address};
use std::time::Duration;

#[test]
fn a_write_replaces_what_the_last_get_has_returned() {
    let cluster = Cluster::start(3, 3, 2, 2);
    let (mut client, mut other) = (cluster.client(0), cluster.client(1));
    let mut store = client.store();
    for value in ["b", "a", "b"] {
        store.put("k", value).unwrap();
    }
    assert_eq!(store.get("k").unwrap(), ["a", "b", "b"]);
    other.store().put("k", "unseen").unwrap();
    store.put("k", "merged").unwrap();
    assert_eq!(store.get("k").unwrap(), ["merged", "unseen"]);
    store.delete("k").unwrap();
    assert_eq!((store.get("k"), store.last_failure()), (Ok(Vec::new()), None));
}

#[test]
fn a_value_that_is_not_text_is_an_error_and_is_not_replaced() {
    let cluster = Cluster::start(3, 3, 2, 2);
    let mut client = cluster.client(0);
    client.put(&Key::from("k"), Value(vec![0xff]), None).unwrap();
    let mut store = client.store();
    assert_eq!(store.get("k"), Err(Failed::NotText));
    assert_eq!(store.delete("k"), Err(Failed::NotText));
    assert_eq!(store.get("k"), Err(Failed::NotText));
}

#[test]
fn a_delete_reads_first_unless_it_follows_a_get() {
    let cluster = Cluster::start(3, 3, 2, 2);
    let (mut client, mut other) = (cluster.client(0), cluster.client(1));
    other.store().put("k", "unseen").unwrap();
    client.delete(&Key::from("k"), None).unwrap();
    assert!(cluster.values(0, "k").is_empty());

    let mut store = client.store();
    other.store().put("k", "unseen").unwrap();
    store.delete("k").unwrap();
    assert_eq!(store.get("k"), Ok(Vec::new()));
    store.put("k", "own").unwrap();
    store.delete("k").unwrap();
    assert_eq!(store.get("k"), Ok(Vec::new()));
    other.store().put("k", "later").unwrap();
    store.delete("k").unwrap();
    assert_eq!(store.get("k").unwrap(), ["later"]);
}

#[test]
fn a_failure_says_whether_the_write_may_be_applied() {
    let mut client =
        Client::connect(&[free_address()]).unwrap().with_timeout(Duration::from_millis(200));
    let mut store = client.store();
    assert_eq!(
        (store.put("k", "x"), store.get("k")),
        (Err(Failed::NotApplied), Err(Failed::NotApplied))
    );
    assert!(store.last_failure().is_some());

    // The put is `MaybeApplied` only if n0 has not yet noticed that its peer is dead; afterwards n0
    // refuses it. On a slow machine n0 may notice first, so try up to ten times.
    let is_in_doubt = |_| {
        let mut cluster = Cluster::start(2, 2, 1, 2);
        let mut client = cluster.client(0).server_driven();
        client.store().put("k", "x").unwrap();
        cluster.kill(1);
        let result = client.store().put("k", "y");
        let is_there = client.store().get("k").unwrap().contains(&"y".into());
        assert_eq!(result, Err(if is_there { Failed::MaybeApplied } else { Failed::NotApplied }));
        is_there
    };
    assert!((0..10).any(is_in_doubt));
}
