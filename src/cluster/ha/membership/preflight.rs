//! The checks of `ha deploy` before it changes anything: on this node, on the other nodes, and between them.

use crate::member::{LocalMember, admin_channel};
use crate::observation::facts::node_info;
use crate::probing::probe::{self, answers_as_a_product, peer_connector};
use CheckResult::{Failed, Passed, Warning};
use config::{Config, NodeRole, VipDriver, with_port};
use license::{Member, Settings};
use operations::{Deploy, PairMode, Preflight, Progress};
use proto::admin::cluster_client::ClusterClient;
use proto::admin::{Check, CheckResult, PreflightReply, PreflightRequest};
use raft::{CLOCK_TOLERANCE_MS, PeerError};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpStream};
use vip::Usable;

/// The timeout for a connection to another node. It is longer than a connection attempt that
/// may already be in progress.
const REACH: Duration = Duration::from_secs(4);
/// The timeout for all checks on another node.
const THERE: Duration = Duration::from_secs(10);
/// A slower disk sync delays every license noticeably.
const SLOW_BARRIER: Duration = Duration::from_millis(20);
/// Clocks that use a time server differ by far less.
const CLOCK_WORTH_A_WORD_MS: u64 = 1_000;

/// Reports every check. Returns the number of failed ones.
pub(crate) async fn preflight(
    local: &LocalMember,
    request: &Deploy,
    mode: PairMode,
    joined: &[Member],
    progress: &Progress,
) -> usize {
    let mut failed = 0;
    let mut tell = |check: Check| {
        failed += usize::from(!matches!(check.result(), Passed | Warning));
        progress.check(check);
    };
    tell(nodes(joined, local.replica.membership().voters().len(), request, mode));
    match &local.config.vip.driver {
        _ if request.vip.is_empty() => {}
        VipDriver::Bind => {
            tell(check("driver", Passed, "bind: this host must already answer for the virtual IP"));
        }
        VipDriver::Hook { .. } => {
            tell(check("driver", Passed, "hook: the commands in the configuration file move the address"))
        }
        VipDriver::Netlink => {}
    }
    let sets_address = !request.vip.is_empty() && local.config.vip.driver == VipDriver::Netlink;
    if let Some(interface) = request.interface.as_ref().filter(|_| !sets_address) {
        tell(check(
            "interface",
            Warning,
            format!("{interface} is used only by the driver \"netlink\", for a virtual IP"),
        ));
    }
    let state = local.state();
    let members: Vec<&Member> = state.members().filter(|member| !member.is_retired()).collect();
    let (ours, interface) = (&state.settings().vip, request.interface.clone());
    let mut here =
        Preflight { reach: Vec::new(), reach_hosts: Vec::new(), vip: Vec::new(), ours: Vec::new(), interface };
    for address in &request.vip {
        match unfit(*address, &local.config.vip.driver, &members) {
            Some(why) => {
                let is_of_node = members.iter().any(|member| member.public_address == address.to_string());
                let or = if is_of_node { ", or first give that node a new address" } else { "" };
                let detail = format!("{address} {why}; choose a free address in the subnet of the nodes{or}");
                tell(check("virtual address", Failed, detail));
            }
            None if ours.contains(&address.to_string()) => here.ours.push(*address),
            None => here.vip.push(*address),
        }
    }
    // A name cannot lead to an address that is not set yet.
    if here.vip.is_empty() {
        super::name_checks::check_wanted(&request.names).await.into_iter().for_each(&mut tell);
    }
    for host in request.names.iter().map(|name| Settings::host_of(name)).filter(|_| members.len() > 1) {
        if let Some(owner) = members.iter().find(|member| member.public_address == host) {
            let what = format!("{host} is the own address of {}", owner.name);
            tell(check("name", Failed, format!("{what}; choose a name that leads to whichever node is active")));
        }
    }
    at_this_end(&local.config, here.clone()).await.into_iter().for_each(&mut tell);
    // Run them one after the other. Otherwise a node would treat the probe of another node as a
    // host that wants the address.
    let me = local.replica.options().node_id;
    let is_asked_below = |member: &Member| joined.iter().any(|other| other.node_id == member.node_id);
    for member in members.into_iter().filter(|m| !m.witness && m.node_id != me && !is_asked_below(m)) {
        voter_checks(local, &here, member).await.into_iter().for_each(&mut tell);
    }
    let config = &local.config;
    let [own, product] =
        [config.admin.listen, config.https.product].map(|at| with_port(config.public_address(), at.port()));
    let there = Preflight { reach_hosts: vec![config.cluster_address(), own, product], ..here };
    for member in joined {
        member_checks(local, &there, member).await.into_iter().for_each(&mut tell);
    }
    failed
}

/// Why `address` cannot be a virtual address, independent of the interfaces of the nodes.
fn unfit(address: IpAddr, driver: &VipDriver, members: &[&Member]) -> Option<String> {
    let link_local = match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    let has = |member: &&&Member| {
        let cluster_address = member.cluster_address.parse().map(|address: SocketAddr| address.ip());
        net::last_known(&member.public_address).contains(&address) || cluster_address == Ok(address)
    };
    let owner = members.iter().find(has);
    Some(match owner {
        Some(member) => format!("is the own address of {}", member.name),
        None if address.is_unspecified() => "is not the address of a host".into(),
        None if address.is_multicast() => "is a multicast address".into(),
        None if link_local => "is link-local, so products on other links cannot reach it".into(),
        None if address.is_loopback() && *driver != VipDriver::Bind => "is a loopback address".into(),
        None => return None,
    })
}

pub(super) fn check(name: impl Into<String>, result: CheckResult, detail: impl Into<String>) -> Check {
    Check { name: name.into(), result: result.into(), detail: detail.into() }
}

fn nodes(joined: &[Member], voters: usize, request: &Deploy, mode: PairMode) -> Check {
    let (result, detail): (_, String) = match (joined.len(), voters) {
        (0, 1) if request.vip.is_empty() && !request.names.is_empty() => {
            (Warning, "no node has joined: this stays a stand-alone server".into())
        }
        (0, 1) => {
            (Failed, "no node has joined; run `licraft ha invite`, then `licraft ha join` on the new node".into())
        }
        (1, 1) if joined[0].witness => (Failed, "only a witness has joined; provision a standby too".into()),
        (1, 1) if mode == PairMode::Strict => {
            (Warning, "two nodes without a witness: a crash of one stops service".into())
        }
        (1, 1) if mode == PairMode::Continue => {
            (Warning, "two nodes without a witness or a tiebreaker: a crash of the active one stops service".into())
        }
        (n, v) => (Passed, format!("{v} voting, {n} to be added")),
    };
    check("nodes", result, detail)
}

/// Checks a node that has joined: its connection over the cluster address, and its own results.
async fn member_checks(local: &LocalMember, there: &Preflight, member: &Member) -> Vec<Check> {
    let (name, address) = (&member.name, &member.cluster_address);
    let reach = format!("reach {name}");
    // A slow first lookup must not count against the node.
    if let Some(why) = crate::addresses::moved::unresolved(&member.public_address, address).await {
        return vec![check(reach, Failed, why)];
    }
    let info = node_info(member);
    let ask = || local.replica.ask(member.node_id, &info);
    let answer = async {
        match ask().await {
            // This connection attempt may have started before the connection was possible.
            Err(PeerError::Unreachable(_)) => ask().await,
            answer => answer,
        }
    };
    let (report, clock_offset_ms) = match tokio::time::timeout(REACH, answer).await {
        Ok(Ok(answer)) => answer,
        Ok(Err(error)) => return vec![check(reach, Failed, format!("{address}: {error}"))],
        Err(_) => return vec![check(reach, Failed, format!("{address} does not answer within {REACH:?}"))],
    };
    let mut found = vec![
        check(reach, Passed, format!("{address} answers")),
        version(name, &report.version, env!("CARGO_PKG_VERSION")),
        clock(name, clock_offset_ms),
    ];
    if let Some(trouble) = report.trouble {
        found.push(check(format!("health of {name}"), Failed, trouble));
    }
    match checks_on(local, there, member).await {
        Ok(mut more) if more.len() >= there.reach_hosts.len() => {
            // The checks come in the order of the addresses. The last one is the product port of this node.
            let reaches_us = more.remove(there.reach_hosts.len() - 1).result() == Passed;
            found.extend(more);
            if let Some(address) = report.probing.as_ref().and_then(probe::product_port) {
                found.push(product_port(name, address, reaches_us).await);
            }
        }
        Ok(_) => found.push(check(format!("ask {name}"), Failed, "its response contains no checks")),
        Err(why) => found.push(check(format!("ask {name}"), Failed, why)),
    }
    found
}

/// Asks a data node as a product would. If it does not reach this node either, a firewall may separate only the nodes.
async fn product_port(name: &str, address: SocketAddr, reaches_us: bool) -> Check {
    let answer = async { answers_as_a_product(&peer_connector().map_err(|e| e.to_string())?, address, REACH).await };
    let (result, detail) = match answer.await {
        Ok(()) => (Passed, format!("{address} answers")),
        Err(why) if reaches_us => (Failed, format!("{why}; open this port in the firewall of {name}")),
        Err(why) => (Warning, format!("cannot be checked: {why}, and {name} does not reach this port here either")),
    };
    check(format!("products to {name}"), result, detail)
}

/// Whether a data node that already votes could take the address.
async fn voter_checks(local: &LocalMember, here: &Preflight, member: &Member) -> Vec<Check> {
    let name = &member.name;
    let why = match checks_on(local, here, member).await {
        Ok(found) => return found,
        Err(why) => why,
    };
    // A node that is off must not prevent others from joining. But it is not known whether it could take a new address.
    let result = if here.vip.is_empty() { Warning } else { Failed };
    let hint = format!("start it, or remove it: `licraft ha remove {name}`");
    vec![check(format!("ask {name}"), result, format!("{why}; {hint}"))]
}

/// Runs the checks on another node.
async fn checks_on(local: &LocalMember, there: &Preflight, member: &Member) -> Result<Vec<Check>, String> {
    let request = PreflightRequest {
        reach: there.reach_hosts.clone(),
        vip: there.vip.iter().map(ToString::to_string).collect(),
        interface: there.interface.clone().unwrap_or_default(),
        ours: there.ours.iter().map(ToString::to_string).collect(),
        tiebreaker: String::new(),
    };
    Ok(ask_member(local, request, member).await?.checks)
}

pub(super) async fn ask_member(
    local: &LocalMember,
    request: PreflightRequest,
    member: &Member,
) -> Result<PreflightReply, String> {
    let host = &member.public_address;
    let channel = admin_channel(&local.config, &local.node_tls, member.node_id, host).ok_or("no address")?;
    let is_about_tiebreaker = !request.tiebreaker.is_empty();
    let mut client = ClusterClient::new(channel);
    let asked = tokio::time::timeout(THERE, client.preflight(operations::on_behalf(request, "deploy"))).await;
    let why = match asked {
        Ok(Ok(reply)) => return Ok(reply.into_inner()),
        Ok(Err(status)) if is_about_tiebreaker && status.code() == tonic::Code::InvalidArgument => {
            return Err(status.message().to_owned());
        }
        Ok(Err(status)) => status.message().to_owned(),
        Err(_) => format!("no answer within {THERE:?}"),
    };
    Err(format!("{host} port {} (administration): {why}", local.config.admin.listen.port()))
}

/// The checks on this node.
pub async fn at_this_end(config: &Config, request: Preflight) -> Vec<Check> {
    let mut found = Vec::new();
    let addresses: Vec<String> = request.reach.iter().map(ToString::to_string).chain(request.reach_hosts).collect();
    for address in addresses {
        let (result, detail) = match net::dial_within(REACH, &address, TcpStream::connect).await {
            Ok(_) => (Passed, format!("{address} answers")),
            Err(error) => (Failed, format!("{address} does not answer: {error}")),
        };
        found.push(check("reach the active node", result, detail));
    }
    if config.role == NodeRole::Data {
        let vip = request.vip.into_iter().map(|address| (address, false));
        for (address, ours) in vip.chain(request.ours.into_iter().map(|address| (address, true))) {
            found.push(address_free(config, address, ours, request.interface.as_deref()).await);
        }
    }
    found.push(disk(&config.data_dir).await);
    for check in &mut found {
        check.name = format!("{}: {}", config.name, check.name);
    }
    found
}

fn version(name: &str, theirs: &str, ours: &str) -> Check {
    let (result, detail) = match theirs == ours {
        true => (Passed, format!("{name} runs {theirs}, the same as this node")),
        false => (Warning, format!("{name} runs {theirs}, this node {ours}; upgrade the older one soon")),
    };
    check("version", result, detail)
}

fn clock(name: &str, offset_ms: i64) -> Check {
    let (away, side) = (offset_ms.unsigned_abs(), if offset_ms < 0 { "behind" } else { "ahead of" });
    let detail = format!("the clock of {name} is {}.{:03} s {side} this one", away / 1_000, away % 1_000);
    match away {
        0..=CLOCK_WORTH_A_WORD_MS => check("clock", Passed, detail),
        _ if away <= CLOCK_TOLERANCE_MS => check("clock", Warning, format!("{detail}; use NTP on both nodes")),
        _ => check("clock", Failed, format!("{detail}; set them, and use NTP on both nodes")),
    }
}

/// Whether this node could take `address`. An address of the cluster may be in use.
async fn address_free(config: &Config, address: IpAddr, ours: bool, asked: Option<&str>) -> Check {
    let port = config.https.product.port();
    let (result, detail) = match config.vip.driver {
        VipDriver::Netlink => address_usable(config, address, ours, asked).await,
        // Before a command has moved the address to this node, only the cloud knows where it is.
        VipDriver::Hook { .. } => (Passed, format!("your own commands set {address}")),
        VipDriver::Bind if ours => (Passed, format!("{address} is already the virtual IP of this cluster")),
        VipDriver::Bind => match TcpListener::bind(SocketAddr::new(address, port)).await {
            Ok(_) => (Passed, format!("{address} is free on port {port}")),
            Err(e) => (Failed, format!("{address} port {port} cannot be used here: {e}")),
        },
    };
    check("virtual address", result, detail)
}

/// Checks the interface for the address, and asks the link whether another host has it.
async fn address_usable(config: &Config, address: IpAddr, ours: bool, asked: Option<&str>) -> (CheckResult, String) {
    let (own, configured) = (config.address, config.vip.interface.clone());
    let usable = tokio::task::spawn_blocking(move || vip::usable(configured.as_deref(), own, address, ours)).await;
    match usable.unwrap_or_else(|e| Err(std::io::Error::other(e))) {
        Ok(Usable { interface, .. }) if asked.is_some_and(|asked| asked != interface) => {
            let hint = "set `vip.interface` in the configuration files, then restart the nodes";
            (Failed, format!("the configuration file puts {address} on {interface}; {hint}"))
        }
        Ok(Usable { interface, .. }) if ours => {
            (Passed, format!("{address} already belongs to this cluster, and fits {interface}"))
        }
        Ok(Usable { interface, taken_by: None }) => (Passed, format!("{address} is free on {interface}")),
        Ok(Usable { interface, taken_by: Some(other) }) => {
            let what = format!("{address} is in use: {other} answers for it on {interface}");
            (Failed, format!("{what}; choose another address, or change the address of that machine"))
        }
        Err(error) => (Failed, error.to_string()),
    }
}

async fn disk(data_dir: &Path) -> Check {
    let (result, detail) = match barrier(data_dir).await {
        Ok(took) if took > SLOW_BARRIER => {
            (Warning, format!("a disk write took {} ms; every license request waits for one", took.as_millis()))
        }
        Ok(took) => (Passed, format!("a disk write took {:.2} ms", took.as_secs_f64() * 1000.0)),
        Err(error) => (Failed, format!("{error}: is the data directory writable?")),
    };
    check("disk", result, detail)
}

/// The time of one write with a disk sync in the data directory.
async fn barrier(data_dir: &Path) -> std::io::Result<Duration> {
    let path = data_dir.join("barrier-probe");
    let probe = move || {
        let file = std::fs::File::create(&path)?;
        file.set_len(4096)?;
        file.sync_all()?;
        let began = Instant::now();
        std::os::unix::fs::FileExt::write_all_at(&file, &[1; 4096], 0)?;
        file.sync_data()?;
        let took = began.elapsed();
        std::fs::remove_file(&path)?;
        Ok(took)
    };
    tokio::task::spawn_blocking(probe).await.map_err(std::io::Error::other)?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_addresses_need_the_driver_bind() {
        let (loopback, private) = ([127, 0, 0, 12].into(), [10, 0, 0, 12].into());
        assert_eq!(unfit(loopback, &VipDriver::Netlink, &[]).as_deref(), Some("is a loopback address"));
        assert_eq!(unfit(loopback, &VipDriver::Bind, &[]), None);
        assert_eq!(unfit(private, &VipDriver::Netlink, &[]), None);
    }

    #[test]
    fn another_version_and_a_wrong_clock_are_reported() {
        assert_eq!(version("b", "0.1.0", "0.1.0").result(), Passed);
        let older = version("b", "0.1.0", "0.2.0");
        assert_eq!(older.result(), Warning);
        assert_eq!(older.detail, "b runs 0.1.0, this node 0.2.0; upgrade the older one soon");
        for (offset_ms, result) in [(0, Passed), (-900, Passed), (1_001, Warning), (-10_000, Warning), (10_001, Failed)]
        {
            assert_eq!(clock("b", offset_ms).result(), result, "{offset_ms}");
        }
        assert!(clock("b", -61_005).detail.starts_with("the clock of b is 61.005 s behind this one"));
        assert!(clock("b", i64::MIN).detail.contains("behind"));
    }
}
