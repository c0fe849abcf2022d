//! The inputs that the nodes get in a step. A replay gives the same ones to nodes outside the
//! model.

use super::driver::Driver;
use super::{Action, ClusterModel, Event, State};
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::NodeId;

impl ClusterModel {
    /// The inputs that nodes handle in the step from `before` by `action`, in order. Empty if the
    /// action does something else: a crash, a flush, a partition, the loss of a message.
    #[doc(hidden)]
    pub fn inputs(&self, before: &State, action: &Action) -> Vec<(NodeId, Input)> {
        let events = match action {
            Action::Recover(node) => {
                let start = Event::Start(*node, self.next_start(before, *node));
                std::iter::once(start).chain(self.verify(before)).map(|it| (*node, it)).collect()
            }
            _ => Vec::from_iter(self.event_of(&mut before.clone(), action)),
        };
        let inputs = |(node, event): (NodeId, Event)| {
            event.inputs().into_iter().map(move |input| (node, input))
        };
        events.into_iter().flat_map(inputs).collect()
    }

    /// Calls [`ClusterModel::tell`] with the cached driver, and ignores the effects.
    pub(super) fn event_of(&self, after: &mut State, action: &Action) -> Option<(NodeId, Event)> {
        self.tell(after, action, &mut Driver::cached(&mut |_, _| {}))
    }
}
