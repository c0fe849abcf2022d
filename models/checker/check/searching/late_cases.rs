//! Lists the *cases* that the searches of `late_puts.rs` try: which requests may stay unanswered
//! together, and which of the scenario's faults they use for that.

use crate::scenario::{Fault, FaultCounts, Faults, MAX_BUDGET};

/// The most cases in one list. Their number can double with each further request.
const MOST_CASES: usize = 32;

/// The index of a client, and the index of a request in that client's script.
pub(super) type Request = (usize, usize);

/// Requests that may stay unanswered in one run, and the faults that allow it.
#[derive(Clone, Default)]
pub(super) struct Case {
    pub(super) requests: Vec<Request>,
    /// The faults that these requests use up, so that the rest of the run cannot have them.
    used: FaultCounts,
    /// The faults that these requests need, but that the rest of the run may have too.
    shared: FaultCounts,
}

impl Case {
    /// Returns the case in which `request` has `faults` to itself.
    pub(super) fn exclusive(request: Request, faults: FaultCounts) -> Case {
        Case { requests: vec![request], used: faults, shared: FaultCounts::default() }
    }

    /// Returns the case in which `request` needs `faults`. A fault that goes on for a while, such
    /// as a partition, may affect other requests too.
    pub(super) fn sharing(request: Request, faults: FaultCounts) -> Case {
        let mut case = Case::exclusive(request, faults);
        for &kind in Fault::ALL {
            if can_last(kind) || kind == Fault::Suspicion {
                (case.shared[kind], case.used[kind]) = (faults[kind], 0);
            }
        }
        case
    }

    /// Whether each request of this case has its faults to itself. A case with a shared fault has
    /// more runs than the scenario allows, because its puts may be late while that fault is absent.
    pub(super) fn is_exact(&self) -> bool {
        self.shared.is_none()
    }

    /// Whether each request of this case uses one of the scenario's own lost answers.
    pub(super) fn has_only_lost_answers(&self) -> bool {
        usize::from(self.used[Fault::LostAnswer]) >= self.requests.len()
    }

    fn joined(&self, other: &Case) -> Case {
        let mut both = self.clone();
        both.requests.extend(&other.requests);
        for &kind in Fault::ALL {
            both.used[kind] += other.used[kind];
            both.shared[kind] = self.shared[kind].max(other.shared[kind]);
        }
        both
    }
}

/// Whether a fault of this kind lasts until the clients have finished, if the scenario says
/// `lasting`.
pub(super) fn can_last(kind: Fault) -> bool {
    use Fault::{Crash, DiskLoss, FullDisk, OneWayPartition, Partition};
    matches!(kind, Crash | DiskLoss | Partition | OneWayPartition | FullDisk)
}

/// The faults that a scenario allows, and those among them that its setup has spent.
pub(super) struct Allowance {
    pub(super) faults: Faults,
    pub(super) in_setup: FaultCounts,
}

impl Allowance {
    /// Returns the cases that take at most one entry from each list in `choices`, and that fit the
    /// budgets. Omits each case whose runs another one includes. Returns `None` if there are too
    /// many.
    pub(super) fn combine(&self, choices: &[Vec<Case>]) -> Option<Vec<Case>> {
        let mut cases = vec![Case::default()];
        for choice in choices {
            let mut larger = Vec::new();
            for case in &cases {
                larger.extend(choice.iter().map(|one| case.joined(one)));
            }
            for case in larger {
                if self.fits(&case) && !cases.iter().any(|other| self.includes(other, &case)) {
                    cases.retain(|other| !self.includes(&case, other));
                    cases.push(case);
                }
            }
            if cases.len() > MOST_CASES {
                return None;
            }
        }
        cases.sort_by_key(|case| case.requests.len());
        Some(cases)
    }

    /// Returns the faults of the search for `case`: one lost answer for each of its requests, its
    /// shared faults, and whatever else the case leaves. `sent` has the requests of the setup,
    /// which may have lost their answers there. Returns `None` if a scenario file could not hold so
    /// many faults, because a run could then not be saved.
    pub(super) fn for_search(&self, case: &Case, sent: &[Request]) -> Option<Faults> {
        let mut faults = self.faults;
        let mut left = self.faults.left(self.needed(case));
        left[Fault::LostAnswer] = case.requests.len() as u8;
        for &kind in Fault::ALL {
            faults.budgets[kind] = self.in_setup[kind] + case.shared[kind] + left[kind];
        }
        let total = faults.total.map(|total| total - case.used.total() + left[Fault::LostAnswer]);
        faults.total = total.filter(|total| *total < faults.budgets.total());
        faults.late_puts = true;
        faults.only_unanswered = Some(case.requests.iter().chain(sent).copied().collect());
        let largest = faults[Fault::LostAnswer].max(faults.total.unwrap_or(0));
        (largest <= MAX_BUDGET).then_some(faults)
    }

    /// Returns all faults that `case` needs, together with those of the setup.
    fn needed(&self, case: &Case) -> FaultCounts {
        let count = |kind: Fault| self.in_setup[kind] + case.used[kind] + case.shared[kind];
        Fault::ALL.iter().map(|&kind| (kind, count(kind))).collect()
    }

    fn fits(&self, case: &Case) -> bool {
        let needed = self.needed(case);
        needed.is_within(self.faults.budgets)
            && self.faults.total.is_none_or(|total| needed.total() <= total)
    }

    /// Whether `wider` has all runs of `case`: it has all its requests and shared faults, and leaves
    /// at least the same faults for the rest of the run.
    fn includes(&self, wider: &Case, case: &Case) -> bool {
        let (for_wider, for_case) = (self.needed(wider), self.needed(case));
        case.requests.iter().all(|request| wider.requests.contains(request))
            && case.shared.is_within(wider.shared)
            && for_wider.total() <= for_case.total()
            && self.faults.left(for_case).is_within(self.faults.left(for_wider))
    }
}
