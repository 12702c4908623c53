//! `licraft central entitle` and `licraft central order`.

use super::super::error::CliError;
use super::super::output::Format;
use super::ask;
use super::print::{done, list};
use central::admin::{AdminRequest, Entitle, PolicyChange, attribute};
use clap::{Subcommand, ValueEnum};
use documents::BillingKind;
use license::{Copies, Millis, OverUse};
use std::path::Path;

/// Set the purchased quantity of a license for a virtual account.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central entitle --smart-account Example --virtual-account Default \\
      --license LIC_BASE --name \"Base License\" --quantity 100 --term-end 2028-12-31
  licraft central entitle --smart-account Example --virtual-account Default \\
      --license LIC_LAB --name \"Lab License\" --quantity 0
  licraft central entitle --smart-account Example --virtual-account Default \\
      --license LIC_BASE --name \"Base License\" --quantity 100 --covered-by LIC_PREMIUM
  licraft central entitle --smart-account Example --virtual-account Default \\
      --license LIC_SEAT --name \"Floating Seat\" --quantity 20 --over-use refuse --lease 300

The quantity replaces that of the term with the same billing and end date. With 0, only the catalog entry stays.
Rules of the policy that are not named stay as they are.")]
pub struct EntitleArgs {
    #[arg(long, value_name = "NAME")]
    smart_account: String,
    #[arg(long, value_name = "NAME")]
    virtual_account: String,
    /// Entitlement tag that products ask for.
    #[arg(long, value_name = "TAG")]
    license: String,
    /// Name of the license on the pages.
    #[arg(long)]
    name: String,
    #[arg(long, value_name = "N")]
    quantity: u64,
    /// First day of the term (YYYY-MM-DD, UTC). Default: now.
    #[arg(long, value_name = "DATE", value_parser = first_moment)]
    term_start: Option<Millis>,
    /// Last day of the term (YYYY-MM-DD, UTC). Default: no end.
    #[arg(long, value_name = "DATE", value_parser = last_moment)]
    term_end: Option<Millis>,
    #[arg(long, value_enum, default_value_t = BillingArg::Prepaid)]
    billing: BillingArg,
    /// Substitution rule: if there are too few, use free licenses with this tag; may be repeated, the preferred first.
    /// Default: keep the present rules.
    #[arg(long, value_name = "TAG")]
    covered_by: Vec<String>,
    /// Remove all substitution rules of this license.
    #[arg(long, conflicts_with = "covered_by")]
    no_cover: bool,
    /// Only products with a token for export-controlled functionality can use the license.
    #[arg(long)]
    export_controlled: bool,
    #[command(flatten)]
    policy: PolicyArgs,
}

#[derive(clap::Args, Debug)]
pub(super) struct PolicyArgs {
    /// When products ask for more than is purchased: allow (at first), refuse, or a percentage to tolerate, such as 10%.
    #[arg(long, value_name = "RULE", help_heading = "Policy")]
    over_use: Option<OverUse>,
    /// Make it a floating seat, which is free again when its product was silent this long (5 to 604800).
    /// 0: no floating seat.
    #[arg(long, value_name = "SECONDS", help_heading = "Policy")]
    lease: Option<u64>,
    /// When two copies of a product run: warn (at first), count-both or register-again.
    #[arg(long, value_name = "RULE", help_heading = "Policy")]
    copies: Option<Copies>,
    /// Signed data for the product, such as edition=pro; may be repeated. Replaces all attributes.
    #[arg(long, value_name = "NAME=VALUE", value_parser = attribute, help_heading = "Policy")]
    attribute: Vec<(String, String)>,
    /// Remove all attributes.
    #[arg(long, conflicts_with = "attribute", help_heading = "Policy")]
    no_attributes: bool,
    /// Longest use without a network. At first: 90 without a lease, 0 with one.
    #[arg(long, value_name = "DAYS", help_heading = "Policy")]
    borrow: Option<u64>,
    /// What needs its own license: each instance (at first), device or user.
    #[arg(long, value_name = "WHAT", help_heading = "Policy")]
    counted_by: Option<license::CountedBy>,
    /// Products report amounts, which are added up by hour, day or month: for example GB/month, or none.
    #[arg(long, value_name = "UNIT/PERIOD", help_heading = "Policy")]
    meter: Option<String>,
    /// When the first report is due. At first: 30.
    #[arg(long, value_name = "DAYS", help_heading = "Policy")]
    first_report: Option<u64>,
    /// When each later report is due. At first: 30.
    #[arg(long, value_name = "DAYS", help_heading = "Policy")]
    report_every: Option<u64>,
}

impl From<PolicyArgs> for PolicyChange {
    fn from(args: PolicyArgs) -> Self {
        Self {
            over_use: args.over_use,
            lease_seconds: args.lease,
            copies: args.copies,
            attributes: (args.no_attributes || !args.attribute.is_empty())
                .then(|| args.attribute.into_iter().collect()),
            borrow_days: args.borrow,
            counted_by: args.counted_by,
            meter: args.meter,
            first_report_days: args.first_report,
            report_days: args.report_every,
        }
    }
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum BillingArg {
    Prepaid,
    Usage,
}

/// Orders: all changes of purchased licenses.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central order list --smart-account Example")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// List all changes of purchased licenses, the newest first: time, user, and the values before and after.
    #[command(after_help = "Examples:
  licraft central order list
  licraft central order list --smart-account Example --virtual-account Default --license LIC_BASE -o json")]
    List {
        #[arg(long, value_name = "NAME")]
        smart_account: Option<String>,
        #[arg(long, value_name = "NAME")]
        virtual_account: Option<String>,
        /// Entitlement tag.
        #[arg(long, value_name = "TAG")]
        license: Option<String>,
        /// Maximum number of orders.
        #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=10_000))]
        limit: u64,
    },
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    let Verb::List { smart_account, virtual_account, license: tag, limit } = args.verb;
    list(format, ask(dir, AdminRequest::Orders { smart_account, virtual_account, tag, limit }).await?)
}

pub async fn entitle(dir: &Path, args: EntitleArgs, format: Format) -> Result<(), CliError> {
    done(format, ask(dir, AdminRequest::Entitle(args.into())).await?)
}

impl From<EntitleArgs> for Entitle {
    fn from(args: EntitleArgs) -> Self {
        Self {
            smart_account: args.smart_account,
            virtual_account: args.virtual_account,
            tag: args.license,
            name: args.name,
            quantity: args.quantity,
            term_start: args.term_start,
            term_end: args.term_end,
            billing: match args.billing {
                BillingArg::Prepaid => BillingKind::Prepaid,
                BillingArg::Usage => BillingKind::Usage,
            },
            export_controlled: args.export_controlled,
            policy: args.policy.into(),
            covered_by: match args.no_cover {
                true => Some(Vec::new()),
                false => Some(args.covered_by).filter(|tags| !tags.is_empty()),
            },
        }
    }
}

fn first_moment(date: &str) -> Result<Millis, String> {
    day(date, 0)
}

/// The last moment of a day is the start of the next day.
pub(super) fn last_moment(date: &str) -> Result<Millis, String> {
    day(date, 1)
}

fn day(date: &str, plus_days: i64) -> Result<Millis, String> {
    let date: jiff::civil::Date = date.parse().map_err(|_| "expected a date like 2028-12-31".to_owned())?;
    let moment = date
        .checked_add(jiff::Span::new().days(plus_days))
        .and_then(|d| d.to_zoned(jiff::tz::TimeZone::UTC))
        .map_err(|e| e.to_string())?;
    let ms = moment.timestamp().as_millisecond();
    u64::try_from(ms).map(Millis).map_err(|_| "expected a date after 1970".to_owned())
}
