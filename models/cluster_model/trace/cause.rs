//! Says in one sentence how a run came to its end: its faults, and then the deciding answer.

use super::{Event, Trace};
use crate::properties::availability::looks_ahead;
use crate::{Action, Puts, client_of};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Answer, AnyLayout, Message, Refusal, Replicas};
use dynamo_protocol::words::listed;
use dynamo_scenario::internal::names_request;
use dynamo_scenario::{ClientOutcome, Op, Property};

/// The cause of the outcome `line`, or else of the run's violation.
pub fn cause(run: &Trace, line: Option<&ClientOutcome>) -> String {
    let is_about_answer =
        line.is_some() || run.breaks_an_answer() || run.property == Some(Property::NoFalseFailure);
    let answer = if is_about_answer { run.last_answer(line) } else { None };
    let answer = false_refusal(run).or(answer);
    let faults = run.faults().join(", ");
    let text = match (faults.is_empty(), answer.or_else(|| run.result())) {
        (true, None) => "No fault is needed".into(),
        (true, Some(end)) if run.property.as_ref().is_some_and(looks_ahead) => end,
        (true, Some(end)) => format!("Without any fault, {end}"),
        (false, None) => faults,
        (false, Some(end)) => format!("{faults}, and {end}"),
    };
    let mut text = run.model.readable(&text) + ".";
    if !text.as_bytes()[1].is_ascii_digit() {
        text[..1].make_ascii_uppercase();
    }
    text
}

/// A clause on a refused put that a node stores, if that is how `run` violates its property.
pub fn false_refusal(run: &Trace) -> Option<String> {
    let (put, holder) = run.model.false_refusal(run.last())?;
    let name = run.model.plan().put_name(put);
    (run.property == Some(Property::NoFalseFailure))
        .then(|| format!("the client was told that {name} is refused, but {holder} stores it"))
}

/// A sentence on a put that went to a dead node, because its sender had not noticed the crash.
pub fn unnoticed_crash(run: &Trace) -> Option<String> {
    for flight in &run.flights {
        let (state, from, to) = (run.before(flight.sent), flight.from, flight.to);
        let is_lost = |step: &usize| {
            matches!(run.steps[*step].action, Action::Lose(_)) && run.before(*step).up(to).is_none()
        };
        if matches!(flight.message, Message::AnyLayout(AnyLayout::Forward(_)))
            && flight.ends.iter().any(is_lost)
            && state.up(from).is_some_and(|it| it.suspects().all(|peer| peer != to))
        {
            let dead =
                run.before(flight.ends[0]).nodes.iter().filter(|it| it.up().is_none()).count();
            return Some(format!(
                "In this run, {from} has not noticed the crash of {to} yet. To ask about the time after \
                 all have noticed, replace the crash by `down = {dead}` in [faults]."
            ));
        }
    }
    None
}

impl Trace {
    fn faults(&self) -> Vec<String> {
        let down = self.model.down().chosen();
        let mut all = Vec::new();
        let scenario = self.model.scenario();
        if scenario.has_skew()
            && (1..self.nodes() as u64).any(|it| scenario.skew(it) != scenario.skew(0))
        {
            all.push("the clocks disagreed".into());
        }
        if !down.is_none() {
            all.push(format!(
                "{down} {} down",
                if down.nodes().count() == 1 { "was" } else { "were" }
            ));
        }
        for (place, step) in self.steps.iter().enumerate() {
            if !self.model.is_part_of_down(&self.before(place).run, &step.action)
                && let Some(fault) = self.fault(place)
                && !all.contains(&fault)
            {
                all.push(fault);
            }
        }
        all
    }

    fn fault(&self, place: usize) -> Option<String> {
        let step = &self.steps[place];
        let side = |set: &u8| listed((0..8).filter(|it| set >> it & 1 == 1).map(NodeId), " and ");
        Some(match &step.action {
            Action::Crash(node) if step.after.host(*node).disk().is_older() => {
                format!("{node} went back to a backup")
            }
            Action::Crash(node) if self.last().up(*node).is_some() => {
                format!("{node} had crashed and restarted")
            }
            Action::Crash(node) => format!("{node} had crashed"),
            Action::Recover(node) if self.model.down().has(node.0) => format!("{node} came back"),
            Action::LoseDisk(node) => format!("{node} lost its disk"),
            Action::Fill(node) => format!("the disk of {node} was full"),
            Action::Partition(far) => format!("a partition cut off {}", side(far)),
            Action::OneWayPartition(far) => format!("the others could not hear {}", side(far)),
            Action::Drop(it) => format!("a message from {} to {} was lost", it.from, it.to),
            Action::Duplicate(it) => format!("a message reached {} twice", it.to),
            Action::Fire { node, premature: true, .. } => format!("{node} timed out too early"),
            Action::Suspect { node, peer } if step.after.spent != self.before(place).spent => {
                format!("{node} suspected {peer}")
            }
            Action::Repeat { node, .. } => format!("a put reached {node} twice"),
            Action::LoseAnswer { client, .. } => format!("an answer to c{client} was lost"),
            Action::ExpireTombstones(_) => "the tombstones expired".into(),
            Action::ExpireHint { home, .. } => format!("the hint for {home} expired"),
            _ => return None,
        })
    }

    /// Like [`Trace::why`], without its unbounded searches.
    fn result(&self) -> Option<String> {
        let property = self.property?;
        if looks_ahead(&property) {
            let vague = "for some choice of failed nodes, no new request of that kind succeeds";
            return Some(self.briefly_never_answered(property).unwrap_or_else(|| vague.into()));
        }
        if !property.is_about_convergence() {
            return self.why();
        }
        for (index, key) in self.model.plan().keys().iter().enumerate() {
            let held = self.model.held(self.last()).shared(self.model.plan().puts_of(index));
            for node in self.last().nodes.iter().filter_map(|it| it.up()) {
                let own = self.held_by(node.id(), self.steps.len());
                let lacking = held.without(self.last().run.ghost.covered_by(own));
                if node.ring().preference_list(key).contains_primary(node.id())
                    && !lacking.is_empty()
                {
                    return Some(format!(
                        "the owner {} still lacks {}",
                        node.id(),
                        self.names(lacking)
                    ));
                }
            }
        }
        Some("the nodes never come to agree".into())
    }

    /// Explains the last answer. Among those that `line` names, a failure or a stale get comes first.
    fn last_answer(&self, line: Option<&ClientOutcome>) -> Option<String> {
        let mut usual = None;
        for (place, step) in self.steps.iter().enumerate().rev() {
            let counts = |client: usize| {
                let request = (client, self.before(place).run.clients[client].done.into());
                line.is_none_or(|it| names_request(it, request))
            };
            if let Action::GiveUp { client, node } = step.action
                && counts(client)
            {
                return Some(format!("c{client} got no answer from {node}"));
            }
            for event in &step.events {
                if let Event::Answers { node, client, answer } = event
                    && counts(*client)
                {
                    let words = self.answer_words(place, (*node, *client), answer);
                    let is_usual = match answer {
                        Answer::Stored { .. } => true,
                        Answer::Found { .. } | Answer::NotFound { .. } => {
                            self.missing(place, *client, self.model.returned(answer))?.is_empty()
                        }
                        _ => false,
                    };
                    if line.is_none() || !is_usual {
                        return words;
                    }
                    usual = usual.or(words);
                }
            }
        }
        usual
    }

    fn answer_words(
        &self,
        place: usize,
        (node, client): (NodeId, usize),
        answer: &Answer,
    ) -> Option<String> {
        Some(match answer {
            Answer::Stored { replicas } => format!("{} stored the write", who(replicas)),
            Answer::Found { replicas, .. } | Answer::NotFound { replicas, .. } => {
                let step = &self.steps[place];
                let key = self.key_read(self.before(place), client, &step.action)?;
                if let Some(what) = self.invention(&step.after.run.ghost, key, answer) {
                    return Some(format!("{node} answered with {what}"));
                }
                let how =
                    self.read_words((place, client), replicas, self.model.returned(answer))?;
                format!("{} answered {how}", who(replicas))
            }
            Answer::QuorumUnavailable { got, need } => {
                format!("only {got} of the {need} needed replicas answered")
            }
            Answer::TimedOut => {
                let forward = self.flights.iter().rfind(|it| {
                    matches!(&it.message, Message::AnyLayout(AnyLayout::Forward(put)) if client_of(put.id.client) == client)
                        && (self.time_of_call(client, place)..=place).contains(&it.sent)
                });
                match forward {
                    Some(it) => {
                        format!("{node} forwarded the put to {} and got no answer in time", it.to)
                    }
                    None => format!("the request timed out at {node}"),
                }
            }
            Answer::Refused(Refusal::LevelTooHigh) => {
                format!("{node} found too few replicas for this level")
            }
            Answer::Refused(why) => {
                format!("{node} refused the request ({})", why.to_string().split(';').next()?)
            }
            Answer::OtherSession { .. } => format!("{node} had forgotten the client's session"),
        })
    }

    fn read_words(
        &self,
        (place, client): (usize, usize),
        replicas: &Replicas,
        returned: Puts,
    ) -> Option<String> {
        let plan = self.model.plan();
        let missing = self.missing(place, client, returned)?;
        if missing.is_empty() {
            return Some(match returned.len() {
                0 => "before any write had reached a node".into(),
                _ if returned.iter().all(|it| plan.step_of(it).op == Op::Delete) => {
                    "after the delete".into()
                }
                1 => format!("with {}", self.names(returned)),
                _ => format!("with the siblings {}", self.names(returned)),
            });
        }
        let nodes = Vec::from_iter(replicas.primaries.iter().chain(&replicas.fallbacks));
        let names = self.names(missing);
        if nodes
            .iter()
            .any(|it| self.had_met(**it, missing, self.time_of_copy(**it, client, place)))
        {
            return Some(format!(
                "without {names}{}",
                self.replacement(missing, returned).unwrap_or_default()
            ));
        }
        if !(0..self.nodes() as u64).any(|it| self.had_met(NodeId(it), missing, place + 1)) {
            return Some(format!("without {names}, which no node had stored"));
        }
        Some(format!("before {names} reached {}", if nodes.len() == 1 { "it" } else { "them" }))
    }

    fn time_of_call(&self, client: usize, place: usize) -> usize {
        let is_call = |it: &super::Step| it.client_call(self).is_some_and(|call| call.0 == client);
        self.steps[..=place].iter().rposition(is_call).unwrap_or(place)
    }

    /// The writes that have begun, and that the answer in the step `place` does not reflect.
    fn missing(&self, place: usize, client: usize, returned: Puts) -> Option<Puts> {
        let ghost = &self.steps[place].after.run.ghost;
        let key = self.key_read(self.before(place), client, &self.steps[place].action)?;
        Some(
            ghost.called.shared(self.model.plan().puts_of(key)).without(ghost.covered_by(returned)),
        )
    }

    /// The step in which `node` read its copy for the get that the step `place` answers.
    fn time_of_copy(&self, node: NodeId, client: usize, place: usize) -> usize {
        let call = self.time_of_call(client, place);
        let copy = self.flights.iter().rfind(|it| {
            matches!(&it.message, Message::AnyLayout(AnyLayout::Copy { id, .. }) if client_of(id.client) == client)
                && it.from == node
                && (call..=place).contains(&it.sent)
        });
        copy.map_or(call, |it| it.sent)
    }

    /// Whether `node` has held or received one of `puts` before the step `end`.
    fn had_met(&self, node: NodeId, puts: Puts, end: usize) -> bool {
        let mut met = self.held_by(node, end);
        for (place, step) in self.steps[..end].iter().enumerate() {
            met = met.with(self.held_by(node, place));
            if let Action::Deliver(it) | Action::Duplicate(it) = &step.action
                && it.to == node
                && !it.message.is_answer()
            {
                for (key, object) in it.message.objects() {
                    let of_key = |key| self.model.puts_in(&step.after.run.ghost, key, object);
                    met = met.with(key.map(of_key).unwrap_or_default());
                }
            }
        }
        !met.shared(puts).is_empty()
    }

    fn held_by(&self, node: NodeId, step: usize) -> Puts {
        self.puts_on(self.before(step).host(node))
    }
}

/// Such as `n1 and the fallback n3`.
fn who(replicas: &Replicas) -> String {
    let fallbacks = replicas.fallbacks.iter().map(|it| format!("the fallback {it}"));
    listed(replicas.primaries.iter().map(NodeId::to_string).chain(fallbacks), " and ")
}
