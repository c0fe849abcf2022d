//! Experiments on Dynamo: they run the checker, the simulator and real nodes, and compare what these do.
//!
//! | module | what it is for |
//! |---|---|
//! | [`torture`] | runs real nodes under faults, and judges what their clients saw |
//! | [`replay`] | runs a trace of the model on the simulator or on real nodes |
//! | [`histories`] | reads client histories, such as Jepsen's |
//! | [`measure`] | measures latency and staleness on real nodes |
//! | [`playground`] | the real cluster behind the web page |
//! | [`processes`] | starts and stops nodes as child processes |
//! | [`report`], [`experiments`] | write the generated pages of `reports/` |

pub mod experiments;
pub mod histories;
pub mod measure;
pub mod playground;
pub mod processes;
pub mod replay;
pub mod report;
pub mod torture;
