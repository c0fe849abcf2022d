//! Compares the answers of `dynamo promises` about consistency levels with model checks of small
//! clusters. Each check tries every placement of the key on the nodes.

use super::limits;
use dynamo_models::analyses::promises::levels::{Question, in_zones, of_owners};
use dynamo_models::check::{Check, Status};
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::{Property, Scenario};
use dynamo_protocol::quorum::level::Count;
use std::collections::BTreeSet;

/// Builds a scenario in which one client runs `steps`. The model adds a get at the end of each run.
/// Callers set R to N, so that this get is never stale.
fn scenario(cluster: &str, steps: &[String], faults: &str) -> Scenario {
    let text = format!(
        "format = 1\ntitle = 'Levels'\nclient = [{{ steps = {steps:?} }}]\nfaults = {{ {faults} }}\n\
         [cluster]\nanti-entropy = 'off'\nread-repair = 'off'\npartitions = 16\n{cluster}"
    );
    Scenario::parse(&text, "levels").expect("a scenario")
}

fn holds(property: Property, mut scenario: Scenario) -> bool {
    scenario.expect = vec![(property, None)];
    let report = Check::new(&scenario).limits(limits(300_000)).run().expect("a cluster");
    let verdict = report.properties()[0].status;
    assert_ne!(verdict, Status::Inconclusive, "{}", scenario.to_toml());
    verdict == Status::Holds
}

/// Returns the sequences of client requests that test `question`, one for each choice of
/// coordinators.
fn scripts(question: Question, zones: &[char]) -> Vec<Vec<String>> {
    match question {
        Question::UsualWritesWhenCut | Question::Owners { .. } => vec![vec!["put k".into()]],
        Question::Available(count) | Question::Durable(count) => {
            vec![vec![format!("put k w={count}")]]
        }
        Question::Fresh { write, is_same_zone } => {
            let pairs =
                (0..zones.len()).flat_map(|one| (0..zones.len()).map(move |other| (one, other)));
            let pairs = pairs.filter(|&(one, other)| (zones[one] == zones[other]) == is_same_zone);
            let script = |(one, other)| {
                vec![format!("put k@{one} w={write}"), format!("get k@{other} r=local-quorum")]
            };
            pairs.map(script).collect()
        }
    }
}

#[test]
fn answers_about_zones_are_the_verdicts_of_checks() {
    let all = [
        ("aab", 3),
        ("ab", 2),
        ("aabb", 2),
        ("abb", 1),
        ("aabb", 4),
        ("aabb", 3),
        ("abc", 2),
        ("aabc", 3),
    ];
    let mut counts = [0, 0];
    for (zones, n) in all {
        let zones = Vec::from_iter(zones.chars());
        let cluster = format!(
            "nodes = {}\nn = {n}\nr = {n}\nw = 1\nquorum = 'strict'\nzones = {zones:?}",
            zones.len()
        );
        let first = scenario(&cluster, &["put k".into()], "");
        let model = ClusterModel::new(&first).expect("a cluster");
        for answer in
            in_zones(&first.cluster, model.config().founding().expect("a layout").current())
        {
            // An answer about availability speaks of each zone alone, so all others may be down.
            let f = match answer.property() {
                Property::AvailableWrites => BTreeSet::from_iter(&zones).len() as u8 - 1,
                _ => first.f,
            };
            let asked = |steps: Vec<String>| Scenario { f, ..scenario(&cluster, &steps, "") };
            let mut scripts = scripts(answer.question, &zones).into_iter();
            let found = scripts.all(|steps| holds(answer.property(), asked(steps)));
            assert_eq!(answer.holds(), found, "{answer:?}\n{cluster}");
            counts[usize::from(found)] += 1;
        }
    }
    assert!(counts.iter().all(|count| *count >= 4), "{counts:?}");
}

#[test]
fn owners_overlap_if_and_only_if_the_check_says_so() {
    for (pr, pw) in [(1, 1), (1, 2), (2, 1)] {
        let answer = of_owners(2, Count::Number(pr), Count::Number(pw)).expect("an answer");
        // The two requests below ask for sloppy quorums, but the cluster's default is strict. The
        // default must be strict because of the extra get that the model adds at the end of a run.
        // That get cannot set `pr`, the minimum number of owners that must answer.
        let steps = [format!("put k@0 w=2 pw={pw} sloppy"), format!("get k@1 r=1 pr={pr} sloppy")];
        let cluster = "nodes = 3\nn = 2\nr = 2\nw = 2\nquorum = 'strict'";
        let scenario = scenario(cluster, &steps, "timeouts = 1");
        assert_eq!(holds(answer.property(), scenario), answer.holds(), "pr={pr} pw={pw}");
    }
}

/// The canary for `available-reads = "holds"` in the suite's scenarios with consistency levels.
#[test]
fn a_get_is_available_only_if_its_level_can_do_without_a_zone() {
    let cluster = "nodes = 2\nn = 2\nr = 1\nw = 1\nquorum = 'strict'\nzones = ['a', 'b']";
    for (level, is_available) in
        [("one", true), ("local-quorum", true), ("each-quorum", false), ("all", false)]
    {
        let scenario = scenario(cluster, &[format!("get k r={level}")], "");
        assert_eq!(holds(Property::AvailableReads, scenario), is_available, "r={level}");
    }
}
