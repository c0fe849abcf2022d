//! `dynamo secrets`: makes and rotates the secrets of a cluster.

use super::say;
use anyhow::{Context as _, Result, ensure};
use dynamo_transport::encryption::{MAX_LIVE, Role, Secret, Secrets};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Make the secrets that seal (encrypt and authenticate) all datagrams.
///
/// FOLDER/member.secrets is for operators and nodes (the setting `secrets` in a node's
/// configuration file). FOLDER/client.secrets lets a program read and write, and nothing else. To
/// rotate the secrets, run this command with --add, distribute both files, and restart the nodes
/// and clients one at a time. Then repeat these steps with --retire.
#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  dynamo secrets private
  dynamo get cart --secrets private/client.secrets
  dynamo secrets private --add")]
pub(crate) struct SecretsArgs {
    /// The folder for the files member.secrets and client.secrets
    folder: PathBuf,
    /// Add new secrets beside the old ones
    #[arg(long)]
    add: bool,
    /// Remove the old secrets, after --add
    #[arg(long, conflicts_with = "add")]
    retire: bool,
}

pub(crate) fn run(args: SecretsArgs) -> Result<ExitCode> {
    let [member, client] = ["member.secrets", "client.secrets"].map(|name| args.folder.join(name));
    let (name, rotates) = (member.display(), args.add || args.retire);
    for file in [&member, &client] {
        ensure!(
            rotates || !file.exists(),
            "{} exists; rotate with --add, or name another folder",
            file.display()
        );
        dynamo_text_files::private::check_secrets(file)?;
    }
    let old = rotates.then(|| Secrets::read(&member)).transpose()?;
    let lines = |role| {
        let mut live: Vec<Secret> = old.iter().flat_map(|old| old.of(role)).collect();
        if args.retire {
            ensure!(live.len() == MAX_LIVE, "{name} has no new secrets; use --add first");
            live.remove(0);
        } else {
            ensure!(live.len() < MAX_LIVE, "{name} has new secrets already; use --retire first");
            live.push(Secret::new(role, rand::random()));
        }
        Ok(live.iter().map(Secret::line).collect::<String>())
    };
    let of_clients = lines(Role::Client)?;
    // Write the members' file last. If the command is interrupted before that, it can safely be run
    // again.
    for (file, text) in [(&client, &of_clients), (&member, &(lines(Role::Member)? + &of_clients))] {
        replace(&args.folder, file, text)
            .with_context(|| format!("cannot write {}", file.display()))?;
    }
    say(format_args!("for nodes and operators: {name}\nfor clients: {}\n", client.display()))?;
    if rotates {
        let then = if args.add { "; then use --retire" } else { "" };
        say(format_args!("Give the files out, and restart each node and client{then}.\n"))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Replaces `file` atomically with `text`, and creates its folder if needed.
fn replace(folder: &Path, file: &Path, text: &str) -> std::io::Result<()> {
    std::fs::create_dir_all(folder)?;
    dynamo_text_files::private::replace(file, text.as_bytes())
}
