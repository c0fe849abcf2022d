//! Deliberate disk bugs for tests. An audit of the node's journal and a replay of its steps must
//! detect them. They exist only with the feature `museum`, and are switched on in `[faults]` of the
//! node's configuration.

use super::Disk;
use dynamo_protocol::named;
use dynamo_protocol::store::{Durability, RecordKey, Store as _};
use std::mem;

named! {
    /// A bug that tests can inject into the disk.
    pub enum Sabotage: "sabotage" {
        /// The disk ignores one write that would change an existing object.
        SkipMerge = "skip-merge",
        /// The disk delays each commit until the next write. By then the node has already sent its
        /// answers.
        LateCommit = "late-commit",
        /// The disk removes one object right after committing it.
        ForgetObject = "forget-object",
    }
}

#[derive(Default)]
pub(super) struct Saboteur {
    mistake: Option<Sabotage>,
    /// Whether the disk has reported a commit as done, but has not written it yet.
    owes_commit: bool,
    /// The first object that was written since the last commit.
    object: Option<RecordKey>,
}

impl Disk {
    pub fn sabotage(&mut self, mistake: Option<Sabotage>) {
        self.saboteur.mistake = mistake;
    }

    /// Returns whether the injected bug makes the disk ignore this write. First carries out any
    /// postponed commit.
    pub(super) fn ignores_write(&mut self, name: &RecordKey) -> bool {
        if mem::take(&mut self.saboteur.owes_commit)
            && let Err(error) = self.write_batch()
        {
            self.failure.borrow_mut().get_or_insert(error);
        }
        let is_object = matches!(name, RecordKey::Object(_));
        if is_object {
            self.saboteur.object.get_or_insert(name.clone());
        }
        let is_spoilt = self.saboteur.mistake == Some(Sabotage::SkipMerge)
            && is_object
            && self.get(name).is_some();
        if is_spoilt {
            self.saboteur.mistake = None;
        }
        is_spoilt
    }

    /// Returns whether the injected bug makes the disk report this commit as done without writing
    /// it.
    pub(super) fn postpones_commit(&mut self) -> bool {
        let is_late = self.saboteur.mistake == Some(Sabotage::LateCommit);
        self.saboteur.owes_commit |= is_late && self.log.waiting_bytes() > 0;
        is_late
    }

    /// Removes the first object of the batch that was just committed.
    pub(super) fn forget_one(&mut self) {
        let Some(name) = self.saboteur.object.take() else { return };
        if self.saboteur.mistake.take_if(|it| *it == Sabotage::ForgetObject).is_some() {
            self.write(name, None, Durability::Durable);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::Key;
    use dynamo_protocol::store::Record;

    /// Commits the values 1 and then 2 to one record, and simulates a kill of the process. Returns
    /// the record as the node reads it before the kill and after the restart.
    fn survives(mistake: Option<Sabotage>) -> [Option<Record>; 2] {
        let folder = tempfile::tempdir().unwrap();
        let name = RecordKey::Object(Key::from("a"));
        let mut disk = Disk::open(folder.path()).unwrap();
        disk.sabotage(mistake);
        for number in [1, 2] {
            disk.put(name.clone(), Record::Session(number), Durability::Durable);
            disk.commit().unwrap();
        }
        disk.commit().unwrap();
        let before = disk.get(&name);
        drop(disk);
        [before, Disk::open(folder.path()).unwrap().get(&name)]
    }

    #[test]
    fn each_mistake_loses_a_write() {
        let [first, second] = [1, 2].map(|number| Some(Record::Session(number)));
        assert_eq!(survives(None), [second.clone(), second.clone()]);
        assert_eq!(survives(Some(Sabotage::SkipMerge)), [first.clone(), first.clone()]);
        assert_eq!(survives(Some(Sabotage::LateCommit)), [second, first]);
        let folder = tempfile::tempdir().unwrap();
        let name = RecordKey::Object(Key::from("a"));
        let mut disk = Disk::open(folder.path()).unwrap();
        disk.sabotage(Some(Sabotage::ForgetObject));
        disk.put(name.clone(), Record::Session(1), Durability::Durable);
        disk.commit().unwrap();
        assert_eq!(disk.get(&name), None);
    }
}
