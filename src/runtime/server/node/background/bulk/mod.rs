//! Serves pages of copies (`dynamo keys`, `dynamo export`), and checks the size of an import.

mod eras;
mod inquiries;
#[cfg(test)]
mod tests;

pub(crate) use eras::{CENSUS, Pages, name_after};

use crate::node::base::Base;
use dynamo_protocol::config::DurabilityMode;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::limits::{MAX_OBJECT_BYTES, MAX_SIBLINGS};
use dynamo_protocol::store::{RecordKey, first_from};
use dynamo_protocol::versions::Object;
use dynamo_transport::inquiry::Inquiry;
use dynamo_transport::scan::{Copies, Page, Scan, Span};
use eras::lacks;
use inquiries::load;

impl Pages {
    pub(crate) fn page(&mut self, base: &mut Base, scan: &Scan) -> Page {
        let copies = match Inquiry::inside(scan) {
            Some((asked, inquiry)) => {
                let horizon = self.horizon_for(base, asked);
                self.excerpt(base, &inquiry, Some(horizon.reader)).wrap(horizon)
            }
            None => self.scanned(base, scan, None),
        };
        let lacks = lacks(base);
        // `holders` is the number of nodes that certainly store an acknowledged write. With durable
        // commits it is W. Otherwise it is 1, because a power cut may have erased the other copies.
        let (settings, versioning) = (base.config.settings(), base.config.versioning());
        // While W changes, use the old layout's W: an earlier write may be on only that many nodes.
        let changed = base.node.membership().and_then(|known| known.current().replication());
        let w = changed.map_or(settings.w, |it| it.w);
        let holders = if settings.durability == DurabilityMode::Durable { w } else { 1 };
        Page { node: base.node.id(), view: base.node.view(), lacks, holders, versioning, copies }
    }

    fn scanned(&self, base: &Base, Scan { span, hints }: &Scan, reader: Option<NodeId>) -> Copies {
        let mut copies = if *hints {
            self.hints(base, span, reader)
        } else {
            self.copies(base, None, span, reader)
        };
        if !span.values {
            copies.objects.values_mut().for_each(|object| _ = object.replace_values(Vec::new()));
        }
        copies
    }

    /// Returns one page of the objects that this node stores. If `home` is set, returns a page of
    /// the hints for that node instead.
    fn copies(
        &self,
        base: &Base,
        home: Option<NodeId>,
        span: &Span,
        reader: Option<NodeId>,
    ) -> Copies {
        let key = (&span.from).max(&span.prefix).clone();
        let first = match home {
            Some(home) => RecordKey::Hint { home, key },
            None => RecordKey::Object(key),
        };
        let names = self.old_names(base, first, reader).map_while(|name| {
            let (of, key) = match name.clone() {
                RecordKey::Object(key) => (None, key),
                RecordKey::Hint { home, key } => (Some(home), key),
                _ => return None,
            };
            (of == home && key.0.starts_with(&span.prefix.0)).then_some((key, name))
        });
        let mut sorted = names.filter_map(|(key, name)| Some((key, load(base, &name)?)));
        Copies::first(&mut sorted, span.count)
    }

    fn hints(&self, base: &Base, span: &Span, reader: Option<NodeId>) -> Copies {
        let first = |id| RecordKey::Hint { home: NodeId(id), key: Key::default() };
        let (mut all, mut id) = (Copies::default(), Some(0));
        while let Some((RecordKey::Hint { home, .. }, _)) =
            id.and_then(|id| first_from(base.node.store(), first(id)))
        {
            all.merge(self.copies(base, Some(home), span, reader));
            id = home.0.checked_add(1);
        }
        if base.node.is_settling() {
            all.merge(self.leftovers(base, span, reader));
        }
        let Copies { objects, next } = Copies::first(&mut all.objects.into_iter(), span.count);
        Copies { objects, next: next.or(all.next) }
    }

    /// Returns a page of the objects that this node still stores but no longer owns. The cleanup
    /// after a layout change may turn them into hints at any time. A scan reads hints first and
    /// objects second, so it could miss them in both steps. They are therefore returned together
    /// with the hints.
    fn leftovers(&self, base: &Base, span: &Span, reader: Option<NodeId>) -> Copies {
        let (ring, me) = (base.node.ring(), base.node.id());
        let mut copies = self.copies(base, None, span, reader);
        copies.objects.retain(|key, _| !ring.preference_list(key).contains_primary(me));
        copies
    }
}

/// Whether merging `object` into the stored copy would exceed the size limits of a put. Without
/// this check, imports could grow an object until no message can carry it.
///
/// The merged object may exceed the limits if it is no larger than one of the two inputs. Any
/// object that a cluster has stored can therefore be imported.
pub(crate) fn outgrows_limits(base: &Base, key: &Key, object: &Object) -> bool {
    let Some(copy) = load(base, &RecordKey::Object(key.clone())) else { return false };
    let merged = copy.merge(object);
    let exceeds = |size: fn(&Object) -> usize, limit| {
        size(&merged) > size(&copy).max(size(object)).max(limit)
    };
    exceeds(Object::value_bytes, MAX_OBJECT_BYTES)
        || exceeds(|it| it.siblings().count(), MAX_SIBLINGS)
}
