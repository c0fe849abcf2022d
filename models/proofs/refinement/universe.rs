//! The finite universe in which the model is evaluated for one step: the nodes, copies, dots and
//! requests that occur in that step. Also defines the symbols whose meaning never changes.
//!
//! A version vector can hold any number of dots (write ids), so the universe cannot contain them
//! all. It contains only *boundary* dots: the first dot of each range in a version vector, and the
//! dot just after that range. A sibling counts as a range of one dot. That is enough, because every
//! formula has the same value for all dots between two boundaries.

use super::state::{Domain, Meaning, Tables};
use crate::ivy::{Element, Model};
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::message::RefillId;
use dynamo_protocol::versions::{Actor, Context, Dot, Incarnation, Object, VersionVector};
use std::sync::LazyLock;

pub(super) static DYNAMO: LazyLock<Tables<Universe>> = LazyLock::new(|| {
    let history = "used issued replaced begun counted precedes struck few_refills source observed";
    Tables::new(Model::dynamo(), history)
});

/// The elements of one sort (a type of the Ivy model), numbered in the order in which they are
/// first seen.
#[derive(Clone)]
pub(super) struct Sort<T>(pub(super) Vec<T>);

impl<T> Default for Sort<T> {
    fn default() -> Sort<T> {
        Sort(Vec::new())
    }
}

impl<T> Sort<T> {
    pub(super) fn of(&mut self, item: T) -> Element
    where
        T: PartialEq,
    {
        let index = self.0.iter().position(|other| *other == item).unwrap_or(self.0.len());
        self.0.extend((index == self.0.len()).then_some(item));
        index as Element
    }

    pub(super) fn get(&self, element: Element) -> &T {
        &self.0[element as usize]
    }

    pub(super) fn size(&self) -> Element {
        self.0.len() as Element
    }
}

/// A value of the Ivy model's type `copy`: a stored object, or a client's context.
#[derive(PartialEq)]
pub(super) struct Copy {
    /// The stored object. `None` if this element is a client's context.
    pub(super) object: Option<Object>,
    seen: VersionVector,
    siblings: Vec<Dot>,
}

/// The empty copy, of a key that was never written. It is element 0, so it is also the default
/// value of functions that return a copy.
pub(super) const NOTHING: Element = 0;

#[derive(Default)]
pub(super) struct Universe {
    /// The nodes that occur in the step. The key's owners come first.
    pub(super) nodes: Sort<NodeId>,
    pub(super) owners: Element,
    pub(super) copies: Sort<Copy>,
    pub(super) dots: Sort<Dot>,
    /// The puts, each as (coordinator, request id).
    pub(super) puts: Sort<(Element, RequestId)>,
    pub(super) gets: Sort<RequestId>,
    pub(super) incarnations: Sort<(NodeId, Incarnation)>,
    pub(super) attempts: Sort<RefillId>,
    /// The write quorums. Each is a list of pairs: a node, and the owner that the node stands in
    /// for.
    pub(super) write_quorums: Sort<Vec<[Element; 2]>>,
    pub(super) read_quorums: Sort<Vec<Element>>,
}

impl Universe {
    pub(super) fn new(owners: &[NodeId]) -> Universe {
        let (nodes, owners) = (Sort(owners.to_vec()), owners.len() as Element);
        let mut universe = Universe { nodes, owners, ..Universe::default() };
        universe.copy(Some(&Object::Dotted(Default::default())));
        universe
    }

    pub(super) fn dot(&mut self, actor: Actor, counter: u64) -> Element {
        self.dots.of(Dot { actor, counter })
    }

    pub(super) fn copy(&mut self, object: Option<&Object>) -> Element {
        let Some(object) = object else { return NOTHING };
        let known = self.copies.0.iter().position(|copy| copy.object.as_ref() == Some(object));
        known.map_or_else(|| self.add(Some(object), &object.context()), |place| place as Element)
    }

    pub(super) fn context(&mut self, context: Option<&Context>) -> Element {
        context.map_or(NOTHING, |context| self.add(None, context))
    }

    fn add(&mut self, object: Option<&Object>, context: &Context) -> Element {
        let seen = match context {
            Context::Dotted(seen) => seen.clone(),
            _ => VersionVector::default(),
        };
        let siblings =
            Vec::from_iter(object.into_iter().flat_map(Object::dots).map(|(dot, _)| dot));
        let single = siblings.iter().map(|&dot| (dot, dot.counter));
        for (first, last) in seen.ranges().iter().copied().chain(single) {
            self.dots.of(first);
            self.dot(first.actor, last.saturating_add(1));
        }
        self.copies.of(Copy { object: object.cloned(), seen, siblings })
    }

    /// Whether the version vector of `copy` contains `dot`. This does not call
    /// `VersionVector::contains`, because that function is part of the code under test.
    pub(super) fn sees(&self, copy: Element, dot: Dot) -> bool {
        let contains = |&(first, last): &(Dot, u64)| {
            first.actor == dot.actor && (first.counter..=last).contains(&dot.counter)
        };
        self.copies.get(copy).seen.ranges().iter().any(contains)
    }

    pub(super) fn object(&self, copy: Element) -> Option<&Object> {
        self.copies.get(copy).object.as_ref()
    }

    /// Finds a dot (write id) that two copies use for different writes. The model cannot detect
    /// this error, because it has no values and identifies each write by its dot alone.
    pub(super) fn ambiguous_dot(&self) -> Option<Dot> {
        let objects = self.copies.0.iter().filter_map(|copy| copy.object.as_ref());
        let mut writes = Vec::from_iter(objects.flat_map(|it| it.dots().zip(it.siblings())));
        writes.sort_unstable_by_key(|((dot, _), _)| *dot);
        let clash = writes.windows(2).find(|it| it[0].0.0 == it[1].0.0 && it[0].1 != it[1].1);
        clash.map(|pair| pair[0].0.0)
    }
}

impl Domain for Universe {
    fn size_of(sort: &str) -> fn(&Universe) -> Element {
        match sort {
            "node" => |it| it.nodes.size(),
            "copy" => |it| it.copies.size(),
            "dot" => |it| it.dots.size(),
            "put" => |it| it.puts.size(),
            "get" => |it| it.gets.size(),
            "incarnation" => |it| it.incarnations.size(),
            "attempt" => |it| it.attempts.size(),
            "write_quorum" => |it| it.write_quorums.size(),
            "read_quorum" => |it| it.read_quorums.size(),
            _ => |_| 0,
        }
    }

    fn meaning_of(symbol: &str) -> Option<Meaning<Universe>> {
        Some(match symbol {
            "owner" => |it, [node, ..]| (node < it.owners).into(),
            "coordinator" => |it, [put, ..]| it.puts.get(put).0,
            "reads" => |it, [quorum, node, ..]| it.read_quorums.get(quorum).contains(&node).into(),
            "stands_for" => |it, [quorum, node, home, ..]| {
                it.write_quorums.get(quorum).contains(&[node, home]).into()
            },
            "sees" => |it, [copy, dot, ..]| it.sees(copy, *it.dots.get(dot)).into(),
            "sibling" => {
                |it, [copy, dot, ..]| it.copies.get(copy).siblings.contains(it.dots.get(dot)).into()
            }
            "follows" => |it, [later, earlier, ..]| {
                let (later, earlier) = (it.dots.get(later), it.dots.get(earlier));
                (later.actor == earlier.actor && later.counter > earlier.counter).into()
            },
            _ => return None,
        })
    }

    fn show(&self, sort: &str, element: Element) -> String {
        let node = |node: &Element| self.nodes.get(*node).to_string();
        let set = |items: Vec<String>| format!("{{{}}}", items.join(" "));
        match sort {
            "node" => node(&element),
            "dot" => self.dots.get(element).to_string(),
            "put" => self.puts.get(element).1.to_string(),
            "get" => self.gets.get(element).to_string(),
            "copy" if element == NOTHING => "nothing".into(),
            "copy" => match self.copies.get(element) {
                Copy { object: Some(object), seen, .. } => format!("[{object} seeing {seen}]"),
                Copy { seen, .. } => seen.to_string(),
            },
            "incarnation" => format!("#{}", self.incarnations.get(element).1.0),
            "attempt" => {
                let RefillId { life, losses, .. } = self.attempts.get(element);
                format!("#{}.{losses}", life.0)
            }
            "read_quorum" => set(self.read_quorums.get(element).iter().map(node).collect()),
            _ => set(self.write_quorums.get(element).iter().map(|[it, _]| node(it)).collect()),
        }
    }
}
