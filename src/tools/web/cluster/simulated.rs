//! Implements [`Running`] for a simulated cluster.

use super::{Change, Finished, Plan, Reply, Running, Snapshot};
use dynamo_protocol::ids::{Key, RequestId};
use dynamo_protocol::message::Operation;
use dynamo_simulator::live::Live;

/// The maximum number of events that one call of `advance` simulates. Without this limit, a high
/// simulation speed would freeze the page.
const MAX_EVENTS: usize = 20_000;
const MAX_FLIGHTS: usize = 150;

struct Simulated {
    live: Live,
    speed: f64,
}

pub(super) fn start(plan: &Plan) -> Result<Box<dyn Running>, String> {
    let live = Live::new(plan.setup.clone(), 0).map_err(|error| format!("{error:#}"))?;
    Ok(Box::new(Simulated { live, speed: 0.1 }))
}

impl Running for Simulated {
    fn advance(&mut self, ms: f64) {
        self.live.advance(ms * self.speed, MAX_EVENTS);
    }

    fn look(&mut self) -> Snapshot {
        let (ring, agree) = (Some(self.live.ring()), Some(self.live.agree()));
        let outcome = self.live.outcome();
        Snapshot {
            ring,
            agree,
            is_changing: self.live.is_changing(),
            now_ms: self.live.now_ms(),
            speed: Some(self.speed),
            nodes: self.live.nodes(),
            flights: self.live.flights(MAX_FLIGHTS),
            finished: self.live.finished().len() as u64,
            is_loaded: self.live.is_loaded(),
            latency: [outcome.get_ms.clone(), outcome.put_ms.clone()],
            staleness: outcome.staleness.clone(),
        }
    }

    fn change(&mut self, change: Change) -> Result<(), String> {
        match change {
            Change::Fail(node) => self.live.crash(node as u32, false),
            Change::Wipe(node) => self.live.crash(node as u32, true),
            Change::Restart(node) => self.live.restart(node as u32),
            Change::Pause(node) => self.live.pause(node as u32),
            Change::Resume(node) => self.live.resume(node as u32),
            Change::CutOff(node) => self.live.cut_off(node as u32, true),
            Change::Rejoin(node) => self.live.cut_off(node as u32, false),
            Change::Speed(speed) => self.speed = speed,
            Change::Step => self.live.next(),
            Change::Join => self.live.join()?,
            Change::Remove(node) => self.live.leave(node as u32)?,
        }
        Ok(())
    }

    fn ask(&mut self, node: usize, key: Key, operation: Operation) -> u64 {
        self.live.ask(node as u32, key, operation).client.0
    }

    fn answers(&mut self) -> Vec<Reply> {
        let answers = self.live.answers().into_iter();
        let reply = |(id, answer, ended_ms): (RequestId, _, _)| Reply {
            ticket: Some(id.client.0),
            answer: Ok(answer),
            ended_ms,
        };
        answers.map(reply).collect()
    }

    fn load(&mut self, load: &dynamo_simulator::Load, count: u64) -> Result<(), String> {
        self.live.load(load, count).map_err(|error| format!("{error:#}"))
    }

    fn finished(&self) -> Vec<Finished> {
        self.live.finished().to_vec()
    }
}
