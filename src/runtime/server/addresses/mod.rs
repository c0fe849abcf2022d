//! The address book. It decides to which addresses this node sends a peer's messages, and from
//! which addresses it accepts them.
//!
//! The main danger is a *copy*: a cluster that was restored from backups on other machines. Its
//! layout still has the addresses of the original cluster, which may still run. So a node sends to
//! the addresses of a layout only if that layout is *near*. A layout is near if it lists this node
//! at its real address, or lists some member at the address that this member's messages come from.
//! A node whose present layout is not near is *away*. When the copy commits a layout change,
//! `node/members/restate.rs` replaces the original's addresses, so that no near layout contains them.
//!
//! In a cluster without secrets, the source address is the only check of a sender. A non-member may
//! send from any address, and the answer goes to that address. The core sends a non-member the
//! present layout, accepts its hints, and ignores its other messages.
//!
//! # Believing and calling
//!
//! A node *believes* an address if it accepts a member's messages from there. It *calls* an address
//! if it sends there on its own initiative, and not only to answer. It *hears* a member at the
//! source address of that member's messages. *The file* is this node's configuration file.
//!
//! | a member's address | believed | called |
//! |---|---|---|
//! | Where this node last heard the member | Yes | Yes |
//! | In the present layout | Yes | Not while this node is away |
//! | In the next layout | Yes | Only if that layout belongs to this cluster (see `are_ours`) |
//! | In a layout and also in this node's file | Yes | Yes |
//! | In the file only, as a host name or under `[hosts]` | Yes, under `[hosts]` even before a layout has that member | Until the member is heard elsewhere |
//! | In the file only, as an IP address under `[[nodes]]` | Until the member is heard elsewhere; again after this node restarts or a layout moves the member | Only for gossip, while the member does not answer |
//! | In this node's staged plan | Yes | Only for gossip, and only if it was staged since this node's start |
//! | Any other | No, the message is dropped | No |
//!
//! - **Clients.** A node that is away gives its clients only the addresses at which it has heard
//!   the members, in place of those in the layout.
//! - **Addresses that change hands.** The node does not call a member's address from a layout if
//!   that member's host name now resolves elsewhere, and another member's name resolves to it.
//! - **A missed move.** If a sender at an unknown address has a later layout, the node asks for
//!   that layout. The node accepts the layout if it lists the sender at that address. The node
//!   refuses a layout that moves a member away from an address at which that member still answers.
//! - **Former members.** A former member with hints calls the addresses of the layout even while it
//!   is away, unless its file has addresses of members and none of them matches a layout. The node
//!   then logs a warning, and keeps its hints until you correct the file and restart the node.

mod calls;
mod clients;
mod entry;
mod layouts;
mod own;
#[cfg(test)]
mod tests;

pub use own::Socket;

use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{LayoutHash, Membership, Step, View};
use dynamo_protocol::message::{AnyLayout, Message};
use entry::Entry;
use layouts::{Layouts, Listed, address_in};
use own::Own;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The placeholder `0.0.0.0:0` for an unknown address in a layout or a status. All releases can
/// parse it, and a message to it reaches no node.
pub(crate) const NOWHERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// The maximum number of non-members whose last address is remembered.
const MAX_STRANGERS: usize = 64;

/// How the address book classifies the sender of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sender {
    /// A member that sends from one of its known addresses. Or a member whose message carries a
    /// newer layout, which lists the address that it sends from.
    Member,
    /// A node that is not known as a member at this address. Its message is passed to the core, and
    /// answers go back to that address.
    Stranger,
    /// The message must not reach the core.
    Refused,
}

#[derive(Debug)]
pub(crate) struct AddressBook {
    me: NodeId,
    own: Own,
    entries: BTreeMap<NodeId, Entry>,
    /// The addresses under `[hosts]` in the configuration file, for nodes that joined after the
    /// founding. They are stored by name, because this node may not yet know a layout with their
    /// ids.
    hosts: BTreeMap<String, SocketAddr>,
    /// Non-members that sent a message, with their addresses, oldest first.
    strangers: VecDeque<(NodeId, SocketAddr)>,
    /// For the present layout and the next one, whether it lists this node at its real address.
    is_placed: Layouts<bool>,
    /// Whether this node is a former member that still has hints to deliver. No member contacts it,
    /// so it must contact the members itself.
    has_left_with_hints: bool,
    /// The hash of the membership from which `entries` was last updated.
    digest: Option<LayoutHash>,
    view: View,
}

impl AddressBook {
    /// Creates the address book of the node `me`. `address` is this node's own address in its
    /// configuration file, and `founders` has that file's addresses of the founding members.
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
            hosts: BTreeMap::new(),
            strangers: VecDeque::new(),
            is_placed: Layouts::default(),
            has_left_with_hints: false,
            digest: None,
            view: View::default(),
        }
    }

    pub(crate) fn listen(&mut self, socket: Socket) {
        self.own.socket = Some(socket);
        self.place_myself();
    }

    /// Updates the book with the members and addresses of `membership`. Returns false if the book
    /// already had this membership.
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
            entry.listed = Listed::of(membership, *node);
            if entry.is_member && entry.listed == Listed::default() {
                // The layout of a checker scenario has no addresses, so use the configured one.
                entry.listed.present = entry.founder;
            }
            // If the layout has moved a node, forget the address that its messages came from,
            // unless the layout lists it. Do not wait for a message from the new address: if this
            // node is a former member, nobody sends to it first.
            let has_stayed = entry.is_member && before == entry.all_listed();
            entry.heard = entry.heard.filter(|at| has_stayed || entry.lists(*at));
            entry.given = entry.given.filter(|_| has_stayed);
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

    pub(crate) fn add_host(&mut self, name: &str, address: SocketAddr) {
        self.hosts.insert(name.into(), address);
    }

    /// Returns the members of `membership` that the configuration file lists under `[hosts]`, with
    /// their addresses from that table.
    pub(crate) fn hosts_of(&self, membership: &Membership) -> Vec<(NodeId, SocketAddr)> {
        membership.members().filter_map(|it| Some((it.id, *self.hosts.get(&it.name)?))).collect()
    }

    /// Records an address that an operator gives for a joining node, while the layout change is in
    /// progress.
    pub(crate) fn give(&mut self, node: NodeId, address: SocketAddr) {
        let Some(entry) = self.entries.get_mut(&node) else { return };
        entry.given = Some(address);
        entry.heard = entry.heard.filter(|at| *at == address);
        self.choose_calls();
    }

    /// Updates the book with the new addresses in `plan`, the steps that an operator has staged on
    /// this node.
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
        let listed = self.entries.get(&self.me).map(|it| it.listed).unwrap_or_default();
        let is_here = |listed: Option<SocketAddr>| listed.is_some_and(|at| self.own.is_at(at));
        self.is_placed = Layouts { present: is_here(listed.present), next: is_here(listed.next) };
        self.choose_calls();
    }

    /// Whether the member `entry` has lost `address` to another member: its own host name resolves
    /// elsewhere, and another member's host name resolves to `address`. This happens when restarted
    /// containers take over each other's addresses.
    fn has_lost(&self, entry: &Entry, address: SocketAddr) -> bool {
        entry.host.is_some_and(|host| host != address)
            && self.entries.values().any(|other| other.host == Some(address))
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

    /// Returns an extra address at which to look for `node`, if this node has not heard from it.
    /// The address may be outdated, so only gossip is sent there.
    pub(crate) fn untried(&self, node: NodeId) -> Option<SocketAddr> {
        self.entries.get(&node)?.untried()
    }

    /// Returns the member's new address in the operator's staged plan, unless this node already
    /// sends to that address.
    pub(crate) fn staged(&self, node: NodeId) -> Option<SocketAddr> {
        let entry = self.entries.get(&node)?;
        entry.staged.filter(|at| !entry.called.contains(at))
    }

    /// Returns the addresses at which to look for a founding member that may have lost its disk.
    /// This node's own addresses are excluded.
    ///
    /// The founder's address from the configuration file is omitted if the founder answers at
    /// another address. Its machine may still have both. If it were contacted at the old address,
    /// it would start to send from there, and this node would drop its messages.
    pub(crate) fn of_founder(&self, node: NodeId, is_silent: bool) -> BTreeSet<SocketAddr> {
        let Some(entry) = self.entries.get(&node) else { return BTreeSet::new() };
        let answers = entry.is_member && entry.heard.is_some() && !is_silent;
        let mut all = entry.called.clone();
        all.extend(entry.file().filter(|_| !answers));
        &all - &self.of(self.me)
    }

    /// Decides whether to accept a message that comes from `address` and claims to be from `node`.
    /// If it is accepted, later messages for that node may be sent to `address`.
    pub(crate) fn admit(&mut self, node: NodeId, address: SocketAddr, says: &Message) -> Sender {
        let member = self.entries.get(&node).filter(|it| it.is_member);
        if member.is_some_and(|it| it.heard == Some(address)) {
            return Sender::Member;
        }
        if self.knows(node, address) || member.is_some_and(Entry::is_nowhere) {
            self.entries.entry(node).or_default().heard = Some(address);
            self.choose_calls();
            return Sender::Member;
        }
        let sender = self.sender_at_unknown(node, address, says);
        if sender == Sender::Stranger {
            self.strangers.retain(|(who, _)| *who != node);
            self.strangers.push_back((node, address));
            if self.strangers.len() > MAX_STRANGERS {
                self.strangers.pop_front();
            }
        }
        sender
    }

    /// Classifies a sender that this node does not know as a member at `address`.
    fn sender_at_unknown(&self, node: NodeId, address: SocketAddr, says: &Message) -> Sender {
        let entry = self.entries.get(&node);
        let is_member = entry.is_some_and(|it| it.is_member);
        let is_listed = |news| Listed::of(news, node).has(address);
        // A node that is not a member itself, such as a joiner, does not know the members'
        // addresses yet. So it must accept messages about the layout from unknown addresses.
        let is_outside = !self.is_inside();
        let (sender, counts) = match says {
            Message::AnyLayout(AnyLayout::Gossip { .. }) if is_outside => (Sender::Stranger, true),
            Message::AnyLayout(AnyLayout::News(news)) if is_outside => {
                let is_in_file = entry.and_then(Entry::file) == Some(address)
                    || self.hosts_of(news).contains(&(node, address));
                (Sender::Stranger, is_in_file || is_listed(news))
            }
            // This node may have missed a change of the member's address. Accept the message if it
            // carries a newer layout that lists the sender at this address.
            Message::AnyLayout(AnyLayout::News(news)) if is_member => {
                (Sender::Member, self.view.is_before(&news.view()) && is_listed(news))
            }
            _ => (Sender::Stranger, !is_member),
        };
        if counts { sender } else { Sender::Refused }
    }

    /// Whether `node` is a member and `address` is one of its known addresses: from an earlier
    /// message, the configuration file, a layout or an operator.
    pub(crate) fn knows(&self, node: NodeId, address: SocketAddr) -> bool {
        let Some(entry) = self.entries.get(&node).filter(|it| it.is_member) else { return false };
        [entry.heard, entry.given, entry.host, entry.staged, entry.untried()]
            .contains(&Some(address))
            || (entry.lists(address) && !self.has_lost(entry, address))
    }

    /// Returns the members that the membership `news` would move to a new address, while this node
    /// still sends to them only at the addresses in its own layouts. The caller rejects `news` if
    /// such a member still answers at its old address.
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

    /// Returns the address that the member's last message came from. For this node itself, returns
    /// the address that its peers see.
    pub(crate) fn heard(&self, node: NodeId) -> Option<SocketAddr> {
        if node == self.me {
            return self.own.heard_by(self.entries.values().find_map(|it| it.heard));
        }
        self.entries.get(&node)?.heard
    }

    pub(crate) fn in_file(&self, node: NodeId) -> Option<SocketAddr> {
        self.entries.get(&node).filter(|_| node != self.me)?.file()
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

    /// Returns the address and id of every current or initial member. The id is `None` if another
    /// node may use the address by now. That applies to a founding member that has left, and to all
    /// addresses while this node is not a member.
    pub(crate) fn places(&self) -> BTreeSet<(SocketAddr, Option<NodeId>)> {
        let mut places = BTreeSet::new();
        for (node, entry) in
            self.entries.iter().filter(|(_, it)| it.is_member || it.founder.is_some())
        {
            let id = (self.is_inside() && entry.is_member).then_some(*node);
            let listed = entry.all_listed().into_iter().filter(|at| !self.has_lost(entry, *at));
            for address in listed.chain(entry.file()).chain(entry.staged).chain(entry.given) {
                places.insert((address, id));
            }
        }
        places
    }
}
