//! `licraft ha deploy`.

use super::super::Context;
use super::super::checks::Checks;
use super::super::client::Client;
use super::super::error::CliError;
use super::super::stream;
use super::super::terminal::Yes;
use proto::admin::certificates_client::CertificatesClient;
use proto::admin::cluster_client::ClusterClient;
use proto::admin::deploy_reply::Reply;
use proto::admin::{DeployRequest, NodeRole, ServerCertificates, ShowCertificatesRequest, StatusRequest};
use std::process::ExitCode;

/// On the active node: check all nodes, form the cluster, and set the virtual address.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft ha deploy --vip 10.0.0.12
  licraft ha deploy --vip 10.0.0.12,2001:db8::12 --interface ens192
  licraft ha deploy --vip 10.0.0.12 --dry-run
  licraft ha deploy")]
pub struct Args {
    /// Virtual address, or an IPv4 and an IPv6 address separated by a comma. Required the first time. Later, the
    /// default is the present address.
    #[arg(long, value_name = "ADDR[,ADDR6]", value_delimiter = ',')]
    vip: Vec<std::net::IpAddr>,
    /// Network interface for the address. Default: the interface that reaches it.
    #[arg(long, value_name = "IF")]
    interface: Option<String>,
    /// Only run the checks.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    yes: Yes,
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    let client = context.client().await?;
    let vip: Vec<String> = args.vip.iter().map(ToString::to_string).collect();
    if let Some(warning) = warning(&client, &vip).await? {
        eprintln!("WARNING: {warning}");
        if !args.dry_run {
            args.yes.confirm("Change the virtual address?")?;
        }
    }
    let request = DeployRequest { vip, interface: args.interface.unwrap_or_default(), dry_run: args.dry_run };
    let replies = client.direct(request, |c, r| async move { ClusterClient::new(c).deploy(r).await }).await?;
    let mut checks = Checks::new(context.format);
    let ended = stream::each(replies, "deploying", |reply, spinner| match reply.reply {
        Some(Reply::Step(step)) => context.step(spinner, &step.text),
        Some(Reply::Check(check)) => spinner.aside(|| checks.add(check)),
        None => {}
    })
    .await;
    checks.finish();
    ended?;
    if !args.dry_run {
        context.say("The cluster is deployed. Check it with `licraft ha status`.");
    }
    Ok(ExitCode::SUCCESS)
}

/// Warns about the products if the cluster loses an address. `None` if it keeps all addresses.
async fn warning(client: &Client, vip: &[String]) -> Result<Option<String>, CliError> {
    if vip.is_empty() {
        return Ok(None);
    }
    let status = client.direct(StatusRequest {}, |c, r| async move { ClusterClient::new(c).status(r).await }).await?;
    let given_up: Vec<String> = status.vip_addresses.into_iter().filter(|address| !vip.contains(address)).collect();
    // Other nodes refuse to deploy, and name the active one.
    let active = status.nodes.iter().any(|node| node.name == status.this_node && node.role() == NodeRole::Active);
    if given_up.is_empty() || !active {
        return Ok(None);
    }
    let asked = ShowCertificatesRequest::default();
    let products = client.direct(asked, |c, r| async move { CertificatesClient::new(c).show(r).await }).await?;
    Ok(Some(describe(&given_up, vip, &products)))
}

fn describe(given_up: &[String], vip: &[String], products: &ServerCertificates) -> String {
    let (old, new, name) = (given_up.join(" and "), vip.join(" and "), &products.host_common_name);
    let change = format!("The virtual address of the cluster changes from {old} to {new}.");
    if products.product_instances == 0 {
        return format!("{change} No product instance is registered.");
    }
    let more = products.product_instances - products.first_product_instances.len() as u64;
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    let (place, then) = match name.is_empty() || given_up.contains(name) {
        true => (&old, format!("change the URL of each product to https://{}/…", host(&vip[0]))),
        false => (name, format!("change the DNS entry of {name} to {new}")),
    };
    format!(
        "{change}\nRegistered product instances: {} ({}{more}). They use {place}, which stops working after the \
         change.\nNext: run `licraft sync now`, so that central certifies the new address; then {then}.",
        products.product_instances,
        products.first_product_instances.join(", ")
    )
}

/// The address as it is written in a URL.
fn host(address: &str) -> String {
    if address.contains(':') { format!("[{address}]") } else { address.to_owned() }
}
