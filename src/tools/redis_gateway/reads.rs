//! Turns the result of a get into a key's versions, or into the error for a Redis client.

use crate::wire::Outcome;
use dynamo_client::{ClientError, Context, Read};
use dynamo_protocol::versions::Written;

/// The siblings of a key, tombstones included, and their context.
pub(crate) type Versions = (Vec<Written>, Context);

const IN_DOUBT: &str = "CLUSTERDOWN no owner of the key answers, so it may have a value";

/// Like `versions`, but fails if the read is *in doubt*: it found nothing, but only fallbacks
/// answered, so the key may still have a value.
///
/// A nil reply would be dangerous. The application would write the key as if it were new, which
/// adds a sibling to the hidden value. The next `SET` would replace both, and lose that value.
pub(crate) fn certain_versions(read: Result<Read, ClientError>) -> Outcome<Versions> {
    if read.as_ref().is_ok_and(Read::is_in_doubt) {
        return Err(IN_DOUBT.into());
    }
    versions(read)
}

pub(crate) fn versions(read: Result<Read, ClientError>) -> Outcome<Versions> {
    match read {
        Ok(Read::Found { siblings, context, .. }) => Ok((siblings, context)),
        Ok(Read::NotFound { deletes, context, .. }) => {
            Ok((deletes.into_iter().map(|by| Written { by, value: None }).collect(), context))
        }
        Ok(_) => Err("CLUSTERDOWN too few nodes answer".into()),
        Err(error) => Err(format!("ERR {error}")),
    }
}

pub(crate) fn value_bytes(read: &Read) -> usize {
    let Read::Found { siblings, .. } = read else { return 0 };
    siblings.iter().filter_map(|written| written.value.as_ref()).map(|value| value.0.len()).sum()
}
