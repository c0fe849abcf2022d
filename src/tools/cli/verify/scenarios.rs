//! Finds the scenarios that the command line names. The default scenarios are built into the
//! program. In a clone of the repository, they are read from disk instead.

use crate::report::suite::FOLDER;
use crate::report::suite::Named;
use crate::report::topics::TOPICS;
use anyhow::{Context as _, anyhow, bail, ensure};
use dynamo_models::check::CheckError;
use dynamo_models::cluster_model::ModelError;
use dynamo_models::scenario::Scenario;
use dynamo_protocol::names::nearest;
use std::path::{Path, PathBuf};

/// Resolves `name` to scenario files, which [`load`] can read. `name` is a file, a folder, or the
/// name of a default scenario or topic (a folder of scenarios). If a topic and a scenario have the
/// same name, the topic is selected. Use `TOPIC/NAME` to select the scenario.
pub(super) fn files(name: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let files = if name.exists() { Scenario::files(name)? } else { in_suite(name)? };
    ensure!(!files.is_empty(), "{} holds no .toml file", name.display());
    Ok(files)
}

/// Resolves `name` to exactly one scenario file. A name that fits both a scenario and a folder of
/// scenarios selects the scenario, unlike in [`files`].
pub(super) fn file(name: &Path) -> anyhow::Result<PathBuf> {
    let files = files(name)?;
    let is_named = |file: &&PathBuf| name.as_os_str().eq_ignore_ascii_case(Scenario::name_of(file));
    if let Some(file) = files.iter().find(is_named) {
        return Ok(file.clone());
    }
    match &files[..] {
        [file] => Ok(file.clone()),
        files => bail!(
            "{} holds {} scenarios; name one of them, as in {}",
            name.display(),
            files.len(),
            Scenario::name_of(&files[0])
        ),
    }
}

/// Returns the text of `--list`: the built-in scenarios of the topic `only`, or of all topics. If
/// no topic is given and the output is a terminal, it lists only the topics, because the full list
/// is long.
pub(super) fn list(only: Option<&Path>) -> anyhow::Result<String> {
    let suite = in_suite(only.unwrap_or(Path::new(FOLDER)))?;
    let is_brief = only.is_none() && crate::terminal::columns().is_some();
    let mut text = String::new();
    for topic in TOPICS {
        let folder = in_folder(Path::new(topic.folder));
        let files = Vec::from_iter(suite.iter().filter(|file| file.starts_with(&folder)));
        if is_brief {
            text += &format!("{:13} {} ({} scenarios)\n", topic.folder, topic.title, files.len());
        } else if !files.is_empty() {
            text += &format!("{}: {}\n", topic.folder, topic.title);
            for file in files {
                text += &format!("  {:34} {}\n", Scenario::name_of(file), load(file)?.title);
            }
        }
    }
    text.extend(is_brief.then_some("Next: dynamo check --list TOPIC\n"));
    Ok(text)
}

/// Returns the text of the scenario that is compiled into the program under the path `file`.
/// Returns `None` if there is none, or if `file` exists on disk: a real file takes precedence.
fn built_in(file: &Path) -> Option<&'static str> {
    let known = dynamo_web::suite().find(|(path, _)| !file.exists() && in_folder(path) == file);
    known.map(|(_, text)| text)
}

pub(super) fn text(file: &Path) -> anyhow::Result<String> {
    built_in(file).map_or_else(|| dynamo_latency::read(file), |text| Ok(text.into()))
}

pub(super) fn load(file: &Path) -> anyhow::Result<Scenario> {
    if let Some(text) = built_in(file) {
        return Ok(with_protocol(Scenario::parse(text, &file.display().to_string())?));
    }
    let (scenario, warnings) = Scenario::load_with_warnings(file)?;
    for warning in warnings {
        crate::tell(format_args!("warning: {warning}"));
    }
    Ok(with_protocol(scenario))
}

/// Makes the nodes of `scenario` run this program's protocol.
pub(super) fn with_protocol(scenario: Scenario) -> Scenario {
    Scenario { protocol: crate::program::protocol(), ..scenario }
}

/// Returns the default scenario of a program with a protocol variant; `None` without a variant. The
/// built-in suite would take hours, because no state-space reduction applies to a variant.
pub(super) fn first_of_variant() -> Option<Scenario> {
    const TEXT: &str = r#"
        format = 1
        title = "Two puts, and a get at an owner that may have only the first"
        cluster = { nodes = 3, n = 3, r = 2, w = 2, quorum = "strict", anti-entropy = "off" }
        client = [{ steps = ["put k@0", "put k@0", "get k@2"] }]
        expect = { no-lost-write = "holds", regular = "holds", converges = "holds" }
    "#;
    crate::program::variant()?;
    Some(with_protocol(Scenario::parse(TEXT, "the first scenario").expect("the text is valid")))
}

fn in_folder(path: &Path) -> PathBuf {
    Path::new(FOLDER).join(path)
}

fn in_suite(name: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let suite = if Path::new(FOLDER).is_dir() {
        Scenario::files(FOLDER)?
    } else {
        dynamo_web::suite().map(|(path, _)| in_folder(path)).collect()
    };
    if name == Path::new(FOLDER) {
        return Ok(suite);
    }
    let is_at = |file: &&PathBuf| *file == name || file.with_extension("") == in_folder(name);
    if let Some(file) = suite.iter().find(is_at) {
        return Ok(vec![file.clone()]);
    }
    let called = name.display();
    // The name of a built-in scenario or topic contains no `/` and no `.`.
    let word = name.to_str().filter(|name| !name.contains(['/', '.']));
    let word = word.with_context(|| format!("there is no file {called}"))?;
    let word = word.to_lowercase();
    let named = TOPICS.iter().find(|topic| topic.title.to_lowercase() == word);
    let topic = in_folder(Path::new(named.map_or(&*word, |topic| topic.folder)));
    let is_it = |file: &&PathBuf| file.starts_with(&topic) || Scenario::name_of(file) == word;
    let found: Vec<PathBuf> = suite.iter().filter(is_it).cloned().collect();
    if !found.is_empty() {
        return Ok(found);
    }
    let names: Vec<String> = suite.iter().map(|file| Scenario::name_of(file)).collect();
    let names = names.iter().map(String::as_str).chain(TOPICS.iter().map(|topic| topic.folder));
    let help = match nearest(&word, &names.collect::<Vec<_>>()) {
        Some(name) => format!("did you mean `{name}`?"),
        None => "`dynamo check --list` lists them".into(),
    };
    Err(anyhow!("there is no scenario, topic or file called {called}: {help}"))
}

/// Adds a location to `error`. For an error in the scenario's `setup`, that is the file and the
/// line of the setup. Otherwise it is the scenario's name.
pub(super) fn located(error: CheckError, named: &Named) -> anyhow::Error {
    let mut place = named.name.clone();
    if let (CheckError::Model(ModelError::Setup(_)), Some(file)) = (&error, &named.file)
        && let Ok(text) = std::fs::read_to_string(file)
        && let Some(line) = text.lines().position(|it| it.trim_start().starts_with("setup"))
    {
        place = format!("{}:{}", file.display(), line + 1);
    }
    anyhow::Error::from(error).context(place)
}
