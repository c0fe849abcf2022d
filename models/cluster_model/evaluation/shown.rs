//! Extracts and caches the parts of disks and messages that properties read.

use crate::rules::ClusterModel;
use crate::state::hashed::mixed;
use crate::state::plan::set_of;
use crate::state::summary::{Copy, DiskSummary, Disks, Dot, Roster, Version};
use crate::state::{Disk, Envelope, Hashed, Host, State, Violated};
use dynamo_properties::bounded_history::{Ghost, MAX_PUTS, Puts};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Object;

impl ClusterModel {
    pub(crate) fn disks(&self, state: &State) -> Disks {
        state.nodes.iter().map(|host| self.disk(host)).collect()
    }

    pub(crate) fn disk(&self, host: &Hashed<Host>) -> Hashed<DiskSummary> {
        self.views.hosts.answer(
            host.short_hash(),
            |other| other == host,
            || {
                let all = || objects(host.disk());
                let copies = host.disk().records().filter_map(|it| self.copy(it)).collect();
                let shown = DiskSummary {
                    copies,
                    dots: self.dots(all()),
                    is_outside: is_outside(host),
                    roster: Roster::of(host.disk()),
                };
                (host.clone(), self.views.shown.intern(Hashed::new(shown)))
            },
        )
    }

    /// Calls `read` with the dots (write identifiers) that a message carries. Each dot is paired
    /// with the number of the put that it identifies.
    pub(crate) fn in_flight<R>(
        &self,
        envelope: &Hashed<Envelope>,
        read: impl FnOnce(&[(Dot, usize)]) -> R,
    ) -> R {
        self.views.envelopes.read(
            envelope.short_hash(),
            |other| other == envelope,
            || {
                let objects = envelope.message.objects();
                let dots = self.dots(objects.filter_map(|(key, object)| Some((key?, object))));
                (envelope.clone(), dots)
            },
            |dots| read(dots),
        )
    }

    /// Returns the violated invariants about stored data. Calls `judge` to compute them, unless the
    /// result for the same disks and history is already cached.
    pub(crate) fn stores(
        &self,
        disks: &Disks,
        ghost: &Ghost,
        judge: impl FnOnce() -> Violated,
    ) -> Violated {
        self.views.stores.answer(
            mixed(hashes(disks).chain([ghost.called.0, ghost.acknowledged.0].map(u64::from))),
            |(others, then)| others == disks && then == ghost,
            || ((disks.clone(), ghost.clone()), judge()),
        )
    }

    /// Merges the owners' copies and the hints, and returns the puts in the result. Skips the disks
    /// in the bit set `removed`.
    pub(crate) fn held_by(&self, disks: &Disks, ghost: &Ghost, removed: u32) -> Puts {
        let carts = ghost.notes().map(|it| &it.carts).filter(|it| !it.is_empty());
        self.views.held.answer(
            mixed(hashes(disks).chain([u64::from(removed)])),
            |known| known.0 == *disks && known.1 == removed && known.2.as_ref() == carts,
            || {
                let counts = |node: NodeId, copy: &Copy| {
                    removed >> node.0 & 1 == 0 && self.is_in_place(node, copy)
                };
                ((disks.clone(), removed, carts.cloned()), self.merge_of(disks, ghost, counts))
            },
        )
    }

    /// Whether a copy counts as stored. It must be on an owner of its key, or be a hint for an
    /// owner, because gets and handoffs look nowhere else. If the membership can change, every copy
    /// counts, because it may still move to the owners. `converges` then checks that it does move.
    fn is_in_place(&self, node: NodeId, copy: &Copy) -> bool {
        let owners = self.config().ring().preference_list(&self.plan().keys()[copy.key]);
        self.scenario().membership.is_some() || owners.contains_primary(copy.home.unwrap_or(node))
    }

    /// Merges, for each key, the copies that the filter `counts` accepts, and returns the puts in
    /// the results. Skips nodes that have left the cluster.
    pub(crate) fn merge_of(
        &self,
        disks: &Disks,
        ghost: &Ghost,
        counts: impl Fn(NodeId, &Copy) -> bool,
    ) -> Puts {
        let mut held = Puts::default();
        for key in 0..self.plan().keys().len() {
            if let Some(object) = merge(disks, key, &counts) {
                held = held.with(self.sent_puts(ghost, key, object.siblings()));
            }
        }
        held
    }

    /// Merges the owners' copies and the hints of `key` into one object.
    pub(crate) fn merged(&self, disks: &Disks, key: usize) -> Option<Object> {
        merge(disks, key, |node, copy| self.is_in_place(node, copy))
    }

    fn copy(&self, (name, record): (&RecordKey, &Record)) -> Option<Copy> {
        let (key, home, object) = match (name, record) {
            (RecordKey::Object(key), Record::Object(object)) => (key, None, object),
            (RecordKey::Hint { home, key }, Record::Object(object)) => (key, Some(*home), object),
            _ => return None,
        };
        let key = self.plan().index_of(key)?;
        let of_key = self.plan().puts_of(key);
        let puts = || object.siblings().filter_map(|written| self.possible_put(of_key, written));
        let (held, siblings) = (set_of(puts()), object.siblings().count());
        let has_twins = puts().count() > held.len();
        let labels = set_of(object.siblings().filter_map(|it| self.plan().put_of_request(it.by)));
        Some(Copy { key, held, labels, siblings, has_twins, home, object: object.clone() })
    }

    /// Returns the dots (write identifiers) in `objects`. Each dot is paired with the number of the
    /// put that it identifies.
    pub(crate) fn dots<'a>(
        &self,
        objects: impl Iterator<Item = (&'a Key, &'a Object)>,
    ) -> Vec<(Dot, usize)> {
        let mut dots = Vec::new();
        for (key, object) in objects {
            let Some(key) = self.plan().index_of(key) else { continue };
            let named = object.dots().map(|(dot, _)| Version::Dot(dot)).zip(object.siblings());
            let others =
                if let Object::Dotted(_) = object { Vec::new() } else { object.versions() };
            let others = others.into_iter().map(|(text, written)| (Version::Text(text), written));
            for (dot, written) in named.chain(others) {
                // A value that no client has sent (a bug) has no put number. Give it a number that
                // counts down from `MAX_PUTS`, away from the numbers of the real puts.
                let invented = MAX_PUTS - 1 - self.plan().put_of_request(written.by).unwrap_or(0);
                let put = self.possible_put(self.plan().puts_of(key), written).unwrap_or(invented);
                dots.push((self.views.number((key, dot)), put));
            }
        }
        dots
    }
}

/// Merges the copies of `key` that the filter `counts` accepts. Skips nodes that have left the
/// cluster.
fn merge(disks: &Disks, key: usize, counts: impl Fn(NodeId, &Copy) -> bool) -> Option<Object> {
    let members = (0..).map(NodeId).zip(disks).filter(|(_, disk)| !disk.is_outside);
    let all = members.flat_map(|(node, disk)| disk.copies.iter().map(move |it| (node, it)));
    let mut objects = all.filter(|it| it.1.key == key && counts(it.0, it.1)).map(|it| &it.1.object);
    let first = objects.next().cloned()?;
    Some(objects.fold(first, |all, it| all.merge(it)))
}

fn hashes(disks: &Disks) -> impl Iterator<Item = u64> {
    disks.iter().map(Hashed::short_hash)
}

/// Whether a node runs but has left the cluster. Its copies can then no longer be read.
pub(crate) fn is_outside(host: &Host) -> bool {
    host.up().is_some_and(|node| !node.is_member())
}

pub(crate) fn objects(disk: &Disk) -> impl Iterator<Item = (&Key, &Object)> {
    disk.records().filter_map(|(name, record)| match (name, record) {
        (RecordKey::Object(key) | RecordKey::Hint { key, .. }, Record::Object(object)) => {
            Some((key, object))
        }
        _ => None,
    })
}
