//! Named conditions on the state of the nodes, which a line of `[outcomes]` can ask for.

use dynamo_protocol::named;
use dynamo_protocol::node::Node;

named! {
    /// A condition on the memory and the stores of the nodes that are up.
    #[non_exhaustive]
    pub enum NodeCondition: "condition" {
        /// Two nodes have different layouts with one version.
        Split = "split",
    }
}

impl NodeCondition {
    /// Whether these nodes meet the condition.
    pub fn is_met(self, nodes: &[&Node]) -> bool {
        match self {
            NodeCondition::Split => {
                let layouts = || nodes.iter().filter_map(|node| node.membership());
                layouts().any(|one| layouts().any(|other| one.is_rival_of(other)))
            }
        }
    }
}
