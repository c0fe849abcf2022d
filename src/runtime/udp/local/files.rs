//! Writes the configuration files of the nodes of a local cluster. Users may edit these files. So a
//! restart rewrites only the keys in which its `Plan` (the cluster's options) differs from the
//! last.

use super::{Plan, write, write_config};
use crate::config::NodeConfig;
use anyhow::{Context, Result, ensure};
use std::fs;
use std::path::{Path, PathBuf};
use toml::{Table, Value};

/// The name of the file that stores the plan from which the nodes' files were last updated. After a
/// failed start, this differs from the plan of the last successful start.
const APPLIED: &str = ".applied.toml";

/// Updates the nodes' configuration files to match `plan`, and returns their paths. `living` is the
/// plan of the last successful start, or `None` for a new cluster.
#[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
pub(super) fn update(folder: &Path, living: Option<Plan>, plan: &Plan) -> Result<Vec<PathBuf>> {
    let applied = fs::read_to_string(folder.join(APPLIED)).unwrap_or_default();
    let before = match living {
        Some(living) => {
            dynamo_text_files::toml_text::read(&applied).unwrap_or(living).configs(folder)?
        }
        None => {
            let interrupted = dynamo_text_files::toml_text::read::<Plan>(&applied).ok();
            refuse_foreign_files(folder, plan, interrupted.map_or(0, |earlier| earlier.nodes))?;
            // Save the plan before the nodes' files. If this start is interrupted, the saved plan
            // tells the next start that it may overwrite those files.
            write(&folder.join(APPLIED), &toml::to_string(plan)?)?;
            Vec::new()
        }
    };
    // Compute all edits first, and write them afterwards. A file that cannot be parsed then stops
    // the start before any existing file has been edited.
    let (mut files, mut edits) = (Vec::new(), Vec::new());
    for (index, config) in plan.configs(folder)?.iter().enumerate() {
        let file = folder.join(format!("{}.toml", config.name()));
        let has_text = fs::metadata(&file).is_ok_and(|it| it.len() > 0);
        match before.get(index) {
            Some(before) if has_text => {
                let advice = || {
                    format!(
                        "cannot update {}; mend it, or remove it to get a new one",
                        file.display()
                    )
                };
                edits.push((file.clone(), edited(&file, before, config).with_context(advice)?));
            }
            _ => _ = write_config(folder, config)?,
        }
        files.push(file);
    }
    for (file, text) in edits {
        write(&file, &text)?;
    }
    write(&folder.join(APPLIED), &toml::to_string(plan)?)?;
    Ok(files)
}

/// Fails if a new cluster would overwrite an existing file with a node's configuration. Skips the
/// first `own` nodes, because an interrupted start has written their files.
fn refuse_foreign_files(folder: &Path, plan: &Plan, own: u16) -> Result<()> {
    for config in plan.configs(folder)?.iter().skip(own.into()) {
        let file = folder.join(format!("{}.toml", config.name()));
        ensure!(
            !file.exists(),
            "`dynamo cluster` has not written {}, and would overwrite it; choose another --data, or \
             start that node with `dynamo node`",
            file.display()
        );
    }
    Ok(())
}

/// Returns whether the `[cluster]` section in `file` differs from that of the generated `config`,
/// which means that the user has edited it.
#[inline]
pub(super) fn has_other_settings(file: &Path, config: &NodeConfig) -> bool {
    let text =
        dynamo_text_files::read_lines(file, dynamo_text_files::MAX_BYTES).unwrap_or_default();
    dynamo_server::file::parse::<NodeConfig>(file, &text, |_| Ok(()))
        .is_ok_and(|it| it.cluster != config.cluster)
}

#[inline]
fn edited(file: &Path, before: &NodeConfig, after: &NodeConfig) -> Result<String> {
    let text = dynamo_text_files::read_lines(file, dynamo_text_files::MAX_BYTES)?;
    let (before, after) = (Table::try_from(before)?, Table::try_from(after)?);
    if before == after {
        return Ok(text);
    }
    let mut table = text.parse()?;
    apply(&mut table, &before, &after);
    Ok(toml::to_string(&table)?)
}

/// Applies the differences between `before` and `after` to `table`. Keys that are equal in both
/// keep their value in `table`, so the user's edits of them survive.
#[inline]
fn apply(table: &mut Table, before: &Table, after: &Table) {
    table.retain(|key, _| after.contains_key(key) || !before.contains_key(key));
    for (key, new) in after {
        match (table.get_mut(key), before.get(key), new) {
            (_, Some(old), _) if old == new => {}
            (Some(Value::Table(inner)), Some(Value::Table(old)), Value::Table(new)) => {
                apply(inner, old, new)
            }
            (Some(Value::Array(nodes)), Some(Value::Array(old)), Value::Array(new))
                if key == "nodes" =>
            {
                for node in nodes.iter_mut().zip(old).zip(new) {
                    if let ((Value::Table(inner), Value::Table(old)), Value::Table(new)) = node {
                        apply(inner, old, new);
                    }
                }
            }
            _ => _ = table.insert(key.clone(), new.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edits_outlive_restarts_with_other_flags() {
        let (folder, plan) = (tempfile::tempdir().unwrap(), Plan::default());
        let file = update(folder.path(), None, &plan).unwrap().remove(1);
        let edited = fs::read_to_string(&file).unwrap() + "[faults] # mine\nloss = 0.25\n";
        let edited = edited.replace("id = 2", "id = 2\nzone = 'mine'");
        fs::write(&file, &edited).unwrap();
        let restart = |next: &Plan| {
            update(folder.path(), Some(plan.clone()), next).unwrap();
            fs::read_to_string(&file).unwrap()
        };
        assert_eq!(restart(&plan), edited);
        let moved = restart(&Plan { port: 9000, journal: Some("j".into()), ..plan.clone() });
        assert!(moved.contains(":9001") && moved.contains("loss = 0.25"), "{moved}");
        // Treat the previous start as failed, and restart with the original plan. The changes that
        // the failed start made to the file must be undone.
        assert_eq!(restart(&plan).parse::<Table>(), edited.parse());
    }
}
