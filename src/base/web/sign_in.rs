//! The parts of the sign-in that nodes and central share: the form, the check of a password, and the errors.

use super::assets::Assets;
use super::attempts::{Attempts, Secret};
use super::shell::Shell;
use super::view::page;
use askama::Template;
use axum::extract::FromRequestParts;
use axum::response::Response;
use http::StatusCode;
use http::header::{HeaderValue, RETRY_AFTER};
use http::request::Parts;
use license::{MAX_NAME, MAX_PASSWORD_BYTES};
use net::Peer;
use pki::passwords::{PasswordError, Passwords};
use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use zeroize::Zeroizing;

/// The same message for every failed sign-in, so that it does not reveal whether the user exists.
pub const WRONG: &str = "The user name or the password is wrong.";

#[derive(Template)]
#[template(path = "sign_in.html")]
pub struct SignInPage {
    assets: Assets,
    message: String,
    next: String,
    name: String,
    /// Stands for a user who has entered the right password. Empty in the first step, which asks for the password.
    token: String,
    error: Option<String>,
    pub central: bool,
    /// Whether users can sign in at an OpenID provider.
    pub provider: bool,
    /// Nobody can sign in yet, so the page says how to create the first user.
    pub lacks_users: bool,
}

impl SignInPage {
    /// The form, which then leads to `next`. `error` is the reason why the last attempt failed.
    pub fn new(next: &str, name: &str, error: Option<&Failure>) -> Self {
        let name = if name.len() > MAX_NAME { "" } else { name };
        let (message, token, error) = (String::new(), String::new(), error.map(ToString::to_string));
        Self {
            assets: Assets,
            message,
            next: next.to_owned(),
            name: name.to_owned(),
            token,
            error,
            central: false,
            provider: false,
            lacks_users: false,
        }
    }

    /// The second step, which asks for a code.
    pub fn second(next: &str, token: String, error: Option<&Failure>) -> Self {
        Self { token, ..Self::new(next, "", error) }
    }

    /// Adds a message for everyone who opens the form. An empty text adds nothing.
    pub fn saying(self, message: &str) -> Self {
        Self { message: message.to_owned(), ..self }
    }
}

/// The form to change one's own password.
#[derive(Template)]
#[template(path = "password.html")]
pub struct PasswordPage {
    pub shell: Shell,
    pub must_change: bool,
    /// Whether the password is in the directory of the company.
    pub directory: bool,
    /// Whether the user has two-factor authentication. `None`: the page does not mention it.
    pub second_factor: Option<bool>,
    /// The length of the shortest allowed password.
    pub shortest: u64,
    /// The number of other sessions of this user.
    pub elsewhere: usize,
    pub error: Option<String>,
}

/// Checks passwords, and slows down attackers who guess them.
pub struct SignInGuard {
    asking: Semaphore,
    /// Apart from `attempts`, so that a local administrator gets in whatever happens here.
    asked: Attempts,
    attempts: Attempts,
    pub passwords: Passwords,
}

/// How many sign-ins can wait for the directory. Local users do not count.
const MAX_ASKING: usize = 32;

impl Default for SignInGuard {
    fn default() -> Self {
        Self {
            asking: Semaphore::new(MAX_ASKING),
            asked: Attempts::default(),
            attempts: Attempts::default(),
            passwords: Passwords::default(),
        }
    }
}

impl SignInGuard {
    /// Lets the directory check a secret. Each answer except `Some` counts as a guess.
    ///
    /// # Errors
    /// Those of `directory`, or the time to wait.
    pub async fn ask<T>(
        &self,
        source: IpAddr,
        name: &str,
        directory: impl Future<Output = Result<Option<T>, Failure>>,
    ) -> Result<Option<T>, Failure> {
        let (name, _turn) = (format!("{name:.MAX_NAME$}"), self.asking.try_acquire().map_err(|_| PasswordError::Busy)?);
        self.asked.begin(source, &name, Secret::Password, Instant::now()).map_err(Failure::Wait)?;
        Ok(directory.await?.inspect(|_| self.asked.succeeded(source, &name, Secret::Password)))
    }

    /// Checks whether `password` matches `hash`. `hash` is `None` if the user does not exist. Then the check takes the
    /// same time and has the same result as for a wrong password.
    ///
    /// # Errors
    /// `wrong`, or the time to wait.
    pub async fn check(
        &self,
        source: IpAddr,
        name: &str,
        password: Zeroizing<String>,
        hash: Option<String>,
        wrong: &'static str,
    ) -> Result<(), Failure> {
        // Longer names do not exist. Cut them, so that the table of attempts stays small.
        let name: &str = &name.chars().take(MAX_NAME + 1).collect::<String>();
        self.attempts.begin(source, name, Secret::Password, Instant::now()).map_err(Failure::Wait)?;
        let (short, known) = (password.len() as u64 <= MAX_PASSWORD_BYTES, hash.is_some());
        let hash = hash.filter(|_| short);
        let password = if short { password } else { Zeroizing::default() };
        if !self.passwords.verify(password, hash).await? {
            // Do not log the name, because users type passwords into this field by mistake.
            tracing::warn!(%source, known, "a wrong password was given");
            return Err(Failure::Wrong(wrong));
        }
        self.attempts.succeeded(source, name, Secret::Password);
        Ok(())
    }

    /// Counts a code as wrong before it is checked.
    ///
    /// # Errors
    /// The time to wait.
    pub fn try_code(&self, source: IpAddr, name: &str) -> Result<(), Failure> {
        self.attempts.begin(source, name, Secret::Code, Instant::now()).map_err(Failure::Wait)
    }

    /// Corrects the count after [`Self::try_code`], because the code was right.
    pub fn code_was_right(&self, source: IpAddr, name: &str) {
        self.attempts.succeeded(source, name, Secret::Code);
    }
}

/// Why a password was refused.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    #[error("{0}")]
    Wrong(&'static str),
    #[error("The sign-in took too long, or the user was changed in the meantime. Sign in again.")]
    Late,
    #[error("There were too many failed attempts. Try again in {}.", in_words(.0))]
    Wait(Duration),
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    Unavailable(String),
}

impl From<PasswordError> for Failure {
    fn from(error: PasswordError) -> Self {
        match error {
            PasswordError::Busy => Self::Wait(Duration::from_secs(5)),
            PasswordError::Length { .. } | PasswordError::Name => Self::Invalid(sentence(&error.to_string())),
            PasswordError::Failed(_) => {
                tracing::error!(%error, "a password could not be checked");
                Self::Unavailable("The password could not be checked. See the server log.".into())
            }
        }
    }
}

impl Failure {
    /// Shows the page again, with the error.
    pub fn answer(&self, template: &impl Template) -> Response {
        let status = match self {
            Self::Wrong(_) | Self::Late => StatusCode::UNAUTHORIZED,
            Self::Wait(_) => StatusCode::TOO_MANY_REQUESTS,
            Self::Invalid(_) => StatusCode::UNPROCESSABLE_ENTITY,
            Self::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        let mut response = page(status, template);
        if let Self::Wait(wait) = self {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds(wait)));
        }
        response
    }
}

/// Makes a sentence from the text of an error.
pub fn sentence(clause: &str) -> String {
    let mut letters = clause.chars();
    let first = letters.next().map(|c| c.to_uppercase().collect::<String>()).unwrap_or_default();
    format!("{first}{}.", letters.as_str().trim_end_matches('.'))
}

/// Seconds, rounded up, so that a user who waits this long is not too early.
fn seconds(wait: &Duration) -> u64 {
    wait.as_millis().div_ceil(1_000).try_into().unwrap_or(u64::MAX)
}

fn in_words(wait: &Duration) -> String {
    match seconds(wait) {
        1 => "1 second".into(),
        n if n < 120 => format!("{n} seconds"),
        n => format!("{} minutes", n.div_ceil(60)),
    }
}

/// Checks that the new password is allowed, before anything is hashed.
///
/// # Errors
/// With a sentence for the user.
pub fn check_new(current: &str, new: &str, repeated: &str) -> Result<(), String> {
    if new != repeated {
        return Err("The two new passwords do not match.".into());
    }
    if new == current {
        return Err("The new password must differ from the current one.".into());
    }
    Ok(())
}

/// The source address of a request.
pub struct Source(pub IpAddr);

impl<S: Sync> FromRequestParts<S> for Source {
    type Rejection = !;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, !> {
        let peer = parts.extensions.get::<Peer>();
        Ok(Self(peer.map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |peer| peer.0.ip())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_password_must_be_new_and_repeated_correctly() {
        let check = |new, repeated| check_new("old-secret", new, repeated);
        check("new-secret", "new-secret").unwrap();
        assert!(check("new-secret", "new-secreT").unwrap_err().contains("do not match"));
        check("old-secret", "old-secret").unwrap_err();
    }

    #[test]
    fn waits_are_rounded_up() {
        assert!(Failure::Wait(Duration::from_millis(1)).to_string().ends_with("Try again in 1 second."));
        assert_eq!(in_words(&Duration::from_millis(1_001)), "2 seconds");
        assert_eq!(in_words(&Duration::from_secs(121)), "3 minutes");
    }
}
