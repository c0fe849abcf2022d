//! Scans of objects and hints that read only the values which they need.

use super::Base;
use crate::store::{Record, RecordKey};
use crate::versions::Object;
use core::ops::Bound::{Excluded, Included};

/// A record that exists, but may not have been read.
pub(crate) struct Entry {
    pub(crate) name: RecordKey,
    record: Option<Record>,
}

impl Entry {
    pub(crate) fn is_read(&self) -> bool {
        self.record.is_some()
    }

    pub(crate) fn load(self, base: &Base) -> Option<Object> {
        match self.record {
            Some(Record::Object(object)) => Some(object),
            _ => base.load(&self.name),
        }
    }
}

impl Base {
    pub(crate) fn entry(&self, name: &RecordKey) -> Option<Entry> {
        let (name, record) = self.store.skim(Included(name)).filter(|it| it.0 == *name)?;
        Some(Entry { name, record })
    }

    /// All entries in order, including `first`.
    pub(crate) fn entries_from(&self, first: &RecordKey) -> impl Iterator<Item = Entry> + use<'_> {
        let first = self.store.skim(Included(first));
        let all = core::iter::successors(first, |(name, _)| self.store.skim(Excluded(name)));
        all.map(|(name, record)| Entry { name, record })
    }
}
