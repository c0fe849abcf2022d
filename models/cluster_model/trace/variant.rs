//! The lines of a trace that show a user's variant: its state, its timers, its records and its
//! panics.

use super::Event;
use crate::rules::ClusterModel;
use crate::rules::driver::Driver;
use crate::state::{Action, Host, Numbering, State};
use dynamo_protocol::door::{Effect, Effects, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::store::{RecordKey, Store as _};
use std::sync::Arc;

/// Returns the events of the variant in the step `action`, which leads from `before` to `after`.
/// `did` holds the node that took the step, and that node's effects.
pub(super) fn events(
    model: &ClusterModel,
    (before, action, after): (&State, &Action, &State),
    did: Option<&(NodeId, Effects)>,
) -> Vec<Event> {
    let Some((node, effects)) = did.filter(|_| model.variant().changes_the_protocol()) else {
        return Vec::new();
    };
    let (old, new, numbering) = (before.host(*node), after.host(*node), &model.numbering());
    let mut lines = Vec::new();
    let state = |host: &Host| host.up()?.describe_variant(numbering);
    if let Some(now) = state(new)
        && state(old).is_some_and(|earlier| earlier != now)
    {
        lines.push(format!("now has the state {now}"));
    }
    for (name, record) in new.disk().records() {
        if let RecordKey::Custom(key) = name
            && old.disk().get(name).as_ref() != Some(record)
        {
            lines.push(format!("saves the record {key}"));
        }
    }
    for (name, _) in old.disk().records() {
        if let RecordKey::Custom(key) = name
            && new.disk().get(name).is_none()
        {
            lines.push(format!("removes the record {key}"));
        }
    }
    for effect in &effects.0 {
        let (verb, timer) = match *effect {
            Effect::SetTimer { timer, .. } => ("sets", timer_text(new, timer, numbering)),
            Effect::CancelTimer(timer) => ("cancels", timer_text(old, timer, numbering)),
            _ => continue,
        };
        lines.extend(timer.map(|timer| format!("{verb} {timer}")));
    }
    lines.extend(model.panic_in(before, action).map(|panic| format!("panics {panic}")));
    let shown = numbering.node(*node);
    lines.into_iter().map(|line| Event::Other(format!("{shown} {line}"))).collect()
}

/// Describes `timer` with its fields, if it is a timer that the variant of `host` has set.
pub(super) fn timer_text(host: &Host, timer: Timer, numbering: &Numbering) -> Option<String> {
    let Timer::Custom(alarm) = timer else { return None };
    host.up()?.describe_timer(alarm, numbering)
}

impl ClusterModel {
    /// Returns the source location and the message of the variant's panic in `action`, if any.
    pub fn panic_in(&self, before: &State, action: &Action) -> Option<Arc<str>> {
        let watch = &mut |_, _: &_| {};
        let mut driver = Driver::cached(watch);
        self.apply(before, action, &mut before.clone(), &mut driver);
        driver.panic
    }
}
