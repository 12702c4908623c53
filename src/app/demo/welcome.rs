//! What the demo prints when it is ready: addresses, logins, and commands to try.

use super::RESTART_AFTER;
use super::plan::NODES;
use super::scene::Scene;
use super::vendor::OPERATOR;
use crate::cli::console::outln;
use anyhow::{Context, Result};
use input::shell::word;

pub async fn print(scene: &Scene) -> Result<()> {
    let plan = &scene.plan;
    let active = scene.active().await?;
    let central_login =
        scene.central_password.as_ref().map(|password| format!("   user {OPERATOR}, password {password}"));
    outln!("\nThe demo is running.\n");
    outln!("  Web UI      {}   user admin, password {}", plan.gui_url(), scene.password);
    outln!("  Central     https://{}/{}", plan.central_listen(), central_login.unwrap_or_default());
    outln!("  Products    {}", plan.product_url());
    outln!("  CA file     {}", scene.ca_file().display());
    outln!("  Data        {}", plan.dir.display());
    outln!("  Processes   {}", scene.process_ids());

    // Use the name with which the demo was called: a new build is not in the PATH.
    let licraft = word(std::env::args().next().unwrap_or_else(|| "licraft".to_owned()));
    outln!("\nIn a second terminal, paste the export line, then license a product of your own:");
    outln!("  {}", export_line(scene)?);
    outln!(r#"  {licraft} agent register --dir "$WORK/mine" --sn 1"#);
    outln!(r#"  {licraft} agent request --dir "$WORK/mine" --license ESSENTIAL=1"#);
    outln!("\nLook around:");
    for command in ["status", "license list", "alert list", "seat list", "report show denials", "central renewals"] {
        outln!("  {licraft} {command}");
    }
    if scene.central_password.is_none() {
        outln!("  {licraft} central user create {OPERATOR}      # a login for central");
    }
    if let Some(pid) = scene.pid(&active) {
        outln!("\nTest a failover:");
        outln!("  kill -9 {pid}      # {active} is active: the other node takes over in about a second");
    }
    outln!("\nThe demo restarts a dead node as standby after {} s. Ctrl-C ends everything.", RESTART_AFTER.as_secs());
    Ok(())
}

/// The variables for the command line and for the examples of the SDK guide.
fn export_line(scene: &Scene) -> Result<String> {
    let plan = &scene.plan;
    let ca_file = std::fs::read(scene.ca_file()).context("reading the CA file")?;
    let ca = agent::message::pins(&pki::ca::certificates_from_pem(&ca_file)?);
    let root = hex::encode(scene.root_pin()?.fingerprint().context("the demo has no vendor root")?);
    let url = plan.product_url();
    let token = &scene.token;
    let connection = agent::ConnectionString::new(&url, &ca, token, false);
    // Both data nodes, so that commands still work after one is killed.
    let data_nodes = NODES.iter().filter(|node| !node.witness);
    let endpoints: Vec<_> = data_nodes.map(|node| format!("unix:{}", plan.socket(node).display())).collect();
    Ok(format!(
        "export WORK={} LICRAFT_ENDPOINT={} LICRAFT_CENTRAL_DIR={} LICRAFT_CONNECTION={connection} \
         URL={url} CA={ca} TOKEN={token} VENDOR_ROOT={root}",
        word(plan.dir.display()),
        word(endpoints.join(",")),
        word(plan.central_dir().display()),
    ))
}
