//! A product on somebody's desk: its default directory, its machine, the company's proxy, and its messages.

use super::checkout::{connect_by_environment, disconnect, with_directory};
use super::outage::intercept;
use super::rule;
use crate::network::{WINDOWS_LOGIN, WRONG_LOGIN};
use crate::run::HOSTS;
use crate::server::{JOB_TOKEN, Server, TOKEN};
use crate::{Rule, Run};
use agent::ConnectionString;
use anyhow::{Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pki::ca::fingerprint;
use serde_json::{Value, json};

pub(super) const RULES: &[Rule] = &[
    rule("desktop.directory", directory, "Without a directory, each product and vendor has a default one."),
    rule("desktop.machine", machine, "Products without their own `sn` send the same `machine`, for each vendor."),
    rule("desktop.machine-id", machine_id, "On Linux, all SDKs compute the same `machine`."),
    rule("desktop.proxy", proxy, "HTTPS_PROXY leads to a public server that the direct way does not reach."),
    rule("desktop.proxy-login", proxy_login, "A proxy's login can have a domain, and an error names a wrong password."),
    rule("desktop.private", private, "A private address, or one in NO_PROXY, never goes to HTTPS_PROXY."),
    rule("desktop.inspection", inspection, "An error names the issuer behind TLS inspection, and a proxy's NTLM."),
    rule("desktop.denial", denial, "A denial says in plain words what has happened, and whom to ask."),
    rule("desktop.unconnected", unconnected, "A value shows that the product has no connection string yet."),
];

fn change_vendor(run: &mut Run) -> Result<()> {
    run.server = Server::new()?;
    run.set("root", &fingerprint(run.server.root.cert_der()));
    Ok(())
}

/// Runs a checkout with the default directory. Returns whether it has registered.
fn registers(run: &mut Run) -> Result<bool> {
    run.ok("checkout - 0 SEAT=1")?;
    let has_registered = run.saw("register").is_ok();
    run.ok("checkin")?;
    run.kill();
    Ok(has_registered)
}

fn directory(run: &mut Run) -> Result<()> {
    // Where a driver has no home directory of its own, earlier runs have left theirs.
    let pid = format!("../CAD/{}", hex::encode(pki::random::bytes::<4>()));
    run.set("pid", &pid);
    connect_by_environment(run, TOKEN);
    ensure!(registers(run)?, "the first start does not register");
    ensure!(!run.path("CAD").exists() && !run.path("home/CAD").exists(), "the product ID leads out of the directory");
    run.set_variable(ConnectionString::VARIABLE, "");
    ensure!(!registers(run)?, "the second start registers again");

    connect_by_environment(run, TOKEN);
    run.set("pid", &pid.replace('/', "_"));
    ensure!(registers(run)?, "another product takes the same directory");

    run.note("another vendor has chosen the same product ID");
    run.set("pid", &pid);
    let first_vendor = std::mem::replace(&mut run.server, Server::new()?);
    run.set("root", &fingerprint(run.server.root.cert_der()));
    ensure!(registers(run)? && !registers(run)?, "the second vendor's product does not keep a registration");
    run.server = first_vendor;
    run.set("root", &fingerprint(run.server.root.cert_der()));
    ensure!(!registers(run)?, "the first vendor's product has lost its registration");
    Ok(())
}

/// The `machine` that a checkout with this directory sends.
fn sent_machine(run: &mut Run, directory: &str) -> Result<Value> {
    run.ok(&format!("checkout {} 0 SEAT=1", run.path(directory).display()))?;
    let request = run.saw("authorize").or_else(|_| run.saw("register").map(|job| job["authorize"].clone()))?;
    run.ok("checkin")?;
    Ok(request["machine"].clone())
}

fn machine(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    let machine = sent_machine(run, "ann")?;
    ensure!(machine.as_str().is_some_and(|hash| hash.len() == 32), "it sends the machine {machine}");
    ensure!(sent_machine(run, "bob")? == machine, "two users of a machine send different ones");
    run.kill();
    ensure!(sent_machine(run, "ann")? == machine, "the second start sends another one");
    connect_by_environment(run, JOB_TOKEN);
    ensure!(sent_machine(run, "job")? == machine, "a job sends another one");

    connect_by_environment(run, TOKEN);
    run.set("sn", "0123456789abcdef");
    ensure!(sent_machine(run, "appliance")?.is_null(), "it overrides the product's own serial number");
    run.set("sn", "");
    change_vendor(run)?;
    ensure!(sent_machine(run, "other")? != machine, "two vendors get the same value");
    Ok(())
}

/// The `machine` of a host with this ID and name.
pub(super) fn machine_hash(run: &Run, id: &str, host: &str) -> String {
    let vendor = hex::encode(pki::sha256(run.server.root.cert_der()));
    let text = format!("licraft machine\n{vendor}\n{id}\n{host}").to_ascii_lowercase();
    hex::encode(&pki::sha256(text.as_bytes())[..16])
}

fn machine_id(run: &mut Run) -> Result<()> {
    let read = |path: &str| std::fs::read_to_string(path).ok();
    let id = read("/etc/machine-id").or_else(|| read("/var/lib/dbus/machine-id")).unwrap_or_default();
    let id = if hex::decode(id.trim()).is_ok() { id.trim() } else { "" };
    let is_name = |line: &str| !line.starts_with('#') && !["", "localhost", "localhost.localdomain"].contains(&line);
    let has_static_name = read("/etc/hostname").is_some_and(|file| file.lines().map(str::trim).any(is_name));
    let has_lasting_id = !id.is_empty() && !std::path::Path::new("/run/machine-id").exists();
    let host = if has_static_name || !has_lasting_id { read("/proc/sys/kernel/hostname") } else { None };
    let expected = machine_hash(run, id, host.unwrap_or_default().trim());
    connect_by_environment(run, TOKEN);
    let sent = sent_machine(run, "ann")?;
    ensure!(sent == expected, "it sends {sent}, and not {expected}");
    Ok(())
}

/// Names a server that only the proxy on the second port knows.
fn behind_proxy(run: &mut Run, login: &str) {
    run.set("url", &format!("https://{}/SmartTransport", HOSTS[1]));
    run.set_variable("HTTPS_PROXY", &format!("http://{login}{}", run.ports[1].address));
}

fn proxy(run: &mut Run) -> Result<()> {
    run.set_variable("HTTPS_PROXY", &format!("http://{}", run.ports[1].address));
    run.register()?;
    ensure!(run.connects.is_empty(), "the proxy comes before the direct way");
    behind_proxy(run, "ann:p%40ss@");
    run.set_variable("NO_PROXY", "localhost:8080,<local>, .example");
    run.ok("request BASE=1")?;
    ensure!(run.connects[0].header("proxy-authorization") == "Basic YW5uOnBAc3M=", "the login is missing");
    run.both_have("BASE", 1)
}

/// The error of a registration that gets nowhere.
fn error(run: &mut Run, code: &str) -> Result<String> {
    let line = run.finish_unserved(&format!("register {TOKEN}"))?;
    ensure!(line.starts_with(&format!("error {code} ")), "expected {code}, but it ends with {line:?}");
    ensure!(run.seen.is_empty(), "the agent has sent a request");
    Ok(line)
}

fn proxy_login(run: &mut Run) -> Result<()> {
    let proxy = run.ports[1].address;
    run.set("proxy", &format!("http://{WRONG_LOGIN}@{proxy}"));
    let line = error(run, "untrusted")?;
    let names_cause = ["proxy", "password", "wrong"].iter().all(|word| line.contains(word));
    ensure!(names_cause && !line.contains(WRONG_LOGIN), "the error is {line:?}");

    run.set("proxy", "");
    run.set_variable("LICRAFT_PROXY", &format!(r"http://CORP\ann:p%40ss@{proxy}"));
    run.register()?;
    let expected = format!("Basic {}", STANDARD.encode(r"CORP\ann:p@ss"));
    let login = run.connects.last().map(|head| head.header("proxy-authorization"));
    ensure!(login.is_some_and(|login| login == expected), r"expected the name CORP\ann and the password p@ss");
    Ok(())
}

fn private(run: &mut Run) -> Result<()> {
    run.set("timeout_ms", "300");
    behind_proxy(run, "");
    run.set_variable("NO_PROXY", "example.com,.invalid");
    error(run, "unreachable")?;
    run.set_variable("NO_PROXY", "");
    // Nothing listens on the port that the system has just chosen.
    let closed = std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    run.set("url", &format!("https://{closed}/SmartTransport,https://localhost:{}/SmartTransport", closed.port()));
    let line = error(run, "unreachable")?;
    ensure!(line.contains("LICRAFT_PROXY"), "the error does not say how to use the proxy: {line:?}");
    ensure!(run.connects.is_empty(), "the proxy has got {}", run.connects[0].line);
    Ok(())
}

fn inspection(run: &mut Run) -> Result<()> {
    behind_proxy(run, &format!("{WINDOWS_LOGIN}@"));
    let line = error(run, "untrusted")?;
    ensure!(line.contains("NTLM") && line.contains("network team"), "the error is {line:?}");
    behind_proxy(run, "");
    intercept(run, 1, "Example Firewall")?;
    let line = error(run, "untrusted")?;
    ensure!(line.contains("Example Firewall") && line.contains("network team"), "the error is {line:?}");
    Ok(())
}

fn denial(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    run.ok(&format!("{} 0 BASE=1", with_directory(run)))?;
    run.ok("checkin")?;
    let sent = run.sends(&format!("{} 0 BASE=1", with_directory(run)), "authorize")?;
    run.serve_changed(sent, |response| {
        response["licenses"] = json!([]);
        response["refused"] =
            json!([{"tag": "BASE", "count": 1, "code": "not-enough-licenses", "cause": "expired", "detail": "A test."}]);
    })?;
    let line = run.finish()?;
    let expected = "The license for BASE has expired. Ask your license administrator to renew it.";
    ensure!(line == format!("error not-enough-licenses {expected}"), "the error is {line:?}");
    run.says("needs-connection", "false")
}

fn unconnected(run: &mut Run) -> Result<()> {
    disconnect(run)?;
    for command in [format!("{} 0 SEAT=1", with_directory(run)), "checkout - 0 SEAT=1".into(), "register".into()] {
        run.fails(&command, "invalid")?;
        run.says("needs-connection", "true")?;
    }
    Ok(())
}
