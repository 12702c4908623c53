//! What the commands that change orders and subscriptions share.

use super::super::error::CliError;
use super::super::output::{Format, put};
use super::super::terminal::{Yes, is_interactive};
use super::print::for_people;
use super::{ask, invite, unexpected};
use crate::cli::console::errln;
use central::admin::{
    BillingPeriod, Booking, Day, Invited, Moment, OrderAction, OrderReply, RenewSubscription, RenewalRules, Reply,
    Request, SubscriptionEvent,
};
use clap::ArgGroup;
use std::path::Path;

#[derive(clap::Args, Debug)]
pub struct Sending {
    /// Your reference, such as an invoice number. It is an idempotency key: repeating the request changes nothing.
    #[arg(long, value_name = "TEXT")]
    pub reference: Option<String>,
    #[command(flatten)]
    pub yes: Yes,
    /// Show the result, and change nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Original date of the request, to re-enter a request that was lost in a restore of central.
    #[arg(long, value_name = "DATE", requires = "reference")]
    pub ordered_on: Option<Day>,
}

#[derive(clap::Args, Debug, Default)]
pub struct Finality {
    /// Has no effect: no grace period follows a cancellation or a reduction.
    #[arg(long = "final")]
    pub is_final: bool,
}

#[derive(clap::Args, Debug)]
pub struct Period {
    /// How often it is billed: monthly, quarterly or yearly. A monthly subscription has a shorter grace period, and is
    /// not listed in Renewals. Default: as before, or the longer grace period.
    #[arg(long, value_name = "PERIOD")]
    pub billing_period: Option<BillingPeriod>,
}

#[derive(clap::Args, Debug)]
#[command(group(ArgGroup::new("length").args(["last_day", "days", "months", "years"]).required(true)))]
pub struct Renewal {
    #[command(flatten)]
    end: End,
    /// First day of the term. Default: the day after the last term, or today after a cancellation.
    #[arg(long, value_name = "DATE")]
    first_day: Option<Moment>,
    /// Quantity to renew. Default: the last one, or the one that is scheduled.
    #[arg(long, value_name = "N")]
    quantity: Option<u64>,
    /// The rules of the renewal: keep, or catalog. Default: keep, unless a trial becomes a longer term.
    #[arg(long, value_name = "WHICH")]
    rules: Option<RenewalRules>,
    #[command(flatten)]
    period: Period,
}

impl Renewal {
    pub fn request(self, event: SubscriptionEvent) -> RenewSubscription {
        let Self { quantity, rules, period: Period { billing_period }, .. } = self;
        let End { last_day, days, months, years } = self.end.after(self.first_day);
        let first_day = self.first_day.map(Moment::first_day);
        RenewSubscription { event, first_day, last_day, days, months, years, quantity, rules, billing_period }
    }
}

#[derive(clap::Args, Debug)]
pub struct End {
    /// Last day of the term (YYYY-MM-DD, UTC), or the time at which it ends, such as 2028-12-31T17:00-08:00.
    #[arg(long, value_name = "DATE", value_parser = last_day)]
    pub last_day: Option<Day>,
    /// Length of the term in days, including the first day.
    #[arg(long, value_name = "N", conflicts_with = "last_day")]
    pub days: Option<u64>,
    /// Length of the term in calendar months.
    #[arg(long, value_name = "N", conflicts_with_all = ["last_day", "days"])]
    pub months: Option<u64>,
    /// Length of the term in calendar years.
    #[arg(long, value_name = "N", conflicts_with_all = ["last_day", "days", "months"])]
    pub years: Option<u64>,
}

impl End {
    /// The end of a term that begins at `start`, which can be a time of day.
    pub fn after(self, start: Option<Moment>) -> Self {
        let last_day = start.and_then(|start| start.last_day_after(self.days, self.months, self.years));
        if last_day.is_some() { Self { last_day, days: None, months: None, years: None } } else { self }
    }
}

pub fn first_day(text: &str) -> Result<Day, &'static str> {
    text.parse().map(Moment::first_day)
}

pub fn last_day(text: &str) -> Result<Day, &'static str> {
    text.parse().map(Moment::last_day)
}

pub fn next_midnight(text: &str) -> Result<Day, &'static str> {
    text.parse().map(Moment::next_midnight)
}

impl Sending {
    /// Books `action`. With a `question`, the user first confirms its result. `show` prints a reply for programs.
    pub async fn send(
        &self,
        dir: &Path,
        (action, finality): (OrderAction, Finality),
        question: Option<&str>,
        format: Format,
        show: fn(Format, OrderReply, Option<Invited>),
    ) -> Result<(), CliError> {
        let mut booking = Booking::from(action);
        booking.options.ordered_on = self.ordered_on;
        booking.options.is_final = finality.is_final;
        // A script sends the state of its billing system, and nobody could answer for it.
        let may_ask = question.is_some() || matches!(booking.action, OrderAction::Set(..)) && is_interactive();
        if may_ask && !self.dry_run {
            booking.options.dry_run = true;
            let preview = ask_order(dir, Request::Book(booking.clone())).await?;
            let ends_paid_licenses = preview.quote.as_ref().is_some_and(|quote| quote.ends_paid_licenses);
            if let Some(question) = question.or(ends_paid_licenses.then_some("End these paid licenses?")) {
                self.yes.confirm(&format!("{}\n{question}", preview_text(&preview)))?;
                booking.options.quote = preview.quote.map(|quote| quote.id);
            }
        }
        booking.options.dry_run = self.dry_run;
        let may_invite = booking.may_invite();
        let reply = ask_order(dir, Request::Book(booking)).await?;
        let invited = match Request::invitation_of_sale(&reply.order) {
            Some(request) if may_invite => invite::invitation(dir, request).await?,
            _ => None,
        };
        let warnings: Vec<_> = warnings(&reply).collect();
        match format {
            Format::Table if self.dry_run => {
                put(&format!("{}\n", preview_text(&reply)));
                return Ok(());
            }
            Format::Table => {
                put(&format!("{}\n", for_people(&reply.done)));
                if let Some(invited) = &invited {
                    let subscription = input::shell::word(reply.order.reference.as_ref().unwrap_or(&reply.order.id));
                    put(&format!(
                        "\nFor a single machine without a server, run `licraft central license-file issue \
                         {subscription} --machine CODE`.\n\n{}",
                        invite::text(invited)
                    ));
                }
            }
            Format::Json | Format::Plain => show(format, reply, invited),
        }
        warnings.iter().for_each(|warning| errln!("{warning}"));
        Ok(())
    }
}

fn warnings(reply: &OrderReply) -> impl Iterator<Item = String> {
    reply.quote.iter().flat_map(|quote| &quote.warnings).map(|warning| format!("Warning: {}", for_people(warning)))
}

fn preview_text(reply: &OrderReply) -> String {
    let effects = reply.quote.iter().flat_map(|quote| &quote.effects);
    let effects = effects
        .filter(|effect| effect.before != effect.after)
        .map(|effect| format!("  {}", for_people(&effect.to_string())));
    let head = format!("This would be the result:\n{}", for_people(&reply.done));
    [head].into_iter().chain(effects).chain(warnings(reply)).collect::<Vec<_>>().join("\n")
}

pub async fn ask_order(dir: &Path, request: Request) -> Result<OrderReply, CliError> {
    match ask(dir, request).await? {
        Reply::Order(reply) => Ok(*reply),
        _ => Err(unexpected()),
    }
}
