//! `licraft instance respond`, and other commands that write a file for a product.

use super::Context;
use super::error::CliError;
use super::place::Place;
use proto::admin::{AnswerFile, AnswerFileRequest, InstancesClient, VirtualAccountRef};
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

#[derive(clap::Args, Debug)]
pub struct Args {
    /// The file that the product has written.
    file: PathBuf,
    /// New file for the response. Default: the same name with .answer.json.
    #[arg(value_name = "RESPONSE")]
    answer: Option<PathBuf>,
    #[command(flatten, next_help_heading = "For the first usage report of a product")]
    place: Place,
}

pub async fn run(Args { file, answer, place }: Args, context: &Context) -> Result<(), CliError> {
    let (VirtualAccountRef { account, virtual_account }, document) = (place.into(), super::files::signed(&file)?);
    let call = context.call(AnswerFileRequest { account, virtual_account, document }, InstancesClient::answer);
    save(&answer.unwrap_or_else(|| file.with_extension("answer.json")), call, context).await
}

/// Creates the file first, because the call can grant licenses.
pub async fn save(
    path: &Path,
    call: impl Future<Output = Result<AnswerFile, CliError>>,
    context: &Context,
) -> Result<(), CliError> {
    let failed = |error: std::io::Error| {
        CliError::failed(format!("cannot write {}", path.display()))
            .because(error.to_string())
            .hint("run the same command with a new file name")
    };
    let mut out = File::create_new(path).map_err(failed)?;
    let answer = match call.await {
        Ok(answer) => answer,
        Err(error) => return std::fs::remove_file(path).map_err(failed).and(Err(error)),
    };
    out.write_all(answer.document.as_bytes()).and_then(|()| out.sync_all()).map_err(failed)?;
    context.done(
        &format!("{}\nThe response is in {}. Import it on the product.", answer.summary.join("\n"), path.display()),
        &answer,
    );
    if answer.refused { Err(CliError::failed("the request was refused in whole or in part")) } else { Ok(()) }
}
