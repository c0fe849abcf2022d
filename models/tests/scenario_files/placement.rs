//! Tests partitioning strategies, weights and zones in scenario files.

use super::{GOOD, parse, refused};
use dynamo_models::cluster_model::ClusterModel;

const RING: &str =
    "format = 1\nclient = [{ steps = ['get k'] }]\n[cluster]\nnodes = 4\nn = 2\nr = 1\nw = 1\n";

/// The preference list of the key, with `lines` added to `[cluster]`.
fn list(lines: &str) -> Vec<u64> {
    let scenario = parse(&RING.replace("w = 1", &format!("w = 1\n{lines}"))).expect(lines);
    let model = ClusterModel::new(&scenario).expect(lines);
    let list = model.config().ring().preference_list(&model.plan().keys()[0]);
    list.all().map(|node| node.0).collect()
}

#[test]
fn nodes_are_numbered_along_the_ring() {
    for strategy in ["strategy = 1", "strategy = 2", ""] {
        assert_eq!(list(strategy), [0, 1, 2, 3], "{strategy}");
        let zones = format!("{strategy}\nzones = [\"a\", \"a\", \"a\", \"b\"]");
        assert_eq!(list(&zones), [0, 3, 1, 2], "{strategy}: one copy in each zone");
    }
    let mut weighed = list("strategy = 1\nweights = [1, 8, 1, 1]");
    weighed.sort_unstable();
    assert_eq!(weighed, [0, 1, 2, 3]);
}

#[test]
fn what_is_usual_is_no_part_of_the_fingerprint() {
    let usual = "w = 2\nstrategy = 3\npartitions = 1024\nweights = [1, 1, 1]";
    let [bare, explicit] =
        [GOOD, &GOOD.replacen("w = 2", usual, 1)].map(|text| parse(text).unwrap());
    assert_eq!(bare, explicit);
    let zoned = GOOD.replacen("w = 2", "w = 2\nzones = [\"a\", \"a\", \"b\"]", 1);
    assert_ne!(bare.content_hash(), parse(&zoned).unwrap().content_hash());
}

#[test]
fn what_cannot_be_is_refused() {
    for (lines, said) in [
        ("strategy = 4", "strategy is 4: set strategy between 1 and 3"),
        ("strategy = 1\npartitions = 8", "strategy 1 has no partitions"),
        ("tokens = 8", "strategy 3 has no tokens"),
        ("partitions = 2", "set partitions between 4 and 65536"),
        ("weights = [1, 2]", "weights has 2 values for 4 nodes: give one for each node"),
        ("weights = [1, 2, 0, 1]", "a weight is 0: set a weight between 1 and 8"),
        (&format!("zones = ['a', 'b', 'c', '{}']", "d".repeat(256)), "use 1 to 255 bytes"),
        ("zones = [1, 2, 3, 4]", "a zone is an integer"),
    ] {
        let message = refused(&RING.replace("w = 1", &format!("w = 1\n{lines}")));
        assert!(message.contains(said), "{lines}: {message}");
    }
}

#[test]
fn a_real_ring_is_printed_whole_and_a_wrong_one_is_refused() {
    let with_ring = |lines: &str| {
        format!(
            "format = 1\ncluster = {{ nodes = 2, n = 1, r = 1, w = 1, zones = ['East \"1\"', ''] }}\n\
             client = [{{ steps = ['put k@B'] }}]\n[ring]\n{lines}"
        )
    };
    let lists = |count| format!("names = ['a', 'B']\nlists = [{}]", "[1, 0],".repeat(count));
    let scenario = parse(&with_ring(&(lists(512) + "\nids = [9, 3]\nomitted = 2"))).unwrap();
    assert_eq!(parse(&scenario.to_toml()).unwrap(), scenario);
    for (lines, said) in [
        ("names = ['B']", "names has 1 values for 2 nodes"),
        ("names = ['B', 'B']", "cannot be called"),
        ("names = ['a', 'B']\nids = [1]", "ids is not a number for each node"),
        ("names = ['a', 'B']\nlists = [[0, 0]]", "lists cannot be used"),
        (&lists(513), "lists cannot be used"),
    ] {
        let message = refused(&with_ring(lines));
        assert!(message.contains(said), "{lines}: {message}");
    }
}
