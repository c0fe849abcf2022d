//! Converts the results of the client library into those of the web page. The user's requests and
//! the generated load both use these functions, so that the export names their results alike.

use dynamo_protocol::message::{Answer, Replicas};
use dynamo_udp::client::{ClientError, Doubt, PutError, Read};
use dynamo_web::cluster::Unanswered;

pub(super) fn of_get(read: &Result<Read, ClientError>) -> Result<Answer, Unanswered> {
    let read = match read {
        Ok(read) => read.clone(),
        Err(ClientError::Refused(refusal)) => return Ok(Answer::Refused(*refusal)),
        Err(error) => return Err(Unanswered::GivenUp(error.to_string())),
    };
    match read {
        Read::Found { siblings, context, replicas } => {
            Ok(Answer::Found { siblings, context, replicas })
        }
        Read::NotFound { deletes, context, replicas } => {
            Ok(Answer::NotFound { deletes, context, replicas })
        }
        Read::QuorumUnavailable { got, need } => Ok(Answer::QuorumUnavailable { got, need }),
        Read::TimedOut => Err(Unanswered::GivenUp("no answer in time".into())),
    }
}

/// Converts the result of a put or a delete. The result is a refusal or `NotSent` only if the client
/// library is certain that the put is not applied.
pub(super) fn of_put(written: Result<Replicas, PutError>) -> Result<Answer, Unanswered> {
    match written {
        Ok(replicas) => Ok(Answer::Stored { replicas }),
        Err(PutError::Refused(refusal)) => Ok(Answer::Refused(refusal)),
        Err(PutError::NobodyThere) => Err(Unanswered::NotSent("the node answers no ping".into())),
        Err(PutError::NotSent(error)) => Err(Unanswered::NotSent(error.to_string())),
        Err(PutError::MaybeApplied(Doubt::QuorumUnavailable { got, need })) => {
            Ok(Answer::QuorumUnavailable { got, need })
        }
        Err(PutError::MaybeApplied(Doubt::TimedOut)) => Ok(Answer::TimedOut),
        Err(PutError::MaybeApplied(doubt)) => Err(Unanswered::GivenUp(doubt.to_string())),
    }
}
