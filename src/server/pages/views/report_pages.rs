//! The list of reports, and the page of each.

use super::activity::with_gaps;
use super::charts::Figures;
use crate::App;
use crate::act::{Answer, Entered};
use crate::view::{Viewer, frame, see_other};
use askama::Template;
use askama::filters::HtmlSafe;
use axum::extract::{Path, State as Of};
use axum::response::Response;
use axum::{Extension, Router};
use license::{Action, HOURS, Place};
use net::{AdminError, Kind};
use reports::{Report, Week};
use std::sync::Arc;
use web::cell::link;
use web::cells;
use web::list::{Format, href};
use web::routing::get;
use web::table::{Row, Table, Verb, column, sentences};

const HREF: &str = "/reports";

pub fn routes() -> Router<Arc<App>> {
    Router::new().route(HREF, get(list)).route("/reports/{name}", get(show))
}

async fn list(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    let (state, asked) = (app.state(), viewer.asked());
    let rows = Report::offered().map(|report| {
        let at = |format| href(&format!("{HREF}/{}", report.name), [("va", asked.filter("va")), ("format", format)]);
        Row::new(
            cells![link(report.title, at("")), report.about],
            [Verb::link("CSV", at("excel")), Verb::link("Print", at("print"))],
        )
    });
    let schedule =
        viewer.may(Action::ManageSettings, Place::Server, &state).then(|| Verb::link("Schedule delivery", "/notices"));
    frame(&state, &viewer, HREF, "Reports")
        .verbs(schedule)
        .table(Table::small(&[column("Report"), sentences("Contents")], rows))
        .page()
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(name): Path<String>) -> Answer {
    let Some(report) = Report::named(&name) else { return Ok(super::not_found().await) };
    if report.is_replaced() && viewer.asked().format != Format::Csv {
        let asked = viewer.asked();
        let filters = [("show", "unmet"), ("va", asked.filter("va")), ("q", asked.filter("q"))];
        return Ok(see_other(&href(&format!("{HREF}/denials"), filters)));
    }
    let exports = app.context.service.exports().clone();
    let page = exports.scan(move || {
        let state = app.state();
        let (scope, asked) = (viewer.scope(&state), viewer.asked());
        if let Err(bad) = (report.check)(&scope, &asked) {
            // A page with the filters and without rows, even if a file was requested.
            let asked = asked.as_page().first(1);
            let table = (report.table)(&scope, &asked, app.context.service.lists()).still().without_rows();
            let error = AdminError::new(Kind::Invalid, bad.message).hint(bad.hint);
            return frame(&state, &viewer, HREF, report.title)
                .entered(Entered { error: Some(error), ..Entered::default() })
                .table(viewer.with_places(&state, table))
                .page();
        }
        let period = (report.period)(&scope, &asked).map(|period| format!(" {period}")).unwrap_or_default();
        let lead = with_gaps(&format!("{}{period}", report.about), (report.gaps)(&scope, &asked));
        let table = (report.table)(&scope, &asked, app.context.service.lists()).still();
        let charts = report.charts.filter(|_| asked.format != Format::Csv);
        let figures = charts.and_then(|charts| Figures::of(charts(&scope, &asked)));
        let weeks = if asked.format == Format::Csv { None } else { Weeks::of((report.weeks)(&scope, &asked)) };
        frame(&state, &viewer, HREF, report.title)
            .lead(lead)
            .part(figures)
            .part(weeks)
            .table(viewer.with_places(&state, table))
            .page()
    });
    Ok(page.await?)
}

/// The heat maps of use by hour of the week.
#[derive(Template)]
#[template(path = "weeks.html")]
struct Weeks {
    /// Each with one SVG path for each level of use.
    charts: Vec<(Week, Vec<String>)>,
    total: usize,
}

impl HtmlSafe for Weeks {}

impl Weeks {
    /// More charts would push the table out of sight.
    const SHOWN: usize = 6;
    /// The shades from the lowest use to the busiest hour. Level 0 is no use.
    const LEVELS: usize = 4;

    fn of(weeks: Vec<Week>) -> Option<Self> {
        let total = weeks.len();
        let chart = |week: Week| {
            let busiest = week.averages.iter().copied().max().unwrap_or(0).max(1);
            let mut paths = vec![String::new(); Self::LEVELS + 1];
            for (hour, average) in week.averages.iter().enumerate() {
                let level = (average * Self::LEVELS as u64).div_ceil(busiest) as usize;
                paths[level] += &format!("M{} {}h.9v.9h-.9z", hour % HOURS, hour / HOURS);
            }
            (week, paths)
        };
        (total > 0).then(|| Self { charts: weeks.into_iter().take(Self::SHOWN).map(chart).collect(), total })
    }
}
