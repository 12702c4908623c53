//! The loss of a host in each topology, as a product with the defaults of the Python SDK sees it.

use super::Run;
use crate::report::{Runs, table};
use crate::system::KILL_AFTER;
use anyhow::{Context, Result, ensure};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;
use testkit::cluster::{CLIENT, Cluster, PRIMARY, SECONDARY, VIP, WITNESS, path, text};
use testkit::lab::Net;

const PRODUCT: &str = include_str!("../../network/product.py");
/// The product also waits for the grant that is open at the end of this time.
const PRODUCT_SECONDS: &str = "4";
const TOPOLOGIES: [(&str, &[&str]); 2] = [
    ("two data nodes and a witness", &[PRIMARY, SECONDARY, WITNESS]),
    ("two data nodes and a tiebreaker", &[PRIMARY, SECONDARY]),
];

pub fn measure(run: &Run) -> Result<String> {
    ensure!(rustix::process::geteuid().is_root(), "a host failure needs network namespaces, so run this part as root");
    let sdk = run.args.python_sdk.as_deref().context("this part needs --python-sdk")?;
    let rounds = run.rounds(6);
    let mut rows = Vec::new();
    for (name, nodes) in TOPOLOGIES {
        let mut row = vec![name.to_owned()];
        for is_active_lost in [true, false] {
            // Each trial has its own cluster, because a pair waits longer for a standby that it keeps losing.
            let gaps = (0..rounds).map(|_| trial(deploy(&run.args.program, nodes), sdk, is_active_lost));
            row.push(Runs(gaps.collect::<Result<_>>()?).summary("ms"));
        }
        rows.push(row);
    }
    Ok(format!(
        "### Takeover\n\n\
         This is the longest interruption for a product with the Python SDK's default settings, when a host loses \
         power. Rounds: {rounds}.\n\n{}",
        table(&["topology", "the active node is lost", "the standby is lost"], rows)
    ))
}

fn deploy(program: &Path, nodes: &[&str]) -> Cluster {
    let mut cluster = Cluster::running(&path(program), nodes, "");
    let tiebreaker = cluster.host(CLIENT).address().to_string();
    let option = if nodes.contains(&WITNESS) { &[][..] } else { &["--tiebreaker", &tiebreaker] };
    cluster.run(PRIMARY, &[&["ha", "deploy", "--vip", VIP], option].concat());
    cluster.licensed();
    cluster.normal();
    cluster
}

/// Returns the longest time without a grant, in milliseconds.
fn trial(mut cluster: Cluster, sdk: &Path, is_active_lost: bool) -> Result<f64> {
    let token = cluster.json(PRIMARY, &["token", "create", "--account", "TEST-1"]);
    let is_primary_lost = (cluster.active() == PRIMARY) == is_active_lost;
    let lost = if is_primary_lost { PRIMARY } else { SECONDARY };
    let mut command = cluster.host(CLIENT).command("python3");
    command.args(["-c", PRODUCT, PRODUCT_SECONDS]).stdout(Stdio::piped());
    let mut product = command.env("PYTHONPATH", sdk).env("LICRAFT_CONNECTION", text(&token, "connection")).spawn()?;
    let mut lines = BufReader::new(product.stdout.take().context("the product has no output")?).lines();
    lines.next().context("the product did not get its first license")??;

    std::thread::sleep(KILL_AFTER);
    for net in [Net::Public, Net::Private] {
        cluster.lab.connect(&cluster.host(lost), net, false);
    }
    cluster.kill(lost);
    let longest = lines.next().context("the product has failed")??.parse()?;
    ensure!(product.wait()?.success(), "the product has failed");
    Ok(longest)
}
