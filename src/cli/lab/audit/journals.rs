//! `dynamo audit JOURNAL...`: re-executes nodes from their journals, and judges what their clients were told.

use super::AuditArgs;
use super::clients::{ClientVerdicts, Clients};
use super::coverage::Coverage;
use crate::lab::{
    INCONCLUSIVE, check, columns, heed_interruptions, incident, is_interrupted, judged,
};
use crate::{say, tell, write};
use anyhow::{Context as _, Error, Result, anyhow, bail, ensure};
use comfy_table::presets;
use dynamo_journal::files::ENDING;
use dynamo_journal::format::Header;
use dynamo_journal::join::Joined;
use dynamo_journal::replay::{Difference, Mismatch, Step};
use dynamo_journal::run::{Event, Run, Skipped};
use dynamo_journal::segment::Segment;
use dynamo_journal::words;
use dynamo_models::explore::Limits;
use dynamo_models::moment::Moment;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::store::RecordKey;
use dynamo_protocol::versions::Versioning;
use humantime::format_rfc3339_millis;
use indicatif::{HumanCount, ProgressBar, ProgressStyle};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, UNIX_EPOCH};

/// The longest text of a value or a record, in characters.
const MAX_TEXT: usize = 300;

/// The longest text of an input or an effect in a line of `--steps`, in characters.
const MAX_STEP_TEXT: usize = 10_000;

struct Journal {
    /// The header of one of its segments.
    header: Header,
    /// The segment files, by segment number.
    segments: BTreeMap<u64, PathBuf>,
}

struct Audit {
    nodes: Vec<Verdict>,
    clients: ClientVerdicts,
    coverage: Option<Coverage>,
}

#[derive(Default)]
struct Verdict {
    name: String,
    inputs: u64,
    /// Microseconds since 1970 of the first and of the last input.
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
    let audit = judge(&journals, args.steps, coverage)?;
    let text = if args.json { format!("{:#}", as_json(&audit)) } else { as_text(&audit) };
    say(format_args!("{text}\n"))?;
    if let Some(file) = &args.minimise {
        match audit.clients.incident() {
            Some(found) => drop(incident::minimise(&found, file)?),
            None => say("No answer to a client breaks a promise: there is nothing to minimise.\n")?,
        }
    }
    let any = |is: fn(&Verdict) -> bool| audit.nodes.iter().any(is);
    Ok(judged(any(|it| it.difference.is_some()), !any(Verdict::is_partial)))
}

/// Re-executes all nodes whose journals are in `folder`. Returns whether all conform, and the result as JSON or text.
pub(in crate::lab) fn conform(folder: &Path, json: bool) -> Result<(bool, Value)> {
    let audit = judge(&journals(&[folder.into()])?, false, None)?;
    let is_good = audit.nodes.iter().all(|verdict| verdict.difference.is_none());
    Ok((is_good, if json { as_json(&audit) } else { as_text(&audit).into() }))
}

/// The files that are named, and the journals in the folders that are named.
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
    Ok(files)
}

/// The journals in these files and folders, one for each node.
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

/// Merges the events of all journals so that each message is sent before it is received. Each event
/// comes with its node's index in `journals`. Shows a progress bar.
fn joined(journals: &[Journal]) -> impl Iterator<Item = (usize, Event)> + use<> {
    let size = |path: &PathBuf| path.metadata().map_or(0, |it| it.len());
    let all = journals.iter().flat_map(|it| it.segments.values());
    let progress = ProgressBar::new(all.map(size).sum());
    let style = "{bytes} of {total_bytes}  {elapsed}, {eta} left";
    progress.set_style(ProgressStyle::with_template(style).expect("a constant template"));
    let runs = journals.iter().map(|Journal { header, segments }| {
        let progress = progress.clone();
        let open = move |path: PathBuf| {
            // The progress bar counts whole buffers: counting each frame would take a tenth of the
            // run time.
            let file = File::open(&path).map(|file| BufReader::new(progress.wrap_read(file)));
            (path.display().to_string(), file)
        };
        let segments: Vec<PathBuf> = segments.values().cloned().collect();
        (header.node, Run::new(segments.into_iter().map(open)))
    });
    let joined = Joined::new(runs.collect::<Vec<_>>());
    // Clear the progress bar after the last event.
    joined.chain(std::iter::from_fn(move || {
        progress.finish_and_clear();
        None
    }))
}

/// Re-executes all nodes side by side. Prints the steps if asked to.
fn judge(journals: &[Journal], steps: bool, mut coverage: Option<Coverage>) -> Result<Audit> {
    let nodes: Vec<NodeId> = journals.iter().map(|journal| journal.header.node).collect();
    let mut clients = Clients::new(&nodes);
    let mut verdicts: Vec<Verdict> = journals
        .iter()
        .map(|journal| Verdict { name: journal.header.name.clone(), ..Verdict::default() })
        .collect();
    let mut number = 0;
    for (at, event) in joined(journals) {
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
            break;
        }
    }
    let clients = clients.verdicts((nodes.len() as u32, journals[0].header.settings));
    Ok(Audit { nodes: verdicts, clients, coverage })
}

/// Writes the nodes' copies of `key` after step `number` to `file`, as a scenario. Then checks what
/// could follow with up to `faults` faults.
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
    for (at, event) in joined(journals) {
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
    let all: Vec<String> = all.map(|text| columns::shortened(&text, MAX_STEP_TEXT)).collect();
    format!("{number} {} {name}: {}\n", time(step.time_us), all.join("; "))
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

fn as_text(Audit { nodes: verdicts, clients, coverage }: &Audit) -> String {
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
    let wrong: Vec<String> = wrong.collect();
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
    text += &format!("\n\n{}", clients.text());
    if let Some(coverage) = coverage {
        text += &format!("\n\n{}", coverage.text());
    }
    text
}

/// Describes the step that differs. Each line has a label and a text.
fn told(name: &str, difference: &Difference) -> String {
    let Difference { step, .. } = difference;
    let mut lines = vec![format!("{name}, input {}, {} UTC", step.number, time(step.time_us))];
    lines.extend(facts(difference).into_iter().flat_map(|(title, texts)| {
        let line = move |(i, text): (usize, String)| {
            let title = if i == 0 { title } else { "" };
            columns::paragraph(&format!("  {title:16}"), &text)
        };
        texts.into_iter().enumerate().map(line)
    }));
    lines.join("\n")
}

fn facts(difference: &Difference) -> Vec<(&'static str, Vec<String>)> {
    let Difference { what, step, pending, reads } = difference;
    let record = |(name, content): &(RecordKey, _)| short(words::of_record(name, content));
    let open = |ids: &Vec<_>| match ids.len() {
        0 => "no request".to_owned(),
        1..4 => ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
        many => format!("{many} requests"),
    };
    let wrong = match what {
        Mismatch::Outcome => "the node sent, answered or wrote something else than the core".into(),
        Mismatch::Questions => "the node asked its store something else than the core".into(),
        Mismatch::Memory => "the node's memory after this step is not that of the core".into(),
        Mismatch::Store { name, known, answer } => format!(
            "the store answered {}, but last it held {}",
            short(words::of_record(name, answer)),
            short(words::of_record(name, known))
        ),
        Mismatch::OldStore { durable, found } => format!(
            "the store ends with commit {found}, but commit {durable} was on disk before the node answered"
        ),
    };
    let effects = step.effects.0.iter().filter_map(words::of_effect).map(short);
    let writes = step.writes.iter().map(|write| format!("writes {}", record(write)));
    let pending = format!("{} before, {} after", open(&pending[0]), open(&pending[1]));
    let all = [
        ("input", vec![short(words::of_input(&step.input))]),
        ("wrong", vec![wrong]),
        ("store answered", reads.iter().map(record).collect()),
        ("core", writes.chain(effects).collect()),
        ("under way", vec![pending]),
    ];
    all.into_iter().filter(|(_, texts)| !texts.is_empty()).collect()
}

fn short(text: String) -> String {
    columns::shortened(&text, MAX_TEXT)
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
        "clients": audit.clients.json(),
        "coverage": audit.coverage.as_ref().map(Coverage::json),
    })
}

/// A time in UTC, from microseconds since 1970.
fn time(us: u64) -> String {
    let time = UNIX_EPOCH + Duration::from_micros(us);
    format_rfc3339_millis(time).to_string().replace('T', " ").replace('Z', "")
}
