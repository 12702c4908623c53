//! The checks of the cluster's names, for `ha deploy` and `doctor`.

use crate::member::LocalMember;
use crate::probing::name_check::{NameError, serves, verify};
use crate::probing::probe::peer_connector;
use futures::future::join_all;
use proto::admin::{Check, CheckResult};

/// The checks of `doctor`.
pub async fn check_present(local: &LocalMember) -> Vec<Check> {
    let names = local.state().settings().names();
    join_all(names.iter().map(|name| async move { check(name, verify(&local.identity, &local.state(), name).await) }))
        .await
}

/// The checks of `ha deploy`, before the certificate has the names.
pub(crate) async fn check_wanted(names: &[String]) -> Vec<Check> {
    join_all(names.iter().map(|name| async move { check(name, serves(peer_connector(), name).await.map(drop)) })).await
}

/// A silent name is only a warning: the balancer may come later, and many nodes cannot reach their own.
fn check(name: &str, result: Result<(), NameError>) -> Check {
    let (result, detail) = match result {
        Ok(()) => (CheckResult::Passed, format!("{name} answers")),
        Err(why) => (
            CheckResult::Warning,
            format!(
                "{why}; if products do not get through either, check DNS, the load balancer and `https.proxy_from`"
            ),
        ),
    };
    Check { name: "name".into(), result: result.into(), detail }
}
