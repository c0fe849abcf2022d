//! Scenarios: a small cluster, its clients, its faults and the expected verdicts. Each is one TOML
//! file.
//!
//! ```toml
//! format = 1
//! title = "Strict (3,2,2): two clients on one key"
//! schedule = "concurrent"      # or "sequential": a client starts when the one before it has finished
//! tier = "default"             # or "long": checked only with --all
//! f = 1                        # stores that vanish under durable-f, nodes down under available-*
//! batches = "shipped"          # or "small": one item in each page, batch and leaf of a Merkle tree
//! cart = "observed-remove"     # or "union": how clients merge the siblings of a cart
//! write-after-failed-get = "off"  # or "on": a client writes although its get of the key has failed
//! note = "what is fixed, and why"
//! reaches = ["read-repair"]    # mechanisms that some run must exercise
//! setup = ["order 0", "moving"]  # what has happened before the exploration begins ([`SetupStep`])
//!
//! [cluster]                    # the same settings, names and defaults as in a node's file
//! nodes = 3                    # by default N, and one more if quorums are sloppy
//! n = 3
//! r = 2
//! w = 2
//! quorum = "strict"            # or "sloppy": the first N healthy nodes of the preference list count
//! versioning = "dotted"        # or "vector-clock", "last-writer-wins"
//! # clock-limit = 10           # only with "vector-clock": pairs kept
//! read-repair = "async"        # or "off", "blocking"
//! handoff = "on"               # or "off": fallbacks keep their hints
//! anti-entropy = "off"         # or "on": replicas compare Merkle trees
//! durability = "durable"       # or "buffered", "one-durable": what a crash may lose
//! reap = "off"                 # or "on": tombstones that every replica holds are removed
//! strategy = 3                 # or 1, 2: how the ring is partitioned
//! partitions = 1024            # of strategies 2 and 3
//! # tokens = 128               # of strategies 1 and 2, for a node of weight 1
//! # weights = [1, 1, 2]        # of n0, n1, ...; without it all weigh 1
//! # zones = ["a", "a", "b"]    # of n0, n1, ...; `f` counts zones; without it each fails by itself
//!
//! # [ring]                     # the ring of a real cluster, as `--config` takes it from a node's file ([`RealRing`])
//! # names = ["x", "y", "z"]    # steps and faults may use them in place of numbers
//!
//! [[client]]
//! # get, put, put-blind, delete or delete-blind, a key, and optionally a node and a quorum
//! steps = ["get k", "put k@0", "get k sloppy", "put k@1 strict"]
//! # or, for a key that is a cart: steps = ["get cart", "add milk to cart@0", "remove eggs from cart"]
//!
//! # [past]                     # writes that were made before the exploration begins ([`PastWrite`])
//! # writes = ["v1 on 0 1", "v2 over v1 on 1"]
//!
//! [membership]                 # without it all nodes are members, and stay so
//! founders = 3                 # how many nodes, from n0, are members at the start
//! operators = [["leave 2@0"]]  # one list for each operator; also "join 3@0", "replace 1 3@0", "down 1@0",
//!                              # "replication 3 2 2@0"
//! gossips = ["0-1", "0-2"]     # the pairs that may gossip; by default all
//!
//! [faults]                     # total budgets
//! crashes = 1                  # a key for each [`Fault`]
//! # down = 2                   # any two nodes are down until the clients have finished; or a zone, as "east"
//! # total = 2                  # of all kinds together
//! # restored-disks = "on"      # a crash takes a disk back to any earlier state, as a backup does; "unnoticed": the node
//!                              # is not told, and the backup is from the founding or a `flush` of the setup
//! # skewed-clocks = "on"       # the clocks that stamp versions disagree
//!
//! # [expiry]                   # what other stores drop after a time ([`Expiry`])
//! # tombstones = "on"          # and `hints`
//!
//! # [search]                   # limits the runs that a check covers
//! # delays = 2                 # at most this many late messages and rounds out of turn
//! # keys = "pinned"            # the keys stay where their names hash to
//!
//! # [outcomes]                 # answers that clients can get ([`ClientOutcome`])
//! # "c0.3 = none" = "never"    # or "possible", or "?"
//!
//! [expect]                     # without it every property is checked
//! no-lost-write = "holds"      # or "refuted"
//! ```
//!
//! Only `format`, `n`, `r`, `w` and one client are required. [`Settings::new`] has the
//! defaults of `[cluster]`: quorums are sloppy and anti-entropy is on. `schedule`, `tier` and `f`
//! have the defaults shown above. A budget is 0 unless it is given. [`Mechanism`] has the names for
//! `reaches`.

mod after;
mod applications;
mod cart;
mod choice;
mod claims;
mod clocks;
mod cluster;
mod condition;
mod deployment;
mod down;
mod down_key;
mod error;
mod exhibit;
mod expiry;
mod faults;
mod files;
mod kept_nodes;
mod kind;
mod large;
mod levels;
mod limits;
mod lists;
mod mechanism;
mod membership;
mod node_names;
mod obstacles;
mod outcome;
mod parse;
mod part;
mod past;
mod placement;
mod premises;
mod print;
mod proof;
mod remarks;
mod ring;
mod search;
mod setup;
mod spelling;
mod standard;
mod steps;
mod switches;
mod table;
mod zones;

pub use after::{Task, changes_up_to, written};
pub use cart::Edit;
pub use choice::Choice;
pub use choice::{revalidate, together};
pub use claims::{MAX_OUTCOMES, OPEN, sought_line};
pub use claims::{OutcomeClaim, Sought};
pub use clocks::Clocks;
pub use cluster::{Cluster, Switch};
pub use cluster::{brief_line, setting_flags};
pub use condition::NodeCondition;
pub use deployment::Deployment;
pub use down::Down;
pub use dynamo_properties::{Property, Subject};
pub use dynamo_protocol::cart::Merge;
pub use dynamo_protocol::settings::{DurabilityMode as Durability, Quorum, ReadRepair, Settings};
pub use dynamo_protocol::variant::Protocol;
pub use dynamo_protocol::versions::Versioning;
pub use error::{Problem, ScenarioError};
pub use exhibit::{Enumerated, Exhibit, Museum};
pub use expiry::Expiry;
pub use faults::{Fault, FaultCounts, Faults};
pub use faults::{cannot_fail, has_lasting_faults, is_calm};
pub use kind::{HasKind, Kind};
pub use large::{
    all_nodes, inherit_members, lack_of_nodes, reduce, refit, remark as remark_on_nodes,
};
pub use limits::*;
pub use mechanism::Mechanism;
pub use membership::{Gossip, MAX_OPERATORS, Membership, Move, Order};
pub use node_names::NodeNumbers;
pub use obstacles::Obstacles;
pub use outcome::{ClientOutcome, Ending};
pub use outcome::{
    conditions_of, contradicts, in_words, names_request, tells_failures_apart, widened,
};
pub use parse::{SCHEMA, UNTITLED};
pub use part::{Feature, Part};
pub use past::PastWrite;
pub use placement::Placement;
pub use placement::check_zone;
pub use premises::premises;
pub use remarks::Spelling;
pub use remarks::{has_chosen_clients, remarks};
pub use ring::RealRing;
pub use search::{Keys, SearchBounds};
pub use setup::SetupStep;
pub use standard::{StandardScenario, select_properties};
pub use steps::{Op, Put, Step, WRITE_AFTER_FAILED_GET, stem};
pub use switches::FaultSwitch;

use dynamo_protocol::named;
use print::Style;
use std::collections::BTreeSet;

/// The version of the file format that this crate reads and prints.
pub const FORMAT: u8 = 1;

named! {
    /// How the clients' scripts interleave.
    pub enum Schedule: "schedule" {
        /// The clients run concurrently, and the search tries every interleaving.
        Concurrent = "concurrent",
        /// A client starts when the one before it has finished.
        Sequential = "sequential",
    }
}

named! {
    /// When a scenario is checked.
    pub enum Tier: "tier" {
        /// `dynamo check` always includes the scenario.
        Default = "default",
        /// `dynamo check` includes the scenario only if all scenarios are asked for.
        Long = "long",
    }
}

named! {
    /// How many items fit into one page of a data transfer (refill), one batch, and one leaf of a
    /// Merkle tree.
    pub enum Batches: "size of batches" {
        /// The sizes that a real node uses. All keys of a scenario fit into one page, batch or
        /// leaf.
        Shipped = "shipped",
        /// One item per page, batch and leaf. Two keys then need several pages, and a Merkle tree
        /// has branches.
        Small = "small",
    }
}

named! {
    /// The verdict that a scenario expects on a property.
    pub enum Expectation: "verdict" {
        /// The property is true in every run that the scenario allows.
        Holds = "holds",
        /// Some trace refutes the property.
        Refuted = "refuted",
    }
}

/// A small cluster to check: its nodes, its clients, the possible faults, and the expected
/// verdicts.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Scenario {
    /// One line that says what the scenario is about.
    pub title: String,
    /// Whether the clients run concurrently, or one after another.
    pub schedule: Schedule,
    /// Whether `dynamo check` includes the scenario by default.
    pub tier: Tier,
    /// How many items fit into one page of a data transfer, one batch of background work, and one
    /// leaf of a Merkle tree.
    pub batches: Batches,
    /// How clients merge concurrent versions (siblings) of a shopping cart.
    pub cart: Merge,
    /// Whether a client sends a write although its last get of the key has failed. The write then
    /// has the context of an earlier get, or none.
    pub writes_after_failed_get: bool,
    /// The number of failures to tolerate: lost disks for [`Property::DurableF`], and nodes that
    /// are down for [`Property::AvailableWrites`] and [`Property::AvailableReads`]. At most
    /// `cluster.nodes`. If the nodes have zones, it counts zones.
    pub f: u8,
    /// A free-text note. It usually explains which choices the scenario fixes to keep the state
    /// space small.
    pub note: Option<String>,
    /// The number of nodes and their settings.
    pub cluster: Cluster,
    /// The nodes' weights, zones and names.
    pub placement: Placement,
    /// Steps that run in this fixed order before the search begins.
    pub setup: Vec<SetupStep>,
    /// For each client, the requests that it makes, in order (its *script*). Every client has at
    /// least one request.
    pub clients: Vec<Vec<Step>>,
    /// Writes that have already happened when the search begins. Each must also be listed in
    /// `clients`, before the other steps of its client.
    pub past: Vec<PastWrite>,
    /// The initial members, and the membership changes that operators make. If `None`, all nodes
    /// are members for the whole run.
    pub membership: Option<Membership>,
    /// The `after` clauses, which order the clients' requests and the operators' commands
    /// (*tasks*). In each pair, the first task starts only when the second has ended.
    pub waits: Vec<(Task, Task)>,
    /// The faults that may happen.
    pub faults: Faults,
    /// The data that expires.
    pub expiry: Expiry,
    /// The protocol mechanisms, such as read repair, that must each occur in some run. This
    /// prevents a vacuous `holds` verdict. The list is sorted as in [`Mechanism::ALL`], and has no
    /// duplicates.
    pub reaches: Vec<Mechanism>,
    /// The properties to check, each with its expected verdict, in the order of [`Property::ALL`].
    /// If the file has no `[expect]` table, the usual properties are listed without verdicts, and
    /// [`Scenario::expectation`] applies a default.
    pub expect: Vec<(Property, Option<Expectation>)>,
    /// The properties of `expect` that the file asks for with `"?"`.
    pub questions: BTreeSet<Property>,
    /// The bounds on the runs that a check covers.
    pub search: SearchBounds,
    /// The lines of `[outcomes]`.
    pub outcomes: Vec<OutcomeClaim>,
    /// The runs that a search of this scenario looks for. Only the checker sets this field.
    pub sought: Option<Sought>,
    /// How the user wrote the scenario.
    pub spelling: Spelling,
    /// The protocol that the nodes run: the shipped one, or a user's variant. No file can set it.
    pub protocol: Protocol,
}

impl Scenario {
    /// Whether the search starts from a new, empty cluster: the scenario has no `setup`, `[past]`
    /// or `down`.
    pub fn begins_empty(&self) -> bool {
        self.setup.is_empty() && self.past.is_empty() && self.faults.down.is_none()
    }

    /// Whether any request may use a sloppy quorum. This includes the extra reads that the checker
    /// adds at the end of a run, which use the cluster's default quorum.
    pub fn asks_sloppily(&self) -> bool {
        let mut steps = self.clients.iter().flatten();
        self.cluster.quorum == Quorum::Sloppy
            || steps.any(|s| s.quorum.is_some_and(Quorum::is_sloppy))
    }

    pub fn declares_down(&self) -> bool {
        let operators = self.membership.iter().flat_map(|membership| &membership.operators);
        let mut moves = operators.flatten().flat_map(|order| &order.what);
        moves.any(|what| matches!(what, Move::Down(_)))
    }

    /// Prints the scenario as a file: complete, in a fixed order, with aligned comments. Parsing
    /// the result gives an equal scenario.
    pub fn to_toml(&self) -> String {
        print::file(self, Style::Commented)
    }

    /// Like [`Self::to_toml`], but without comments, so that the text is short enough to put in a
    /// URL.
    pub fn to_bare_toml(&self) -> String {
        print::file(self, Style::Bare)
    }

    /// Returns the scenario's BLAKE3 hash in hexadecimal. Saved traces identify their scenario by
    /// this hash, so the hash must stay stable. The hashed text is [`Self::to_toml`] without
    /// comments. The text also omits a setting that was added to the format later, if the setting
    /// has the value that applied before it existed.
    pub fn content_hash(&self) -> String {
        blake3::hash(print::file(self, Style::Hashed).as_bytes()).to_hex().to_string()
    }

    /// The number of nodes that are members at the start.
    pub fn founders(&self) -> u8 {
        self.membership.as_ref().map_or(self.cluster.nodes, |membership| membership.founders)
    }

    /// All keys, in the order of their first use.
    pub fn keys(&self) -> Vec<&str> {
        let mut keys = Vec::new();
        for step in self.clients.iter().flatten() {
            if !keys.contains(&step.key.as_str()) {
                keys.push(step.key.as_str());
            }
        }
        keys
    }

    /// Returns all puts, blind puts and deletes, ordered by client and then by step. Each includes
    /// the number of the value that it writes.
    pub fn puts(&self) -> Vec<Put<'_>> {
        let steps = self.clients.iter().enumerate().flat_map(|(client, script)| {
            let steps = script.iter().enumerate();
            steps.map(move |(index, step)| (client, index, step))
        });
        (1..)
            .zip(steps.filter(|(_, _, step)| step.is_put()))
            .map(|(value, (client, index, step))| Put { value, client, index, step })
            .collect()
    }

    /// Builds the scenario that `dynamo check --n 3 --r 2 --w 2` uses. One client writes a key and
    /// reads it, while a second client reads it twice. The scenario lists the usual properties that
    /// it could violate, without expected verdicts.
    ///
    /// The second client first asks the put's coordinator, which is the first node to store the
    /// value. Its next get may go to any node, so the search finds every stale copy. All other
    /// requests go to fixed nodes, to keep the state space small.
    ///
    /// Properties that one write cannot break are left out.
    pub fn standard(cluster: Cluster, faults: Faults) -> Self {
        // Spread the requests over the N owners. If N is 1, also use a second node, if the cluster
        // has one.
        let contacts = cluster.n.max(cluster.nodes.min(2)).max(1);
        let step = |op, node: u8| Step::at(op, Some(node % contacts));
        let clients = vec![
            vec![step(Op::Put, 0), step(Op::Get, 1)],
            vec![step(Op::Get, 0), Step::at(Op::Get, None)],
        ];
        let (n, r, w) = (cluster.n, cluster.r, cluster.w);
        let note = "The reader asks the coordinator of the put first, and then any node. There is one writer: two \
                    may tell the replicas from a single copy where this one does not.";
        let scenario = Scenario::of(
            format!("Standard ({n},{r},{w}): a writer and a reader on one key"),
            cluster,
            clients,
            faults,
        );
        Scenario { note: Some(note.into()), expect: scenario.ask_all(), ..scenario }
    }

    /// Returns the properties to check when a scenario has no `[expect]` table: those that the
    /// scenario could violate. None of them has an expected verdict.
    fn ask_all(&self) -> Vec<(Property, Option<Expectation>)> {
        let writes = self.clients.iter().flatten().filter(|step| step.op != Op::Get).count();
        let is_asked = |&property: &Property| {
            (property.is_usual() || self.application_needs(property))
                && (writes > 1
                    || !self.past.is_empty()
                    || property == Property::NoLostWrite
                    || !Scenario::needs_writes(property, self.cluster.versioning))
        };
        Property::ALL.iter().copied().filter(is_asked).map(|property| (property, None)).collect()
    }

    /// Whether a scenario needs at least two writes to be a useful test of `property`. With a
    /// single write, only a fault can break `no-lost-write`, and nothing can break the other
    /// properties that this function lists.
    pub(crate) fn needs_writes(property: Property, versioning: Versioning) -> bool {
        match property {
            Property::UniqueDots | Property::NoResurrection | Property::NoSiblings => true,
            Property::NoLostWrite => versioning == Versioning::LastWriterWins,
            _ => false,
        }
    }

    /// The standard scenario for properties that [need several writes](Scenario::needs_writes): one
    /// client writes a key and deletes it, while another one reads and writes it.
    pub(crate) fn of_writers(cluster: Cluster, faults: Faults) -> Self {
        let contacts = cluster.n.max(cluster.nodes.min(2)).max(1);
        let step = |op, node: u8| Step::at(op, Some(node % contacts));
        let clients = vec![
            vec![step(Op::Put, 0), step(Op::Delete, 0)],
            vec![step(Op::Get, 1), step(Op::Put, 1)],
        ];
        let (n, r, w) = (cluster.n, cluster.r, cluster.w);
        let title = format!("Standard ({n},{r},{w}): two writers and a delete on one key");
        let note = "Each request has a fixed node.";
        Scenario { note: Some(note.into()), ..Scenario::of(title, cluster, clients, faults) }
    }

    /// A scenario with these clients and faults, default options, and no property to check.
    pub fn of(title: String, cluster: Cluster, clients: Vec<Vec<Step>>, faults: Faults) -> Self {
        Scenario {
            title,
            schedule: Schedule::Concurrent,
            tier: Tier::Default,
            batches: Batches::Shipped,
            cart: Merge::ObservedRemove,
            writes_after_failed_get: false,
            f: 1,
            note: None,
            cluster,
            placement: Placement::default(),
            clients,
            past: Vec::new(),
            membership: None,
            setup: Vec::new(),
            faults,
            expiry: Expiry::default(),
            reaches: Vec::new(),
            expect: Vec::new(),
            questions: BTreeSet::new(),
            waits: Vec::new(),
            search: SearchBounds::default(),
            outcomes: Vec::new(),
            sought: None,
            spelling: Spelling::default(),
            protocol: Protocol::default(),
        }
    }

    /// Whether the file asks for a property or an outcome with `"?"`.
    pub fn has_questions(&self) -> bool {
        self.expect.iter().any(|(property, _)| self.questions.contains(property))
            || self.outcomes.iter().any(|line| line.expected() == OPEN)
    }

    /// Returns the verdict that is expected on `property`, or `None` if both are accepted. If the
    /// scenario states no expectation, `no-lost-write` and `converges` are expected to hold.
    pub fn expectation(&self, property: Property) -> Option<Expectation> {
        let states_none =
            self.questions.is_empty() && self.expect.iter().all(|(_, verdict)| verdict.is_none());
        if states_none && matches!(property, Property::NoLostWrite | Property::Converges) {
            return Some(Expectation::Holds);
        }
        self.expect.iter().find(|(listed, _)| *listed == property)?.1
    }

    /// Gives each property an entry in `[expect]`: its expected verdict, or `"?"`. Does this only if
    /// printing and parsing the scenario would otherwise change its list of properties.
    pub fn ask_openly(&mut self) {
        let printed = Scenario::parse(&self.to_bare_toml(), "--print");
        if printed.is_ok_and(|printed| printed.expect != self.expect) {
            let stated = |(property, _): &(Property, _)| (*property, self.expectation(*property));
            self.expect = self.expect.iter().map(stated).collect();
            let unexpected = self.expect.iter().filter(|(_, verdict)| verdict.is_none());
            self.questions.extend(unexpected.map(|(property, _)| *property));
        }
    }
}
