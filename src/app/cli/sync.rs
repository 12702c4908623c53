//! `licraft sync`.

use super::Context;
use super::console::errln;
use super::error::CliError;
use super::output::{Format, Row, cell, print_list, print_one};
use super::terminal::Spinner;
use clap::Subcommand;
use proto::admin::{
    AccountRef, AccountStatus, AccountsClient, ExportRequestReply, ImportResponseRequest, ListAccountsRequest,
    ListSynchronizationsRequest, ScheduleRequest, SyncClient, SyncEvery, Synchronization,
};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Synchronize with central, the vendor's server, online or with files.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft sync now --account TEST
  licraft sync status
  licraft sync export-request request.json --account TEST
  licraft sync import-response response.json --dry-run")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// Synchronize now and wait for the response. Without an account, all active ones are synchronized. An
    /// air-gapped server uses export-request instead.
    #[command(after_help = "Examples:\n  licraft sync now\n  licraft sync now --account TEST")]
    Now(Of),
    /// Show when each account was synchronized and when it is due.
    #[command(after_help = "Examples:\n  licraft sync status -o json")]
    Status(Of),
    /// Set or show the schedule for automatic synchronization.
    #[command(after_help = "Examples:
  licraft sync schedule
  licraft sync schedule --every daily --at 03:30
  licraft sync schedule --account TEST --every weekly --on sunday --at 02:00
  licraft sync schedule --every monthly --on 15
  licraft sync schedule --every off")]
    Schedule(When),
    /// Write a request file for offline (air-gapped) registration or synchronization with central. While a request is
    /// pending, the same request is written again.
    #[command(after_help = "Examples:\n  licraft sync export-request request.json --account TEST")]
    ExportRequest {
        /// New file for the request.
        file: PathBuf,
        #[command(flatten)]
        of: Of,
    },
    /// Import a response file from central.
    #[command(after_help = "Examples:
  licraft sync import-response response.json --dry-run
  licraft sync import-response response.json")]
    ImportResponse {
        /// Response file from central.
        file: PathBuf,
        /// Only show the changes.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(clap::Args, Debug)]
struct When {
    #[command(flatten)]
    of: Of,
    /// How often to synchronize. The start is delayed by up to 30 minutes to spread the load on central.
    #[arg(long)]
    every: Option<Every>,
    /// Time of the day in UTC.
    #[arg(long, value_name = "HH:MM", default_value = "02:00", value_parser = minute_of_day, requires = "every")]
    at: u64,
    /// Weekday, for example `sunday`, or day of the month, 1 to 28.
    #[arg(long, value_name = "DAY", requires = "every")]
    on: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Every {
    Daily,
    Weekly,
    Monthly,
    Off,
}

const WEEKDAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

fn minute_of_day(text: &str) -> Result<u64, String> {
    let time = text.split_once(':').and_then(|(hour, minute)| Some((hour.parse().ok()?, minute.parse().ok()?)));
    match time {
        Some((hour @ 0..=23, minute @ 0..=59)) => Ok(hour * 60 + minute),
        _ => Err("the time must be between 00:00 and 23:59".into()),
    }
}

impl When {
    /// `None`: only show the schedule.
    fn request(&self) -> Result<Option<ScheduleRequest>, CliError> {
        let Some(every) = self.every else { return Ok(None) };
        let usage = |what: &str, hint: &str| CliError::usage(what).hint(hint);
        let (every, weekday, day) = match (every, self.on.as_deref()) {
            (Every::Off, None) => (SyncEvery::Off, 0, 0),
            (Every::Daily, None) => (SyncEvery::Daily, 0, 0),
            (Every::Off | Every::Daily, Some(_)) => {
                return Err(usage("--on requires `--every weekly` or `--every monthly`", "leave it out"));
            }
            (Every::Weekly, on) => {
                let day = on.unwrap_or("sunday").to_lowercase();
                let day = WEEKDAYS.iter().position(|name| *name == day);
                let day = day.ok_or_else(|| usage("unknown weekday", "use for example `--on sunday`"))?;
                (SyncEvery::Weekly, day as u64, 0)
            }
            (Every::Monthly, on) => {
                let day = on.unwrap_or("1").parse().ok().filter(|day| (1..=28).contains(day));
                let hint = "use a day from 1 to 28";
                (SyncEvery::Monthly, 0, day.ok_or_else(|| usage("not every month has this day", hint))?)
            }
        };
        let account = self.of.account.clone().unwrap_or_default();
        Ok(Some(ScheduleRequest { account, every: every.into(), minute: self.at, weekday, day }))
    }
}

#[derive(clap::Args, Debug)]
struct Of {
    /// Name or id:ID of the account; only needed if there are several, and never for `now` and `status`.
    #[arg(long, value_name = "ACCOUNT")]
    account: Option<String>,
}

impl From<Of> for AccountRef {
    fn from(of: Of) -> Self {
        Self { account: of.account.unwrap_or_default() }
    }
}

const COLUMNS: &[&str] = &["account", "lastSuccess", "due", "status", "lastFailureReason", "proofExpires"];
const SCHEDULE: &[&str] = &["account", "schedule", "next", "nextReason"];
const CHANGES: &[&str] = &["license", "purchased", "purchasedAfter", "inUse", "balanceAfter"];
const LATER_CHANGES: &[&str] = &["license", "firstDay", "lastDay", "purchased", "purchasedAfter"];

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    let (accounts, columns, changed) = match args.verb {
        Verb::Now(of) => return now(of, context).await,
        Verb::Status(of) => (list(of, context).await?, COLUMNS, false),
        Verb::Schedule(when) => match when.request()? {
            None => (list(when.of, context).await?, SCHEDULE, false),
            Some(asked) => {
                let set = context.call(asked, SyncClient::schedule).await?;
                (vec![set], SCHEDULE, true)
            }
        },
        Verb::ExportRequest { file, of } => return export(&file, of, context).await,
        Verb::ImportResponse { file, dry_run } => return import(&file, dry_run, context).await,
    };
    print(&accounts, columns, changed, context);
    Ok(ExitCode::SUCCESS)
}

fn print(accounts: &[Synchronization], columns: &[&str], changed: bool, context: &Context) {
    let rows: Vec<Row> = accounts.iter().map(|account| Row::of(account, columns)).collect();
    match rows.as_slice() {
        [row] if changed && context.format == Format::Json => print_one(context.format, row),
        rows => print_list(context.format, "accounts", rows),
    }
}

/// An account that fails does not keep the others from their turn, and a slow central delays only its own accounts.
async fn now(of: Of, context: &Context) -> Result<ExitCode, CliError> {
    let mut accounts = Vec::new();
    if of.account.is_none() {
        let all = context.call(ListAccountsRequest::default(), AccountsClient::list).await?.accounts;
        accounts.extend(all.into_iter().filter(|account| account.status() == AccountStatus::Active));
    }
    let spinner = Spinner::new("synchronizing");
    let synchronize = async |of: Of| context.call(AccountRef::from(of), SyncClient::now).await;
    if accounts.is_empty() {
        let row = synchronize(of).await?;
        drop(spinner);
        print(&[row], COLUMNS, true, context);
        return Ok(ExitCode::SUCCESS);
    }
    let (several, mut done, mut failed) = (accounts.len() > 1, Vec::new(), None);
    let turns: BTreeMap<_, _> = accounts.iter().map(|account| (&account.vendor, tokio::sync::Mutex::new(()))).collect();
    let results = futures::future::join_all(accounts.iter().map(async |account| {
        let _turn = turns[&account.vendor].lock().await;
        synchronize(Of { account: Some(format!("id:{}", account.id)) }).await
    }));
    let results = results.await;
    drop(spinner);
    for (account, result) in accounts.iter().zip(results) {
        match result {
            Ok(row) => done.push(row),
            Err(error) if several => {
                errln!("{}: {error}", account.name);
                failed = Some(CliError::failed("not all accounts were synchronized").hint("see the reasons above"));
            }
            Err(error) => return Err(error),
        }
    }
    print(&done, COLUMNS, !several, context);
    failed.map_or(Ok(ExitCode::SUCCESS), Err)
}

async fn list(of: Of, context: &Context) -> Result<Vec<Synchronization>, CliError> {
    let asked = ListSynchronizationsRequest { account: of.account.unwrap_or_default(), ..Default::default() };
    Ok(context.call(asked, SyncClient::list).await?.accounts)
}

async fn export(file: &Path, of: Of, context: &Context) -> Result<ExitCode, CliError> {
    let client = context.client().await?;
    // Create the file first, because the request starts a synchronization.
    let mut out = File::create_new(file).map_err(|e| not_written(file, &e))?;
    let asked = client.call(AccountRef::from(of), SyncClient::export_request).await;
    let written = match asked {
        Ok(asked) => {
            let written = out.write_all(asked.document.as_bytes()).and_then(|()| out.sync_all());
            written.map(|()| asked).map_err(|e| not_written(file, &e))
        }
        Err(error) => Err(error),
    };
    let ExportRequestReply { account, number, also_sent, .. } = written.inspect_err(|_| {
        // Delete the rest of the file, so that the next attempt can use its name.
        let _ = std::fs::remove_file(file);
    })?;
    let what = if number == 0 { "registration".to_owned() } else { format!("synchronization {number}") };
    let file = input::shell::word(file.display());
    context.say(&format!(
        "The request for the {what} of account {account} is in {file}.\nNext: run `licraft central respond {file} \
         RESPONSE` on central, then `licraft sync import-response RESPONSE` here."
    ));
    if also_sent {
        context.say(
            "The server also sends this request to central's URL. If `licraft sync status` shows that it has \
             succeeded, you need no file.",
        );
    }
    if context.format != Format::Table {
        print_one(context.format, &Row::new().with("account", cell(account)).with("number", cell(number)));
    }
    Ok(ExitCode::SUCCESS)
}

pub fn not_written(file: &Path, error: &std::io::Error) -> CliError {
    let hint = match error.kind() {
        std::io::ErrorKind::AlreadyExists => "choose another name, or remove it first",
        _ => "use a directory that you can write to",
    };
    CliError::failed(format!("{} cannot be written", file.display())).because(error.to_string()).hint(hint)
}

async fn import(file: &Path, dry_run: bool, context: &Context) -> Result<ExitCode, CliError> {
    let document = super::files::signed(file)?;
    let request = ImportResponseRequest { document, dry_run, ..Default::default() };
    let reply = context.call(request, SyncClient::import_response).await?;
    if context.format != Format::Table || !reply.changes.is_empty() {
        context.list("changes", &reply.changes, CHANGES);
    }
    if context.format == Format::Table && !reply.later_changes.is_empty() {
        context.say("Changes that take effect later:");
        context.list("changes", &reply.later_changes, LATER_CHANGES);
    }
    let account = &reply.account;
    context.say(&match (dry_run, reply.changes.len() + reply.later_changes.len()) {
        (true, 0) => {
            format!(
                "The response for account {account} is valid. Today's quantities would not change. Nothing has been \
                imported yet."
            )
        }
        (true, _) => {
            format!(
                "The response for account {account} is valid. It would make these changes. Nothing has been \
                imported yet."
            )
        }
        (false, 0) => format!("Account {account} is synchronized. Today's quantities did not change."),
        (false, _) => format!("Account {account} is synchronized. These licenses were changed."),
    });
    Ok(ExitCode::SUCCESS)
}
