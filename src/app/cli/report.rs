//! `licraft report`.

use super::error::CliError;
use super::output::{Format, Row, cell, print_list};
use super::place::{Place, Search};
use super::terminal::Yes;
use super::{Context, answer_file, report_table};
use proto::admin::{ListReportersRequest, Reporter, ReporterRef, ReportsClient, VirtualAccountRef};
use std::path::PathBuf;
use std::process::ExitCode;

const COLUMNS: &[&str] = &["id", "name", "account", "virtualAccount", "status", "due"];

/// Print the reports of the web UI, and manage the usage reports of products (SL Using Policy).
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:\n  licraft report list\n  licraft report show order-list")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(clap::Subcommand, Debug)]
enum Verb {
    Show(report_table::Args),
    /// List the products that report usage, their totals, and when the next report is due.
    #[command(after_help = "Examples:\n  licraft report list --search overdue")]
    List {
        #[command(flatten)]
        place: Place,
        #[command(flatten)]
        search: Search,
    },
    /// Download the acknowledgement of a report file, after a synchronization.
    #[command(after_help = "Examples:\n  licraft report download router-7 acknowledgement.json")]
    Download {
        #[command(flatten)]
        named: Named,
        /// New file for the product.
        file: PathBuf,
    },
    /// Remove a product from the list. Central keeps its usage totals.
    #[command(after_help = "Examples:\n  licraft report remove router-7 --yes")]
    Remove {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        yes: Yes,
    },
}

#[derive(clap::Args, Debug)]
struct Named {
    /// ID, host name or PID:SN.
    product: String,
    /// Name or id:ID of the account; only needed if names are not unique.
    #[arg(long, default_value = "", hide_default_value = true)]
    account: String,
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    match args.verb {
        Verb::List { place, search: Search { search } } => {
            let VirtualAccountRef { account, virtual_account } = place.into();
            let asked = ListReportersRequest { account, virtual_account, search, ..Default::default() };
            let reply = context.call(asked, ReportsClient::list).await?;
            let rows: Vec<_> = reply.products.iter().map(|product| row(product, context.format)).collect();
            print_list(context.format, "products that report usage", &rows);
            context.say(
                "This is the list of products that report usage. To list the reports, such as the order list and the \
                 denials, run `licraft report show`.",
            );
        }
        Verb::Show(args) => report_table::run(args, context).await?,
        Verb::Download { named: Named { product, account }, file } => {
            let call = context.call(ReporterRef { account, product }, ReportsClient::export);
            answer_file::save(&file, call, context).await?;
        }
        Verb::Remove { named: Named { product, account }, yes } => {
            yes.confirm(&format!("Remove {product} from the products that report usage?"))?;
            let done = format!("{product} was removed.");
            context.change(&done, ReporterRef { account, product }, ReportsClient::remove).await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn row(product: &Reporter, format: Format) -> Row {
    let row = Row::of(product, COLUMNS);
    let amounts = product
        .amounts
        .iter()
        .map(|a| format!("{} {} {}", a.tag, a.acknowledged.saturating_add(a.waiting), a.unit).trim().to_owned());
    if format == Format::Json { row } else { row.with("reported", cell(amounts.collect::<Vec<_>>().join(", "))) }
}
