//! What a node knows about the other members, and how it changes the layout.
//!
//! | file | what it does |
//! |---|---|
//! | `detector.rs`, `distances.rs` | find dead members, and measure the round trips to the others |
//! | `layouts.rs` | gossips, and follows a new layout |
//! | `commands.rs`, `checks.rs`, `restate.rs` | execute, check and complete an operator's commands |
//! | `founders.rs` | decides what a node does if no member confirms its layout |
//! | `missed_layout.rs` | makes a restarted node adopt a newer layout before it serves requests |
//! | `ignored.rs` | detects whether the members drop all messages of this process |

mod checks;
mod commands;
mod detector;
mod distances;
mod founders;
mod ignored;
mod layouts;
mod missed_layout;
mod restate;

pub(super) use commands::Answers;
pub(super) use detector::Detector;
pub(super) use founders::Founders;
pub(super) use ignored::Reception;
pub(super) use missed_layout::MissedLayout;
pub(super) use restate::planned_steps;
