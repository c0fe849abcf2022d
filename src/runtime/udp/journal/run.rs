//! Re-executes a node from all files of its journal, oldest first.

use crate::journal::format::{CORE, Header};
use crate::journal::observer::Observer;
use crate::journal::replay::{Difference, JournalStep, Replay};
use crate::journal::segment::{Segment, SkipReason};
use std::io::{self, Read};

/// One result of replaying a journal: a matching step, a skipped part, or a differing step.
#[expect(clippy::large_enum_variant, reason = "nearly every event is a step")]
#[derive(Debug)]
pub enum JournalEvent {
    /// A step in which the re-executed core matches the recorded node.
    Step(JournalStep),
    /// A part of the journal cannot be checked, or a comparison was skipped. The re-execution
    /// continues after it.
    Skipped(Skipped),
    /// A step in which the re-executed core differs from the recorded node. This is the last event.
    Differs(Box<Difference>),
}

/// A part of a journal that is not checked.
#[derive(Debug)]
pub struct Skipped {
    /// The name of the segment.
    pub segment: String,
    /// Why the part is not checked.
    pub why: SkipReason,
}

/// An iterator that re-executes a node from its journal. `segments` yields the name and a reader of
/// each journal file, oldest first.
pub struct Run<I, R> {
    segments: I,
    /// The journal file that is being read, with its name.
    present: Option<(String, Segment<R>)>,
    replay: Option<Replay>,
    is_over: bool,
}

impl<R: Read, I: Iterator<Item = (String, io::Result<R>)>> Run<I, R> {
    /// Starts at the first segment.
    pub fn new(segments: I) -> Run<I, R> {
        Run { segments, present: None, replay: None, is_over: false }
    }

    /// Opens the next segment; `None` if there is none.
    fn enter(&mut self) -> Option<Result<(), Skipped>> {
        let (name, from) = self.segments.next()?;
        let entered = from.map_err(SkipReason::Io).and_then(Segment::open).and_then(|segment| {
            if !segment.is_of_this_format {
                self.replay = None;
                return Err(SkipReason::OtherCore(segment.header.core));
            }
            let skipped = match &mut self.replay {
                Some(replay) => replay.enter(&segment.header, &segment.checkpoint)?,
                None => {
                    self.replay = Some(Replay::new(&segment.header, &segment.checkpoint)?);
                    None
                }
            };
            self.present = Some((name.clone(), segment));
            skipped.map_or(Ok(()), Err)
        });
        Some(entered.map_err(|why| Skipped { segment: name, why }))
    }

    /// The event for a step that does not match the journal.
    fn differs(&mut self, difference: Box<Difference>) -> JournalEvent {
        match self.present.take() {
            Some((segment, Segment { header: Header { core, .. }, .. })) if core != CORE => {
                self.replay = None;
                JournalEvent::Skipped(Skipped { segment, why: SkipReason::OtherCore(core) })
            }
            _ => {
                self.is_over = true;
                JournalEvent::Differs(difference)
            }
        }
    }

    /// The next event. `observer` sees each step that matches the journal.
    pub fn next_observed(&mut self, observer: &mut dyn Observer) -> Option<JournalEvent> {
        while !self.is_over {
            let (Some((name, segment)), Some(replay)) = (&mut self.present, &mut self.replay)
            else {
                match self.enter()? {
                    Ok(()) => continue,
                    Err(skipped) => return Some(JournalEvent::Skipped(skipped)),
                }
            };
            match replay.step(observer) {
                Ok(Some(step)) => return Some(JournalEvent::Step(step)),
                Ok(None) => {}
                Err(difference) => return Some(self.differs(difference)),
            }
            match segment.turn() {
                Ok(Some(turn)) => replay.load(turn),
                Ok(None) => self.present = None,
                Err(why) => {
                    let segment = std::mem::take(name);
                    self.present = None;
                    return Some(JournalEvent::Skipped(Skipped { segment, why }));
                }
            }
        }
        None
    }
}

impl<R: Read, I: Iterator<Item = (String, io::Result<R>)>> Iterator for Run<I, R> {
    type Item = JournalEvent;

    fn next(&mut self) -> Option<JournalEvent> {
        self.next_observed(&mut ())
    }
}
