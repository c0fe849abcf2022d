//! Generates all faults of a run from its seed, before the run begins. The faults then form a list
//! that can be printed, or shortened to find a smaller failing run.

use crate::base::random::{exponential, pick, uniform};
use crate::file::setup::Target;
use crate::file::setup::{Crashes, Faults, ScheduledFault, Simulation};
use anyhow::Result;
use dynamo_latency::Draws;
use rand_xoshiro::Xoshiro256PlusPlus;

/// The distributions of the durations of random faults: one for each kind of fault, in the order of
/// [`Faults::repeated`].
pub(crate) struct Lengths([Option<Draws>; 4]);

impl Lengths {
    pub(crate) fn new(setup: &Simulation) -> Result<Lengths> {
        let mut lengths = [const { None }; 4];
        for (length, fault) in lengths.iter_mut().zip(setup.faults.repeated()) {
            let lasts = fault.map(|(_, lasts)| lasts.delay(&setup.folder));
            *length = lasts.transpose()?.map(Draws::new);
        }
        Ok(Lengths(lengths))
    }

    /// Returns all faults of a run, sorted by start time: the setup's fixed faults and the random
    /// ones.
    pub(crate) fn plan(
        &self,
        setup: &Simulation,
        random: &mut Xoshiro256PlusPlus,
    ) -> Vec<ScheduledFault> {
        let Faults { crashes, partitions, clogs, slowness, events } = &setup.faults;
        let [mut down_for, mut split_for, mut clogged_for, mut slow_for] = self.0.clone();
        let mut plan = events.clone();
        if let (Some(crashes), Some(lasts)) = (crashes, &mut down_for) {
            plan.extend(random_crashes(setup, crashes, lasts, random));
        }
        if let (Some(partitions), Some(lasts)) = (partitions, &mut split_for) {
            for at_ms in times(setup, partitions.every_ms, random) {
                let sides: Vec<bool> = (0..setup.nodes).map(|_| uniform(random) < 0.5).collect();
                let far =
                    (0..).zip(sides).filter(|(_, far)| *far).map(|(node, _)| Target::Node(node));
                let far: Option<Vec<Target>> = Some(far.collect());
                let event = ScheduledFault::at(at_ms, lasts.next(random));
                let is_one_way = uniform(random) < partitions.one_way;
                let is_out = uniform(random) < 0.5;
                plan.push(match (is_one_way, is_out) {
                    (false, _) => ScheduledFault { split: far, ..event },
                    (true, true) => ScheduledFault { mute: far, ..event },
                    (true, false) => ScheduledFault { deafen: far, ..event },
                });
            }
        }
        if let (Some(clogs), Some(lasts)) = (clogs, &mut clogged_for) {
            for at_ms in times(setup, clogs.every_ms, random) {
                let (from, to) = pair(setup.nodes, random);
                let clog = Some((from.into(), to.into()));
                plan.push(ScheduledFault { clog, ..ScheduledFault::at(at_ms, lasts.next(random)) });
            }
        }
        if let (Some(slowness), Some(lasts)) = (slowness, &mut slow_for) {
            for at_ms in times(setup, slowness.every_ms, random) {
                let node = pick(random, setup.nodes as usize) as u32;
                let slow = Some((node.into(), slowness.extra_ms));
                plan.push(ScheduledFault { slow, ..ScheduledFault::at(at_ms, lasts.next(random)) });
            }
        }
        plan.sort_by(|a, b| a.at_ms.total_cmp(&b.at_ms));
        plan
    }
}

fn random_crashes(
    setup: &Simulation,
    crashes: &Crashes,
    lasts: &mut Draws,
    random: &mut Xoshiro256PlusPlus,
) -> Vec<ScheduledFault> {
    let (mut plan, mut losses) = (Vec::new(), 0);
    let mut down: Vec<(u32, f64)> = Vec::new();
    for at_ms in times(setup, crashes.every_ms, random) {
        let (node, for_ms) = (pick(random, setup.nodes as usize) as u32, lasts.next(random));
        let erases = uniform(random) < crashes.erase;
        down.retain(|(_, until)| *until > at_ms);
        let is_down = down.iter().any(|(other, _)| *other == node);
        if is_down || down.len() >= crashes.at_a_time as usize {
            continue;
        }
        down.push((node, at_ms + for_ms));
        let event = ScheduledFault::at(at_ms, for_ms);
        plan.push(if erases && losses < crashes.disk_losses {
            ScheduledFault { erase: Some(node.into()), ..event }
        } else {
            ScheduledFault { crash: Some(node.into()), ..event }
        });
        losses += u32::from(erases);
    }
    plan
}

/// Draws the start times of a repeating fault, within the period in which clients send requests.
/// The gaps are exponentially distributed, with the mean `every_ms`.
fn times(setup: &Simulation, every_ms: f64, random: &mut Xoshiro256PlusPlus) -> Vec<f64> {
    let end = setup.load.duration_ms as f64;
    let next = |at: &f64, random: &mut Xoshiro256PlusPlus| at + exponential(every_ms, random);
    let mut times = Vec::new();
    let mut at = next(&0.0, random);
    while at < end {
        times.push(at);
        at = next(&at, random);
    }
    times
}

fn pair(nodes: u32, random: &mut Xoshiro256PlusPlus) -> (u32, u32) {
    let from = pick(random, nodes as usize) as u32;
    let step = 1 + pick(random, (nodes as usize - 1).max(1)) as u32;
    (from, (from + step) % nodes)
}

impl ScheduledFault {
    /// Creates an event with a start time and a duration, but no fault. The caller must choose the
    /// fault by setting one of the optional fields.
    pub fn at(at_ms: f64, for_ms: f64) -> ScheduledFault {
        ScheduledFault { at_ms, for_ms, ..ScheduledFault::default() }
    }
}
