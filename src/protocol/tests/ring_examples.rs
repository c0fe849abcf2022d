//! Examples of rings: the paper's figures, boundaries, limits and errors.

use crate::ring_support::{member, members};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::ring::{
    Layout, LayoutError, MAX_MEMBERS, MAX_NAME_BYTES, MAX_PARTITIONS, MAX_TOKENS_PER_NODE, Member,
    Position, RangeId, Ring, Strategy,
};
use std::collections::BTreeMap;

const A: NodeId = NodeId(0);
const B: NodeId = NodeId(1);
const C: NodeId = NodeId(2);
const D: NodeId = NodeId(3);

/// Figure 2: nodes A to G at positions 100 to 700.
fn figure_2() -> Ring {
    let tokens: Vec<_> = (0..7).map(|i| (Position(100 * (u128::from(i) + 1)), NodeId(i))).collect();
    Ring::from_tokens(3, &tokens).unwrap()
}

fn equal(partitions: u32) -> Strategy {
    Strategy::EqualPartitions { partitions }
}

fn tokens(tokens: u32) -> Strategy {
    Strategy::RandomTokens { tokens }
}

#[test]
fn figure_2_a_key_between_a_and_b_is_on_b_c_d() {
    let ring = figure_2();
    let list = ring.preference_list_at(Position(150));
    assert_eq!(list.primaries(), [B, C, D]);
    assert_eq!(list.fallbacks().collect::<Vec<_>>(), [NodeId(4), NodeId(5), NodeId(6), A]);
    let fallbacks = "fallbacks: [NodeId(4), NodeId(5), NodeId(6), NodeId(0)]";
    assert!(format!("{list:?}").contains(fallbacks), "{list:?}");
    assert_eq!(list, ring.preference_list_at(Position(199)));
    assert_ne!(list, ring.preference_list_at(Position(200)));
}

#[test]
fn preference_lists_with_equal_owners_differ_by_their_fallbacks() {
    let tokens = [(1, A), (2, B), (3, C), (4, A), (5, C), (6, B)];
    let ring = Ring::from_tokens(1, &tokens.map(|(at, node)| (Position(at), node))).unwrap();
    let [abc, acb] = [0, 3].map(|at| ring.preference_list_at(Position(at)));
    assert_eq!(abc.primaries(), acb.primaries());
    assert_ne!(abc, acb);
}

#[test]
fn figure_2_d_stores_the_three_ranges_before_it() {
    let ring = figure_2();
    let stored: Vec<usize> =
        (0..7).filter(|range| ring.ranges().nth(*range).unwrap().1.contains_primary(D)).collect();
    // Range i ends at the token of node i. So D stores the ranges from A to B, from B to C and from
    // C to D, which are the positions 100 to 399.
    assert_eq!(stored, [1, 2, 3]);
    for (position, stores) in [(99, false), (100, true), (399, true), (400, false), (701, false)] {
        let list = ring.preference_list_at(Position(position));
        assert_eq!(list.contains_primary(D), stores, "position {position}");
    }
}

#[test]
fn figure_2_load_is_what_a_node_stores_of_three_ranges() {
    let load = figure_2().load();
    assert_eq!(load[&D], 300, "[A,B), [B,C) and [C,D)");
    // One large range starts at position 700, wraps around, and ends at A's token, 100. `around` is
    // its size. Each of A, B and C stores this range and two ranges of 100 positions.
    let around = u128::MAX - 599;
    assert_eq!((load[&A], load[&B], load[&C]), (around + 200, around + 200, around + 200));
    let everywhere = Ring::from_tokens(2, &[(Position(7), A), (Position(9), B)]).unwrap();
    assert_eq!(everywhere.load(), BTreeMap::from([(A, u128::MAX), (B, u128::MAX)]));
}

#[test]
fn a_position_on_a_token_belongs_to_the_next_node() {
    let ring = figure_2();
    assert_eq!(ring.preference_list_at(Position(199)).primaries()[0], B);
    assert_eq!(ring.preference_list_at(Position(200)).primaries()[0], C);
    assert_eq!(ring.preference_list_at(Position(700)).primaries()[0], A, "wraps around");
    assert_eq!(ring.preference_list_at(Position(u128::MAX)).primaries()[0], A, "wraps around");
}

#[test]
fn a_key_that_hashes_to_a_token_belongs_to_the_next_token() {
    // The key "node 0:0" has the same hash as the only token of node 0.
    let ring = Ring::new(&Layout::new(tokens(1), 1, members(2)).unwrap());
    assert_eq!(ring.preference_list(&Key::from("node 0:0")).primaries()[0], B);
    assert_eq!(ring.preference_list(&Key::from("node 1:0")).primaries()[0], A);
    let Position(token) = Position::of(b"node 0:0");
    assert_eq!(ring.preference_list_at(Position(token - 1)).primaries()[0], A);
}

#[test]
fn a_partition_is_placed_from_its_end() {
    // With two partitions, the first partition ends at 2^127. It belongs to the node with the first
    // token at or after that position.
    let strategy = Strategy::RandomTokensEqualPartitions { tokens: 1, partitions: 2 };
    let ring = Ring::new(&Layout::new(strategy, 1, members(2)).unwrap());
    let half = 1 << 127;
    let [a, b] = ["node 0:0", "node 1:0"].map(|text| Position::of(text.as_bytes()).0);
    let nearest = |end: u128| {
        if a.wrapping_sub(end) < b.wrapping_sub(end) { A } else { B }
    };
    assert_eq!(ring.preference_list_at(Position(half - 1)).primaries()[0], nearest(half));
    assert_eq!(ring.preference_list_at(Position(half)).primaries()[0], nearest(0));
}

#[test]
fn of_equal_tokens_the_smaller_id_owns_the_range() {
    let at = Position;
    for order in [[A, B], [B, A]] {
        let collision = order.map(|node| (at(5), node));
        let ring = Ring::from_tokens(2, &[&collision[..], &[(at(9), C)]].concat()).unwrap();
        let all = |position| ring.preference_list_at(at(position)).all().collect::<Vec<_>>();
        assert_eq!(all(3), [A, B, C]);
        assert_eq!(all(5), [C, A, B]);
        assert_eq!(ring.ownership(), BTreeMap::from([(A, u128::MAX - 3), (B, 0), (C, 4)]));
    }
    let all_equal = Ring::from_tokens(1, &[(at(5), B), (at(5), A)]).unwrap();
    assert_eq!(all_equal.ownership(), BTreeMap::from([(A, u128::MAX), (B, 0)]));
}

#[test]
fn one_member_owns_everything() {
    for strategy in [tokens(1), tokens(7), equal(1), equal(8)] {
        let ring = Ring::new(&Layout::new(strategy, 1, members(1)).unwrap());
        assert_eq!(ring.ownership(), BTreeMap::from([(A, u128::MAX)]), "{strategy:?}");
    }
}

#[test]
fn fallbacks_stand_in_for_the_primaries_that_are_down() {
    let ring = figure_2();
    let list = ring.preference_list_at(Position(150));
    let down = [B, NodeId(4), D];
    let is_up = |node| !down.contains(&node);
    assert_eq!(list.healthy(is_up), [C, NodeId(5), NodeId(6)]);
    assert_eq!(list.stand_ins(is_up), [(NodeId(5), B), (NodeId(6), D)]);
    assert_eq!(list.healthy(|node| node == C), [C]);
    assert_eq!(list.stand_ins(|node| node == C), []);
    assert_eq!(list.stand_ins(|_| true), []);
}

#[test]
fn joining_in_another_order_changes_strategy_3() {
    let mut reversed = members(3);
    reversed.reverse();
    let [one, other] =
        [members(3), reversed].map(|members| Layout::new(equal(16), 1, members).unwrap());
    assert_eq!(one.members(), other.members());
    assert_ne!(one.owners(), other.owners());
    assert_eq!(one, Layout::new(equal(16), 1, members(3)).unwrap());
}

#[test]
fn even_the_lightest_member_owns_a_partition() {
    let heavy_and_light = vec![member(0, u32::MAX, None), member(1, 1, None), member(2, 1, None)];
    let layout = Layout::new(equal(3), 1, heavy_and_light).unwrap();
    let mut owners = layout.owners().to_vec();
    owners.sort();
    assert_eq!(owners, [A, B, C]);
}

/// Returns the load balancing efficiency (paper §6.2) for uniformly distributed keys: the mean load
/// of the nodes divided by the highest load.
fn efficiency(layout: &Layout) -> f64 {
    let loads: Vec<f64> = Ring::new(layout).load().into_values().map(|load| load as f64).collect();
    let highest = loads.iter().copied().fold(0.0, f64::max);
    loads.iter().sum::<f64>() / loads.len() as f64 / highest
}

#[test]
fn strategy_3_balances_load_best_as_in_figure_8() {
    // The expected efficiencies come from Figure 8 of the paper, for 30 nodes and N=3. Each tuple
    // has the tokens per node, the value for strategy 1, and the value for strategy 3. The paper's
    // values are means, so a single ring may deviate.
    for (t, random, even) in [(8, 0.69, 0.90), (64, 0.87, 0.96)] {
        let [first, third] = [tokens(t), equal(30 * t)]
            .map(|strategy| efficiency(&Layout::new(strategy, 3, members(30)).unwrap()));
        println!("T = {t}: strategy 1 {first:.3}, strategy 3 {third:.3}");
        assert!((first - random).abs() < 0.08, "strategy 1, T = {t}: {first}");
        assert!((third - even).abs() < 0.05, "strategy 3, T = {t}: {third}");
    }
}

#[test]
fn a_layout_survives_encoding() {
    for strategy in [tokens(3), equal(16)] {
        let zoned = vec![member(7, 2, Some("x")), member(3, 1, None)];
        let layout = Layout::new(strategy, 2, zoned).unwrap();
        let bytes = postcard::to_allocvec(&layout).unwrap();
        assert_eq!(postcard::from_bytes::<Layout>(&bytes).unwrap(), layout);
    }
}

#[test]
fn a_decoded_layout_is_checked() {
    let decodes = |strategy: Strategy, n: u8, members: Vec<Member>, owners: Vec<NodeId>| {
        let bytes = postcard::to_allocvec(&(strategy, n, members, owners)).unwrap();
        postcard::from_bytes::<Layout>(&bytes).is_ok()
    };
    assert!(decodes(equal(2), 1, members(2), vec![A, B]));
    assert!(!decodes(equal(2), 3, members(2), vec![A, B]), "N beyond the members");
    assert!(!decodes(equal(2), 1, members(2), vec![A]), "a partition without an owner");
    assert!(!decodes(equal(2), 1, members(2), vec![A, B, A]), "an owner too many");
    assert!(!decodes(equal(2), 1, members(2), vec![A, C]), "an owner who is no member");
    assert!(decodes(tokens(2), 1, members(2), vec![]));
    assert!(!decodes(tokens(2), 1, members(2), vec![A]), "owners where tokens decide");
    assert!(!decodes(tokens(u32::MAX), 1, members(2), vec![]), "tokens beyond the limit");
}

#[test]
fn impossible_layouts_are_refused() {
    let refusal = |strategy, n, members| Layout::new(strategy, n, members).unwrap_err();
    let both = |members| Strategy::RandomTokensEqualPartitions { tokens: 1, partitions: members };
    assert_eq!(refusal(equal(8), 1, vec![]), LayoutError::NoMembers);
    assert_eq!(refusal(equal(8), 0, members(2)), LayoutError::ZeroReplicas);
    assert_eq!(refusal(tokens(0), 1, members(2)), LayoutError::ZeroTokens);
    assert_eq!(refusal(equal(0), 1, members(2)), LayoutError::ZeroPartitions);
    let too_few = LayoutError::TooFewPartitions { partitions: 2, members: 3 };
    assert_eq!(refusal(equal(2), 1, members(3)), too_few);
    assert_eq!(refusal(both(2), 1, members(3)), too_few);
    assert!(Layout::new(equal(3), 1, members(3)).is_ok());
    let too_many = LayoutError::TooFewMembers { n: 4, members: 3 };
    assert_eq!(refusal(equal(8), 4, members(3)), too_many);
    let twice = vec![member(1, 1, None), member(1, 2, None)];
    assert_eq!(refusal(equal(8), 1, twice), LayoutError::DuplicateId(B));
    let namesake = Member { id: NodeId(9), ..member(1, 1, None) };
    let name = namesake.name.clone();
    let twice = vec![member(1, 1, None), namesake];
    assert_eq!(refusal(equal(8), 1, twice), LayoutError::DuplicateName(name));
    let idle = vec![member(1, 0, None)];
    assert_eq!(refusal(tokens(8), 1, idle), LayoutError::ZeroWeight("node 1".into()));
}

#[test]
fn limits_hold_up_to_the_last_one() {
    let lay = |strategy, members| Layout::new(strategy, 1, members);
    let count = MAX_MEMBERS as u64;
    assert!(lay(equal(1024), members(count)).is_ok());
    let beyond = LayoutError::TooManyMembers(MAX_MEMBERS + 1);
    assert_eq!(lay(equal(1024), members(count + 1)).unwrap_err(), beyond);

    assert!(lay(equal(MAX_PARTITIONS), members(2)).is_ok());
    let beyond = LayoutError::TooManyPartitions(MAX_PARTITIONS + 1);
    assert_eq!(lay(equal(MAX_PARTITIONS + 1), members(2)).unwrap_err(), beyond);

    let half = MAX_TOKENS_PER_NODE / 2;
    assert!(lay(tokens(half), vec![member(0, 2, None)]).is_ok());
    let refusal = lay(tokens(half), vec![member(0, 3, None)]).unwrap_err();
    assert!(matches!(refusal, LayoutError::TooManyTokens { tokens: 6144, .. }), "{refusal}");
    let refusal = lay(tokens(u32::MAX), vec![member(0, u32::MAX, None)]).unwrap_err();
    assert!(matches!(refusal, LayoutError::TooManyTokens { .. }), "{refusal}");

    // 128 members with 4096 tokens each reach the ring's size limit of 2^26 entries exactly.
    assert!(lay(tokens(MAX_TOKENS_PER_NODE), members(128)).is_ok());
    let refusal = lay(tokens(MAX_TOKENS_PER_NODE), members(129)).unwrap_err();
    assert!(matches!(refusal, LayoutError::RingTooLarge { members: 129, .. }), "{refusal}");

    let called = |bytes: usize| Member { name: "x".repeat(bytes), ..member(0, 1, None) };
    assert!(lay(tokens(1), vec![called(MAX_NAME_BYTES)]).is_ok());
    for bytes in [0, MAX_NAME_BYTES + 1] {
        let refusal = lay(tokens(1), vec![called(bytes)]).unwrap_err();
        assert!(matches!(refusal, LayoutError::BadName(..)), "{refusal}");
    }
}

#[test]
fn joins_and_leaves_that_cannot_be_are_refused() {
    let layout = Layout::new(equal(3), 2, members(2)).unwrap();
    assert_eq!(layout.leave(D).unwrap_err(), LayoutError::UnknownMember(D));
    let too_few = LayoutError::TooFewMembers { n: 2, members: 1 };
    assert_eq!(layout.leave(A).unwrap_err(), too_few);
    assert_eq!(layout.join(member(1, 1, None)).unwrap_err(), LayoutError::DuplicateId(B));
    let full = layout.join(member(2, 1, None)).unwrap();
    let too_few = LayoutError::TooFewPartitions { partitions: 3, members: 4 };
    assert_eq!(full.join(member(3, 1, None)).unwrap_err(), too_few);
    let last = Layout::new(tokens(1), 1, members(1)).unwrap();
    assert_eq!(last.leave(A).unwrap_err(), LayoutError::NoMembers);
}

#[test]
fn explicit_tokens_are_checked_too() {
    let token = |node| (Position(u128::from(node)), NodeId(node));
    assert_eq!(Ring::from_tokens(1, &[]).unwrap_err(), LayoutError::NoMembers);
    assert_eq!(Ring::from_tokens(0, &[token(1)]).unwrap_err(), LayoutError::ZeroReplicas);
    let refusal = Ring::from_tokens(2, &[token(1), (Position(9), NodeId(1))]).unwrap_err();
    assert_eq!(refusal, LayoutError::TooFewMembers { n: 2, members: 1 });
    let count = MAX_MEMBERS as u64;
    let many: Vec<_> = (0..=count).map(token).collect();
    assert!(Ring::from_tokens(1, &many[..MAX_MEMBERS]).is_ok());
    let refusal = Ring::from_tokens(1, &many).unwrap_err();
    assert_eq!(refusal, LayoutError::TooManyMembers(MAX_MEMBERS + 1));
}

#[test]
fn a_table_of_owners_from_outside_may_leave_a_member_out_but_names_members_only() {
    let decoded = |owners: [NodeId; 4]| {
        let strategy = Strategy::EqualPartitions { partitions: 4 };
        let bytes = postcard::to_allocvec(&(strategy, 2u8, members(3), owners.to_vec())).unwrap();
        postcard::from_bytes::<Layout>(&bytes)
    };
    let ring = Ring::new(&decoded([C, A, C, A]).unwrap());
    let list = |range| ring.preference_list_of(RangeId(range)).unwrap().all().collect::<Vec<_>>();
    assert_eq!([list(0), list(3)], [[C, A, B], [A, C, B]], "who owns nothing comes last");
    assert!(!ring.ranges().any(|(_, list)| list.contains_primary(B)) && ring.contains(B));
    assert!(decoded([A, B, C, NodeId(9)]).is_err());
}
