//! Announces results while a large scenario is still being searched. A small check announces
//! nothing, because its report follows at once.

use super::rounds::Event;
use crate::check::planning::goal::Goal;
use crate::check::planning::query::{Query, Task};
use crate::check::planning::record::End;
use crate::check::{Cleared, Finding, Judgement, Method, Runs};
use crate::scenario::Property;

type OnVerdict<'a> = dyn FnMut(&Judgement, Method) + 'a;
type OnBound<'a> = dyn FnMut(&[Property], &Cleared) + 'a;
type OnFinding<'a> = dyn FnMut(&Finding) + 'a;
type OnStatus<'a> = dyn FnMut(&Query<'_>) + 'a;

/// The caller's functions for early results, and what has been announced so far.
#[derive(Default)]
pub(crate) struct Early<'a> {
    /// Receives each verdict on a property, as soon as it is final.
    pub(crate) verdicts: Option<Box<OnVerdict<'a>>>,
    /// Receives the properties for which a further bound on delays is cleared.
    pub(crate) bounds: Option<Box<OnBound<'a>>>,
    /// Receives the query after each event, so that it can print the status.
    pub(crate) status: Option<Box<OnStatus<'a>>>,
    /// Receives each new result for a property that a user has written in Rust.
    pub(crate) findings: Option<Box<OnFinding<'a>>>,
    /// Whether some search has run out of its budget, or was bounded. Announcements begin then.
    is_large: bool,
    announced: Vec<Goal>,
}

impl Early<'_> {
    pub(crate) fn observe(&mut self, query: &Query<'_>, event: Event<'_>) {
        if let Event::Searched(task) = event {
            self.announce(query, task);
        }
        if let Some(tell) = &mut self.status {
            tell(query);
        }
    }

    /// Announces what the last search of `task` has added. At the first announcement, it also
    /// covers the goals that were decided earlier.
    fn announce(&mut self, query: &Query<'_>, task: &Task) {
        let Some(record) = task.records.last() else { return };
        let is_large = !record.plan.is_gap_search
            && (record.end == End::Budget || record.plan.search.delays().is_some());
        let goals = match (self.is_large, is_large) {
            (false, false) => return,
            (false, true) => query.tasks.iter().flat_map(|it| it.goals.clone()).collect(),
            (true, _) => record.asked.clone(),
        };
        self.is_large = true;
        if let (Some(tell), Some(delays)) = (&mut self.bounds, record.plan.search.delays()) {
            let runs = Runs::UpTo(delays);
            let is_new =
                |it: &&Goal| matches!(it, Goal::Violation(_)) && query.cleared(task, **it) == runs;
            let properties =
                Vec::from_iter(record.cleared.iter().filter(is_new).map(|it| it.flag()));
            if !properties.is_empty() {
                let placement = task.model.placement();
                let (delays_without_heartbeats, small_change) = (None, None);
                tell(
                    &properties,
                    &Cleared { placement, runs, delays_without_heartbeats, small_change },
                );
            }
        }
        for goal in goals {
            let method = query.verdict(goal).1;
            let is_further =
                || record.cleared.contains(&goal) && query.cleared(task, goal) != Runs::None;
            if let (Goal::User { .. }, Some(tell)) = (goal, &mut self.findings)
                && !self.announced.contains(&goal)
                && (method.is_some() || is_further())
            {
                tell(&query.user_finding(goal));
            }
            let Some(method) = method.filter(|_| !self.announced.contains(&goal)) else { continue };
            self.announced.push(goal);
            if let (Goal::Violation(_), Some(tell)) = (goal, &mut self.verdicts) {
                tell(&query.judgement(goal), method);
            }
        }
    }
}
