//! The forms that act on a subscription as a whole, and its section on the page of an order.

use super::order_forms::{MAX_CHOICES, final_end, last_day, length, quantity, reference, renewal_rules};
use super::values::{number, text, value};
use super::{App, Viewer, subscription_state};
use crate::sales::show_subscription;
use axum::http::Uri;
use axum::response::Response;
use net::Problem;
use orders::{
    CancelSubscription, Catalog, ChangeSubscription, Day, LineStatus, RenewSubscription, Subscription,
    SubscriptionAction, SubscriptionEvent,
};
use web::cell::{Cell, link};
use web::fields::{Field, Fields, field};
use web::form::{Form, query};
use web::list::href;
use web::table::Verb;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Renew,
    Change,
    Cancel,
    Reactivate,
    Suspend,
    Resume,
}

impl Action {
    pub const ALL: [Self; 6] = [Self::Renew, Self::Change, Self::Cancel, Self::Reactivate, Self::Suspend, Self::Resume];

    pub const fn path(self) -> &'static str {
        match self {
            Self::Renew => "/subscriptions/renew",
            Self::Change => "/subscriptions/change",
            Self::Cancel => "/subscriptions/cancel",
            Self::Reactivate => "/subscriptions/reactivate",
            Self::Suspend => "/subscriptions/suspend",
            Self::Resume => "/subscriptions/resume",
        }
    }

    pub fn at(path: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|action| action.path() == path)
    }

    pub const fn button(self) -> &'static str {
        match self {
            Self::Renew => "Renew subscription",
            Self::Change => "Change subscription",
            Self::Cancel => "Cancel subscription",
            Self::Reactivate => "Withdraw cancellation",
            Self::Suspend => "Suspend subscription",
            Self::Resume => "Resume subscription",
        }
    }

    /// Otherwise it would have no effect, or the order's own verb does the same.
    fn is_offered(self, of: &Subscription) -> bool {
        match self {
            Self::Renew | Self::Reactivate => of.cancelled,
            Self::Change | Self::Cancel => of.status != LineStatus::Cancelled,
            Self::Suspend => matches!(of.status, LineStatus::Active | LineStatus::Future),
            Self::Resume => of.has_suspension(),
        }
    }

    /// The title of its page, and its form.
    pub fn form(self, of: &Subscription, catalog: &Catalog) -> (String, Fields) {
        let (says, own) = match self {
            Self::Renew => {
                let more =
                    [last_day("Or the last day"), quantity().hint("Defaults to the last quantity."), renewal_rules()];
                let says = "The new term starts today, or after the last term if that still runs.";
                (says, length().into_iter().chain(more).collect())
            }
            Self::Change => {
                let says = "The change applies to the present term and to all renewals.";
                (says, [quantity(), license(catalog)].into_iter().chain(when("First day with the change")).collect())
            }
            Self::Cancel => {
                let says = "This ends the order and all its renewals. Products keep running during the grace period.";
                (says, when("First day without the licenses").into())
            }
            Self::Reactivate => ("The ordered terms then run to their end.", Vec::new()),
            Self::Suspend => (
                "The licenses end until you resume the subscription. Products keep running during the grace period.",
                Vec::new(),
            ),
            Self::Resume => ("The licenses are available again for the rest of the ordered terms.", Vec::new()),
        };
        let lines = &of.orders[0].lines;
        let all = (self != Self::Change).then(|| (String::new(), "All lines".to_owned()));
        let choices = lines.iter().map(|line| (line.line.to_string(), format!("{}: {}", line.line, line.tag)));
        let line = (lines.len() > 1).then(|| field("line", "Line").select(all.into_iter().chain(choices)));
        let fields = Fields::new("", "", "Continue", line.into_iter().chain(own).chain([reference()]));
        (self.button().to_owned(), fields.says(&of.to_string()).says(says))
    }

    pub fn request(self, form: &Form) -> Result<SubscriptionAction, Problem> {
        let event =
            SubscriptionEvent { reference: text(form, "reference"), event_time: None, line: number(form, "line")? };
        let from = value::<Day>(form, "from")?.map(Day::start);
        let at_term_end = text(form, "at-term-end").is_some();
        let quantity = number(form, "quantity")?;
        Ok(match self {
            Self::Renew => SubscriptionAction::Renew(RenewSubscription {
                event,
                first_day: None,
                last_day: value(form, "last")?,
                days: number(form, "days")?,
                months: number(form, "months")?,
                years: number(form, "years")?,
                quantity,
                rules: value(form, "rules")?,
            }),
            Self::Change => SubscriptionAction::Change(ChangeSubscription {
                event,
                quantity,
                tag: text(form, "tag"),
                from,
                at_term_end,
            }),
            Self::Cancel => SubscriptionAction::Cancel(CancelSubscription { event, from, at_term_end }),
            Self::Reactivate => SubscriptionAction::Reactivate(event),
            Self::Suspend => SubscriptionAction::Suspend(event),
            Self::Resume => SubscriptionAction::Resume(event),
        })
    }
}

fn when(label: &str) -> [Field; 3] {
    [
        field("from", label).kind("date").hint("Leave empty to apply it now."),
        field("at-term-end", "Or at the end of the term").kind("checkbox"),
        final_end(),
    ]
}

fn license(catalog: &Catalog) -> Field {
    let field = field("tag", "License").about("license tag");
    let licenses: Vec<_> =
        catalog.licenses().map(|one| (one.tag.clone(), format!("{} ({})", one.name, one.tag))).collect();
    if licenses.len() > MAX_CHOICES {
        return field.hint("Enter its tag, or leave empty to keep the license.");
    }
    field.select([(String::new(), "No change".to_owned())].into_iter().chain(licenses))
}

/// The subscription of the order that the URL names.
pub async fn named(app: &App, viewer: &Viewer, uri: &Uri) -> Result<Subscription, Response> {
    let name = query(uri, "order");
    Ok((*app.read(viewer, move |snapshot, caller| show_subscription(snapshot, caller, &name)).await?).into())
}

fn page_for(path: &str, of: &Subscription) -> String {
    href(path, [("order", of.id.as_str())])
}

pub fn edit(of: &Subscription) -> Verb {
    Verb::link("Edit subscription", page_for(subscription_state::PATH, of))
}

/// The two buttons of an order's page. The whole state covers a renewal and a suspension too.
pub fn verbs(of: &Subscription) -> impl Iterator<Item = Verb> {
    let cancel = Action::Cancel;
    [edit(of)]
        .into_iter()
        .chain(cancel.is_offered(of).then(|| Verb::link(cancel.button(), page_for(cancel.path(), of))))
}

/// Links to the actions that have no button.
pub fn single_steps(of: &Subscription) -> Cell {
    let actions = Action::ALL.into_iter().filter(|action| *action != Action::Cancel && action.is_offered(of));
    Cell::joined(actions.map(|action| link(action.button(), page_for(action.path(), of))), " · ")
}

pub fn facts(of: &Subscription) -> impl Iterator<Item = (&'static str, Cell)> {
    let stops = of.holdings.iter().filter_map(|has| Some(Cell::from(format!("{} on {}", has.tag, has.products_stop?))));
    let stops: Vec<_> = stops.collect();
    let stops = (!stops.is_empty()).then(|| ("Products stop", Cell::joined(stops, " · ")));
    [("Status", Cell::from(of.to_string()))].into_iter().chain(stops)
}
