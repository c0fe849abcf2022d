//! Two-phase commit as a plain Stateright model, searched by this project's engine. Nothing here is
//! about Dynamo.
//!
//! `cargo run --example two_phase_commit` checks the protocol, and then a coordinator that commits
//! too early.

use dynamo::engine::Search;
use stateright::{Model, Property};

struct TwoPhaseCommit {
    participants: usize,
    /// The number of votes that the coordinator waits for. The correct protocol waits for all
    /// votes.
    quorum: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Outcome {
    Commit,
    Abort,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Participant {
    Working,
    /// The participant has voted to commit, and may no longer abort by itself.
    Prepared,
    Done(Outcome),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    participants: Vec<Participant>,
    /// For each participant, whether the coordinator has its vote.
    votes: Vec<bool>,
    decision: Option<Outcome>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Action {
    Prepare(usize),
    GiveUp(usize),
    ReceiveVote(usize),
    Decide(Outcome),
    Learn(usize),
}

impl State {
    fn count(&self, outcome: Outcome) -> usize {
        self.participants.iter().filter(|it| **it == Participant::Done(outcome)).count()
    }
}

impl Model for TwoPhaseCommit {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let participants = vec![Participant::Working; self.participants];
        vec![State { participants, votes: vec![false; self.participants], decision: None }]
    }

    fn actions(&self, _: &State, actions: &mut Vec<Action>) {
        use Action::{Decide, GiveUp, Learn, Prepare, ReceiveVote};
        for i in 0..self.participants {
            actions.extend([Prepare(i), GiveUp(i), ReceiveVote(i), Learn(i)]);
        }
        actions.extend([Decide(Outcome::Commit), Decide(Outcome::Abort)]);
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        use Participant::{Done, Prepared, Working};
        let mut next = state.clone();
        let State { participants, votes, decision } = &mut next;
        let has_quorum = votes.iter().filter(|vote| **vote).count() >= self.quorum;
        match action {
            Action::Prepare(i) if participants[i] == Working => participants[i] = Prepared,
            Action::GiveUp(i) if participants[i] == Working => {
                participants[i] = Done(Outcome::Abort)
            }
            Action::ReceiveVote(i) if participants[i] == Prepared && !votes[i] => votes[i] = true,
            Action::Decide(Outcome::Commit) if !has_quorum => return None,
            Action::Decide(outcome) if decision.is_none() => *decision = Some(outcome),
            Action::Learn(i) if participants[i] == Prepared => participants[i] = Done((*decision)?),
            _ => return None,
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        use Outcome::{Abort, Commit};
        vec![
            Property::always("atomic", |_, s: &State| s.count(Commit) == 0 || s.count(Abort) == 0),
            Property::sometimes("all commit", |_, s: &State| s.count(Commit) == s.votes.len()),
            Property::eventually("all finish", |_, s: &State| {
                s.count(Commit) + s.count(Abort) == s.votes.len()
            }),
        ]
    }
}

fn main() {
    for quorum in [3, 2] {
        let report = Search::model(&TwoPhaseCommit { participants: 3, quorum }).breadth_first();
        println!("The coordinator commits with {quorum} of 3 votes: {report}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use stateright::Checker as _;

    #[test]
    fn the_protocol_holds_with_the_counts_of_stateright() {
        for (participants, states) in [(1, 11), (2, 45), (3, 197), (4, 897), (5, 4181)] {
            let model = TwoPhaseCommit { participants, quorum: participants };
            let ours = Search::model(&model).breadth_first();
            let theirs = model.checker().spawn_bfs().join();
            theirs.assert_properties();
            assert!(ours.holds(), "{ours}");
            assert_eq!(ours.progress.unique, theirs.unique_state_count() as u64);
            assert_eq!(ours.progress.generated, theirs.state_count() as u64);
            assert_eq!(ours.progress.unique, states);
        }
    }

    #[test]
    fn a_commit_without_all_votes_is_refuted_by_a_shortest_trace() {
        use Action::{Decide, GiveUp, Learn, Prepare, ReceiveVote};
        let report = Search::model(&TwoPhaseCommit { participants: 2, quorum: 1 }).breadth_first();
        let path = report.finding("atomic").and_then(|finding| finding.path.clone());
        let shortest = [Prepare(0), ReceiveVote(0), GiveUp(1), Decide(Outcome::Commit), Learn(0)];
        assert_eq!(path.expect("a counterexample").into_actions(), shortest);
        assert!(!report.holds());
    }
}
