//! Deprecated names from earlier releases. The modules that used to define them re-export them.
#![allow(deprecated)]

use crate::config::{MemberConfig, NodeConfig};
use crate::disk::Disk;
use crate::local::{LocalCluster, START_TIMEOUT};
use crate::wire::{last_session_of, now_ms};
use dynamo_protocol::ids::{ClientId, NodeId};
use dynamo_protocol::store::{RecordKey, Store};
use dynamo_protocol::versions::Incarnation;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

pub mod promise {
    #[deprecated(note = "it does nothing: the other nodes detect a copied data folder")]
    pub fn adopt(_folder: &std::path::Path) -> std::io::Result<()> {
        Ok(())
    }
}

#[deprecated(note = "use `anyhow::Error`")]
pub type StepError = anyhow::Error;

#[deprecated(note = "pass `incarnation` and `latest` to `start`")]
#[derive(Clone, Copy, Debug)]
pub struct Life {
    pub incarnation: Incarnation,
    pub latest: ClientId,
}

impl Life {
    pub fn drawn() -> Life {
        Life { incarnation: Incarnation(rand::random()), latest: last_session_of(now_ms()) }
    }
}

#[doc(hidden)]
impl MemberConfig {
    #[deprecated(note = "use `NodeId(member.id)`")]
    pub fn node_id(&self) -> NodeId {
        NodeId(self.id)
    }
}

#[doc(hidden)]
impl NodeConfig {
    #[deprecated(note = "use the field `flush_ms`")]
    pub fn flush_every(&self) -> Duration {
        Duration::from_millis(self.flush_ms)
    }
}

#[doc(hidden)]
impl Disk {
    #[deprecated(note = "`Server::open` detects a store that was rolled back")]
    pub fn is_older(&self) -> bool {
        self.is_older
    }

    #[deprecated(note = "use `Store::names_after`")]
    pub fn names_after(&self, name: &RecordKey, most: usize) -> Vec<RecordKey> {
        Store::names_after(self, name, most)
    }
}

#[doc(hidden)]
impl LocalCluster {
    #[deprecated(note = "use `Plan::addresses`")]
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    #[deprecated(note = "use the field `running`")]
    pub fn running(&self) -> usize {
        self.running
    }

    #[deprecated(note = "use `Instant::now() + START_TIMEOUT`")]
    pub fn start_deadline() -> Instant {
        Instant::now() + START_TIMEOUT
    }
}
