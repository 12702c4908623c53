//! What the state says over time: reports, forecasts and the activity log. Pages show them, and notices send them.

pub mod activity;
mod advice;
pub mod alerts;
mod buying;
mod charts;
pub mod demand;
pub mod denials;
pub mod erasure;
mod forecast;
mod history;
mod license_filter;
mod licenses;
pub mod links;
mod pool_size;
mod products;
mod seat_history;
mod seats;
mod use_by_day;
mod use_by_hour;

pub use advice::{Advice, Beside, Claim, Expiry};
pub use buying::{Ending, Position};
pub use charts::{Chart, Charts, Course};
pub use forecast::{Forecast, Trend};
pub use history::{audit_gap, audit_retention};
pub use use_by_hour::Week;

use license::{
    Account, AccountId, Action, Alert, License, LicenseId, Place, Pool, Requirement, Rights, State, VirtualAccount,
    VirtualAccountId,
};
use listing::{Lists, Sums};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use web::list::{Asked, Format};
use web::table::{Row, Table};
use web::view::number;

/// The name by which people know this server.
#[must_use]
pub fn server_name(state: &State) -> &str {
    let node = || state.members().find(|member| !member.is_retired()).map_or("licraft", |member| &member.name);
    Some(state.settings().host_common_name.as_str()).filter(|name| !name.is_empty()).unwrap_or_else(node)
}

/// The part of the state that somebody may see and has chosen.
pub struct Scope<'a> {
    pub state: &'a State,
    pub rights: Rights,
    pub place: Place,
    /// Sorted by name.
    pub vas: Vec<(&'a Account, &'a VirtualAccount)>,
    /// One page asks for these many times, and a replay takes milliseconds.
    requirements: Mutex<BTreeMap<(VirtualAccountId, LicenseId), Arc<Requirement>>>,
    sentences: Mutex<BTreeMap<LicenseId, String>>,
    sums: Arc<OnceLock<Sums>>,
}

/// A license in a virtual account.
#[derive(Clone, Copy)]
pub struct Holding<'a> {
    pub va: &'a VirtualAccount,
    pub license: &'a License,
    pub pool: &'a Pool,
}

impl<'a> Scope<'a> {
    /// `chosen` is the id of an account or a virtual account. An unknown one is ignored.
    #[must_use]
    pub fn new(state: &'a State, rights: Rights, chosen: Option<u64>) -> Self {
        let all = state.accounts().flat_map(|account| state.virtual_accounts(account.id).map(move |va| (account, va)));
        let mut vas: Vec<_> =
            all.filter(|(_, va)| rights.may(Action::Look, Place::VirtualAccount(va.id), state)).collect();
        let place = match chosen {
            Some(id) if vas.iter().any(|(_, va)| va.id.0 == id) => Place::VirtualAccount(VirtualAccountId(id)),
            Some(id) if vas.iter().any(|(account, _)| account.id.0 == id) => Place::Account(AccountId(id)),
            _ => Place::Server,
        };
        vas.retain(|(account, va)| {
            [Place::Server, Place::Account(account.id), Place::VirtualAccount(va.id)].contains(&place)
        });
        vas.sort_by_cached_key(|(account, va)| (proto::natural(&account.name), account.id, proto::natural(&va.name)));
        Self {
            state,
            rights,
            place,
            vas,
            requirements: Mutex::default(),
            sentences: Mutex::default(),
            sums: Arc::default(),
        }
    }

    /// Shares the sums over all product instances with other scopes. The first one that needs them reads them.
    #[must_use]
    pub fn with_sums(self, sums: Arc<OnceLock<Sums>>) -> Self {
        Self { sums, ..self }
    }

    /// Everything, for the server's own jobs.
    #[must_use]
    pub fn of_server(state: &'a State) -> Self {
        Self::new(state, Rights::on_server(license::Role::SystemAdministrator), None)
    }

    pub(crate) fn requirement(&self, va: VirtualAccountId, id: LicenseId) -> Arc<Requirement> {
        let is_known = self.state.has_had(va, id) || self.state.pool_denials(va, id).next().is_some();
        match self.state.license(id) {
            Some(license) if is_known => self
                .requirements
                .lock()
                .entry((va, id))
                .or_insert_with(|| self.state.requirement(va, license).into())
                .clone(),
            _ => Arc::default(),
        }
    }

    #[must_use]
    pub fn may(&self, action: Action, place: Place) -> bool {
        self.rights.may(action, place, self.state)
    }

    /// Whether this account, or any, has several virtual accounts here, so that a transfer is possible.
    #[must_use]
    pub fn has_several(&self, account: Option<&str>) -> bool {
        self.vas.array_windows().any(|[a, b]| a.0.id == b.0.id && account.is_none_or(|name| name == a.0.name))
    }

    pub fn holdings(&self) -> impl Iterator<Item = Holding<'a>> {
        let state = self.state;
        self.vas.iter().flat_map(move |&(_, va)| {
            state.pools(va.id).filter_map(move |pool| Some(Holding { va, license: state.license(pool.license)?, pool }))
        })
    }

    /// Whether an alert with this account and source concerns the chosen place. Those of a whole account do.
    #[must_use]
    pub fn has_source(&self, account: Option<AccountId>, source: &str) -> bool {
        let own = |(of, va): &(&Account, &VirtualAccount)| {
            account == Some(of.id) && source.split('/').nth(1).is_none_or(|name| name == va.name)
        };
        match self.place {
            Place::Server => true,
            // Also those of deleted and renamed virtual accounts.
            Place::Account(id) => account == Some(id),
            Place::VirtualAccount(_) => self.vas.iter().any(own),
        }
    }

    #[must_use]
    pub fn has_alert(&self, alert: &Alert) -> bool {
        self.has_source(alert.account, &alert.key.source) && self.rights.sees_alert(alert, self.state)
    }
}

/// A value of a filter that a report cannot use.
pub struct BadFilter {
    pub message: String,
    pub hint: &'static str,
}

impl BadFilter {
    const fn new(message: String, hint: &'static str) -> Self {
        Self { message, hint }
    }
}

#[derive(Clone, Copy)]
pub struct Report {
    pub name: &'static str,
    pub title: &'static str,
    pub about: &'static str,
    pub table: fn(&Scope<'_>, &Asked, &Lists) -> Table,
    pub charts: Option<fn(&Scope<'_>, &Asked) -> Charts>,
    /// Sentences about rows that are no longer kept.
    pub gaps: fn(&Scope<'_>, &Asked) -> Vec<String>,
    /// A sentence with the days that the rows sum up.
    pub period: fn(&Scope<'_>, &Asked) -> Option<String>,
    /// Charts by hour of the week.
    pub weeks: fn(&Scope<'_>, &Asked) -> Vec<Week>,
    /// Call this first, because the other functions ignore a filter that they cannot read.
    pub check: fn(&Scope<'_>, &Asked) -> Result<(), BadFilter>,
    /// Whether it can have hundreds of thousands of rows. See [`Self::MAX_ROWS`].
    pub is_long: bool,
}

impl Report {
    /// The rows of a long report in one response or notification.
    pub const MAX_ROWS: usize = 10_000;

    /// What most reports have in common.
    const PLAIN: Self = Self {
        name: "",
        title: "",
        about: "",
        table: |_, asked, _| Table::of(asked, &[], Vec::<Row>::new()),
        charts: None,
        gaps: |_, _| Vec::new(),
        period: |_, _| None,
        weeks: |_, _| Vec::new(),
        check: |_, _| Ok(()),
        is_long: false,
    };

    pub const ALL: [Self; 14] = [
        Self {
            name: "order-list",
            title: "Order list",
            about: "What to buy after spare licenses are moved, and what to renew in the next 90 days. Only virtual accounts that you may see are counted.",
            table: |scope, asked, _| licenses::order_list(scope, asked),
            gaps: licenses::order_list_gaps,
            ..Self::PLAIN
        },
        Self {
            name: "position",
            title: "License position",
            about: "Licenses purchased and in use at the end of a day (UTC), as evidence for an audit. Denied requests are unmet demand, and do not affect compliance.",
            table: |scope, asked, _| licenses::position(scope, asked),
            gaps: licenses::position_gaps,
            check: license_filter::check,
            ..Self::PLAIN
        },
        Self {
            name: "forecast",
            title: "Forecast",
            about: "The order list, plus what steady growth and expiring terms add. A trend needs four weeks of use.",
            table: |scope, asked, _| licenses::forecast(scope, asked),
            charts: Some(charts::forecast),
            check: license_filter::check,
            ..Self::PLAIN
        },
        Self {
            name: "use-by-day",
            title: "Usage by day",
            about: "Peak usage and the purchased quantity, for each day (UTC).",
            table: |scope, asked, _| use_by_day::table(scope, asked),
            charts: Some(charts::use_by_day),
            gaps: use_by_day::gaps,
            check: license_filter::check,
            ..Self::PLAIN
        },
        Self {
            name: "use-by-product",
            title: "Usage by product",
            about: "Which product types use each license now, and the license's peak usage in the last 90 days.",
            table: products::use_by_product,
            ..Self::PLAIN
        },
        Self {
            name: "seat-use",
            title: "Seat-hours and waiting",
            about: "How long each user, group, label, product or virtual account held licenses, and waited for floating seats, in the last 90 days or the period that you choose (UTC).",
            table: |scope, asked, _| seats::table(scope, asked),
            gaps: seats::gaps,
            period: seats::period_text,
            check: seats::check,
            ..Self::PLAIN
        },
        Self {
            name: seat_history::NAME,
            title: "Seat history",
            about: "Who held floating seats, from when to when, and how each hold ended.",
            table: |scope, asked, _| seat_history::table(scope, asked),
            gaps: seat_history::gaps,
            check: seat_history::check,
            is_long: true,
            ..Self::PLAIN
        },
        Self {
            name: "use-by-hour",
            title: "Usage by hour",
            about: "Peak usage of floating seats by hour of the week, in the last 90 days or the period that you choose.",
            table: |scope, asked, _| use_by_hour::table(scope, asked),
            gaps: use_by_hour::gaps,
            weeks: use_by_hour::weeks,
            check: seats::check_license,
            ..Self::PLAIN
        },
        Self {
            name: "unmet-demand",
            title: "Unmet demand",
            about: "Who was denied a license or is waiting for one, since when, and why. Retries count once.",
            table: |scope, asked, _| demand::report(scope, asked),
            ..Self::PLAIN
        },
        Self {
            name: "pool-size",
            title: "Pool size",
            about: pool_size::ABOUT,
            table: |scope, asked, _| pool_size::report(scope, asked),
            gaps: pool_size::ignored_rules,
            check: license_filter::check,
            ..Self::PLAIN
        },
        Self {
            name: "ending-soon",
            title: "Expiring soon",
            about: "Terms that expire in the next 90 days, or in the period that you choose. Days are in UTC.",
            table: |scope, asked, _| licenses::ending_soon(scope, asked),
            ..Self::PLAIN
        },
        Self {
            name: "products",
            title: "Products by state",
            about: "Product instances by compliance and last contact.",
            table: products::by_state,
            ..Self::PLAIN
        },
        Self {
            name: "changes",
            title: "Changes by user",
            about: "Changes made by administrators and API clients.",
            table: |scope, asked, _| activity::table(scope, asked, activity::BY_PEOPLE),
            gaps: |scope, asked| activity::gaps(scope, asked, activity::BY_PEOPLE),
            ..Self::PLAIN
        },
        Self {
            name: "denials",
            title: "Denials",
            about: "Who was denied a license or had to wait, why, and who still lacks it. Retries count once.",
            table: |scope, asked, _| denials::table(scope, asked),
            gaps: |scope, asked| activity::gaps(scope, asked, "refusal"),
            ..Self::PLAIN
        },
    ];

    /// Whether `denials` has its rows. No list offers it, but scripts and scheduled deliveries still get it.
    #[must_use]
    pub fn is_replaced(&self) -> bool {
        self.name == "unmet-demand"
    }

    /// The reports that users can choose from.
    pub fn offered() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().filter(|report| !report.is_replaced())
    }

    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|report| report.name == name)
    }

    /// The report for a name that is stored with a channel. Releases up to 0.7.0 could also store `refusals`.
    #[must_use]
    pub fn scheduled(stored: &str) -> Option<Self> {
        Self::named(if stored == "refusals" { "denials" } else { stored })
    }

    /// The text that goes with [`Self::csv`].
    #[must_use]
    pub fn text(&self, scope: &Scope<'_>) -> String {
        let mut sentences = vec![self.about.to_owned()];
        sentences
            .extend(self.is_long.then(|| format!("The file has at most the newest {} rows.", number(Self::MAX_ROWS))));
        sentences.extend((self.period)(scope, &Asked::all(Format::Csv)));
        sentences.extend((self.gaps)(scope, &Asked::all(Format::Csv)));
        sentences.join(" ")
    }

    /// The report as a file for a notification.
    #[must_use]
    pub fn csv(&self, scope: &Scope<'_>, lists: &Lists) -> String {
        let rows = if self.is_long { Self::MAX_ROWS } else { usize::MAX };
        (self.table)(scope, &Asked::all(Format::Csv).first(rows), lists).csv
    }
}
