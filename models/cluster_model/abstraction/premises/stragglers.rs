//! Checks that a get which has answered its client does only read repair, however late it ends.
//!
//! The abstraction ends such a get immediately, while a real node keeps it open for late responses.
//! So the abstract node is *ahead* of the real one. The check replays the later steps of the
//! abstract node on the real node, and tries to end the get after each step. Each step must have
//! the same effects at both nodes. After the get has ended, the nodes must be equal, apart from
//! merges.
//!
//! To save time, gets with the same id and the same effect on their own node form a group, called a
//! *sort*. Each later node state is tested with only one get of each sort.

use super::commutes::request_of;
use crate::abstraction::Abstraction;
use crate::abstraction::backups::keep_in_buffer;
use crate::abstraction::met::Met;
use crate::abstraction::roles::Role;
use crate::evaluation::shown::objects;
use crate::packed::premise::{Checked, GoesOn, PremiseError, each, ensure};
use crate::state::event::{self, Event};
use crate::state::hashed::fingerprint;
use crate::state::plan::client_of;
use crate::state::{Hashed, Host};
use dynamo_engine::Threads;
use dynamo_protocol::door::{Effect, Timer};
use dynamo_protocol::ids::{Key, NodeId, RequestId};
use dynamo_protocol::inspect::OpenRequest;
use dynamo_protocol::message::AnyLayout;
use dynamo_protocol::store::Durability;
use dynamo_protocol::versions::Object;
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// For each node state (by interned number), the steps that lead from it to other node states.
type Graph = BTreeMap<u32, Vec<Step>>;

struct Step {
    event: Event,
    is_buffered_merge: bool,
    next: u32,
}

/// A get that has answered its client, but still waits for late responses. `node` is its
/// coordinator, and `pool` is the interned set of objects that these responses may carry.
#[derive(Clone, Copy)]
struct Get {
    id: RequestId,
    node: u8,
    pool: u32,
}

impl Abstraction {
    pub(super) fn gets_end_with_repair(
        &self,
        threads: (Threads, GoesOn<'_>),
        met: &Met,
    ) -> Checked {
        let (hosts, mut sorts) = (&self.real.parts.hosts, BTreeMap::<_, Vec<_>>::new());
        for (&pool, in_pool) in &met.pools {
            for &(node, real, ahead) in &in_pool.stragglers {
                let host = &hosts[real].host;
                let Some(id) = self.straggler(host) else { continue };
                let ended = host.after(self.model().config(), &Event::Timer(Timer::Straggler(id)));
                let copies = |host: &Host| fingerprint(&Vec::from_iter(objects(host.disk())));
                let sort = (node, id, copies(host), ended.map(|(host, _)| copies(&host)));
                sorts.entry(sort).or_default().push((Get { id, node, pool }, real, ahead));
            }
        }
        if sorts.is_empty() {
            return Ok(());
        }
        let graph = self.graph(threads, met)?;
        let follow = |mut gets: Vec<(Get, u32, u32)>| {
            // Sort by hashes, to make the check deterministic. Interned numbers would not do that,
            // because they depend on the timing of the search's threads.
            gets.sort_by_key(|(get, real, _)| (hosts[*real].hash, self.pools[get.pool].hash));
            let (mut seen, goes_on) = (HashSet::new(), threads.1);
            let later = self.later_hosts(met, gets.iter().map(|it| it.0.pool).collect());
            gets.into_iter().try_for_each(|(get, real, ahead)| {
                goes_on().then_some(()).ok_or(PremiseError::Unfinished)?;
                self.follow(&graph, &later, &mut seen, get, (Host::clone(&hosts[real].host), ahead))
            })
        };
        threads.0.share(sorts.into_values().collect(), follow).into_iter().collect()
    }

    /// Returns the node states that can occur later in a run whose pool is one of `pools`. A pool
    /// (the set of objects that owners may merge) only grows during a run. So these are the states
    /// that the search has visited with one of `pools`, or with a superset of one.
    fn later_hosts(&self, met: &Met, pools: BTreeSet<u32>) -> HashSet<u32> {
        let mut hosts = HashSet::new();
        for (&later, in_pool) in &met.pools {
            if pools.iter().any(|&pool| self.pools[pool].is_within(&self.pools[later])) {
                hosts.extend(in_pool.hosts.iter().map(|(_, host)| host));
            }
        }
        hosts
    }

    /// Builds the graph of all visited node states. Its edges are the steps that the search has
    /// taken, and the possible background merges.
    fn graph(&self, threads: (Threads, GoesOn<'_>), met: &Met) -> Checked<Graph> {
        let mut pools: BTreeMap<_, Vec<u32>> = BTreeMap::new();
        for (pool, in_pool) in &met.pools {
            in_pool.hosts.iter().for_each(|host| pools.entry(*host).or_default().push(*pool));
        }
        let graph = each(threads, &Vec::from_iter(pools), |&((node, host), ref pools), graph| {
            let objects = BTreeSet::from_iter(pools.iter().flat_map(|it| &self.pools[*it].all));
            let mut steps = Vec::new();
            for event in met.events.get(&host).into_iter().flatten().cloned() {
                let Some(step) = self.model().handled(&self.real.parts.hosts[host].host, &event)
                else {
                    continue;
                };
                let after =
                    self.normalised(&step.host, None).map_or(step.host.clone(), Hashed::new);
                let next = self.real.pack_host(node.into(), &after);
                steps.push(Step { event, is_buffered_merge: false, next });
            }
            let caches = &mut *self.caches.mine();
            for object in objects {
                for &durability in self.durabilities() {
                    let next = self.merged(caches, (node, host), object, durability);
                    let event = Event::Import(object.0.clone(), object.1.clone());
                    steps.push(Step {
                        event,
                        is_buffered_merge: durability == Durability::Buffered,
                        next,
                    });
                }
            }
            steps.sort_by_cached_key(|step| fingerprint(&step.event));
            graph.push((host, steps));
            Ok(())
        })?;
        Ok(graph.into_iter().collect())
    }

    fn follow(
        &self,
        graph: &Graph,
        later: &HashSet<u32>,
        seen: &mut HashSet<u32>,
        get: Get,
        first: (Host, u32),
    ) -> Checked {
        let mut open = vec![first];
        while let Some((real, ahead)) = open.pop() {
            let steps = graph.get(&ahead).into_iter().flatten();
            for Step { event, is_buffered_merge, next } in steps {
                if !later.contains(next) || !self.can_follow(get.id, event) {
                    continue;
                }
                // Skip a background merge that leads to no new node state. It sends nothing, so
                // there are no effects to compare either.
                if matches!(event, Event::Import(..)) && (*next == ahead || seen.contains(next)) {
                    continue;
                }
                let Some((mut after, effects)) = real.after(self.model().config(), event) else {
                    continue;
                };
                if *is_buffered_merge {
                    keep_in_buffer(&mut after, &real);
                }
                let theirs = self.model().handled(&self.real.parts.hosts[ahead].host, event);
                ensure(theirs.is_some_and(|it| it.effects == effects), || {
                    format!(
                        "an answered get changes the effects of a later step: n{} {}",
                        get.node, get.id
                    )
                })?;
                if *next != ahead && seen.insert(*next) {
                    let real = self.normalised(&after, Some(get.id)).unwrap_or(after);
                    self.ends_with_repair(get, &real, *next)?;
                    open.push((real, *next));
                }
            }
        }
        Ok(())
    }

    /// Whether `event` can happen after the request `get` has answered its client. This filter is
    /// needed because the search records events by node state, and may have seen the same state
    /// earlier in a run. A client's earlier request cannot begin again, and no request begins after
    /// the checker's final read.
    fn can_follow(&self, get: RequestId, event: &Event) -> bool {
        let client = client_of(get.client);
        let is_earlier =
            |id: RequestId| client == client_of(id.client) && id.sequence <= get.sequence;
        match event {
            Event::Request(it, _) => client != self.model().plan().clients() && !is_earlier(it.id),
            _ => request_of(event) != Some(get),
        }
    }

    /// Checks that ending the get at the node state `real` does only read repair. The node must
    /// send only repair messages, and must then equal the state `ahead`, apart from background
    /// merges. The check ends the get by its timeout alone, and also after each possible late
    /// response from the replicas.
    fn ends_with_repair(&self, Get { id, node, pool }: Get, real: &Host, ahead: u32) -> Checked {
        let merged = || self.closure(&mut self.caches.mine(), node, ahead, pool);
        let copies = late_copies(real, id, &self.pools[pool].all);
        for late in copies.map(|copy| self.arrivals(real, &copy)).chain([Vec::new()]) {
            let (mut host, mut is_silent) = (real.clone(), true);
            for event in late.into_iter().chain([Event::Timer(Timer::Straggler(id))]) {
                let Some(effects) = host.take(self.model().variant(), &event) else { continue };
                is_silent &= event::sent(&effects, NodeId(node.into()))
                    .all(|it| self.role(&it) == Role::Repair)
                    && !effects.0.iter().any(|effect| matches!(effect, Effect::Reply { .. }));
            }
            let is_host = |it: &u32| *self.real.parts.hosts[*it].host == host;
            let has_merged = is_host(&ahead) || merged().iter().any(is_host);
            ensure(is_silent && has_merged, || {
                format!("an answered get does more than repair after later steps: n{node} {id}")
            })?;
        }
        Ok(())
    }
}

/// Returns the responses that a replica may send to the get `id` at `host`: one for each object of
/// the get's key in `known`, and one without an object.
pub(super) fn late_copies<'a>(
    host: &Host,
    id: RequestId,
    known: &'a [(Key, Object, u128)],
) -> impl Iterator<Item = AnyLayout> + use<'a> {
    let key = match host.up().and_then(|node| node.progress([id]).requests.pop()) {
        Some((_, OpenRequest::Get { key, .. })) => Some(key),
        _ => None,
    };
    let objects = known.iter().filter(move |it| key.as_ref() == Some(&it.0));
    objects
        .map(|it| Some(it.1.clone()))
        .chain([None])
        .map(move |object| AnyLayout::Copy { id, object })
}
