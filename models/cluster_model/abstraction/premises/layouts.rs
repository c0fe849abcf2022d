//! Checks that the search has reached each layout that one sample run of the real model reaches.
//!
//! This guards against a vacuous result. If a bug in `change/` kept the layout change from
//! happening, every property would hold, and no other check in `premises/` would notice.

use crate::abstraction::Abstraction;
use crate::abstraction::met::Met;
use crate::packed::premise::{Checked, ensure};
use crate::state::Action;
use dynamo_protocol::door::Timer;
use dynamo_scenario::Kind;
use std::collections::BTreeSet;

/// The maximum number of steps in the sample run of the real model. The join of a sixth node needs
/// about 200 steps.
const STEPS: usize = 400;

impl Abstraction {
    pub(super) fn reaches_real_layouts(&self, met: &Met) -> Checked {
        let mut reached = BTreeSet::new();
        for &(node, host) in met.pools.values().flat_map(|pool| &pool.hosts) {
            reached.extend(self.real.parts.hosts[host].host.up().map(|up| (node, up.view())));
        }
        let mut state = self.model().initial();
        for turn in 0..STEPS {
            let mut actions = self.model().actions(&state);
            actions.retain(advances_a_change);
            // Deliver a message if one is in flight. Otherwise choose among the other actions
            // round-robin.
            let delivery = actions.iter().find(|action| Kind::of(action) == Kind::Deliver);
            let Some(action) = delivery.or(actions.get(turn % actions.len().max(1))) else { break };
            state = self.model().step(&state, action);
            for (node, host) in (0..).zip(&state.nodes) {
                ensure(host.up().is_none_or(|up| reached.contains(&(node, up.view()))), || {
                    format!(
                        "the abstraction misses a layout of n{node}, which is a bug of the checker"
                    )
                })?;
            }
        }
        Ok(())
    }
}

fn advances_a_change(action: &Action) -> bool {
    match action {
        Action::Fire { timer, .. } => {
            matches!(timer, Timer::Gossip(_) | Timer::Exchange(_) | Timer::Settle)
        }
        _ => matches!(Kind::of(action), Kind::Deliver | Kind::Order),
    }
}
