//! The inputs that the nodes get in a step. A replay gives the same ones to nodes outside the model.

use super::client::Answers;
use super::{Action, ClusterModel, State, operators};
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::NodeId;

impl ClusterModel {
    /// The inputs that nodes handle in the step from `before` by `action`, in order. Empty if the action does
    /// something else: a crash, a flush, a partition, the loss of a message.
    pub fn inputs(&self, before: &State, action: &Action) -> Vec<(NodeId, Input)> {
        match action {
            Action::Recover(node) => {
                let verify = self.verify(before).and_then(|event| event.input());
                let start = Input::Start(self.next_start(before, *node));
                std::iter::once(start).chain(verify).map(|input| (*node, input)).collect()
            }
            Action::Order { operator, node, .. } => {
                let order =
                    &self.operators()[*operator][usize::from(before.run.ordered[*operator])];
                let Some(mut contact) = before.up(*node).cloned() else { return Vec::new() };
                let mut commands = Vec::new();
                let watch =
                    &mut |command: &_, _| commands.push(Input::Operator(Clone::clone(command)));
                let _ = operators::obey(&mut contact, order, &self.scenario().placement, watch);
                commands.into_iter().map(|command| (*node, command)).collect()
            }
            _ => {
                let mut after = before.clone();
                let told = self.tell(&mut after, action, &mut Answers::new(), &mut |_, _| {});
                told.into_iter().filter_map(|(node, event)| Some((node, event.input()?))).collect()
            }
        }
    }
}
