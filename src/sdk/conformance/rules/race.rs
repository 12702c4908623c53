//! Nobody waits for an address that is dead or silent, and a request that is sent twice counts once.

use super::checkout::{connection, with_directory};
use super::rule;
use crate::Rule;
use crate::network::{DEAD_HOST, DeadPort};
use crate::run::Run;
use crate::server::{JOB_TOKEN, Reply, TOKEN};
use agent::ConnectionString;
use anyhow::{Result, anyhow, ensure};
use std::net::TcpListener;
use std::time::{Duration, Instant};

pub(super) const RULES: &[Rule] = &[
    rule("race.dead", dead, "An address that drops each connection attempt costs at most half a second."),
    rule("race.silent", silent, "So does an address that accepts the connection and stays silent."),
    rule("race.proxy", proxy, "So does a dead address behind a proxy."),
    rule("race.request", request, "A silent request goes to the next address too, stays open, and counts once."),
    rule("checkout.race", job, "A job that may not wait still finds a standby that takes over from a silent node."),
];

/// With several bad addresses, the load of this machine matters less than the timeout.
const BAD: u32 = 6;

/// Registers at the address that follows `bad`.
fn passes(run: &mut Run, bad: impl Iterator<Item = String>) -> Result<()> {
    const EACH: Duration = Duration::from_millis(500);
    const START: Duration = Duration::from_secs(5);
    let urls = Vec::from_iter(bad.chain([run.ports[0].url()]));
    run.set("url", &urls.join(","));
    run.says("state", "unregistered")?;
    let began = Instant::now();
    let sent = run.sends(&format!("register {TOKEN}"), "time")?;
    ensure!(began.elapsed() < BAD * EACH + START, "{BAD} such addresses took {:?}", began.elapsed());
    run.serve(sent)?;
    run.ends("ok")
}

fn dead(run: &mut Run) -> Result<()> {
    let ports = (0..BAD).map(|_| DeadPort::open()).collect::<Result<Vec<_>>>()?;
    passes(run, ports.iter().map(DeadPort::url))
}

/// The kernel accepts connections for the listener, as it does for a process that hangs.
fn silent_port() -> Result<(TcpListener, String)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let url = format!("https://{}/SmartTransport", listener.local_addr()?);
    Ok((listener, url))
}

fn silent(run: &mut Run) -> Result<()> {
    let ports = (0..BAD).map(|_| silent_port()).collect::<Result<Vec<_>>>()?;
    passes(run, ports.iter().map(|(_, url)| url.clone()))
}

fn proxy(run: &mut Run) -> Result<()> {
    run.set("proxy", &format!("http://{}", run.ports[0].address));
    passes(run, (1..=BAD).map(|port| format!("https://{DEAD_HOST}:{port}/SmartTransport")))
}

fn request(run: &mut Run) -> Result<()> {
    run.set("url", &format!("{},{}", run.ports[0].url(), run.ports[1].url()));
    run.register()?;
    for (count, first_responds) in [(1, true), (2, false)] {
        let first = run.sends(&format!("request SEAT={count}"), "authorize")?;
        let first_reply = run.execute(&first)?;
        let second = run.expect("authorize")?;
        ensure!(second.post.to != first.post.to, "the silent address was asked again");
        ensure!(second.post.body == first.post.body, "the first request was given up");
        let second_reply = run.execute(&second)?;
        let (sent, reply, _silent) =
            if first_responds { (first, first_reply, second) } else { (second, second_reply, first) };
        run.reply(sent, &reply);
        run.ends("ok")?;
        ensure!(run.seen.len() == 1, "the response was not taken");
        run.both_have("SEAT", count)?;
    }
    Ok(())
}

fn job(run: &mut Run) -> Result<()> {
    /// Longer than a checkout without a time limit waits for a server that has never responded.
    const TAKEOVER: Duration = Duration::from_secs(3);
    let (listener, _) = silent_port()?;
    let standby = run.ports[0].address.to_string();
    let string = connection(run, JOB_TOKEN).replace(&standby, &format!("{},{standby}", listener.local_addr()?));
    run.set_variable(ConnectionString::VARIABLE, &string);
    run.start(&format!("{} 0 SEAT=1", with_directory(run)))?;
    let mut begun = None;
    loop {
        let sent = run.next()?.map_err(|line| anyhow!("the job has ended in the takeover: {line}"))?;
        if begun.get_or_insert_with(Instant::now).elapsed() >= TAKEOVER {
            run.serve(sent)?;
            run.ends("ok")?;
            let known = &run.saw("register")?["known_addresses"];
            ensure!(*known == serde_json::json!([listener.local_addr()?, standby]), "`known_addresses` is {known}");
            ensure!(run.server.in_use("SEAT") == 1, "the job holds {} seats", run.server.in_use("SEAT"));
            return Ok(());
        }
        run.reply(sent, &Reply::problem(503, "standby"));
    }
}
