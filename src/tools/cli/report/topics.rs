//! The topics by which the default scenarios are grouped. Each topic is a folder in
//! `models/scenarios`.
//!
//! To add a topic, add its folder and an entry to [`TOPICS`]. A test compares the two.

use dynamo_models::scenario::Property;

pub struct Topic {
    /// The folder in `models/scenarios` that holds the topic's scenarios.
    pub folder: &'static str,
    pub title: &'static str,
    /// One sentence that says what the counterexample of `example` demonstrates.
    pub lesson: &'static str,
    /// A scenario, and a refuted property whose counterexample demonstrates `lesson`.
    pub example: (&'static str, Property),
}

/// All topics, in the best order for a newcomer to read them.
pub const TOPICS: &[Topic] = &[
    Topic {
        folder: "quorums",
        title: "Quorums",
        lesson: "with R + W <= N, a get misses the latest put",
        example: ("lecture-311-sequential", Property::Regular),
    },
    Topic {
        folder: "versions",
        title: "Versions",
        lesson: "last-writer-wins drops one of two concurrent writes",
        example: ("versions-last-writer-wins", Property::NoLostWrite),
    },
    Topic {
        folder: "forwarding",
        title: "Forwarded requests",
        lesson: "a put that failed is seen by one get, not by the next",
        example: ("forwarding-unavailable", Property::MonotonicReads),
    },
    Topic {
        folder: "repair",
        title: "Read repair, anti-entropy",
        lesson: "without anti-entropy, a partition leaves replicas apart",
        example: ("partition-322-exchange-off", Property::Converges),
    },
    Topic {
        folder: "hints",
        title: "Sloppy quorums, hints",
        lesson: "without handoff, a hint never reaches its owner",
        example: ("hint-handoff-off", Property::Converges),
    },
    Topic {
        folder: "disks",
        title: "Lost disks and buffers",
        lesson: "W = 2 does not survive the loss of two disks",
        example: ("disk-two-losses", Property::NoLostWrite),
    },
    Topic {
        folder: "deletes",
        title: "Deletes",
        lesson: "a deleted value returns if a crash loses the tombstone",
        example: ("buffered-delete", Property::NoResurrection),
    },
    Topic {
        folder: "membership",
        title: "Membership",
        lesson: "nodes that never gossip do not learn of each other",
        example: ("joins-without-seed", Property::Converges),
    },
    Topic {
        folder: "questions",
        title: "Questions from other stores",
        lesson: "two clients both create a key that was absent",
        example: ("create-if-absent", Property::NoSiblings),
    },
];

#[cfg(test)]
mod tests {
    use super::TOPICS;
    use dynamo_models::scenario::{Expectation, Scenario};
    use std::collections::BTreeSet;
    use std::path::Path;

    #[test]
    fn every_topic_has_a_folder_and_an_example_that_is_refuted() {
        let suite = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../models/scenarios");
        let folders = suite.read_dir().expect("the suite").map(|entry| entry.expect("a folder"));
        let folders: BTreeSet<_> =
            folders.map(|entry| entry.file_name().into_string().expect("a name")).collect();
        assert_eq!(folders, TOPICS.iter().map(|topic| topic.folder.to_owned()).collect());
        for topic in TOPICS {
            let (name, property) = topic.example;
            let file = suite.join(topic.folder).join(name).with_extension("toml");
            let scenario = Scenario::load(file).expect("the example");
            assert!(scenario.expect.contains(&(property, Some(Expectation::Refuted))), "{name}");
        }
    }
}
