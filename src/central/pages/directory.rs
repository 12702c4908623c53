//! The sign-in by the vendor's directory, and the checks that end a session when a person leaves.

use super::App;
use super::sign_in::{admitted, failed, failure, refuse};
use crate::access::{admit_person, all_users, note_check};
use crate::settings::{OPERATOR, load_settings, settings_with_key};
use crate::store::UserRecord;
use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use axum::response::Response;
use connectors::Person;
use connectors::directory::{CHECKED_AT_ONCE, Directories, is_set_up, matching, to_store};
use connectors::oidc::{Kept, Standing};
use connectors::settings::{DIRECTORY_CHECK, unseal};
use futures::{FutureExt, StreamExt};
use license::{Directory, DirectoryEntry, Settings};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;
use web::directory::{NO_ROLE, Visit, signed_in, unavailable};
use web::form::local_path;
use web::sign_in::{Failure, Source};
use web::view::see_other;

pub async fn directories(app: &App) -> Result<Directories<'_>, Failure> {
    let (settings, sealer) = app.shared.read(settings_with_key).await.map_err(failure)?;
    Ok(Directories { settings, sealer, cache: &app.directory_cache })
}

pub async fn uses(app: &App, directory: Directory) -> bool {
    // An error of the store stops central.
    app.shared.read(load_settings).await.is_ok_and(|settings| is_set_up(directory, &settings))
}

/// The role of a person, or why there is none.
pub fn role(person: &Person, directory: Directory, settings: &Settings) -> Result<&'static str, &'static str> {
    person
        .barred
        .or(matching(&person.groups, directory, settings).is_empty().then_some(NO_ROLE))
        .map_or(Ok(OPERATOR), Err)
}

async fn admit(
    app: &App,
    (person, kept): (Person, Kept),
    directory: Directory,
    settings: &Settings,
) -> Result<UserRecord, Failure> {
    role(&person, directory, settings).map_err(Failure::Wrong)?;
    let token = to_store(kept, settings);
    app.shared.run(move |service| admit_person(service, person, directory, &token)).await.map_err(failure)
}

pub async fn by_ldap(
    app: &App,
    source: IpAddr,
    name: &str,
    password: &str,
    wrong: &'static str,
) -> Result<UserRecord, Failure> {
    let (name, directories) = (name.to_lowercase(), directories(app).await?);
    let Some(person) = app.sign_in_guard.ask_ldap(&directories, source, &name, password).await? else {
        failed(app, &name, source);
        return Err(Failure::Wrong(wrong));
    };
    admit(app, (person, Kept::parse("")), Directory::Ldap, &directories.settings).await
}

pub async fn begin(State(app): State<Arc<App>>, headers: HeaderMap, uri: Uri) -> Response {
    if !uses(&app, Directory::OpenId).await {
        return see_other("/sign-in");
    }
    let visit = Visit::new(&headers, &uri);
    let provider = async { directories(&app).await?.provider().await.map_err(unavailable) };
    match provider.await {
        Ok(provider) => visit.begin(&provider.sign_in_page(&visit.attempt())),
        Err(failure) => refuse(&app, &visit.next, "", failure).await,
    }
}

pub async fn finish(State(app): State<Arc<App>>, Source(source): Source, headers: HeaderMap, uri: Uri) -> Response {
    let visit = Visit::of(&headers, &uri);
    let redirect = async {
        let (code, directories) = (visit.code(&uri)?, directories(&app).await?);
        let found = app.sign_in_guard.ask_provider(&directories, source, &visit.attempt(), &code).await?;
        let user = admit(&app, found, Directory::OpenId, &directories.settings).await?;
        admitted(&app, &user, source, &visit.next).await
    };
    Visit::end(match redirect.await {
        Ok(redirect) => signed_in(&redirect, local_path(&visit.next)),
        Err(failure) => refuse(&app, &visit.next, "", failure).await,
    })
}

/// Asks the directory about each user who is signed in. If it does not answer, the sessions continue.
pub async fn watch(app: Arc<App>) {
    let (app, mut last) = (&*app, Instant::now());
    while let Some(settings) = app.shared.next_turn().await {
        if DIRECTORY_CHECK.value(&settings).parse().is_ok_and(|seconds: u64| last.elapsed().as_secs() < seconds) {
            continue;
        }
        last = Instant::now();
        let Ok(mut users) = app.shared.read(all_users).await else { return };
        users.retain(|user| user.directory.is_some() && app.sessions.has(&user.name, user.password_changed));
        let checks = futures::stream::iter(users).for_each_concurrent(CHECKED_AT_ONCE, |user| async move {
            if let Err(error) = check(app, user.clone()).await {
                tracing::warn!(
                    user = user.name,
                    error = format!("{error:#}"),
                    "a user could not be checked in the directory"
                );
            }
        });
        app.shared.stop.run_until_cancelled(checks.boxed()).await;
    }
}

async fn check(app: &App, user: UserRecord) -> anyhow::Result<()> {
    let Some(entry) = &user.directory else { return Ok(()) };
    let directories = directories(app).await?;
    let old = unseal(&directories.sealer, DirectoryEntry::CONTEXT, entry.token.as_ref())?;
    let mut kept = Kept::parse(&old);
    let standing = directories.check(&user.name, entry, &mut kept).await;
    let left = match &standing {
        Ok(Standing::Left) => true,
        Ok(Standing::Confirmed(person)) => role(person, entry.directory, &directories.settings).is_err(),
        Ok(Standing::Unchanged) | Err(_) => false,
    };
    let token = to_store(kept, &directories.settings);
    if left || token != old {
        app.shared.run(move |service| note_check(service, &user, &token, left)).await.map_err(failure)?;
    }
    standing.map(drop)
}
