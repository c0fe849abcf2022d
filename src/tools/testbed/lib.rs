//! Experiments that run the checker, the simulator and real nodes, and compare their behaviour.
//!
//! All modules are parts of the command `dynamo`, not a library API.
//!
//! | module | what it is for |
//! |---|---|
//! | `torture` | runs real nodes under faults, and checks what their clients saw |
//! | `replay` | runs a trace of the model on the simulator or on real nodes |
//! | `audit` | re-executes real nodes from their journals, and checks their answers |
//! | `incident` | describes a violation in a long run as input for the model checker |
//! | `histories` | reads client histories, such as Jepsen's |
//! | `measure` | measures latency and staleness on real nodes |
//! | `playground` | the real cluster behind the web page |
//! | `processes` | starts and stops nodes as child processes |

pub mod audit;
pub mod histories;
mod incident;
pub mod measure;
pub mod playground;
pub mod processes;
pub mod replay;
pub mod torture;

pub use incident::incident;
