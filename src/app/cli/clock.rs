//! `licraft clock`.

use super::Context;
use super::console::errln;
use super::error::CliError;
use super::output::{Row, print_one, readable_times};
use super::terminal::Yes;
use clap::Subcommand;
use license::NewAlert;
use machine::rfc3339;
use proto::admin::{AcceptClockRequest, ClockClient};
use proto::millis;
use std::process::ExitCode;
use web::view::clock_warning;

/// Show or accept the clock of the active node. After an unconfirmed jump ahead, nothing expires until you correct or
/// accept the clock.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft clock show
  licraft clock accept")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// Show the time that the cluster uses, and the time of the clock if it is not confirmed.
    #[command(after_help = "Examples:\n  licraft clock show\n  licraft clock show -o json | jq -r .stateTime")]
    Show,
    /// Confirm that the clock of the active node is correct, after it has jumped or has been corrected.
    #[command(after_help = "Examples:\n  licraft clock accept\n  licraft clock accept --yes")]
    Accept {
        #[command(flatten)]
        yes: Yes,
    },
}

const COLUMNS: &[&str] = &["stateTime", "clock", "inDoubt"];

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    let shown = context.call((), ClockClient::show).await?;
    let [expected, now] = [&shown.state_time, &shown.clock].map(|at| at.as_ref().and_then(millis).unwrap_or_default());
    let standstill = NewAlert::standstill(expected, now).map(|alert| alert.values.text());
    match args.verb {
        Verb::Show => {
            print_one(context.format, &Row::of(&shown, COLUMNS));
            standstill.iter().for_each(|text| errln!("Warning: {} {}", text.message, text.action));
        }
        Verb::Accept { .. } if !shown.in_doubt && !shown.stands_still => {
            context.done("The clock of the active node is correct. There is nothing to accept.", &shown);
        }
        Verb::Accept { yes } => {
            let clock = readable_times(&rfc3339(now));
            errln!("WARNING: {}", clock_warning(expected, now, &clock));
            yes.confirm(&format!("Is {clock} the correct time?"))?;
            let asked = AcceptClockRequest { time: shown.clock };
            let done = format!("The clock was accepted. The time is {clock}.");
            context.change(&done, asked, ClockClient::accept).await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}
