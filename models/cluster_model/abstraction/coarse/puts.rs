//! In the coarse form, **one put is real.** Each other put makes its version with the protocol code, at any coordinator.
//! Its node then forgets it, and silent merges spread the version. It leaves no new hint (`premises/hints.rs`). Fewer copies of
//! the other puts make it only harder for the real put to survive, and to be read. A forwarded put stays
//! in flight, because a later step can overtake it.

use super::focus::Focus;
use crate::abstraction::caches::{Caches, cached};
use crate::abstraction::steps::Meet;
use crate::abstraction::{AbstractState, Abstraction};
use crate::packed::PackedAction;
use crate::packed::cache::key;
use crate::packed::parts::Packet;
use crate::state::{Action, Host, Process};
use dynamo_protocol::door::Timer;
use dynamo_protocol::store::{Durability, RecordKey, Store as _};
use dynamo_scenario::{Fault, Kind, Schedule};

impl Abstraction {
    /// Takes a client's action that is not part of a guessed get.
    pub(in crate::abstraction) fn step_of_a_put(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        action: PackedAction,
        meet: &mut Meet<'_>,
    ) {
        let (Action::Call { client, .. } | Action::GiveUp { client, .. }) =
            self.real.parts.actions[action.number]
        else {
            unreachable!("an ordinary scenario has no other action of a client")
        };
        if action.kind == Kind::Call && self.in_all(state, Fault::DiskLoss) > 0 {
            // A node with a new disk refuses the session.
            self.guess(caches, state, client, &mut |_, _, after| meet(None, true, after));
        }
        let guessed =
            self.present_put(state, client).filter(|it| state.focus.guessed_puts().has(*it));
        let Some(put) = guessed else { return self.run(caches, (state, false), action, meet) };

        if state.focus == Focus::NoPutYet && action.kind == Kind::Call {
            let chosen = AbstractState { focus: Focus::Put(put as u8), ..state.clone() };
            self.run(caches, (&chosen, false), action, meet);
        }
        self.lazily(caches, state, action, &mut |caches, _, called, is_moved| {
            let mut ended = Vec::new();
            match self.script(&called, client).waiting {
                Some(_) => self.guess(caches, &called, client, &mut |_, _, it| ended.push(it)),
                None => ended.push(called),
            }
            for after in ended {
                self.forward_guess(caches, after, client, &mut |_, is_spurious, after| {
                    meet(Some(action), is_moved || is_spurious, after)
                });
            }
        });
    }

    /// No timeout waits for a guessed put that `client` has just had forwarded, so its loss costs no fault.
    fn forward_guess(
        &self,
        caches: &mut Caches,
        mut state: AbstractState,
        client: usize,
        meet: &mut Meet<'_>,
    ) {
        let is_new = |it: &Packet| {
            !it.is_orphan && self.is_guessed_put(state.focus, self.facts(caches, *it).request)
        };
        if let Some(forward) = state.real.network.iter().copied().find(is_new) {
            self.take(&mut state.real, forward);
            if self.may_overtake(&state, client)
                || !self.reaches(&state, forward.from(), forward.to())
            {
                self.real.send_as_orphan(caches, &mut state.real, forward);
            } else {
                self.run(caches, (&state, false), forward.action(Kind::Deliver), meet);
            }
        }
        meet(None, false, self.tidied(caches, state));
    }

    /// Whether some step has waited for the last request of `client`. If none has, the request can as
    /// well be sent when it arrives.
    fn may_overtake(&self, state: &AbstractState, client: usize) -> bool {
        let model = self.model();
        model.plan().step(client, self.script(state, client).done.into()).is_some()
            || model.scenario().schedule == Schedule::Sequential
            || model.has_waits()
            || !model.down().is_none()
    }

    /// `new` without the hints that a guessed put has added to `old` in `action`. A hint that it has
    /// changed stays, because it may have held the real put.
    pub(in crate::abstraction) fn without_new_hints(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        action: PackedAction,
        (old, new): (u32, u32),
    ) -> u32 {
        // With W=1 the coordinator acknowledges the put at once, so its copy counts.
        if !self.begins_guessed_put(state, action) || self.model().scenario().cluster.w == 1 {
            return new;
        }
        let ask = |_: &mut Caches| {
            let (old, mut new) =
                (&self.real.parts.hosts[old].host, self.real.parts.hosts[new].host.clone());
            for name in Vec::from_iter(new.disk().records().map(|it| it.0.clone())) {
                if matches!(name, RecordKey::Hint { .. }) && old.disk().get(&name).is_none() {
                    restore_hint(&mut new, old, name);
                }
            }
            self.real.pack_host(action.node.into(), &new)
        };
        cached(caches, |answers| &mut answers.without_hints, key([old, new, 0, 0]), ask)
    }

    fn begins_guessed_put(&self, state: &AbstractState, action: PackedAction) -> bool {
        let guessed = state.focus.guessed_puts();
        match action.kind {
            _ if guessed.is_empty() => false,
            Kind::Deliver => self
                .is_guessed_put(state.focus, self.real.envelope(action.number).message.request()),
            Kind::Call => {
                matches!(self.real.parts.actions[action.number], Action::Call { client, .. }
                if self.present_put(state, client).is_some_and(|put| guessed.has(put)))
            }
            _ => false,
        }
    }
}

/// Gives `new` the hint `name` as `old` has it, with its timer.
pub(in crate::abstraction) fn restore_hint(new: &mut Host, old: &Host, name: RecordKey) {
    let (Process::Up(node), &RecordKey::Hint { home, .. }) = (&mut new.process, &name) else {
        return;
    };
    match old.disk().get(&name) {
        Some(hint) => node.store_mut().put(name, hint, Durability::Durable),
        None => node.store_mut().remove(&name, Durability::Durable),
    }
    new.timers.remove(&Timer::Handoff(home));
    new.timers.extend(old.timers.get(&Timer::Handoff(home)));
}
