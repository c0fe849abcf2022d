//! Nodes and the machine around them: its disk, signals, file modes, addresses and host names.

use crate::support::{Cluster, PATIENCE, patient, wait_until};
use dynamo_node::client::{Read, Value};
use dynamo_node::local::Plan;
use dynamo_protocol::settings::Settings;
use std::fs;

#[test]
fn a_full_node_compacts_its_log_without_writes() {
    let plan = Plan { cluster: Settings::new(1, 1, 1), ..patient(1) };
    let mut cluster = Cluster::start_changed(&plan, &|it| it.configs[0].journal = Some("j".into()));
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
    let store = cluster.configs[0].data.join("store");
    wait_until("a small log", || {
        let files = fs::read_dir(&store).unwrap().filter_map(|file| file.ok()?.metadata().ok());
        files.map(|file| file.len()).sum::<u64>() < 1 << 20
    });
    cluster.stop(0);
    #[cfg(feature = "lab")]
    cluster.succeeds("audit j");
    cluster.restart(0);
    assert_eq!(cluster.values(0, "k"), ["last"]);
    assert!(!cluster.log(0).contains("lacks something"));
}
