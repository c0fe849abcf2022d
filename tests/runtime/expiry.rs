//! Tests that real nodes refuse settings that let tombstones and hints expire. Only the model
//! supports expiry.

#![cfg(feature = "verify")]

use crate::support::{Cluster, DYNAMO, refused};
use dynamo::{Check, Scenario};
use dynamo_testbed::replay::{Venue, replay};
use std::fs;

#[test]
fn a_node_does_not_start_with_expiry() {
    let mut cluster = Cluster::start(1, 1, 1, 1);
    cluster.stop(0);
    let file = cluster.write_config(&cluster.configs[0]);
    fs::write(&file, fs::read_to_string(&file).unwrap() + "\n[expiry]\ntombstones = 'on'\n")
        .unwrap();
    let (code, said) = refused(&file, &[]);
    assert!(code == Some(64) && said.contains("expiry"), "{code:?}: {said}");
}

#[test]
fn a_replay_stops_at_an_expiry() {
    let file =
        concat!(env!("CARGO_MANIFEST_DIR"), "/models/scenarios/questions/grace-period-missed.toml");
    let report = Check::new(&Scenario::load(file).unwrap()).run().unwrap();
    let trace = report.finding("no-resurrection").unwrap().trace.unwrap();
    for venue in [Venue::Sim, Venue::Udp] {
        let error = replay(&trace, venue, DYNAMO.as_ref(), &mut |_| ()).unwrap_err();
        assert!(format!("{error:#}").contains("nothing expires on real nodes"), "{error:#}");
    }
}
