//! Runs the operator procedures of `docs/membership.md` on real nodes. The procedures for a split
//! cluster are tested in `tests/runtime/splits.rs`.

use super::{admin, age, assert_restarts, assert_whole, filled, join, replace_dead, start_with};
use crate::runtime::old_layouts::wipe;
use crate::support::{free_address, wait_until};
use dynamo_protocol::ring::Ring;

#[test]
fn replace_a_dead_node() {
    let mut cluster = filled(3, false);
    cluster.kill(2);
    wait_until("a suspect", || !cluster.status(0).suspects.is_empty());
    let new = cluster.start_joiner();
    replace_dead(&cluster, 2, new);
    assert_whole(&cluster, 0);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn replace_a_dead_node_at_its_address() {
    let mut cluster = filled(3, true);
    let old = cluster.start_joiner();
    join(&cluster, old);
    (0..5).for_each(|_| age(&cluster, 0));
    let (address, new) = (cluster.address(old), cluster.start_joiner());
    cluster.kill(old);
    cluster.stop(new);
    start_with(&mut cluster, new, |it| it.joiner.as_mut().unwrap().address = address);
    age(&cluster, 0);
    replace_dead(&cluster, old, new);
    assert!(cluster.counter(new, "messages-for-other-nodes") > 0);
    assert_restarts(&mut cluster, &[0, 1, 2, new]);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn remove_a_node_and_add_it_again_after_a_member_has_lost_its_disk() {
    let mut cluster = filled(4, true);
    (0..5).for_each(|_| age(&cluster, 1));
    admin(&cluster, "leave n3");
    admin(&cluster, "commit --wait 60");
    assert_whole(&cluster, 0);
    let new = cluster.start_joiner();
    join(&cluster, new);
    wipe(&mut cluster, 1);
    cluster.restart(1);
    assert_whole(&cluster, 0);
    join(&cluster, 3);
    assert_restarts(&mut cluster, &[1, 3]);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn let_a_removed_node_hand_off_a_large_object() {
    let mut cluster = filled(3, false);
    let old = cluster.start_joiner();
    join(&cluster, old);
    let its = cluster.members(old);
    let ring = Ring::new(its.membership.current());
    let is_owned =
        |key: &String| ring.preference_list(&key.as_str().into()).contains_primary(its.me.id);
    let key = (0..100).map(|it| format!("a{it}")).find(is_owned).unwrap();
    let values = ["x", "y", "z"].map(|it| it.repeat(800_000));
    let line = serde_json::json!({ "key": key, "values": values });
    std::fs::write(cluster.folder().join("large"), format!("{line}\n")).unwrap();
    cluster.succeeds("import large");
    cluster.kill(old);
    let new = cluster.start_joiner();
    replace_dead(&cluster, old, new);
    assert_restarts(&mut cluster, &[0, 1, 2, new]);
    cluster.restart(old);
    wait_until("no hints", || {
        let its = cluster.members(old);
        !its.membership.has(its.me.id) && !its.is_settling && its.hints.is_empty()
    });
    assert!(cluster.values(0, &key) == values);
    join(&cluster, old);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn change_weight_zone_and_address_at_once() {
    let mut cluster = filled(4, false);
    let address = free_address();
    cluster.stop(1);
    start_with(&mut cluster, 1, |it| it.listen = Some(address));
    for step in [&format!("address n1 {address}"), "weight n2 2", "zone n3 b", "commit --wait 60"] {
        admin(&cluster, step);
    }
    assert_whole(&cluster, 1);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn swap_two_addresses() {
    let mut cluster = filled(3, true);
    let [one, two] = [1, 2].map(|node| cluster.address(node));
    (1..3).for_each(|node| _ = cluster.stop(node));
    start_with(&mut cluster, 1, |it| it.listen = Some(two));
    start_with(&mut cluster, 2, |it| it.listen = Some(one));
    admin(&cluster, &format!("address n1 {two}"));
    assert!(cluster.exits(1, "admin commit").contains("would both have the address"));
    admin(&cluster, &format!("address n2 {one}"));
    admin(&cluster, "commit --wait 60");
    assert_restarts(&mut cluster, &[0, 1, 2]);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn go_on_without_a_member_that_returns_later() {
    let mut cluster = filled(4, false);
    cluster.kill(3);
    for step in ["weight n3 2", "commit", "down n3"] {
        admin(&cluster, step);
    }
    wait_until("the change ends", || cluster.are_in_layout(&[0, 1, 2], 1));
    cluster.restart(3);
    assert_whole(&cluster, 0);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn undo_down_and_abort_a_change() {
    let cluster = filled(3, false);
    let join = format!("join absent {} --id 9", free_address());
    for step in [&join, "commit", "down n2 --force", "up n2", "abort", "clear"] {
        admin(&cluster, step);
    }
    assert_whole(&cluster, 0);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn raise_and_lower_n_r_and_w() {
    let cluster = filled(5, false);
    for quorums in ["--n 5 --r 3 --w 3", "--n 3 --r 2 --w 2"] {
        admin(&cluster, &format!("replication {quorums}"));
        admin(&cluster, "commit --wait 60");
        assert_whole(&cluster, 0);
    }
}

#[test]
fn a_change_that_can_neither_end_nor_be_aborted_needs_force() {
    for (w, dead, names) in [(1, &[1][..], "from n1,"), (2, &[1, 3], "from n1 n3,")] {
        let mut cluster = crate::support::Cluster::start(3, 3, 1, w);
        let new = cluster.start_joiner();
        admin(&cluster, &format!("replace n1 n3 {}", cluster.address(new)));
        dead.iter().for_each(|node| cluster.kill(*node));
        let said = cluster.exits(1, "admin commit");
        assert!(said.contains(names) && cluster.members(0).membership.change().is_none(), "{said}");
        admin(&cluster, "commit --force");
        assert!(cluster.members(0).membership.change().is_some());
    }
}
