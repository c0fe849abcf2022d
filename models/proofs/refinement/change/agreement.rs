//! Checks that `agreement.ivy` allows the way in which one step of a real node changes the node's
//! membership.
//!
//! One instance of that model describes the agreement on the successor of one layout version. A
//! *plan* is a proposed next layout, and is identified by its hash. A withdrawal (an abort) is the
//! plan with the hash of the current layout. A membership with a later version counts as the stage
//! `ended` of this instance, and any change in it belongs to a new instance. After a disk loss, the
//! check starts from the membership on the new disk, like the model after its action `lose_disk`.

use super::line::ME;
use super::{says_done, start_alike};
use crate::ivy::Element;
use crate::refinement::CoreStep;
use crate::refinement::state::{Domain, Fact, Followed, Meaning, State, Tables, Tried};
use crate::refinement::universe::Sort;
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::inspect::Layouts;
use dynamo_protocol::membership::{Command, LayoutHash, Membership};
use dynamo_protocol::message::{AnyLayout, Message};
use std::collections::BTreeSet;
use std::sync::LazyLock;

pub(in crate::refinement) static AGREEMENT: LazyLock<Tables<Version>> =
    LazyLock::new(|| Tables::new(&crate::AGREEMENT, "opened forgot"));

const STAGES: [&str; 5] = ["idle", "proposed", "moving", "reading", "ended"];
const IDLE: Element = 0;
const PROPOSED: Element = 1;
const ENDED: Element = 4;
const WITHDRAWAL: Element = 0;

/// The nodes and the proposed next layouts (plans) that take part in the agreement on the successor
/// of one layout version. The proved model allows any majority of the nodes to decide. The code
/// always waits for the same one: `awaited`, the nodes that are not declared down.
pub(in crate::refinement) struct Version {
    nodes: Sort<NodeId>,
    members: BTreeSet<NodeId>,
    awaited: BTreeSet<NodeId>,
    plans: Sort<LayoutHash>,
}

pub(in crate::refinement) fn follow(step: &CoreStep<'_>, path: &[Layouts]) -> Followed {
    for (_, message) in step.sent() {
        let digest = match message {
            Message::AnyLayout(AnyLayout::Gossip { digest, .. }) => *digest,
            Message::AnyLayout(AnyLayout::News(membership)) => membership.digest(),
            _ => continue,
        };
        if path.iter().all(|it| it.membership.digest() != digest) {
            return Err("the node gossips a membership that it does not have".into());
        }
    }
    for (before, after) in path.iter().zip(&path[1..]) {
        let heard = step.received().filter(|it| says_done(it.1, &before.membership));
        let mut said = before.finished.clone();
        said.extend(heard.map(|it| it.0));
        if before.membership != after.membership {
            change(step, before, after, &std::mem::take(&mut said))?;
        }
        if let Some(node) = after.finished.difference(&said).next() {
            return Err(format!("{node} counts as done with a stage that it has not confirmed"));
        }
    }
    Ok(())
}

/// Takes the model's actions that lead the node from the membership `before` to the membership
/// `after`. `said` contains the nodes that have reported that they finished the stage of `before`.
fn change(
    step: &CoreStep<'_>,
    before: &Layouts,
    after: &Layouts,
    said: &BTreeSet<NodeId>,
) -> Followed {
    let (old, new) = (&*before.membership, &*after.membership);
    let theirs = step.news().filter(|it| start_alike(it, new));
    let mut state = instance(step, before);
    let [plan, stage] = match new.version() {
        _ if start_alike(old, new) => state.universe.position(old),
        version if version > old.version() => state.universe.position(old),
        version if version == old.version() => state.universe.outcome(old),
        _ => return Err("the node returns to an earlier version".into()),
    };
    state.learn(Fact::new("plan_of", &[ME]).is(plan));
    state.learn(Fact::new("stage_of", &[ME]).is(stage));
    state.learn(Fact::new("contested", &[ME]).is(old.is_contested()));
    for node in said {
        let arguments = [state.universe.nodes.of(*node), plan, stage];
        state.learn(Fact::new("said", &arguments));
        state.learn(Fact::new("said_freely", &arguments).is(!old.is_contested()));
    }
    if !start_alike(old, new) {
        if theirs.is_none() && new.version() - old.version() != 1 {
            return Err("the node enters a version that no peer has announced".into());
        }
        let outcome = state.universe.outcome(new);
        reach(step, &mut state, outcome, theirs.is_some()).map_err(|why| state.explain(why))?;
        state = instance(step, after);
    }
    if new.is_contested() {
        state.take("contest", &[ME]).map_err(|why| state.explain(why))?;
    }
    let position = state.universe.position(new);
    let is_heard = theirs.is_some_and(|it| state.universe.position(it) == position);
    reach(step, &mut state, position, is_heard)
        .and_then(|()| state.expect(&Fact::new("contested", &[ME]).is(new.is_contested())))
        .map_err(|why| state.explain(why))
}

fn instance(step: &CoreStep<'_>, Layouts { membership, down, .. }: &Layouts) -> State<Version> {
    let (me, all) = (step.node.id(), || membership.members().map(|member| member.id));
    let version = Version {
        nodes: Sort([me].into_iter().chain(all().filter(|it| *it != me)).collect()),
        members: all().filter(|it| membership.current().has(*it)).collect(),
        awaited: all().filter(|it| !down.contains(it)).collect(),
        plans: Sort(vec![LayoutHash::of_layout(membership.current())]),
    };
    State::new(&AGREEMENT, version)
}

/// Takes the model's actions that bring the node to `plan` and `stage`, and fails if the model does
/// not allow them. `is_heard` is true if a peer has announced this plan and stage in the step.
fn reach(
    step: &CoreStep<'_>,
    state: &mut State<Version>,
    [plan, stage]: [Element; 2],
    is_heard: bool,
) -> Tried {
    let claims = [Fact::new("plan_of", &[ME]).is(plan), Fact::new("stage_of", &[ME]).is(stage)];
    let is_order = matches!(step.input, Input::Operator(Command::Commit(_) | Command::Abort));
    if claims.iter().all(|claim| state.has(claim)) {
        return Ok(());
    } else if is_heard {
        state.learn(Fact::new("news", &[plan, stage]));
        state.take("give_way", &[ME, plan, stage])?;
    } else if is_order && stage == PROPOSED {
        state.take("propose", &[ME, plan])?;
    } else {
        let Version { members, awaited, .. } = &state.universe;
        if 2 * members.intersection(awaited).count() <= members.len() {
            return Err("a stage ends without a majority of the members".to_owned().into());
        }
        state.take("gossip", &[ME])?;
        state.take("advance", &[ME, stage, 0])?;
    }
    claims.iter().try_for_each(|claim| state.expect(claim))
}

impl Version {
    /// Returns the model's plan and stage for a `membership` that has this instance's version.
    fn position(&mut self, membership: &Membership) -> [Element; 2] {
        let Some(change) = membership.change() else { return [WITHDRAWAL, IDLE] };
        let plan = if membership.is_withdrawal() {
            WITHDRAWAL
        } else {
            self.plans.of(LayoutHash::of_layout(&change.layout))
        };
        [plan, PROPOSED + change.stage as Element]
    }

    /// Returns the model's plan and stage for a `membership` that has a later version. Its current
    /// layout is the plan that won, and the stage is `ended`.
    fn outcome(&mut self, membership: &Membership) -> [Element; 2] {
        [self.plans.of(LayoutHash::of_layout(membership.current())), ENDED]
    }
}

impl Domain for Version {
    fn size_of(sort: &str) -> fn(&Version) -> Element {
        match sort {
            "node" => |it| it.nodes.size(),
            "plan" => |it| it.plans.size(),
            "stage" => |_| STAGES.len() as Element,
            _ => |_| 1,
        }
    }

    fn meaning_of(symbol: &str) -> Option<Meaning<Version>> {
        Some(match symbol {
            "member" => |it, [node, ..]| it.members.contains(it.nodes.get(node)).into(),
            "awaits" => |it, [_, node, ..]| it.awaited.contains(it.nodes.get(node)).into(),
            "above" => |it, [a, b, ..]| (it.plans.get(a) > it.plans.get(b)).into(),
            "after_stage" => |_, [a, b, ..]| (a > b).into(),
            "withdrawal" => |_, _| WITHDRAWAL,
            "idle" => |_, _| IDLE,
            "proposed" => |_, _| PROPOSED,
            "moving" => |_, _| PROPOSED + 1,
            "reading" => |_, _| PROPOSED + 2,
            "ended" => |_, _| ENDED,
            _ => return None,
        })
    }

    fn show(&self, sort: &str, element: Element) -> String {
        match sort {
            "node" => self.nodes.get(element).to_string(),
            "plan" => self.plans.get(element).to_string(),
            "stage" => STAGES[element as usize].into(),
            _ => format!(
                "{{{}}}",
                Vec::from_iter(self.awaited.iter().map(NodeId::to_string)).join(" ")
            ),
        }
    }
}
