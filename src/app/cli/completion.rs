//! `licraft completion` and the hidden `licraft man`. Both are generated from the definition of the commands.

use super::error::CliError;
use clap::CommandFactory;
use clap_complete::Shell;
use std::path::PathBuf;
use std::process::ExitCode;

/// Print a completion script for a shell.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft completion bash > /etc/bash_completion.d/licraft
  licraft completion zsh > ~/.zfunc/_licraft")]
pub struct Args {
    /// The shell that will load the script.
    #[arg(value_name = "SHELL")]
    shell: Shell,
}

pub fn run(args: &Args) -> ExitCode {
    // The generator panics if it cannot write.
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut super::Cli::command(), "licraft", &mut script);
    super::console::put(&String::from_utf8_lossy(&script));
    ExitCode::SUCCESS
}

/// Write man pages into a directory, one for each command.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft man /usr/local/share/man/man1")]
pub struct ManArgs {
    #[arg(value_name = "DIR")]
    dir: PathBuf,
}

pub fn write_man(args: &ManArgs) -> Result<ExitCode, CliError> {
    let fail = |e: std::io::Error| {
        CliError::failed(format!("the man pages cannot be written to {}", args.dir.display()))
            .because(e.to_string())
            .hint("use a directory that you can write to")
    };
    std::fs::create_dir_all(&args.dir).map_err(fail)?;
    let commands = super::help::hide_unused_options(super::Cli::command().disable_help_subcommand(true));
    clap_mangen::generate_to(commands, &args.dir).map_err(fail)?;
    Ok(ExitCode::SUCCESS)
}
