//! Prints on standard error what a running check knows. Each line begins with the time in brackets.

use super::progress::Meters;
use super::{CheckArgs, commands};
use dynamo_models::check::Check;
use dynamo_models::check::internal::{Known, with_status};
use dynamo_models::cluster_model::numbers::{counted, grouped};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

/// A check of one scenario that ends within this time prints only its answer.
const PATIENCE: Duration = Duration::from_secs(3);
/// The same for each of several scenarios.
const PATIENCE_AMONG_SEVERAL: Duration = Duration::from_secs(30);
const SHORTEST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(600);
/// The check searches this many times as long as it takes to sum up what it knows.
const WORK_PER_UPDATE: u32 = 100;

/// Calls `run` with the check of the scenario `name`, one of `scenarios`, and prints its status
/// meanwhile. Another thread prints, because a search can be silent for a long time.
pub(super) fn during<'a, T: 'static>(
    check: Check<'a>,
    run: impl FnOnce(Check<'a>) -> T,
    args: &CheckArgs,
    (name, scenarios): (&str, usize),
    meters: &Meters,
) -> T {
    if args.large.is_silent() {
        return run(check);
    }
    let (sender, updates) = channel();
    let mut next = Instant::now();
    let check = with_status(check, move |known| {
        let now = Instant::now();
        if now >= next {
            let all = known();
            next = now + (now.elapsed() * WORK_PER_UPDATE).min(PATIENCE);
            let _ = sender.send(all);
        }
    });
    let due = if scenarios == 1 { PATIENCE } else { PATIENCE_AMONG_SEVERAL };
    thread::scope(|scope| {
        // If the system refuses the thread, the check runs without a status.
        let printer = move || print(&updates, due, args, name, meters);
        let _ = thread::Builder::new().spawn_scoped(scope, printer);
        run(check)
    })
}

/// Prints the latest update whenever a status is due, until the check drops its sender.
fn print(
    updates: &Receiver<Vec<Known>>,
    mut due: Duration,
    args: &CheckArgs,
    name: &str,
    meters: &Meters,
) {
    let began = Instant::now();
    let (mut all, mut printed) = (Vec::new(), Vec::new());
    loop {
        match updates.recv_timeout(due.saturating_sub(began.elapsed())) {
            Ok(update) => all = update,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        let elapsed = began.elapsed();
        if elapsed < due {
            continue;
        }
        due = elapsed + pause(elapsed);
        let open = all.iter().filter(|it| it.is_open).count();
        let name = crate::visible(name);
        let head = format!("{name}: {open} of {} open", counted(all.len(), "verdict"));
        let goals = Vec::from_iter(all.iter().map(line));
        let lines = match goals == printed {
            _ if all.is_empty() => vec![format!("{name}: no search has reported yet.")],
            true => vec![format!("{head}, as before.")],
            false => [vec![format!("{head}.")], goals.clone(), ending(args, &all)].concat(),
        };
        printed = goals;
        let stamped = lines.iter().map(|line| format!("[{} s] {line}", elapsed.as_secs()));
        meters.hidden(|| crate::tell(Vec::from_iter(stamped).join("\n")));
    }
}

/// The pause grows, so that the first hour adds about 30 reports to a log.
fn pause(elapsed: Duration) -> Duration {
    (elapsed / 4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)
}

fn line(one: &Known) -> String {
    let proved = if one.theorem.is_some() { "; proved of the model for any size" } else { "" };
    format!("  {}: {}{proved}", one.name, one.words)
}

fn ending(args: &CheckArgs, all: &[Known]) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(theorem) = all.iter().find_map(|it| it.theorem) {
        lines.push(format!("The code followed the model in {} steps.", grouped(theorem.steps)));
    }
    let mut advice = "Ctrl-C prints all that is known.".to_string();
    advice.extend(commands::quick(args).map(|it| format!(" This ends by itself: {it}")));
    lines.push(advice);
    lines
}
