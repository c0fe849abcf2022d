//! `dynamo audit JOURNAL...`: re-executes nodes from their journals, and checks the answers that
//! their clients received.

use super::AuditArgs;
use super::clients::{ClientVerdicts, Clients};
use super::coverage::Coverage;
use super::difference::{facts, time, told};
use super::refinement::{self, Deviation, Refiner};
use crate::lab::{
    INCONCLUSIVE, check, columns, heed_interruptions, incident, is_interrupted, judged,
};
use crate::{say, tell, write};
use anyhow::{Context as _, Error, Result, anyhow, bail, ensure};
use comfy_table::presets;
use dynamo_journal::files::ENDING;
use dynamo_journal::format::Header;
use dynamo_journal::internal::{Unrecorded, unrecorded};
use dynamo_journal::join::Joined;
use dynamo_journal::replay::{Difference, Mismatch, Step};
use dynamo_journal::run::{Event, Run, Skipped};
use dynamo_journal::segment::Segment;
use dynamo_journal::words;
use dynamo_models::analyses::moment::Moment;
use dynamo_models::search::Limits;
use dynamo_proofs::refinement::Tally;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::versions::Versioning;
use dynamo_protocol::words::shortened;
use indicatif::{HumanCount, ProgressBar, ProgressStyle};
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The maximum number of characters that `--steps` prints for one input or effect.
const MAX_STEP_TEXT: usize = 10_000;

struct Journal {
    /// The header of one of the journal's segment files.
    header: Header,
    /// The segment files, by segment number.
    segments: BTreeMap<u64, PathBuf>,
}

struct Audit {
    nodes: Vec<Verdict>,
    clients: ClientVerdicts,
    coverage: Option<Coverage>,
    /// The result of comparing each step with the proved abstract model; `None` if that was
    /// skipped.
    refinement: Option<Tally<Deviation>>,
}

#[derive(Default)]
struct Verdict {
    name: String,
    inputs: u64,
    /// The times of the node's first and last input, in microseconds since 1970.
    span: Option<(u64, u64)>,
    skipped: Vec<Skipped>,
    difference: Option<Box<Difference>>,
    is_interrupted: bool,
}

pub(super) fn run(args: &AuditArgs) -> Result<ExitCode> {
    heed_interruptions()?;
    let journals = journals(&args.journals)?;
    if let (Some(step), Some(key), Some(file)) = (args.from, &args.key, &args.save) {
        return from(&journals, (step, key), args.faults, file);
    }
    let coverage = args.coverage.as_deref().map(Coverage::of).transpose()?;
    let audit = judge(&journals, args.steps, !args.no_refinement, coverage)?;
    let text = if args.json { format!("{:#}", as_json(&audit)) } else { as_text(&audit) };
    say(format_args!("{text}\n"))?;
    if let Some(file) = &args.minimise {
        match audit.clients.incident() {
            Some(found) => drop(incident::minimise(&found, file)?),
            None => say("No answer to a client breaks a promise: there is nothing to minimise.\n")?,
        }
    }
    Ok(judged(audit.is_wrong(), !audit.nodes.iter().any(Verdict::is_partial)))
}

/// Re-executes all nodes whose journals are in `folder`. Returns whether all nodes behaved like the
/// protocol core, and a report as JSON or text.
pub(in crate::lab) fn conform(folder: &Path, json: bool) -> Result<(bool, Value)> {
    let audit = judge(&journals(&[folder.into()])?, false, true, None)?;
    Ok((!audit.is_wrong(), if json { as_json(&audit) } else { as_text(&audit).into() }))
}

/// Expands `paths` to a list of journal files. A folder stands for all journal files in it.
fn files(paths: &[PathBuf]) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for path in paths {
        let unreadable = || format!("cannot read {}; name a journal or its folder", path.display());
        if !path.is_dir() {
            File::open(path).with_context(unreadable)?;
            files.push(path.clone());
            continue;
        }
        let before = files.len();
        for entry in fs::read_dir(path).with_context(unreadable)? {
            let file = entry.with_context(unreadable)?.path();
            files.extend(Some(file).filter(|it| it.extension().is_some_and(|end| end == ENDING)));
        }
        ensure!(
            files.len() > before,
            "{} has no journal; name the folder that `dynamo node --journal` writes to",
            path.display()
        );
    }
    // Skip empty files with a warning, as if the user had not named them. A node leaves an empty
    // file if its disk is full, or if it exits before its first write.
    let is_empty = |file: &PathBuf| fs::metadata(file).is_ok_and(|about| about.len() == 0);
    if !files.iter().all(is_empty) {
        for file in files.extract_if(.., |file| is_empty(file)) {
            tell(format_args!("warning: {} is empty, and is skipped", file.display()));
        }
    }
    Ok(files)
}

/// Groups the journal files under `paths` by node, and returns one journal for each node.
fn journals(paths: &[PathBuf]) -> Result<Vec<Journal>> {
    let mut nodes: BTreeMap<NodeId, Journal> = BTreeMap::new();
    for file in files(paths)? {
        let from = BufReader::new(File::open(&file)?);
        let header = Segment::open(from).map(|segment| segment.header);
        let header = header.map_err(|error| anyhow!("{} {error}", file.display()))?;
        let first = nodes.values().next().map(|journal| &journal.header);
        ensure!(
            first.is_none_or(|it| it.founding == header.founding && it.cluster == header.cluster),
            "{} is of another cluster than the files before it; name the journals of one cluster",
            file.display()
        );
        let number = header.segment;
        let new = || Journal { header: header.clone(), segments: BTreeMap::new() };
        let segments = &mut nodes.entry(header.node).or_insert_with(new).segments;
        if let Some(other) = segments.insert(number, file.clone())
            && other.canonicalize()? != file.canonicalize()?
        {
            bail!(
                "{} and {} are the same part of the journal of {}; name the journals of one cluster",
                other.display(),
                file.display(),
                header.name
            );
        }
    }
    Ok(nodes.into_values().collect())
}

/// Merges the events of all journals into one sequence, in the order of [`Joined`], and shows a
/// progress bar. Each item has the node's index in `journals`, the event, and the result of
/// [`unrecorded`]. That result is `Some` if the event receives a message whose sending no journal
/// records.
///
/// `refiners` compare the steps with the proved model. Pass one for each journal, or none.
fn joined<'a>(
    journals: &[Journal],
    refiners: &'a [RefCell<Refiner>],
) -> impl Iterator<Item = (usize, Event, Option<Unrecorded>)> + use<'a> {
    let size = |path: &PathBuf| path.metadata().map_or(0, |it| it.len());
    let all = journals.iter().flat_map(|it| it.segments.values());
    let progress = ProgressBar::new(all.map(size).sum());
    let style = "{bytes} of {total_bytes}  {elapsed}, {eta} left";
    progress.set_style(ProgressStyle::with_template(style).expect("a constant template"));
    let runs = journals.iter().enumerate().map(|(at, Journal { header, segments })| {
        let progress = progress.clone();
        let open = move |path: PathBuf| {
            // Put the progress counter inside the `BufReader`, so that it is updated only when the
            // buffer is refilled. Updating it for each journal frame would take a tenth of the run
            // time.
            let file = File::open(&path).map(|file| BufReader::new(progress.wrap_read(file)));
            (path.display().to_string(), file)
        };
        let segments: Vec<PathBuf> = segments.values().cloned().collect();
        let mut run = Run::new(segments.into_iter().map(open));
        let next = move || match refiners.get(at) {
            Some(refiner) => run.next_observed(&mut *refiner.borrow_mut()),
            None => run.next(),
        };
        (header.node, std::iter::from_fn(next))
    });
    let mut joined = Joined::new(runs.collect::<Vec<_>>());
    std::iter::from_fn(move || {
        let Some((at, event)) = joined.next() else {
            progress.finish_and_clear();
            return None;
        };
        Some((at, event, unrecorded(&joined)))
    })
}

/// Re-executes all nodes from their journals, and checks the answers to clients. With `steps`,
/// prints each step. With `refines`, also compares each step with the proved model.
fn judge(
    journals: &[Journal],
    steps: bool,
    refines: bool,
    mut coverage: Option<Coverage>,
) -> Result<Audit> {
    let nodes: Vec<NodeId> = journals.iter().map(|journal| journal.header.node).collect();
    let mut clients = Clients::new(&nodes, &journals[0].header.settings);
    for founder in journals[0].header.founding.members().iter().filter(|it| !nodes.contains(&it.id))
    {
        clients.doubt(format!("the journal of {} is missing", founder.name));
    }
    let mut verdicts: Vec<Verdict> = journals
        .iter()
        .map(|journal| Verdict { name: journal.header.name.clone(), ..Verdict::default() })
        .collect();
    let refiners = journals.iter().filter(|_| refines).map(|it| Refiner::of(&it.header.name));
    let refiners = Vec::from_iter(refiners.map(RefCell::new));
    let running = Vec::from_iter(journals.iter().filter(|it| it.grows()).map(|it| it.header.node));
    let mut number = 0;
    for (at, event, unrecorded) in joined(journals, &refiners) {
        // A message that its sender's journal lacks suggests a gap. But ignore it if the sender is
        // still running and its journal has simply ended: the sender has not yet written its latest
        // steps to the file.
        let unrecorded = unrecorded
            .filter(|it| !(it.has_ended && running.contains(&it.sender)))
            .map(|it| it.sender);
        if let Some(sender) = journals.iter().find(|it| Some(it.header.node) == unrecorded) {
            clients.doubt(format!("{} sent a message that its journal lacks", sender.header.name));
        }
        let verdict = &mut verdicts[at];
        if let Event::Step(step) = &event {
            number += 1;
            if steps {
                say(line(number, &verdict.name, step))?;
            }
            if let Some(coverage) = &mut coverage {
                coverage.take(step);
            }
        }
        clients.take((nodes[at], &verdict.name), &event);
        verdict.take(event);
        if is_interrupted() {
            verdicts.iter_mut().for_each(|verdict| verdict.is_interrupted = true);
            clients.doubt("the audit was interrupted".into());
            break;
        }
    }
    let mut clients = clients.verdicts((nodes.len() as u32, journals[0].header.settings));
    clients.is_running = !running.is_empty();
    let mut tally = Tally::default();
    refiners.into_iter().for_each(|refiner| tally.merge(refiner.into_inner().tally));
    Ok(Audit { nodes: verdicts, clients, coverage, refinement: refines.then_some(tally) })
}

/// Writes a scenario to `file` whose initial state is the nodes' copies of `key` after step
/// `number`. Then model-checks that scenario with up to `faults` faults.
fn from(
    journals: &[Journal],
    (number, key): (u64, &str),
    faults: u8,
    file: &Path,
) -> Result<ExitCode> {
    let config = journals[0].header.config().context("this program does not know the settings")?;
    ensure!(
        config.versioning() == Versioning::Dotted,
        "--from needs a cluster with versioning = \"dotted\": other versions have no dots, by which a write is known"
    );
    let mut moment = Moment::of(key.into());
    let (mut now, mut time_us) = (0, 0);
    for (at, event, _) in joined(journals, &[]) {
        let Header { node, name, .. } = &journals[at].header;
        match event {
            Event::Step(step) => {
                moment.take(*node, &step.input, &step.effects, &step.writes).map_err(Error::msg)?;
                (now, time_us) = (now + 1, step.time_us);
            }
            Event::Skipped(Skipped { why, .. }) if !why.is_loss() => {
                moment.unsure.insert(*node);
            }
            Event::Skipped(Skipped { segment, why }) => {
                bail!("a part of {segment} is missing after step {now}: it {why}")
            }
            Event::Differs(_) => bail!("{name} did something else than the core after step {now}"),
        }
        if is_interrupted() {
            tell(format_args!("interrupted after step {now}"));
            return Ok(INCONCLUSIVE.into());
        }
        if now == number {
            break;
        }
    }
    ensure!(now == number, "there is no step {number}: --steps prints the {now} steps");
    let when = format!("after step {number}, {} UTC", time(time_us));
    let names = journals.iter().map(|it| (it.header.node, it.header.name.clone())).collect();
    let scenario = moment.scenario(&config, &names, &when, faults).map_err(Error::msg)?;
    write(file, scenario.to_toml())?;
    check::judge(&check::CheckArgs::of(file.into(), Limits::default()))
}

fn line(number: u64, name: &str, step: &Step) -> String {
    let effects = step.effects.0.iter().filter_map(words::of_effect);
    let all = std::iter::once(words::of_input(&step.input)).chain(effects);
    let all: Vec<String> = all.map(|text| shortened(&text, MAX_STEP_TEXT)).collect();
    format!("{number} {} {name}: {}\n", time(step.time_us), all.join("; "))
}

impl Journal {
    /// Whether a running node still writes this journal. Such a node holds a lock on the last
    /// segment file.
    fn grows(&self) -> bool {
        let last = self.segments.values().next_back().and_then(|it| File::open(it).ok());
        last.is_some_and(|it| matches!(it.try_lock_shared(), Err(fs::TryLockError::WouldBlock)))
    }
}

impl Audit {
    fn deviation(&self) -> Option<&Deviation> {
        self.refinement.as_ref()?.first_deviation.as_ref()
    }

    fn is_wrong(&self) -> bool {
        self.deviation().is_some() || self.nodes.iter().any(|it| it.difference.is_some())
    }
}

impl Verdict {
    fn take(&mut self, event: Event) {
        match event {
            Event::Step(step) => {
                self.inputs += 1;
                let (from, _) = *self.span.get_or_insert((step.time_us, step.time_us));
                self.span = Some((from, step.time_us));
            }
            Event::Skipped(skipped) => self.skipped.push(skipped),
            Event::Differs(difference) => self.difference = Some(difference),
        }
    }

    fn is_partial(&self) -> bool {
        self.is_interrupted || self.skipped.iter().any(|skipped| skipped.why.is_loss())
    }

    fn word(&self) -> &'static str {
        match (&self.difference, self.is_partial()) {
            (Some(_), _) => "differs",
            (None, true) => "conforms as far as judged",
            (None, false) => "conforms",
        }
    }
}

fn as_text(audit: &Audit) -> String {
    let Audit { nodes: verdicts, clients, coverage, .. } = audit;
    let all: u64 = verdicts.iter().map(|verdict| verdict.inputs).sum();
    let inputs = HumanCount(all);
    let wrong = verdicts.iter().filter_map(|it| {
        let difference = it.difference.as_ref()?;
        Some(match difference.what {
            Mismatch::Store { .. } | Mismatch::OldStore { .. } => {
                format!("the disk of {} has lost or changed a record", it.name)
            }
            _ => format!("{} did something else than the core", it.name),
        })
    });
    let deviates =
        |it: &Deviation| format!("{} took a step that the proved model forbids", it.node);
    let wrong: Vec<String> = wrong.chain(audit.deviation().map(deviates)).collect();
    let first = match (wrong.is_empty(), verdicts.iter().any(Verdict::is_partial)) {
        (false, _) => format!("Differs: {}.", wrong.join("; ")),
        (true, false) => format!("Conforms: the core does the same in all {inputs} inputs."),
        (true, true) => format!(
            "Inconclusive: the core does the same in {inputs} inputs, and others could not be judged."
        ),
    };
    let rows = verdicts.iter().map(|verdict| {
        let [from, to] = verdict.span.map(|(from, to)| [from, to].map(time)).unwrap_or_default();
        let inputs = HumanCount(verdict.inputs).to_string();
        vec![verdict.name.clone(), inputs, from, to, verdict.word().into()]
    });
    let head = ["node", "inputs", "from (UTC)", "to", "result"];
    let mut text = format!("{first}\n\n{}", columns::print(presets::NOTHING, &head, 1..2, rows));
    for verdict in verdicts {
        for Skipped { segment, why } in &verdict.skipped {
            text += &format!("\n\n{}", columns::paragraph("", &format!("{segment} {why}.")));
        }
        if let Some(difference) = &verdict.difference {
            text += &format!("\n\n{}", told(&verdict.name, difference));
        }
    }
    if let Some(tally) = &audit.refinement {
        text += &format!("\n\n{}", refinement::text(tally));
    }
    text += &format!("\n\n{}", clients.text());
    if let Some(coverage) = coverage {
        text += &format!("\n\n{}", coverage.text());
    }
    text
}

fn as_json(audit: &Audit) -> Value {
    let node = |verdict: &Verdict| {
        let skipped = verdict.skipped.iter();
        let skipped = skipped.map(|it| json!({ "file": it.segment, "why": it.why.to_string() }));
        let difference = verdict.difference.as_ref().map(|difference| {
            let facts = facts(difference).into_iter();
            let mut object: Value =
                facts.map(|(title, texts)| (title.replace(' ', "-"), json!(texts))).collect();
            object["number"] = difference.step.number.into();
            object["time-us"] = difference.step.time_us.into();
            object
        });
        json!({
            "node": verdict.name,
            "inputs": verdict.inputs,
            "from-us": verdict.span.map(|(from, _)| from),
            "to-us": verdict.span.map(|(_, to)| to),
            "result": verdict.word(),
            "skipped": skipped.collect::<Vec<_>>(),
            "difference": difference,
        })
    };
    json!({
        "nodes": audit.nodes.iter().map(node).collect::<Vec<_>>(),
        "refinement": audit.refinement,
        "clients": audit.clients.json(),
        "coverage": audit.coverage.as_ref().map(Coverage::json),
    })
}
