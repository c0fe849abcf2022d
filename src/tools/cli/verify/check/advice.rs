//! Implements the flags `--with` and `--without`, and suggests the next commands after a check. If
//! the properties hold, it suggests a check with more faults. If a limit stopped the search, it
//! suggests a smaller check. `benches/questions.py --advice` measures how often the suggested
//! commands finish.

use super::{CheckArgs, commands};
use crate::verify::columns::paragraph;
use crate::verify::is_interrupted;
use clap::Args;
use dynamo_models::check::VerdictCounts;
use dynamo_models::check::{Cleared, Gap, Outcome, Report, Runs, Status};
use dynamo_models::cluster_model::numbers::counted;
use dynamo_models::cluster_model::placements::has_changes;
use dynamo_models::cluster_model::{Abstraction, ClusterModel};
use dynamo_models::scenario::{
    Choice, Fault, FaultSwitch, Feature, MAX_BUDGET, Membership, Part, Problem, Scenario,
};
use dynamo_models::scenario::{Down, is_calm, revalidate, together};
use dynamo_protocol::names::unknown;
use dynamo_protocol::words::listed;
use std::str::FromStr;

/// If a check visited more states than this, one more fault would probably make it too slow. A
/// suggestion to add a fault then also includes flags that shrink the scenario.
const SMALL_STATES: u64 = 55_000;

/// The maximum number of commands that a check suggests, not counting the one with `--why`.
const MAX_NEXT: usize = 2;

/// The flags with which `check`, `trace` and `explore` add parts to a scenario, or leave parts out.
#[derive(Args, Clone, Default)]
pub(in crate::verify) struct WithArg {
    /// Add to the scenario: one more fault of a kind, such as crash, timeout or suspicion; down (one more node is
    /// down throughout); skewed-clocks, lasting, late-puts, restored-disks; disk-check
    /// (restarted nodes check their disks, and are not told of a backup); confirmation (wiped nodes wait for their layout);
    /// or another setting (r=2, keys=pinned), budget (crashes=2), level of a request (c0.1=all) or decision of the protocol (store=overwrite)
    #[arg(long, value_name = "PART,...", value_delimiter = ',')]
    with: Vec<Extra>,
    /// Leave out parts of the scenario, such as c1 (a client), c1.2 (that client's second step) or
    /// crash (a kind of fault). Without any-contact, each client asks only one node
    #[arg(long, value_name = "PART,...", value_delimiter = ',')]
    without: Vec<Part>,
}

#[derive(Clone)]
enum Extra {
    Choice(Choice),
    Fault(Fault),
    Down,
    Switch(FaultSwitch),
    Confirmation,
}

impl WithArg {
    pub(in crate::verify) fn is_empty(&self) -> bool {
        self.with.is_empty() && self.without.is_empty()
    }

    pub(super) fn adds(&self) -> bool {
        !self.with.is_empty()
    }

    pub(super) fn chooses(&self, key: &str) -> bool {
        self.with.iter().any(|extra| matches!(extra, Extra::Choice(it) if it.key == key))
    }

    pub(super) fn begin_with(&mut self, choices: Vec<Choice>) {
        self.with.splice(..0, choices.into_iter().map(Extra::Choice));
    }

    /// Applies `--with` to `scenario`. Consecutive `key=value` choices are applied in one step,
    /// because one alone may be invalid. For example, `n=1` is valid only together with `r=1`.
    pub(in crate::verify) fn apply(&self, scenario: &mut Scenario) -> anyhow::Result<()> {
        for extras in self.with.chunk_by(|one, next| one.choice().and(next.choice()).is_some()) {
            let choice = together(extras.iter().filter_map(Extra::choice)).map(Extra::Choice);
            choice.as_ref().unwrap_or(&extras[0]).add_to(scenario)?;
        }
        Ok(())
    }

    /// Applies `--without` to `scenario`. The table `[outcomes]` refers to requests by position,
    /// and removing a client or a step can shift those positions. If that happens and
    /// `asks_outcomes` is true, this function fails.
    pub(in crate::verify) fn leave_out(
        &self,
        scenario: &mut Scenario,
        asks_outcomes: bool,
    ) -> anyhow::Result<()> {
        let asked = scenario.outcomes.clone();
        for part in &self.without {
            *scenario = scenario.without(&[*part])?;
        }
        anyhow::ensure!(
            !asks_outcomes || scenario.outcomes == asked,
            "--without renumbers the requests of [outcomes]: edit the file, or add --property or --outcomes"
        );
        Ok(())
    }

    /// Describes the additions of `--with`, as in `an added crash`. Returns `None` if it adds nothing.
    pub(super) fn additions(&self) -> Option<String> {
        let words = |extra: &Extra| match extra {
            Extra::Fault(fault) => format!("an added {}", fault.words().one),
            Extra::Down => "one more node down".into(),
            other => other.name(),
        };
        self.adds().then(|| listed(self.with.iter().map(words), " and "))
    }

    /// Returns the flags `--with` and `--without` as text for a suggested command. Each flag is
    /// preceded by a space.
    pub(in crate::verify) fn words(&self) -> String {
        let added = self.with.iter().map(|extra| format!(" --with {}", extra.name()));
        added.chain(self.without.iter().map(|part| format!(" --without {part}"))).collect()
    }
}

impl Extra {
    fn choice(&self) -> Option<Choice> {
        if let Extra::Choice(choice) = self { Some(choice.clone()) } else { None }
    }

    fn name(&self) -> String {
        match self {
            Extra::Choice(choice) => choice.to_string(),
            Extra::Fault(fault) => fault.name().into(),
            Extra::Down => "down".into(),
            Extra::Switch(switch) => switch.key.into(),
            Extra::Confirmation => "confirmation".into(),
        }
    }

    fn add_to(&self, scenario: &mut Scenario) -> Result<(), Problem> {
        let faults = &mut scenario.faults;
        match *self {
            Extra::Choice(ref choice) => *scenario = choice.applied_to(scenario)?,
            Extra::Fault(fault) if faults.total.unwrap_or(0).max(faults[fault]) >= MAX_BUDGET => {
                let message = format!("another {fault} exceeds the largest budget, {MAX_BUDGET}");
                return Err(Problem::new(message, "add fewer faults"));
            }
            Extra::Fault(fault) => {
                faults.budgets[fault] += 1;
                faults.total = faults.total.map(|total| total + 1);
            }
            Extra::Down => Down::add_one(scenario)?,
            Extra::Switch(switch) => switch.set(faults, true),
            Extra::Confirmation => {
                let (founders, operators, gossips) =
                    (scenario.cluster.nodes, Vec::new(), Vec::new());
                scenario.membership.get_or_insert(Membership { founders, operators, gossips });
            }
        }
        revalidate(scenario)
    }

    /// Returns the addition that makes the check cover `gap`, a behaviour of real nodes that it has
    /// left out. Returns `None` if there is no such addition, or if the scenario already allows the
    /// fault that would be added.
    fn of(gap: Gap, scenario: &Scenario) -> Option<Extra> {
        let first = |fault| (scenario.faults[fault] == 0).then_some(Extra::Fault(fault));
        match gap {
            Gap::Heartbeats => first(Fault::Suspicion),
            Gap::LateMessages => first(Fault::Timeout),
            Gap::Repeats => first(Fault::Duplicate),
            Gap::DiskCheck => Some(Extra::Switch(FaultSwitch::DISK_CHECK)),
            Gap::Confirmation => Some(Extra::Confirmation),
            _ => None,
        }
    }
}

impl FromStr for Extra {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Extra, Problem> {
        if let Ok(choice) = text.parse() {
            return Ok(Extra::Choice(choice));
        }
        if let Ok(Part::Fault(fault)) = text.parse() {
            return Ok(Extra::Fault(fault));
        }
        if dynamo_protocol::names::plain(text) == "restored-disks" {
            return Ok(Extra::Choice(Choice::new("restored-disks", "on")));
        }
        let faults = Fault::ALL.iter().copied().map(Extra::Fault);
        let switches = FaultSwitch::ALL.iter().copied().map(Extra::Switch);
        let all = faults.chain(switches).chain([Extra::Down, Extra::Confirmation]);
        let known = all.clone().find(|it| it.name() == dynamo_protocol::names::plain(text));
        let names = Vec::from_iter(all.map(|it| it.name()));
        known
            .ok_or_else(|| unknown("part", text, &Vec::from_iter(names.iter().map(String::as_str))))
    }
}

/// Returns the lines that suggest the next commands. `has_run` says whether the output already
/// shows a run, or a command that prints one. A finished check with `--with` or `--without` gets no
/// suggestion, so that following the suggestions comes to an end.
pub(super) fn text(args: &CheckArgs, report: &Report, has_run: bool) -> Option<String> {
    let scenario = report.model.scenario();
    let widens = !has_run || args.verbose || args.paths.is_empty();
    let is_plain = args.question.with.is_empty();
    if args.is_for_another_verb || (is_interrupted() && report.outcome() == Outcome::Different) {
        return None;
    }
    if report.limited_by().is_some() {
        return to_an_end(args, report).into_iter().reduce(|a, b| format!("{a}\n{b}"));
    }
    if !is_plain || args.why {
        return None;
    }
    let holds =
        report.findings().any(|it| matches!(it.status, Status::Holds | Status::Unreachable));
    let (is_calm, is_from_flags) = (is_calm(&scenario.faults), args.paths.is_empty());
    // The actor encoding cannot use the abstraction, so one more fault always makes its search too
    // large. Add a bound on delays to the suggestion, unless the search is already bounded.
    let is_endless = args.search.has_actors() && scenario.search.delays.is_none() && !args.quick;
    let bound = if is_endless { " --delays 1" } else { "" };
    let wider = |extra: Extra| {
        let mut wider = scenario.clone();
        extra.add_to(&mut wider).ok().filter(|()| holds && ClusterModel::new(&wider).is_ok())?;
        let is_concrete = Abstraction::refusal(&wider).is_some() || args.search.has_actors();
        let is_large = (is_concrete || report.unique() > SMALL_STATES) && !args.quick;
        let flags = if is_large { narrowing(&wider, is_concrete, 1).0 } else { String::new() };
        Some(commands::by_default_and(&format!("--with {}{flags}", extra.name())))
    };
    let mut lines = match (is_calm, is_from_flags) {
        _ if !widens => Vec::new(),
        (true, true) => ["crashes=1", "timeouts=1"]
            .map(|fault| commands::this_and(&format!("--faults {fault}{bound}")))
            .into(),
        (true, false) => Vec::from_iter(wider(Extra::Fault(Fault::Crash))),
        (false, _) => report.open_gaps().filter_map(|it| wider(Extra::of(it, scenario)?)).collect(),
    };
    let print = (is_from_flags && !args.outcomes).then(|| commands::this_and("--print > my.toml"));
    lines.truncate(if args.verbose { MAX_NEXT - print.iter().len() } else { 1 });
    lines.extend(print);
    // Do not suggest `--why` if the file expects a property to be refuted. Such a scenario
    // demonstrates a known cause, so the user needs no remedy.
    let is_on_purpose = VerdictCounts::of([report]).on_purpose > 0;
    if !args.outcomes && args.shard.is_none() && !is_on_purpose {
        lines.push(commands::by_default_and("--why"));
    }
    (!lines.is_empty()).then(|| format!("Next: {}", lines.join("\n      ")))
}

/// Chooses flags that usually make `scenario` small enough to check. Returns the flags, each
/// preceded by a space, and a phrase that describes the runs which remain.
///
/// If `needs_bound` is false and the clients can be fixed to certain nodes, no bound on delays is
/// added. The abstraction is then faster than a bounded search. `delays` is the bound to add.
fn narrowing(scenario: &Scenario, needs_bound: bool, delays: u8) -> (String, String) {
    let (bound_flag, bound_words) =
        (format!(" --delays {delays}"), format!("up to {}", counted(delays.into(), "delay")));
    let mut ways = Vec::new();
    let has_free_contacts = scenario.parts().contains(&Part::Feature(Feature::AnyContact));
    if has_free_contacts {
        ways.push((" --without any-contact", "fixed nodes for the clients"));
    }
    let has_placements = has_changes(scenario) || scenario.keys().len() > 1;
    if has_placements && !scenario.pins_keys() && !is_calm(&scenario.faults) {
        ways.push((" --with keys=pinned", "one placement"));
    }
    if scenario.search.delays.map_or(needs_bound || !has_free_contacts, |bound| bound > delays) {
        ways.push((&bound_flag, &bound_words));
    }
    (ways.iter().map(|way| way.0).collect(), listed(ways.iter().map(|way| way.1), " and "))
}

/// Returns the highest number of delays up to which an inconclusive property was fully searched, in
/// all placements of the keys. The result is at least 1, the lowest bound that a check accepts.
fn cleared_delays(report: &Report) -> u8 {
    let delays = |cleared: &Cleared| match cleared.runs {
        Runs::UpTo(delays) => Some(delays),
        Runs::All => None,
        _ => Some(cleared.delays_without_heartbeats.unwrap_or(0)),
    };
    let open = report.findings().filter(|finding| finding.status == Status::Inconclusive);
    open.filter_map(|finding| finding.cleared().iter().filter_map(delays).min()).fold(1, u8::max)
}

fn to_an_end(args: &CheckArgs, report: &Report) -> Vec<String> {
    if let Some(command) = commands::smaller_for_actors(args, report.model.scenario()) {
        return vec![format!(
            "For a smaller check, which hides all runs with more delays:\n  {command}"
        )];
    }
    let mut ways = Vec::new();
    if report.model.scenario().faults.lost_zone.is_some() {
        let text = "Whether writes survive a lost zone is decided much faster by the property durable-f, without zone-loss.";
        ways.push(paragraph("", text));
    }
    if report.is_stuck_within_bound() {
        return ways;
    }
    let (flags, runs) = narrowing(report.model.scenario(), true, cleared_delays(report));
    if !flags.is_empty() {
        let lead = paragraph("", &format!("For a verdict on only the runs with {runs}:"));
        ways.push(format!("{lead}\n  {}", commands::unlimited_and(flags.trim_start())));
    }
    if report.is_beyond_proof() {
        ways.push(format!("To search further:\n  {}", commands::this_and("--timeout 10m")));
    } else if let Some(command) = commands::quick(args) {
        ways.push(format!("For what is known of all runs within 30 s:\n  {command}"));
    }
    ways
}
