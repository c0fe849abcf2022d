//! A black-box history checker. It sees only the clients' calls and answers, in the order in which
//! they happened, and does not trust the store's clocks.
//!
//! Pass each [`Event`] to [`Judge::take`], then call [`Judge::findings`]. Memory grows with the
//! number of keys and clients, not of operations: a write is forgotten once no answer can depend on
//! it. Sets and counters keep a few words for each write.
//!
//! | module | what it is |
//! |---|---|
//! | `writes` | the writes of one key that still matter, and which replaced which |
//! | `values` | a set of values whose copies share their memory |
//! | `effect` | the effect of a write on the values of its key |
//! | `order` | whether the operations of one key are linearizable |
//! | `key` | the history of one key: its operations and sessions |
//! | `session` | the writes of one key that one client has made or read |
//! | `answer` | checks an answer to a read |
//! | `set`, `counter` | the same for sets and counters, whose writes do not replace the whole value |
//! | `findings` | verdicts and violations |

mod answer;
mod counter;
mod effect;
mod findings;
mod key;
mod order;
mod session;
mod set;
mod values;
mod writes;

pub use findings::{Finding, Verdict};

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    sync::Arc,
    vec::Vec,
};
use answer::Answer;
use core::fmt;
use findings::Findings;
use key::{Key, Open};

/// The name of a key, a client, a context or a write.
///
/// The writes of one key must have different names, unless the store is a register. If clients can
/// write the same value twice, use [`Name::unique`] to tell these writes apart.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name(Arc<str>);

/// The separator between the value and the id in [`Name::unique`].
const BETWEEN: char = '\u{1f}';

impl Name {
    /// Builds a unique name for a write of `value`, by appending `id`. Reports show only the value.
    pub fn unique(value: &str, id: &str) -> Name {
        Name(format!("{value}{BETWEEN}{id}").into())
    }
}

impl From<&str> for Name {
    fn from(name: &str) -> Name {
        Name(name.into())
    }
}

impl From<String> for Name {
    fn from(name: String) -> Name {
        Name(name.into())
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.split(BETWEEN).next().unwrap_or_default())
    }
}

/// The semantics of the store under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Store {
    /// A put replaces the versions that its client had read. Concurrent puts become siblings, and a
    /// get returns them all.
    ///
    /// A history can also use a key as a set. A write then adds an element, and a delete removes
    /// one. Such an operation uses the element as both its name and its context.
    Siblings,
    /// A put replaces the single value.
    Register,
    /// Each write adds to a number, which starts at 0 by default.
    Counter,
}

/// A call or an answer. Each client has at most one pending call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The event's position in the history, for reporting violations.
    pub line: u64,
    /// The client that calls, or receives the answer.
    pub client: Name,
    /// The call or the answer.
    pub what: EventKind,
}

/// A call, or one of its possible answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// The client calls an operation on this key.
    Call(Name, Operation),
    /// The write succeeded.
    Stored,
    /// The read returns values, and perhaps a context for the client's next writes.
    Returned(Vec<Name>, Option<Name>),
    /// The operation did not take effect, and never will.
    Refused,
    /// The outcome is unknown: the operation may have taken effect, or still may. The client's
    /// session ends.
    Unknown,
}

/// An operation on one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Reads the key's values.
    Read {
        /// Whether this is a final read: faults and writes had ended before it, and all replicas
        /// were equal. Other reads cannot distinguish a lost write from a delayed write.
        is_final: bool,
    },
    /// Writes a value.
    Write {
        /// The value, which also identifies the write.
        name: Name,
        /// The context that an earlier read returned. The write replaces the values of that read. A
        /// register ignores the context.
        context: Option<Name>,
    },
    /// Deletes values.
    Delete {
        /// A name that identifies the delete.
        name: Name,
        /// The context that an earlier read returned. The delete removes the values of that read. A
        /// register ignores the context.
        context: Option<Name>,
    },
    /// Compare-and-set: writes `to` if the register holds `from`.
    Swap {
        /// The expected value.
        from: Name,
        /// The new value.
        to: Name,
    },
    /// Extends the text in a register.
    Append(Name),
    /// Adds to a counter.
    Add(i64),
}

/// Checks a history of client operations, one event at a time.
#[derive(Debug)]
pub struct Judge {
    store: Store,
    /// The value of each key at the start.
    initial: Option<Name>,
    keys: BTreeMap<Name, Key>,
    clients: BTreeMap<Name, Client>,
    findings: Findings,
    operations: u64,
    has_reads: bool,
}

#[derive(Debug, Default)]
struct Client {
    /// The pending operation and its key.
    open: Option<(Name, Open)>,
    /// The keys that this session has used.
    session: BTreeSet<Name>,
}

impl Judge {
    /// A checker for a store whose keys are all absent at the start.
    pub fn new(store: Store) -> Judge {
        Judge::beginning_with(store, None)
    }

    /// A checker for a store whose keys all start with the value `initial`.
    pub fn beginning_with(store: Store, initial: Option<Name>) -> Judge {
        Judge {
            store,
            initial,
            keys: BTreeMap::new(),
            clients: BTreeMap::new(),
            findings: Findings::new(store),
            operations: 0,
            has_reads: false,
        }
    }

    /// Processes the next event. Fails if the history is malformed, for example with an answer that
    /// has no call; violations are reported by [`Judge::findings`] instead.
    pub fn take(&mut self, event: &Event) -> Result<(), String> {
        let Event { line, client: name, what } = event;
        self.has_reads |= matches!(what, EventKind::Returned(..));
        let open = self.clients.get_mut(name).and_then(|client| client.open.take());
        let answer = |what| Answer { line: *line, client: name, what };
        match (open, what) {
            (None, EventKind::Call(key, operation)) => self.call(*line, name, key, operation),
            (Some(open), EventKind::Call(key, operation)) => {
                // The client's previous call was never answered. So end it with an unknown outcome
                // before starting the new call.
                self.end(open, answer(&EventKind::Unknown))?;
                self.call(*line, name, key, operation)
            }
            (Some(open), what) => self.end(open, answer(what)),
            (None, _) => Err(format!("client {name} gets an answer without a call")),
        }
    }

    fn call(
        &mut self,
        line: u64,
        client: &Name,
        name: &Name,
        operation: &Operation,
    ) -> Result<(), String> {
        match (self.store, operation) {
            (Store::Siblings | Store::Counter, Operation::Swap { .. } | Operation::Append(_)) => {
                return Err("compare-and-set and append need a register".into());
            }
            (Store::Siblings | Store::Register, Operation::Add(_)) => {
                return Err("only a counter adds numbers".into());
            }
            (Store::Counter, Operation::Write { .. } | Operation::Delete { .. }) => {
                return Err("a counter only adds numbers".into());
            }
            (Store::Register, Operation::Append(_)) => self.findings.keep_order_only(),
            _ => {}
        }
        if self.store == Store::Counter {
            counter::number(self.initial.as_slice())?;
        }
        self.operations += 1;
        let new = || Key::new(name.clone(), self.store, self.initial.as_ref());
        let key = self.keys.entry(name.clone()).or_insert_with(new);
        let open = key.call(line, client, operation.clone(), &mut self.findings)?;
        let client = self.clients.entry(client.clone()).or_default();
        client.session.insert(name.clone());
        client.open = Some((name.clone(), open));
        Ok(())
    }

    fn end(&mut self, (key, open): (Name, Open), answer: Answer<'_>) -> Result<(), String> {
        if let Some(key) = self.keys.get_mut(&key) {
            key.end(open, answer, &mut self.findings)?;
        }
        if *answer.what == EventKind::Unknown
            && let Some(client) = self.clients.get_mut(answer.client)
        {
            for key in core::mem::take(&mut client.session) {
                if let Some(key) = self.keys.get_mut(&key) {
                    key.end_session(answer.client);
                }
            }
        }
        Ok(())
    }

    /// The number of operations called so far.
    pub fn operations(&self) -> u64 {
        self.operations
    }

    /// Whether any read was answered. A history needs at least one answered read to show what the
    /// store contains.
    pub fn has_reads(&self) -> bool {
        self.has_reads
    }

    /// The number of keys used so far.
    pub fn keys(&self) -> usize {
        self.keys.len()
    }

    /// Ends the history, and returns a finding for each property that applies to this kind of
    /// store.
    pub fn findings(mut self) -> Vec<Finding> {
        for key in self.keys.values_mut() {
            key.finish(&mut self.findings);
        }
        self.findings.all()
    }
}
