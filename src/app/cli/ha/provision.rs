//! `licraft ha join`.

use super::super::Context;
use super::super::error::CliError;
use super::super::terminal::{Yes, ask_secret, is_interactive, secret};
use proto::admin::{ClusterClient, ProvisionRequest};
use std::process::ExitCode;

/// On a new node: join a cluster with a pairing code.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  LICRAFT_PAIRING_CODE=CODE licraft ha join 10.0.0.5:7440
  LICRAFT_PAIRING_CODE=CODE licraft ha join 10.0.0.5:7440 --witness")]
pub struct JoinArgs {
    /// Address to join, as `licraft ha invite` printed it.
    address: String,
    /// Join as the witness, which votes but serves no licenses. Default: join as the standby.
    #[arg(long)]
    witness: bool,
    /// Pairing code from `licraft ha invite`; `-` reads it from standard input. Default: prompt on the terminal.
    #[arg(long, value_name = "CODE", env = "LICRAFT_PAIRING_CODE", hide_env_values = true, default_value = "")]
    code: String,
    /// Name of this node in the cluster. Default: the name in the configuration file, or secondary-node, witness and so
    /// on.
    #[arg(long, value_name = "NAME", help_heading = "Advanced")]
    name: Option<String>,
    /// If this node has data, set it aside.
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    yes: Yes,
}

pub async fn run(args: JoinArgs, context: &Context) -> Result<ExitCode, CliError> {
    let JoinArgs { address, witness, code, name, replace, yes } = args;
    if replace {
        yes.confirm("This sets the data on this node aside. Continue?")?;
    }
    let code = match code.as_str() {
        "" if is_interactive() => ask_secret("Pairing code: ")?.trim().to_owned(),
        "" => return Err(CliError::usage("the pairing code is missing: use --code or LICRAFT_PAIRING_CODE")),
        _ => secret(code)?,
    };
    let name = name.unwrap_or_default();
    let request = ProvisionRequest { join: address, code, witness, replace, name };
    context.operate("joining", request, ClusterClient::provision).await?;
    let role = if witness { "witness" } else { "standby" };
    let next = "If the cluster is deployed, it adds this node automatically. If not, run\n\
                `licraft ha deploy` on the node that created the code, after all nodes have joined.\n\
                Add --vip ADDRESS for a virtual IP, or --name HOST behind a load balancer";
    context.done(&format!("This node has joined as {role}.\n{next}."), &());
    Ok(ExitCode::SUCCESS)
}
