//! Tests the Stateright actors, the Explorer, and the defects of Stateright that both work around.

pub(crate) mod actors;
mod bounded_actors;
mod encodings;
mod explorer;
mod stateright_actor_defects;
mod stateright_defects;
mod traps;
