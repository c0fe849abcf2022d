//! Tests that nodes, clients and commands keep two clusters apart. In these tests, a node of
//! another cluster takes over a member's address, or `--node` lists nodes of both clusters.

use crate::support::{Cluster, PATIENCE, patient, wait_until};
use dynamo_protocol::settings::Settings;
use dynamo_udp::client::{Bulk, Client, Key, Quorum, Read};
use dynamo_udp::local::Plan;

fn cluster(w: u8) -> Cluster {
    Cluster::start_plan(&Plan { cluster: Settings::new(2, 1, w), ..patient(2) })
}

/// Kills `node`, and starts a node of a different cluster at the same address. The new node has an
/// empty data folder and other settings, which give its cluster another identity.
fn replace(cluster: &mut Cluster, node: usize) {
    cluster.kill(node);
    let config = &mut cluster.configs[node];
    config.data.set_extension("other");
    config.cluster.quorum = Quorum::Strict;
    cluster.write_config(&cluster.configs[node]);
    cluster.spawn(node, &["--bootstrap"]);
    assert!(cluster.came_up(node));
}

fn put(client: &mut Client, key: &str) -> bool {
    client.put(&Key::from(key), "v".into(), None).is_ok()
}

#[test]
fn a_node_of_another_cluster_is_not_a_replica() {
    let mut cluster = cluster(2);
    wait_until("a put", || put(&mut cluster.client(0), "before"));
    replace(&mut cluster, 1);
    assert!(!put(&mut cluster.client(0), "k") && cluster.values(1, "k").is_empty());
    assert!(cluster.exits(2, "status").contains("are of different clusters"));
    assert!(cluster.log(1).contains("a node of another cluster"));
}

#[test]
fn a_client_follows_another_cluster_only_when_its_own_is_gone() {
    for is_aware in [false, true] {
        let mut cluster = cluster(1);
        let client = cluster.client(0);
        let mut client = if is_aware { client.partition_aware() } else { client };
        wait_until("a put", || put(&mut client, "before"));
        // With W=1, the put can be acknowledged before n1 stores it, and before the client has
        // received the list of members. Wait for the copy, and give the client time to get the
        // list.
        wait_until("the second copy", || !cluster.values(1, "before").is_empty());
        wait_until("another put", || put(&mut client, "other"));
        replace(&mut cluster, 0);
        put(&mut client, "k");
        assert!(!matches!(client.get(&"before".into()), Ok(Read::NotFound { .. })));
        assert!(cluster.values(0, "k").is_empty());
        replace(&mut cluster, 1);
        wait_until("the client follows", || put(&mut client, "after"));
    }
}

/// Starts two single-node clusters named "mail" and "shop". Returns them, and a `--node` flag that
/// lists both nodes.
fn mail_and_shop() -> ([Cluster; 2], String) {
    let plan = Plan { cluster: Settings::new(1, 1, 1), ..patient(1) };
    let clusters = ["mail", "shop"].map(|name| {
        let cluster =
            Cluster::start_changed(&plan, &|it| it.configs[0].cluster.name = Some(name.into()));
        wait_until("a put", || put(&mut cluster.client(0), name));
        cluster
    });
    let both = format!("--node {},{}", clusters[0].address(0), clusters[1].address(0));
    (clusters, both)
}

#[test]
fn commands_refuse_the_nodes_of_two_clusters_and_name_both() {
    let ([mail, _shop], both) = mail_and_shop();
    for (code, verb) in [
        (64, "get k --no-context"),
        (64, "put k v --no-context"),
        (64, "delete k --no-context"),
        (64, "keys"),
        (64, "export -"),
        (64, "import -"),
        (64, "bench --seconds 0.01 --no-fill"),
        (64, "admin status"),
        (2, "status --wait 0"),
    ] {
        // Retry, because on a slow machine one node may answer too late. The command then treats
        // that node as dead, and does not notice the second cluster.
        wait_until(verb, || {
            let output = mail.command(&format!("{verb} {both}")).output().unwrap();
            let said = String::from_utf8_lossy(&output.stderr);
            let parts = ["are of different clusters", "\"mail\"", "\"shop\""];
            output.status.code() == Some(code) && parts.iter().all(|it| said.contains(it))
        });
    }
}

#[test]
fn commands_accept_only_the_named_cluster() {
    let ([mail, shop], both) = mail_and_shop();
    let in_shop = |verb: &str| mail.succeeds(&format!("{verb} {both} --cluster shop"));
    in_shop("put cart apples --no-context");
    assert_eq!(in_shop("keys"), "cart\nshop\n");
    for verb in ["status --wait 60", "admin status"] {
        let said = in_shop(verb);
        assert!(said.contains(&shop.address(0).to_string()), "{said}");
        assert!(!said.contains(&mail.address(0).to_string()), "{said}");
    }
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let gateway = format!("resp --listen {}", taken.local_addr().unwrap());
    for verb in ["put k v --no-context", "export -", "status", "admin weight n0 2", &gateway] {
        wait_until(verb, || {
            let output = mail.command(verb).env("DYNAMO_CLUSTER", "shop").output().unwrap();
            assert!(!output.status.success(), "{verb}");
            String::from_utf8_lossy(&output.stderr).contains("is of the cluster \"mail\"")
        });
    }
    let id = mail.members(0).membership.cluster();
    assert_eq!(mail.succeeds(&format!("keys --cluster {id}")), "mail\n");
}

#[test]
fn the_library_accepts_only_the_named_cluster() {
    let ([mail, shop], _) = mail_and_shop();
    let both = [mail.address(0), shop.address(0)];
    let mut lost = mail.client(0).with_cluster("shop");
    assert!(!put(&mut lost, "k") && lost.ping().unwrap().is_none());
    let mut client = Client::connect(&both).unwrap().with_cluster("shop");
    wait_until("a put", || put(&mut client, "k"));
    assert!(mail.values(0, "k").is_empty() && !shop.values(0, "k").is_empty());
    let bulk = |nodes| Bulk::connect_to_cluster("shop", nodes, None, PATIENCE);
    assert_eq!(bulk(&both).unwrap().name_of_cluster(), shop.bulk().name_of_cluster());
    assert!(bulk(&both[..1]).is_err());
}

#[test]
fn status_leaves_out_the_named_nodes_of_another_cluster() {
    let ([mail, shop], both) = mail_and_shop();
    shop.succeeds("status --wait 60");
    let said = mail.succeeds(&format!("status {both} --cluster shop"));
    assert!(!said.contains(&mail.address(0).to_string()), "{said}");
}

#[test]
fn a_member_cannot_get_the_address_of_a_node_of_another_cluster() {
    let ([mail, shop], _) = mail_and_shop();
    let said = mail.exits(1, &format!("admin address n0 {}", shop.address(0)));
    assert!(said.contains("is of another cluster"), "{said}");
}

#[test]
fn a_node_of_another_cluster_has_no_vote_on_the_founding_layout() {
    let (mut ours, other) = (cluster(1), cluster(2));
    let founded = ours.members(0).membership.digest();
    ours.stop(0);
    ours.configs[0].hosts.insert("n1".into(), other.address(1).to_string());
    ours.write_config(&ours.configs[0]);
    ours.stop(1);
    ours.restart(0);
    assert_eq!(ours.members(0).membership.digest(), founded);
}
