//! Maps nodes to addresses, and checks that a message comes from the node that it names as its
//! sender.
//!
//! In a cluster without secrets, this is the only check of the sender (`wire/seal/mod.rs`
//! authenticates with secrets). A message counts as a member's if a known layout lists its source
//! address for that member. While a layout change moves a member to a new address, both addresses
//! count, and messages to the member go to both. A later layout counts too, because this node may
//! have missed the change.
//!
//! The node's file may give a member another address than the layout (`docs/membership.md` has the
//! rule). Then both count, and messages go to the one from which the member last sent.
//!
//! - A host name is kept up to date. Until the member is heard, all messages go to both addresses.
//! - A founder's IP address may be stale, and belong to another node or to the member's old machine.
//!   So it gets only gossip until the member is heard there, and is void once it is heard elsewhere.
//!
//! A non-member may send from any address, and the answer goes to that address. The core ignores
//! such messages, except that it sends the current layout to a node that was removed without
//! knowing it, and takes that node's hints.
//!
//! While this node is not a member itself, it accepts gossip from any address, because it does not
//! know the members yet. It accepts a layout from two kinds of sender: an initial member named in
//! its configuration, or a node that the received layout lists with the sender's address.

use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{LayoutHash, Membership};
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::ring::Layout;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;

/// The maximum number of non-members whose last address is remembered. The oldest entry is dropped
/// first.
const MAX_STRANGERS: usize = 64;

#[derive(Debug)]
pub(crate) struct AddressBook {
    me: NodeId,
    /// The addresses of the cluster's initial members, from the configuration file.
    seeds: BTreeMap<NodeId, SocketAddr>,
    /// The addresses of the members of the current and of the next layout. A member has two
    /// addresses while its address is being changed.
    members: BTreeMap<NodeId, BTreeSet<SocketAddr>>,
    /// The members' addresses as the layouts list them. Unlike `members`, this ignores the
    /// addresses that host names resolve to.
    listed: BTreeMap<NodeId, BTreeSet<SocketAddr>>,
    /// The addresses that host names resolve to.
    resolved: BTreeMap<NodeId, SocketAddr>,
    /// The address of each member's last message, unless its host name or a layout has moved it since.
    heard: BTreeMap<NodeId, SocketAddr>,
    /// Non-members that sent a message, with their addresses, oldest first.
    strangers: VecDeque<(NodeId, SocketAddr)>,
    /// Digest of the membership that `members` was built from.
    digest: Option<LayoutHash>,
    /// The version of that membership.
    version: u64,
}

impl AddressBook {
    pub(crate) fn new(me: NodeId, seeds: BTreeMap<NodeId, SocketAddr>) -> AddressBook {
        let (members, listed, resolved, heard, strangers) = Default::default();
        AddressBook {
            me,
            seeds,
            members,
            listed,
            resolved,
            heard,
            strangers,
            digest: None,
            version: 0,
        }
    }

    /// Replaces the members' addresses if `membership` has changed. Returns true if it has.
    pub(crate) fn learn(&mut self, membership: &Membership) -> bool {
        if self.digest.replace(membership.digest()) == Some(membership.digest()) {
            return false;
        }
        let before = std::mem::replace(&mut self.listed, addresses(membership));
        self.version = membership.version();
        for (node, known) in &mut self.listed {
            if known.is_empty() {
                // The layout of a model-checking scenario has no addresses, so use the node's
                // address from the configuration.
                known.extend(self.seeds.get(node));
            }
        }
        // A former member hears from nobody unasked, so it must follow a move by the layout alone.
        self.heard.retain(|node, at| {
            self.listed
                .get(node)
                .is_some_and(|now| now.contains(at) || before.get(node) == Some(now))
        });
        self.combine();
        self.strangers.retain(|(who, _)| !self.members.contains_key(who));
        true
    }

    /// Records the address that a node's host name resolves to. Returns whether it is new.
    pub(crate) fn resolve(&mut self, node: NodeId, address: SocketAddr) -> bool {
        if self.resolved.insert(node, address) == Some(address) {
            return false;
        }
        self.heard.remove(&node);
        self.seeds.entry(node).and_modify(|seed| *seed = address);
        self.combine();
        true
    }

    /// Builds `members` from the layouts and the file.
    fn combine(&mut self) {
        self.members.clone_from(&self.listed);
        for (node, mine) in &self.resolved {
            let Some(known) = self.members.get_mut(node) else { continue };
            // Stop using an address from the layout if some member's host name now resolves to it.
            // That member's container may have taken over the address from another container.
            known.retain(|listed| self.resolved.values().all(|other| other != listed));
            known.insert(*mine);
        }
        for (node, seed) in self.seeds.iter().filter(|it| self.heard.get(it.0) == Some(it.1)) {
            self.members.entry(*node).and_modify(|known| _ = known.insert(*seed));
        }
    }

    /// The address that the file gives a founder, while that member has not been heard anywhere.
    pub(crate) fn untried(&self, node: NodeId) -> Option<SocketAddr> {
        let known = self.members.get(&node).filter(|_| !self.heard.contains_key(&node))?;
        self.seeds.get(&node).copied().filter(|seed| !known.contains(seed))
    }

    /// Returns the members whose last message came from the address in this node's file, unless the
    /// layouts list that address as their only one.
    pub(crate) fn moved(&self) -> impl Iterator<Item = (NodeId, SocketAddr)> + '_ {
        let in_file = |node| self.resolved.get(node).or(self.seeds.get(node));
        let used = self.heard.iter().filter(move |it| in_file(it.0) == Some(it.1));
        used.map(|(node, address)| (*node, *address)).filter(|(node, address)| {
            self.listed.get(node).is_some_and(|listed| !listed.iter().eq([address]))
        })
    }

    /// Whether a known layout lists `address` for `node`.
    pub(crate) fn lists(&self, node: NodeId, address: SocketAddr) -> bool {
        self.listed.get(&node).is_some_and(|listed| listed.contains(&address))
    }

    /// Whether this node is a member of a layout that it knows.
    pub(crate) fn is_inside(&self) -> bool {
        self.members.contains_key(&self.me)
    }

    /// All addresses at which `node` may be reached.
    pub(crate) fn of(&self, node: NodeId) -> Cow<'_, BTreeSet<SocketAddr>> {
        let mut all = self.members.get(&node).map(Cow::Borrowed).unwrap_or_default();
        if all.len() > 1
            && let Some(&heard) = self.heard.get(&node).filter(|it| all.contains(it))
        {
            all.to_mut()
                .retain(|it| *it == heard || (self.lists(node, heard) && self.lists(node, *it)));
        }
        if all.is_empty() {
            // `node` has left the cluster, or this node knows no layout yet. Use the configured
            // address.
            all.to_mut().extend(self.seeds.get(&node));
        }
        for (_, address) in self.strangers.iter().filter(|(who, _)| *who == node) {
            all.to_mut().insert(*address);
        }
        all
    }

    /// Returns the first and the present addresses of `founders`, except this node's present ones.
    pub(crate) fn of_founders(
        &self,
        founders: impl Iterator<Item = NodeId>,
    ) -> BTreeSet<SocketAddr> {
        let present = |node| self.members.get(&node).into_iter().flatten();
        let all = founders.flat_map(|node| present(node).chain(self.seeds.get(&node)));
        &all.copied().collect::<BTreeSet<_>>() - &self.of(self.me)
    }

    /// Returns the addresses of current and initial members, which may send large frames.
    pub(crate) fn trusted(&self) -> BTreeSet<SocketAddr> {
        self.members.values().flatten().chain(self.seeds.values()).copied().collect()
    }

    /// Returns the address and id of every current or initial member. This node's own id stands for
    /// any node. It replaces the id of a founder that has left, and all ids while this node is not a
    /// member, because those addresses may have changed hands.
    pub(crate) fn places(&self) -> BTreeSet<(SocketAddr, NodeId)> {
        let members =
            self.members.iter().flat_map(|(node, all)| all.iter().map(move |at| (node, at)));
        let is_sure = |node| self.is_inside() && self.members.contains_key(&node);
        let id = |node| if is_sure(node) { node } else { self.me };
        members.chain(&self.seeds).map(|(node, at)| (*at, id(*node))).collect()
    }

    /// Whether to accept a message that claims to be from `node`, and pass it to the core. If
    /// `node` is not a member, its address is remembered for the answer.
    pub(crate) fn believes(&mut self, node: NodeId, address: SocketAddr, says: &Message) -> bool {
        let known = self.members.get(&node);
        if known.is_some_and(|it| it.contains(&address)) || self.untried(node) == Some(address) {
            if self.heard.insert(node, address) != Some(address) {
                self.combine();
            }
            return true;
        }
        let is_listed = |news| addresses(news).get(&node).is_some_and(|it| it.contains(&address));
        let is_outside = !self.is_inside();
        let is_believed = match says {
            Message::AnyLayout(AnyLayout::Gossip { .. }) if is_outside => true,
            Message::AnyLayout(AnyLayout::News(news)) if is_outside => {
                self.seeds.get(&node) == Some(&address) || is_listed(news)
            }
            Message::AnyLayout(AnyLayout::News(news)) if known.is_some() => {
                return news.version() > self.version && is_listed(news);
            }
            _ => known.is_none(),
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
}

/// Returns each member's addresses in the current layout and, during a change, in the next layout.
fn addresses(membership: &Membership) -> BTreeMap<NodeId, BTreeSet<SocketAddr>> {
    let next = membership.change().map(|change| &change.layout);
    of_layouts([membership.current()].into_iter().chain(next))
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

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ring::{Member, Strategy};
    use std::sync::Arc;

    fn at(port: u16) -> SocketAddr {
        ([127, 0, 0, 1], port).into()
    }

    fn layout(members: &[(u64, u16)]) -> Layout {
        let member = |&(id, port): &(u64, u16)| Member {
            id: NodeId(id),
            name: format!("n{id}"),
            weight: 1,
            zone: None,
            address: at(port).to_string(),
        };
        let strategy = Strategy::EqualPartitions { partitions: 8 };
        Layout::new(strategy, 1, members.iter().map(member).collect()).unwrap()
    }

    fn book(me: u64, members: &[(u64, u16)]) -> (AddressBook, Membership) {
        let seeds = members.iter().map(|(id, port)| (NodeId(*id), at(*port))).collect();
        let (mut book, founding) = (AddressBook::new(NodeId(me), seeds), layout(members));
        let membership = Membership::founding(founding, &());
        assert!(book.learn(&membership) && !book.learn(&membership));
        (book, membership)
    }

    fn gossip() -> Message {
        Message::AnyLayout(AnyLayout::Gossip {
            digest: LayoutHash::default(),
            done: false,
            asks: true,
        })
    }

    fn all_of(book: &AddressBook, node: u64) -> Vec<SocketAddr> {
        book.of(NodeId(node)).iter().copied().collect()
    }

    #[test]
    fn a_message_from_another_address_is_not_a_members() {
        let (mut book, _) = book(0, &[(0, 10), (1, 11)]);
        assert!(book.believes(NodeId(1), at(11), &gossip()));
        assert!(!book.believes(NodeId(1), at(12), &gossip()));
        assert!(book.trusted().contains(&at(11)) && !book.trusted().contains(&at(12)));
        assert_eq!(all_of(&book, 1), [at(11)], "what is not believed is not answered");
    }

    #[test]
    fn a_member_has_two_addresses_while_it_moves() {
        let (mut book, founding) = book(0, &[(0, 10), (1, 11)]);
        let mut membership = founding.propose(layout(&[(0, 10), (1, 21)]));
        for _stage in ["proposed", "moving", "reading"] {
            assert!(book.learn(&membership));
            assert_eq!(all_of(&book, 1), [at(11), at(21)]);
            assert!(book.believes(NodeId(1), at(11), &gossip()));
            assert!(book.believes(NodeId(1), at(21), &gossip()));
            membership = membership.advance();
        }
        assert!(book.learn(&membership));
        assert_eq!(all_of(&book, 1), [at(21)]);
        assert!(!book.believes(NodeId(1), at(11), &gossip()));
    }

    #[test]
    fn a_member_at_a_new_address_is_believed_with_the_layout_that_moved_it() {
        let (mut book, founding) = book(0, &[(0, 10), (1, 11)]);
        let later = founding.propose(layout(&[(0, 10), (1, 21)])).advance().advance().advance();
        let news = Message::AnyLayout(AnyLayout::News(Arc::new(later)));
        assert!(
            book.believes(NodeId(1), at(21), &news) && !book.believes(NodeId(1), at(22), &news)
        );
        assert_eq!(all_of(&book, 1), [at(11)], "the core has not adopted it yet");
    }

    #[test]
    fn messages_follow_a_host_name_unless_the_member_is_heard_where_the_layout_says() {
        let (mut book, _) = book(0, &[(0, 10), (1, 11), (2, 12)]);
        assert!(book.resolve(NodeId(1), at(21)) && !book.resolve(NodeId(1), at(21)));
        assert_eq!(all_of(&book, 1), [at(11), at(21)], "it was heard at neither");
        for port in [11, 21] {
            assert!(book.believes(NodeId(1), at(port), &gossip()));
            assert_eq!(all_of(&book, 1), [at(port)]);
            assert!(book.moved().eq((port == 21).then_some((NodeId(1), at(21)))));
        }
        assert!(book.resolve(NodeId(2), at(11)));
        assert!(!book.believes(NodeId(1), at(11), &gossip()), "another member has the address");
        assert!(book.resolve(NodeId(1), at(31)));
        assert!(!book.believes(NodeId(1), at(21), &gossip()));
        assert!(book.believes(NodeId(2), at(11), &gossip()));
        assert_eq!([all_of(&book, 1), all_of(&book, 2)], [[at(31)], [at(11)]]);
    }

    #[test]
    fn a_founders_address_in_the_file_counts_until_it_is_heard_where_the_layout_says() {
        let (mut book, founding) = book(0, &[(0, 20), (1, 21)]);
        book.learn(&founding.propose(layout(&[(0, 10), (1, 11)])).advance().advance().advance());
        assert_eq!((all_of(&book, 1), book.untried(NodeId(1))), (vec![at(11)], Some(at(21))));
        assert!(!book.believes(NodeId(1), at(22), &gossip()));
        for port in [21, 11] {
            assert!(book.believes(NodeId(1), at(port), &gossip()));
            assert_eq!((all_of(&book, 1), book.untried(NodeId(1))), (vec![at(port)], None));
            assert!(book.moved().eq((port == 21).then_some((NodeId(1), at(21)))));
        }
        assert!(!book.believes(NodeId(1), at(21), &gossip()), "its old machine may still run");
    }

    #[test]
    fn messages_follow_a_move_in_the_layout_before_the_member_is_heard_again() {
        let (mut book, founding) = book(0, &[(0, 10), (1, 11)]);
        assert!(book.believes(NodeId(1), at(11), &gossip()));
        book.learn(&founding.propose(layout(&[(1, 21)])).advance().advance().advance());
        assert_eq!(all_of(&book, 1), [at(21)]);
    }

    #[test]
    fn a_former_member_is_answered_at_the_address_it_writes_from() {
        let (mut book, founding) = book(0, &[(0, 10), (1, 11), (2, 12)]);
        let mut membership = founding.propose(layout(&[(0, 10), (1, 11)]));
        for _stage in 0..3 {
            membership = membership.advance();
        }
        assert!(book.learn(&membership));
        assert_eq!(all_of(&book, 2), [at(12)], "it is in the configuration");
        assert!(book.places().iter().all(|(_, node)| *node != NodeId(2)));
        assert!(book.believes(NodeId(2), at(99), &gossip()));
        assert_eq!(all_of(&book, 2), [at(12), at(99)]);
        for id in 100..100 + 2 * MAX_STRANGERS as u64 {
            assert!(book.believes(NodeId(id), at(7), &gossip()));
        }
        assert_eq!(book.strangers.len(), MAX_STRANGERS);
        assert_eq!(all_of(&book, 2), [at(12)], "the oldest stranger is forgotten");
    }

    #[test]
    fn a_non_member_accepts_layouts_only_from_members() {
        let (mut book, founding) = book(7, &[(0, 10), (1, 11)]);
        let proposed = founding.propose(layout(&[(1, 21), (5, 15), (7, 17)]));
        let news = Message::AnyLayout(AnyLayout::News(Arc::new(proposed.clone())));
        assert!(book.believes(NodeId(5), at(15), &news), "by what it says it is a member there");
        assert!(book.believes(NodeId(1), at(21), &news));
        assert!(book.believes(NodeId(1), at(11), &news));
        assert!(!book.believes(NodeId(5), at(16), &news));
        assert!(!book.believes(NodeId(8), at(18), &news));
        assert!(book.believes(NodeId(8), at(18), &gossip()), "it may ask, and is answered");
        assert_eq!(book.places(), [(at(10), NodeId(7)), (at(11), NodeId(7))].into());
        assert!(book.learn(&proposed));
        assert!(!book.believes(NodeId(1), at(99), &gossip()), "now this node is inside");
    }
}
