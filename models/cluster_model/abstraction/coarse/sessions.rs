//! Removes the records of client sessions from the coarse form. Each client stays in its first
//! session.
//!
//! A session record keeps a node from applying a put twice, but in the coarse form no put reaches a
//! node twice. So the session number has only one effect left: a node that has lost its disk
//! refuses sessions that began before the loss. In the coarse form, that node accepts every put. To
//! cover the refusal, any put may fail without an effect (`puts.rs`).
//!
//! `premises/commutes.rs` checks that the records affect no step in any other way. It also checks
//! that they never affect the request of a new client, which the checker sends to test
//! availability.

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

    /// Whether `host` correctly refuses the put in `event` because of its session records. The
    /// check that session records change no step (`premises/commutes.rs`) skips such puts.
    pub(in crate::abstraction) fn declines_put(&self, host: &Host, event: &Event) -> bool {
        let Some(id) = event.request().filter(|_| self.is_coarse()) else { return false };
        // The node has already recorded this put or a later one of the session. Then the event
        // comes from another run of the search, or a real client would be in a new session by now.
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

/// Whether the only client session recorded in `after`, if any, is that of the put in `event`.
/// `after` is the result of `event` at a node that had no session records before.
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
