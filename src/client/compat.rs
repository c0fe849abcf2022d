//! Deprecated names from earlier releases.

use crate::wire::caller::Caller;
use dynamo_protocol::ids::NodeId;
use std::io::Result;
use std::net::SocketAddr;
use std::time::Duration;

#[doc(hidden)]
impl Caller {
    #[deprecated(note = "use `Caller::ping`")]
    pub fn ask_time(
        &mut self,
        node: SocketAddr,
        timeout: Duration,
    ) -> Result<Option<(NodeId, u64)>> {
        self.ping(node, timeout)
    }
}
