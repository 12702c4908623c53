//! How an agent learns the addresses of its server, and finds the active node among them.

use super::checkout::{connection, with_directory};
use super::rotation::{lineage, own_chain};
use super::trust::{forged, other_account};
use super::{MINUTE, rule};
use crate::Rule;
use crate::run::{Run, Sent};
use crate::server::{Reply, TOKEN};
use agent::message::pins;
use agent::{ConnectionString, Directory};
use anyhow::{Context, Result, ensure};
use serde_json::json;
use std::net::SocketAddr;
use std::time::Instant;

pub(super) const RULES: &[Rule] = &[
    rule("addresses.learned", learned, "It stores the addresses of signed responses, and keeps the operator's."),
    rule("addresses.renewal", renewal, "It learns addresses from the renewal of a seat."),
    rule("addresses.standby", standby, "It follows the addresses in the error of a standby."),
    rule("addresses.old-data", old_data, "It passes over a server with older data, unless no other one serves."),
    rule("addresses.reverted", reverted, "It tries the other addresses before it believes an unsigned error."),
    rule("environment.cluster", other_cluster, "A connection string for another cluster replaces the addresses."),
    rule("environment.addresses", added, "A connection string for the same cluster adds its addresses."),
    rule("environment.rotated", rotated, "The same holds if a rotation of the keys has changed the CA in the string."),
];

/// The server signs a response with these addresses.
fn name(run: &mut Run, sent: Sent, addresses: &[SocketAddr], generation: u64) -> Result<()> {
    run.note(format!("the response names {addresses:?}, generation {generation}"));
    run.serve_changed(sent, |response| {
        response["addresses"] = json!(addresses);
        response["generation"] = generation.into();
    })
}

/// Turns requests away as a standby without a list would, until one arrives at `address`.
fn arrives_at(run: &mut Run, address: SocketAddr) -> Result<Sent> {
    let mut attempts = 0;
    while attempts < 4 {
        let sent = run.expect("authorize")?;
        if sent.post.to == address {
            return Ok(sent);
        }
        attempts += u8::from(!sent.is_repeat);
        run.reply(sent, &Reply::problem(503, "standby"));
    }
    anyhow::bail!("no request came to {address}")
}

fn ports(run: &Run) -> [SocketAddr; 2] {
    [run.ports[0].address, run.ports[1].address]
}

fn learned(run: &mut Run) -> Result<()> {
    let [given, other] = ports(run);
    run.register()?;
    ensure!(
        run.saw("register")?["can"].as_array().is_some_and(|can| can.contains(&json!("addresses"))),
        "`can` lacks it"
    );
    forged(run, "names an address, and has a wrong signature", |run, mut response| {
        response["addresses"] = json!([other]);
        other_account(run)?.sign_with(run.server.signer.header(), &response)
    })?;
    run.start("request BASE=2")?;
    ensure!(arrives_at(run, other).is_err(), "the agent has taken an address from a forged response");
    let sent = run.expect("authorize")?;
    name(run, sent, &[other], 1)?;
    run.ends("ok")?;

    run.kill();
    run.start("request BASE=3")?;
    let sent = arrives_at(run, other).context("the learned address was not stored")?;
    name(run, sent, &[other], 1)?;
    run.ends("ok")?;

    run.kill();
    let began = Instant::now();
    let sent = run.sends("request BASE=4", "authorize")?;
    let [at_given, at_other] = run.ports.each_ref().map(|port| port.first_connection_after(began));
    let is_first = at_other.is_some_and(|at_other| at_given.is_none_or(|at_given| at_other < at_given));
    ensure!(is_first, "a new process must start at the address that has served last");
    drop(sent);
    let sent = arrives_at(run, given).context("the operator's address was dropped")?;
    name(run, sent, &[given], 1)?;
    run.ends("ok")?;
    run.start("request BASE=5")?;
    ensure!(arrives_at(run, other).is_err(), "an address that the server no longer names is still used");
    Ok(())
}

fn renewal(run: &mut Run) -> Result<()> {
    let [_, other] = ports(run);
    run.licensed("SEAT=1")?;
    run.pass(21 * MINUTE)?;
    let sent = run.sends("maintain", "renew-seats")?;
    ensure!(sent.payload["addresses"] == true, "the renewal does not ask for the addresses");
    let key = run.seat_key.clone().context("the server has sent no key")?;
    let payload = serde_json::from_slice::<pki::jws::Jws>(&sent.post.body)?.payload_unverified()?;
    let mut directory = Directory::default();
    directory.addresses = vec![other.to_string()];
    let body = key.respond(sent.header.kid.as_deref().unwrap_or_default(), &payload, None, &[], &directory);
    run.reply(sent, &Reply { status: 200, body });
    run.ends("ok")?;
    run.kill();
    run.start("request SEAT=2")?;
    arrives_at(run, other).map(drop)
}

fn standby(run: &mut Run) -> Result<()> {
    let [given, other] = ports(run);
    let sent = run.sends(&format!("register {TOKEN}"), "time")?;
    let mut problem = Reply::problem(503, "standby").json();
    problem["addresses"] = json!([other, given]);
    // The pause is for this node. It must not delay the request to the next one.
    problem["retry_after_ms"] = 60_000.into();
    run.reply(sent, &Reply { status: 503, body: problem.to_string().into() });
    let sent = run.expect("register")?;
    ensure!(sent.post.to == other, "the standby was asked again");
    run.serve(sent)?;
    run.ends("ok")
}

fn old_data(run: &mut Run) -> Result<()> {
    let [copy, real] = ports(run);
    run.register()?;
    let sent = run.sends("request BASE=1", "authorize")?;
    name(run, sent, &[copy, real], 2)?;
    run.ends("ok")?;

    run.note("the first host is restored from an old image");
    let sent = run.sends("request BASE=2", "authorize")?;
    name(run, sent, &[copy], 1)?;
    let sent = run.expect("authorize").context("the agent has taken the older data")?;
    ensure!(sent.post.to == real, "the other address was not tried");
    name(run, sent, &[copy, real], 2)?;
    run.ends("ok")?;

    run.note("the rest of the cluster is lost");
    run.start("request BASE=3")?;
    loop {
        match run.next()? {
            Ok(sent) if sent.post.to == copy => name(run, sent, &[copy], 1)?,
            Ok(sent) => drop(sent),
            Err(line) => break ensure!(line == "ok", "the only server that is left must be used, but: {line}"),
        }
    }
    run.both_have("BASE", 3)
}

fn reverted(run: &mut Run) -> Result<()> {
    run.set("url", &format!("{},{}", run.ports[0].url(), run.ports[1].url()));
    let sent = run.sends(&format!("register {TOKEN}"), "register")?;
    let old = sent.post.to;
    run.note("this host was reverted to a snapshot from before the token");
    run.reply(sent, &Reply::problem(403, "token-unknown"));
    let sent = run.expect("register")?;
    ensure!(sent.post.to != old, "the other address was not tried");
    run.serve(sent)?;
    run.ends("ok")
}

fn other_cluster(run: &mut Run) -> Result<()> {
    let [production, trial] = ports(run);
    let string = connection(run, TOKEN);
    run.set_variable("LICRAFT_CONNECTION", &string);
    run.ok("register")?;
    let sent = run.sends("request BASE=9", "authorize")?;
    run.serve_changed(sent, |response| response["cluster"] = "0".into())?;
    run.ends("ok")?;
    for (count, address, cluster, generation) in [(1, trial, "7", 9), (3, production, "0", 5)] {
        let left = if address == trial { production } else { trial };
        run.set_variable("LICRAFT_CONNECTION", &string.replace(&production.to_string(), &address.to_string()));
        run.start(&format!("request BASE={count}"))?;
        let sent = arrives_at(run, address)?;
        run.serve_changed(sent, |response| {
            response["addresses"] = json!([address]);
            response["cluster"] = cluster.into();
            response["generation"] = generation.into();
        })?;
        ensure!(run.next()?.err().as_deref() == Some("ok"), "the cluster of the new string was passed over");
        run.start(&format!("request BASE={}", count + 1))?;
        ensure!(arrives_at(run, left).is_err(), "an address of the former cluster is still used");
        run.ends("ok")?;
    }
    Ok(())
}

fn added(run: &mut Run) -> Result<()> {
    let [first, second] = ports(run);
    let string = connection(run, TOKEN);
    run.set_variable("LICRAFT_CONNECTION", &string);
    run.ok("register")?;
    run.set_variable("LICRAFT_CONNECTION", &string.replace(&first.to_string(), &second.to_string()));
    for (count, address) in [(1, second), (2, first)] {
        run.start(&format!("request BASE={count}"))?;
        let sent = arrives_at(run, address)?;
        run.serve(sent)?;
        run.ends("ok")?;
    }
    Ok(())
}

fn rotated(run: &mut Run) -> Result<()> {
    let [first, second] = ports(run);
    let day_one = connection(run, TOKEN);
    let checkout = format!("{} 600000 BASE=1", with_directory(run));
    run.set_variable("LICRAFT_CONNECTION", &day_one);
    run.ok("register")?;
    run.ok(&checkout)?;
    run.ok("checkin")?;

    run.note("the server moves, which rotates its keys, and the first host is turned off");
    run.tls_ca = run.server.rotate_keys(&run.tls_ca)?;
    let chain = own_chain(run)?;
    run.ports.iter().try_for_each(|port| port.tls.renew(&chain, &[]))?;
    let current = ConnectionString::new(&run.ports[1].url(), &pins(&lineage(run)[..1]), TOKEN, false);
    run.set_variable("LICRAFT_CONNECTION", &current.to_string());
    for command in ["request BASE=1", &checkout] {
        run.start(command)?;
        let sent = arrives_at(run, second).context("the new string was ignored")?;
        name(run, sent, &[second], 1)?;
        run.ends("ok")?;
    }

    run.note(format!("a start with the string for {first} must not erase what the product has learned"));
    run.set_variable("LICRAFT_CONNECTION", &day_one);
    run.start(&checkout)?;
    let sent = arrives_at(run, second)?;
    run.serve(sent)?;
    run.ends("ok")
}
