//! The finite sets of nodes, layouts, views and quorums over which `changes.ivy` and `handover.ivy`
//! are evaluated, for one step and one key. A *view* is a layout together with the stage of its
//! change. The models assume one global sequence of views, and a `Line` holds the part of it that
//! occurs in the step.
//!
//! If a step skips views, the views in between are unknown. So the relations `next` and `stays` are
//! false unless the step shows that they are true, which can only make guards stricter. If the
//! cluster has split into rival layouts, the winning layout is treated as such a later view.

use super::start_alike;
use crate::ivy::Element;
use crate::refinement::state::{Domain, Meaning, Tables};
use crate::refinement::subject::Subject;
use crate::refinement::universe::Sort;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::inspect::Layouts;
use dynamo_protocol::membership::{LayoutHash, Phase};
use dynamo_protocol::ring::{Replication, Ring};
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::Incarnation;
use std::sync::{Arc, LazyLock};

pub(in crate::refinement) static CHANGES: LazyLock<Tables<Line>> = LazyLock::new(|| {
    let history = "top last old_writers new_writers struck void dubious misled skipped dropped \
        later stale strayed covered";
    Tables::new(&crate::CHANGES, history)
});

pub(in crate::refinement) static HANDOVER: LazyLock<Tables<Line>> = LazyLock::new(|| {
    Tables::new(&crate::HANDOVER, "placed reached took passed_over lacked covered")
});

/// The node that takes the step.
pub(super) const ME: Element = 0;

#[derive(Clone)]
pub(super) struct Layout {
    ring: Arc<Ring>,
    pub(super) owners: Vec<Element>,
    pub(super) replication: Replication,
    /// The index of the layout that directly precedes this one, if that layout occurs in the step.
    follows: Option<Element>,
}

#[derive(Clone, Copy)]
pub(super) struct View {
    /// The index in [`Line::views`] at which this view first occurs. Equal views have the same id.
    pub(super) id: Element,
    pub(super) from: Element,
    pub(super) to: Element,
    pub(super) real: dynamo_protocol::membership::View,
    /// The hash of the view's current layout. It orders views that have the same version but rival
    /// layouts. It is zero if all memberships in the step have the same version and current layout.
    side: LayoutHash,
}

#[derive(Clone, Default)]
pub(in crate::refinement) struct Line {
    pub(super) nodes: Sort<NodeId>,
    pub(super) layouts: Sort<Layout>,
    /// The view of each membership that the node has during the step, in order.
    pub(super) views: Sort<View>,
    pub(super) gets: Sort<RequestId>,
    pub(super) disks: Sort<Incarnation>,
    /// The read and write quorums, each as its layout and its nodes.
    pub(super) quorums: Sort<(Element, Vec<Element>)>,
}

impl View {
    pub(super) fn read(&self) -> Element {
        if self.real.phase == Phase::Moving { self.from } else { self.to }
    }

    fn rank(&self) -> impl Ord {
        (self.real.version, self.side, self.real.phase, self.real.layout)
    }

    fn is_followed_by(&self, next: &View) -> bool {
        let versions = match (self.real.phase, next.real.phase) {
            (Phase::Settled, Phase::Moving) | (Phase::Moving, Phase::Reading) => 0,
            (Phase::Settled | Phase::Reading, Phase::Settled) => 1,
            _ => return false,
        };
        next.real.version.checked_sub(self.real.version) == Some(versions)
            && (next.from, next.read()) == (self.read(), self.to)
    }
}

impl Line {
    pub(super) fn new(
        me: NodeId,
        settings: &Settings,
        path: &[Layouts],
        subject: &Subject<'_>,
    ) -> Line {
        let mut line = Line { nodes: Sort(vec![me]), ..Line::default() };
        let has_sides = path.iter().any(|it| !start_alike(&it.membership, &path[0].membership));
        let mut previous: Option<(&Layouts, View)> = None;
        for now in path {
            let (mine, real) = (&now.membership, now.view);
            let from = previous.and_then(|(then, view)| {
                let moves = then.membership.change().filter(|_| view.from != view.to);
                let target = moves.map_or(then.membership.current(), |change| &change.layout);
                let has_ended = real.version.checked_sub(then.view.version) == Some(1);
                let ended = (has_ended && target == mine.current()).then_some(view.to);
                ended.or(start_alike(&then.membership, mine).then_some(view.from))
            });
            let from = from.unwrap_or_else(|| line.add(&now.rings[0], None, settings, subject));
            let alike = previous.map(|it| it.1).filter(|it| it.from == from);
            let to = match alike {
                _ if real.phase == Phase::Settled => from,
                Some(then) if then.real.layout == real.layout => then.to,
                _ => line.add(&now.rings[1], Some(from), settings, subject),
            };
            let place = (to, real.version, real.phase);
            let same = alike.filter(|it| (it.to, it.real.version, it.real.phase) == place);
            let id = same.map_or(line.views.size(), |it| it.id);
            let side = has_sides.then(|| LayoutHash::of_layout(mine.current()));
            let view = View { id, from, to, real, side: side.unwrap_or_default() };
            line.views.0.push(view);
            previous = Some((now, view));
        }
        // Members that do not own the key matter only when a stage ends, because that needs every
        // member. So add them only if the step enters a new view.
        if line.has_new_view() {
            for member in path.iter().flat_map(|it| it.membership.members()) {
                line.nodes.of(member.id);
            }
        }
        line
    }

    fn add(
        &mut self,
        ring: &Arc<Ring>,
        follows: Option<Element>,
        settings: &Settings,
        subject: &Subject<'_>,
    ) -> Element {
        let owners = subject.owners(ring).iter().map(|owner| self.nodes.of(*owner)).collect();
        let replication = ring.replication(settings);
        self.layouts.0.push(Layout { ring: ring.clone(), owners, replication, follows });
        self.layouts.size() - 1
    }

    pub(super) fn has_new_view(&self) -> bool {
        self.views.0.iter().any(|view| view.id > 0)
    }

    pub(super) fn is_owner(&self, layout: Element, node: Element) -> bool {
        self.layouts.get(layout).owners.contains(&node)
    }

    pub(super) fn owns(&self, view: View, node: Element) -> bool {
        self.is_owner(view.from, node) || self.is_owner(view.to, node)
    }

    pub(super) fn stays(&self, earlier: Element, later: Element, node: Element) -> bool {
        let [old, new] = [earlier, later].map(|it| self.layouts.get(it));
        (earlier == later || new.follows == Some(earlier))
            && old.replication == new.replication
            && self.is_owner(earlier, node)
            && self.is_owner(later, node)
    }

    fn gains(&self, layout: Element, node: Element) -> bool {
        let earlier = self.layouts.get(layout).follows;
        self.is_owner(layout, node) && !earlier.is_some_and(|it| self.stays(it, layout, node))
    }
}

impl Domain for Line {
    fn size_of(sort: &str) -> fn(&Line) -> Element {
        match sort {
            "node" => |it| it.nodes.size(),
            "layout" => |it| it.layouts.size(),
            "view" => |it| it.views.size(),
            "get" => |it| it.gets.size(),
            "incarnation" => |it| it.disks.size(),
            _ => |it| it.quorums.size(),
        }
    }

    fn meaning_of(symbol: &str) -> Option<Meaning<Line>> {
        Some(match symbol {
            "owner" => |it, [layout, node, ..]| it.is_owner(layout, node).into(),
            "member" => |it, [layout, node, ..]| {
                it.layouts.get(layout).ring.contains(*it.nodes.get(node)).into()
            },
            "stays" => |it, [earlier, later, node, ..]| it.stays(earlier, later, node).into(),
            "gains" => |it, [layout, node, ..]| it.gains(layout, node).into(),
            "le" => |it, [v, w, ..]| (it.views.get(v).rank() <= it.views.get(w).rank()).into(),
            "next" => |it, [v, w, ..]| it.views.get(v).is_followed_by(it.views.get(w)).into(),
            "origin" => |it, [view, ..]| it.views.get(view).from,
            "to" => |it, [view, ..]| it.views.get(view).to,
            "read" => |it, [view, ..]| it.views.get(view).read(),
            "of_writers" | "of_readers" => |it, [quorum, ..]| it.quorums.get(quorum).0,
            "writer" | "reader" => {
                |it, [quorum, node, ..]| it.quorums.get(quorum).1.contains(&node).into()
            }
            _ => return None,
        })
    }

    fn show(&self, sort: &str, element: Element) -> String {
        let set = |nodes: &[Element]| {
            let names = Vec::from_iter(nodes.iter().map(|it| self.nodes.get(*it).to_string()));
            format!("{{{}}}", names.join(" "))
        };
        match sort {
            "node" => self.nodes.get(element).to_string(),
            "layout" => set(&self.layouts.get(element).owners),
            "view" => format!("[{}]", self.views.get(element).real),
            "get" => self.gets.get(element).to_string(),
            "incarnation" => format!("#{}", self.disks.get(element).0),
            _ => set(&self.quorums.get(element).1),
        }
    }
}
