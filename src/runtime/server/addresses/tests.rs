use super::*;
use dynamo_protocol::ring::Layout;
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
    let (mut book, founding) =
        (AddressBook::new(NodeId(me), Some(at(10 + me as u16)), seeds), layout(members));
    let membership = Membership::founding(founding, &());
    assert!(book.learn(&membership) && !book.learn(&membership));
    (book, membership)
}

fn gossip() -> Message {
    Message::AnyLayout(AnyLayout::Gossip { digest: LayoutHash::default(), done: false, asks: true })
}

fn believes(book: &mut AddressBook, node: NodeId, address: SocketAddr, says: &Message) -> bool {
    book.admit(node, address, says) != Sender::Refused
}

fn all_of(book: &AddressBook, node: u64) -> Vec<SocketAddr> {
    book.of(NodeId(node)).iter().copied().collect()
}

#[test]
fn a_message_from_another_address_is_not_a_members() {
    let (mut book, _) = book(0, &[(0, 10), (1, 11)]);
    assert!(believes(&mut book, NodeId(1), at(11), &gossip()));
    assert!(!believes(&mut book, NodeId(1), at(12), &gossip()));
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
        assert!(believes(&mut book, NodeId(1), at(11), &gossip()));
        assert!(believes(&mut book, NodeId(1), at(21), &gossip()));
        membership = membership.advance();
    }
    assert!(book.learn(&membership));
    assert_eq!(all_of(&book, 1), [at(21)]);
    assert!(!believes(&mut book, NodeId(1), at(11), &gossip()));
}

#[test]
fn a_member_at_a_new_address_is_believed_with_the_layout_that_moved_it() {
    let (mut book, founding) = book(0, &[(0, 10), (1, 11)]);
    let later = founding.propose(layout(&[(0, 10), (1, 21)])).advance().advance().advance();
    let news = Message::AnyLayout(AnyLayout::News(Arc::new(later)));
    assert!(
        believes(&mut book, NodeId(1), at(21), &news)
            && !believes(&mut book, NodeId(1), at(22), &news)
    );
    assert_eq!(all_of(&book, 1), [at(11)], "the core has not adopted it yet");
}

#[test]
fn messages_follow_a_host_name_unless_the_member_is_heard_where_the_layout_says() {
    let (mut book, _) = book(0, &[(0, 10), (1, 11), (2, 12)]);
    assert!(book.resolve(NodeId(1), at(21)) && !book.resolve(NodeId(1), at(21)));
    assert_eq!(all_of(&book, 1), [at(11), at(21)], "it was heard at neither");
    for port in [11, 21] {
        assert!(believes(&mut book, NodeId(1), at(port), &gossip()));
        assert_eq!(all_of(&book, 1), [at(port)]);
        assert!(book.moved().into_iter().eq((port == 21).then_some((NodeId(1), at(21)))));
    }
    assert!(book.resolve(NodeId(2), at(11)));
    assert!(!believes(&mut book, NodeId(1), at(11), &gossip()), "another member has the address");
    assert!(book.resolve(NodeId(1), at(31)));
    assert!(!believes(&mut book, NodeId(1), at(21), &gossip()));
    assert!(believes(&mut book, NodeId(2), at(11), &gossip()));
    assert_eq!([all_of(&book, 1), all_of(&book, 2)], [[at(31)], [at(11)]]);
}

#[test]
fn a_founders_address_in_the_file_counts_until_it_is_heard_where_the_layout_says() {
    let (mut book, founding) = book(0, &[(0, 20), (1, 21)]);
    book.learn(&founding.propose(layout(&[(0, 10), (1, 11)])).advance().advance().advance());
    assert_eq!((all_of(&book, 1), book.untried(NodeId(1))), (vec![at(11)], Some(at(21))));
    assert!(!believes(&mut book, NodeId(1), at(22), &gossip()));
    for port in [21, 11] {
        assert!(believes(&mut book, NodeId(1), at(port), &gossip()));
        assert_eq!((all_of(&book, 1), book.untried(NodeId(1))), (vec![at(port)], None));
        assert!(book.moved().into_iter().eq((port == 21).then_some((NodeId(1), at(21)))));
    }
    assert!(!believes(&mut book, NodeId(1), at(21), &gossip()), "its old machine may still run");
}

#[test]
fn messages_follow_a_move_in_the_layout_before_the_member_is_heard_again() {
    let (mut book, founding) = book(0, &[(0, 10), (1, 11)]);
    assert!(believes(&mut book, NodeId(1), at(11), &gossip()));
    book.learn(&founding.propose(layout(&[(0, 10), (1, 21)])).advance().advance().advance());
    assert_eq!(all_of(&book, 1), [at(21)]);
}

#[test]
fn a_former_member_with_hints_follows_a_layout_that_its_file_does_not_contradict() {
    let (mut book, founding) = book(0, &[(0, 10), (1, 11)]);
    book.learn(&founding.propose(layout(&[(2, 22)])).advance().advance().advance());
    assert_eq!(all_of(&book, 2), []);
    book.set_left_with_hints(true);
    assert_eq!(all_of(&book, 2), [at(22)]);
    book.learn(&founding.propose(layout(&[(1, 21), (2, 22)])).advance().advance().advance());
    assert_eq!(all_of(&book, 2), []);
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
    assert!(book.places().iter().all(|(_, node)| *node != Some(NodeId(2))));
    assert!(believes(&mut book, NodeId(2), at(99), &gossip()));
    assert_eq!(all_of(&book, 2), [at(12), at(99)]);
    for id in 100..100 + 2 * MAX_STRANGERS as u64 {
        assert!(believes(&mut book, NodeId(id), at(7), &gossip()));
    }
    assert_eq!(book.strangers.len(), MAX_STRANGERS);
    assert_eq!(all_of(&book, 2), [at(12)], "the oldest stranger is forgotten");
}

#[test]
fn a_non_member_accepts_layouts_only_from_members() {
    let (mut book, founding) = book(7, &[(0, 10), (1, 11)]);
    let proposed = founding.propose(layout(&[(1, 21), (5, 15), (7, 17)]));
    let news = Message::AnyLayout(AnyLayout::News(Arc::new(proposed.clone())));
    assert!(believes(&mut book, NodeId(5), at(15), &news), "by what it says it is a member there");
    assert!(believes(&mut book, NodeId(1), at(21), &news));
    assert!(believes(&mut book, NodeId(1), at(11), &news));
    assert!(!believes(&mut book, NodeId(5), at(16), &news));
    assert!(!believes(&mut book, NodeId(8), at(18), &news));
    assert!(believes(&mut book, NodeId(8), at(18), &gossip()), "it may ask, and is answered");
    assert_eq!(book.places(), [(at(10), None), (at(11), None)].into());
    assert!(book.learn(&proposed));
    assert!(!believes(&mut book, NodeId(1), at(99), &gossip()), "now this node is inside");
}

#[test]
fn a_node_follows_a_layout_that_lists_its_socket() {
    let (mut book, founding) = book(0, &[(0, 10), (1, 11)]);
    book.learn(&founding.propose(layout(&[(0, 20), (1, 21)])).advance().advance().advance());
    let wildcard = |port| SocketAddr::from(([0; 4], port));
    for (bound, is_away) in
        [(at(20), false), (at(30), true), (wildcard(20), false), (wildcard(30), true)]
    {
        book.listen(Socket { bound, is_local: |_| true });
        assert_eq!(all_of(&book, 1).is_empty(), is_away, "{bound}");
    }
    book.listen(Socket { bound: wildcard(20), is_local: |_| false });
    assert_eq!((all_of(&book, 1), book.moved()), (vec![], vec![(NodeId(1), NOWHERE)]));
}

#[test]
fn a_change_that_moves_every_member_is_followed_once_one_is_heard_there() {
    let (mut book, founding) = book(0, &[(0, 10), (1, 11), (2, 12)]);
    book.learn(&founding.propose(layout(&[(0, 20), (1, 21), (2, 22)])));
    assert_eq!(all_of(&book, 2), [at(12)]);
    assert_eq!(book.moved(), [(NodeId(0), at(10)), (NodeId(1), at(11)), (NodeId(2), at(12))]);
    assert!(believes(&mut book, NodeId(1), at(21), &gossip()));
    assert_eq!(all_of(&book, 2), [at(12), at(22)]);
}

#[test]
#[should_panic = "an away node calls n1 at 127.0.0.1:21"]
fn a_call_to_the_layout_of_the_original_stops_the_node() {
    let (mut book, founding) = book(0, &[(0, 10), (1, 11)]);
    book.learn(&founding.propose(layout(&[(0, 20), (1, 21)])).advance().advance().advance());
    book.entries.get_mut(&NodeId(1)).unwrap().called.insert(at(21));
    book.assert_calls_are_safe();
}

#[test]
fn a_founder_is_called_at_its_first_address_unless_it_answers_elsewhere() {
    let (mut book, founding) = book(0, &[(0, 10), (1, 11), (2, 12)]);
    book.learn(&founding.propose(layout(&[(0, 10), (1, 21)])).advance().advance().advance());
    assert_eq!(book.of_founder(NodeId(1), false), [at(11), at(21)].into());
    assert_eq!(book.admit(NodeId(1), at(21), &gossip()), Sender::Member);
    assert_eq!(book.of_founder(NodeId(1), false), [at(21)].into());
    assert_eq!(book.of_founder(NodeId(1), true), [at(11), at(21)].into());
    assert_eq!(book.of_founder(NodeId(2), false), [at(12)].into());
}
