//! Converts steps and events to the node and client numbers that the user sees (see
//! `state/numbering.rs`). Use the results only for printing: their ids no longer match the model's
//! states.

use super::variant::timer_text;
use super::{Event, Step, Trace};
use crate::state::Action;
use crate::state::action::FAULT;
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::Request;

impl Trace {
    pub(super) fn shown_node(&self, node: NodeId) -> NodeId {
        self.model.numbering().node(node)
    }

    /// Returns the request that `client` sends in `step`, with the user's numbers.
    pub(super) fn shown_request(&self, step: &Step, client: usize) -> Option<Request> {
        let before = self.before(self.place_of(step)?);
        let request = self.model.request(before, client);
        Some(self.model.numbering().map(&request))
    }

    /// Returns a copy of `step` whose action, text and events have the user's numbers. The state
    /// `after` is not converted.
    pub fn shown_step(&self, step: &Step) -> Step {
        let numbering = self.model.numbering();
        let mut action = numbering.action(&step.action);
        if let Action::Call { client, what, .. }
        | Action::LoseAnswer { client, what, .. }
        | Action::LatePut { client, what, .. } = &mut action
            && let Some(request) = self.shown_request(step, *client)
        {
            *what = request.to_string();
        }
        let is_marked = self.place_of(step).map_or(action.is_fault(), |at| self.spends_a_fault(at));
        let mark = if is_marked { FAULT } else { "" };
        let mut text = format!("{mark}{}", action.unmarked(&|nodes| numbering.names(nodes)));
        if let Some((name, with_fields)) = self.timer_of_variant(step) {
            text = text.replace(&name, &with_fields);
        }
        let events = step.events.iter().map(|event| self.shown_event(event)).collect();
        Step { action, text, events, ..step.clone() }
    }

    /// If `step` fires a timer of a variant, returns that timer's stable name, and its text with
    /// fields.
    pub(super) fn timer_of_variant(&self, step: &Step) -> Option<(String, String)> {
        let Action::Fire { node, timer: timer @ Timer::Custom(_), .. } = step.action else {
            return None;
        };
        let host = self.before(self.place_of(step)?).host(node);
        Some((timer.to_string(), timer_text(host, timer, &self.model.numbering())?))
    }

    pub(super) fn shown_event(&self, event: &Event) -> Event {
        let (numbering, mut event) = (self.model.numbering(), event.clone());
        let nodes = match &mut event {
            Event::Holds { node, object, .. } => {
                *object = numbering.map(object);
                vec![node]
            }
            Event::Keeps { node, home, object, .. } => {
                *object = numbering.map(object);
                vec![node, home]
            }
            Event::Sends { from, to, message } => {
                *message = numbering.message(message);
                vec![from, to]
            }
            Event::Answers { node, answer, .. } => {
                *answer = numbering.map(answer);
                vec![node]
            }
            Event::Removes { node, .. } => vec![node],
            Event::Suspects { node, peer } => vec![node, peer],
            // These events are strings that were already formatted with the user's numbers.
            Event::Coordinates(_) | Event::Other(_) => Vec::new(),
        };
        for node in nodes {
            *node = numbering.node(*node);
        }
        event
    }
}
