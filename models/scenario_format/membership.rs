//! Membership changes in a scenario: the initial members, and the commands (*orders*) that
//! operators give. An order is `down NODE@CONTACT`, `up NODE@CONTACT` or `abort@CONTACT`. An order
//! can also combine `join NODE`, `leave NODE`, `replace OLD NEW` and `replication N R W`, followed
//! by `@CONTACT`.

use super::Problem;
use super::steps::node_number;
use dynamo_protocol::ring::Replication;
use std::{fmt, str::FromStr};

/// The maximum number of operators.
pub const MAX_OPERATORS: usize = 3;
/// The maximum number of commands for each operator.
pub(crate) const MAX_ORDERS: usize = 6;

/// The `[membership]` table of a scenario.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Membership {
    /// The number of nodes that are members at the start. These are the nodes with the lowest
    /// numbers.
    pub founders: u8,
    /// The list of commands of each operator. An operator gives the next command only after the
    /// cluster has accepted the previous one.
    pub operators: Vec<Vec<Order>>,
    /// The pairs of nodes that may start a gossip; empty if all may.
    pub gossips: Vec<Gossip>,
}

/// A pair of nodes that may gossip. The first node starts the exchange, and the second answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Gossip(pub u8, pub u8);

/// One command of an operator, such as `join 3@0`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Order {
    /// The membership changes that this command asks for.
    pub what: Vec<Move>,
    /// The node that receives the order.
    pub contact: u8,
}

/// One membership change within an [`Order`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Move {
    /// The node joins the cluster.
    Join(u8),
    /// The node leaves the cluster.
    Leave(u8),
    /// The first node leaves and the second takes its place.
    Replace(u8, u8),
    /// Declares the node down, so that the current membership change continues without it.
    Down(u8),
    /// Declares the node up again, so that the current membership change waits for it.
    Up(u8),
    /// Cancels the membership change that is in progress.
    Abort,
    /// Changes the cluster's N, R and W to these values.
    Replication(Replication),
}

impl Move {
    /// Whether this command is part of the plan for a new membership change. False for `down`, `up`
    /// and `abort`, because they act on a change that is already in progress.
    pub fn is_planned(&self) -> bool {
        matches!(self, Move::Join(_) | Move::Leave(_) | Move::Replace(..) | Move::Replication(_))
    }
}

impl Order {
    pub(super) fn nodes(&self) -> impl Iterator<Item = u8> + '_ {
        let named = self.what.iter().flat_map(|part| match *part {
            Move::Join(node) | Move::Leave(node) | Move::Down(node) | Move::Up(node) => vec![node],
            Move::Replace(old, new) => vec![old, new],
            // A replication factor of N needs at least N nodes. The caller checks that each
            // returned node exists, so return the last needed node, N-1.
            Move::Replication(Replication { n, .. }) => vec![n.saturating_sub(1)],
            Move::Abort => vec![],
        });
        named.chain([self.contact])
    }
}

impl Membership {
    /// Whether node `from` may start a gossip with node `to`.
    pub fn gossips(&self, from: u64, to: u64) -> bool {
        let is_it = |pair: &Gossip| (u64::from(pair.0), u64::from(pair.1)) == (from, to);
        self.gossips.is_empty() || self.gossips.iter().any(is_it)
    }
}

impl fmt::Display for Gossip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.0, self.1)
    }
}

impl FromStr for Gossip {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        let nodes = text.split_once('-');
        let nodes = nodes.and_then(|(from, to)| {
            Some((node_number(from).parse().ok()?, node_number(to).parse().ok()?))
        });
        nodes.map(|(from, to)| Gossip(from, to)).ok_or_else(|| {
            let message = format!("gossip `{text}` is not understood");
            Problem::new(message, "write two nodes, such as `0-1`: 0 begins it, 1 answers")
        })
    }
}

impl fmt::Display for Move {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Move::Join(node) => write!(f, "join {node}"),
            Move::Leave(node) => write!(f, "leave {node}"),
            Move::Replace(old, new) => write!(f, "replace {old} {new}"),
            Move::Down(node) => write!(f, "down {node}"),
            Move::Up(node) => write!(f, "up {node}"),
            Move::Abort => write!(f, "abort"),
            Move::Replication(Replication { n, r, w }) => write!(f, "replication {n} {r} {w}"),
        }
    }
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts: Vec<String> = self.what.iter().map(Move::to_string).collect();
        write!(f, "{}@{}", parts.join(" "), self.contact)
    }
}

impl FromStr for Order {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        let bad = || {
            Problem::new(
                format!("order `{text}` is not understood"),
                "write `join NODE@CONTACT`, `leave NODE@CONTACT`, `replace OLD NEW@CONTACT`, \
                 `replication N R W@CONTACT`, `down NODE@CONTACT`, `up NODE@CONTACT` or `abort@CONTACT`",
            )
        };
        let (words, contact) = text.rsplit_once('@').ok_or_else(bad)?;
        let contact = node_number(contact).parse().map_err(|_| bad())?;
        let mut words = words.split_whitespace();
        let mut what = Vec::new();
        while let Some(verb) = words.next() {
            let mut node =
                || words.next().and_then(|word| node_number(word).parse().ok()).ok_or_else(bad);
            what.push(match verb {
                "join" => Move::Join(node()?),
                "leave" => Move::Leave(node()?),
                "replace" => Move::Replace(node()?, node()?),
                "replication" => {
                    Move::Replication(Replication { n: node()?, r: node()?, w: node()? })
                }
                "down" => Move::Down(node()?),
                "up" => Move::Up(node()?),
                "abort" => Move::Abort,
                _ => return Err(bad()),
            });
        }
        if what.is_empty() || (what.len() > 1 && !what.iter().all(Move::is_planned)) {
            return Err(bad());
        }
        for part in &what {
            if let Move::Replication(replication) = part {
                let problem = |_| {
                    let message = format!("order `{text}` has an impossible quorum");
                    Problem::new(message, "choose R and W from 1 to N")
                };
                replication.check().map_err(problem)?;
            }
        }
        Ok(Order { what, contact })
    }
}
