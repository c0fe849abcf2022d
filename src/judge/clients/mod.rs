//! Judges a store by what its clients saw: their calls and the answers, in the order in which they happened.
//! The store is a black box, and its clocks are not trusted.
//!
//! Give each [`Event`] to [`Judge::take`], then ask for the [`Judge::findings`]. The memory depends on the
//! number of keys and clients, not on the number of operations: a write is forgotten when no answer can depend
//! on it any more. Sets and counters keep a few words for each write.
//!
//! | module | what it is |
//! |---|---|
//! | `writes` | the writes of one key that still matter, and which replaced which |
//! | `effect` | the effect of a write on the values of its key |
//! | `order` | whether the operations of one key are linearizable |
//! | `key` | the history of one key: its operations and sessions |
//! | `answer` | judges an answer to a read |
//! | `set`, `counter` | the same for sets and counters, whose writes do not replace the whole value |
//! | `findings` | verdicts and violations |

mod answer;
mod counter;
mod effect;
mod findings;
mod key;
mod order;
mod set;
mod writes;

pub use findings::{Finding, Verdict};

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    sync::Arc,
    vec::Vec,
};
use core::fmt;
use findings::Findings;
use key::{Answer, Key, Open};

/// The name of a key, a client, a context or a write.
///
/// Two writes of one key may only have the same name in a register. If values can repeat, [`Name::unique`] tells
/// their writes apart.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name(Arc<str>);

/// What stands between the two parts of a name.
const BETWEEN: char = '\u{1f}';

impl Name {
    /// The name of the write that `id` names. People only see the value.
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

/// What a put replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Store {
    /// The versions that its client had read. Concurrent puts become siblings, and a get returns them all.
    ///
    /// A key is a set if the context of each write and delete is its own name: it adds or removes that element.
    Siblings,
    /// The only value.
    Register,
    /// Nothing: each write adds to a number, which is 0 at the start by default.
    Counter,
}

/// A call or an answer. Each client has one call at a time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// Where the event stands in the history. Violations are reported with it.
    pub line: u64,
    pub client: Name,
    pub what: What,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum What {
    Call(Name, Operation),
    Stored,
    /// The read returns values, and perhaps a context for the client's next writes.
    Returned(Vec<Name>, Option<Name>),
    /// The operation did not take effect, and never will.
    Refused,
    /// Nobody knows whether the operation took effect, or still will. The client's session ends.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    Read {
        /// Whether the store had come to rest before: no faults, no writes, all replicas equal. Only such a
        /// read can tell a lost write from a late one.
        is_final: bool,
    },
    Write {
        name: Name,
        /// The context of the read whose values it replaces. A register ignores it.
        context: Option<Name>,
    },
    Delete {
        name: Name,
        context: Option<Name>,
    },
    /// Replaces one value of a register by another, if it is there (compare-and-set).
    Swap {
        from: Name,
        to: Name,
    },
    /// Extends the text in a register.
    Append(Name),
    /// Adds to a counter.
    Add(i64),
}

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
    /// The key of the open operation.
    open: Option<(Name, Open)>,
    /// The keys that this session has used.
    session: BTreeSet<Name>,
}

impl Judge {
    pub fn new(store: Store) -> Judge {
        Judge::beginning_with(store, None)
    }

    /// Judges a store whose keys have this value at the start.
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

    pub fn take(&mut self, event: &Event) -> Result<(), String> {
        let Event { line, client: name, what } = event;
        self.has_reads |= matches!(what, What::Returned(..));
        let open = self.clients.get_mut(name).and_then(|client| client.open.take());
        let answer = |what| Answer { line: *line, client: name, what };
        match (open, what) {
            (None, What::Call(key, operation)) => self.call(*line, name, key, operation),
            (Some(open), What::Call(key, operation)) => {
                // The client went on without an answer.
                self.end(open, answer(&What::Unknown))?;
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
        if *answer.what == What::Unknown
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

    pub fn operations(&self) -> u64 {
        self.operations
    }

    /// Whether a read was answered. Nothing else shows what the store holds.
    pub fn has_reads(&self) -> bool {
        self.has_reads
    }

    pub fn keys(&self) -> usize {
        self.keys.len()
    }

    /// Ends the history and returns a finding for each property that it can be judged by.
    pub fn findings(mut self) -> Vec<Finding> {
        for key in self.keys.values_mut() {
            key.finish(&mut self.findings);
        }
        self.findings.all()
    }
}
