//! Consistency levels of a client's requests.

use super::{Client, Level, Quorum};

/// The consistency levels of a client's gets and puts.
#[derive(Debug, Default)]
pub(super) struct Levels {
    read: Level,
    write: Level,
}

impl Client {
    /// Sets the consistency level of the following gets. `Level::default()` is the cluster's R.
    ///
    /// A local level (`local-quorum`) counts replicas in the zone of the node that the client
    /// contacts. So give the client only nodes of its own zone. Even a partition-aware client sends
    /// requests with a local level only to the nodes that it was given.
    ///
    /// ```no_run
    /// # use dynamo_client::{Client, Count};
    /// # let mut client = Client::connect(&["127.0.0.1:7400".parse()?])?;
    /// client.set_read_level(Count::All);
    /// client.get(&"cart".into())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn set_read_level(&mut self, level: impl Into<Level>) {
        self.levels.read = level.into();
    }

    /// Sets the consistency level of the following puts and deletes, as [`Client::set_read_level`]
    /// does for gets.
    pub fn set_write_level(&mut self, level: impl Into<Level>) {
        self.levels.write = level.into();
    }

    /// Returns the quorum to request in the next put (if `is_put`) or get, including the
    /// consistency level that the caller has set.
    pub(super) fn quorum(&self, is_put: bool) -> Option<Quorum> {
        Quorum::of_request(self.quorum, if is_put { self.levels.write } else { self.levels.read })
    }

    pub(super) fn level(&self, is_put: bool) -> Option<Level> {
        self.quorum(is_put)?.level()
    }
}
