//! Unmet demand, and the reports of the web UI for programs.

use super::long_lists::{Take, each};
use super::seats::chosen;
use crate::service::{Call, Service};
use crate::view::{View, account_name, vendor_name};
use futures::TryStreamExt;
use listing::{Lists, Sums};
use net::{AdminError, Kind};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};
use proto::admin::*;
use reports::{Report, Scope, demand};
use std::sync::{Arc, OnceLock};
use tonic::Request;
use web::export::{Measured, Outlet};
use web::list::{Asked, Format, Line, href};
use web::view::number;

/// The number of the field `csv` in [`ReportTable`].
const CSV_FIELD: u32 = 5;

impl proto::calls::Analytics for Service {
    async fn unmet_demand(&self, request: Request<ListSeatsRequest>) -> Result<ListDemandsReply, AdminError> {
        let (call, request) = Call::split(request)?;
        let limit = request.limit;
        let find = move |view: View<'_>, take: Take<'_, Demand>| demands(view, request.clone(), take);
        self.long_list(&call, self.state(), limit, find, |demands, total| ListDemandsReply { demands, total }).await
    }

    async fn show_report(&self, request: Request<ShowReportRequest>) -> Result<ReportTable, AdminError> {
        let is_csv = request.get_ref().csv;
        let long = request.extensions().get::<crate::long_reply::LongReply>().cloned();
        let export = self.export_report(request, write_protobuf).await?;
        let mut start = export.result.encode_to_vec();
        if is_csv {
            encode_key(CSV_FIELD, WireType::LengthDelimited, &mut start);
            encode_varint(export.size.bytes, &mut start);
        }
        let Some(long) = long else {
            // The caller is in this process, and wants the whole message.
            let rest: Vec<_> = export.pieces.try_collect().await?;
            start.extend(rest.into_iter().flatten());
            return ReportTable::decode(&*start).map_err(|error| AdminError::new(Kind::Internal, error.to_string()));
        };
        long.send(&start, export, Vec::new())?;
        Ok(ReportTable::default())
    }
}

fn write_protobuf(outlet: &Outlet, line: Line<'_>) -> bool {
    match line {
        Line::Csv(text) => outlet.write(text.as_bytes()),
        Line::Cells(cells) => {
            let rows = vec![ReportRow { values: cells.iter().map(|cell| cell.text.clone()).collect() }];
            outlet.write(&ReportTable { rows, ..ReportTable::default() }.encode_to_vec())
        }
    }
}

impl Service {
    /// A report without its rows, and these as `write` encodes them.
    ///
    /// # Errors
    /// When the request is wrong, or other exports take too long.
    pub async fn export_report(
        &self,
        request: Request<ShowReportRequest>,
        write: fn(&Outlet, Line<'_>) -> bool,
    ) -> Result<Measured<ReportTable>, AdminError> {
        let (call, request) = Call::split(request)?;
        let (caller, state, lists) = (call.caller, self.state(), self.lists().clone());
        // The sums are of the newest state, but each run must write the same rows.
        let sums = Arc::default();
        let export = self.exports().measured(move |outlet| {
            let outlet = outlet.clone();
            report(View { state: &state, caller: &caller }, &request, &lists, &sums, move |line| write(&outlet, line))
        });
        export.await
    }
}

fn demands(view: View<'_>, mut request: ListSeatsRequest, take: Take<'_, Demand>) -> Result<u64, AdminError> {
    let state = view.state;
    let (place, only) = chosen(view, &mut request)?;
    let all = demand::Demands::of(state, view.virtual_accounts(Some(&place))?.into_iter().map(|(_, va)| va));
    let message = |one: demand::Demand<'_>| Demand {
        detail: one.detail(state),
        tag: one.tag.to_owned(),
        license: one.license.map(|license| license.name.clone()).unwrap_or_default(),
        account: account_name(state, Some(one.va.account)),
        vendor: vendor_name(state, one.va.account),
        virtual_account: one.va.name.clone(),
        instance: one.name.clone(),
        instance_id: one.instance.0,
        user: one.user.to_owned(),
        count: one.count,
        since: proto::time(one.since),
        reason: one.reason.as_str().to_owned(),
        rule: one.rule().unwrap_or_default(),
    };
    let is_wanted = |n: &usize| only.is_none() || only == all.get(*n).and_then(|one| Some(one.license?.id));
    let row = |n: usize| all.get(n).map(message).unwrap_or_default();
    each((0..all.count()).filter(is_wanted), row, &request, take)
}

/// How many rows the response has at most.
fn max_rows(report: &Report, request: &ShowReportRequest) -> Result<usize, AdminError> {
    let is_export = request.csv && request.after.is_none();
    match request.max_rows.map(usize::try_from) {
        Some(Ok(rows @ 1..=Report::MAX_ROWS)) => Ok(rows),
        Some(_) => {
            let message = format!("the number of rows must be 1 to {}", number(Report::MAX_ROWS));
            Err(AdminError::new(Kind::Invalid, message))
        }
        None if report.is_long && !is_export => Ok(Report::MAX_ROWS),
        None => Ok(usize::MAX),
    }
}

/// A report without its rows, which go to `sink`.
fn report(
    view: View<'_>,
    request: &ShowReportRequest,
    lists: &Lists,
    sums: &Arc<OnceLock<Sums>>,
    sink: impl Fn(Line<'_>) -> bool + Send + Sync + 'static,
) -> Result<ReportTable, AdminError> {
    let ShowReportRequest { account, virtual_account, report: name, search, from, until, csv, .. } = request;
    let invalid = |message: String| AdminError::new(Kind::Invalid, message);
    let place = match virtual_account.as_str() {
        "" => view.account_or_server(account)?.map(|account| account.id.0),
        name => Some(view.virtual_account_of(view.account(account)?, name)?.id.0),
    };
    let report = Report::named(name).ok_or_else(|| {
        let names = Vec::from_iter(Report::offered().map(|report| report.name)).join(", ");
        AdminError::new(Kind::NotFound, format!("there is no report `{name}`")).hint(format!("choose one of {names}"))
    })?;
    if let Some(day) = [from, until].into_iter().find(|day| !day.is_empty() && machine::parse_date(day).is_none()) {
        return Err(invalid(format!("`{day}` is not a day")).hint("write it like 2030-01-31"));
    }
    if !until.is_empty() && machine::parse_date(from) > machine::parse_date(until) {
        return Err(invalid("the period ends before it begins".into()).hint("swap the two days"));
    }
    let [seats, after] = [request.seats, request.after].map(|number| number.map(|n| n.to_string()).unwrap_or_default());
    let filters = [
        ("from", from.as_str()),
        ("until", until),
        ("seats", &seats),
        ("license", &request.license),
        ("by", &request.by),
        ("at", &request.at),
        ("after", &after),
        ("show", if request.unmet { "unmet" } else { "" }),
    ];
    let uri = href("/", filters.into_iter().chain([("q", search.as_str())])).parse();
    let uri =
        uri.map_err(|_| invalid("the search text and the filters are too long; they can have 64 KiB together".into()))?;
    let max_rows = max_rows(&report, request)?;
    let asked = Asked::all_at(if *csv { Format::Csv } else { Format::Page }, &uri).first(max_rows).into_sink(sink);
    let scope = Scope::new(view.state, view.caller.rights.clone(), place).with_sums(sums.clone());
    (report.check)(&scope, &asked).map_err(|bad| invalid(bad.message).hint(bad.hint))?;
    let table = (report.table)(&scope, &asked, lists);
    if let Some((filter, _)) = filters.iter().find(|(filter, value)| !value.is_empty() && !table.has_filter(filter)) {
        let filter = if *filter == "show" { "unmet" } else { *filter };
        let hint = if filter == "license" { "look for the license with --search instead" } else { "leave it out" };
        return Err(invalid(format!("the report `{name}` has no filter `{filter}`")).hint(hint));
    }
    let mut gaps = (report.gaps)(&scope, &asked);
    // A caller that has set a cursor or a limit expects further rows.
    if table.total() > max_rows && request.after.is_none() && request.max_rows.is_none() {
        let (shown, total) = (number(max_rows), number(table.total()));
        gaps.push(format!("These are the newest {shown} of {total} rows. Use a filter, CSV or a cursor for the rest."));
    }
    Ok(ReportTable {
        title: report.title.to_owned(),
        gaps,
        period: (report.period)(&scope, &asked),
        columns: table.titles().map(|(title, numeric)| ReportColumn { title: title.to_owned(), numeric }).collect(),
        ..ReportTable::default()
    })
}
