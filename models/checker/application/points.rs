//! Presents the user's client functions to the search of the ideal store (`ideal_store/`). A
//! *point* identifies the state of one client, by the answers that it has received so far.
//!
//! The points of a client form a tree, with one edge for each answer. The user's code runs only
//! when a point is first reached.

use super::logs::{Answer, Logs};
use super::program::{Next, Program, Replies, Request, ResultId};
use super::{ApplicationError, Failed};
use crate::cluster_model::hashed::long_fingerprint;
use crate::ideal_store::{Call, CallKind, Clients, Point, Reply};
use std::collections::HashMap;

/// What a client has seen of one request.
type Seen = Result<Vec<String>, Failed>;

struct TreeNode {
    client: usize,
    /// The number of requests before this point.
    step: usize,
    /// The previous point, and the answer that led from there to this point: in full, and as the
    /// client saw it. `None` before the client's first request.
    parent: Option<(Point, Answer, Seen)>,
    next: Next<ResultId>,
    /// The next request, if there is one.
    call: Option<Call>,
}

pub(super) struct Points<'a> {
    program: &'a dyn Program,
    /// For each client, its stage. A client starts when all clients of lower stages have finished.
    stages: &'a [usize],
    /// Whether the cluster keeps siblings, which is false for last-writer-wins. Only with siblings
    /// can a get find a tombstone beside a value.
    has_siblings: bool,
    /// The tree nodes of all clients, indexed by `Point`. Entry `i` is the root of client `i`.
    nodes: Vec<TreeNode>,
    /// The edges of the trees. It maps the fingerprint of a point and an answer to the next point.
    children: HashMap<u128, Point>,
    keys: HashMap<String, usize>,
    /// The first error from running the user's code, such as non-determinism. The search only skips
    /// that run and continues, so its caller must check this field.
    pub(super) error: Option<ApplicationError>,
}

impl<'a> Points<'a> {
    pub(super) fn new(
        program: &'a dyn Program,
        stages: &'a [usize],
        has_siblings: bool,
    ) -> Result<Points<'a>, ApplicationError> {
        let (nodes, children, keys) = Default::default();
        let mut points =
            Points { program, stages, has_siblings, nodes, children, keys, error: None };
        for client in 0..stages.len() {
            let why = match program.next(client, &Replies::new())? {
                next @ Next::Sends(_) => {
                    points.add(client, None, next);
                    continue;
                }
                Next::Panics(message) => format!("panics before its first request, {message}"),
                Next::Returns(_) => "sends no request: remove it".into(),
            };
            return Err(ApplicationError::Unsupported(format!("client c{client} {why}")));
        }
        Ok(points)
    }

    /// The point of each client before its first request.
    pub(super) fn first(&self) -> Vec<Point> {
        (0..self.stages.len()).collect()
    }

    fn add(
        &mut self,
        client: usize,
        parent: Option<(Point, Answer, Seen)>,
        next: Next<ResultId>,
    ) -> Point {
        let mut call = None;
        if let Next::Sends(request) = &next {
            let unused = self.keys.len();
            let key = *self.keys.entry(request.key().into()).or_insert(unused);
            let kind = if request.is_write() { CallKind::Write } else { CallKind::Get };
            call = Some(Call { key, kind });
        }
        let step = parent.as_ref().map_or(0, |(before, ..)| self.nodes[*before].step + 1);
        self.nodes.push(TreeNode { client, step, parent, next, call });
        self.nodes.len() - 1
    }

    fn request(&self, point: Point) -> &Request {
        match &self.nodes[point].next {
            Next::Sends(request) => request,
            _ => unreachable!("only a point with a request gets an answer"),
        }
    }

    /// Returns the requests that the client sent before `point`, with their answers, oldest first.
    fn history(&self, mut point: Point) -> impl Iterator<Item = (&Request, &Answer, &Seen)> {
        let mut history = Vec::new();
        while let Some((before, answer, seen)) = &self.nodes[point].parent {
            history.push((self.request(*before), answer, seen));
            point = *before;
        }
        history.into_iter().rev()
    }

    /// Returns the requests and answers that have led the clients to `points`.
    pub(super) fn logs(&self, points: &[Point]) -> Logs {
        let log = |point: &Point| {
            let entries = self.history(*point);
            Vec::from_iter(entries.map(|(request, answer, _)| (request.clone(), answer.clone())))
        };
        // Omit empty logs. They belong to clients that never started, because an earlier client was
        // cut off at the bound on requests.
        Logs(points.iter().map(log).filter(|log| !log.is_empty()).collect())
    }

    /// Evaluates the user's conditions on a run that ends with the clients at `points`. Returns the
    /// indexes of the `always` conditions that the run violates, and of the `sometimes` conditions
    /// that it satisfies. The index after the last condition means that the user's code has
    /// panicked.
    pub(super) fn goals(&self, points: &[Point]) -> Vec<usize> {
        let last = Vec::from_iter(points.iter().map(|point| &self.nodes[*point].next));
        self.program.judge(&last, false).goals
    }

    /// Whether a request has failed on the way to `points`.
    pub(super) fn has_failed(&self, points: &[Point]) -> bool {
        points.iter().flat_map(|point| self.history(*point)).any(|(.., seen)| seen.is_err())
    }

    /// Returns the largest number of requests that one client has sent in any run so far.
    pub(super) fn longest(&self) -> usize {
        self.nodes.iter().map(|node| node.step).max().unwrap_or(0)
    }

    /// Converts the ideal store's `reply` to the request at `point` into two forms: the `Answer`
    /// for the logs, which identifies the puts, and the result that the user's code receives.
    fn answer(&self, point: Point, reply: &Reply) -> (Answer, Result<Vec<&String>, Failed>) {
        let senders = match reply {
            Reply::Stored => return (Answer::Stored, Ok(Vec::new())),
            Reply::Failed(kind) => {
                let named = self.request(point).is_write().then_some(*kind);
                return (Answer::Failed(named), Err(*kind));
            }
            Reply::Read(senders) => senders,
        };
        let (mut puts, mut values) = (Vec::new(), Vec::new());
        for &sender in senders {
            if let Some(value) = self.request(sender).value() {
                puts.push((self.nodes[sender].client, self.nodes[sender].step));
                values.push(value);
            }
        }
        puts.sort_unstable();
        values.sort_unstable();
        let has_tombstone = self.has_siblings && !puts.is_empty() && puts.len() < senders.len();
        (Answer::Read { puts, has_tombstone }, Ok(values))
    }
}

impl Clients for Points<'_> {
    fn call(&self, point: Point) -> Option<Call> {
        self.nodes[point].call
    }

    fn may_begin(&self, client: usize, points: &[Point]) -> bool {
        let mut others = self.stages.iter().zip(points);
        others.all(|(stage, point)| *stage >= self.stages[client] || self.call(*point).is_none())
    }

    fn after(&mut self, point: Point, reply: &Reply) -> Option<Point> {
        let (answer, values) = self.answer(point, reply);
        let name = long_fingerprint(&(point, &answer, &values));
        if let Some(known) = self.children.get(&name) {
            return Some(*known);
        }
        let seen: Seen = values.map(|values| values.into_iter().cloned().collect());
        let earlier = self.history(point).map(|(request, _, seen)| (request.clone(), seen.clone()));
        let replies = earlier.chain([(self.request(point).clone(), seen.clone())]).collect();
        let client = self.nodes[point].client;
        match self.program.next(client, &replies) {
            Ok(next) => {
                let child = self.add(client, Some((point, answer, seen)), next);
                self.children.insert(name, child);
                Some(child)
            }
            Err(error) => {
                self.error.get_or_insert(error);
                None
            }
        }
    }
}
