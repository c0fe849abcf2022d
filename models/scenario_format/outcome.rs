//! Outcomes: the answers that the clients get in a run.
//!
//! In the notation `c0.1 = stored, c1.1 = v1|v3`, client 0's first request succeeded, and client
//! 1's first request returned the siblings `v1` and `v3`. A *line* is one such outcome in the
//! `[outcomes]` table of a scenario.

use super::{NodeCondition, Op, Problem, Scenario, Step, Versioning};
use dynamo_properties::bounded_history::Puts;
use dynamo_protocol::names::{nearest, unknown};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// How one request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Ending {
    Stored,
    /// A get found no value, with or without a tombstone.
    None,
    /// A get returned these values. The flag says whether a tombstone is among the siblings.
    Values(Puts, bool),
    /// The request ended in an error, or without an answer.
    Failed,
    /// A kind of `Failed`: the node did not begin the request.
    Refused,
    /// A kind of `Failed`: the node reported that too few replicas had answered.
    TimedOut,
    /// A kind of `Failed`: the client got no answer.
    Unanswered,
    /// Like `Values`, and the get also returned a version that no client has sent for its key.
    Invented(Puts, bool),
}

const INVENTED: &str = "invented";

const FAILURES: [Ending; 3] = [Ending::Refused, Ending::TimedOut, Ending::Unanswered];

/// The operator (`!=`, `=` or `has`) with which a line of `[outcomes]` compares a request's answer
/// with an [`Ending`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Relation {
    IsNot,
    Is,
    Has,
}

const RELATIONS: [(Relation, &str); 3] =
    [(Relation::IsNot, "!="), (Relation::Is, "="), (Relation::Has, " has ")];

/// One comparison in a line of `[outcomes]`, such as `c0.2 has v1`. It holds the request (as the
/// indexes of client and step), the operator, and the answer to compare with.
pub(crate) type Test = ((usize, usize), Relation, Ending);

impl Relation {
    fn holds(self, answer: Ending, named: Ending) -> bool {
        match (self, answer, named) {
            (Relation::IsNot, ..) => !Relation::Is.holds(answer, named),
            (
                Relation::Has,
                Ending::Values(all, has_tombstone) | Ending::Invented(all, has_tombstone),
                Ending::Values(some, wants_tombstone),
            ) => some.without(all).is_empty() && (has_tombstone || !wants_tombstone),
            _ => answer == named || (named == Ending::Failed && FAILURES.contains(&answer)),
        }
    }
}

/// The answers that the clients get to some or all requests of a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub struct ClientOutcome {
    /// The answer to each request. The map's key is the index of the client and the index of its
    /// step.
    pub endings: BTreeMap<(usize, usize), Ending>,
    /// The comparisons that use `!=` or `has`. Those that use `=` are in `endings`.
    others: BTreeSet<Test>,
    /// The conditions that the nodes must meet in a state with these answers.
    pub(crate) conditions: Vec<NodeCondition>,
}

impl ClientOutcome {
    /// Parses `c0.1 = stored, c1.1 = v1`. Fails if `scenario` has no such request or value.
    pub fn parse(text: &str, scenario: &Scenario) -> Result<ClientOutcome, Problem> {
        let ClientOutcome { mut endings, mut others, mut conditions } = ClientOutcome::default();
        for part in text.split(',').map(str::trim) {
            if let Ok(condition) = part.parse() {
                conditions.push(condition);
                continue;
            }
            let split = |(relation, sign)| {
                part.split_once(sign).map(|it| (it.0.trim(), relation, it.1.trim()))
            };
            let Some((name, relation, answer)) = RELATIONS.into_iter().find_map(split) else {
                let names = Vec::from_iter(NodeCondition::ALL.iter().map(|it| it.name()));
                if nearest(part, &names).is_some() {
                    return Err(unknown("condition", part, &names));
                }
                let help = "write `c0.1 = stored, c0.2 = v1`, with quotes around the whole outcome";
                return Err(Problem::new(
                    format!("`{part}` is not a request with its answer"),
                    help,
                ));
            };
            let (client, index) = request(name, scenario)?;
            let ending = ending(answer, (name, &scenario.clients[client][index]), scenario)?;
            if relation == Relation::Has && !matches!(ending, Ending::Values(..)) {
                return Err(Problem::new(
                    format!("`{part}` names no value"),
                    format!("write `{name} = {ending}`"),
                ));
            } else if relation != Relation::Is {
                others.insert(((client, index), relation, ending));
            } else if endings.insert((client, index), ending).is_some() {
                return Err(Problem::new(
                    format!("{name} has two answers"),
                    "for \"or\", write two lines",
                ));
            }
        }
        Ok(ClientOutcome { endings, others, conditions })
    }

    /// Whether the answers in this outcome satisfy every comparison in `part`. Conditions on the
    /// nodes, such as `split`, are ignored.
    pub fn includes(&self, part: &ClientOutcome) -> bool {
        part.tests().all(|it| self.passes(it) == Some(true))
    }

    /// Evaluates one comparison on the answers in this outcome. Returns `None` if the request has
    /// not ended yet.
    fn passes(&self, (request, relation, named): Test) -> Option<bool> {
        self.endings.get(&request).map(|answer| relation.holds(*answer, named))
    }

    pub(crate) fn of_tests(tests: impl IntoIterator<Item = Test>) -> ClientOutcome {
        ClientOutcome { others: tests.into_iter().collect(), ..ClientOutcome::default() }
    }

    pub(crate) fn tests(&self) -> impl Iterator<Item = Test> {
        let exact = self.endings.iter().map(|(request, it)| (*request, Relation::Is, *it));
        exact.chain(self.others.iter().copied())
    }
}

/// Whether one of the answers `so_far` already fails a comparison in `line`. Answers never change,
/// so no continuation of the run can then match `line`.
pub fn contradicts(so_far: &ClientOutcome, line: &ClientOutcome) -> bool {
    line.tests().any(|it| so_far.passes(it) == Some(false))
}

/// Whether `line` names a specific kind of failure (`refused`, `timed-out` or `unanswered`), and
/// not just `failed`.
pub fn tells_failures_apart(line: &ClientOutcome) -> bool {
    line.tests().any(|it| FAILURES.contains(&it.2))
}

/// Returns a weaker form of `line`, in which each get may return more siblings than `line` names.
/// For example, `c0.2 = v1` becomes `c0.2 has v1`.
pub fn widened(line: &ClientOutcome) -> ClientOutcome {
    let mut wider = line.clone();
    for (request, ending) in line.endings.iter().filter(|it| matches!(it.1, Ending::Values(..))) {
        wider.endings.remove(request);
        wider.others.insert((*request, Relation::Has, *ending));
    }
    wider
}

/// Whether `line` has a comparison for `request`, which is given as the indexes of client and step.
pub fn names_request(line: &ClientOutcome, request: (usize, usize)) -> bool {
    line.tests().any(|it| it.0 == request)
}

/// The conditions that `line` puts on the nodes.
pub fn conditions_of(line: &ClientOutcome) -> &[NodeCondition] {
    &line.conditions
}

/// Describes `line` in English, such as `the get c0.2 finds nothing`.
pub fn in_words(line: &ClientOutcome, scenario: &Scenario) -> String {
    let mut parts = Vec::new();
    for (request, relation, ending) in BTreeSet::from_iter(line.tests()) {
        let op = scenario.clients[request.0][request.1].op.noun();
        let values =
            ending.siblings("a tombstone", "a value that no client has sent").join(" beside ");
        let (returns, other) =
            (format!("returns {values}"), format!("fails or returns anything but {values}"));
        let at_least = format!("returns at least {values}");
        let (is, is_not) = match ending {
            Ending::Stored => ("succeeds", "fails"),
            Ending::None => ("finds nothing", "fails or finds a value"),
            Ending::Values(..) if relation == Relation::Has => (&*at_least, ""),
            Ending::Values(..) | Ending::Invented(..) => (&*returns, &*other),
            Ending::Failed => ("fails", "succeeds"),
            Ending::Refused => ("is refused", "is not refused"),
            Ending::TimedOut => ("times out", "does not time out"),
            Ending::Unanswered => ("gets no answer", "gets an answer"),
        };
        let verb = if relation == Relation::IsNot { is_not } else { is };
        parts.push(format!("the {op} {} {verb}", name(request)));
    }
    parts.extend(line.conditions.iter().map(|it| format!("the condition `{it}` is met")));
    dynamo_protocol::words::listed(parts, ", and ")
}

fn name((client, index): (usize, usize)) -> String {
    format!("c{client}.{}", index + 1)
}

fn request(wanted: &str, scenario: &Scenario) -> Result<(usize, usize), Problem> {
    let scripts = scenario.clients.iter().enumerate();
    let all =
        scripts.flat_map(|(client, steps)| (0..steps.len()).map(move |index| (client, index)));
    all.clone().find(|it| name(*it) == wanted).ok_or_else(|| {
        let help = format!("it has {}", Vec::from_iter(all.map(name)).join(", "));
        Problem::new(format!("the scenario has no request `{wanted}`"), help)
    })
}

/// Fails if `text` contains a word that is not a known answer, a value or a cart item. Such a word
/// is probably a typo. It gets its own error, because the general error ("cannot end in ...") would
/// look like a verdict of the checker.
fn refuse_unknown_words(text: &str, step: &Step, scenario: &Scenario) -> Result<(), Problem> {
    let answers =
        ["stored", "none", "not found", "failed", "quorum unavailable", "deleted", INVENTED];
    let is_known = |word: &str| {
        let is_item = scenario
            .puts()
            .iter()
            .any(|it| it.step.edit.as_ref().is_some_and(|it| it.item() == word));
        let is_value = word.strip_prefix('v').is_some_and(|it| it.parse::<u64>().is_ok());
        is_value || is_item || answers.contains(&word)
    };
    let mut words = text.strip_prefix("found ").unwrap_or(text).split('|').map(str::trim);
    let Some(word) = words.find(|it| !is_known(it)) else { return Ok(()) };
    let results = if step.is_put() { "`stored`" } else { "`none`, a value such as `v1`," };
    Err(Problem::new(
        format!("unknown answer `{word}`"),
        format!(
            "write {results} or `failed`; the kinds of failure are `refused`, `timed-out` and `unanswered`"
        ),
    ))
}

fn ending(text: &str, (name, step): (&str, &Step), scenario: &Scenario) -> Result<Ending, Problem> {
    let wrong = |help: &str| {
        Problem::new(format!("{name} is `{step}`, which cannot end in `{text}`"), help)
    };
    if let Some(failure) = FAILURES.into_iter().find(|it| it.to_string() == text.replace(' ', "-"))
    {
        return Ok(failure);
    }
    refuse_unknown_words(text, step, scenario)?;
    match (text, step.is_put()) {
        ("quorum unavailable", _) => return Ok(Ending::TimedOut),
        ("failed", _) => return Ok(Ending::Failed),
        ("stored", true) => return Ok(Ending::Stored),
        (_, true) => return Err(wrong("write `stored` or `failed`")),
        ("none" | "not found", false) => return Ok(Ending::None),
        (_, false) => {}
    }
    let values = text.strip_prefix("found ").unwrap_or(text);
    let edits = |it: &super::Put<'_>| it.step.edit.as_ref().is_some_and(|it| it.item() == values);
    if let Some(put) = scenario.puts().into_iter().find(|it| edits(it) && !values.starts_with('v'))
    {
        return Err(wrong(&format!(
            "name a write, as in `{name} has {put}` for `{}`, or check `no-lost-item`",
            put.step
        )));
    }
    let puts = scenario.puts().into_iter().enumerate().filter(|(_, put)| put.step.key == step.key);
    let known = BTreeMap::from_iter(puts.map(|(index, put)| match put.step.op {
        Op::Delete | Op::DeleteBlind => ("deleted".to_string(), Puts::default()),
        _ => (format!("v{}", put.value), Puts::one(index)),
    }));
    let names = || values.split('|').map(str::trim);
    let Some(siblings): Option<Vec<Puts>> =
        names().filter(|it| *it != INVENTED).map(|it| known.get(it).copied()).collect()
    else {
        return Err(wrong(&match Vec::from_iter(known.into_keys()).join(", ").as_str() {
            "" => "write `none` or `failed`, because no client writes this key".into(),
            known => format!("write `none`, `failed`, or siblings joined by `|` out of {known}"),
        }));
    };
    let is_repeated =
        |place: usize| !siblings[place].is_empty() && siblings[..place].contains(&siblings[place]);
    if (1..siblings.len()).any(is_repeated) {
        return Err(wrong(
            "name each sibling once; the property `bounded-siblings` asks whether one put can make two",
        ));
    }
    if siblings.len() > 1 && scenario.cluster.versioning == Versioning::LastWriterWins {
        return Err(wrong(
            "`|` joins siblings, and last-writer-wins has none; for \"or\", write two lines",
        ));
    }
    match siblings.iter().copied().fold(Puts::default(), Puts::with) {
        values if names().any(|it| it == INVENTED) => {
            Ok(Ending::Invented(values, siblings.contains(&Puts::default())))
        }
        Puts(0) => Err(wrong(
            "write `none` for a get that finds no value, or name a value beside `deleted`",
        )),
        values => Ok(Ending::Values(values, siblings.contains(&Puts::default()))),
    }
}

impl fmt::Display for ClientOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = BTreeSet::from_iter(self.tests()).into_iter().map(|(request, relation, it)| {
            format!("{} {} {it}", name(request), RELATIONS[relation as usize].1.trim())
        });
        let parts = parts.chain(self.conditions.iter().map(NodeCondition::to_string));
        f.write_str(&Vec::from_iter(parts).join(", "))
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Ending::Stored => f.write_str("stored"),
            Ending::None => f.write_str("none"),
            Ending::Failed => f.write_str("failed"),
            Ending::Refused => f.write_str("refused"),
            Ending::TimedOut => f.write_str("timed-out"),
            Ending::Unanswered => f.write_str("unanswered"),
            Ending::Values(..) | Ending::Invented(..) => {
                f.write_str(&self.siblings("deleted", INVENTED).join("|"))
            }
        }
    }
}

impl Ending {
    /// The names of the siblings that a get returns.
    fn siblings(self, tombstone: &str, invented: &str) -> Vec<String> {
        let (Ending::Values(values, has_tombstone) | Ending::Invented(values, has_tombstone)) =
            self
        else {
            return Vec::new();
        };
        let mut names = Vec::from_iter(values.iter().map(|put| Puts::one(put).to_string()));
        names.extend(has_tombstone.then(|| tombstone.to_string()));
        names.extend(matches!(self, Ending::Invented(..)).then(|| invented.to_string()));
        names
    }
}
