//! `licraft connect`.

use super::Context;
use super::error::CliError;
use super::output::{Format, Row, cell, print_one, put};
use super::sync::not_written;
use super::terminal::{Spinner, Yes, ask_wrapped_secret, is_interactive};
use documents::{Invitation, InvitationError};
use input::shell::word;
use proto::admin::{
    AcceptInvitationReply, AcceptInvitationRequest, InvitationsClient, ListVendorsRequest, VendorsClient,
};
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// A node that was just started opens its socket, and finishes an unattended setup, within this time.
const START_PATIENCE: Duration = Duration::from_secs(5);
const START_POLL: Duration = Duration::from_millis(100);
const LICENSES: &[&str] = &["license", "tag", "virtualAccount", "purchased", "inUse"];

/// Connect this server to a vendor with an invitation, and print the connection string for products.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft connect licraft+invite://central.example.com:9444/DATA
  licraft connect - <invitation.txt
  licraft connect --offline licraft+invite://central.example.com:9444/DATA

It adds the vendor, registers the account and synchronizes it. After a failure, run it again.
After a success, it prints the same connection string again, or none if you have revoked its token.")]
pub struct Args {
    /// The invitation from your vendor; `-` reads it from standard input. Default: prompt on the terminal.
    #[arg(env = "LICRAFT_INVITATION", hide_env_values = true)]
    invitation: Option<String>,
    /// For an air-gapped server: write a request file for the vendor instead of contacting central.
    #[arg(long)]
    offline: bool,
    /// Name of the new account on this server. Default: your name at the vendor's central.
    #[arg(long, value_name = "NAME")]
    account: Option<String>,
    #[command(flatten)]
    yes: Yes,
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    let invitation = match args.invitation.unwrap_or_default().as_str() {
        "" if is_interactive() => ask_wrapped_secret("Invitation: ", is_incomplete)?.to_string(),
        "" => {
            return Err(CliError::usage("the invitation is missing")
                .hint("ask your vendor for one, and give it as an argument or in LICRAFT_INVITATION"));
        }
        "-" => super::files::read(Path::new("-"), input::pem::MAX_FILE, mail_text)?,
        given => given.to_owned(),
    };
    if is_interactive() && !args.yes.yes {
        confirm_new_vendor(&invitation, &args.yes, context).await?;
    }
    let request =
        AcceptInvitationRequest { invitation, account: args.account.unwrap_or_default(), offline: args.offline };
    let spinner = Spinner::new("connecting");
    let reply = when_started(async || context.call(request.clone(), InvitationsClient::accept).await).await?;
    drop(spinner);
    let file = reply.request.as_deref().map(write_request).transpose()?;
    match context.format {
        Format::Table => describe(&reply, file.as_deref(), context),
        format => {
            let row = Row::of(&reply, if file.is_some() { &[] } else { &["connection"] });
            let row = match file {
                Some(file) => row.with("requestFile", cell(file)),
                None => row.json_only("requestFile", serde_json::Value::Null),
            };
            print_one(format, &row);
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// An invitation is ASCII, so the encoding of the mail around it does not matter.
fn mail_text(bytes: &[u8]) -> Result<String, input::Unusable> {
    Ok(input::text::clean(&input::text::lossy(bytes)?))
}

/// Anyone can write an invitation, so only the fingerprint tells whose it is.
async fn confirm_new_vendor(invitation: &str, yes: &Yes, context: &Context) -> Result<(), CliError> {
    // The server explains a text that is no invitation.
    let Ok(invitation) = invitation.parse::<Invitation>() else { return Ok(()) };
    let fingerprint = pki::ca::fingerprint_of_hash(&invitation.root_hash);
    let known = when_started(async || context.call(ListVendorsRequest::default(), VendorsClient::list).await).await?;
    if known.vendors.iter().any(|vendor| vendor.fingerprint == fingerprint) {
        return Ok(());
    }
    yes.confirm(&format!(
        "This invitation is from a vendor that the server does not know yet.\n\
         Central:      {}\nFingerprint:  {fingerprint}\nIs this the fingerprint that your vendor publishes?",
        invitation.url.escape_debug()
    ))
}

fn is_incomplete(text: &str) -> bool {
    // A mail program may also break the line before the invitation.
    text.ends_with("connect") || text.parse::<Invitation>() == Err(InvitationError::Damaged)
}

/// Repeats one of the first commands on a host while its node is still starting.
pub async fn when_started<T>(attempt: impl AsyncFn() -> Result<T, CliError>) -> Result<T, CliError> {
    let deadline = Instant::now() + START_PATIENCE;
    loop {
        match attempt().await {
            Err(error) if error.exit == super::error::CLUSTER_FORBIDS && Instant::now() < deadline => {
                tokio::time::sleep(START_POLL).await;
            }
            result => return result,
        }
    }
}

/// Returns the name of the file in the current directory. A file with another content is never replaced.
fn write_request(document: &str) -> Result<String, CliError> {
    let mut name = "request.json".to_owned();
    let mut number = 1;
    loop {
        let path = Path::new(&name);
        match File::create_new(path) {
            Ok(mut file) => {
                let written = file.write_all(document.as_bytes()).and_then(|()| file.sync_all());
                return written.map_err(|error| not_written(path, &error)).map(|()| name.clone());
            }
            Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(not_written(path, &error)),
            Err(_) if input::file::bytes(path, document.len()).is_ok_and(|old| old == document.as_bytes()) => {
                return Ok(name);
            }
            Err(_) => {
                number += 1;
                name = format!("request-{number}.json");
            }
        }
    }
}

fn describe(reply: &AcceptInvitationReply, request_file: Option<&str>, context: &Context) {
    let vendor = reply.vendor.clone().unwrap_or_default();
    let account = reply.account.clone().unwrap_or_default();
    let central = if vendor.url.is_empty() { "none; files are exchanged" } else { &vendor.url };
    let moved = reply.former_url.as_ref().map(|url| format!(" (before: {url})")).unwrap_or_default();
    put(&format!(
        "Vendor:       {}\nFingerprint:  {}\nCentral:      {central}{moved}\nAccount:      {}\n\n",
        vendor.name, vendor.fingerprint, account.name
    ));
    if let Some(file) = request_file {
        return put(&format!(
            "The request is in {file}. Next:\n\
             1. Send it to the vendor, who runs `licraft central respond {file} response.json`.\n\
             2. Copy the response here, and run `licraft sync import-response response.json`.\n\
             3. Repeat this command. It then prints the connection string for products.\n"
        ));
    }
    context.list("licenses yet; they arrive when the vendor has entered your order", &reply.licenses, LICENSES);
    let name = word(&account.name);
    put(&match reply.next_synchronization.as_ref().and_then(proto::millis) {
        Some(next) => format!("\nThe account synchronizes automatically, next on {}.\n", next.day()),
        None if vendor.url.is_empty() => {
            format!("\nTo get later purchases, run `licraft sync export-request FILE --account {name}`.\n")
        }
        None => format!("\nThe account's schedule is off; see `licraft sync schedule --account {name}`.\n"),
    });
    if let Some((variable, connection)) = reply.variable.as_ref().zip(reply.connection.as_ref()) {
        put(&format!(
            "Give products this connection string, which has no expiry date:\n{variable}={}\n",
            word(connection)
        ));
    } else {
        put(&format!(
            "The token from the first `connect` was revoked, so there is no connection string. To create another one, \
             run `licraft token create --account {name}`.\n"
        ));
    }
}
