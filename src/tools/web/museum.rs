//! The page of the museum, a collection of known bugs of Dynamo-style stores. Each bug has a run
//! that shows it.

use crate::Query;
use crate::scenarios::MUSEUM;
use dynamo_models::scenario::{Exhibit, Property};
use dynamo_protocol::words::capitalised;
use maud::{Markup, html};

/// The museum's categories of bugs, each with the first letter of its bugs' ids.
const ROOMS: &[(char, &str)] = &[
    ('A', "Versions and clocks"),
    ('B', "Deletes"),
    ('C', "Quorums and reads"),
    ('D', "Hints"),
    ('E', "Changes of the cluster"),
    ('F', "Who is a member"),
    ('G', "Comparing replicas"),
    ('H', "Last writer wins"),
];

pub(crate) fn page() -> Markup {
    html! {
        header {
            h1 { "The museum of broken stores" }
            p {
                "Stores like this one have shipped these bugs. Each is re-created here by one wrong decision in the \
                protocol. Open one to see the shortest run that shows it, then take the decision back."
            }
        }
        @for (letter, room) in ROOMS {
            section {
                h2 { (room) }
                ul.gallery {
                    @for exhibit in room_of(*letter) {
                        li.card {
                            a href={ "#" (Query::new("run").with("bug", &exhibit.bug)) } {
                                span.eyebrow { (exhibit.bug) }
                                b { (exhibit.safe.title) }
                            }
                            p { (capitalised(consequence(exhibit.property))) }
                            p.small { (exhibit.source) }
                        }
                    }
                }
            }
        }
    }
}

/// Returns the museum's bugs whose id starts with `letter`, sorted by number.
fn room_of(letter: char) -> Vec<&'static Exhibit> {
    let all = MUSEUM.worlds.iter().filter(|exhibit| exhibit.bug.starts_with(letter));
    let mut all: Vec<&Exhibit> = all.collect();
    all.sort_by_key(|exhibit| exhibit.bug[1..].parse::<u32>().ok());
    all
}

/// Returns one sentence that tells a user what goes wrong if `property` is violated.
pub(crate) fn consequence(property: Property) -> &'static str {
    match property {
        Property::NoLostWrite => "a client was told that its write is stored, and it is lost.",
        Property::UniqueDots => "two writes have the same name, so one can hide the other.",
        Property::NoFalseConcurrency => {
            "an old value remains beside the new one that has replaced it."
        }
        Property::BoundedSiblings => {
            "a key has more values than clients have written at the same time."
        }
        Property::ReadYourWrites => "a client does not see what it has written itself.",
        Property::MonotonicReads => "a client reads something older than before.",
        Property::Regular => "a read does not see a write that was acknowledged before it began.",
        Property::Linearizable => {
            "clients can tell that there is more than one copy: no single order fits all answers."
        }
        Property::DurableF => "the loss of one more disk would lose an acknowledged write.",
        Property::NoResurrection => "a value that was deleted or replaced is back.",
        Property::Converges | Property::CanConverge => "the copies can stay different for ever.",
        Property::NoPanic | Property::NotTheOutcome => property.meaning(),
        Property::OnlyMerges => "a copy loses a version.",
        Property::Refines => "a node takes a step that the proved model does not allow.",
        Property::AvailableWrites => "with a few nodes down, no client can write.",
        Property::AvailableReads => "with a few nodes down, no client can read.",
        Property::NoSiblings => "two clients both succeed, and neither has seen the other's write.",
        Property::NoLostItem => "an item that was added is missing from the cart.",
        Property::NoReturnedItem => "an item that was removed is in the cart again.",
        Property::NoFalseFailure => "a request fails although nothing has gone wrong.",
    }
}
