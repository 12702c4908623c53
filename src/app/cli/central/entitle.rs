//! `licraft central entitle`, and the options that describe a license.

use super::super::error::CliError;
use super::super::output::Format;
use super::ask;
use super::print::done;
use central::admin::{AdminRequest, Day, Grace, PolicyChange, SetLicense, attribute};
use clap::builder::{EnumValueParser, PossibleValue, TypedValueParser};
use clap::parser::ValueSource;
use clap::{Arg, Command, ValueEnum};
use documents::BillingKind;
use license::{Copies, OverUse};
use std::ffi::OsStr;
use std::path::Path;

/// Set the purchased quantity or the rules of a license for a virtual account.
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
  licraft central entitle --smart-account Example --virtual-account Default --license LIC_SEAT --versions 4.x

What is not named stays as it is. The quantity replaces that of the term with the same last day, from now or from
--term-start on; without such a term, it adds one. To sell, renew or cancel, `licraft central order` is more direct.")]
pub struct Args {
    #[arg(long, value_name = "NAME")]
    smart_account: String,
    #[arg(long, value_name = "NAME")]
    virtual_account: String,
    /// Entitlement tag that products ask for.
    #[arg(long, value_name = "TAG")]
    license: String,
    /// 0 cancels the term with the last day --term-end, or without that option all terms.
    #[arg(long, value_name = "N")]
    quantity: Option<u64>,
    /// First day with this quantity (YYYY-MM-DD, UTC). Default: now.
    #[arg(long, value_name = "DATE")]
    term_start: Option<Day>,
    /// Last day of the term (YYYY-MM-DD, UTC). Default: no end.
    #[arg(long, value_name = "DATE")]
    term_end: Option<Day>,
    /// Billing of the term. Without this option, an existing term keeps its own.
    #[arg(long, value_parser = BillingParser, default_value = "prepaid")]
    billing: Typed,
    #[command(flatten)]
    rules: LicenseArgs,
}

#[derive(clap::Args, Debug)]
pub(super) struct LicenseArgs {
    /// Name of the license on the pages. Needed for a new tag.
    #[arg(long)]
    pub name: Option<String>,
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
    /// Switch export control off.
    #[arg(long, conflicts_with = "export_controlled")]
    no_export_control: bool,
    #[command(flatten)]
    pub policy: PolicyArgs,
}

impl LicenseArgs {
    pub fn covered_by(&self) -> Option<Vec<String>> {
        (self.no_cover || !self.covered_by.is_empty()).then(|| self.covered_by.clone())
    }

    pub fn export_controlled(&self) -> Option<bool> {
        (self.export_controlled || self.no_export_control).then_some(self.export_controlled)
    }
}

#[derive(clap::Args, Debug)]
pub(super) struct PolicyArgs {
    /// When products ask for more than is purchased: allow (at first), refuse, or a percentage to tolerate, such as 10%.
    #[arg(long, visible_alias = "overage", value_name = "RULE", help_heading = "Policy")]
    over_use: Option<OverUse>,
    /// How long products may go on after a term has ended or an order was cancelled: 0 to 365, or default (90).
    #[arg(long, value_name = "DAYS", help_heading = "Policy")]
    grace: Option<Grace>,
    /// The versions that may run, such as 4.x, 2..4 or ">=2.1, <5"; or any (at first).
    #[arg(long, value_name = "RANGE", help_heading = "Policy")]
    versions: Option<String>,
    /// Only versions that were released until this day (YYYY-MM-DD) may run; or none (at first).
    #[arg(long, value_name = "DATE", help_heading = "Policy")]
    maintenance_until: Option<String>,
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
            grace_days: args.grace,
            versions: args.versions,
            maintenance_until: args.maintenance_until,
        }
    }
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum BillingArg {
    Prepaid,
    Usage,
}

impl From<BillingArg> for BillingKind {
    fn from(billing: BillingArg) -> Self {
        match billing {
            BillingArg::Prepaid => Self::Prepaid,
            BillingArg::Usage => Self::Usage,
        }
    }
}

/// The billing if the user has typed it. The default is only for a new term, so central applies it.
#[derive(Clone, Debug)]
struct Typed(Option<BillingArg>);

#[derive(Clone)]
struct BillingParser;

impl TypedValueParser for BillingParser {
    type Value = Typed;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, value: &OsStr) -> Result<Typed, clap::Error> {
        EnumValueParser::<BillingArg>::new().parse_ref(command, arg, value).map(Some).map(Typed)
    }

    fn parse_ref_(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
        source: ValueSource,
    ) -> Result<Typed, clap::Error> {
        if source == ValueSource::DefaultValue { Ok(Typed(None)) } else { self.parse_ref(command, arg, value) }
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(BillingArg::value_variants().iter().filter_map(ValueEnum::to_possible_value)))
    }
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    let asked = SetLicense {
        smart_account: args.smart_account,
        virtual_account: args.virtual_account,
        tag: args.license,
        quantity: args.quantity,
        first_day: args.term_start,
        last_day: args.term_end,
        billing: args.billing.0.map(Into::into),
        export_controlled: args.rules.export_controlled(),
        covered_by: args.rules.covered_by(),
        name: args.rules.name,
        policy: args.rules.policy.into(),
        ..SetLicense::default()
    };
    done(format, ask(dir, AdminRequest::SetLicense(asked)).await?)
}
