//! The passwords of users, for pages and access tokens. Both share the limit for failed attempts.

use super::service::Service;
use license::{Access, ApiClient, User};
use net::AdminError;
use std::net::IpAddr;
use web::sign_in::Failure;
use zeroize::Zeroizing;

impl Service {
    /// The user `name`, if the password is right and the user may sign in. `hash` returns the stored hash. A failure is
    /// recorded.
    ///
    /// # Errors
    /// `wrong` for a wrong name or password, after the same time. Or how long to wait.
    pub async fn check_password(
        &self,
        source: IpAddr,
        name: &str,
        password: Zeroizing<String>,
        hash: &(dyn Fn(&User) -> Option<String> + Send + Sync),
        wrong: &'static str,
    ) -> Result<User, Failure> {
        let user = self.state().user(name).filter(|user| user.directory.is_none()).cloned();
        let hash = user.as_ref().and_then(hash);
        let checked = self.sign_in_guard.check(source, name, password, hash, wrong).await;
        let checked = checked.and_then(|()| match &user {
            Some(user) if user.disabled => Err(Failure::Wrong("This user is disabled. Ask an administrator.")),
            Some(user) => Ok(user.clone()),
            None => Err(Failure::Wrong(wrong)),
        });
        if matches!(checked, Err(Failure::Wrong(_))) {
            self.sign_in_failed(user.as_ref().map(|user| &*user.name), source);
        }
        checked
    }

    /// Records a failed sign-in of `user`, if this user exists. The answer does not wait for it, because its time must
    /// not reveal which users exist.
    pub fn sign_in_failed(&self, user: Option<&str>, source: IpAddr) {
        let access = Access::SignInFailed { user: user.map(str::to_owned), source: source.to_string() };
        let service = self.clone();
        tokio::spawn(async move {
            if let Err(error) = service.note_sign_in("session", access).await {
                tracing::warn!(%error, "a failed sign-in is not in the audit log");
            }
        });
    }

    /// Records that `client` receives an access token for the password of `user`.
    ///
    /// # Errors
    /// When it cannot be recorded. Then the client must not receive the token.
    pub async fn token_issued(&self, user: &User, client: &ApiClient, source: IpAddr) -> Result<(), AdminError> {
        tracing::info!(user = user.name, client = client.id, %source, "an access token was issued for a password");
        let (name, client, source) = (user.name.clone(), client.id.clone(), source.to_string());
        self.note_sign_in(&user.name, Access::TokenIssued { user: name, client, source }).await
    }
}
