//! The kernel's counters of packets and connections.

use anyhow::{Context, Result, ensure};
use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::time::Instant;

/// The packets on the loopback interface so far, from all processes in this network namespace.
pub fn loopback_packets() -> Result<f64> {
    let interfaces = fs::read_to_string("/proc/net/dev")?;
    let packets = interfaces.lines().find_map(|line| line.trim().strip_prefix("lo:")?.split_whitespace().nth(1));
    Ok(packets.context("there is no loopback interface")?.parse()?)
}

/// The TCP connections that were accepted in this network namespace so far.
pub fn accepted_connections() -> Result<f64> {
    let counters = fs::read_to_string("/proc/net/snmp")?;
    let mut lines = counters.lines().filter(|line| line.starts_with("Tcp:")).map(str::split_whitespace);
    let (names, values) = lines.next().zip(lines.next()).context("/proc has no TCP counters")?;
    let (_, value) =
        names.zip(values).find(|(name, _)| *name == "PassiveOpens").context("/proc has no PassiveOpens")?;
    Ok(value.parse()?)
}

/// The open connections to a port, by their addresses, with the packets of both directions so far.
pub fn connections(port: u16) -> Result<BTreeMap<String, f64>> {
    let args = format!("--tcp --info --numeric --oneline --no-header state established sport = :{port}");
    let output = Command::new("ss").args(args.split(' ')).output().context("running ss (Debian: `iproute2`)")?;
    ensure!(output.status.success(), "ss failed: {}", String::from_utf8_lossy(&output.stderr));
    let connection = |line: &str| {
        let addresses = line.split_whitespace().skip(2).take(2).collect();
        let counters = line.split_whitespace().filter_map(|word| word.split_once(':'));
        let packets = counters.filter(|(name, _)| matches!(*name, "segs_in" | "segs_out"));
        Ok((addresses, packets.map(|(_, count)| count.parse::<f64>()).sum::<Result<f64, _>>()?))
    };
    String::from_utf8(output.stdout)?.lines().map(connection).collect()
}

/// The result of `work`, and the packets per second meanwhile on the connections to a port that are open at the end.
pub fn packet_rate<T>(port: u16, work: impl FnOnce() -> Result<T>) -> Result<(T, f64)> {
    let before = connections(port)?;
    let began = Instant::now();
    let result = work()?;
    let after = connections(port)?;
    let packets: f64 = after.iter().map(|(addresses, count)| count - before.get(addresses).unwrap_or(&0.0)).sum();
    ensure!(packets > 0.0, "ss shows no packets on port {port}");
    Ok((result, packets / began.elapsed().as_secs_f64()))
}
