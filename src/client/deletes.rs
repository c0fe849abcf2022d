//! Gives each delete that has no context the context of a fresh get. A tombstone removes only the
//! versions in its context, so such a delete would otherwise remove nothing.

use super::puts::Outcome;
use super::{Client, ClientError, Context, Put, PutError, Read};
use std::io;

impl Put {
    pub(super) fn is_unread_delete(&self) -> bool {
        self.value.is_none() && self.context.is_none()
    }
}

impl Client {
    /// Like [`Client::put_all_while`], but a delete without a context first gets its key, and uses
    /// the context of that get. Such a delete is not sent if the get fails or finds nothing to
    /// delete.
    pub(super) fn read_and_put_all(
        &mut self,
        puts: &[&Put],
        is_wanted: &dyn Fn() -> bool,
    ) -> Vec<Outcome> {
        let (mut ready, mut unsent) = (Vec::new(), Vec::new());
        for (index, &put) in puts.iter().enumerate() {
            if !put.is_unread_delete() {
                ready.push(put.clone());
                continue;
            }
            let read = self.get(&put.key);
            if let Ok(read @ Read::NotFound { replicas, .. }) = &read
                && read.leaves_nothing_to_delete()
            {
                unsent.push((index, (self.last, Ok(replicas.clone()))));
                continue;
            }
            match context_of(read) {
                Ok(context) => ready.push(Put { context: Some(context), ..put.clone() }),
                Err(error) => unsent.push((index, (self.last, Err(error)))),
            }
        }
        let mut outcomes = self.put_all_while(&Vec::from_iter(&ready), is_wanted);
        for (index, outcome) in unsent {
            outcomes.insert(index, outcome);
        }
        outcomes
    }
}

/// Returns the context with which a delete removes all that `read` has found, or the reason why the
/// delete is not applied.
fn context_of(read: Result<Read, ClientError>) -> Result<Context, PutError> {
    let cause = match read {
        Ok(read) if read.misses_owners() => "no owner of the key answered".into(),
        Ok(Read::Found { context, .. } | Read::NotFound { context, .. }) => return Ok(context),
        Ok(Read::QuorumUnavailable { got, need }) => {
            format!("only {got} of {need} replicas answered")
        }
        Ok(Read::TimedOut) => return Err(PutError::NobodyThere),
        Err(ClientError::Refused(refusal)) => return Err(PutError::Refused(refusal)),
        Err(error) => error.to_string(),
    };
    Err(PutError::NotSent(io::Error::other(format!("the delete cannot read the key: {cause}"))))
}
