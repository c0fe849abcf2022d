//! Tests `Check`: the searches that it chooses, and the verdicts that it derives from them.

mod conclusions;
mod counterintuitive;
mod empty;
mod eventually;
mod false_holds;
mod lemmas;
mod limits;
mod numbers;
mod proved;
mod real_clusters;
mod schedule;
mod shortening;
mod suite;
mod variants;
mod variations;
