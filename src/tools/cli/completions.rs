//! `dynamo completions`: completions for shells, and man pages. Both are generated from the clap
//! definitions of the subcommands.

use super::{help, say};
use anyhow::Context as _;
use clap::ValueEnum;
use clap_complete::Shell;
use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

/// Print completions for a shell, or write man pages.
#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  dynamo completions bash > ~/.local/share/bash-completion/completions/dynamo
  dynamo completions man --output ~/.local/share/man/man1")]
pub(super) struct CompletionsArgs {
    /// The shell for which to print completions, or `man` for man pages
    kind: Kind,
    /// The folder for man pages
    #[arg(long, value_name = "FOLDER", required_if_eq("kind", "man"))]
    output: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Kind {
    Bash,
    Zsh,
    Fish,
    Elvish,
    Powershell,
    /// One man page for each subcommand
    Man,
}

pub(super) fn run(args: CompletionsArgs) -> anyhow::Result<ExitCode> {
    let mut command = help::command();
    let shell = match args.kind {
        Kind::Bash => Shell::Bash,
        Kind::Zsh => Shell::Zsh,
        Kind::Fish => Shell::Fish,
        Kind::Elvish => Shell::Elvish,
        Kind::Powershell => Shell::PowerShell,
        Kind::Man => {
            let folder = args.output.context("--output names the folder")?;
            let name = || format!("cannot write to {}", folder.display());
            fs::create_dir_all(&folder).with_context(name)?;
            clap_mangen::generate_to(command, &folder).with_context(name)?;
            return Ok(ExitCode::SUCCESS);
        }
    };
    let mut text = Vec::new();
    clap_complete::generate(shell, &mut command, "dynamo", &mut text);
    say(String::from_utf8(text).context("completions are text")?)?;
    Ok(ExitCode::SUCCESS)
}
