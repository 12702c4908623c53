//! What the operator sets in the environment: the connection strings of several vendors, and a proxy.

use super::checkout::{connection, with_directory};
use super::rule;
use crate::network::{SLOW_LOGIN, WRONG_LOGIN};
use crate::run::HOSTS;
use crate::server::TOKEN;
use crate::{Rule, Run};
use agent::ConnectionString;
use anyhow::{Context, Result, ensure};

pub(super) const RULES: &[Rule] = &[
    rule("environment.vendors", vendors, "A product finds its own connection string by the vendor mark."),
    rule("environment.foreign", foreign, "It never uses the connection string of another vendor."),
    rule("environment.seats", seats, "Even without a root, it inherits no seats of another vendor than its token's."),
    rule("environment.proxy", proxy, "It follows LICRAFT_PROXY and LICRAFT_NO_PROXY, and stores neither."),
    rule("environment.latency", latency, "Its timeouts allow for a proxy and a round trip of one second."),
];

const PLAIN: &str = ConnectionString::VARIABLE;
const OWN: &str = "LICRAFT_CONNECTION_OWN";
const SECOND: &str = "LICRAFT_CONNECTION_SECOND";
const OTHER: &str = "LICRAFT_CONNECTION_OTHER";
const UNRELATED: &str = "LICRAFT_CONNECTION_TIMEOUT";
const PROXY: &str = "LICRAFT_PROXY";
const NO_PROXY: &str = "LICRAFT_NO_PROXY";
/// A part of the tokens and passwords that no message may show.
const SECRET: &str = "s3cret";

fn own_string(run: &mut Run) -> String {
    let token = run.server.marked_token.clone();
    connection(run, &token)
}

/// A string for the second port, with a token that the server does not know.
fn unknown_string(run: &mut Run, root_der: &[u8]) -> String {
    let text = connection(run, &agent::marked_token(root_der, &format!("{SECRET:x<43}")));
    text.replace(&run.ports[0].address.to_string(), &run.ports[1].address.to_string())
}

/// The driver must exit with a message that names these variables.
fn rejects(run: &mut Run, names: &[&str]) -> Result<()> {
    ensure!(run.value("state").is_err(), "the agent accepts {names:?}");
    run.await_printed(names)?;
    ensure!(!run.has_printed(SECRET), "the error shows a secret");
    Ok(())
}

fn vendors(run: &mut Run) -> Result<()> {
    let own = own_string(run);
    let other = unknown_string(run, b"another root");
    let unmarked = connection(run, "an-unknown-token");
    for (name, value) in [(PLAIN, &*unmarked), (OTHER, &other), (OWN, &own), (SECOND, &own), (UNRELATED, "5")] {
        run.set_variable(name, value);
    }
    run.ok("register")?;

    let root = run.server.root.cert_der().to_vec();
    let second = unknown_string(run, &root);
    run.set_variable(SECOND, &second);
    rejects(run, &[OWN, SECOND])?;
    run.set_variable(PLAIN, &own);
    run.ok("register")
}

fn foreign(run: &mut Run) -> Result<()> {
    let other = unknown_string(run, b"another root");
    let unmarked = connection(run, TOKEN);
    for (name, value) in [(PLAIN, &*other), (SECOND, &unmarked), (UNRELATED, "5")] {
        run.set_variable(name, value);
    }
    let checkout = format!("{} 600000 BASE=1", with_directory(run));
    for command in ["register", &checkout] {
        run.start(command)?;
        let line = run.finish()?;
        ensure!(run.seen.is_empty(), "`{command}` has sent a request");
        ensure!(line.starts_with("error untrusted"), "expected the code untrusted, not {line:?}");
        ensure!(line.contains(SECOND) && line.contains(UNRELATED), "the error does not name the skipped variables");
        ensure!(!line.contains(SECRET) && !line.contains(TOKEN), "the error shows a token");
    }

    let own = own_string(run);
    run.set_variable(OWN, &own);
    run.ok(&checkout)?;
    run.ok("checkin")?;
    run.note("only the state directory tells the vendor and the server");
    run.set_variable(OWN, "");
    run.set("root", "any");
    let sent = run.sends(&checkout, "authorize")?;
    ensure!(sent.post.to == run.ports[0].address, "the product has moved to the other vendor's server");
    run.serve(sent)?;
    run.ends("ok")
}

fn seats(run: &mut Run) -> Result<()> {
    super::inherit::wrapped(run)?;
    run.set("root", "any");
    for (text, count) in [(unknown_string(run, b"another root"), "0"), (own_string(run), "2")] {
        run.set_variable(PLAIN, &text);
        run.says("count SEAT", count)?;
    }
    Ok(())
}

fn proxy(run: &mut Run) -> Result<()> {
    let working = format!("http://ann:{SECRET}@{}", run.ports[1].address);
    let refusing = format!("http://{WRONG_LOGIN}@{}", run.ports[1].address);
    run.set_variable("HTTPS_PROXY", &refusing);
    run.set_variable(PROXY, &working);
    run.set_variable(NO_PROXY, "27.0.0.1, .example, [::1], 127.128.0.0/9, ::/0");
    run.register()?;
    ensure!(!run.connects.is_empty(), "the agent ignores {PROXY}");
    for (path, content) in run.files()? {
        ensure!(!String::from_utf8_lossy(&content).contains(SECRET), "the proxy is stored in {}", path.display());
    }

    run.set_variable(PROXY, &refusing);
    run.set_variable(NO_PROXY, &format!("*.example, {}", HOSTS[0]));
    run.ok("request BASE=1").context("the server is an exception")?;
    run.set_variable(NO_PROXY, "127.0.0.0/9");
    run.ok("request BASE=3").context("the server's subnet is an exception")?;

    run.set_variable(PROXY, &working.replace("http", "socks5"));
    rejects(run, &[PROXY])?;
    run.set("proxy", &working);
    run.connects.clear();
    run.ok("request BASE=2")?;
    ensure!(!run.connects.is_empty(), "the setting does not win over the variables");
    Ok(())
}

fn latency(run: &mut Run) -> Result<()> {
    run.register()?;
    run.set_variable(PROXY, &format!("http://{SLOW_LOGIN}@{}", run.ports[1].address));
    run.set("timeout_ms", "45000");
    run.ok("request BASE=1")?;
    ensure!(!run.connects.is_empty(), "the agent ignores {PROXY}");
    Ok(())
}
