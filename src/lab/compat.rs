//! Deprecated methods of `Processes`, kept so that code for earlier releases still compiles.

use crate::processes::{Processes, examine};
use anyhow::Result;
use dynamo_node::config::NodeConfig;
use dynamo_node::wire::status::{Digests, Status};
use std::time::Duration;

#[doc(hidden)]
impl Processes {
    #[deprecated(note = "use `addresses().len()`")]
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    #[deprecated(note = "use `addresses().is_empty()`")]
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    #[deprecated(note = "use `address`, or read the node's file")]
    pub fn config(&self, node: usize) -> &NodeConfig {
        &self.nodes[node].config
    }

    #[deprecated(note = "use `processes::examine`")]
    pub fn examine(
        &self,
        node: usize,
        digests: Digests,
        timeout: Duration,
    ) -> Result<Option<Status>> {
        examine(self.address(node), digests, timeout)
    }
}
