//! The replicated settings, and the time of the cluster.

use crate::App;
use crate::act::Entered;
use crate::act::{Answer, Confirm, Done, Posted, finish};
use crate::view::{Time, Viewer, frame};
use axum::extract::State;
use axum::response::Response;
use axum::{Extension, Router};
use calls::settings::GROUPS;
use license::{Action, Millis, Place, State as Records};
use net::{AdminError, Kind};
use proto::admin::{AcceptClockRequest, SetSettingRequest, SetSettingsRequest};
use proto::calls::{Clock as ClockService, Settings};
use proto::time;
use std::sync::Arc;
use web::cell::{Cell, link};
use web::form::Form;
use web::list::href;
use web::routing::{get, post};
use web::settings::{HREF, TEST, TEST_NAME, directory_of, form_of, tested_page, with_titles};
use web::table::Verb;

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route(HREF, get(show).merge(post(set)))
        .route(TEST, post(set))
        .route("/settings/clock", get(confirm_clock).merge(post(accept_clock)))
}

fn page_of(app: &App, viewer: &Viewer, entered: Entered) -> Response {
    let state = app.state();
    let changes = state
        .audit(0)
        .filter(|entry| entry.action == "settings-set")
        .filter_map(|entry| Some((entry.detail.split_once(':')?.0, entry)));
    let changes: std::collections::BTreeMap<_, _> = changes.collect();
    let mut shell = frame(&state, viewer, HREF, "Settings")
        .entered(entered)
        .lead(Cell::from("The cluster time is").and(Time(viewer.now)));
    if let Some(clock) = state.meta().deviating_clock() {
        let effect = if clock > state.now() {
            "This time is not confirmed. Until it is, no license or certificate expires."
        } else {
            "The cluster time is ahead of it, and stands still."
        };
        let says = format!("The clock of the active node shows {}. {effect}", web::view::minute(clock));
        shell = shell
            .part(Some(Cell::from(says).class("warning line")))
            .verbs([Verb::link("Accept the clock", "/settings/clock")]);
    }
    let changed = |key: &str| {
        let history = href("/activity", [("kind", "settings"), ("q", &format!("{key}:"))]);
        let entry = changes.get(key)?;
        Some(link(format!("Changed by {}", entry.actor), history).and(Time(entry.at)).class("line"))
    };
    for group in GROUPS {
        let form = form_of(group, state.settings(), changed);
        shell = shell.form(match group.0 {
            "Directory groups" => {
                form.says(&format!("Roles: {}.", license::Role::ALL.map(|role| role.as_str()).join(", ")))
            }
            _ => form,
        });
    }
    shell.page()
}

async fn show(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    page_of(&app, &viewer, Entered::default())
}

/// The backup directory after saving this form. Empty for the forms of other groups.
fn backup_folder(state: &Records, mut form: Form) -> Result<String, AdminError> {
    web::settings::changes(&GROUPS, state.settings(), &mut form)?;
    Ok(form.text("backup-folder"))
}

/// Saves the changes to one group: all of them, or none.
async fn set(State(app): State<Arc<App>>, Posted { viewer, mut form }: Posted) -> Response {
    let service = &app.context.service;
    let saved = async {
        let permit = viewer.require(Action::ManageSettings, Place::Server, &app.state())?;
        // Before the lock, because a network file system can hang.
        let folder = backup_folder(&app.state(), form.clone())?;
        if folder.starts_with('/') {
            calls::Service::try_backup_folder(&permit, folder).await?;
        }
        let lock = app.edits.lock("settings", "").await;
        let changes = web::settings::changes(&GROUPS, app.state().settings(), &mut form)?;
        let force = super::vendors::is_forced(&form);
        let settings = changes.into_iter().map(|(key, value)| SetSettingRequest { key, value, force }).collect();
        Settings::set_several(service, viewer.request(&form, SetSettingsRequest { settings })).await?;
        drop(lock);
        if viewer.uri.path() == HREF {
            return Ok(Done::SettingSet.at(HREF));
        }
        let shell = || frame(&app.state(), &viewer, HREF, "Directory service test");
        let tested = match form.text(TEST_NAME).as_str() {
            "" => service.test_directory(&permit, directory_of(&form)).await.map(|()| Done::DirectoryAnswers.at(HREF)),
            name => service.test_person(&permit, name).await.map(|tested| tested_page(shell(), tested)),
        };
        tested.map_err(|why| AdminError::new(Kind::State, "saved, but the test failed").because(why))
    };
    saved.await.unwrap_or_else(|error| {
        let question = super::vendors::confirmation(&app, &viewer, &form, &error);
        question.unwrap_or_else(|| page_of(&app, &viewer, Entered::refused(form, with_titles(&GROUPS, error))))
    })
}

async fn confirm_clock(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let state = app.state();
    viewer.require(Action::ManageCluster, Place::Server, &state)?;
    let clock = state.meta().deviating_clock().ok_or_else(|| {
        AdminError::new(Kind::State, "the clock of the active node is correct").hint("you do not have to do anything")
    })?;
    let warning = web::view::clock_warning(state.now(), clock, &web::view::minute(clock));
    let shell = frame(&state, &viewer, HREF, "Accept the clock");
    let fields = vec![("time", clock.0.to_string())];
    Confirm { fields, ..Confirm::new(shell, "Accept the clock", &[&warning], HREF) }.page()
}

async fn accept_clock(State(app): State<Arc<App>>, Posted { viewer, form }: Posted) -> Answer {
    let accepted = async {
        let asked = AcceptClockRequest { time: time(form.number("time", "the time")?.map(Millis)) };
        ClockService::accept(&app.context.service, viewer.request(&form, asked)).await
    };
    finish(accepted.await, Done::ClockAccepted, HREF)
}
