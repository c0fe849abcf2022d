//! Applies the lines that a file has for one key in memory, so that an import reads and writes the key
//! only once.

use super::reconcile::{Content, Decision, Mode, Present, Values};
use dynamo_protocol::versions::{Object, Versioning};

/// What one line has done to its key.
pub(crate) enum LineEffect {
    Written,
    Unchanged,
    /// A restore has left the key alone, because it has a newer value.
    Newer,
}

/// A key as it will be once the lines so far are written.
pub(crate) struct Draft {
    versioning: Versioning,
    now: Present,
    /// The values that the get has found, and that no line has replaced.
    kept: Values,
    /// The merge of the objects that change the key.
    written: Object,
    /// The object to send. Besides `written`, it has the exported objects that the get has already
    /// found, because an owner that did not answer the get may lack them.
    outgoing: Option<Object>,
    is_known: bool,
}

impl Draft {
    pub(crate) fn new(now: Present, versioning: Versioning) -> Draft {
        let (kept, written) = (now.values.clone(), versioning.empty_object());
        Draft { versioning, now, kept, written, outgoing: None, is_known: true }
    }

    /// Whether the key's values are known, so that another line can be applied. A get does not tell
    /// which of its values an exported object replaces, unless that object replaces them all.
    pub(crate) fn is_known(&self) -> bool {
        self.is_known
    }

    pub(crate) fn apply(&mut self, mode: Mode, line: Content) -> LineEffect {
        let is_exported = matches!(line, Content::Exported(_));
        let (effect, object) = match mode.decide(line, &self.now, self.versioning) {
            Decision::Write(object) => {
                self.write(&object, is_exported);
                (LineEffect::Written, Some(object))
            }
            Decision::Unchanged(object) => (LineEffect::Unchanged, object),
            Decision::Newer => (LineEffect::Newer, None),
        };
        let objects = self.outgoing.take().into_iter().chain(object);
        self.outgoing = objects.reduce(|earlier, later| earlier.merge(&later));
        effect
    }

    fn write(&mut self, object: &Object, is_exported: bool) {
        self.written = self.written.merge(object);
        if object.context().descends(&self.now.context) {
            self.kept.clear();
            self.now.context = self.written.context();
        } else if is_exported {
            self.is_known = false;
        }
        // Any other object adds values with random dots. No later line can have seen these dots, so
        // the context need not have them.
        let added = self.written.siblings().map(|sibling| sibling.value.clone());
        self.now.values = added.chain(self.kept.iter().cloned()).collect();
    }

    /// Returns the object that the key's owners must merge, if there is one.
    pub(crate) fn into_object(self) -> Option<Object> {
        self.outgoing
    }
}
