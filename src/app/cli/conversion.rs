//! `licraft conversion`.

use super::Context;
use super::error::CliError;
use super::place::Search;
use super::terminal::Yes;
use documents::Digest;
use license::{CONVERSIONS_AT_ONCE, short_name};
use proto::admin::ConversionsClient;
use proto::admin::*;
use std::path::PathBuf;
use std::process::ExitCode;

const COLUMNS: &[&str] = &["name", "account", "status", "detail"];

/// Convert legacy licenses to entitlements (Convert to Smart Licensing).
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:\n  licraft conversion add old.lic --serial PAK-4711\n  licraft conversion start")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
    /// Name or id:ID of the account; only needed if there are several.
    #[arg(long, global = true, default_value = "", hide_default_value = true)]
    account: String,
}

#[derive(clap::Subcommand, Debug)]
enum Verb {
    /// List the legacy licenses and what they convert to.
    #[command(after_help = "Examples:\n  licraft conversion list --search ready")]
    List(Search),
    /// Ask central what legacy licenses convert to. Nothing is converted yet.
    #[command(after_help = "Examples:\n  licraft conversion add old.lic --serial PAK-4711")]
    Add {
        /// Legacy license files. Only their SHA-256 is sent.
        #[arg(required_unless_present = "serial")]
        files: Vec<PathBuf>,
        /// Serial number or text of a legacy license; may be repeated.
        #[arg(long, value_name = "TEXT")]
        serial: Vec<String>,
    },
    /// Convert legacy licenses. This cannot be undone.
    #[command(after_help = "Examples:\n  licraft conversion start PAK-4711 --yes")]
    Start {
        /// Names from `conversion list`. Default: all that are ready.
        names: Vec<String>,
        #[command(flatten)]
        yes: Yes,
    },
}

/// A license file for thousands of features has a few MiB.
const MAX_FILE: usize = 16 << 20;

pub struct Old {
    pub name: String,
    pub hash: Digest,
    /// With other line ends.
    pub others: Vec<Digest>,
}

pub fn old_licenses(files: &[PathBuf], serials: &[String]) -> Result<Vec<Old>, CliError> {
    let files = files.iter().map(|file| {
        let content = super::files::bytes(file, MAX_FILE)?;
        let name = short_name(&file.file_name().unwrap_or_default().to_string_lossy());
        Ok(Old { name, hash: Digest::of(&content), others: Digest::of_other_spellings(&content) })
    });
    let serial = |text: &String| Old { name: short_name(text), hash: Digest::of_text(text), others: Vec::new() };
    files.chain(serials.iter().map(serial).map(Ok)).collect()
}

pub async fn run(Args { verb, account }: Args, context: &Context) -> Result<ExitCode, CliError> {
    let list = async |search| {
        let asked = ListConversionsRequest { account: account.clone(), search, ..Default::default() };
        context.call(asked, ConversionsClient::list).await.map(|reply| reply.conversions)
    };
    let mut replies = Vec::new();
    match verb {
        Verb::List(Search { search }) => {
            context.list("legacy licenses", &list(search).await?, COLUMNS);
            return Ok(ExitCode::SUCCESS);
        }
        Verb::Add { files, serial } => {
            for some in old_licenses(&files, &serial)?.chunks(CONVERSIONS_AT_ONCE) {
                let old_licenses = some
                    .iter()
                    .map(|old| OldLicense {
                        name: old.name.clone(),
                        sha256: old.hash.to_string(),
                        other_sha256: old.others.iter().map(Digest::to_string).collect(),
                    })
                    .collect();
                let asked = AddConversionsRequest { account: account.clone(), old_licenses };
                replies.push(context.call(asked, ConversionsClient::add).await?);
            }
        }
        Verb::Start { names, yes } => {
            let mut chosen = list(String::new()).await?;
            chosen
                .retain(|one| names.contains(&one.name) || names.is_empty() && one.status() == ConversionStatus::Ready);
            let unknown = names
                .iter()
                .find(|name| chosen.iter().all(|one| one.name != **name))
                .map(|name| format!("there is no legacy license `{name}`"));
            if let Some(what) = unknown.or(chosen.is_empty().then(|| "no legacy license is ready".into())) {
                return Err(CliError::failed(what)
                    .hint("see `licraft conversion list`, or add it with `licraft conversion add`"));
            }
            let lines: Vec<_> = chosen.iter().map(|one| format!("{}: {}\n", one.name, one.detail)).collect();
            yes.confirm(&(lines.concat() + "A conversion cannot be undone. Continue?"))?;
            for some in chosen.chunks(CONVERSIONS_AT_ONCE) {
                let asked = StartConversionsRequest {
                    account: account.clone(),
                    sha256: some.iter().map(|one| one.sha256.clone()).collect(),
                };
                replies.push(context.call(asked, ConversionsClient::start).await?);
            }
        }
    }
    report(&replies, context)
}

fn report(replies: &[ConversionsReply], context: &Context) -> Result<ExitCode, CliError> {
    let rows: Vec<_> = replies.iter().flat_map(|reply| reply.conversions.clone()).collect();
    let any = |status| rows.iter().any(|row| row.status() == status);
    context.list("legacy licenses", &rows, COLUMNS);
    if let Some(reply) = replies.last().filter(|reply| !reply.waiting.is_empty()) {
        context.say(&reply.waiting);
    }
    if any(ConversionStatus::Ready) {
        context.say("Next: `licraft conversion start` converts the licenses that are ready.");
    }
    match any(ConversionStatus::Refused) || any(ConversionStatus::AlreadyConverted) {
        true => Err(CliError::failed("not all legacy licenses can be converted")),
        false => Ok(ExitCode::SUCCESS),
    }
}
