//! The lists for scripts and monitoring plug-ins of the incumbent, in the format that they know.

use super::read::{self, Loose};
use crate::extract::{Client, Path};
use crate::{Answer, Api};
use axum::body::Bytes;
use axum::response::{IntoResponse, Response};
use futures::stream;
use http::header::CONTENT_TYPE;
use license::{Instance, InstanceId, State};
use listing::{InstanceSearch, Order, Window, Within};
use machine::seconds;
use net::Problem;
use prost_types::Timestamp;
use proto::admin::{self, Billing, ListAlertsRequest, ListLicensesRequest, Severity, Term};
use proto::calls::{Alerts, Licenses};
use proto::millis;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::convert::Infallible;
use std::sync::Arc;

/// How many rows of a streamed answer are written at once.
const BATCH: usize = 500;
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
    client: Client,
    Path(account): Path<String>,
    Loose(wanted): Loose<Wanted>,
) -> Answer<Value> {
    let state = app.state();
    let account = client.view(&state).account(&account)?;
    let vas = read::virtual_accounts(&client, &state, account, &wanted.virtual_accounts)?;
    let (account, sort) = (format!("id:{}", account.id), "virtualAccount".to_owned());
    let asked = app.request(&client, ListLicensesRequest { account, sort, ..Default::default() });
    let mut all = Licenses::list(&app.context.service, asked).await?.licenses;
    all.retain(|license| vas.iter().any(|va| va.id.0 == license.virtual_account_id));
    wanted.answer::<_, License>("licenses", all)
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
    client: Client,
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
        let is_denied = instance.usage.is_empty() && state.unmet_demands_of(instance).next().is_some();
        let fine = !is_denied && state.authorization(instance.id).is_none_or(|a| a.in_compliance());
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
    client: Client,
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
    let (state, found) = app
        .apart(move || {
            lists.instances(&InstanceSearch {
                contact: 0..u64::MAX,
                within: Within::VirtualAccounts(&vas),
                search: "",
                product_type: None,
                in_compliance: None,
                order: Order::default(),
                after: None,
                window,
            })
        })
        .await?;
    let total = found.total;
    let rows = Rows { state, ids: found.rows.into_iter(), first: true };
    let head = stream::iter([Ok::<_, Infallible>(Bytes::from_static(
        br#"{"status":"COMPLETE","statusMessage":"","devices":["#,
    ))]);
    let tail = stream::iter([Ok(Bytes::from(format!(r#"],"totalRecords":{total}}}"#)))]);
    let rows = stream::unfold(rows, |mut rows| async move { Some((Ok(rows.next_batch()?), rows)) });
    let body = axum::body::Body::from_stream(futures::StreamExt::chain(futures::StreamExt::chain(head, rows), tail));
    Ok(([(CONTENT_TYPE, "application/json")], body).into_response())
}

/// The remaining rows of devices, from one state.
struct Rows {
    state: Arc<State>,
    ids: std::vec::IntoIter<InstanceId>,
    first: bool,
}

impl Rows {
    fn next_batch(&mut self) -> Option<Bytes> {
        let mut out = Vec::new();
        for instance in self.ids.by_ref().take(BATCH).filter_map(|id| self.state.instance(id)) {
            if !std::mem::take(&mut self.first) {
                out.push(b',');
            }
            // A struct with texts and numbers can always be serialised.
            serde_json::to_writer(&mut out, &Device::of(&self.state, instance)).ok()?;
        }
        (!out.is_empty()).then(|| Bytes::from(out))
    }
}
