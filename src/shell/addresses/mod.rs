//! Answers two questions: where to call a node, and from where to believe it. `docs/addresses.md` has
//! the rules.
//!
//! A restored copy of a cluster has the layout of its original, which may still run. So a node calls
//! the addresses of a layout only if that layout is *near*: it lists this node where it is, or a
//! member where this node hears it. A node whose present layout is not near is *away*.
//! `node/restate.rs` keeps the original's addresses out of every layout that is near to the copy.
//!
//! In a cluster without secrets, the source address is the only check of a sender. A non-member may
//! send from any address, and the answer goes there. The core sends it the present layout, takes its
//! hints, and ignores the rest.

mod entry;
mod own;
#[cfg(test)]
mod tests;

pub(crate) use own::Socket;

use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{LayoutHash, Membership, Step, View};
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::ring::Layout;
use entry::{Entry, is_real};
use own::Own;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Stands for an unknown address, in a layout or a status. All releases read it, and reach nobody.
pub(crate) const NOWHERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// The maximum number of non-members whose last address is remembered.
const MAX_STRANGERS: usize = 64;

#[derive(Debug)]
pub(crate) struct AddressBook {
    me: NodeId,
    own: Own,
    entries: BTreeMap<NodeId, Entry>,
    /// Non-members that sent a message, with their addresses, oldest first.
    strangers: VecDeque<(NodeId, SocketAddr)>,
    /// Whether the present layout and the next one list this node where it is.
    is_placed: [bool; 2],
    /// Nobody calls a former member, so one with hints needs the layout if its file is of no help.
    has_left_with_hints: bool,
    /// The digest of the membership that the entries follow.
    digest: Option<LayoutHash>,
    view: View,
}

impl AddressBook {
    /// `address` is that of this node in its file.
    pub(crate) fn new(
        me: NodeId,
        address: Option<SocketAddr>,
        founders: BTreeMap<NodeId, SocketAddr>,
    ) -> AddressBook {
        let entry = |(node, at)| (node, Entry { founder: Some(at), ..Entry::default() });
        AddressBook {
            me,
            own: Own { file: address, socket: None },
            entries: founders.into_iter().map(entry).collect(),
            strangers: VecDeque::new(),
            is_placed: [false; 2],
            has_left_with_hints: false,
            digest: None,
            view: View::default(),
        }
    }

    pub(crate) fn listen(&mut self, socket: Socket) {
        self.own.socket = Some(socket);
        self.place_myself();
    }

    /// Follows `membership`. Returns whether it has changed.
    pub(crate) fn learn(&mut self, membership: &Membership) -> bool {
        if self.digest.replace(membership.digest()) == Some(membership.digest()) {
            return false;
        }
        self.view = membership.view();
        for member in membership.members() {
            self.entries.entry(member.id).or_default();
        }
        for (node, entry) in &mut self.entries {
            let before = entry.all_listed();
            entry.is_member = membership.has(*node);
            entry.listed = listed(membership, *node);
            if entry.is_member && entry.listed == [None; 2] {
                // The layout of a scenario has no addresses.
                entry.listed[0] = entry.founder;
            }
            // A former member hears from nobody unasked, so it must follow a move by the layout alone.
            let has_stayed = entry.is_member && before == entry.all_listed();
            entry.heard = entry.heard.filter(|at| has_stayed || entry.lists(*at));
        }
        self.entries.retain(|_, it| it.is_member || it.founder.is_some() || it.host.is_some());
        self.strangers.retain(|(node, _)| !membership.has(*node));
        self.place_myself();
        true
    }

    /// Records the address that a node's host name resolves to. Returns whether it is new.
    pub(crate) fn resolve(&mut self, node: NodeId, address: SocketAddr) -> bool {
        let entry = self.entries.entry(node).or_default();
        if entry.host.replace(address) == Some(address) {
            return false;
        }
        entry.heard = None;
        for other in self.entries.values_mut().filter(|it| it.host.is_some()) {
            other.heard = other.heard.filter(|at| *at != address);
        }
        self.choose_calls();
        true
    }

    /// Follows this node's plan.
    pub(crate) fn stage(&mut self, plan: &[Step]) {
        for (id, entry) in &mut self.entries {
            let staged = plan.iter().rev().find_map(|step| match step {
                Step::Address { node, address } if node == id => address.parse().ok(),
                _ => None,
            });
            let dropped = std::mem::replace(&mut entry.staged, staged)
                .filter(|it| staged != Some(*it) && entry.file() != Some(*it) && !entry.lists(*it));
            if entry.heard == dropped {
                entry.heard = None;
            }
        }
        self.choose_calls();
    }

    pub(crate) fn set_left_with_hints(&mut self, has_left_with_hints: bool) {
        if self.has_left_with_hints != has_left_with_hints {
            self.has_left_with_hints = has_left_with_hints;
            self.choose_calls();
        }
    }

    fn place_myself(&mut self) {
        let listed = self.entries.get(&self.me).map_or([None; 2], |it| it.listed);
        self.is_placed = listed.map(|it| it.is_some_and(|at| self.own.is_at(at)));
        self.choose_calls();
    }

    /// Whether the present layout (0) or the next one (1) is near.
    fn is_near(&self, layout: usize) -> bool {
        let is_there = |it: &Entry| it.heard.is_some() && it.heard == it.listed[layout];
        self.is_placed[layout] || self.entries.values().any(is_there)
    }

    pub(crate) fn is_away(&self) -> bool {
        !self.is_near(0)
    }

    /// Whether host names put the member elsewhere, and another member at `address`. Containers take
    /// over each other's addresses.
    fn has_lost(&self, entry: &Entry, address: SocketAddr) -> bool {
        entry.host.is_some_and(|host| host != address)
            && self.entries.values().any(|other| other.host == Some(address))
    }

    /// Whether the addresses of the present layout, and of the next one, belong to this cluster. At
    /// version 0, a merge can join the layout from a copy's files with a change of the original.
    fn are_ours(&self) -> [bool; 2] {
        let staying =
            Vec::from_iter(self.entries.values().filter_map(|it| it.listed[0].zip(it.listed[1])));
        let moves_all = !staying.is_empty() && staying.iter().all(|(old, new)| old != new);
        [self.is_near(0), self.is_near(1) || (self.is_near(0) && !moves_all)]
    }

    /// Whether the file has members, and none of them where a layout has it, as in a copy.
    fn file_contradicts(&self) -> bool {
        let members = self.entries.values().filter(|it| it.is_member);
        let agrees = Vec::from_iter(members.filter_map(|it| Some(it.lists(it.file()?))));
        !agrees.is_empty() && !agrees.contains(&true)
    }

    /// Whether a former member keeps its hints, because it cannot tell its cluster from the original of a copy.
    pub(crate) fn withholds_hints(&self) -> bool {
        self.has_left_with_hints && self.file_contradicts() && self.is_away()
    }

    fn choose_calls(&mut self) {
        let must_call = self.has_left_with_hints && !self.file_contradicts();
        let follows = if must_call { [true; 2] } else { self.are_ours() };
        let all = Vec::from_iter(self.entries.values().map(|it| self.calls(it, follows)));
        for (entry, called) in self.entries.values_mut().zip(all) {
            entry.called = called;
        }
    }

    fn calls(&self, entry: &Entry, follows: [bool; 2]) -> BTreeSet<SocketAddr> {
        if !entry.is_member {
            return BTreeSet::from_iter(entry.founder.and(entry.file()));
        }
        let mut called = BTreeSet::from_iter(entry.heard.or(entry.host));
        if entry.heard.is_some_and(|at| !entry.lists(at)) {
            return called;
        }
        for (listed, is_followed) in entry.listed.into_iter().zip(follows) {
            if is_followed || listed == entry.file() {
                called.extend(listed.filter(|at| is_real(at) && !self.has_lost(entry, *at)));
            }
        }
        called
    }

    /// The addresses to which messages for `node` go.
    pub(crate) fn of(&self, node: NodeId) -> Cow<'_, BTreeSet<SocketAddr>> {
        let mut all =
            self.entries.get(&node).map(|it| Cow::Borrowed(&it.called)).unwrap_or_default();
        for (_, address) in self.strangers.iter().filter(|(who, _)| *who == node) {
            all.to_mut().insert(*address);
        }
        all
    }

    /// A further address, to which only gossip goes.
    pub(crate) fn untried(&self, node: NodeId) -> Option<SocketAddr> {
        self.entries.get(&node)?.untried()
    }

    /// The member's address in the plan, unless its messages go there already.
    pub(crate) fn staged(&self, node: NodeId) -> Option<SocketAddr> {
        let entry = self.entries.get(&node)?;
        entry.staged.filter(|at| !entry.called.contains(at))
    }

    /// Returns the first and the present addresses of `founders`, except this node's present ones.
    pub(crate) fn of_founders(
        &self,
        founders: impl Iterator<Item = NodeId>,
    ) -> BTreeSet<SocketAddr> {
        let mut all = BTreeSet::new();
        for entry in founders.filter_map(|node| self.entries.get(&node)) {
            all.extend(entry.called.iter().copied().chain(entry.file()));
        }
        &all - &self.of(self.me)
    }

    /// Whether to accept a message that claims to be from `node`, and pass it to the core.
    pub(crate) fn believes(&mut self, node: NodeId, address: SocketAddr, says: &Message) -> bool {
        let member = self.entries.get(&node).filter(|it| it.is_member);
        if member.is_some_and(|it| it.heard == Some(address)) {
            return true;
        }
        if self.knows(node, address) || member.is_some_and(Entry::is_nowhere) {
            self.entries.entry(node).or_default().heard = Some(address);
            self.choose_calls();
            return true;
        }
        let is_listed = |news| listed(news, node).contains(&Some(address));
        // A node that is outside does not know the members yet.
        let is_outside = !self.is_inside();
        let is_believed = match says {
            Message::AnyLayout(AnyLayout::Gossip { .. }) if is_outside => true,
            Message::AnyLayout(AnyLayout::News(news)) if is_outside => {
                self.entries.get(&node).and_then(Entry::file) == Some(address) || is_listed(news)
            }
            Message::AnyLayout(AnyLayout::News(news)) if member.is_some() => {
                return self.view.is_before(&news.view()) && is_listed(news);
            }
            _ => member.is_none(),
        };
        if is_believed {
            self.strangers.retain(|(who, _)| *who != node);
            self.strangers.push_back((node, address));
            if self.strangers.len() > MAX_STRANGERS {
                self.strangers.pop_front();
            }
        }
        is_believed
    }

    /// Whether `node` is a member, and the file, a layout or the plan has it at `address`.
    pub(crate) fn knows(&self, node: NodeId, address: SocketAddr) -> bool {
        let Some(entry) = self.entries.get(&node).filter(|it| it.is_member) else { return false };
        [entry.heard, entry.host, entry.staged, entry.untried()].contains(&Some(address))
            || (entry.lists(address) && !self.has_lost(entry, address))
    }

    /// The members that this node calls at an address of its layout which `news` takes from them.
    pub(crate) fn displaced_by(&self, news: &Membership) -> Vec<NodeId> {
        let last = news.change().map_or(news.current(), |change| &change.layout);
        let mut displaced = Vec::new();
        for (node, entry) in self.entries.iter().filter(|(node, _)| **node != self.me) {
            if let Some(new) = address_in(last, *node)
                && !entry.lists(new)
                && entry.called.iter().all(|at| entry.lists(*at))
            {
                displaced.push(*node);
            }
        }
        displaced
    }

    /// Where the member was last heard.
    pub(crate) fn heard(&self, node: NodeId) -> Option<SocketAddr> {
        if node == self.me {
            return self.own.heard_by(self.entries.values().find_map(|it| it.heard));
        }
        self.entries.get(&node)?.heard
    }

    pub(crate) fn in_file(&self, node: NodeId) -> Option<SocketAddr> {
        self.entries.get(&node).filter(|_| node != self.me)?.file()
    }

    /// The members that a client must not look for by the layouts, each with its address.
    pub(crate) fn moved(&self) -> Vec<(NodeId, SocketAddr)> {
        let are_ours = self.are_ours();
        let is_away = are_ours != [true; 2];
        let mut moved = Vec::new();
        if are_ours == [true, false] {
            moved.extend(self.heard(self.me).map(|at| (self.me, at)));
        }
        for (node, entry) in self.entries.iter().filter(|it| it.1.is_member && *it.0 != self.me) {
            let address = match entry.heard {
                Some(at) if is_away || !entry.lists(at) || entry.file() == Some(at) => at,
                None if is_away => {
                    let guess = entry.called.first().copied().or(entry.file());
                    guess.filter(|at| !self.is_taken(*at)).unwrap_or(NOWHERE)
                }
                None if entry.all_listed().iter().all(|at| self.is_taken(*at)) => {
                    entry.file().filter(|at| !self.is_taken(*at)).unwrap_or(NOWHERE)
                }
                _ => continue,
            };
            if entry.all_listed() != [address].into() {
                moved.push((*node, address));
            }
        }
        moved
    }

    /// Whether this node, or a member that it has heard, is at `address`.
    fn is_taken(&self, address: SocketAddr) -> bool {
        self.heard(self.me) == Some(address)
            || self.entries.values().any(|it| it.heard == Some(address))
    }

    /// Whether a known layout lists `address` for `node`.
    pub(crate) fn lists(&self, node: NodeId, address: SocketAddr) -> bool {
        self.entries.get(&node).is_some_and(|it| it.lists(address))
    }

    /// Whether this node is a member of a layout that it knows.
    pub(crate) fn is_inside(&self) -> bool {
        self.entries.get(&self.me).is_some_and(|it| it.is_member)
    }

    /// Returns the addresses of current and initial members, which may send large frames.
    pub(crate) fn trusted(&self) -> BTreeSet<SocketAddr> {
        self.places().into_iter().map(|(address, _)| address).collect()
    }

    /// Returns the address and id of every current or initial member. This node's own id stands for
    /// any node. It replaces the id of a founder that has left, and all ids while this node is not a
    /// member, because those addresses may have changed hands.
    pub(crate) fn places(&self) -> BTreeSet<(SocketAddr, NodeId)> {
        let mut places = BTreeSet::new();
        for (node, entry) in
            self.entries.iter().filter(|(_, it)| it.is_member || it.founder.is_some())
        {
            let id = if self.is_inside() && entry.is_member { *node } else { self.me };
            let listed = entry.all_listed().into_iter().filter(|at| !self.has_lost(entry, *at));
            for address in listed.chain(entry.file()).chain(entry.staged) {
                places.insert((address, id));
            }
        }
        places
    }
}

fn address_in(layout: &Layout, node: NodeId) -> Option<SocketAddr> {
    layout.members().iter().find(|member| member.id == node)?.address.parse().ok()
}

/// The addresses of `node` in the present layout and in the next one.
fn listed(membership: &Membership, node: NodeId) -> [Option<SocketAddr>; 2] {
    let next = membership.change().and_then(|change| address_in(&change.layout, node));
    [address_in(membership.current(), node), next]
}

/// All addresses of each member of `layouts`. Ignores texts that are not addresses.
pub fn of_layouts<'a>(
    layouts: impl IntoIterator<Item = &'a Layout>,
) -> BTreeMap<NodeId, BTreeSet<SocketAddr>> {
    let mut all: BTreeMap<NodeId, BTreeSet<SocketAddr>> = BTreeMap::new();
    for member in layouts.into_iter().flat_map(Layout::members) {
        all.entry(member.id).or_default().extend(member.address.parse::<SocketAddr>());
    }
    all
}
