//! Parses the text of a scenario file into a [`Scenario`].

use super::{
    Batches, Cluster, Deployment, Expectation, FORMAT, FaultSwitch, Faults, Gossip, MAX_BUDGET,
    MAX_CLIENTS, MAX_NODES, MAX_NOTE_CHARS, MAX_OPERATORS, MAX_STEPS, MAX_TITLE_CHARS, Mechanism,
    Membership, Merge, Order, Placement, Problem, Property, Scenario, ScenarioError, Schedule,
    Step, Switch, Tier,
    after::{self, Bare},
    expiry,
    faults::{self, Fault, FaultCounts},
    levels,
    membership::MAX_ORDERS,
    past, ring, search, setup,
    table::{Source, Table, wrong_type},
    zones,
};
pub(super) use dynamo_protocol::settings::CLUSTER_KEYS;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::{named, names, policy::Policy};
use toml::de::DeTable;

pub(super) const ROOT_KEYS: &[&str] = &[
    "format",
    "title",
    "schedule",
    "tier",
    "batches",
    "cart",
    super::WRITE_AFTER_FAILED_GET,
    "f",
    "note",
    "reaches",
    "setup",
    "cluster",
    "ring",
    "policy",
    "client",
    "past",
    "membership",
    "faults",
    "expiry",
    "search",
    "outcomes",
    "expect",
];

/// The default title, for a scenario file that does not set one.
pub const UNTITLED: &str = "Untitled";

const CLIENT_KEYS: &[&str] = &["steps"];
const MEMBERSHIP_KEYS: &[&str] = &["founders", "operators", "gossips"];

/// The extra top-level keys of a file that describes a known bug (`models/museum/`). Such a file
/// has the keys of a scenario file too, except `expect`.
pub(super) const MUSEUM_KEYS: &[&str] = &["exhibit", "unsafe"];
/// The keys of the `[exhibit]` table, for a known bug that a scenario demonstrates. A bug that is
/// demonstrated by trying all small inputs uses `CASES_KEYS` instead.
pub(super) const WORLD_KEYS: &[&str] = &["bug", "source", "property", "within"];
pub(super) const CASES_KEYS: &[&str] = &["bug", "source", "enumeration"];

/// Lists the keys of a scenario file by the place where they belong. The error for a misplaced key
/// uses this list to name the right place.
pub const SCHEMA: &[(&str, &[&str])] = &[
    ("at the top of the file, above the first table", ROOT_KEYS),
    ("in a file of models/museum/, which `dynamo museum` opens", MUSEUM_KEYS),
    ("in [exhibit]", CASES_KEYS),
    ("in [exhibit] beside [unsafe]", WORLD_KEYS),
    ("in [cluster]", CLUSTER_KEYS),
    ("in [ring]", ring::KEYS),
    ("in [[client]]", CLIENT_KEYS),
    ("in [past]", past::KEYS),
    ("in [membership]", MEMBERSHIP_KEYS),
    ("in [faults]", faults::KEYS),
    ("in [expiry]", expiry::KEYS),
    ("in [search]", search::KEYS),
];

/// Parses TOML text and passes its root table to `read`. `file` is the file name for error
/// messages.
pub(super) fn document<T>(
    text: &str,
    file: &str,
    prepare: fn(&mut DeTable<'_>),
    read: impl FnOnce(&Table<'_>) -> Result<T, ScenarioError>,
) -> Result<T, ScenarioError> {
    let prepare = |_: Source<'_>, root: &mut DeTable<'_>| {
        prepare(root);
        Ok(())
    };
    prepared_document(text, file, prepare, read)
}

/// Like [`document`], but `prepare` can fail.
pub(super) fn prepared_document<T>(
    text: &str,
    file: &str,
    prepare: impl FnOnce(Source<'_>, &mut DeTable<'_>) -> Result<(), ScenarioError>,
    read: impl FnOnce(&Table<'_>) -> Result<T, ScenarioError>,
) -> Result<T, ScenarioError> {
    super::limits::check_size(text.len(), file)?;
    let source = Source { file, text, schema: SCHEMA };
    let mut document =
        dynamo_text_files::toml_text::parse(text).map_err(|error| source.not_toml(&error))?;
    prepare(source, document.get_mut())?;
    read(&Table::root(source, document.get_ref()))
}

/// Builds a scenario from a file's root table. The optional table `above` overrides the file's
/// settings and `[policy]` choices. Files that describe a known bug pass their `[unsafe]` table as
/// `above`, to turn the bug on. A `deployment` replaces the file's cluster.
pub(super) fn of_root<'t>(
    root: &Table<'t>,
    above: Option<&Table<'t>>,
    deployment: Option<&Deployment>,
) -> Result<Scenario, ScenarioError> {
    check_format(root)?;
    let title = if root.get("title").is_some() { title(root)? } else { UNTITLED.into() };
    let (cluster, placement) = cluster(root, above, deployment)?;
    let mut scenario = Scenario {
        schedule: root.name_or("schedule", Schedule::Concurrent)?,
        tier: root.name_or("tier", Tier::Default)?,
        batches: root.name_or("batches", Batches::Shipped)?,
        cart: root.name_or("cart", Merge::ObservedRemove)?,
        writes_after_failed_get: root.name_or(super::WRITE_AFTER_FAILED_GET, Switch::Off)?.is_on(),
        f: root.bounded("f", 0, cluster.nodes)?.unwrap_or(1),
        note: note(root)?,
        setup: setup::read(root)?,
        clients: clients(root, cluster.nodes)?,
        faults: faults(root, &cluster)?,
        expiry: expiry::read(root, &cluster)?,
        membership: membership(root, &cluster)?,
        placement,
        ..Scenario::of(title, cluster, Vec::new(), Faults::default())
    };
    scenario.spelling.sample_size = deployment.and_then(|real| real.sample_size(&scenario));
    ring::check(root, &scenario)?;
    levels::check(root, &scenario)?;
    zones::read(root, &mut scenario)?;
    scenario.search = search::read(root, &scenario)?;
    scenario.past = past::read(root, &scenario)?;
    super::down_key::read(root, &mut scenario)?;
    super::remarks::read(root, &mut scenario)?;
    after::read(root, &mut scenario)?;
    scenario.reaches = reaches(root, &scenario)?;
    super::claims::read(root, &mut scenario)?;
    scenario.expect = expect(root, &mut scenario)?;
    let table = root.required_table("[cluster]")?;
    super::large::refit(&mut scenario).map_err(|it| table.problem_with("nodes", it))?;
    Ok(scenario)
}

pub(super) fn check_format(root: &Table<'_>) -> Result<(), ScenarioError> {
    let example = format!("format = {FORMAT}");
    root.required("format", &example)?;
    let format = root.integer("format")?;
    let message =
        format!("format is {}; this dynamo reads format {FORMAT}", format.unwrap_or_default());
    let help = match format {
        Some(format) if format == i64::from(FORMAT) => return Ok(()),
        Some(format) if format > i64::from(FORMAT) => "use a newer dynamo".into(),
        _ => format!("write `{example}`"),
    };
    Err(root.problem_with("format", Problem::new(message, help)))
}

pub(super) fn title(root: &Table<'_>) -> Result<String, ScenarioError> {
    let title = root.required_string("title", "title = \"...\"")?;
    let message = if title.trim().is_empty() {
        "title is empty".into()
    } else if title.contains(char::is_control) {
        "title is more than one line of plain text".into()
    } else if title.chars().count() > MAX_TITLE_CHARS {
        format!("title has {} characters", title.chars().count())
    } else {
        return Ok(title.into());
    };
    let help = format!("write one line of 1 to {MAX_TITLE_CHARS} characters");
    Err(root.problem_with("title", Problem::new(message, help)))
}

fn note(root: &Table<'_>) -> Result<Option<String>, ScenarioError> {
    let note = root.string("note")?;
    let length = note.map_or(0, |note| note.chars().count());
    if length > MAX_NOTE_CHARS {
        let message = format!("note has {length} characters");
        let help = format!("use at most {MAX_NOTE_CHARS}");
        return Err(root.problem_with("note", Problem::new(message, help)));
    }
    Ok(note.map(String::from))
}

fn cluster<'t>(
    root: &Table<'t>,
    above: Option<&Table<'t>>,
    deployment: Option<&Deployment>,
) -> Result<(Cluster, Placement), ScenarioError> {
    let own = root.required_table("[cluster]")?;
    own.only(CLUSTER_KEYS)?;
    let table = own.under(above);
    let read = |nodes: Option<u8>| {
        if let Some(settings) = deployment.and_then(|real| real.settings) {
            return Ok(settings);
        }
        let settings = Settings::read(nodes.map(u32::from), |key| table.given(key));
        settings.map_err(|bad| table.problem_with(bad.key.unwrap_or_default(), bad.problem))
    };
    let (nodes, settings) =
        match table.bounded("nodes", 1, u8::MAX)?.or(deployment.map(Deployment::nodes)) {
            Some(nodes) => (nodes, read(Some(nodes))?),
            None => {
                let settings = read(None)?;
                (settings.least_nodes(), settings)
            }
        };
    let cluster = Cluster { nodes, settings, policy: policy(root, above)? };
    // A cluster above `MAX_NODES` is normally reduced later, so its size is not checked here. But
    // `clocks` and `[past]` have a value for each node, and are parsed before that reduction. With
    // them, the size limit applies at once.
    let has_clocks = root.table("[search]")?.is_some_and(|it| it.get("clocks").is_some());
    if nodes <= MAX_NODES || has_clocks || root.get("past").is_some() {
        cluster.check().map_err(|problem| table.problem(problem))?;
    }
    match deployment {
        Some(deployment) => Ok((cluster, deployment.placement.clone())),
        None => Ok((cluster, Placement::of(root, &own, nodes)?)),
    }
}

/// Parses `[policy]`, the protocol decisions that can be changed to re-create known bugs. Entries
/// of the table `above` override those of `[policy]`.
fn policy<'t>(root: &Table<'t>, above: Option<&Table<'t>>) -> Result<Policy, ScenarioError> {
    let names: Vec<&str> = Policy::accepted().map(|(decision, _)| decision).collect();
    let own = root.table("[policy]")?;
    own.iter().try_for_each(|own| own.only(&names))?;
    let mut policy = Policy::default();
    for table in own.iter().chain(above) {
        for (decision, choices) in Policy::accepted() {
            if let Some(choice) = table.string(decision)?
                && !policy.choose(decision, choice)
            {
                let problem = names::unknown(decision, choice, choices);
                return Err(table.problem_with(decision, problem));
            }
        }
    }
    Ok(policy)
}

/// Lists the keys of `[policy]` that name a decision which the core no longer has.
pub(super) fn retired_decisions(root: &Table<'_>) -> Result<Vec<&'static str>, ScenarioError> {
    let mut named = Vec::new();
    if let Some(table) = root.table("[policy]")? {
        for &(decision, _) in Policy::RETIRED {
            if table.string(decision)?.is_some() {
                named.push(decision);
            }
        }
    }
    Ok(named)
}

fn clients(root: &Table<'_>, nodes: u8) -> Result<Vec<Vec<Step>>, ScenarioError> {
    let help = "write `[[client]]` with two brackets, once for each client";
    let tables = root.array("client", help)?;
    if tables.is_empty() {
        let help = "add a `[[client]]` table with `steps = [\"get k\"]`";
        return Err(root.problem_with("client", Problem::new("the file has no client", help)));
    }
    let mut clients = Vec::new();
    for value in tables {
        let table = Table::of(root.source, "[[client]]", value)?;
        table.only(CLIENT_KEYS)?;
        if clients.len() == MAX_CLIENTS {
            let message = format!("there are {} clients", tables.len());
            let help = format!("use at most {MAX_CLIENTS}");
            return Err(table.problem(Problem::new(message, help)));
        }
        clients.push(script(&table, nodes)?);
    }
    Ok(clients)
}

fn script(client: &Table<'_>, nodes: u8) -> Result<Vec<Step>, ScenarioError> {
    client.required("steps", "steps = [\"get k\", \"put k\"]")?;
    let check = |Bare(step): &Bare<Step>, before: &[Bare<Step>]| match step.contact {
        Some(node) if node >= nodes => {
            Err(no_node(format!("step `{step}` asks node {node}, which does not exist"), nodes))
        }
        _ if before.len() == MAX_STEPS => {
            let message = format!("a client has more than {MAX_STEPS} steps");
            Err(Problem::new(message, "explore a smaller scenario"))
        }
        _ => Ok(()),
    };
    let steps = client.parsed("steps", "a step", "[\"get k\"]", check)?;
    if steps.is_empty() {
        let problem = Problem::new("a client has no steps", "give it one or remove the client");
        return Err(client.problem_with("steps", problem));
    }
    Ok(steps.into_iter().map(|it| it.0).collect())
}

fn no_node(message: String, nodes: u8) -> Problem {
    Problem::new(message, format!("the cluster's nodes are numbered 0 to {}", nodes - 1))
}

fn membership(root: &Table<'_>, cluster: &Cluster) -> Result<Option<Membership>, ScenarioError> {
    let Some(table) = root.table("[membership]")? else { return Ok(None) };
    table.only(MEMBERSHIP_KEYS)?;
    let founders = table.bounded("founders", cluster.n, cluster.nodes)?.unwrap_or(cluster.nodes);
    let known_nodes = |Bare(order): &Bare<Order>, _: &[Bare<Order>]| match order
        .nodes()
        .find(|n| *n >= cluster.nodes)
    {
        Some(node) => {
            let message = format!("order `{order}` names node {node}, which does not exist");
            Err(no_node(message, cluster.nodes))
        }
        None => Ok(()),
    };
    let help = "write a list of orders for each operator, such as `[[\"join 3@0\"]]`";
    let mut operators = Vec::new();
    for list in table.array("operators", help)? {
        let wrong = || table.problem_with("operators", wrong_type("an operator", list, help));
        let orders = list.get_ref().as_array().ok_or_else(wrong)?;
        let orders = root.source.parsed("an order", orders.iter(), known_nodes)?;
        operators.push(Vec::from_iter(orders.into_iter().map(|it| it.0)));
    }
    if operators.len() > MAX_OPERATORS || operators.iter().any(|list| list.len() > MAX_ORDERS) {
        let message = format!(
            "there are more than {MAX_OPERATORS} operators, or more than {MAX_ORDERS} orders of one"
        );
        let problem = Problem::new(message, "check a smaller scenario");
        return Err(table.problem_with("operators", problem));
    }
    let two_nodes = |pair: &Gossip, _: &[Gossip]| {
        if pair.0.max(pair.1) < cluster.nodes && pair.0 != pair.1 {
            return Ok(());
        }
        Err(no_node(format!("gossip `{pair}` names no two nodes"), cluster.nodes))
    };
    let gossips = table.parsed("gossips", "a gossip", "[\"0-1\"]", two_nodes)?;
    Ok(Some(Membership { founders, operators, gossips }))
}

named! {
    /// The values of the key `restored-disks`.
    pub enum Restored: "choice" {
        Off = "off",
        On = "on",
        Unnoticed = "unnoticed",
    }
}

fn faults(root: &Table<'_>, cluster: &Cluster) -> Result<Faults, ScenarioError> {
    let Some(table) = root.table("[faults]")? else { return Ok(Faults::default()) };
    // Give a special error for keys such as `zone-down`. The usual error would suggest the most
    // similar key, `zone-loss`, which means something else.
    let mut keys = table.entries().into_iter().map(|it| it.0);
    if let Some(key) = keys.find(|it| *it != "down" && it.contains("down")) {
        let help = "write `down = \"east\"` for a zone, or `down = 2` for any two nodes";
        let problem = Problem::new(format!("key `{key}` is unknown in [faults]"), help);
        return Err(table.problem_with(key, problem));
    }
    table.only(faults::KEYS)?;
    let budget =
        |&fault: &Fault| Ok((fault, table.bounded(fault.budget(), 0, MAX_BUDGET)?.unwrap_or(0)));
    let restored = table.name_or("restored-disks", Restored::Off)?;
    let mut faults = Faults {
        budgets: Fault::ALL.iter().map(budget).collect::<Result<FaultCounts, ScenarioError>>()?,
        total: table.bounded("total", 0, MAX_BUDGET)?,
        restored_disks: restored != Restored::Off,
        ..Faults::default()
    };
    for switch in FaultSwitch::ALL {
        if table.get(switch.key).is_some() {
            switch.set(&mut faults, table.name_or(switch.key, Switch::Off)?.is_on());
        }
    }
    faults.disk_check |= restored == Restored::Unnoticed;
    if faults.disk_check && restored == Restored::On {
        let message = "disk-check is `on`, but restored-disks = `on` tells a node about its disk";
        let problem = Problem::new(message, "set restored-disks to `unnoticed`");
        return Err(table.problem_with("disk-check", problem));
    }
    faults.check(cluster).map_err(|problem| table.problem_with("partitions", problem))?;
    Ok(faults)
}

/// Parses `reaches`, the list of mechanisms that some run must use. Checks that `scenario` allows
/// each mechanism, so the scenario's settings and faults must already be set.
fn reaches(root: &Table<'_>, scenario: &Scenario) -> Result<Vec<Mechanism>, ScenarioError> {
    let check = |mechanism: &Mechanism, before: &[Mechanism]| {
        mechanism.check(scenario)?;
        if before.contains(mechanism) {
            let message = format!("reaches names `{mechanism}` twice");
            return Err(Problem::new(message, "name it once"));
        }
        Ok(())
    };
    let mut reaches = root.parsed("reaches", "a mechanism", "[\"read-repair\"]", check)?;
    reaches.sort();
    Ok(reaches)
}

fn expect(
    root: &Table<'_>,
    scenario: &mut Scenario,
) -> Result<Vec<(Property, Option<Expectation>)>, ScenarioError> {
    let Some(table) = root.table("[expect]")? else {
        let asks_only_outcomes = !scenario.outcomes.is_empty() && scenario.reaches.is_empty();
        return Ok(if asks_only_outcomes { Vec::new() } else { scenario.ask_all() });
    };
    let mut expect = Vec::new();
    for (name, offset, value) in table.entries() {
        let property: Property =
            name.parse().map_err(|problem| root.source.problem_at(offset, problem))?;
        if expect.iter().any(|(asked, _)| *asked == property) {
            let problem =
                Problem::new(format!("[expect] has two names for `{property}`"), "remove one");
            return Err(root.source.problem_at(offset, problem));
        }
        if value.get_ref().as_str() == Some(super::claims::OPEN) {
            scenario.questions.insert(property);
            expect.push((property, None));
            continue;
        }
        let help = "write \"holds\" or \"refuted\"";
        let verdict = value.get_ref().as_str().ok_or_else(|| wrong_type(name, value, help));
        let verdict = verdict.and_then(str::parse);
        let fail = |problem| root.source.problem_at(value.span().start, problem);
        expect.push((property, Some(verdict.map_err(fail)?)));
    }
    if expect.is_empty() {
        let help = "remove the table to ask every property";
        return Err(table.problem(Problem::new("[expect] is empty and asks nothing", help)));
    }
    expect.sort();
    Ok(expect)
}
