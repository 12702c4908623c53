//! Replaces all keys of the data nodes. The change starts here, and the page Security shows its progress.

use super::security::HREF;
use crate::App;
use crate::act::{Answer, Confirm, Posted};
use crate::view::{Viewer, frame, see_other};
use axum::extract::State as Of;
use axum::{Extension, Router};
use futures::StreamExt;
use license::{Action, Place};
use net::{AdminError, Kind};
use proto::calls::Certificates;
use std::sync::Arc;
use web::routing::{get, post};

pub fn routes() -> Router<Arc<App>> {
    Router::new().route("/security/keys", get(confirm).merge(post(begin)))
}

/// The progress of the last change that was started here.
#[derive(Clone, Default)]
pub struct Rotation {
    pub steps: Vec<String>,
    /// The result, after the change has ended.
    pub ended: Option<Result<(), AdminError>>,
}

async fn confirm(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    viewer.require(Action::ManageCluster, Place::Server, &app.state())?;
    let says = [
        "This replaces the sealing key and the cluster CA. The keys that central certifies are replaced with the next \
         synchronization of each account. All nodes must be running.",
        "Browsers and remote CLIs that trust the old cluster CA also accept the new one for 90 days. Within that \
         time, install the new cluster-ca.pem from the Admin identities page.",
        "Access tokens of the REST API stop working. API clients must request new tokens with their ID and secret. Users stay \
         signed in, and products are not affected.",
        "Old backups still work: they contain their own key.",
    ];
    Confirm::new(frame(&app.state(), &viewer, HREF, "Replace server keys"), "Replace keys", &says, HREF).page()
}

async fn begin(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Answer {
    let begun = async {
        viewer.require(Action::ManageCluster, Place::Server, &app.state())?;
        let before = {
            let mut rotation = app.rotation.lock();
            if rotation.as_ref().is_some_and(|rotation| rotation.ended.is_none()) {
                return Err(AdminError::new(Kind::State, "the keys are already being replaced"));
            }
            rotation.replace(Rotation::default())
        };
        let replies = Certificates::rotate_keys(&app.context.service, viewer.request(&form, ())).await;
        replies.inspect_err(|_| *app.rotation.lock() = before)
    };
    let mut replies = begun.await?;
    let told = Arc::clone(&app);
    tokio::spawn(async move {
        let mut ended = Ok(());
        while let Some(reply) = replies.next().await {
            match reply {
                Ok(step) => told.rotation.lock().iter_mut().for_each(|r| r.steps.push(step.text.clone())),
                Err(error) => ended = Err(error),
            }
        }
        told.rotation.lock().iter_mut().for_each(|rotation| rotation.ended = Some(ended.clone()));
    });
    Ok(see_other(&format!("{HREF}#live")))
}
