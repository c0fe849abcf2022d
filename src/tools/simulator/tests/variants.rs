//! Tests that the simulator runs a user's variant of the protocol.

use crate::{read, safe_runs, sample};
use dynamo_fixtures::variants::{Unchanged, Witnessed};
use dynamo_simulator::Simulation;

#[test]
fn a_variant_that_changes_nothing_survives_layout_changes_reaping_and_restored_disks() {
    for name in ["changes.toml", "reaping.toml", "restores.toml", "procedures.toml"] {
        let simulation = Simulation { protocol: Unchanged.into(), ..read(name) };
        assert!(safe_runs(&simulation, 0..sample(2, 100)).requests > 0, "{name}");
    }
}

#[test]
fn a_held_request_survives_lost_messages() {
    let text = "nodes = 3\ncluster = { n = 3, r = 2, w = 2 }\nnetwork = { loss = 0.05 }";
    let shipped = Simulation::parse(text).unwrap();
    let witnessed = Simulation { protocol: Witnessed { forgets: false }.into(), ..shipped.clone() };
    let [shipped, witnessed] = [shipped, witnessed].map(|simulation| safe_runs(&simulation, 0..1));
    assert_eq!(witnessed.failures(), 0);
    assert!(witnessed.put_ms.mean() > shipped.put_ms.mean() + 5.0, "a put waits for its witness");
}
