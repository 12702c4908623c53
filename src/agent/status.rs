//! The licensing status that a product shows to its user.

use super::record::Record;
use crate::grants::Grant;
use crate::message::{AuthorizationStatus, ComplianceStatus, GRACE, RefusedLicense};
use crate::time::DAY;
use crate::{DenialCause, Now};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// How many days a product may be used before it is registered.
const EVALUATION_DAYS: u64 = 90;

/// The licensing status: sentences for people, and dates for programs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// `unregistered`, `no-licenses-in-use`, `authorized`, `out-of-compliance` or `expired`.
    pub state: &'static str,
    /// The authorization has expired, or the enforcement date has come. Before, a product must restrict nothing.
    pub may_restrict: bool,
    pub licensing_mode: String,
    pub product_name: String,
    /// `Registered (date)` or `Unregistered`, and what this means.
    pub registration: String,
    /// `Authorized (date)`, `Out of Compliance (date)`, `No Licenses In Use`, `Authorization Expired (date)`, or the
    /// status of a license that has ended.
    pub authorization: String,
    pub smart_account: String,
    pub virtual_account: String,
    pub instance_name: String,
    pub instance: Option<String>,
    pub transport: String,
    pub export_controlled_functionality: String,
    pub licenses: Vec<LicenseLine>,
    /// The requested counts that the server did not grant.
    pub refused: Vec<RefusedLicense>,
    pub next_contact: Option<String>,
    pub expires: Option<String>,
    /// Until when the server keeps the registration without contact.
    pub grace_until: Option<String>,
    /// While no server answers: since when, what that means for the product, and which servers the agent has tried.
    pub outage: Option<String>,
    /// The date from which the product may enforce; only when out of compliance.
    pub enforcement_date: Option<String>,
    pub certificate_expires: Option<String>,
    pub last_contact: Option<String>,
    pub last_failure: Option<String>,
    /// A request whose outcome is not yet known.
    pub pending: Option<String>,
    pub root_fingerprint: Option<String>,
    /// The usage records that central has not acknowledged yet.
    pub usage_records: usize,
    pub next_report: Option<String>,
    /// Their tags that the server has not named as meters. They may be misspelt.
    pub without_meter: BTreeSet<String>,
    /// Why the state cannot be read or written. The licenses stay.
    pub storage_failure: Option<String>,
    /// This process does not renew: the directory is read-only, or another process cannot share it.
    pub reads_only: bool,
    /// While the product waits for seats: its place in the queue, from 1. It can grow, because users take turns.
    pub place: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LicenseLine {
    pub tag: String,
    pub name: String,
    /// How many the product may use now. If it is 0, the status says why.
    pub count: u64,
    /// `In Compliance`, `Out of Compliance`, `Lease Ended`, `Expired`, `Not Proven` or `Version Not Allowed`.
    pub status: String,
    /// For a seat: how long it is still valid without a renewal.
    pub lease_seconds_left: Option<u64>,
    pub borrowed_until: Option<String>,
    /// The end of the time that is paid for. It can be in the past.
    pub paid_until: Option<String>,
    /// From then on the count is 0, unless a later answer says otherwise.
    pub valid_until: Option<String>,
    pub attributes: BTreeMap<String, String>,
}

impl LicenseLine {
    pub(super) fn of(grant: &Grant<'_>, lease_left: Option<u64>, limit: Option<u64>, now: u64) -> Self {
        let license = grant.license;
        let until = license.borrowed_until.or(limit.filter(|_| lease_left.is_none()));
        let (count, status) = match grant.count {
            Err(why) => (0, why),
            _ if lease_left == Some(0) => (0, "Lease Ended"),
            _ if until.is_some_and(|until| until <= now) => (0, "Expired"),
            Ok(count) if license.status == ComplianceStatus::InCompliance && !grant.unpaid => (count, "In Compliance"),
            Ok(count) => (count, "Out of Compliance"),
        };
        Self {
            tag: license.tag.to_string(),
            name: license.name.to_string(),
            count,
            status: status.into(),
            lease_seconds_left: lease_left.map(|left| left / 1_000),
            borrowed_until: until.map(date),
            paid_until: grant.paid_until.map(date),
            valid_until: grant.valid_until.map(date),
            attributes: if grant.count.is_ok() { grant.attributes.clone() } else { BTreeMap::new() },
        }
    }
}

impl Status {
    /// How many of a license the product may use.
    #[must_use]
    pub fn count(&self, tag: &str) -> u64 {
        self.license(tag).map_or(0, |license| license.count)
    }

    /// A value that the vendor has signed for a license.
    #[must_use]
    pub fn attribute(&self, tag: &str, name: &str) -> Option<&str> {
        Some(self.license(tag)?.attributes.get(name)?)
    }

    /// The cause with which the server has denied a license.
    #[must_use]
    pub fn denial_cause(&self, tag: &str) -> Option<DenialCause> {
        self.refused.iter().find(|denial| denial.tag == tag)?.denial_cause()
    }

    fn license(&self, tag: &str) -> Option<&LicenseLine> {
        self.licenses.iter().find(|license| license.tag == tag && license.count > 0)
    }

    pub(super) fn of(record: &Record, clocks: Now) -> Self {
        let now = record.time.at(clocks);
        let registration = record.registration.as_ref();
        let authorization = record.authorization.as_ref().filter(|_| registration.is_some());
        let product = record.product.as_ref();
        let udi = product.map(|p| format!("UDI_PID:{};UDI_SN:{}", p.pid, p.sn)).unwrap_or_default();
        let host = record.host_name();
        let reported = record.usage.answer.as_ref();
        let no_meter =
            |tag: &String| reported.is_some_and(|answer| answer.meters.iter().all(|meter| meter.tag != *tag));
        let grants: Vec<_> = record.grants(clocks).filter(|_| registration.is_some()).collect();
        let (state, authorization_line) = authorization_line(record, &grants, clocks);
        let (limit, enforce_from) = authorization.map_or((None, None), |a| (a.limit, a.enforce_from));
        Self {
            state: if registration.is_some() { state } else { "unregistered" },
            may_restrict: state == "expired"
                || enforce_from.is_some_and(|from| from <= now)
                || grants.iter().any(|grant| grant.overdue),
            licensing_mode: "Smart Licensing".into(),
            product_name: product.map(|p| p.product_type.clone()).unwrap_or_default(),
            registration: registration_line(record, now),
            authorization: authorization_line,
            smart_account: registration
                .map(|r| r.account.clone())
                .or(reported.map(|r| r.account.clone()))
                .unwrap_or_default(),
            virtual_account: registration
                .map(|r| r.virtual_account.clone())
                .or(reported.map(|r| r.virtual_account.clone()))
                .unwrap_or_default(),
            instance_name: host.unwrap_or(udi),
            instance: registration.map(|r| r.instance.clone()),
            transport: transport_line(record),
            export_controlled_functionality: match registration {
                Some(r) if r.export_controlled => "Allowed".into(),
                _ => "Not allowed".into(),
            },
            licenses: grants
                .iter()
                .map(|grant| LicenseLine::of(grant, record.lease_left(grant.license, clocks), limit, now))
                .collect(),
            refused: authorization.iter().flat_map(|a| &a.refused).map(RefusedLicense::with_known_cause).collect(),
            next_contact: authorization.map(|a| date(a.next_contact)),
            expires: authorization.map(|a| date(a.expires)),
            grace_until: authorization.map(|a| date(a.expires.saturating_add(GRACE))),
            outage: None,
            enforcement_date: grants.iter().filter_map(|grant| grant.enforce_from).chain(enforce_from).min().map(date),
            certificate_expires: registration.map(|r| date(r.certificate.not_after)),
            last_contact: record.last_contact.map(date),
            last_failure: record.last_failure.as_ref().map(|(at, why)| format!("{}: {why}", date(*at))),
            pending: record.pending.as_ref().map(|p| format!("{} number {}", p.wanted.name(), p.number)),
            root_fingerprint: record.trust.root_fingerprint(),
            storage_failure: None,
            reads_only: false,
            place: record.claims.own.waits_until.and(record.queue).and_then(|queue| queue.place),
            usage_records: record.usage.records.len(),
            next_report: reported.map(|answer| date(answer.next_report)),
            without_meter: record
                .usage
                .records
                .iter()
                .filter(|kept| kept.to <= record.usage.answered)
                .map(|kept| kept.tag.clone())
                .filter(no_meter)
                .collect(),
        }
    }
}

impl crate::Core {
    /// A product that has its licenses hears of an outage when a round has failed, and one that lacks some at once.
    pub(super) fn outage_line(&self, status: &Status, clocks: Now) -> Option<String> {
        let record = &self.record;
        let mut missing = record.wanted();
        missing.retain(|wanted| status.count(&wanted.tag) < wanted.count);
        let is_waiting = !missing.is_empty() || record.registration.is_none();
        let since = record.silent_since.or(self.silent_since(clocks).filter(|_| is_waiting))?;
        let mut line = format!("No server has answered since {}", date(since));
        if !missing.is_empty() {
            let tags: Vec<&str> = missing.iter().map(|license| license.tag.as_str()).collect();
            line.push_str(&format!(": the product is without {}", tags.join(", ")));
        } else if let Some(validity) = validity(record, clocks) {
            line.push_str(&format!(": {validity}"));
        }
        if self.silence.is_some() {
            line.push_str(&format!(" ({})", self.failures()));
        }
        Some(line)
    }
}

fn registration_line(record: &Record, now: u64) -> String {
    if let Some(registration) = &record.registration {
        return if now >= registration.certificate.not_after {
            format!("Registration Expired ({}): register again", date(registration.certificate.not_after))
        } else {
            format!("Registered ({})", date(registration.registered))
        };
    }
    if record.usage.answer.is_some() {
        return "Not needed: the product reports its usage".into();
    }
    let end = record.started + EVALUATION_DAYS * DAY;
    match end.checked_sub(now) {
        Some(left) if left > 0 => format!("Unregistered: evaluation, {} days left", left.div_ceil(DAY)),
        _ => format!("Unregistered: the evaluation expired on {}", date(end)),
    }
}

fn authorization_line(record: &Record, grants: &[Grant<'_>], clocks: Now) -> (&'static str, String) {
    let Some(authorization) = record.authorization.as_ref().filter(|last| !last.licenses.is_empty()) else {
        return ("no-licenses-in-use", "No Licenses In Use".into());
    };
    if let Some(Err(why)) = grants.first().map(|grant| grant.count)
        && grants.iter().all(|grant| grant.count.is_err())
    {
        return ("expired", why.into());
    }
    let now = record.time.at(clocks);
    if now >= authorization.expires && record.licenses().iter().any(|license| license.borrowed_until <= Some(now)) {
        return ("expired", format!("Authorization Expired ({})", date(authorization.expires)));
    }
    let unpaid = grants.iter().any(|grant| grant.unpaid);
    let (state, words) = match unpaid || authorization.status == AuthorizationStatus::OutOfCompliance {
        true => ("out-of-compliance", "Out of Compliance"),
        false => ("authorized", "Authorized"),
    };
    let ended = record.licenses().iter().any(|license| record.lease_left(license, clocks) == Some(0));
    (state, if ended { "Lease Ended".into() } else { format!("{words} ({})", date(authorization.authorized)) })
}

/// How long the product can go on without a server.
fn validity(record: &Record, clocks: Now) -> Option<String> {
    let authorization = record.authorization.as_ref().filter(|_| record.registration.is_some())?;
    let now = record.time.at(clocks);
    let grace = authorization.expires.saturating_add(GRACE);
    let lease_end = |license| Some(now.saturating_add(record.lease_left(license, clocks)?));
    if let Some(end) = authorization.licenses.iter().filter_map(lease_end).min() {
        return Some(format!("the seats last until {}", date(end)));
    }
    if let Some(end) = authorization.licenses.iter().filter_map(|license| license.borrowed_until).min() {
        return Some(format!("the licenses are borrowed until {}", date(end)));
    }
    if now >= grace {
        return Some(format!("the registration expired on {}", date(grace)));
    }
    if now >= authorization.expires {
        return Some(format!("the authorization has expired; the server keeps the registration until {}", date(grace)));
    }
    let has_licenses = !authorization.licenses.is_empty();
    has_licenses.then(|| format!("the authorization is valid until {}", date(authorization.expires)))
}

fn transport_line(record: &Record) -> String {
    let urls = &record.urls;
    let mut line = if urls.is_empty() { "not set".to_owned() } else { urls.join(", ") };
    let learned = record.learned.urls.iter().filter(|url| !urls.contains(url));
    let learned: Vec<&str> = learned.filter_map(|url| url.split('/').nth(2)).collect();
    if !learned.is_empty() {
        line.push_str(&format!(" (learned: {})", learned.join(", ")));
    }
    if let Some(proxy) = &record.proxy {
        // Do not show a password that is in the proxy's URL.
        line.push_str(&format!(
            " through the proxy {}",
            proxy.trim_end_matches('/').rsplit(['@', '/']).next().unwrap_or_default()
        ));
    }
    if record.private {
        line.push_str(", private");
    }
    line
}

/// RFC 3339, seconds, UTC.
#[doc(hidden)]
#[must_use]
pub fn date(ms: u64) -> String {
    /// The end of the year 9999. Programs cannot read a later date.
    const LAST_SECOND: u64 = 253_402_300_799;
    let at = time::OffsetDateTime::UNIX_EPOCH + std::time::Duration::from_secs((ms / 1_000).min(LAST_SECOND));
    format!("{}T{:02}:{:02}:{:02}Z", at.date(), at.hour(), at.minute(), at.second())
}
