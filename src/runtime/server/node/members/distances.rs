//! Estimates the network round-trip time to each other member, without queueing delays. Admission
//! control needs it to distinguish a distant replica from an overloaded one.
//!
//! Queues lengthen a round trip, so the estimate is the shortest measured time. But a route can
//! also become longer. So after each *calm* period, the shortest time of that period replaces the
//! old estimate. A node is calm if it has few requests in progress, or already throttles its
//! clients. At other times the estimate must not rise. A longer queue would otherwise raise the
//! latency target of admission control, which would allow an even longer queue.

use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::Answer;
use std::collections::BTreeMap;
use std::time::Duration;

/// A node that serves clients sends an extra ping once in this many heartbeat rounds, to measure
/// the round trip. An idle node needs no extra ping, because it sends heartbeat pings.
const MEASURE_EVERY: u64 = 4;

/// After this many consecutive heartbeat rounds with short queues (a *calm* period), the round
/// trips measured in these rounds replace the older estimates.
const CALM_ROUNDS: u64 = 8;

#[derive(Debug, Default)]
pub(crate) struct Distances {
    shortest: BTreeMap<NodeId, Duration>,
    /// For each member, the shortest round trip in the present calm period, in which this node's
    /// queues have been short. At the end of the period, these values replace those in `shortest`.
    recent: BTreeMap<NodeId, Duration>,
    rounds: u64,
    calm_rounds: u64,
}

impl Distances {
    pub(crate) fn measured(&mut self, member: NodeId, round_trip: Duration) {
        for minima in [&mut self.shortest, &mut self.recent] {
            let shortest = minima.entry(member).or_insert(round_trip);
            *shortest = round_trip.min(*shortest);
        }
    }

    pub(crate) fn farthest<'a>(&self, members: impl Iterator<Item = &'a NodeId>) -> Duration {
        members.filter_map(|member| self.shortest.get(member)).copied().max().unwrap_or_default()
    }

    /// Returns the round-trip time to the farthest replica that has contributed to `answer`.
    /// Returns zero for a failed request, whose answer lists no replicas.
    pub(crate) fn of_answer(&self, answer: &Answer) -> Duration {
        match answer {
            Answer::Stored { replicas }
            | Answer::Found { replicas, .. }
            | Answer::NotFound { replicas, .. } => {
                self.farthest(replicas.primaries.iter().chain(&replicas.fallbacks))
            }
            _ => Duration::ZERO,
        }
    }

    /// Begins a heartbeat round. `is_calm` says that this node's queues are short, so that its
    /// measurements may raise the estimates. Returns whether to measure the round trips in this
    /// round.
    pub(crate) fn begin_round(&mut self, is_calm: bool) -> bool {
        self.rounds += 1;
        self.calm_rounds = if is_calm { self.calm_rounds + 1 } else { 0 };
        if !is_calm {
            self.recent.clear();
        } else if self.calm_rounds.is_multiple_of(CALM_ROUNDS) {
            self.shortest.append(&mut self.recent);
        }
        self.rounds.is_multiple_of(MEASURE_EVERY)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::message::Replicas;

    #[test]
    fn a_longer_round_trip_counts_only_after_a_calm_period() {
        let mut distances = Distances::default();
        let mut after = |rounds, is_calm, round_trip_ms| {
            for _ in 0..rounds {
                if distances.begin_round(is_calm) {
                    distances.measured(NodeId(1), Duration::from_millis(round_trip_ms));
                }
            }
            distances.farthest([NodeId(1)].iter()).as_millis()
        };
        assert_eq!(after(MEASURE_EVERY, false, 1), 1);
        assert_eq!(after(100, false, 200), 1);
        assert_eq!(after(CALM_ROUNDS - 1, true, 200), 1);
        assert_eq!(after(1, true, 200), 200);
        assert_eq!(after(MEASURE_EVERY, false, 30), 30);
        assert_eq!(after(2 * CALM_ROUNDS, true, 60), 60);
    }

    #[test]
    fn a_far_member_counts_only_for_the_answers_that_waited_for_it() {
        let mut distances = Distances::default();
        distances.measured(NodeId(1), Duration::from_millis(1));
        distances.measured(NodeId(2), Duration::from_millis(150));
        for (other, ms) in [(1, 1), (2, 150)] {
            let replicas =
                Replicas { primaries: vec![NodeId(0), NodeId(other)], fallbacks: vec![] };
            assert_eq!(distances.of_answer(&Answer::Stored { replicas }).as_millis(), ms);
        }
    }
}
