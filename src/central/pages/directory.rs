//! The sign-in by the vendor's directory, and the checks that end a session when a person leaves.

use super::App;
use super::sign_in::failure;
use crate::access::{admit_person, all_users, note_check};
use crate::caller::Role;
use crate::settings::settings_with_key;
use crate::store::UserRecord;
use connectors::Person;
use connectors::directory::{CHECKED_AT_ONCE, Directories, matching, to_store};
use connectors::oidc::{Kept, Standing};
use connectors::settings::{DIRECTORY_CHECK, unseal};
use futures::{FutureExt, StreamExt};
use license::{Directory, DirectoryEntry, Settings};
use std::sync::Arc;
use std::time::Instant;
use web::directory::NO_ROLE;
use web::sign_in::Failure;

pub use web::realm::{from_provider as finish, to_provider as begin};

pub async fn directories(app: &App) -> Result<Directories<'_>, Failure> {
    let (settings, sealer) = app.shared.read(settings_with_key).await.map_err(failure)?;
    Ok(Directories { settings, sealer, cache: &app.directory_cache })
}

/// The highest role that the groups of a person have, or why there is none.
pub fn role(person: &Person, directory: Directory, settings: &Settings) -> Result<Role, &'static str> {
    if let Some(why) = person.barred {
        return Err(why);
    }
    let rules = matching(&person.groups, directory, settings);
    Role::OF_USERS.into_iter().find(|role| rules.iter().any(|rule| rule.gives == role.name())).ok_or(NO_ROLE)
}

pub async fn admit(
    app: &App,
    (person, kept): (Person, Kept),
    directory: Directory,
    settings: &Settings,
) -> Result<UserRecord, Failure> {
    let role = role(&person, directory, settings).map_err(Failure::Wrong)?;
    let token = to_store(kept, settings);
    app.shared.run(move |service| admit_person(service, person, directory, role, &token)).await.map_err(failure)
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
    let current_role = match &standing {
        Ok(Standing::Left) => None,
        Ok(Standing::Confirmed(person)) => role(person, entry.directory, &directories.settings).ok(),
        Ok(Standing::Unchanged) | Err(_) => Some(user.role),
    };
    let token = to_store(kept, &directories.settings);
    if current_role != Some(user.role) || token != old {
        app.shared.run(move |service| note_check(service, &user, &token, current_role)).await.map_err(failure)?;
    }
    standing.map(drop)
}
