//! The communication between the workers of a distributed search.

use super::SpillError;
use std::sync::mpsc::{Receiver, Sender, channel};

/// One worker's connection to all workers, itself included.
pub trait Team {
    /// This worker's number, from 0.
    fn index(&self) -> usize;

    /// The number of workers, at most [`super::MOST_WORKERS`].
    fn size(&self) -> usize;

    /// Sends one byte string to each worker, and waits for one from each. Both lists are indexed by
    /// worker.
    fn exchange(&mut self, parcels: Vec<Vec<u8>>) -> Result<Vec<Vec<u8>>, SpillError>;
}

/// One worker's connection to the other workers, when all are threads of one process.
pub(super) struct Thread {
    index: usize,
    to: Vec<Sender<Vec<u8>>>,
    from: Vec<Receiver<Vec<u8>>>,
}

pub(super) fn threads(size: usize) -> Vec<Thread> {
    let mut all: Vec<Thread> =
        (0..size).map(|index| Thread { index, to: Vec::new(), from: Vec::new() }).collect();
    for sender in 0..size {
        for receiver in 0..size {
            let (to, from) = channel();
            all[sender].to.push(to);
            all[receiver].from.push(from);
        }
    }
    all
}

impl Team for Thread {
    fn index(&self) -> usize {
        self.index
    }

    fn size(&self) -> usize {
        self.to.len()
    }

    fn exchange(&mut self, parcels: Vec<Vec<u8>>) -> Result<Vec<Vec<u8>>, SpillError> {
        for (to, parcel) in self.to.iter().zip(parcels) {
            to.send(parcel).map_err(|_| SpillError::Lost)?;
        }
        self.from.iter().map(|from| from.recv().map_err(|_| SpillError::Lost)).collect()
    }
}
