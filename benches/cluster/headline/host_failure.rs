//! A host failure: the leader's network namespace loses its links, so that not even its kernel answers.

use super::{Run, sides};
use crate::etcd;
use crate::system::{FAILOVER_CLIENTS, FAILOVER_TIME, KILL_AFTER, RETRY_AFTER};
use crate::turns::{self, Figure};
use anyhow::{Context, Result, ensure};
use std::path::Path;
use testkit::cluster::{CLIENT, Cluster, PRIMARY, Topology, VIP, path};
use testkit::lab::{Host, Lab, Net, succeeded};

const ETCD_HOSTS: [(&str, u8); 4] = [("etcd-0", 5), ("etcd-1", 10), ("etcd-2", 15), (CLIENT, 30)];

enum Side {
    Licraft(Box<Cluster>),
    Etcd,
}

/// Returns a table that compares licraft with the baseline and etcd.
pub fn measure(run: &Run, rounds: usize) -> Result<String> {
    ensure!(rustix::process::geteuid().is_root(), "a host failure needs network namespaces, so run this part as root");
    let mut all = vec![("licraft", Side::Licraft(deploy(&run.args.program)))];
    all.extend(run.args.baseline.as_deref().map(|older| ("baseline", Side::Licraft(deploy(older)))));
    all.extend(etcd::version().map(|_| ("etcd", Side::Etcd)));
    let rows = turns::measure(&mut all, rounds, |(_, side), round| {
        let gap_ms = match side {
            Side::Licraft(cluster) => licraft_trial(cluster, &run.args.program, round)?,
            Side::Etcd => etcd_trial()?,
        };
        Ok(vec![Figure::new("host failure", "ms", gap_ms)])
    })?;
    Ok(sides::tabulate(all.iter().map(|(name, _)| *name), &rows))
}

fn deploy(program: &Path) -> Box<Cluster> {
    let mut cluster = Cluster::running(&path(program), Topology::WithWitness.nodes(), "");
    cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP]);
    cluster.licensed();
    Box::new(cluster)
}

fn connect(lab: &Lab, host: &Host, connected: bool) {
    lab.connect(host, Net::Private, connected);
    lab.connect(host, Net::Public, connected);
}

/// `program` generates the load.
fn licraft_trial(cluster: &Cluster, program: &Path, round: usize) -> Result<f64> {
    cluster.normal();
    let leader = cluster.host(&cluster.active());
    let options = format!(
        "--instances {FAILOVER_CLIENTS} --duration {} --request-timeout {} --serial-prefix {round}-",
        FAILOVER_TIME.as_secs(),
        RETRY_AFTER.as_millis()
    );
    let load = cluster.simulate_with(&path(program), &Vec::from_iter(options.split(' ')));
    std::thread::sleep(KILL_AFTER);
    connect(&cluster.lab, &leader, false);
    let report: serde_json::Value = serde_json::from_str(&succeeded("the load", load.wait_with_output()?))?;
    connect(&cluster.lab, &leader, true);
    // A gap is only seen between two grants.
    ensure!(
        report["registrationSeconds"].as_f64() < Some(KILL_AFTER.as_secs_f64()),
        "the load began after the failure"
    );
    ensure!(report["errors"]["unanswered at the end"].is_null(), "the load ended before the failover");
    cluster.normal();
    report["longestGapMs"].as_f64().context("the load's report has no gap")
}

fn etcd_trial() -> Result<f64> {
    let lab = Lab::new(&ETCD_HOSTS);
    let hosts = [0, 1, 2].map(|member| lab.host(ETCD_HOSTS[member].0));
    // The clients' sockets belong to the namespace of this thread.
    lab.host(CLIENT).run(|| {
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let cluster = etcd::Cluster::on_hosts(&hosts).await?;
            cluster.failover(|leader| connect(&lab, &hosts[leader], false)).await
        })
    })
}
