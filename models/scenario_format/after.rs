//! Parses and validates the `after` clause, which can end a client's step or an operator's command.
//!
//! For example, `get k after c0.1 o0.1` starts only when client 0's first request and operator 0's
//! first command have ended.

use super::table::{Located, Table};
use super::{Move, Order, Problem, Scenario, ScenarioError, Schedule};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// A client's request or an operator's command. The first number is the index of the client or
/// operator. The second is the position in its list of steps or commands. Both count from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Task {
    /// A client's request. It ends when the client gets an answer or gives up.
    Request(usize, usize),
    /// An operator's command. It ends when the layout change that it belongs to has finished.
    Command(usize, usize),
}

/// Parses a step or a command, and discards its `after` clause. `read` parses the clauses later.
pub(super) struct Bare<T>(pub(super) T);

impl<T: FromStr<Err = Problem>> FromStr for Bare<T> {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        split(text)?.0.parse().map(Bare)
    }
}

fn split(text: &str) -> Result<(&str, Vec<Task>), Problem> {
    // A key or a cart item can itself be named `after`. So the word starts a clause only if the
    // text before it is already a complete step or command.
    let is_clause = |(own, _): &(&str, &str)| {
        let words = Vec::from_iter(own.split_whitespace());
        own.contains('@')
            || words.len() >= if matches!(words.first(), Some(&("add" | "remove"))) { 4 } else { 2 }
    };
    let mut cuts = text
        .match_indices(" after")
        .filter_map(|(at, it)| Some((&text[..at], text[at + it.len()..].strip_prefix(' ')?)));
    let Some((own, names)) = cuts.find(is_clause) else {
        return Ok((text, Vec::new()));
    };
    let names = Vec::from_iter(names.split([' ', ',']).filter(|it| !["", "after"].contains(it)));
    let awaited: Option<Vec<Task>> = names.iter().map(|it| Task::named(it)).collect();
    let help = "end it with `after c0.1` for a request, or `after o0.1` for an operator's change";
    let awaited = awaited.filter(|it| !it.is_empty());
    Ok((
        own.trim_end(),
        awaited.ok_or_else(|| Problem::new(format!("`{text}` has a bad `after`"), help))?,
    ))
}

impl Task {
    fn named(name: &str) -> Option<Task> {
        let (script, place) = name.get(1..)?.split_once('.')?;
        let (script, place) = (script.parse().ok()?, place.parse::<usize>().ok()?.checked_sub(1)?);
        [Task::Request(script, place), Task::Command(script, place)]
            .into_iter()
            .find(|it| it.to_string() == name)
    }

    /// Whether this task always starts after `other`, even without an `after` clause. That is so if
    /// it comes later in the same script, or belongs to a later client in a sequential schedule.
    fn follows(self, other: Task, schedule: Schedule) -> bool {
        match (self, other) {
            (Task::Request(a, _), Task::Request(b, _)) => {
                other < self && (a == b || schedule == Schedule::Sequential)
            }
            (Task::Command(a, _), Task::Command(b, _)) => other < self && a == b,
            _ => false,
        }
    }
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Task::Request(client, index) => write!(f, "c{client}.{}", index + 1),
            Task::Command(operator, index) => write!(f, "o{operator}.{}", index + 1),
        }
    }
}

/// Parses and validates all `after` clauses, and stores them in `scenario`. The scenario's clients
/// and operators must already be set.
pub(super) fn read<'t>(root: &Table<'t>, scenario: &mut Scenario) -> Result<(), ScenarioError> {
    let mut texts: Vec<(Task, &Located<'t>)> = Vec::new();
    for (client, table) in root.array("client", "")?.iter().enumerate() {
        let steps = Table::of(root.source, "[[client]]", table)?.array("steps", "")?;
        texts.extend((0..).map(|it| Task::Request(client, it)).zip(steps));
    }
    if let Some(table) = root.table("[membership]")? {
        for (operator, list) in table.array("operators", "")?.iter().enumerate() {
            let orders = list.get_ref().as_array().into_iter().flatten();
            texts.extend((0..).map(|it| Task::Command(operator, it)).zip(orders));
        }
    }
    let (all, mut waits) = (Vec::from_iter(texts.iter().map(|it| it.0)), Vec::new());
    for (task, text) in texts {
        let fail = |problem| root.source.problem_at(text.span().start, problem);
        for awaited in
            BTreeSet::from_iter(split(root.source.text("a step", text)?).map_err(fail)?.1)
        {
            check(scenario, &all, &waits, (task, awaited)).map_err(fail)?;
            waits.push((task, awaited));
        }
    }
    scenario.waits = waits;
    Ok(())
}

fn check(
    scenario: &Scenario,
    all: &[Task],
    waits: &[(Task, Task)],
    (task, awaited): (Task, Task),
) -> Result<(), Problem> {
    let wrong = |what: &str, help: &str| {
        Err(Problem::new(format!("{task} waits for {awaited}, {what}"), help))
    };
    if !all.contains(&awaited) {
        let names = Vec::from_iter(all.iter().map(Task::to_string)).join(", ");
        return wrong("which does not exist", &format!("the scenario has {names}"));
    }
    let mut before = BTreeSet::from([awaited]);
    let precedes = |it: Task, later: Task| {
        later.follows(it, scenario.schedule) || waits.contains(&(later, it))
    };
    while let Some(more) = all
        .iter()
        .find(|it| !before.contains(it) && before.iter().any(|later| precedes(**it, *later)))
    {
        before.insert(*more);
    }
    if before.contains(&task) {
        return wrong("which cannot end before it", "remove one `after` of this cycle");
    }
    let is_past = |it: &super::PastWrite| {
        scenario
            .puts()
            .get(it.put())
            .is_some_and(|put| Task::Request(put.client, put.index) == task)
    };
    if scenario.past.iter().any(is_past) {
        return wrong("but is a write of [past]", "remove its `after`");
    }
    // The model recognises the end of a layout change by the layout's version number. That is
    // ambiguous if two operators plan changes, because their changes can get the same version.
    let planners = operators(scenario).iter().filter(|orders| orders.iter().any(plans));
    if matches!(awaited, Task::Command(..))
        && (planners.count() > 1 || changes_up_to(scenario, awaited) == 0)
    {
        return wrong("but it is not clear for which change", "let that operator plan all changes");
    }
    Ok(())
}

fn operators(scenario: &Scenario) -> &[Vec<Order>] {
    scenario.membership.as_ref().map_or(&[], |it| &it.operators)
}

fn plans(order: &Order) -> bool {
    order.what.iter().any(Move::is_planned)
}

/// Counts the layout changes that the operator of `task` plans, up to and including this command.
/// Returns 0 if `task` is a client's request.
pub fn changes_up_to(scenario: &Scenario, task: Task) -> u64 {
    let Task::Command(operator, index) = task else { return 0 };
    let orders = operators(scenario).get(operator).into_iter().flatten();
    orders.take(index + 1).filter(|it| plans(it)).count() as u64
}

/// Formats the step or command `task` as it is written in a scenario file, with its `after` clause.
pub fn written(scenario: &Scenario, task: Task) -> String {
    let own = match task {
        Task::Request(client, index) => scenario.clients[client][index].to_string(),
        Task::Command(operator, index) => operators(scenario)[operator][index].to_string(),
    };
    let awaited = scenario.waits.iter().filter(|it| it.0 == task);
    match String::from_iter(awaited.map(|it| format!(" {}", it.1))) {
        names if names.is_empty() => own,
        names => format!("{own} after{names}"),
    }
}
