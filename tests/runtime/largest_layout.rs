//! Tests that the largest possible layout (the members and their ranges) fits into one network
//! message.

use dynamo_protocol::ids::NodeId;
use dynamo_protocol::limits;
use dynamo_protocol::membership::{Membership, Step, View};
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::ring::{
    Layout, MAX_MEMBERS, MAX_NAME_BYTES, MAX_PARTITIONS, Member, RangeId, Strategy,
};
use dynamo_transport::codec::{self, Frame, HEADER_BYTES, MAX_PEER_FRAME_BYTES};
use dynamo_transport::status::{Members, Status};
use std::sync::Arc;

/// A small number of partitions. Building a layout with the maximum numbers of partitions and
/// members would take half a minute. So the test measures the message size with `FEW` and with
/// `2 * FEW` partitions, and extrapolates to the maximum.
const FEW: u32 = MAX_MEMBERS as u32;

/// A layout (the members and their ranges) is always sent in one frame, so the largest message must
/// fit. That message describes a change between two layouts with the most members, the most
/// partitions and the longest names. It also carries a hash for every range.
#[test]
fn the_largest_layouts_fit_a_frame() {
    let ids = || (0..MAX_MEMBERS as u64).map(|i| NodeId(!i));
    let long = |i: u64| format!("{i:0MAX_NAME_BYTES$}");
    let member = |NodeId(i)| Member {
        id: NodeId(i),
        name: long(i),
        weight: u32::MAX,
        zone: Some(long(i)),
        address: long(i),
    };
    let membership = |partitions| {
        let strategy = Strategy::EqualPartitions { partitions };
        let layout = Layout::new(strategy, 3, ids().map(member).collect()).unwrap();
        Arc::new(Membership::founding(layout.clone(), &()).propose(layout))
    };
    let bytes = |frame: &Frame| -> usize {
        codec::encode(frame, 1).unwrap().iter().map(|datagram| datagram.len() - HEADER_BYTES).sum()
    };
    let (from, view) = (NodeId(u64::MAX), View::default());
    let news = |membership: &Arc<Membership>| {
        let message = Message::AnyLayout(AnyLayout::News(membership.clone()));
        bytes(&Frame::Peer { from, view, message })
    };
    let [small, large] = [FEW, 2 * FEW].map(membership);
    let each = (news(&large) - news(&small)).div_ceil(FEW as usize);
    let left_out = each * (MAX_PARTITIONS - 2 * FEW) as usize;
    let whole = news(&large) + left_out;
    assert!((2 << 20..3 << 20).contains(&whole), "{whole}, {each} for each partition");
    let me = member(from);
    let members = Members {
        staged: vec![Step::Join(me.clone()); limits::MAX_STAGED],
        me,
        membership: large,
        awaited: ids().collect(),
        has_done: false,
        is_settling: true,
        merged: Some(ids().collect()),
        hints: ids().map(|id| (id, u64::MAX)).collect(),
    };
    let ranges = (0..MAX_PARTITIONS).map(|range| (RangeId(range), Hash([255; 16]))).collect();
    let members = Some(Box::new(members));
    let status = Box::new(Status { members, ranges, ..Status::default() });
    let status = bytes(&Frame::Examined { nonce: u64::MAX, status }) + left_out;
    assert!(status < MAX_PEER_FRAME_BYTES * 3 / 4, "{status}");
}
