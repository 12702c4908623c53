//! The loss of a host in each topology, as a product with the defaults of the Python SDK sees it.

use super::Run;
use crate::report::{Runs, table};
use crate::system::KILL_AFTER;
use anyhow::{Context, Result, ensure};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;
use testkit::cluster::{CENTRAL, CLIENT, Cluster, PRIMARY, SECONDARY, VIP, WITNESS, path, text};
use testkit::lab::{Net, succeeded};

const PRODUCT: &str = include_str!("../../network/product.py");
/// The product also waits for the grant that is open at the end of this time.
const PRODUCT_SECONDS: &str = "4";
const THREE: &[&str] = &[PRIMARY, SECONDARY, WITNESS];
const PAIR: &[&str] = &[PRIMARY, SECONDARY];

struct Site {
    name: &'static str,
    nodes: &'static [&'static str],
    has_vip: bool,
    instances: usize,
}

const SITES: [Site; 4] = [
    Site { name: "two data nodes and a witness", nodes: THREE, has_vip: false, instances: 0 },
    Site { name: "the same with a virtual IP", nodes: THREE, has_vip: true, instances: 0 },
    Site { name: "two data nodes and a tiebreaker", nodes: PAIR, has_vip: true, instances: 0 },
    Site { name: "the same with 100,000 product instances", nodes: PAIR, has_vip: true, instances: 100_000 },
];

/// A column of the table.
struct Trial {
    heading: &'static str,
    /// The first argument of product.py.
    product: &'static str,
    is_active_lost: bool,
    /// It runs in one of this many rounds. Only the worst case of a new `Checkout` needs many.
    period: usize,
}

const TRIALS: [Trial; 3] = [
    Trial { heading: "active node lost: `Agent`", product: "agent", is_active_lost: true, period: 7 },
    Trial { heading: "active node lost: `Checkout`", product: "checkout", is_active_lost: true, period: 1 },
    Trial { heading: "standby lost: `Checkout`", product: "checkout", is_active_lost: false, period: 7 },
];

pub fn measure(run: &Run) -> Result<String> {
    ensure!(rustix::process::geteuid().is_root(), "a host failure needs network namespaces, so run this part as root");
    let sdk = run.args.python_sdk.as_deref().context("this part needs --python-sdk")?;
    let rounds = run.rounds(20);
    let mut builds = vec![("", run.args.program.as_path(), sdk)];
    if let Some(baseline) = &run.args.baseline {
        let sdk = run.args.baseline_python_sdk.as_deref().context("--baseline needs --baseline-python-sdk")?;
        builds.push((" (baseline)", baseline, sdk));
    }
    let mut rows = Vec::new();
    for (site, (label, program, sdk)) in SITES.iter().flat_map(|site| builds.iter().map(move |build| (site, build))) {
        let mut cluster = deploy(run, program, site)?;
        let mut gaps = TRIALS.map(|_| Runs::default());
        // The trials take turns, because an active node waits longer for a standby that it keeps losing.
        for round in 0..rounds {
            for (trial, gaps) in TRIALS.iter().zip(&mut gaps).filter(|(trial, _)| round % trial.period == 0) {
                gaps.0.push(longest_gap_ms(&mut cluster, sdk, trial)?);
            }
        }
        let cells = gaps.iter().map(|gaps| gaps.summary("ms"));
        let row = Vec::from_iter(std::iter::once(format!("{}{label}", site.name)).chain(cells));
        eprintln!("{}", row.join(" | "));
        rows.push(row);
    }
    let rounds = TRIALS.map(|trial| rounds.div_ceil(trial.period).to_string()).join(", ");
    let headings = [&["topology"][..], &TRIALS.map(|trial| trial.heading)].concat();
    Ok(format!(
        "### Takeover\n\n\
         This is the longest time without a license when a host loses power, with the Python SDK's default settings. \
         The `Agent` is registered and keeps its connection. Each `Checkout` starts anew, as a product does when a \
         user opens it. Rounds of each column: {rounds}.\n\n{}",
        table(&headings, rows)
    ))
}

fn deploy(run: &Run, program: &Path, site: &Site) -> Result<Cluster> {
    let program = path(program);
    let mut cluster = Cluster::running(&program, site.nodes, "");
    let tiebreaker = cluster.host(CLIENT).address().to_string();
    let mut command = vec!["ha", "deploy"];
    if site.has_vip {
        command.extend(["--vip", VIP]);
    }
    if site.nodes == PAIR {
        command.extend(["--tiebreaker", &tiebreaker]);
    }
    cluster.run(PRIMARY, &command);
    cluster.licensed();
    cluster.normal();
    if site.instances > 0 {
        let instances = if run.args.quick { site.instances / 100 } else { site.instances }.to_string();
        let unlimited = cluster.json(PRIMARY, &["token", "create", "--account", "TEST-1", "--max-uses", "0"]);
        cluster.token = text(&unlimited, "token");
        // One request for each instance, so that each holds a license.
        let options = ["--instances", &instances, "--requests", &instances, "--duration", "600", "--verify", "0"];
        succeeded("the registrations", cluster.simulate_with(&program, &options).wait_with_output()?);
    }
    Ok(cluster)
}

/// Cuts the power of one host beneath a product, and then restores the cluster.
fn longest_gap_ms(cluster: &mut Cluster, sdk: &Path, trial: &Trial) -> Result<f64> {
    let token = cluster.json(PRIMARY, &["token", "create", "--account", "TEST-1"]);
    let is_primary_lost = (cluster.active() == PRIMARY) == trial.is_active_lost;
    let lost = if is_primary_lost { PRIMARY } else { SECONDARY };
    let connect = |cluster: &Cluster, is_connected| {
        for net in [Net::Public, Net::Private] {
            cluster.lab.connect(&cluster.host(lost), net, is_connected);
        }
    };
    let mut command = cluster.host(CLIENT).command("python3");
    command
        .args(["-c", PRODUCT, trial.product, PRODUCT_SECONDS])
        .arg(cluster.folder(CENTRAL).join("vendor-root.pem"))
        .stdout(Stdio::piped());
    let mut product = command.env("PYTHONPATH", sdk).env("LICRAFT_CONNECTION", text(&token, "connection")).spawn()?;
    let mut lines = BufReader::new(product.stdout.take().context("the product has no output")?).lines();
    lines.next().context("the product did not get its first license")??;

    std::thread::sleep(KILL_AFTER);
    connect(cluster, false);
    cluster.kill(lost);
    let longest = lines.next().context("the product has failed")??.parse()?;
    ensure!(product.wait()?.success(), "the product has failed");

    connect(cluster, true);
    cluster.start(lost);
    cluster.normal();
    Ok(longest)
}
