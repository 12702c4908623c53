//! The checks of a tiebreaker address, before `ha deploy` or a change of the setting stores it.

use super::preflight::{ask_member, check};
use crate::member::LocalMember;
use config::{Config, VipDriver};
use license::Member;
use net::{AdminError, Kind};
use proto::admin::{Check, CheckResult, PreflightRequest};
use std::net::IpAddr;

const NAME: &str = "tiebreaker";
/// A gateway has up to four MAC addresses, and other hosts ask it too.
const FURTHER_REQUESTS: usize = 6;

/// The MAC address that answers this node for `address`.
///
/// # Errors
/// When this node cannot use the address as a tiebreaker.
pub async fn find(config: &Config, address: IpAddr) -> Result<String, AdminError> {
    let unusable = |why: String| AdminError::new(Kind::Invalid, format!("{}: {why}", config.name));
    if config.vip.driver != VipDriver::Netlink {
        return Err(unusable("a tiebreaker needs the virtual IP driver \"netlink\"".into()));
    }
    let (own, interface) = (config.address, config.vip.interface.clone());
    let found = tokio::task::spawn_blocking(move || vip::find_host(interface.as_deref(), own, address)).await;
    found.unwrap_or_else(|error| Err(error.into())).map_err(|error| unusable(error.to_string()))
}

/// Checks an address for the setting.
///
/// # Errors
/// When the cluster cannot use it.
pub async fn need_usable(local: &LocalMember, address: IpAddr) -> Result<(), AdminError> {
    let vip: Vec<IpAddr> = local.state().settings().vip.iter().filter_map(|vip| vip.parse().ok()).collect();
    usable(local, address, &vip).await.map(drop).map_err(|why| {
        AdminError::new(Kind::Invalid, format!("{address} cannot be the tiebreaker"))
            .at(NAME)
            .because(why)
            .hint("choose a router or a switch in the subnet of both nodes, or add a witness instead")
    })
}

/// The check of `ha deploy`, for a cluster that will have these virtual IPs.
pub(super) async fn check_for(local: &LocalMember, address: IpAddr, vip: &[IpAddr]) -> Check {
    let members = local.state().members().filter(|member| !member.is_retired()).count();
    match usable(local, address, vip).await {
        Ok(_) if members > 2 => {
            check(NAME, CheckResult::Warning, "it has no effect while the cluster has a third node")
        }
        Ok(hardware) => check(NAME, CheckResult::Passed, format!("{address} answers both nodes from {hardware}")),
        Err(why) => check(NAME, CheckResult::Failed, format!("{why}; choose a router in the subnet of both nodes")),
    }
}

/// The MAC address of the tiebreaker, or why it cannot be one.
async fn usable(local: &LocalMember, address: IpAddr, vip: &[IpAddr]) -> Result<String, String> {
    if vip.is_empty() {
        return Err("a tiebreaker needs a virtual IP".into());
    }
    if vip.contains(&address) {
        return Err(format!("{address} is the virtual IP"));
    }
    let state = local.state();
    let me = local.replica.options().node_id;
    let others: Vec<&Member> = state.members().filter(|m| !m.is_retired() && !m.witness && m.node_id != me).collect();
    let hardware = find(&local.config, address).await.map_err(|error| error.message)?;
    for other in others {
        let name = &other.name;
        let request = PreflightRequest { tiebreaker: address.to_string(), ..PreflightRequest::default() };
        let theirs = ask_member(local, request, other).await?.tiebreaker_hardware;
        if theirs.is_empty() {
            return Err(format!("{name} runs a version without tiebreakers, so upgrade it first"));
        }
        if !is_same_gateway(&local.config, address, &hardware, &theirs).await {
            return Err(format!("different machines answer for {address}: {hardware} here, and {theirs} on {name}"));
        }
        let Some(public) = net::last_known(&other.public_address).into_iter().next() else { continue };
        find(&local.config, public)
            .await
            .map_err(|error| format!("the nodes are not on one link ({})", error.message))?;
    }
    Ok(hardware)
}

/// Whether the MAC addresses that two nodes have found belong to one gateway. One that balances its load answers with
/// several in turn.
async fn is_same_gateway(config: &Config, address: IpAddr, ours: &str, theirs: &str) -> bool {
    if vip::is_same_gateway(ours, theirs) {
        return true;
    }
    for _ in 0..FURTHER_REQUESTS {
        if find(config, address).await.is_ok_and(|hardware| hardware == theirs) {
            return true;
        }
    }
    false
}
