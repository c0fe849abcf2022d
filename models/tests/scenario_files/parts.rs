//! Tests how parts can be left out of a scenario.

use super::{GOOD, failure_handling::SLOPPY, parse};
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::{Part, Scenario};

fn steps(scenario: &Scenario) -> Vec<String> {
    scenario.clients.iter().flatten().map(ToString::to_string).collect()
}

#[test]
fn each_part_can_be_left_out_and_all_together() {
    for text in [GOOD, SLOPPY] {
        let scenario = parse(text).unwrap();
        let parts = scenario.parts();
        assert!(parts.len() > 5, "{parts:?}");
        for part in &parts {
            let smaller = scenario.without(&[*part]).unwrap_or_else(|error| panic!("{error}"));
            assert_ne!(smaller, scenario.without(&[]).unwrap(), "{part}");
            ClusterModel::new(&smaller).unwrap_or_else(|error| panic!("{part}: {error}"));
            assert_eq!(part.to_string().parse(), Ok(*part));
        }
        let smallest = scenario.without(&parts).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(smallest.parts(), [], "{}", smallest.to_toml());
        assert!(steps(&smallest)[0].starts_with("put"), "a step that writes stays");
    }
}

#[test]
fn steps_are_numbered_as_in_the_whole_scenario() {
    let scenario = parse(SLOPPY).unwrap();
    let without = |parts: &[&str]| {
        let parts: Vec<Part> = parts.iter().map(|part| part.parse().unwrap()).collect();
        scenario.without(&parts).map(|smaller| steps(&smaller)).map_err(|error| error.to_string())
    };
    assert_eq!(without(&["c0.1", "c0.3"]), Ok(vec!["put k@3 sloppy".to_string()]));
    for (parts, said) in [
        (&["c0"][..], "no client has a step left"),
        (&["c0.4"], "the scenario has no `c0.4`"),
        (&["crash", "crash"], "the scenario has no `crash`"),
    ] {
        let error = without(parts).unwrap_err();
        assert!(error.contains(said), "{parts:?}: {error}");
    }
    let error = "crashs".parse::<Part>().unwrap_err().to_string();
    assert!(error.contains("did you mean `crash`?"), "{error}");
}
