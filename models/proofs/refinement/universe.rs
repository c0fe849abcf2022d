//! The elements of the model's sorts that occur in one step, and the meaning of its fixed symbols.
//!
//! A version vector can hold any number of dots. Only the dots at which some vector or some list of
//! siblings changes are elements: every formula has the same value up to the next such dot.

use crate::ivy::{Arguments, Element};
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::message::RefillId;
use dynamo_protocol::versions::{Actor, Context, Dot, Incarnation, Object, VersionVector};

/// The elements of one sort, numbered as they are met.
pub(super) struct Sort<T>(pub(super) Vec<T>);

impl<T> Default for Sort<T> {
    fn default() -> Sort<T> {
        Sort(Vec::new())
    }
}

impl<T: PartialEq> Sort<T> {
    pub(super) fn of(&mut self, item: T) -> Element {
        let place = self.0.iter().position(|other| *other == item).unwrap_or(self.0.len());
        self.0.extend((place == self.0.len()).then_some(item));
        place as Element
    }

    pub(super) fn get(&self, element: Element) -> &T {
        &self.0[element as usize]
    }

    pub(super) fn size(&self) -> Element {
        self.0.len() as Element
    }
}

/// An element of the sort `copy`: an object, or a client's context.
#[derive(PartialEq)]
pub(super) struct Copy {
    /// `None` for a context.
    pub(super) object: Option<Object>,
    seen: VersionVector,
    siblings: Vec<Dot>,
}

/// The copy of a key that was never written. It is the value of every function that has none.
pub(super) const NOTHING: Element = 0;

#[derive(Default)]
pub(super) struct Universe {
    /// The key's owners come first.
    pub(super) nodes: Sort<NodeId>,
    pub(super) owners: Element,
    pub(super) copies: Sort<Copy>,
    dots: Sort<Dot>,
    /// With its coordinator.
    pub(super) puts: Sort<(Element, RequestId)>,
    pub(super) gets: Sort<RequestId>,
    pub(super) incarnations: Sort<(NodeId, Incarnation)>,
    pub(super) attempts: Sort<RefillId>,
    /// Pairs of a node and the owner that it stands for.
    pub(super) write_quorums: Sort<Vec<[Element; 2]>>,
    pub(super) read_quorums: Sort<Vec<Element>>,
}

/// The size of a sort, by its name in the model.
pub(super) fn size_of(sort: &str) -> fn(&Universe) -> Element {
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

pub(super) type Meaning = fn(&Universe, Arguments) -> Element;

/// The meaning of a symbol that no action and no message changes, by its name in the model.
pub(super) fn meaning_of(symbol: &str) -> Option<Meaning> {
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

    /// Does not call `VersionVector::contains`, because that is part of the code under test.
    fn sees(&self, copy: Element, dot: Dot) -> bool {
        let contains = |&(first, last): &(Dot, u64)| {
            first.actor == dot.actor && (first.counter..=last).contains(&dot.counter)
        };
        self.copies.get(copy).seen.ranges().iter().any(contains)
    }

    pub(super) fn object(&self, copy: Element) -> Option<&Object> {
        self.copies.get(copy).object.as_ref()
    }

    /// A dot under which two copies hold different writes. The model has no values: a dot is its
    /// write.
    pub(super) fn ambiguous_dot(&self) -> Option<Dot> {
        let objects = self.copies.0.iter().filter_map(|copy| copy.object.as_ref());
        let mut writes = Vec::from_iter(objects.flat_map(|it| it.dots().zip(it.siblings())));
        writes.sort_unstable_by_key(|((dot, _), _)| *dot);
        let clash = writes.windows(2).find(|it| it[0].0.0 == it[1].0.0 && it[0].1 != it[1].1);
        clash.map(|pair| pair[0].0.0)
    }

    /// An element as traces show it.
    pub(super) fn show(&self, sort: &str, element: Element) -> String {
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
                let RefillId { life, losses } = self.attempts.get(element);
                format!("#{}.{losses}", life.0)
            }
            "read_quorum" => set(self.read_quorums.get(element).iter().map(node).collect()),
            _ => set(self.write_quorums.get(element).iter().map(|[it, _]| node(it)).collect()),
        }
    }
}
