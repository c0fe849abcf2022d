//! Turns the state of one key at a step of the journals into a scenario for the model checker.

use super::journals::{Journal, joined};
use super::time;
use anyhow::{Context as _, Error, Result, bail, ensure};
use dynamo_models::analyses::moment::Moment;
use dynamo_models::scenario::{Scenario, Versioning};
use dynamo_udp::journal::format::Header;
use dynamo_udp::journal::run::{JournalEvent, Skipped};

/// Returns a scenario that begins with the nodes' copies of `key` after step `number`, and allows
/// up to `faults` faults. If `is_interrupted` ends the replay early, the inner error is the number
/// of the last step.
pub fn scenario_after(
    journals: &[Journal],
    (number, key): (u64, &str),
    faults: u8,
    is_interrupted: fn() -> bool,
) -> Result<Result<Scenario, u64>> {
    let config = journals[0].header.config().context("this program does not know the settings")?;
    ensure!(
        config.versioning() == Versioning::Dotted,
        "--from needs a cluster with versioning = \"dotted\": other versions have no dots, by which a write is known"
    );
    let mut moment = Moment::of(key.into());
    let (mut now, mut time_us) = (0, 0);
    for (at, event, _) in joined(journals, &[]) {
        let Header { node, name, .. } = &journals[at].header;
        match event {
            JournalEvent::Step(step) => {
                moment.take(*node, &step.input, &step.effects, &step.writes).map_err(Error::msg)?;
                (now, time_us) = (now + 1, step.time_us);
            }
            JournalEvent::Skipped(Skipped { why, .. }) if !why.is_loss() => {
                moment.unsure.insert(*node);
            }
            JournalEvent::Skipped(Skipped { segment, why }) => {
                bail!("a part of {segment} is missing after step {now}: it {why}")
            }
            JournalEvent::Differs(_) => {
                bail!("{name} did something else than the core after step {now}")
            }
        }
        if is_interrupted() {
            return Ok(Err(now));
        }
        if now == number {
            break;
        }
    }
    ensure!(now == number, "there is no step {number}: --steps prints the {now} steps");
    let when = format!("after step {number}, {} UTC", time(time_us));
    let names = journals.iter().map(|it| (it.header.node, it.header.name.clone())).collect();
    moment.scenario(&config, &names, &when, faults).map(Ok).map_err(Error::msg)
}
