//! Prints status reports on standard error while a check runs, with the verdicts that are known so
//! far. Each line begins with the elapsed time in brackets. A report has at most four lines, plus
//! the verdicts that are new since the previous report.

use super::pace::{Pace, roughly};
use super::progress::Meters;
use super::{CheckArgs, Interim, commands, saved_runs};
use crate::report::suite::Named;
use crate::verify::columns::paragraph;
use dynamo_models::check::Check;
use dynamo_models::check::Known;
use dynamo_models::cluster_model::numbers::counted;
use dynamo_models::scenario::Property;
use dynamo_protocol::words::listed;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

/// The time before the first status report, if one scenario is checked. A faster check prints only
/// its result.
const PATIENCE: Duration = Duration::from_secs(3);
/// The time before a scenario's first status report, if several scenarios are checked. The scenario
/// with the first unexpected verdict waits only for `PATIENCE`.
const PATIENCE_AMONG_SEVERAL: Duration = Duration::from_secs(30);
const SHORTEST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(600);
/// Limits the cost of status updates. After computing an update, the check searches this many times
/// as long as the update took before it computes the next one, but at most for `PATIENCE`.
const WORK_PER_UPDATE: u32 = 100;

/// Calls `run` with `check`, and prints status reports until it returns. `named` is the scenario,
/// and `scenarios` is the total number of scenarios of the command. A separate thread prints the
/// reports, because a search may send no update for a long time.
pub(super) fn during<'a, T: 'static>(
    check: Check<'a>,
    run: impl FnOnce(Check<'a>) -> T,
    args: &CheckArgs,
    (named, scenarios): (&Named, usize),
    meters: &Meters,
    interim: &Interim,
) -> T {
    if args.large.is_silent() {
        return run(check);
    }
    let (sender, updates) = channel();
    let mut next = Instant::now();
    let check = check.with_status(move |known| {
        let now = Instant::now();
        if now >= next {
            let all = known();
            next = now + (now.elapsed() * WORK_PER_UPDATE).min(PATIENCE);
            let _ = sender.send(all);
        }
    });
    let status = Status {
        args,
        named,
        interim,
        is_alone: scenarios == 1,
        told: Vec::new(),
        paces: BTreeMap::new(),
    };
    thread::scope(|scope| {
        // If the thread cannot be started, ignore the error: the check then runs without status
        // reports.
        let printer = move || status.print(&updates, meters);
        let _ = thread::Builder::new().spawn_scoped(scope, printer);
        run(check)
    })
}

struct Status<'a> {
    args: &'a CheckArgs,
    named: &'a Named,
    interim: &'a Interim,
    is_alone: bool,
    /// The lines that earlier status reports have printed. They are not printed again.
    told: Vec<String>,
    /// The progress of each property or outcome, by name. It is used to estimate the remaining
    /// time.
    paces: BTreeMap<String, Pace>,
}

impl Status<'_> {
    /// Receives `updates` from the check, and prints the latest one whenever a status report is
    /// due. Returns when the check finishes and closes the channel.
    fn print(mut self, updates: &Receiver<Vec<Known>>, meters: &Meters) {
        let (began, mut all) = (Instant::now(), Vec::new());
        let mut due = if self.is_alone { PATIENCE } else { PATIENCE_AMONG_SEVERAL };
        loop {
            let is_urgent = |all: &[Known]| {
                let is_first = !self.interim.has_told_a_cause.load(Ordering::Relaxed);
                self.gives_up(all) || (is_first && all.iter().any(|one| one.surprise.is_some()))
            };
            let left = |all: &[Known]| {
                if is_urgent(all) { PATIENCE } else { due }.saturating_sub(began.elapsed())
            };
            match updates.recv_timeout(left(&all)) {
                Ok(update) => all = update,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            let (elapsed, is_due) = (began.elapsed(), left(&all).is_zero());
            for one in &all {
                self.paces.entry(one.name.clone()).or_default().note(one.finished, elapsed);
            }
            if !is_due {
                continue;
            }
            let stamp = format!("[{} s]", elapsed.as_secs());
            if self.gives_up(&all) {
                meters
                    .hidden(|| crate::tell(format!("{stamp} The check has failed, so it stops.")));
                return crate::interrupt();
            }
            due = elapsed + pause(elapsed);
            let text = self.text(&all, &stamp, elapsed);
            meters.hidden(|| crate::tell(text));
        }
    }

    /// Whether the check should stop early after unexpected verdicts. With `--fail-fast`, one is
    /// enough. A plain check of one scenario stops if `refines` and one more verdict are
    /// unexpected. The abstraction cannot be used for code that violates `refines`, so the
    /// remaining verdicts could take hours.
    fn gives_up(&self, all: &[Known]) -> bool {
        let failed = Vec::from_iter(all.iter().filter(|one| one.surprise.is_some()));
        let deviates = failed.iter().any(|one| one.name == Property::Refines.name());
        let CheckArgs { fail_fast, json, verbose, why, .. } = *self.args;
        let is_plain = self.is_alone && !(json || verbose || why || self.args.large.is_asked());
        (fail_fast && !failed.is_empty()) || (is_plain && deviates && failed.len() > 1)
    }

    /// Returns a phrase with the progress and the remaining time of the slowest undecided verdict
    /// in `open`. Returns `None` unless all of them have an estimate.
    fn estimate(&self, open: &[&Known], elapsed: Duration) -> Option<String> {
        let mut slowest = None;
        for one in open {
            let left = self.paces.get(&one.name)?.left(one.placements, elapsed)?;
            slowest = slowest.max(Some((left, one.finished, one.placements)));
        }
        let (left, finished, all) = slowest?;
        Some(format!(" after {finished} of {all} placements; about {} more", roughly(left)))
    }

    fn text(&mut self, all: &[Known], stamp: &str, elapsed: Duration) -> String {
        let name =
            crate::visible(if self.named.file.is_some() { &self.named.name } else { "check" });
        let (open, decided): (Vec<_>, Vec<_>) = all.iter().partition(|one| one.is_open);
        let count = match all.len() {
            0 => "no verdict yet".into(),
            all => format!("{} of {} open", open.len(), counted(all, "verdict")),
        };
        let estimate = self.estimate(&open, elapsed).unwrap_or_default();
        let mut lines = vec![format!("{name}: {count}{estimate}. Ctrl-C prints what is known.")];
        for one in decided {
            lines.extend(self.once(line(one)));
            if let Some(cause) = &one.surprise
                && !self.interim.has_told_a_cause.swap(true, Ordering::Relaxed)
            {
                let text = format!("This is NOT AS EXPECTED. {cause}");
                let text = paragraph(&" ".repeat(stamp.len() + 5), &text);
                lines.extend(text.lines().map(|line| format!("    {}", line.trim_start())));
                let saved =
                    one.saved_run.as_ref().and_then(|run| saved_runs::save(self.named, run));
                let (property, name) = (one.name.parse().ok(), &one.name);
                lines.extend(commands::to_see(self.args, self.named, (property, name), saved));
            }
        }
        let most = if self.args.verbose { open.len() } else { 1 };
        lines.extend(open.iter().filter_map(|one| self.once(line(one))).take(most));
        let unprovable = open.iter().filter(|one| one.is_beyond_proof).map(|one| &one.name);
        let unprovable = Vec::from_iter(unprovable);
        if !unprovable.is_empty() {
            let names = listed(&unprovable, " and ");
            lines.extend(self.once(format!(
                "Probably too large to prove: {names}. A fixed effort gives a run or a bound."
            )));
        }
        // If all open properties are too large to prove, the check ends soon and needs no advice.
        if all.is_empty() || unprovable.len() < open.len() {
            lines.extend(self.shorter_check().and_then(|line| self.once(line)));
        }
        Vec::from_iter(lines.iter().map(|line| format!("{stamp} {line}"))).join("\n")
    }

    /// Returns a line that suggests a check which ends sooner.
    fn shorter_check(&self) -> Option<String> {
        if let Some(command) = commands::smaller_for_actors(self.args, &self.named.scenario) {
            return Some(format!("A smaller check: {command}"));
        }
        let subject = if self.is_alone { "This" } else { "Each scenario" };
        Some(format!("{subject} ends within 30 s: {}", commands::quick(self.args)?))
    }

    fn once(&mut self, line: String) -> Option<String> {
        if self.told.contains(&line) {
            return None;
        }
        self.told.push(line.clone());
        Some(line)
    }
}

/// Returns the time until the next status report. It grows with the elapsed time, so that the first
/// hour prints only about 30 reports.
fn pause(elapsed: Duration) -> Duration {
    (elapsed / 4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)
}

fn line(one: &Known) -> String {
    format!("  {}: {}", one.name, one.words)
}
