//! The coarse form has no records of client sessions, and each client stays in its first session.
//!
//! A record keeps a node from taking a put twice, but here no put reaches a node twice. The number of a
//! session is then only a name, with one exception: a node with a new disk refuses the sessions that have
//! begun. Here that node takes every put, and any put may fail without an effect instead (`puts.rs`).
//!
//! `premises/commutes.rs` checks that the records change no step in another way, and never the probe of a new client.

use crate::abstraction::Abstraction;
use crate::state::event::Event;
use crate::state::{Disk, Host};
use dynamo_protocol::door::Effect;
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::message::{Answer, AnyLayout, Message};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store as _};

impl Abstraction {
    pub(in crate::abstraction) fn has_needless_sessions(&self, host: &Host) -> bool {
        self.is_coarse() && records(host.disk()).next().is_some()
    }

    /// Whether the records of `host` rightly keep it from the put in `event`.
    pub(in crate::abstraction) fn declines_put(&self, host: &Host, event: &Event) -> bool {
        let Some(id) = event.request().filter(|_| self.is_coarse()) else { return false };
        // The search has met this put in another run, or its client has in truth begun a new session.
        let record = host.disk().get(&RecordKey::Session(id.client));
        if matches!(record, Some(Record::Session(last)) if id.sequence <= last) {
            return true;
        }
        let has_bound = matches!(
            host.disk().get(&RecordKey::Sessions),
            Some(Record::Sessions { forgotten: Some(_), .. })
        );
        let step = || host.after(self.model().config(), event);
        has_bound
            && step().is_some_and(|(after, effects)| {
                after == *host && matches!(&effects.0[..], [it] if refuses_session(it))
            })
    }
}

/// Whether a node without records has at most that of the put in `event` after it.
pub(in crate::abstraction) fn records_only_its_put(after: &Host, event: &Event) -> bool {
    after.disk().records().all(|it| match it {
        (&RecordKey::Session(client), &Record::Session(sequence)) => {
            event.request() == Some(RequestId { client, sequence })
        }
        _ => true,
    })
}

fn refuses_session(effect: &Effect) -> bool {
    let (Effect::Reply { answer, .. }
    | Effect::Send { message: Message::AnyLayout(AnyLayout::Forwarded { answer, .. }), .. }) =
        effect
    else {
        return false;
    };
    matches!(answer, Answer::OtherSession { .. })
}

fn records(disk: &Disk) -> impl Iterator<Item = &RecordKey> {
    disk.records()
        .map(|it| it.0)
        .filter(|name| matches!(name, RecordKey::Session(_) | RecordKey::Sessions))
}

pub(in crate::abstraction) fn forget_sessions(disk: &mut Disk) {
    for name in Vec::from_iter(records(disk).cloned()) {
        disk.remove(&name, Durability::Durable);
    }
}
