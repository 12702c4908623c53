//! `licraft central license-file`.

use super::super::console::errln;
use super::super::error::CliError;
use super::super::output::{Format, Row, cell, print_list, print_one, put, time};
use super::super::terminal::Yes;
use super::{ask, unexpected};
use agent::license_file::{Block, MAX_FILE};
use central::admin::{
    FileAction, FileItem, FileReply, FileRow, FileState, IssueFile, ReplaceFile, Reply, Request, machine_code,
    tag_and_quantity,
};
use clap::Subcommand;
use serde_json::json;
use std::path::{Path, PathBuf};

/// Issue license files, with which a single machine needs no server.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central license-file issue SUB-1 --machine B028-6D58-B9E5-B52B-CF9C
  licraft central license-file list SUB-1

A file counts against the quantity of its subscription, and cannot be revoked.")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// Write the license file for a machine. After a renewal, run it again.
    #[command(after_help = "Examples:
  licraft central license-file issue SUB-1 --machine B028-6D58-B9E5-B52B-CF9C --label \"Lab PC\"
  licraft central license-file issue SUB-1 --machine B028-6D58-B9E5-B52B-CF9C --item CORES=8

If the machine already has a file of this subscription, it keeps its licenses and its label.
If the customer's server would lose licenses to the file, the command asks first.")]
    Issue {
        #[command(flatten)]
        of: Target,
        /// A license of the subscription with its count; repeat it for each license. Default: one of each.
        #[arg(long, value_name = "TAG=N", value_parser = tag_and_quantity)]
        item: Vec<(String, u64)>,
        /// Allow floating and named licenses. Any number of runs and users can then use them on this machine.
        #[arg(long)]
        uncounted: bool,
        #[command(flatten)]
        new: NewFile,
    },
    /// List the files, and whether the customer needs a new one.
    #[command(after_help = "Examples:
  licraft central license-file list
  licraft central license-file list SUB-1 -o json")]
    List {
        /// Only those of the subscription with this ID.
        subscription: Option<String>,
        /// Only those of the customer with this name or external ID.
        #[arg(long, value_name = "NAME", conflicts_with = "subscription")]
        customer: Option<String>,
    },
    /// Give the licenses of a lost machine to another one. The old file cannot be revoked.
    #[command(after_help = "Examples:
  licraft central license-file replace SUB-1 --machine B028-6D58-B9E5-B52B-CF9C \\
      --new-machine F2BB-564F-F974-746E-4E23 --yes")]
    Replace {
        #[command(flatten)]
        of: Target,
        /// The code of the new machine.
        #[arg(long, value_name = "CODE", value_parser = machine_code)]
        new_machine: String,
        #[command(flatten)]
        new: NewFile,
    },
    /// Return the licenses of a file to its subscription, for the move to a server. The file cannot be revoked.
    #[command(after_help = "Examples:
  licraft central license-file withdraw SUB-1 --machine B028-6D58-B9E5-B52B-CF9C --yes")]
    Withdraw(Target),
}

#[derive(clap::Args, Debug)]
struct Target {
    /// Your ID of the subscription, or the ID of one of its orders.
    subscription: String,
    /// The machine code that the product shows.
    #[arg(long, value_name = "CODE", value_parser = machine_code)]
    machine: String,
    #[command(flatten)]
    yes: Yes,
}

#[derive(clap::Args, Debug)]
struct NewFile {
    /// A name for the machine, for the list of files.
    #[arg(long, value_name = "TEXT")]
    label: Option<String>,
    /// The file to write, or an existing directory. Default: SUBSCRIPTION-CODE.lic in the current directory.
    #[arg(long, value_name = "PATH")]
    out: Option<PathBuf>,
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    let (action, question, out, of) = match args.verb {
        Verb::List { subscription, customer } => return list(dir, subscription, customer, format).await,
        Verb::Issue { of, item, uncounted, new } => {
            let items = item.into_iter().map(|(tag, quantity)| FileItem { tag, quantity }).collect();
            let file = IssueFile { machine: of.machine.clone(), label: new.label, items, uncounted };
            (FileAction::Issue(file), None, new.out, of)
        }
        Verb::Replace { of, new_machine, new } => {
            let file = ReplaceFile { machine: new_machine, label: new.label };
            (FileAction::Replace(of.machine.clone(), file), Some("Replace this machine?"), new.out, of)
        }
        Verb::Withdraw(of) => (FileAction::Withdraw(of.machine.clone()), Some("Withdraw this file?"), None, of),
    };
    let preview = change(dir, &of.subscription, action.clone(), true).await?;
    // A file that cannot be written must take no licenses.
    let path = preview.file.state.is_held().then(|| destination(out, &preview.file_name)).transpose()?;
    let takes_from_server = !preview.taken_from_server.is_empty();
    if let Some(question) = question.or(takes_from_server.then_some("The file cannot be revoked. Issue it?")) {
        of.yes.confirm(&format!("{}\n{question}", preview.warnings.join("\n")))?;
    }
    let reply = change(dir, &of.subscription, action, false).await?;
    if let (Some(path), Some(content)) = (&path, &reply.content) {
        std::fs::write(path, content).map_err(|error| {
            CliError::failed(format!("the file was issued, but {} cannot be written", path.display()))
                .because(error.to_string())
                .hint("run `licraft central license-file issue` for this machine again; that takes no more licenses")
        })?;
    }
    show(format, &reply, path.as_deref());
    Ok(())
}

async fn change(dir: &Path, subscription: &str, action: FileAction, dry_run: bool) -> Result<FileReply, CliError> {
    let request = Request::ChangeLicenseFile { subscription: subscription.to_owned(), action, dry_run };
    let Reply::LicenseFile(reply) = ask(dir, request).await? else { return Err(unexpected()) };
    Ok(*reply)
}

/// Whether `path` is a license file, of which each block `is_expected`.
pub fn is_license_file(path: &Path, is_expected: impl Fn(&Block) -> bool) -> bool {
    let has_only_expected =
        |bytes: &[u8]| agent::license_file::read(bytes).iter().all(|block| block.as_ref().is_ok_and(&is_expected));
    input::file::bytes(path, MAX_FILE).is_ok_and(|bytes| has_only_expected(&bytes))
}

/// The absolute path of the file, after a check that it can be written.
fn destination(out: Option<PathBuf>, name: &str) -> Result<PathBuf, CliError> {
    let path = match out {
        Some(directory) if directory.is_dir() || directory.to_string_lossy().ends_with('/') => directory.join(name),
        Some(file) => file,
        None => PathBuf::from(name),
    };
    let unwritable = |why: String| {
        CliError::failed(format!("{} cannot be written", path.display())).because(why).hint("choose a path with --out")
    };
    let absolute = std::path::absolute(&path).map_err(|error| unwritable(error.to_string()))?;
    let probe = if !absolute.exists() {
        tempfile::tempfile_in(absolute.parent().unwrap_or(&absolute))
    } else if is_license_file(&absolute, |_| true) {
        std::fs::OpenOptions::new().write(true).open(&absolute)
    } else {
        return Err(unwritable("it exists, and is no license file".to_owned()));
    };
    probe.map_err(|error| unwritable(error.to_string()))?;
    Ok(absolute)
}

fn show(format: Format, reply: &FileReply, path: Option<&Path>) {
    let FileReply { file, done, warnings, .. } = reply;
    match (format, path) {
        (Format::Table, Some(path)) => {
            let works = file.works_until.map_or_else(|| "for ever".to_owned(), |day| format!("until {day} (UTC)"));
            put(&format!(
                "{done}\nWrote {}, which works {works}.\nSend it to the customer. Its first lines say where to save \
                 it.\n",
                path.display()
            ));
        }
        (Format::Table, None) => put(&format!(
            "{done}\nThe customer's server gets these licenses at its next synchronization. If there is none yet, run \
             `licraft central invite {}`.\n",
            input::shell::word(&file.smart_account)
        )),
        (Format::Json | Format::Plain, _) => {
            let mut row = row(file);
            if let Some(path) = path {
                row = row.with("file", cell(path.display().to_string()));
            }
            print_one(format, &row.json_only("warnings", json!(warnings)));
        }
    }
    if format != Format::Json {
        warnings.iter().for_each(|warning| errln!("Warning: {warning}"));
    }
}

async fn list(
    dir: &Path,
    subscription: Option<String>,
    customer: Option<String>,
    format: Format,
) -> Result<(), CliError> {
    let Reply::LicenseFiles(files) = ask(dir, Request::LicenseFiles { subscription, customer }).await? else {
        return Err(unexpected());
    };
    print_list(format, "license files", &Vec::from_iter(files.iter().map(row)));
    let legend = [
        (FileState::Outdated, "the subscription has changed. Issue the file again, and send it to the customer."),
        (FileState::NotCovered, "the file gives more than the subscription still has. It cannot be revoked."),
    ];
    for (state, meaning) in legend {
        if format == Format::Table && files.iter().any(|file| file.state == state) {
            put(&format!("\n{}: {meaning}\n", state.name()));
        }
    }
    Ok(())
}

fn row(file: &FileRow) -> Row {
    let mut licenses: Vec<_> = file.items.iter().map(|item| format!("{}={}", item.tag, item.quantity)).collect();
    licenses.extend(file.uncounted.then(|| "(uncounted)".to_owned()));
    Row::new()
        .with("subscription", cell(file.subscription.as_str()))
        .with("customer", cell(file.smart_account.as_str()))
        .with("machine", cell(file.machine.as_str()))
        .with("label", cell(file.label.clone()))
        .with("licenses", cell(licenses.join(" ")))
        .with("issued", time(file.issued.0))
        .with("worksUntil", json!(file.works_until))
        .with("state", cell(file.state.name()))
        .json_only("virtualAccount", cell(file.virtual_account.as_str()))
        .json_only("items", json!(file.items))
        .json_only("uncounted", cell(file.uncounted))
        .json_only("replacedBy", cell(file.replaced_by.clone()))
}
