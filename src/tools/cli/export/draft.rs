//! Applies all lines of an import file that have the same key to a draft in memory. The import then
//! reads and writes that key in the cluster only once.

use super::reconcile::{Content, Decision, Mode, Present, Values};
use dynamo_protocol::versions::{Object, Versioning};

/// The effect of one line of the import file on its key.
pub(crate) enum LineEffect {
    Written,
    Unchanged,
    /// A restore has left the key alone, because it has a newer value.
    Newer,
}

/// The state that a key will have once the lines applied so far are written to the cluster.
pub(crate) struct Draft {
    versioning: Versioning,
    now: Present,
    /// The values that the import's get has read from the cluster, and that no line has replaced.
    kept: Values,
    /// The merge of the objects that change the key.
    written: Object,
    /// The object to send to the owners: `written`, merged with the file's exported objects that
    /// change nothing. An owner that did not answer the import's get may still lack those.
    outgoing: Option<Object>,
    is_known: bool,
}

impl Draft {
    pub(crate) fn new(now: Present, versioning: Versioning) -> Draft {
        let (kept, written) = (now.values.clone(), versioning.empty_object());
        Draft { versioning, now, kept, written, outgoing: None, is_known: true }
    }

    /// Whether the key's values are known, so that another line can be applied. False after an
    /// exported object that may replace only some values: a get does not tell which ones.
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
        // If neither branch ran, `object` only adds plain values, with new random dots. No later
        // line of the file can refer to these dots, so `now.context` need not include them.
        let added = self.written.siblings().map(|sibling| sibling.value.clone());
        self.now.values = added.chain(self.kept.iter().cloned()).collect();
    }

    /// Returns the object that the key's owners must merge, if there is one.
    pub(crate) fn into_object(self) -> Option<Object> {
        self.outgoing
    }
}
