//! The answers that the coarse form guesses. A guessed put that needs a second replica fails. A guessed
//! get fails, or returns what the protocol code makes of any two objects of the pool.
//!
//! A real get has three more effects. Its repair is a silent merge (`premises/reads.rs`). Its faults only take
//! runs away. And `suspects.rs` allows the suspicions that it leaves.
//!
//! For `linearizable`, a guess begins and ends in two steps, and is regular. The first get that is
//! not regular can be the real one, and is then not linearizable either.

use crate::abstraction::caches::{Caches, cached};
use crate::abstraction::steps::Meet;
use crate::abstraction::{AbstractState, Abstraction};
use crate::packed::cache::key;
use crate::state::event::Event;
use crate::state::plan::request_id;
use crate::state::{Action, Host, State};
use crate::subsets::narrowed::ANY_NODE;
use dynamo_protocol::door::{Ambient, Effect};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::message::{Answer, AnyLayout, Operation, Request};
use dynamo_protocol::versions::Object;
use dynamo_scenario::Property;

/// The clients and the history after a guess.
#[derive(Clone, Copy, PartialEq)]
pub(in crate::abstraction) struct Guess {
    scene: u32,
    is_linearizable: bool,
}

impl Abstraction {
    /// Whether a guess only lets other steps happen, so that it can come before them all.
    pub(in crate::abstraction) fn is_idle_guess(
        &self,
        state: &AbstractState,
        client: usize,
    ) -> bool {
        client < self.model().plan().clients()
            && !self.is_judged(state, client)
            && !self.is_answer_read(state, client)
    }

    /// Whether the client's present request is a get whose result matters to a later step.
    fn is_answer_read(&self, state: &AbstractState, client: usize) -> bool {
        let (plan, step) = (self.model().plan(), usize::from(self.script(state, client).done));
        let Some(get) = plan.step(client, step).filter(|it| !it.is_put()) else { return false };
        let is_compared = self.open.contains(&Property::MonotonicReads)
            && plan.reads_later(client, step + 1, plan.key(get));
        self.model().has_history()
            || is_compared
            || plan.needs_context(client, step + 1, plan.key(get))
    }

    /// Takes the next step of the guessed request of `client`. The final read is never guessed.
    pub(in crate::abstraction) fn guess(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        client: usize,
        meet: &mut Meet<'_>,
    ) {
        if client == self.model().plan().clients() {
            return;
        }
        let is_read = self.is_answer_read(state, client);
        let read = key([state.real.scene, state.pool, client as u32, is_read.into()]);
        let ask = |caches: &mut Caches| {
            caches.abstraction.guess_lists.add(self.guesses(state, client, is_read))
        };
        let list = cached(caches, |answers| &mut answers.guesses, read, ask);
        for guess in caches.abstraction.guess_lists.get(list) {
            let mut after = state.clone();
            self.set_scene(&mut after.real, guess.scene);
            after.real.violated.judge(Property::Linearizable, guess.is_linearizable);
            meet(None, false, after);
        }
    }

    fn guesses(&self, state: &AbstractState, client: usize, is_read: bool) -> Vec<Guess> {
        let (model, script) = (self.model(), self.script(state, client));
        let plain =
            |after: &State| Guess { scene: self.real.pack_scene(after), is_linearizable: true };
        let mut begun = self.real.unpack_without_network(&state.real);
        if script.waiting.is_none() {
            model.begin(&mut begun, client, script.done.into(), NodeId(0));
            if is_read && model.has_history() {
                return vec![plain(&begun)];
            }
        }
        let mut failed = begun.clone();
        model.give_up(&mut failed, client);
        let mut all = vec![plain(&failed)];
        let Some(waiting) = begun.run.clients[client].waiting.as_ref().filter(|_| is_read) else {
            return all;
        };
        let id = request_id(client, script.session, script.done.into());
        for answer in &self.answers_from(state.pool)[usize::from(waiting.key)] {
            let mut after = begun.clone();
            let answered = model.answer(&mut after, id, answer).filter(|_| model.has_history());
            let is =
                |property| answered.iter().all(|it| model.answer_is_right(property, &after, it));
            if is(Property::Regular) {
                all.push(Guess { is_linearizable: is(Property::Linearizable), ..plain(&after) });
            }
        }
        all
    }

    /// The request that a guess has begun between two states.
    pub(in crate::abstraction) fn guessed_call(
        &self,
        before: &AbstractState,
        after: &AbstractState,
    ) -> Option<Action> {
        let begun = |it: &crate::state::Client| it.done + u8::from(it.waiting.is_some());
        let mut clients = 0..self.model().plan().clients();
        let client =
            clients.find(|it| begun(self.script(before, *it)) < begun(self.script(after, *it)))?;
        Some(Action::Call { client, node: ANY_NODE, what: String::new() })
    }

    /// For each key, the answers that a get can give with the objects of `pool`.
    fn answers_from(&self, pool: u32) -> &[Vec<Answer>] {
        let of_key = |key: &Key| {
            let objects = self.pools[pool].all.iter().filter(|it| it.0 == *key);
            let copies = Vec::from_iter(objects.map(|it| Some(&it.1)).chain([None]));
            let mut answers = Vec::new();
            for &own in &copies {
                for &others in &copies {
                    let answer = self.answer_from(key, own, others);
                    answers.extend(answer.filter(|it| !answers.contains(it)));
                }
            }
            answers
        };
        self.pools[pool]
            .answers
            .get_or_init(|| self.model().plan().keys().iter().map(of_key).collect())
    }

    /// The answer of the first owner, if it has the copy `own` and the other replicas have `others`.
    fn answer_from(
        &self,
        key: &Key,
        own: Option<&Object>,
        others: Option<&Object>,
    ) -> Option<Answer> {
        let (model, id) = (self.model(), request_id(0, 0, 0));
        let owner = model.config().ring().preference_list(key).primaries()[0];
        let mut host = Host::clone(self.founded.host(owner));
        if let Some(own) = own {
            host.take(model.variant(), &Event::Import(key.clone(), own.clone()));
        }
        let get = Request { id, key: key.clone(), operation: Operation::Get, quorum: None };
        let mut effects = host.take(model.variant(), &Event::Request(get, Ambient::default()))?.0;
        for copy in self.arrivals(&host, &AnyLayout::Copy { id, object: others.cloned() }) {
            effects.extend(host.take(model.variant(), &copy)?.0);
        }
        effects.into_iter().find_map(|effect| match effect {
            Effect::Reply { answer, .. } => Some(answer),
            _ => None,
        })
    }
}
