//! Parses the optional end of a client step: its consistency level and its kind of quorum, as in
//! `get k@0 r=quorum pr=1 sloppy`.

use super::table::Table;
use super::{Move, Op, Problem, Quorum, Scenario, ScenarioError, Step};
use dynamo_protocol::quorum::level::{Count, Level};
use std::fmt;

/// Parses the consistency level and the kind of quorum that may follow the key in a client step.
/// `step` is the whole text, for error messages.
pub(super) fn read<'t>(
    step: &str,
    op: Op,
    words: impl Iterator<Item = &'t str>,
) -> Result<Option<Quorum>, Problem> {
    let (mut kind, mut level) = (None, Level::default());
    let [replicas, owners] = Level::names(op != Op::Get);
    for word in words {
        match word.split_once('=') {
            Some((name, count)) if name == replicas && level.replicas.is_none() => {
                level.replicas = Some(count.parse()?);
            }
            Some((name, count)) if name == owners && level.owners.is_none() => {
                level.owners = (count != "0").then(|| count.parse()).transpose()?;
            }
            None if kind.is_none() => kind = Some(word.parse().map_err(|it| no_value(op, it))?),
            _ => {
                let help = format!(
                    "write `{op} KEY@NODE`, then if need be `{replicas}=LEVEL`, `{owners}=LEVEL`, and `strict` or `sloppy`"
                );
                return Err(Problem::new(format!("step `{step}` has no use for `{word}`"), help));
            }
        }
    }
    Ok(Quorum::of_request(kind, level))
}

/// Improves the error for an unknown word in a step such as `put k milk`. The user probably meant
/// the word as a value, so the message explains that puts in scenarios have no explicit value.
fn no_value(op: Op, Problem { message, help }: Problem) -> Problem {
    match op {
        Op::Get => Problem { message, help },
        _ => Problem::new(format!("a {op} has no value here, and {message}"), help),
    }
}

/// Prints the step's consistency level and kind of quorum, if it has them. Each word is preceded by
/// a space.
pub(super) fn write(f: &mut fmt::Formatter<'_>, step: &Step) -> fmt::Result {
    f.write_str(&step.level().unwrap_or_default().words(step.is_put()))?;
    step.quorum.and_then(Quorum::kind).iter().try_for_each(|kind| write!(f, " {kind}"))
}

/// Rejects a scenario in which a request's consistency level needs more than N replicas. If N
/// changes during the run, its largest value is used. Nodes would always refuse such a request, so
/// properties about its answer would hold vacuously.
pub(super) fn check(root: &Table<'_>, scenario: &Scenario) -> Result<(), ScenarioError> {
    let orders = scenario.membership.iter().flat_map(|it| it.operators.iter().flatten());
    let later = orders.flat_map(|order| &order.what).filter_map(|part| match part {
        Move::Replication(replication) => Some(replication.n),
        _ => None,
    });
    let n = later.fold(scenario.cluster.n, u8::max);
    let is_too_high = |step: &&Step| {
        let level = step.level().unwrap_or_default();
        [level.replicas, level.owners].into_iter().flatten().any(|count| count.of(n) > n)
    };
    let Some(step) = scenario.clients.iter().flatten().find(is_too_high) else { return Ok(()) };
    let message = format!("step `{step}` waits for more replicas than there are");
    Err(root.problem_with("client", Problem::new(message, format!("use a level of at most {n}"))))
}

impl Step {
    pub(crate) fn level(&self) -> Option<Level> {
        self.quorum?.level()
    }
}

impl Scenario {
    /// The consistency levels of all steps that have one.
    pub fn levels(&self) -> impl Iterator<Item = Level> {
        self.clients.iter().flatten().filter_map(Step::level)
    }

    /// Returns the quorum for the final read, which the checker adds at the end of a run. `None`
    /// means the cluster's default quorum.
    ///
    /// If every get of the clients asks for more than that default, the final read uses the quorum
    /// of the weakest get. The final read may happen in any zone, so `local-quorum` becomes
    /// `each-quorum`.
    pub fn final_quorum(&self) -> Option<Quorum> {
        let cluster = &self.cluster;
        let strength = |quorum: &Option<Quorum>| {
            let level = quorum.and_then(Quorum::level).unwrap_or_default();
            let is_sloppy =
                quorum.map_or(cluster.quorum, |it| it.in_cluster(cluster.quorum)).is_sloppy();
            let [replicas, owners] =
                [level.replicas, level.owners].map(|it| it.map(|it| it.of(cluster.n)));
            [
                replicas.unwrap_or(cluster.r),
                owners.unwrap_or(0),
                u8::from(!is_sloppy),
                u8::from(level.has_zones()),
            ]
        };
        let gets = self.clients.iter().flatten().filter(|it| !it.is_put()).map(|it| it.quorum);
        let asks_more =
            |get| strength(&get).into_iter().zip(strength(&None)).any(|(it, usual)| it > usual);
        let mut weakest =
            gets.clone().min_by_key(strength).filter(|_| gets.clone().all(asks_more))??;
        if let Quorum::Level(Level { replicas, owners, .. }) = &mut weakest {
            for count in
                [replicas, owners].into_iter().filter(|it| **it == Some(Count::LocalQuorum))
            {
                *count = Some(Count::EachQuorum);
            }
        }
        Some(weakest)
    }

    /// Returns the quorums to use for probes: the extra puts (if `is_put`) or gets that test
    /// availability. These are the distinct quorums of the clients' own puts or gets. `None` stands
    /// for the cluster's default, which is also used if the clients have no such step.
    pub fn probing_quorums(&self, is_put: bool) -> Vec<Option<Quorum>> {
        let mut quorums = Vec::new();
        for step in self.clients.iter().flatten().filter(|step| step.is_put() == is_put) {
            if !quorums.contains(&step.quorum) {
                quorums.push(step.quorum);
            }
        }
        if quorums.is_empty() { vec![None] } else { quorums }
    }

    /// Whether the scenario has a consistency level or a fault that depends on zones.
    pub fn refers_to_zones(&self) -> bool {
        self.faults.zone_cuts
            || self.faults.lost_zone.is_some()
            || self.levels().any(Level::has_zones)
    }
}
