//! Serves pages of copies (`dynamo keys`, `dynamo export`), and merges imported objects.

mod eras;
mod inquiries;
#[cfg(test)]
mod tests;

pub(super) use eras::{CENSUS, Era, name_after};

use super::Server;
use dynamo_protocol::config::DurabilityMode;
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::limits::{MAX_OBJECT_BYTES, MAX_SIBLINGS};
use dynamo_protocol::membership::{Phase, View};
use dynamo_protocol::message::Refusal;
use dynamo_protocol::store::{Missing, Record, RecordKey, first_from};
use dynamo_protocol::versions::Object;
use dynamo_transport::inquiry::Inquiry;
use dynamo_transport::scan::{Copies, MAX_OBJECTS, Page, Scan, Span};

impl Server {
    pub(super) fn page(&mut self, scan: &Scan) -> Page {
        let copies = match Inquiry::inside(scan) {
            Some((asked, inquiry)) => {
                let horizon = self.horizon_for(asked);
                self.excerpt(&inquiry, Some(horizon.reader)).wrap(horizon)
            }
            None => self.scanned(scan, None),
        };
        let lacks = self.lacks();
        // `holders` is the number of nodes that certainly store an acknowledged write. With durable
        // commits it is W. Otherwise it is 1, because a power cut may have erased the other copies.
        let (settings, versioning) = (self.config.settings(), self.config.versioning());
        // While W changes, use the old layout's W: an earlier write may be on only that many nodes.
        let changed = self.node.membership().and_then(|known| known.current().replication());
        let w = changed.map_or(settings.w, |it| it.w);
        let holders = if settings.durability == DurabilityMode::Durable { w } else { 1 };
        Page { node: self.node.id(), view: self.node.view(), lacks, holders, versioning, copies }
    }

    /// Whether a scan must treat this node's copies as incomplete. That is so if the node is
    /// fetching all its data again, or if no member has confirmed its layout yet. If the node
    /// fetches just the keys that it gains in a layout change, the client gets those keys from
    /// their old owners.
    fn lacks(&self) -> bool {
        let refill = self.node.store().get(&RecordKey::Refill);
        matches!(refill, Some(Record::Refill(refill)) if refill.missing == Missing::All)
            || self.node.is_unconfirmed()
    }

    fn scanned(&self, Scan { span, hints }: &Scan, reader: Option<NodeId>) -> Copies {
        let mut copies =
            if *hints { self.hints(span, reader) } else { self.copies(None, span, reader) };
        if !span.values {
            copies.objects.values_mut().for_each(|object| _ = object.replace_values(Vec::new()));
        }
        copies
    }

    /// Returns one page of the objects that this node stores. If `home` is set, returns a page of
    /// the hints for that node instead.
    fn copies(&self, home: Option<NodeId>, span: &Span, reader: Option<NodeId>) -> Copies {
        let key = (&span.from).max(&span.prefix).clone();
        let first = match home {
            Some(home) => RecordKey::Hint { home, key },
            None => RecordKey::Object(key),
        };
        let names = self.old_names(first, reader).map_while(|name| {
            let (of, key) = match name.clone() {
                RecordKey::Object(key) => (None, key),
                RecordKey::Hint { home, key } => (Some(home), key),
                _ => return None,
            };
            (of == home && key.0.starts_with(&span.prefix.0)).then_some((key, name))
        });
        let mut sorted = names.filter_map(|(key, name)| Some((key, self.load(&name)?)));
        Copies::first(&mut sorted, span.count)
    }

    fn hints(&self, span: &Span, reader: Option<NodeId>) -> Copies {
        let first = |id| RecordKey::Hint { home: NodeId(id), key: Key::default() };
        let (mut all, mut id) = (Copies::default(), Some(0));
        while let Some((RecordKey::Hint { home, .. }, _)) =
            id.and_then(|id| first_from(self.node.store(), first(id)))
        {
            all.merge(self.copies(Some(home), span, reader));
            id = home.0.checked_add(1);
        }
        if self.node.is_settling() {
            all.merge(self.leftovers(span, reader));
        }
        let Copies { objects, next } = Copies::first(&mut all.objects.into_iter(), span.count);
        Copies { objects, next: next.or(all.next) }
    }

    /// Returns a page of the objects that this node still stores but no longer owns. The cleanup
    /// after a layout change may turn them into hints at any time. A scan reads hints first and
    /// objects second, so it could miss them in both steps. They are therefore returned together
    /// with the hints.
    fn leftovers(&self, span: &Span, reader: Option<NodeId>) -> Copies {
        let (ring, me) = (self.node.ring(), self.node.id());
        let mut copies = self.copies(None, span, reader);
        copies.objects.retain(|key, _| !ring.preference_list(key).contains_primary(me));
        copies
    }

    /// Whether merging `object` into the stored copy would exceed the size limits of a put. Without
    /// this check, imports could grow an object until no message can carry it.
    ///
    /// The merged object may exceed the limits if it is no larger than one of the two inputs. Any
    /// object that a cluster has stored can therefore be imported.
    fn outgrows_limits(&self, key: &Key, object: &Object) -> bool {
        let Some(copy) = self.load(&RecordKey::Object(key.clone())) else { return false };
        let merged = copy.merge(object);
        let exceeds = |size: fn(&Object) -> usize, limit| {
            size(&merged) > size(&copy).max(size(object)).max(limit)
        };
        exceeds(Object::value_bytes, MAX_OBJECT_BYTES)
            || exceeds(|it| it.siblings().count(), MAX_SIBLINGS)
    }

    /// Merges imported objects durably. Refuses during a layout change, because a new owner may
    /// already have copied these keys and would miss the import.
    pub(super) fn import(&mut self, view: View, objects: Vec<(Key, Object)>) -> Result<(), String> {
        if view != self.node.view() || view.phase != Phase::Settled {
            return Err(
                "the layout changes; wait until `dynamo admin status` shows no change".into()
            );
        }
        if self.node.is_unconfirmed() {
            return Err("no member has confirmed the node's layout; wait until it is ready".into());
        }
        if self.node.store().is_full() {
            return Err(Refusal::DiskFull.to_string());
        }
        if objects.len() > MAX_OBJECTS {
            return Err(format!("more than {MAX_OBJECTS} objects came at once"));
        }
        let expected = self.observed.imported + objects.len() as u64;
        for (key, object) in objects {
            if self.outgrows_limits(&key, &object) {
                return Err(format!(
                    "{key} would have too many or too large siblings; merge them first"
                ));
            }
            self.step(Input::Import { key, object });
        }
        let is_whole = self.observed.imported == expected;
        is_whole.then_some(()).ok_or_else(|| "an object does not fit this node or cluster".into())
    }
}
