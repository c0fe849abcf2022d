//! The properties that the checker and the simulator evaluate, with their names and table headings.

use dynamo_protocol::named;

named! {
    /// A property that a cluster satisfies or violates. Each variant's documentation says what is
    /// true while it holds. A write *replaced* another one if its client had really read the other,
    /// directly or through other writes.
    pub enum Property: "property" {
        /// No acknowledged write is lost: a replica or a hint holds it, or a write that replaced
        /// it.
        NoLostWrite = "no-lost-write" | "no-lost-writes",
        /// No two values share a dot, the name of a write.
        UniqueDots = "unique-dots",
        /// Siblings are really concurrent: a key never keeps a value beside the write that replaced
        /// it.
        NoFalseConcurrency = "no-false-concurrency",
        /// A key has no more siblings than concurrent puts.
        BoundedSiblings = "bounded-siblings",
        /// A client reads its own acknowledged writes, or writes that replaced them.
        ReadYourWrites = "read-your-writes",
        /// A client's later get returns the values that it has already read, or writes that
        /// replaced them.
        MonotonicReads = "monotonic-reads",
        /// A get reflects every write that was acknowledged before the get began, and returns no
        /// value that such a write replaced.
        Regular = "regular",
        /// All answers fit one order of the requests that respects real time.
        Linearizable = "linearizable" | "linearizability" | "strong-consistency",
        /// No acknowledged write is lost, even if any f replicas lose their disks after the faults
        /// of the scenario.
        DurableF = "durable-f",
        /// A deleted or replaced value never comes back after it has left all replicas and hints,
        /// or after its tombstone is removed.
        NoResurrection = "no-resurrection",
        /// Once faults and clients have stopped, the owners become equal and stay so, on every fair
        /// run.
        Converges = "converges" | "convergence" | "eventual-consistency" | "eventually-consistent",
        /// While any f nodes are down, a new put can be stored.
        AvailableWrites = "available-writes",
        /// While any f nodes are down, a get can be answered.
        AvailableReads = "available-reads",
        /// A refused put has no effect, and every request to a member succeeds unless a fault has
        /// happened since the exploration began.
        NoFalseFailure = "no-false-failure",
        /// From every state, some run without further faults makes the owners equal, even if other
        /// fair runs never do.
        CanConverge = "can-converge",
        /// A replica drops a version only if the version is replaced, reaped, or handed to other
        /// nodes.
        OnlyMerges = "only-merges",
        /// Every step of a node is a step of the abstract model that `dynamo prove` proves, and
        /// leaves no work without a timer.
        Refines = "refines",
        /// If two writes are concurrent, at most one succeeds (as needed for create-if-absent and
        /// compare-and-set).
        NoSiblings = "no-siblings",
        /// After an acknowledged add, the merged copies of a cart hold the item, until a client
        /// reads and removes it.
        NoLostItem = "no-lost-item",
        /// After an acknowledged remove, the item stays out of the merged cart, unless the remove
        /// missed an add of that item.
        NoReturnedItem = "no-returned-item",
    }
    unlisted {
        /// No step of a user's variant of the protocol panics. Every check of a variant tests it.
        NoPanic = "no-panic",
        /// The clients do not get the answers of the outcome that a search seeks.
        NotTheOutcome = "not the sought outcome",
    }
}

/// The part of a run that a property depends on. This decides when the property is evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// One state: its stores, hints, messages and history. Such a property is an invariant.
    Stores,
    /// The answer that the last step gave to a client, if any.
    Answer,
    /// The change that the last step made.
    Step,
    /// The possible futures of a state. Liveness and availability depend on them, so one state
    /// alone cannot refute these properties.
    Continuations,
}

impl Property {
    /// Returns a one-sentence description of the property.
    pub const fn meaning(self) -> &'static str {
        match self {
            Property::NoPanic => "No step of the variant panics.",
            Property::NotTheOutcome => "The clients do not get the sought answers.",
            _ => Property::NAMES[self as usize].1,
        }
    }

    /// Returns the property whose discriminant is `number`, or `None` if there is none.
    pub const fn numbered(number: usize) -> Option<Property> {
        match number.checked_sub(Property::ALL.len()) {
            None => Some(Property::ALL[number]),
            Some(0) => Some(Property::NoPanic),
            Some(1) => Some(Property::NotTheOutcome),
            Some(_) => None,
        }
    }

    /// Whether only a model that records the clients' operations can evaluate the property.
    pub const fn needs_history(self) -> bool {
        matches!(self, Property::Linearizable | Property::NotTheOutcome)
    }

    /// Returns the part of a run that the property depends on.
    pub const fn subject(self) -> Subject {
        match self {
            Property::NoLostWrite => Subject::Stores,
            Property::UniqueDots => Subject::Stores,
            Property::NoFalseConcurrency => Subject::Stores,
            Property::BoundedSiblings => Subject::Stores,
            Property::ReadYourWrites => Subject::Answer,
            Property::MonotonicReads => Subject::Answer,
            Property::Regular => Subject::Answer,
            Property::Linearizable => Subject::Answer,
            Property::DurableF => Subject::Stores,
            Property::NoResurrection => Subject::Step,
            Property::Converges => Subject::Continuations,
            Property::AvailableWrites => Subject::Continuations,
            Property::AvailableReads => Subject::Continuations,
            Property::NoFalseFailure => Subject::Answer,
            Property::CanConverge => Subject::Continuations,
            Property::OnlyMerges => Subject::Step,
            Property::Refines => Subject::Step,
            Property::NoSiblings => Subject::Stores,
            Property::NoLostItem => Subject::Stores,
            Property::NoReturnedItem => Subject::Stores,
            Property::NoPanic => Subject::Step,
            Property::NotTheOutcome => Subject::Answer,
        }
    }

    /// Whether a scenario that lists no properties checks this one by default. The default omits
    /// `can-converge`, because `converges` implies it. It omits `only-merges` and `refines`,
    /// because searches normally check them anyway.
    pub const fn is_usual(self) -> bool {
        !matches!(self, Property::CanConverge | Property::OnlyMerges | Property::Refines)
            && !self.is_of_application()
    }

    /// Whether the property matters only to some applications, such as shopping carts. By default,
    /// a scenario checks such a property only if its clients behave like that application.
    pub const fn is_of_application(self) -> bool {
        matches!(self, Property::NoSiblings | Property::NoLostItem | Property::NoReturnedItem)
    }

    /// Whether this is `converges` or `can-converge`.
    pub const fn is_about_convergence(self) -> bool {
        matches!(self, Property::Converges | Property::CanConverge)
    }

    /// Whether the property depends on the future of a run. This is true of convergence and
    /// availability.
    pub const fn is_about_continuations(self) -> bool {
        matches!(self.subject(), Subject::Continuations)
    }
}
