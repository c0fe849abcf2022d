//! Rebuilds the clients' requests and answers from the journals of all nodes, and checks them.

use super::order::Order;
use crate::incident::{incident, small};
use dynamo_models::analyses::incident::Incident;
use dynamo_models::analyses::promises::words::broken;
use dynamo_models::analyses::promises::{Promise, known, proved};
use dynamo_models::cluster_model::hashed::fingerprint;
use dynamo_models::scenario::{Fault, Op, Property, Versioning};
use dynamo_properties::clients::{
    Event, EventKind, Finding, Judge, Name, Operation, Store, Verdict,
};
use dynamo_protocol::door::{Effect, Ignored, Input, Note, Start};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId};
use dynamo_protocol::membership::{Command, Step as Change};
use dynamo_protocol::message::{Answer, Operation as Asked, Refusal, Request};
use dynamo_protocol::settings::Settings;
use dynamo_udp::client::{context_name, value_name};
use dynamo_udp::journal::replay::JournalStep;
use dynamo_udp::journal::run::{JournalEvent, Skipped};
use std::collections::{BTreeMap, BTreeSet};

/// The history of all clients, built step by step from the merged journals.
///
/// Checking stops at the first gap in the journals, such as a node without a journal or a journal
/// that starts late. After a gap, a get may return the value of an unrecorded write. If a gap
/// concerns one put, checking stops only for the key of that put. A property holds only if every
/// answer was judged, and nothing shows that the journals lack some.
pub(super) struct Clients {
    judge: Judge,
    latest: BTreeMap<ClientId, Latest>,
    /// For each node that has a journal, whether the journal includes the node's very first start.
    nodes: BTreeMap<NodeId, bool>,
    /// The number of steps so far.
    steps: u64,
    /// The number of node restarts with an intact disk.
    restarts: u64,
    /// The number of node restarts after a lost or restored disk.
    losses: u64,
    /// Whether the run is outside the assumptions of the proved theorems on reads. That is so if a
    /// request chooses its own consistency level, if N, R or W change, or if an operator declares a
    /// member down or up. No violated property is then reported as guaranteed.
    is_beyond_theorems: bool,
    /// The reason why checking stopped early, such as a gap in a journal; `None` while it
    /// continues.
    end: Option<String>,
    /// The ids of the puts that were passed to the history checker.
    puts: BTreeSet<RequestId>,
    /// The keys that can no longer be checked, because one of their puts is missing from the
    /// journals or out of order. Each maps to the number of the step at which that was noticed.
    gaps: BTreeMap<Key, u64>,
    /// Whether nodes remove old tombstones. If they do, a get's answer may not reveal a delete that
    /// is missing from the journals, so checking must stop at any skipped part of a journal.
    reaps: bool,
    /// All successful answers in the journals, as the request's id and a hash of the returned
    /// values. An answer that a node sent twice therefore counts once.
    answers: BTreeSet<(RequestId, u64)>,
    /// How many of the `answers` were passed to the history checker.
    judged: u64,
    /// The first reason to suspect that the journals lack some answers. If there is one, no
    /// property is reported to hold.
    doubt: Option<String>,
    order: Order,
}

struct Latest {
    key: Key,
    sequence: u64,
    is_get: bool,
    is_open: bool,
}

/// The verdicts on the history of the clients.
pub struct ClientVerdicts {
    /// Whether some node is still running and writing its journal, so that its latest steps may be
    /// missing.
    pub is_running: bool,
    pub operations: u64,
    pub answers: u64,
    pub judged: u64,
    /// The reason why checking stopped early; `None` if all operations were checked.
    pub end: Option<String>,
    pub findings: Vec<Finding>,
    /// The properties that the run has violated although a theorem guarantees them for the run's
    /// settings and faults. Any entry makes the audit fail.
    pub guaranteed: Vec<Property>,
    /// The number of nodes, and their settings.
    cluster: (u32, Settings),
    /// The number of faults of each kind. Journals do not record network faults, so those have the
    /// count `u64::MAX`, which means any number.
    faults: Vec<(Fault, u64)>,
}

impl ClientVerdicts {
    /// Describes the first violated property as input for `--minimise`. Returns `None` if the
    /// clients' history violates no property.
    pub fn incident(&self) -> Option<Incident> {
        let property = self.broken().next()?;
        let operations: Vec<_> = Op::ALL.iter().map(|op| (*op, true)).collect();
        Some(incident(self.cluster, property, &operations, &self.faults))
    }

    /// Whether the audit had to stop checking the clients' answers, or could check none of them.
    pub fn is_partial(&self) -> bool {
        self.end.is_some() || (self.judged == 0 && self.answers > 0)
    }

    /// Returns the properties that the history violates.
    pub fn broken(&self) -> impl Iterator<Item = Property> {
        let broken = self.findings.iter().filter(|it| it.verdict == Verdict::Refuted);
        broken.map(|finding| finding.property)
    }

    /// Returns a sentence that explains why this cluster's settings do not guarantee `property`.
    /// Returns `None` if they guarantee it, or if the answer is not known.
    pub fn known(&self, property: Property) -> Option<String> {
        let cluster = small(self.cluster.0, self.cluster.1);
        let promise = *Promise::ALL.iter().find(|promise| promise.property() == property)?;
        match known(&cluster, promise)? {
            [] => None,
            ways => Some(broken(promise, ways)),
        }
    }
}

impl Clients {
    pub(super) fn new(nodes: &[NodeId], settings: &Settings) -> Clients {
        let is_register = settings.versioning == Versioning::LastWriterWins;
        Clients {
            judge: Judge::new(if is_register { Store::Register } else { Store::Siblings }),
            latest: BTreeMap::new(),
            nodes: nodes.iter().map(|node| (*node, false)).collect(),
            steps: 0,
            restarts: 0,
            losses: 0,
            is_beyond_theorems: false,
            end: None,
            puts: BTreeSet::new(),
            gaps: BTreeMap::new(),
            reaps: settings.reap,
            answers: BTreeSet::new(),
            judged: 0,
            doubt: None,
            order: Order::default(),
        }
    }

    /// Records a reason to suspect that the journals lack some answers. The recorded answers are
    /// still checked and can refute a property, but no property will be reported to hold.
    pub(super) fn doubt(&mut self, why: String) {
        self.doubt.get_or_insert(why);
    }

    pub(super) fn take(&mut self, (node, name): (NodeId, &str), event: &JournalEvent) {
        match event {
            JournalEvent::Step(step) => {
                self.steps += 1;
                self.order.take(node, self.steps, step);
                self.answers.extend(step.effects.0.iter().filter_map(success));
            }
            _ => self.doubt(format!("{name} took steps that were not re-executed")),
        }
        if self.end.is_none() {
            self.end = match event {
                JournalEvent::Step(step) => self.step((node, name), step).err(),
                JournalEvent::Skipped(Skipped { why, .. }) => (why.is_loss() || self.reaps)
                    .then(|| format!("a part of the journal of {name} is missing")),
                JournalEvent::Differs(_) => {
                    Some(format!("{name} did something else than the core"))
                }
            };
        }
    }

    pub(super) fn verdicts(self, cluster: (u32, Settings)) -> ClientVerdicts {
        let Clients { judge, restarts, losses, end, gaps, judged, doubt, .. } = self;
        let answers = self.answers.len() as u64;
        // Journals do not record network faults, so assume that they may have happened.
        let faults = vec![
            (Fault::Crash, restarts),
            (Fault::DiskLoss, losses),
            (Fault::Timeout, u64::MAX),
            (Fault::Drop, u64::MAX),
        ];
        let operations = judge.operations();
        let mut findings = judge.findings();
        // Drop the properties without a verdict. A check for lost writes needs a converged cluster,
        // and journals do not show whether the cluster has converged.
        findings.retain(|finding| finding.verdict != Verdict::NotJudged);
        let gap = gaps.iter().min_by_key(|(_, step)| **step).map(|(key, step)| {
            format!(
                "a put of {key} is missing from the journals or out of order, so that key is not checked from line {step} on. Keys with such a gap: {}",
                gaps.len()
            )
        });
        let skipped = (judged < answers)
            .then(|| "the others are out of order, or second answers to one get".into());
        let cause = end.clone().or(gap).or(doubt).or(skipped);
        let is_register = cluster.1.versioning == Versioning::LastWriterWins;
        for finding in findings.iter_mut().filter(|it| it.verdict == Verdict::Holds) {
            if let Some(cause) =
                cause.clone().or_else(|| self.order.doubt(finding.property, is_register))
            {
                let why = format!("No violation in {judged} of {answers} answers, but {cause}.");
                (finding.verdict, finding.why) = (Verdict::NotJudged, Some(why));
            }
        }
        let mut guaranteed = Vec::new();
        for finding in findings.iter_mut().filter(|it| it.verdict == Verdict::Refuted) {
            if let Some(assumption) = self.order.assumption(finding.property) {
                finding.why = finding.why.take().map(|why| format!("{why} {assumption}"));
            }
            if !self.is_beyond_theorems && is_proved(cluster, finding.property, losses) {
                guaranteed.push(finding.property);
            }
        }
        ClientVerdicts {
            is_running: false,
            operations,
            answers,
            judged,
            end,
            findings,
            guaranteed,
            cluster,
            faults,
        }
    }

    fn step(&mut self, (node, name): (NodeId, &str), step: &JournalStep) -> Result<(), String> {
        let has_started = self.nodes.get_mut(&node).is_some_and(|seen| {
            *seen |= matches!(step.input, Input::Start(Start::Bootstrap { .. }));
            *seen
        });
        if !has_started {
            return Err(format!(
                "the journal of {name} does not begin when the cluster was founded"
            ));
        }
        match &step.input {
            Input::Start(Start::Restart { .. }) => self.restarts += 1,
            Input::Start(Start::Amnesia { .. } | Start::Restored { .. }) => self.losses += 1,
            Input::Operator(Command::Down(_) | Command::Up(_))
            | Input::Operator(Command::Stage(Change::Replication(_))) => {
                self.is_beyond_theorems = true
            }
            Input::Import { .. } => {
                return Err(format!("{name} imported values, which no client has written"));
            }
            Input::Client { .. } | Input::Overload(_) if step.effects.0.iter().any(is_no_call) => {}
            Input::Client { request, .. } | Input::Overload(request) => self.call(request)?,
            Input::Peer { from, .. } if !self.nodes.contains_key(from) => {
                return Err(format!("the journal of {from} is missing"));
            }
            _ => {}
        }
        for effect in &step.effects.0 {
            if let Effect::Reply { id, answer } = effect {
                self.end(*id, answer)?;
            }
        }
        Ok(())
    }

    /// Passes a request to the history checker, unless it is outdated or a duplicate.
    fn call(&mut self, request: &Request) -> Result<(), String> {
        let RequestId { client, sequence } = request.id;
        let is_get = matches!(request.operation, Asked::Get);
        self.is_beyond_theorems |= request.quorum.is_some();
        if self.latest.get(&client).is_some_and(|before| before.sequence >= sequence) {
            // A later request of this client was already seen, so the history checker cannot accept
            // this one. If it is a new put, it may still take effect, so stop checking its key.
            if !is_get && !self.puts.contains(&request.id) {
                self.gaps.entry(request.key.clone()).or_insert(self.steps);
            }
            return Ok(());
        }
        let id = request.id.to_string();
        let operation = match &request.operation {
            Asked::Get => Operation::Read { is_final: false },
            Asked::Put { value, context } => {
                let context = context.as_ref().map(|context| context_name(context).into());
                let what = value.as_ref().map(value_name);
                let name = Name::unique(what.as_deref().unwrap_or("a delete"), &id);
                match value {
                    Some(_) => Operation::Write { name, context },
                    None => Operation::Delete { name, context },
                }
            }
        };
        if !is_get {
            self.puts.insert(request.id);
        }
        let (key, is_open) = (request.key.clone(), !self.gaps.contains_key(&request.key));
        let before = self.latest.insert(client, Latest { key, sequence, is_get, is_open });
        // If the client's previous get is unanswered, report it as refused, so that the session can
        // continue. Do not do this for a put, because it may still be applied. After an unanswered
        // put, the history checker ends the session at the client's next call.
        if before.is_some_and(|before| before.is_open && before.is_get) {
            self.tell(client, EventKind::Refused)?;
        }
        if !is_open {
            return Ok(());
        }
        self.tell(client, EventKind::Call(request.key.to_string().into(), operation))
    }

    /// Passes a request's first successful answer to the history checker. Failures are ignored,
    /// because after a failure the client may send the same request to another node.
    fn end(&mut self, id: RequestId, answer: &Answer) -> Result<(), String> {
        let what = match answer {
            Answer::Stored { .. } => EventKind::Stored,
            Answer::Found { siblings, context, .. } => {
                let value =
                    |value, by: &RequestId| Name::unique(&value_name(value), &by.to_string());
                let values = siblings.iter();
                let values = values.filter_map(|it| Some(value(it.value.as_ref()?, &it.by)));
                EventKind::Returned(values.collect(), Some(context_name(context).into()))
            }
            Answer::NotFound { context, .. } => {
                EventKind::Returned(vec![], Some(context_name(context).into()))
            }
            _ => return Ok(()),
        };
        let latest = self.latest.get_mut(&id.client);
        let Some(latest) = latest.filter(|it| it.is_open && it.sequence == id.sequence) else {
            return Ok(());
        };
        let is_recorded = match answer {
            Answer::Found { siblings, .. } => siblings.iter().all(|it| self.puts.contains(&it.by)),
            Answer::NotFound { deletes, .. } => deletes.iter().all(|it| self.puts.contains(it)),
            _ => true,
        };
        if !is_recorded {
            self.gaps.entry(latest.key.clone()).or_insert(self.steps);
        }
        if latest.is_get && self.gaps.contains_key(&latest.key) {
            return Ok(());
        }
        latest.is_open = false;
        self.tell(id.client, what).inspect(|()| self.judged += 1)
    }

    fn tell(&mut self, client: ClientId, what: EventKind) -> Result<(), String> {
        self.judge.take(&Event { line: self.steps, client: client.to_string().into(), what })
    }
}

/// Whether a theorem proves `property` for a cluster with these nodes and settings, in a run that
/// has lost `losses` disks.
fn is_proved((nodes, settings): (u32, Settings), property: Property, losses: u64) -> bool {
    let losses = u8::try_from(losses).unwrap_or(u8::MAX);
    let promise = Promise::ALL.iter().find(|promise| promise.property() == property);
    promise.is_some_and(|promise| proved(&small(nodes, settings), *promise, losses).is_some())
}

/// If `effect` is a successful answer to a client, returns the request's id and a hash of the
/// returned values (0 if there are none).
fn success(effect: &Effect) -> Option<(RequestId, u64)> {
    let Effect::Reply { id, answer } = effect else { return None };
    match answer {
        Answer::Stored { .. } | Answer::NotFound { .. } => Some((*id, 0)),
        Answer::Found { siblings, .. } => Some((*id, fingerprint(siblings))),
        _ => None,
    }
}

/// Whether `effect` shows that the node ignored a request as a duplicate, or refused it because the
/// node is not a member. Such a request must stay out of the history. A non-member exchanges few
/// messages, so mostly its clock orders its steps among those of other nodes. If that clock is
/// slow, the request appears too early, and the client's earlier requests would look outdated.
fn is_no_call(effect: &Effect) -> bool {
    matches!(
        effect,
        Effect::Reply { answer: Answer::Refused(Refusal::NotAMember), .. }
            | Effect::Note(Note::Ignored(Ignored::Duplicate))
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::door::{Ambient, Effects};
    use dynamo_protocol::message::Replicas;
    use dynamo_protocol::versions::{Context, Written};

    fn id(client: u64, sequence: u64) -> RequestId {
        RequestId { client: ClientId(client), sequence }
    }

    /// Returns the verdict on `regular` for a history in which one client sends `puts`, and then
    /// another client sends `gets`. A put is given as its key and sequence number. A get is given
    /// as its key and the sequence number of the put whose value it returns.
    fn regular(puts: &[(&str, u64)], gets: &[(&str, u64)]) -> Verdict {
        let mut clients = Clients::new(&[], &Settings::new(1, 1, 1));
        let mut ask = |id, key: &str, operation, answer| {
            clients.call(&Request { id, key: key.into(), operation, quorum: None }).unwrap();
            clients.end(id, &answer).unwrap();
        };
        for (key, put) in puts {
            let operation = Asked::Put { value: Some("v".into()), context: None };
            ask(id(1, *put), key, operation, Answer::Stored { replicas: Replicas::default() });
        }
        for (get, (key, put)) in (1..).zip(gets) {
            let siblings = vec![Written { by: id(1, *put), value: Some("v".into()) }];
            let (context, replicas) = (Context::Dotted(Default::default()), Replicas::default());
            ask(id(2, get), key, Asked::Get, Answer::Found { siblings, context, replicas });
        }
        let findings = clients.verdicts((1, Settings::new(1, 1, 1))).findings;
        findings.iter().find(|it| it.property == Property::Regular).unwrap().verdict
    }

    #[test]
    fn a_put_that_is_missing_or_out_of_order_refutes_nothing() {
        assert_eq!(regular(&[], &[("a", 1)]), Verdict::NotJudged);
        assert_eq!(regular(&[("b", 2), ("a", 1)], &[("a", 1)]), Verdict::NotJudged);
    }

    #[test]
    fn a_label_without_its_key_and_value_is_not_the_put() {
        for (key, value, verdict) in [
            ("a", Some("v"), Verdict::Holds),
            ("a", Some("w"), Verdict::Refuted),
            ("a", None, Verdict::Refuted),
            ("b", Some("v"), Verdict::Refuted),
        ] {
            let mut clients = Clients::new(&[], &Settings::new(1, 1, 1));
            let (context, replicas) = (Context::Dotted(Default::default()), Replicas::default());
            let put = Asked::Put { value: Some("v".into()), context: None };
            let stored = Answer::Stored { replicas: replicas.clone() };
            let siblings = vec![Written { by: id(1, 1), value: value.map(Into::into) }];
            let found = Answer::Found { siblings, context, replicas };
            for (id, key, operation, answer) in
                [(id(1, 1), "a", put, stored), (id(2, 1), key, Asked::Get, found)]
            {
                clients.call(&Request { id, key: key.into(), operation, quorum: None }).unwrap();
                clients.end(id, &answer).unwrap();
            }
            let findings = clients.verdicts((1, Settings::new(1, 1, 1))).findings;
            let regular = findings.iter().find(|it| it.property == Property::Regular).unwrap();
            assert_eq!(regular.verdict, verdict, "{key} {value:?}");
        }
    }

    #[test]
    fn a_late_duplicate_is_not_a_gap() {
        assert_eq!(regular(&[("a", 1), ("b", 2), ("a", 1)], &[("a", 1)]), Verdict::Holds);
    }

    #[test]
    fn a_non_members_refusal_and_its_duplicate_leave_no_gap() {
        let mut clients = Clients::new(&[], &Settings::new(1, 1, 1));
        clients.nodes.insert(NodeId(0), true);
        let refusal = Effect::Reply { id: id(1, 2), answer: Answer::Refused(Refusal::NotAMember) };
        let duplicate = Effect::Note(Note::Ignored(Ignored::Duplicate));
        // The client sends puts 1, 2 and 3. A non-member refuses put 2, but its slow clock sorts
        // that step first. A duplicate of put 2 arrives after put 3.
        for (put, effects) in [(2, vec![refusal]), (1, vec![]), (3, vec![]), (2, vec![duplicate])] {
            let operation = Asked::Put { value: None, context: None };
            let request = Request { id: id(1, put), key: "a".into(), operation, quorum: None };
            let input = Input::Client { request, ambient: Ambient::default() };
            let effects = Effects(effects);
            let step = JournalStep { number: 0, time_us: 0, input, effects, writes: Vec::new() };
            clients.step((NodeId(0), "n0"), &step).unwrap();
        }
        assert_eq!(clients.gaps, BTreeMap::new());
        assert_eq!(clients.puts, BTreeSet::from([id(1, 1), id(1, 3)]));
    }

    #[test]
    fn a_get_that_is_out_of_order_is_counted_and_forbids_holds() {
        for (gets, judged, verdict) in
            [([1, 2, 2], 2, Verdict::Holds), ([2, 1, 2], 1, Verdict::NotJudged)]
        {
            let settings = Settings::new(1, 1, 1);
            let mut clients = Clients::new(&[], &settings);
            clients.nodes.insert(NodeId(0), true);
            for id in gets.map(|get| id(1, get)) {
                let request = Request { id, key: "a".into(), operation: Asked::Get, quorum: None };
                let (context, replicas) =
                    (Context::Dotted(Default::default()), Replicas::default());
                let answer = Answer::NotFound { context, replicas, deletes: Vec::new() };
                let input = Input::Client { request, ambient: Ambient::default() };
                let effects = Effects(vec![Effect::Reply { id, answer }]);
                let step =
                    JournalStep { number: 0, time_us: 0, input, effects, writes: Vec::new() };
                clients.take((NodeId(0), "n0"), &JournalEvent::Step(step));
            }
            let all = clients.verdicts((1, settings));
            assert_eq!((all.judged, all.answers, all.findings[0].verdict), (judged, 2, verdict));
        }
    }

    #[test]
    fn a_put_that_only_the_clocks_place_before_its_winner_is_not_judged() {
        for (node_of_loser, verdict) in [(0, Verdict::Holds), (1, Verdict::NotJudged)] {
            let settings =
                Settings { versioning: Versioning::LastWriterWins, ..Settings::new(2, 1, 1) };
            let mut clients = Clients::new(&[], &settings);
            let (value, replicas) = (Some("v".into()), Replicas::default());
            let put = Asked::Put { value: value.clone(), context: None };
            let stored = Answer::Stored { replicas: replicas.clone() };
            let (siblings, context) =
                (vec![Written { by: id(2, 1), value }], Context::Dotted(Default::default()));
            let steps = [
                (node_of_loser, put.clone(), stored.clone()),
                (0, put, stored),
                (0, Asked::Get, Answer::Found { siblings, context, replicas }),
            ];
            for (client, (node, operation, answer)) in (1..).zip(steps) {
                let request =
                    Request { id: id(client, 1), key: "a".into(), operation, quorum: None };
                let effects = Effects(vec![Effect::Reply { id: request.id, answer }]);
                let input = Input::Client { request, ambient: Ambient::default() };
                let step =
                    JournalStep { number: 0, time_us: 0, input, effects, writes: Vec::new() };
                clients.nodes.insert(NodeId(node), true);
                clients.take((NodeId(node), "n"), &JournalEvent::Step(step));
            }
            let findings = clients.verdicts((2, settings)).findings;
            assert_eq!(
                findings.iter().find(|it| it.property == Property::Regular).unwrap().verdict,
                verdict
            );
        }
    }

    #[test]
    fn a_stale_get_at_another_node_names_the_error_of_the_clocks_that_it_can_bear() {
        for (reader, node_of_get, needs_clocks) in [(2, 1, true), (2, 0, false), (1, 1, false)] {
            let settings = Settings::new(2, 1, 1);
            let mut clients = Clients::new(&[], &settings);
            let (context, replicas) = (Context::Dotted(Default::default()), Replicas::default());
            let put = Asked::Put { value: Some("v".into()), context: None };
            let stored = Answer::Stored { replicas: replicas.clone() };
            let nothing = Answer::NotFound { context, replicas, deletes: Vec::new() };
            for (id, node, time_us, operation, answer) in [
                (id(1, 1), 0, 500_000, put, stored),
                (id(reader, 2), node_of_get, 3_000_000, Asked::Get, nothing),
            ] {
                let request = Request { id, key: "a".into(), operation, quorum: None };
                let effects = Effects(vec![Effect::Reply { id, answer }]);
                let input = Input::Client { request, ambient: Ambient::default() };
                let step = JournalStep { number: 0, time_us, input, effects, writes: Vec::new() };
                clients.nodes.insert(NodeId(node), true);
                clients.take((NodeId(node), "n"), &JournalEvent::Step(step));
            }
            let findings = clients.verdicts((2, settings)).findings;
            let regular = findings.iter().find(|it| it.property == Property::Regular).unwrap();
            let why = regular.why.as_deref().unwrap();
            assert_eq!(regular.verdict, Verdict::Refuted);
            assert_eq!(why.contains("clocks"), needs_clocks, "{why}");
            assert_eq!(why.contains("differ by less than 2500.000 ms"), needs_clocks, "{why}");
        }
    }

    #[test]
    fn a_gap_does_not_hide_a_stale_read_of_another_key() {
        assert_eq!(regular(&[("b", 2), ("b", 3)], &[("a", 1), ("b", 2)]), Verdict::Refuted);
    }
}
