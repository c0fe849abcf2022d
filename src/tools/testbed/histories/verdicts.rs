//! Checks a history. Reading the file may have required guesses, such as the initial value or the
//! order of events with equal timestamps. A verdict that depends on a guess becomes inconclusive.

use super::{History, logs};
use anyhow::{Result, anyhow};
use dynamo_properties::clients::{Event, EventKind, Finding, Judge, Operation, Verdict};

const TIED: &str = "The verdict depends on the order of events with equal times. Record `time` with a finer clock.";

impl History {
    /// Checks the history. Returns the number of operations, the number of keys, and the verdicts.
    pub fn check(&self) -> Result<(u64, usize, Vec<Finding>)> {
        let judge = self.judge(self.events.as_slice(), self.initial())?;
        let (operations, keys, has_reads) = (judge.operations(), judge.keys(), judge.has_reads());
        let mut findings = judge.findings();
        self.doubt_ties(&mut findings)?;
        self.doubt_initial(&mut findings)?;
        self.try_other_initials(&mut findings)?;
        for finding in findings.iter_mut().filter(|it| !has_reads && it.verdict == Verdict::Holds) {
            (finding.verdict, finding.why) =
                (Verdict::NotJudged, Some("No read was answered.".into()));
        }
        Ok((operations, keys, findings))
    }

    fn judge(&self, events: &[Event], initial: Option<&str>) -> Result<Judge> {
        let mut judge = Judge::beginning_with(self.store(), initial.map(Into::into));
        for event in events {
            judge.take(event).map_err(|error| anyhow!("line {}: {error}", event.line))?;
        }
        Ok(judge)
    }

    /// Re-checks each violated property with other orders of the events that have equal timestamps.
    /// The verdict becomes "holds" if the reversed order satisfies the property. It stays "refuted"
    /// if even the most permissive order violates it. Otherwise it becomes inconclusive.
    fn doubt_ties(&self, findings: &mut [Finding]) -> Result<()> {
        if self.ties.is_empty() || findings.iter().all(|it| it.verdict != Verdict::Refuted) {
            return Ok(());
        }
        let events = self.events.as_slice();
        let reversed = self.judge(&logs::reversed(events, &self.ties), self.initial())?.findings();
        let overlapping =
            self.judge(&logs::overlapping(events, &self.ties), self.initial())?.findings();
        for ((finding, reversed), overlapping) in findings.iter_mut().zip(reversed).zip(overlapping)
        {
            match (finding.verdict, reversed.verdict, overlapping.verdict) {
                (Verdict::Refuted, Verdict::Holds, _) => *finding = reversed,
                (Verdict::Refuted, _, Verdict::Refuted) => *finding = overlapping,
                (Verdict::Refuted, ..) => doubt(finding, TIED.into()),
                _ => {}
            }
        }
        Ok(())
    }

    /// Makes a "holds" verdict inconclusive if it is true only with the initial value that was
    /// inferred from the first reads. That value might really have leaked from a write to another
    /// key.
    ///
    /// An inferred 0 is trusted if no client writes 0: it is the customary initial value, and
    /// cannot come from any write.
    fn doubt_initial(&self, findings: &mut [Finding]) -> Result<()> {
        let Some(guess) = self.initial().filter(|_| self.is_initial_inferred) else {
            return Ok(());
        };
        let events = self.events.as_slice();
        let writes_it = |event: &Event| match &event.what {
            EventKind::Call(
                _,
                Operation::Write { name, .. } | Operation::Swap { to: name, .. },
            ) => name.to_string() == guess,
            _ => false,
        };
        if guess == "0" && !events.iter().any(writes_it) {
            return Ok(());
        }
        for (finding, empty) in findings.iter_mut().zip(self.judge(events, None)?.findings()) {
            if finding.verdict == Verdict::Holds && empty.verdict != Verdict::Holds {
                doubt(finding, needs_initial(guess));
            }
        }
        Ok(())
    }

    /// Makes a "refuted" verdict inconclusive if the property would hold with another plausible
    /// initial value.
    fn try_other_initials(&self, findings: &mut [Finding]) -> Result<()> {
        for value in &self.kind.other_initials {
            if findings.iter().all(|finding| finding.verdict != Verdict::Refuted) {
                break;
            }
            let others = self.judge(self.events.as_slice(), Some(value))?.findings();
            for (finding, other) in findings.iter_mut().zip(others) {
                if finding.verdict == Verdict::Refuted && other.verdict == Verdict::Holds {
                    doubt(finding, needs_initial(value));
                }
            }
        }
        Ok(())
    }
}

fn needs_initial(value: &str) -> String {
    format!(
        "It holds only if each key is {value} at the start. If so, add --initial {value}; for an empty store, add --initial nil."
    )
}

fn doubt(finding: &mut Finding, why: String) {
    (finding.verdict, finding.violations, finding.why) = (Verdict::Inconclusive, 0, Some(why));
}
