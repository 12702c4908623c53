//! Passwords for commands: from a file, from the terminal, or generated.

use super::error::CliError;
use super::terminal::{ask_secret, is_interactive};
use std::path::PathBuf;
use zeroize::Zeroizing;

/// `--password-file`.
#[derive(clap::Args, Debug)]
pub struct PasswordFile {
    /// File with the password; - for standard input. Default: prompt on the terminal. Without a terminal, or if you
    /// enter nothing, a password is generated and shown once.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

/// A password. If the program has generated it, it must be changed at the first sign-in.
pub struct Password {
    pub text: Zeroizing<String>,
    pub made: bool,
}

impl PasswordFile {
    /// The password for `name`.
    pub fn password(&self, name: &str) -> Result<Password, CliError> {
        if self.password_file.is_none() && is_interactive() {
            ask(name).map(Password::new)
        } else {
            self.without_prompt()
        }
    }

    pub fn without_prompt(&self) -> Result<Password, CliError> {
        self.password_file.as_deref().map(super::files::secret).transpose().map(Password::new)
    }
}

impl Password {
    fn new(chosen: Option<Zeroizing<String>>) -> Self {
        Self { made: chosen.is_none(), text: chosen.unwrap_or_else(|| Zeroizing::new(pki::random::token())) }
    }

    /// The line for people. It shows only a generated password.
    pub fn line(&self) -> String {
        match self.made {
            true => format!("Password: {} (shown once; must be changed at the first sign-in)\n", *self.text),
            false => String::new(),
        }
    }

    /// The value for programs.
    pub fn cell(&self) -> serde_json::Value {
        if self.made { super::output::cell(self.text.as_str()) } else { serde_json::Value::Null }
    }
}

/// `None`: the user entered nothing.
fn ask(name: &str) -> Result<Option<Zeroizing<String>>, CliError> {
    let first = ask_secret(&format!("Password for {name} (leave empty to generate one): "))?;
    if first.is_empty() {
        return Ok(None);
    }
    let second = ask_secret("Repeat the password: ")?;
    if first != second {
        return Err(CliError::failed("the two passwords differ").hint("run the command again"));
    }
    Ok(Some(first))
}
