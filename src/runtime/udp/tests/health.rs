//! Tests when a node reports the cluster as whole (fully healthy).

use dynamo_protocol::door::Start;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::SameLayout;
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::Incarnation;
use dynamo_server::Server;
use dynamo_server::node::{Boot, FirstStep, Now, Started};
use dynamo_transport::codec::{self, Frame};
use dynamo_udp::disk::Disk;
use dynamo_udp::local::Plan;
use std::sync::Arc;
use std::time::Duration;

#[test]
fn equal_roots_make_a_pair_whole_until_the_node_stalls() {
    let plan = Plan { nodes: 2, cluster: Settings::new(2, 1, 1), ..Plan::default() };
    let folder = tempfile::tempdir().unwrap();
    let config = plan.configs(folder.path()).unwrap().remove(1);
    let protocol = Arc::new(config.protocol().unwrap());
    let node = Node::new(protocol.clone(), NodeId(1), Disk::open(&config.data).unwrap());
    let started = Started::new(node, Start::Bootstrap { incarnation: Incarnation(1) });
    let (about, view) = (config.about(protocol, NodeId(1)).unwrap(), started.node.view());
    let server =
        &mut Server::start(Boot::bare(about, started, Now::default(), FirstStep::Serve), |_| {});
    let is_whole = |server: &Server| server.metrics().text().contains("\ndynamo_whole 1\n");
    assert!(!is_whole(server));

    let roots = SameLayout::Roots { from: RangeId(0), to: RangeId(u32::MAX), roots: Vec::new() };
    let frame = Frame::Peer { from: NodeId(0), view, message: roots.into() };
    server.receive(plan.addresses().unwrap()[0], &codec::encode(&frame, 1).unwrap()[0]);
    server.tick(true);
    assert!(is_whole(server));

    server.begin(Now { at: Duration::from_secs(10), clock_us: 0 });
    assert!(!is_whole(server));
}
