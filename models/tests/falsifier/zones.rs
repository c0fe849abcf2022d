//! Compares the answers of `dynamo promises` about the loss of a zone with model checks of random
//! clusters. Each check tries every placement of the key on the nodes.

use super::draw::{self, Rng};
use super::limits;
use crate::sampled;
use dynamo_models::analyses::promises::zones::answers;
use dynamo_models::check::{Check, Status};
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::{Durability, Faults, Op, ReadRepair, Scenario, Step};
use rand::SeedableRng as _;

#[test]
fn counting_copies_gives_the_verdicts_of_a_check() {
    let (mut held, mut broken) = (0, 0);
    for seed in sampled(0..600, 20) {
        let rng = &mut Rng::seed_from_u64(seed);
        let mut cluster = draw::cluster(rng);
        (cluster.anti_entropy, cluster.durability) = (false, Durability::Durable);
        if cluster.read_repair == ReadRepair::Async {
            cluster.read_repair = ReadRepair::Off;
        }
        if cluster.nodes > 5 || cluster.n > 4 {
            continue;
        }
        let clients = vec![vec![Step::at(Op::Put, None)]];
        let mut scenario = Scenario::of("Zones".into(), cluster, clients, Faults::default());
        scenario.placement.zones = draw::zones(cluster.nodes, rng);
        let model = ClusterModel::new(&scenario).expect("a cluster");
        let said = answers(&cluster, model.config().founding().expect("a layout").current());
        scenario.expect = said.iter().map(|answer| (answer.property, None)).collect();
        let report = Check::new(&scenario).limits(limits(200_000)).run().expect("a cluster");
        for (said, found) in said.iter().zip(report.properties()) {
            let holds = found.status == Status::Holds;
            if found.status != Status::Inconclusive {
                assert_eq!(said.broken_by.is_none(), holds, "{said:?}\n{}", scenario.to_toml());
                *(if holds { &mut held } else { &mut broken }) += 1;
            }
        }
    }
    println!("{held} hold, {broken} are refuted");
    assert!(held >= 15 && broken >= 15, "{held}, {broken}");
}
