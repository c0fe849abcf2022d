//! Tests the symmetry reduction, which lets interchangeable clients start in only one order.

use super::{Compared, explored, is_too_bold, passes};
use crate::{sampled, stride};
use dynamo_models::analyses::theorems::Configuration;
use dynamo_models::cluster_model::{Action, ClusterModel, State};
use dynamo_models::scenario::{
    Cluster, Durability, Fault, Faults, Property, Quorum, ReadRepair, Scenario, Schedule, Settings,
    Step, Versioning,
};
use dynamo_protocol::ids::Key;

impl Compared {
    /// Compares the results for a small scenario with and without symmetry reduction. Does so for
    /// two models: one that records the history of operations, and one that does not.
    fn compare_symmetry(&mut self, name: &str, scenario: &Scenario) {
        for whole in passes(scenario) {
            let reduced = whole.clone().up_to_symmetry();
            assert!(reduced.is_symmetric(), "{name}");
            // Replay each counterexample of the reduced model on the unreduced model, where it must
            // be valid too.
            self.compare(&whole, &reduced, &whole, |all, some| assert_eq!(all, some, "{name}"));
        }
    }
}

/// Test cases in which some clients are interchangeable. Each case lists the requests of each
/// client. The keys `b` and `c` have the same preference list as `a`.
const ALIKE: [&[&[&str]]; 9] = [
    &[&["put-blind a"], &["put-blind a"]],
    &[&["put-blind a@0"], &["put-blind a@0"], &["put-blind a@0"]],
    &[&["get a@0", "put a@0"], &["get a@0", "put a@0"]],
    &[&["put a@0", "get a@1"], &["put a@0", "get a@1"]],
    &[&["put-blind a@1", "delete a@1"], &["get a@0"], &["get a@0"]],
    &[&["put a@0"], &["get a@1"], &["put a@0"]],
    &[&["put-blind a@0", "get b@1"], &["put-blind b@0", "get a@1"]],
    &[&["put a@0", "put a@1"], &["put b@0", "put b@1"]],
    &[&["put a@0"], &["put b@0"], &["put c@0"]],
];

/// Names of keys with the same preference list as `a`.
fn like_a(model: &ClusterModel) -> impl Iterator<Item = String> {
    let ring = model.config().ring();
    let list = |key: &str| ring.preference_list(&Key::from(key)).all().collect::<Vec<_>>();
    let of_a = list("a");
    (0..).map(|number| format!("a{number}")).filter(move |name| list(name) == of_a)
}

/// Returns the standard scenario with its clients replaced by `clients`.
fn asked_by(clients: &[&[&str]], cluster: &Cluster, faults: Faults) -> Scenario {
    let parse = |step: &&str| step.parse::<Step>().expect("a step");
    let clients = clients.iter().map(|steps| steps.iter().map(parse).collect()).collect();
    let mut scenario = Scenario { clients, ..Scenario::standard(*cluster, faults) };
    let model = ClusterModel::new(&scenario).expect("a cluster");
    for (name, key) in ["b", "c"].into_iter().zip(like_a(&model)) {
        let steps = scenario.clients.iter_mut().flatten();
        steps.filter(|step| step.key == name).for_each(|step| step.key.clone_from(&key));
    }
    scenario
}

/// Returns `cluster` with `change` applied to its settings.
fn with(mut cluster: Cluster, change: impl FnOnce(&mut Settings)) -> Cluster {
    change(&mut cluster.settings);
    cluster
}

/// Returns small clusters that differ in quorums, read repair, anti-entropy and tombstone removal.
fn clusters() -> Vec<Cluster> {
    let of = |n, r, w, quorum, read_repair| {
        Configuration { n, r, w, quorum, read_repair }.scenario(0).cluster
    };
    let two = of(2, 1, 1, Quorum::Strict, ReadRepair::Async);
    vec![
        two,
        of(3, 2, 2, Quorum::Strict, ReadRepair::Async),
        of(2, 1, 1, Quorum::Sloppy, ReadRepair::Async),
        of(3, 2, 2, Quorum::Sloppy, ReadRepair::Async),
        of(2, 2, 1, Quorum::Strict, ReadRepair::Blocking),
        with(two, |it| it.anti_entropy = true),
        with(two, |it| it.reap = true),
    ]
}

/// Returns the fault budgets to test: no fault at all, and several single faults.
fn faults(cluster: &Cluster) -> Vec<Faults> {
    let no = Faults::default();
    let mut faults = vec![no, Faults::of([(Fault::Timeout, 1)])];
    if cluster.n == 2 {
        faults.push(Faults::of([(Fault::Drop, 1)]));
        faults.push(Faults::of([(Fault::Crash, 1)]));
        faults.push(Faults::of([(Fault::Duplicate, 1)]));
        faults.push(Faults::of([(Fault::Partition, 1)]));
    }
    faults
}

/// The test runs one of every `SAMPLE` scenarios. If you raise this number, check that the test
/// still detects the deliberate bugs in `mistakes/reductions.toml`.
const SAMPLE: usize = 7;

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn no_verdict_depends_on_who_of_those_alike_is_which() {
    let mut compared = Compared::default();
    let mut questions = Vec::new();
    for cluster in clusters() {
        for clients in ALIKE {
            questions.extend(faults(&cluster).into_iter().map(|faults| (cluster, clients, faults)));
        }
    }
    for (cluster, clients, faults) in sampled(questions, SAMPLE) {
        let scenario = asked_by(clients, &cluster, faults);
        let exchanges_keys = scenario.keys().len() > 1;
        let may_exchange =
            cluster.quorum == Quorum::Strict && !cluster.anti_entropy && !cluster.reap;
        if !exchanges_keys || may_exchange {
            compared.compare_symmetry(&format!("{clients:?} {faults:?}"), &scenario);
        }
    }
    compared.print();
    assert!(compared.worlds * stride(SAMPLE) > 100 && compared.refuted * stride(SAMPLE) > 100);
    assert!(compared.reduced * 3 < compared.whole * 2);
}

#[test]
fn of_three_that_are_alike_a_sixth_is_explored() {
    let cluster = clusters()[1];
    let model = ClusterModel::new(&asked_by(ALIKE[1], &cluster, Faults::default()));
    let count = |model: &ClusterModel| {
        let asked: Vec<Property> = model.asked().collect();
        explored(model, &asked).progress.unique as f64
    };
    let model = model.expect("a cluster");
    let ratio = count(&model) / count(&model.up_to_symmetry());
    assert!(
        ratio > 5.5 && ratio < 6.0,
        "{ratio}: nobody has called, and the first states, are alone"
    );
}

/// Clients or keys are not interchangeable if the protocol depends on the order of their names. The
/// model must not use symmetry reduction in such scenarios.
#[test]
fn symmetry_is_refused_where_names_have_an_order() {
    let cluster = clusters()[0];
    let asked = |clients: &[&[&str]], cluster: &Cluster, faults: Faults| {
        let scenario = asked_by(clients, cluster, faults);
        let has_symmetry = |scenario| {
            ClusterModel::new(scenario).expect("a cluster").up_to_symmetry().is_symmetric()
        };
        (has_symmetry(&scenario), scenario)
    };
    let (no, keys) = (Faults::default(), ALIKE[7]);
    let refused = |scenario: Scenario| {
        let model = ClusterModel::new(&scenario).expect("a cluster").up_to_symmetry();
        assert!(!model.is_symmetric(), "{}", scenario.to_toml());
    };
    for clients in [ALIKE[0], keys] {
        let (has_symmetry, scenario) = asked(clients, &cluster, no);
        assert!(has_symmetry);
        let of = |cluster: Cluster| Scenario { cluster, ..scenario.clone() };
        for durability in [Durability::Buffered, Durability::OneDurable] {
            refused(of(with(cluster, |it| it.durability = durability)));
        }
        {
            let mut policy = dynamo_protocol::policy::Policy::default();
            assert!(policy.choose("joiners", "on-trust"));
            refused(of(Cluster { policy, ..cluster }));
        }
        let clock = Versioning::VectorClock { limit: None };
        refused(of(with(cluster, |it| it.versioning = clock)));
        refused(of(with(cluster, |it| it.versioning = Versioning::LastWriterWins)));
        refused(Scenario { schedule: Schedule::Sequential, ..scenario.clone() });
        refused(Scenario { faults: Faults::of([(Fault::DiskLoss, 1)]), ..scenario.clone() });
    }
    let mut joins = Scenario::load(concat!(models!(), "/scenarios/membership/join-put.toml"))
        .unwrap_or_else(|error| panic!("{error}"));
    joins.clients = vec![joins.clients[0].clone(); 2];
    refused(joins);
    // Anti-entropy, tombstone removal and hinted handoff process keys in sorted order. So with
    // these features, clients with different keys are not interchangeable.
    let compared = with(cluster, |it| it.anti_entropy = true);
    let reaped = with(cluster, |it| it.reap = true);
    let sloppy = with(cluster, |it| it.quorum = Quorum::Sloppy);
    let sloppy = Cluster { nodes: 3, ..sloppy };
    for cluster in [&compared, &reaped, &sloppy] {
        assert!(asked(ALIKE[0], cluster, no).0 && !asked(keys, cluster, no).0, "{cluster:?}");
    }
    assert!(!asked(&[&["put a sloppy"], &["put b sloppy"]], &cluster, no).0);
    // In these cases no clients are interchangeable. Either their requests differ, or the requests
    // differ only in a key that another client uses too.
    let others: [&[&[&str]]; 5] = [
        &[&["put a@0"], &["put a@1"]],
        &[&["put a"], &["put-blind a"]],
        &[&["put a"], &["put a", "get a"]],
        &[&["put a", "get b"], &["put b", "get b"]],
        &[&["put a"], &["put b"], &["get a", "put a"]],
    ];
    for clients in others {
        assert!(!asked(clients, &cluster, no).0, "{clients:?}");
    }
}

#[test]
fn clients_are_alike_only_if_the_same_nodes_store_their_keys() {
    let model = |key: &str| {
        let cluster = "nodes=3 n=2 r=1 w=1 quorum='strict' anti-entropy='off'";
        let [model, _] = passes(&super::world(cluster, &format!("put a@0|put {key}@0"), ""));
        model.up_to_symmetry()
    };
    let alike: Vec<String> = like_a(&model("a")).take(8).collect();
    let other = (0..8).map(|number| format!("a{number}")).find(|key| !alike.contains(key));
    assert!(model(&alike[0]).is_symmetric());
    assert!(!model(&other.expect("a key of other nodes")).is_symmetric());
}

/// A deliberately wrong reduction: it makes all clients start in order, even clients that are not
/// interchangeable.
fn begin_in_order(state: &State, mut actions: Vec<Action>) -> Vec<Action> {
    let has_begun = |client: usize| {
        let client = &state.run.clients[client];
        client.done > 0 || client.waiting.is_some()
    };
    actions.retain(|action| match action {
        Action::Call { client, .. } => (0..*client).all(has_begun),
        _ => true,
    });
    actions
}

/// A node with a new disk refuses the sessions that began before its restart, whichever client has
/// them. So clients that are alike stay interchangeable.
#[test]
fn the_order_of_clients_that_are_alike_does_not_matter_after_a_lost_disk() {
    let lost = Faults::of([(Fault::DiskLoss, 1)]);
    for clients in [ALIKE[1], ALIKE[5]] {
        for whole in passes(&asked_by(clients, &clusters()[0], lost)) {
            assert!(!is_too_bold(&whole, begin_in_order, |_| ()), "{clients:?}");
        }
    }
}

#[test]
fn symmetry_that_is_not_there_is_caught() {
    let cluster = clusters()[0];
    let no = Faults::default();
    let worlds: [(&[&[&str]], Faults); 2] = [
        (&[&["get a@1", "get a@0"], &["put a@0"]], no),
        (&[&["get a@1", "put a@1"], &["put a@0", "get a@1"]], no),
    ];
    for (clients, faults) in worlds {
        let is_caught = |whole: ClusterModel| is_too_bold(&whole, begin_in_order, |_| ());
        assert!(passes(&asked_by(clients, &cluster, faults)).into_iter().any(is_caught));
    }
}
