//! Replaces the model's node ids in a fact with the user's node numbers, before the fact is
//! formatted as a sentence or as JSON.

use super::facts::FaultFact;
use super::facts::{Fact, Failure, Lack, Leftover};
use super::violation::Violation;
use crate::state::Numbering;
use dynamo_protocol::ids::NodeId;

impl Fact {
    pub(super) fn shown(mut self, numbering: &Numbering) -> Fact {
        for node in of_fact(&mut self) {
            *node = numbering.node(*node);
        }
        self
    }
}

impl Violation {
    pub(crate) fn shown(mut self, numbering: &Numbering) -> Violation {
        for node in of_violation(&mut self) {
            *node = numbering.node(*node);
        }
        self
    }
}

fn of_fact(fact: &mut Fact) -> Vec<&mut NodeId> {
    use Fact as F;
    match fact {
        F::Skew { nodes } | F::Down { nodes } | F::Uncounted { nodes, .. } => Vec::from_iter(nodes),
        F::Shortage { owners, .. } => Vec::from_iter(owners),
        F::Unconfirmed { nodes } => Vec::from_iter(nodes),
        F::StampedLate { node, .. } | F::Refilled { node, .. } | F::Refilling { node, .. } => {
            vec![node]
        }
        F::Brought { from, node, .. } => vec![from, node],
        F::Acknowledged { replicas, .. } => replicas.iter_mut().map(|one| &mut one.node).collect(),
        F::Read { replies, .. } => replies.iter_mut().map(|one| &mut one.replica.node).collect(),
        F::Lacks { why, at, .. } => {
            let holder = if let Lack::HintOn(holder) = why { Some(holder) } else { None };
            at.iter_mut().map(|at| &mut at.node).chain(holder).collect()
        }
        F::Outranked { at, .. } => at.iter_mut().map(|at| &mut at.node).collect(),
        F::Fault { fault, .. } => of_fault(fault),
        F::Failed { failure, .. } => of_failure(failure),
        F::Left { leftover, .. } => of_leftover(leftover),
        F::Violation(violation) => of_violation(violation),
        F::Past
        | F::Command { .. }
        | F::Bug { .. }
        | F::Precedes { .. }
        | F::EndedBefore { .. }
        | F::Superseded { .. }
        | F::Unseen { .. }
        | F::Blind { .. }
        | F::ClockLimit { .. }
        | F::Union
        | F::Concurrent { .. }
        | F::Off { .. } => Vec::new(),
    }
}

fn of_fault(fault: &mut FaultFact) -> Vec<&mut NodeId> {
    use FaultFact as F;
    match fault {
        F::Crash { node }
        | F::ShutDown { node }
        | F::Backup { node }
        | F::Return { node }
        | F::DiskLoss { node }
        | F::FullDisk { node }
        | F::Timeout { node }
        | F::RepeatedPut { node }
        | F::Duplicate { to: node }
        | F::HintExpires { home: node } => vec![node],
        F::Partition { nodes } | F::OneWayPartition { nodes } => Vec::from_iter(nodes),
        F::Drop { from: node, to: peer } | F::Suspicion { node, peer } => vec![node, peer],
        F::LostAnswer { .. } | F::PutInDoubt { .. } | F::TombstonesExpire => Vec::new(),
    }
}

fn of_failure(failure: &mut Failure) -> Vec<&mut NodeId> {
    use Failure as F;
    match failure {
        F::TooFew { replicas, .. } => replicas.iter_mut().map(|one| &mut one.node).collect(),
        F::Missing { missing, .. } => Vec::from_iter(missing),
        F::Forwarded { node, to } => vec![node, to],
        F::Renewed { node }
        | F::TimedOut { node }
        | F::Refused { node, .. }
        | F::SessionForgotten { node }
        | F::OldAlias { node }
        | F::Unanswered { node }
        | F::NotSent { node } => vec![node],
        F::Unrepaired | F::Omitted | F::AnswerLost => Vec::new(),
    }
}

fn of_leftover(leftover: &mut Leftover) -> Vec<&mut NodeId> {
    use Leftover as L;
    match leftover {
        L::Hint { node, home, .. } => vec![node, home],
        L::Copies { copies } => copies.iter_mut().map(|copy| &mut copy.node).collect(),
        L::Stranded { nodes, .. }
        | L::Tombstone { nodes }
        | L::Refill { nodes }
        | L::OpenChange { nodes }
        | L::Stopped { nodes } => Vec::from_iter(nodes),
        L::Layouts | L::Partition | L::Work | L::Message => Vec::new(),
    }
}

fn of_violation(violation: &mut Violation) -> Vec<&mut NodeId> {
    use Violation as V;
    match violation {
        V::Lost { holder, .. } => Vec::from_iter(holder),
        V::Fragile { nodes, .. } | V::Resurrected { nodes, .. } => Vec::from_iter(nodes),
        V::Unavailable { down, .. } => Vec::from_iter(down),
        V::FalseSiblings { node, .. } | V::FalseRefusal { node, .. } => vec![node],
        _ => Vec::new(),
    }
}
