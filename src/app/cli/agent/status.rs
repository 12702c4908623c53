//! What `licraft agent` says about the licenses of a product.

use super::super::error::CliError;
use super::super::output::{Format, Row, cell, print_json, print_list, print_one, put};
use crate::cli::console::errln;
use client::{LicenseLine, Status};
use serde_json::json;

pub(super) fn print_status(status: &Status, format: Format) {
    if format == Format::Json {
        return print_json(status);
    }
    let optional = |value: &Option<String>| value.as_deref().map_or(json!(null), |v| json!(v));
    let mut row = Row::new()
        .with("licensingMode", cell(status.licensing_mode.as_str()))
        .with("productName", cell(status.product_name.as_str()))
        .with("registration", cell(status.registration.as_str()))
        .with("authorization", cell(status.authorization.as_str()))
        .with("localAccount", cell(status.smart_account.as_str()))
        .with("virtualAccount", cell(status.virtual_account.as_str()))
        .with("instanceName", cell(status.instance_name.as_str()))
        .with("transport", cell(status.transport.as_str()))
        .with("exportControlledFunctionality", cell(status.export_controlled_functionality.as_str()))
        .with("nextContact", optional(&status.next_contact))
        .with("expires", optional(&status.expires));
    for (name, value) in [
        ("enforcementDate", &status.enforcement_date),
        ("nextReport", &status.next_report),
        ("withoutMeter", &status.without_meter.iter().cloned().reduce(|all, tag| all + ", " + &tag)),
        ("outage", &status.outage),
        ("pending", &status.pending),
        ("lastFailure", &status.last_failure),
        ("storageFailure", &status.storage_failure),
    ] {
        if value.is_some() {
            row = row.with(name, optional(value));
        }
    }
    if status.usage_records > 0 || status.next_report.is_some() {
        row = row.with("unacknowledgedRecords", cell(status.usage_records));
    }
    if !status.refused.is_empty() {
        let refused: Vec<String> =
            status.refused.iter().map(|one| format!("{}={} ({})", one.tag, one.count, one.code)).collect();
        row = row.with("refused", cell(refused.join(", ")));
    }
    print_one(format, &row);
    let has_details = status.licenses.iter().any(|l| !details(l).is_empty());
    let line = |l: &LicenseLine| {
        let row = Row::new()
            .with("license", cell(l.name.as_str()))
            .with("tag", cell(l.tag.as_str()))
            .with("count", cell(l.count))
            .with("status", cell(l.status.as_str()));
        if has_details { row.with("details", cell(details(l))) } else { row }
    };
    let lines: Vec<Row> = status.licenses.iter().map(line).collect();
    if format == Format::Table {
        put("\n");
    }
    print_list(format, "licenses in use", &lines);
}

fn details(line: &LicenseLine) -> String {
    let lease = line.lease_seconds_left.map(|left| format!("seat, {left} s left"));
    let dates = [("borrowed", &line.borrowed_until), ("paid", &line.paid_until), ("valid", &line.valid_until)];
    let dates = dates.into_iter().filter_map(|(what, until)| Some(format!("{what} until {}", until.as_ref()?)));
    let attributes = line.attributes.iter().map(|(name, value)| format!("{name}={value}"));
    lease.into_iter().chain(dates).chain(attributes).collect::<Vec<_>>().join("; ")
}

/// Says which licenses a renewal has lost, or still does not get.
pub(super) fn warn_of_denials(before: &Status, after: &Status) {
    for denied in after.refused.iter().filter(|denied| denied.code != "queued") {
        let tag = &denied.tag;
        let is_news = before.count(tag) > after.count(tag) || before.refused.iter().all(|known| known.tag != *tag);
        let what = if is_news { "was lost" } else { "is still denied" };
        errln!(
            "WARNING: the license {tag} {what}: this product has {} of {}. {}",
            after.count(tag),
            denied.count,
            denied.detail
        );
    }
}

/// Fails if the server has refused a license, or if one that it has granted does not count.
pub(super) fn all_granted(status: &Status) -> Result<(), CliError> {
    let refused = status.refused.iter().map(|one| (one.code.as_str(), format!("{} ({})", one.detail, one.code)));
    let void = status.licenses.iter().filter(|line| line.count == 0);
    let void = void.map(|line| (line.status.as_str(), format!("{} has the status {}.", line.tag, line.status)));
    let (causes, why): (Vec<_>, Vec<_>) = refused.chain(void).unzip();
    let hint = match causes.first().copied() {
        None => return Ok(()),
        Some("user-missing") => "add --user NAME, or stop hiding the user with LICRAFT_PRIVATE or --no-login-name",
        Some("not-enough-licenses" | "seats-recovering" | "user-capped") => {
            "`licraft agent run` retries until they are granted"
        }
        Some("version-not-allowed" | "Version Not Allowed") => "check --software-version and --release-date",
        Some("Not Proven") => "update the server and synchronize it with central; also check the clock of this machine",
        Some(_) => "",
    };
    Err(CliError::failed("not all licenses were granted").because(why.join(" ")).hint(hint))
}
