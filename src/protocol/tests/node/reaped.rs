//! Tests that a cluster which has ever removed tombstones refuses outdated copies, because they
//! could bring deleted values back.

use super::town::*;
use dynamo_fixtures::*;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::Membership;
use dynamo_protocol::message::SameLayout;
use dynamo_protocol::node::Node;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::Incarnation;
use std::sync::Arc;

fn town(n: u8, members: u64, reap: bool) -> Town {
    Town::founded_on(layout(n, members), (1, 2), members, Settings { reap, ..PLAIN })
}

fn turn_reaping_off(town: &mut Town) {
    let settings = Settings { reap: false, ..*town.config.settings() };
    town.config =
        Arc::new(Config::founded_on(settings, town.founding().current().clone()).unwrap());
    for id in 0..town.hosts.len() as u64 {
        town.restart(id);
        town.restart(id);
    }
}

/// Returns the membership at the last stage (`Reading`) of a layout change that removes `leavers`.
fn reading_without(town: &Town, leavers: &[u64]) -> Membership {
    let founding = town.founding();
    let next = leavers
        .iter()
        .fold(founding.current().clone(), |layout, id| layout.leave(NodeId(*id)).unwrap());
    founding.propose(next).advance().advance()
}

#[test]
fn a_former_members_hints_stay_out_after_reaping_is_turned_off() {
    for has_reaped in [false, true] {
        let mut town = town(2, 3, has_reaped);
        town.hear_here(2, 0, replicate_as(1, object(0, "old"), Some(0)));
        let ended = reading_without(&town, &[2]).advance();
        (0..3).for_each(|id| drop(town.tell(id, (id + 1) % 3, &ended)));
        town.fire(2, Timer::Settle);
        turn_reaping_off(&mut town);
        assert_eq!(sent(&town.fire(2, Timer::Handoff(NodeId(0)))).is_empty(), has_reaped);
        town.network.clear();
        // After losing its disk, n1 can learn only from n0 that tombstones were removed.
        town.lose_disk(1);
        town.gossip(1, 0);
        for id in [0, 1] {
            town.hear_here(
                id,
                2,
                SameLayout::Handoff { key: KEY.into(), object: object(0, "old") }.into(),
            );
            assert_eq!(town.hosts[id as usize].copy().is_none(), has_reaped);
        }
    }
}

#[test]
fn a_new_disk_takes_no_copies_until_half_of_the_members_confirm_its_layout() {
    for is_turned_off in [false, true] {
        let mut town = town(4, 4, true);
        if is_turned_off {
            turn_reaping_off(&mut town);
        }
        town.lose_disk(0);
        for (member, is_enough) in [(3, false), (3, false), (2, true)] {
            town.gossip(member, 0);
            town.hear_here(0, member, repair(object(1, "v")));
            let node = town.node(0);
            assert_eq!([!node.is_unconfirmed(), town.hosts[0].copy().is_some()], [is_enough; 2]);
            let recalled = Node::recall(town.config.clone(), node.store().clone(), &node.memory());
            assert_eq!(recalled.unwrap().memory(), node.memory());
        }
    }
}

#[test]
fn leavers_that_missed_the_end_of_their_change_confirm_nothing() {
    let mut town = town(2, 4, true);
    let reading = reading_without(&town, &[2, 3]);
    town.lose_disk(0);
    town.tell(2, 1, &reading);
    town.tell(3, 1, &reading);
    town.tell(0, 2, &reading);
    town.network.clear();
    [2, 3].into_iter().for_each(|leaver| town.gossip(leaver, 0));
    assert!(town.node(0).is_unconfirmed());
}

#[test]
fn one_member_confirms_two_new_disks_once_all_have_been_heard() {
    let mut town = town(3, 3, true);
    (0..2).for_each(|id| town.lose_disk(id));
    town.gossip(1, 0);
    assert!(town.node(0).is_unconfirmed());
    town.gossip(2, 0);
    assert!(!town.node(0).is_unconfirmed());
}

#[test]
fn a_node_that_still_has_the_setting_tells_a_new_disk() {
    let (mut town, mut earlier) = (town(4, 4, false), town(4, 4, true));
    std::mem::swap(&mut town.hosts[3], &mut earlier.hosts[3]);
    town.lose_disk(0);
    town.take(
        0,
        Input::Verify { life: Incarnation(1000 + town.hosts[0].ambient.epoch.0), latest: BEFORE },
    );
    town.network.clear();
    town.gossip(3, 0);
    assert!(town.node(0).is_unconfirmed());
    [3, 2].into_iter().for_each(|member| town.gossip(member, 0));
    assert!(!town.node(0).is_unconfirmed());
}

#[test]
fn a_new_disk_does_not_wait_for_a_member_that_is_declared_down() {
    let mut town = town(2, 3, true);
    let proposed = town.founding().propose(layout(2, 3).leave(NodeId(2)).unwrap());
    town.lose_disk(1);
    town.hosts.pop();
    for (known, waits) in [(proposed.clone(), true), (proposed.declare_down(NodeId(2)), false)] {
        town.tell(0, 1, &known);
        town.gossip(0, 1);
        assert_eq!(town.node(1).is_unconfirmed(), waits);
    }
}
