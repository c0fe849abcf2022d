//! Distributes a search over processes on many machines, connected by timely dataflow
//! (`dynamo check --workers`).
//!
//! The dataflow routes each message (*parcel*) to its worker. Each all-to-all exchange of the
//! search is one timestamp, and timely's progress tracking says when all its parcels have arrived.
//! Timely has no fault tolerance: if a connection breaks, its threads panic. Here that becomes
//! [`SpillError::Lost`], and the search can be resumed from its checkpoint.

#![warn(missing_docs)]

mod greeting;
mod hosts;
mod local;

pub use greeting::WorkersKey;
pub use hosts::Hosts;
pub use local::Children;

use dynamo_models::search::{SpillError, Team};
use serde_bytes::ByteBuf;
use std::cell::RefCell;
use std::net::TcpStream;
use std::panic::{self, AssertUnwindSafe};
use std::rc::Rc;
use std::time::{Duration, Instant};
use timely::WorkerConfig;
use timely::communication::Hooks;
use timely::communication::allocator::zero_copy::initialize::{
    CommsGuard, initialize_networking_from_sockets,
};
use timely::communication::allocator::{Allocator, ProcessBuilder};
use timely::container::CapacityContainerBuilder;
use timely::dataflow::operators::{Exchange, Input, Inspect, Probe};
use timely::dataflow::{InputHandle, ProbeHandle};
use timely::worker::Worker;

/// A message between workers, as (receiver, round, sender, content). In each round, every worker
/// sends one message to every worker.
type Parcel = (usize, u64, usize, ByteBuf);

/// One worker's connections to the other workers of a search.
pub struct Timely {
    index: usize,
    size: usize,
    /// The running dataflow. It becomes `None` when the connection to any worker is lost.
    dataflow: Option<Dataflow>,
    /// The time at which the search's time limit expires, if it has one.
    deadline: Option<Instant>,
}

struct Dataflow {
    input: InputHandle<u64, CapacityContainerBuilder<Vec<Parcel>>>,
    probe: ProbeHandle<u64>,
    /// The received messages. Some may belong to the next round, if their sender is ahead of this
    /// worker.
    arrived: Rc<RefCell<Vec<Parcel>>>,
    worker: Worker,
    threads: CommsGuard,
}

/// How often a waiting worker checks for broken connections.
const LOOK_EVERY: Option<Duration> = Some(Duration::from_secs(1));

/// How long to wait for another worker once the deadline has passed. After that, the worker counts
/// as lost. This timeout is needed for a frozen process: its kernel keeps the TCP connections open,
/// so the wait would never end.
const LAST_WAIT: Duration = Duration::from_secs(15);

impl Timely {
    /// Starts the dataflow as worker number `index`. `sockets` has a connection to each other
    /// worker, and `None` in this worker's own position.
    fn over(sockets: Vec<Option<TcpStream>>, index: usize) -> anyhow::Result<Timely> {
        silence_broken_connections();
        let (size, hooks) = (sockets.len(), Hooks::default());
        let within = ProcessBuilder::new_typed_vector(1, hooks.refill.clone(), None);
        let (mut builders, threads) =
            initialize_networking_from_sockets(within, sockets, index, 1, hooks)?;
        let allocator = Allocator::Tcp(builders.remove(0).build());
        // Give the worker a clock. Without one, timely would busy-wait instead of sleeping.
        let mut worker = Worker::new(WorkerConfig::default(), allocator, Some(Instant::now()));
        let (mut input, probe) = (InputHandle::new(), ProbeHandle::new());
        let arrived = Rc::new(RefCell::new(Vec::new()));
        let inbox = Rc::clone(&arrived);
        worker.dataflow(|scope| {
            let routed = scope.input_from(&mut input).exchange(|it: &Parcel| it.0 as u64);
            let keep = move |it: &Parcel| inbox.borrow_mut().push(it.clone());
            routed.inspect(keep).probe_with(&probe);
        });
        Ok(Timely {
            index,
            size,
            dataflow: Some(Dataflow { input, probe, arrived, worker, threads }),
            deadline: None,
        })
    }

    /// Waits until all workers have received everything, and then shuts down. Without this call,
    /// the other workers report this one as lost.
    pub fn finish(mut self) {
        let Some(Dataflow { input, mut worker, threads, .. }) = self.dataflow.take() else {
            return;
        };
        drop(input);
        let drain = || {
            while worker.has_dataflows() {
                worker.step_or_park(LOOK_EVERY);
            }
        };
        let mut threads = Some(threads);
        match panic::catch_unwind(AssertUnwindSafe(drain)) {
            Ok(()) => _ = panic::catch_unwind(AssertUnwindSafe(|| drop(worker))),
            Err(_) => std::mem::forget((worker, threads.take())),
        }
        let _ = panic::catch_unwind(AssertUnwindSafe(|| drop(threads)));
    }
}

/// Leaks the dataflow on purpose. Timely's own clean-up could deadlock while other workers wait for
/// this one. The connections close when the process exits.
impl Drop for Timely {
    fn drop(&mut self) {
        std::mem::forget(self.dataflow.take());
    }
}

impl Team for Timely {
    fn index(&self) -> usize {
        self.index
    }

    fn size(&self) -> usize {
        self.size
    }

    fn exchange(&mut self, parcels: Vec<Vec<u8>>) -> Result<Vec<Vec<u8>>, SpillError> {
        let (index, dataflow) = (self.index, self.dataflow.as_mut().ok_or(SpillError::Lost)?);
        let end = self.deadline.map(|deadline| deadline.max(Instant::now()) + LAST_WAIT);
        let arrived =
            panic::catch_unwind(AssertUnwindSafe(|| dataflow.exchange(index, parcels, end)));
        arrived.ok().filter(|arrived| arrived.len() == self.size).ok_or_else(|| {
            std::mem::forget(self.dataflow.take());
            SpillError::Lost
        })
    }
}

impl Dataflow {
    /// Sends one parcel to each worker, and waits for the parcels that all workers send to this one
    /// in the same round. Returns them ordered by sender. If the time `end` comes first, some
    /// parcels are missing from the result.
    fn exchange(
        &mut self,
        from: usize,
        parcels: Vec<Vec<u8>>,
        end: Option<Instant>,
    ) -> Vec<Vec<u8>> {
        let Dataflow { input, probe, arrived, worker, .. } = self;
        let time = *input.time();
        for (to, parcel) in parcels.into_iter().enumerate() {
            input.send((to, time, from, parcel.into()));
        }
        input.advance_to(time + 1);
        let has_time = || end.is_none_or(|end| Instant::now() < end);
        worker.step_or_park_while(LOOK_EVERY, || probe.less_equal(&time) && has_time());
        let mut arrived = arrived.borrow_mut();
        let mut parcels: Vec<_> = arrived.extract_if(.., |(_, at, ..)| *at == time).collect();
        parcels.sort_by_key(|(.., from, _)| *from);
        parcels.into_iter().map(|(.., content)| content.into_vec()).collect()
    }
}

/// Installs a panic hook that hides the panics by which timely dataflow reports a broken
/// connection.
fn silence_broken_connections() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        let file = panic.location().map_or("", |location| location.file());
        if !file.contains("timely_communication") {
            print(panic);
        }
    }));
}

impl Timely {
    /// Tells this worker when the time limit of its searches expires. Shortly after that time, it stops
    /// waiting for other workers that do not respond.
    pub fn set_deadline(&mut self, deadline: Option<Instant>) {
        self.deadline = deadline;
    }
}
