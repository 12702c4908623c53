//! `licraft ha deploy`.

use super::super::Context;
use super::super::checks::Checks;
use super::super::client::Client;
use super::super::error::CliError;
use super::super::stream;
use super::super::terminal::Yes;
use crate::cli::console::errln;
use license::{Settings, Stranded};
use proto::admin::deploy_reply::Reply;
use proto::admin::{
    AlertsClient, CertificatesClient, ClusterClient, ClusterStatus, DeployRequest, ListAlertsRequest,
    ListTokensRequest, NodeRole, NodeState, ServerCertificates, ShowCertificatesRequest, StatusRequest, TokensClient,
};
use std::process::ExitCode;

/// On the active node: check all nodes, and form the cluster, optionally with a virtual IP or a name.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft ha deploy
  licraft ha deploy --vip 10.0.0.12
  licraft ha deploy --vip 10.0.0.12 --tiebreaker 10.0.0.1
  licraft ha deploy --vip 10.0.0.12,2001:db8::12 --interface ens192
  licraft ha deploy --vip 10.0.0.12 --dry-run
  licraft ha deploy --name licenses.example.com
  licraft ha deploy --name licenses.example.com:9443 --name lm.example.net")]
pub struct Args {
    /// Virtual IP (VIP), or an IPv4 and an IPv6 address separated by a comma. Without --vip and --name, a new cluster
    /// has no shared address, and products find the active node themselves. Either option replaces all current addresses
    /// and names; omit both to keep them.
    #[arg(long, value_name = "ADDR[,ADDR6]", value_delimiter = ',')]
    vip: Vec<std::net::IpAddr>,
    /// Host name in the products' URL, which a load balancer or DNS routes to the active node; may be repeated. Printed
    /// commands use the first name.
    #[arg(long, value_name = "HOST[:PORT]", value_delimiter = ',')]
    name: Vec<String>,
    /// For two nodes without a witness: a router in their subnet, with which the standby takes over by itself.
    #[arg(long, value_name = "ADDRESS")]
    tiebreaker: Option<std::net::IpAddr>,
    /// Network interface for the address. Default: the interface that reaches it.
    #[arg(long, value_name = "IF", help_heading = "Advanced")]
    interface: Option<String>,
    /// Only run the checks.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    yes: Yes,
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    let client = context.active_client().await?;
    let vip: Vec<String> = args.vip.iter().map(ToString::to_string).collect();
    let names = ha::addresses::names::parse(&args.name)?;
    if let Some(warning) = warning(&client, &vip, &names).await? {
        errln!("WARNING: {warning}");
        if !args.dry_run {
            args.yes.confirm("Change the address for products?")?;
        }
    }
    let advice = advice_for_products(&client, &vip, &names).await?;
    let tiebreaker = args.tiebreaker.map(|address| address.to_string()).unwrap_or_default();
    let request =
        DeployRequest { tiebreaker, vip, names, interface: args.interface.unwrap_or_default(), dry_run: args.dry_run };
    let replies = client.direct(request, ClusterClient::deploy).await?;
    let mut checks = Checks::new(context.format);
    let ended = stream::each(replies, "deploying", |reply, spinner| match reply.reply {
        Some(Reply::Step(step)) => {
            spinner.aside(|| checks.flush());
            context.step(spinner, &step.text);
        }
        Some(Reply::Check(check)) => checks.add(check),
        None => {}
    })
    .await;
    checks.finish();
    ended?;
    if !args.dry_run {
        context.say("The cluster is deployed. Check it with `licraft ha status`.");
        if let Some(advice) = advice {
            context.say(&advice);
        }
        // The deployment has succeeded, whatever happens to this call.
        match context.call(ShowCertificatesRequest::default(), CertificatesClient::show).await {
            Ok(certificates) => crate::cli::cert::warn_if_uncovered(&certificates.browsers.unwrap_or_default()),
            Err(_) => errln!("WARNING: the certificate for browsers could not be checked. Run `licraft cert show`."),
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// What happens to the products of a stand-alone server. Their connection strings lead to that node alone.
async fn advice_for_products(client: &Client, vip: &[String], names: &[String]) -> Result<Option<String>, CliError> {
    let status = client.direct(StatusRequest {}, ClusterClient::status).await?;
    let has_standby =
        status.nodes.iter().any(|node| node.name != status.this_node && node.state() != NodeState::Joined);
    let is_deployed = !status.vip_addresses.is_empty() || !status.names.is_empty() || has_standby;
    // Other nodes refuse to deploy, and name the active one.
    if is_deployed || !is_active(&status) {
        return Ok(None);
    }
    if client.direct(ListTokensRequest::default(), TokensClient::list).await?.total == 0 {
        return Ok(None);
    }
    // This host has had a new address lately, so its old one is about to become the virtual IP.
    let alerts = client.direct(ListAlertsRequest::default(), AlertsClient::list).await?.alerts;
    if !vip.is_empty() && alerts.iter().any(|alert| alert.source == Stranded::FORMER_ADDRESS) {
        return Ok(None);
    }
    let old = client.direct(ShowCertificatesRequest::default(), CertificatesClient::show).await?.host_common_name;
    let is_address = old.parse::<std::net::IpAddr>().is_ok();
    Ok(Some(if !is_address && has(names, &old) {
        format!("Next: route {old} to the active node, so that existing products follow a failover.")
    } else if !is_address && names.is_empty() && !vip.is_empty() {
        format!("Next: point {old} at {}, so that existing products follow a failover.", vip.join(" and "))
    } else {
        let own =
            status.nodes.iter().find(|node| node.name == status.this_node).map_or(&old, |node| &node.public_address);
        format!(
            "Products learn the new addresses at their next contact. The status counts those that have not.\n\
             Products with an SDK before 0.7.0 never do. To keep them at their address, give this host a new one,\n\
             and make the old one the virtual IP: licraft ha deploy --vip {own}"
        )
    }))
}

fn is_active(status: &ClusterStatus) -> bool {
    status.nodes.iter().any(|node| node.name == status.this_node && node.role() == NodeRole::Active)
}

/// Warns about the products if the cluster loses an address or a name. `None` if it keeps all.
async fn warning(client: &Client, vip: &[String], names: &[String]) -> Result<Option<String>, CliError> {
    if vip.is_empty() && names.is_empty() {
        return Ok(None);
    }
    let status = client.direct(StatusRequest {}, ClusterClient::status).await?;
    let lost_addresses = status.vip_addresses.iter().filter(|address| !vip.contains(address));
    let lost_names = status.names.iter().filter(|name| !names.contains(name));
    let mut given_up: Vec<String> = lost_addresses.chain(lost_names).cloned().collect();
    // Other nodes refuse to deploy, and name the active one.
    if given_up.is_empty() && names == status.names || !is_active(&status) {
        return Ok(None);
    }
    let products = client.direct(ShowCertificatesRequest::default(), CertificatesClient::show).await?;
    // New names also replace a host common name that was set by hand.
    let common = &products.host_common_name;
    let mut known = status.nodes.iter().map(|node| &node.public_address).chain(&status.vip_addresses);
    let by_hand = !common.is_empty() && !known.any(|host| host == common) && !has(&status.names, common);
    if by_hand && !names.is_empty() && names != status.names && !has(names, common) {
        given_up.push(common.clone());
    }
    Ok((!given_up.is_empty()).then(|| describe(&given_up, vip, names, &products, status.names.is_empty())))
}

fn has(names: &[String], host: &str) -> bool {
    names.iter().any(|name| Settings::host_of(name) == host)
}

/// `know_nodes` says whether products have been told the addresses of the nodes, at which they learn the new address.
fn describe(
    given_up: &[String],
    vip: &[String],
    names: &[String],
    products: &ServerCertificates,
    know_nodes: bool,
) -> String {
    let (old, new, name) = (given_up.join(" and "), [vip, names].concat().join(" and "), &products.host_common_name);
    let change = format!("The address of the cluster changes from {old} to {new}.");
    if products.product_instances == 0 {
        return format!("{change} No product instance is registered.");
    }
    let more = products.product_instances - products.first_product_instances.len() as u64;
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    let keeps_name =
        !name.is_empty() && name.parse::<std::net::IpAddr>().is_err() && (names.is_empty() || has(names, name));
    let then = match keeps_name {
        true if vip.is_empty() => format!("route {name} to the active node"),
        true => format!("change the DNS entry of {name} to {}", vip.join(" and ")),
        false if know_nodes => "check `licraft ha status`, which counts those that cannot follow".to_owned(),
        false => "to let them learn the new address first, keep the old one beside it for a while".to_owned(),
    };
    let who = if know_nodes { "Products with an SDK before 0.7.0" } else { "Products" };
    format!(
        "{change}\nRegistered product instances: {} ({}{more}). {who} that connect through {old} lose their \
         connection.\nNext: {then}.",
        products.product_instances,
        products.first_product_instances.join(", ")
    )
}
