//! `licraft audit`.

use super::Context;
use super::audit_file::{Exported, broken, holds, verify_file};
use super::error::CliError;
use clap::Subcommand;
use proto::admin::{AuditClient, ExportAuditRequest, VerifyAuditRequest};
use std::path::PathBuf;
use std::process::ExitCode;

/// Verify and export the tamper-evident audit log of administrative changes.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft audit verify
  licraft audit export audit.jsonl
  licraft audit verify --file audit.jsonl")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// Check that no entry was changed, removed or added: on the server, or in an exported file.
    #[command(after_help = "Examples:\n  licraft audit verify\n  licraft audit verify --file audit.jsonl")]
    Verify {
        /// Check this exported file; no node is needed.
        #[arg(long, value_name = "FILE")]
        file: Option<PathBuf>,
    },
    /// Export the entries, oldest first, as one JSON object per line.
    #[command(after_help = "Examples:
  licraft audit export audit.jsonl
  licraft audit export --after 1200 | jq -r .detail")]
    Export {
        /// New file. Default: standard output.
        file: Option<PathBuf>,
        /// Only entries after this number.
        #[arg(long, value_name = "SEQ", default_value_t = 0)]
        after: u64,
    },
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    match args.verb {
        Verb::Verify { file: Some(file) } => verify_file(&file, context.format)?,
        Verb::Verify { file: None } => {
            let reply = context.call(VerifyAuditRequest {}, AuditClient::verify).await?;
            if reply.fault > 0 {
                return Err(broken(reply.fault, &reply.why));
            }
            holds(context.format, reply.first, reply.last, &reply.head);
        }
        Verb::Export { file, after } => {
            let client = context.client().await?;
            let mut entries = client.stream(ExportAuditRequest { after }, AuditClient::export).await?;
            let mut file = Exported::create(file)?;
            while let Some(entry) = entries.message().await? {
                file.write(&entry)?;
            }
            file.finish(context.format)?;
        }
    }
    Ok(ExitCode::SUCCESS)
}
