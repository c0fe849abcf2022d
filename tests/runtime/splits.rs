//! Tests a split cluster on real nodes. In a split, two groups of nodes have each completed a
//! different layout change, so they have different layouts with the same version number.

use crate::runtime::old_layouts::{puts, wipe};
use crate::support::{Cluster, wait_until};
use dynamo_client::wire::caller::Caller;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{LayoutHash, View};
use dynamo_protocol::message::AnyLayout;
use dynamo_protocol::settings::Settings;
use dynamo_transport::codec::Frame;

/// Replaces the dead member `old` by a new node. The admin commands go to the node `at`.
fn replace(cluster: &mut Cluster, at: usize, old: &str) {
    let new = cluster.start_joiner();
    cluster.obeyed(at, &["replace", old, &format!("n{new}"), &cluster.address(new).to_string()]);
    cluster.obeyed(at, &["commit", "--timeout-ms", "1000"]);
    cluster.obeyed(at, &["down", old, "--force"]);
    wait_until("the change ends", || cluster.are_in_layout(&[at, 1, new], 1));
}

/// Splits a cluster and lets it heal. Returns when all five nodes agree on one layout again.
///
/// One side replaces n2 by n3, and the other replaces n0 by n4. n1 takes part in both changes,
/// because it loses its disk in between. During the split, key 0 is written only to n0 and n3, and
/// key 2 only to n2 and n4.
fn healed(reap: bool) -> Cluster {
    let mut cluster = Cluster::start_with(3, Settings { reap, ..Settings::new(3, 2, 2) });
    cluster.kill(2);
    replace(&mut cluster, 0, "n2");
    wipe(&mut cluster, 1);
    wait_until("a put", || puts(&cluster, 0, 0));
    [0, 3].into_iter().for_each(|node| cluster.kill(node));
    cluster.restart(1);
    cluster.obeyed(1, &["up", "n1"]);
    cluster.restart(2);
    replace(&mut cluster, 2, "n0");
    cluster.kill(1);
    wait_until("a put", || puts(&cluster, 2, 2));
    [1, 0, 3].into_iter().for_each(|node| cluster.restart(node));
    wait_until("one layout", || cluster.are_in_layout(&[0, 1, 2, 3, 4], 1));
    cluster
}

#[test]
fn a_split_heals_and_keeps_the_puts_of_both_sides() {
    let cluster = healed(false);
    cluster.succeeds("status --wait 60");
    for key in ["0", "2"] {
        wait_until("the put arrives", || !cluster.values(1, key).is_empty());
    }
}

#[test]
fn with_reaping_the_losers_copies_are_counted_and_can_be_exported() {
    let cluster = healed(true);
    let loser = if cluster.members(1).membership.has(cluster.members(0).me.id) { 2 } else { 0 };
    let (key, address) = (loser.to_string(), cluster.address(loser));
    cluster.succeeds("status --wait 60");
    assert!(cluster.exits(2, &format!("status --node {address}")).contains("left, but keeps"));
    cluster.succeeds(&format!("export kept --kept-by {address}"));
    let kept = std::fs::read_to_string(cluster.folder().join("kept")).unwrap();
    assert!(kept.contains(&format!(r#""key":"{key}""#)), "{kept}");
    cluster.succeeds("import kept");
    cluster.succeeds("status --wait 60");
    assert!(["0", "2"].iter().all(|key| !cluster.values(1, key).is_empty()));
}

/// A mock plays the node n7 on the other side of a split: it gossips a different layout with the
/// same version number, and ignores the answers.
#[test]
fn status_names_both_layouts_while_a_split_lasts() {
    let cluster = Cluster::start(2, 2, 1, 1);
    cluster.obeyed(0, &["weight", "n0", "2"]);
    cluster.obeyed(0, &["commit", "--wait"]);
    let (node, mine) = (cluster.address(0), cluster.members(0).membership.view());
    let mut mock = Caller::towards(node).unwrap();
    let mut gossip = |view: View| {
        let message = AnyLayout::Gossip { digest: view.layout, done: true, asks: true }.into();
        mock.send(node, &Frame::Peer { from: NodeId(7), view, message }).unwrap();
    };
    let rival = View { layout: LayoutHash([7; 16]), ..mine };
    gossip(rival);
    let said = cluster.exits(2, "status");
    assert!(said.contains(&format!("split: n0 has {mine}; n7 has {rival}")), "{said}");
    gossip(mine);
    cluster.succeeds("status --wait 60");
}
