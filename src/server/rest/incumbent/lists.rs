//! The lists for scripts and monitoring plug-ins of the incumbent, in the format that they know.

use super::read::{self, Loose};
use crate::extract::{Path, Reading};
use crate::{Answer, Api};
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use calls::View;
use http::header::CONTENT_TYPE;
use license::{Instance, Pool, State};
use listing::{InstanceSearch, Order, Window, Within};
use machine::seconds;
use net::{AdminError, Kind, Problem};
use prost_types::Timestamp;
use proto::admin::{self, Billing, ListAlertsRequest, ListLicensesRequest, Severity, Term};
use proto::calls::Alerts;
use proto::millis;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use web::export::{Outlet, Pieces};

/// The default number of rows.
const ROWS: i64 = 100;

/// The requested rows.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Wanted {
    /// The highest number of rows. -1: all.
    #[serde(deserialize_with = "read::number")]
    limit: Option<i64>,
    #[serde(deserialize_with = "read::number")]
    offset: Option<i64>,
    /// The names of virtual accounts. Empty: all.
    #[serde(deserialize_with = "read::texts")]
    #[serde(alias = "virtual_accounts")]
    virtual_accounts: Vec<String>,
}

impl Wanted {
    fn window(&self) -> Result<Window, Problem> {
        let wrong = |_| Problem::invalid("limit is -1 for all, or a number of rows");
        let limit = match self.limit.unwrap_or(ROWS) {
            -1 => usize::MAX,
            rows => usize::try_from(rows).map_err(wrong)?,
        };
        Ok(Window { offset: usize::try_from(self.offset.unwrap_or_default()).unwrap_or_default(), limit })
    }

    /// The requested rows of `all` under this name, in the format for these scripts.
    fn answer<T, R: From<T> + Serialize>(&self, name: &str, all: Vec<T>) -> Answer<Value> {
        let (total, Window { offset, limit }) = (all.len(), self.window()?);
        let rows: Vec<R> = all.into_iter().skip(offset).take(limit).map(R::from).collect();
        Ok(axum::Json(json!({ "status": "COMPLETE", "statusMessage": "", name: rows, "totalRecords": total })))
    }
}

/// Writes the rows of a JSON array.
struct Rows<'a> {
    outlet: &'a Outlet,
    count: usize,
    failure: Option<serde_json::Error>,
}

impl<'a> Rows<'a> {
    fn after(start: &str, outlet: &'a Outlet) -> Self {
        outlet.write(start.as_bytes());
        Self { outlet, count: 0, failure: None }
    }

    /// Returns whether more rows are wanted.
    fn write(&mut self, row: &impl Serialize) -> bool {
        let mut json = if self.count > 0 { vec![b','] } else { Vec::new() };
        self.count += 1;
        self.failure = serde_json::to_writer(&mut json, row).err();
        self.failure.is_none() && self.outlet.write(&json)
    }

    fn finish(self, end: &str) -> Result<(), AdminError> {
        if let Some(error) = self.failure {
            return Err(AdminError::new(Kind::Internal, "the answer cannot be written").because(error.to_string()));
        }
        self.outlet.write(end.as_bytes());
        Ok(())
    }
}

fn json_response(pieces: Pieces) -> Response {
    ([(CONTENT_TYPE, "application/json")], Body::from_stream(pieces)).into_response()
}

pub fn time(at: &Option<Timestamp>) -> Option<String> {
    at.as_ref().and_then(millis).map(seconds)
}

/// One license in one virtual account.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct License {
    license: String,
    /// The entitlement tag.
    tag: String,
    virtual_account: String,
    quantity: u64,
    in_use: u64,
    /// Quantity plus substitution minus usage. Below zero is out of compliance.
    available: i64,
    /// `In Compliance` or `Out Of Compliance`.
    status: &'static str,
    /// `PREPAID` or `USAGE`.
    billing_type: &'static str,
    /// Lent (negative) or borrowed (positive).
    substitution: i64,
    export_controlled: bool,
    labels: Vec<String>,
    license_details: Vec<LicenseDetail>,
}

/// A purchased quantity.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LicenseDetail {
    /// `PERPETUAL` or `TERM`.
    license_type: &'static str,
    quantity: u64,
    start_date: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    end_date: Option<String>,
}

impl From<admin::License> for License {
    fn from(license: admin::License) -> Self {
        let detail = |term: &Term| LicenseDetail {
            license_type: if term.end.is_some() { "TERM" } else { "PERPETUAL" },
            quantity: term.quantity,
            start_date: time(&term.start).unwrap_or_default(),
            end_date: time(&term.end),
        };
        Self {
            status: if license.status() == admin::LicenseStatus::OutOfCompliance {
                "Out Of Compliance"
            } else {
                "In Compliance"
            },
            billing_type: if license.billing() == Billing::Usage { "USAGE" } else { "PREPAID" },
            license_details: license.terms.iter().map(detail).collect(),
            license: license.license,
            tag: license.tag,
            virtual_account: license.virtual_account,
            quantity: license.purchased,
            in_use: license.in_use,
            available: license.balance,
            substitution: license.substitution,
            export_controlled: license.export_controlled,
            labels: license.labels,
        }
    }
}

/// The licenses of an account, in the virtual accounts that the client sees.
pub async fn licenses(
    app: Api,
    Reading(client): Reading,
    Path(account): Path<String>,
    Loose(wanted): Loose<Wanted>,
) -> Result<Response, Problem> {
    let state = app.state();
    let account = client.view(&state).account(&account)?;
    let vas = read::virtual_accounts(&client, &state, account, &wanted.virtual_accounts)?;
    let vas = BTreeSet::from_iter(vas.into_iter().map(|va| va.id));
    let (account, sort) = (format!("id:{}", account.id), "virtualAccount".to_owned());
    let (caller, Window { offset, limit }) = (client.caller().clone(), wanted.window()?);
    let asked = ListLicensesRequest { account, sort, offset: offset as u64, ..Default::default() };
    let export = app.context.service.exports().streamed(move |outlet| {
        let mut rows = Rows::after(r#"{"licenses":["#, outlet);
        let is_wanted = |pool: &Pool, _: &State| vas.contains(&pool.va);
        // As a `Value`, a row has its fields in the released order.
        let mut take = |license| rows.count < limit && rows.write(&json!(License::from(license)));
        let total = calls::each_license(View { state: &state, caller: &caller }, asked.clone(), is_wanted, &mut take)?;
        rows.finish(&format!(r#"],"status":"COMPLETE","statusMessage":"","totalRecords":{total}}}"#))
    });
    Ok(json_response(export.await?))
}

/// An alert.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Alert {
    /// The title on pages, for example `Insufficient Licenses`.
    message_type: String,
    message: String,
    /// `Major`, `Minor` or `Informational`.
    severity: &'static str,
    source: String,
    action_due: Option<String>,
    raised: String,
    /// How to solve it.
    action: String,
    acknowledged: bool,
    /// When it was acknowledged, and by whom.
    acknowledged_at: Option<String>,
    acknowledged_by: Option<String>,
    /// The stable name of the kind.
    kind: String,
}

impl From<admin::Alert> for Alert {
    fn from(alert: admin::Alert) -> Self {
        Self {
            severity: match alert.severity() {
                Severity::Major => "Major",
                Severity::Minor => "Minor",
                Severity::Informational | Severity::Unspecified => "Informational",
            },
            message_type: alert.message_type,
            message: alert.message,
            source: alert.source,
            action_due: time(&alert.action_due),
            raised: time(&alert.raised).unwrap_or_default(),
            action: alert.action,
            acknowledged: alert.acknowledged,
            acknowledged_at: time(&alert.acknowledged_at),
            acknowledged_by: alert.acknowledged_by,
            kind: alert.kind,
        }
    }
}

/// The alerts of an account that the client sees.
pub async fn alerts(
    app: Api,
    Reading(client): Reading,
    Path(account): Path<String>,
    Loose(wanted): Loose<Wanted>,
) -> Answer<Value> {
    let state = app.state();
    let account = client.view(&state).account(&account)?;
    // With virtual accounts, only alerts about their licenses, with the source `account/virtual account/license`.
    let vas = read::virtual_accounts(&client, &state, account, &wanted.virtual_accounts)?;
    let places: Vec<String> = vas.iter().map(|va| format!("{}/{}/", account.name, va.name)).collect();
    let (account, sort) = (format!("id:{}", account.id), "messageType".to_owned());
    let asked = app.request(&client, ListAlertsRequest { account, sort, ..Default::default() });
    let mut all = Alerts::list(&app.context.service, asked).await?.alerts;
    let here = |source: &str| places.iter().any(|place| source.starts_with(place));
    all.retain(|alert| wanted.virtual_accounts.is_empty() || here(&alert.source));
    wanted.answer::<_, Alert>("alerts", all)
}

/// A product instance.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Device {
    host_name: Option<String>,
    sudi: Sudi,
    product_name: String,
    product_type: String,
    software_version: String,
    virtual_account: String,
    /// `In Compliance` or `Out Of Compliance`.
    status: &'static str,
    registration_date: String,
    last_contact_date: String,
    license_usage: Vec<LicenseUsage>,
}

/// The identity of the device.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Sudi {
    udi_pid: String,
    udi_serial_number: String,
}

#[derive(Serialize)]
pub struct LicenseUsage {
    license: String,
    quantity: u64,
}

impl Device {
    fn of(state: &State, instance: &Instance) -> Self {
        let va = state.virtual_account(instance.va).map(|va| va.name.clone());
        let usage = instance.usage.iter().filter_map(|(id, quantity)| {
            Some(LicenseUsage { license: state.license(*id)?.name.clone(), quantity: *quantity })
        });
        let fine = state.authorization(instance.id).is_none_or(|a| a.in_compliance());
        Self {
            host_name: instance.host_name.as_deref().map(str::to_owned),
            sudi: Sudi { udi_pid: instance.udi.pid.to_string(), udi_serial_number: instance.udi.sn.to_string() },
            product_name: instance.name(),
            product_type: instance.product_type.to_string(),
            software_version: instance.software_version.to_string(),
            virtual_account: va.unwrap_or_default(),
            status: if fine { "In Compliance" } else { "Out Of Compliance" },
            registration_date: seconds(instance.registered),
            last_contact_date: seconds(instance.last_contact),
            license_usage: usage.collect(),
        }
    }
}

/// The product instances of an account, in the virtual accounts that the client sees. They are streamed, so that a
/// script can request all of them at once.
pub async fn devices(
    app: Api,
    Reading(client): Reading,
    Path(account): Path<String>,
    Loose(wanted): Loose<Wanted>,
) -> Result<Response, Problem> {
    let state = app.state();
    let account = client.view(&state).account(&account)?;
    let vas: Vec<_> = read::virtual_accounts(&client, &state, account, &wanted.virtual_accounts)?
        .into_iter()
        .map(|va| va.id)
        .collect();
    let window = wanted.window()?;
    let lists = app.context.service.lists().clone();
    let export = app.context.service.exports().streamed(move |outlet| {
        let (state, found) = lists.instances(&InstanceSearch {
            contact: 0..u64::MAX,
            within: Within::VirtualAccounts(&vas),
            search: "",
            product_type: None,
            in_compliance: None,
            order: Order::default(),
            after: None,
            window,
        });
        let mut rows = Rows::after(r#"{"status":"COMPLETE","statusMessage":"","devices":["#, outlet);
        found.rows.iter().filter_map(|id| state.instance(*id)).all(|one| rows.write(&Device::of(&state, one)));
        rows.finish(&format!(r#"],"totalRecords":{}}}"#, found.total))
    });
    Ok(json_response(export.await?))
}
