//! `licraft alert`.

use super::Context;
use super::error::CliError;
use super::place::Search;
use clap::Subcommand;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use proto::admin::{AlertRef, AlertsClient, ListAlertsRequest, Severity};
use std::process::ExitCode;

/// List and acknowledge alerts.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft alert list
  licraft alert ack cluster-degraded secondary-node")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// List alerts.
    #[command(
        after_help = "Examples:\n  licraft alert list --account TEST -o json\n  licraft alert list --history --severity major"
    )]
    List {
        /// Only alerts of this account.
        #[arg(long, value_name = "ACCOUNT")]
        account: Option<String>,
        /// Show cleared alerts, newest first.
        #[arg(long)]
        history: bool,
        /// Only alerts of this severity.
        #[arg(long, value_parser = severity())]
        severity: Option<Severity>,
        #[command(flatten)]
        search: Search,
    },
    /// Acknowledge an alert. It stays in the list until its cause is resolved.
    #[command(after_help = "Examples:\n  licraft alert ack cluster-degraded secondary-node")]
    Ack {
        /// Kind, as `list` shows it.
        kind: String,
        /// Source, as `list` shows it.
        source: String,
    },
}

pub fn severity() -> impl TypedValueParser<Value = Severity> {
    let words = PossibleValuesParser::new(["informational", "minor", "major"]);
    words.map(|word| Severity::from_str_name(&format!("SEVERITY_{}", word.to_uppercase())).unwrap_or_default())
}

/// The columns of open alerts and of cleared ones.
const OPEN: [&str; 7] = ["kind", "source", "severity", "raised", "acknowledged", "message", "action"];
const CLEARED: [&str; 7] = ["kind", "source", "severity", "raised", "cleared", "clearedBy", "message"];

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    match args.verb {
        Verb::List { account, history, severity, search: Search { search } } => {
            let (account, severity) = (account.unwrap_or_default(), severity.map(Into::into).into_iter().collect());
            let asked = ListAlertsRequest { account, search, severity, ..Default::default() };
            let (reply, columns) = match history {
                true => (context.call(asked, AlertsClient::history).await?, CLEARED),
                false => (context.call(asked, AlertsClient::list).await?, OPEN),
            };
            context.list("alerts", &reply.alerts, &columns);
        }
        Verb::Ack { kind, source } => {
            let done = format!("The alert {kind} about {source} was acknowledged.");
            context.change(&done, AlertRef { kind, source }, AlertsClient::acknowledge).await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}
