//! How an agent follows the server's TLS CA through key rotations.

use super::trust::{forged, other_account, stranger};
use super::{DAY, rule};
use crate::Rule;
use crate::run::{HOSTS, Run, identity};
use crate::server::{authority, leaf, restored};
use agent::TlsCaUpdate;
use agent::message::pins;
use anyhow::{Context, Result, ensure};
use license::{FORMER_CA_TRUST, MAX_FORMER_CAS};
use pki::ca::{Authority, Purpose};
use pki::jws::Algorithm;
use pki::tls::Identity;

pub(super) const RULES: &[Rule] =
    &[rule("tls.rotation", tls_rotation, "Signed responses replace the TLS CA, until the next registration.")];

fn tls_rotation(run: &mut Run) -> Result<()> {
    let first = only(&run.tls_ca)?;
    run.register()?;
    let backup = run.server.state();

    let other = stranger("Other CA")?;
    forged(run, "names a new TLS CA, and has a wrong signature", |run, mut response| {
        response["tls_ca"] = serde_json::to_value(TlsCaUpdate::new(other.cert_der(), std::iter::empty()))?;
        other_account(run)?.sign_with(run.server.signer.header(), &response)
    })?;
    refuses(run, &only(&other)?).context("a response with a wrong signature has changed the TLS CA")?;

    // These are the longest chains that a server sends. In each, the agent knows only the oldest cluster CA.
    rotate(run, MAX_FORMER_CAS - 1)?;
    accepts(run, &chain_beside_central(run)?, 2).context("one branch of the chain leads to the CA of the setting")?;
    let learned = only(&run.tls_ca)?;
    rotate(run, MAX_FORMER_CAS)?;
    accepts(run, &own_chain(run)?, 3).context("the chain ends with the CA that the last response has named")?;
    refuses(run, &learned).context("a CA that the last response has retired is still trusted")?;
    run.ports[0].tls.renew(&own_chain(run)?, &[])?;
    refuses(run, &first).context("the CA of the setting is retired, but still trusted")?;

    run.note("the server is restored from a backup with its first CA");
    run.server.continue_from(restored(&backup, run.server.memory.now()).into());
    run.restored = true;
    run.licensed("BASE=4").context("a new registration must trust the setting again")?;

    run.set("ca", &pins(&[other.cert_der().to_vec()]));
    run.fails("request BASE=5", "untrusted").context("another setting must replace what the agent has learned")
}

/// A chain with only this CA.
fn only(ca: &Authority) -> Result<Identity> {
    identity(ca, &leaf(Purpose::Server, &HOSTS, machine::now()))
}

/// The connection breaks during a request, and the next one has this chain. The agent must send nothing on it.
fn refuses(run: &mut Run, chain: &Identity) -> Result<()> {
    // An agent that has reached its server may take a foreign certificate for an outage, and keep trying.
    run.set("timeout_ms", "2000");
    let sent = run.sends("request BASE=9", "authorize")?;
    let before = run.seen.len();
    run.ports[0].tls.renew(chain, &[])?;
    drop(sent);
    run.ends("error")?;
    ensure!(run.seen.len() == before, "a request went to this server");
    run.set("timeout_ms", "20000");
    Ok(())
}

/// The agent is down during this many rotations, and until the former CAs are retired.
fn rotate(run: &mut Run, times: usize) -> Result<()> {
    run.kill();
    run.note(format!("the keys are rotated {times} times"));
    for _ in 0..times {
        run.tls_ca = run.server.rotate_keys(&run.tls_ca)?;
    }
    run.pass(FORMER_CA_TRUST + DAY)
}

fn accepts(run: &mut Run, chain: &Identity, count: u64) -> Result<()> {
    run.ports[0].tls.renew(chain, &[])?;
    run.ok(&format!("request BASE={count}"))?;
    run.both_have("BASE", count)
}

pub(super) fn lineage(run: &Run) -> Vec<Vec<u8>> {
    run.server.state().ca_lineage().iter().map(|ca| ca.certificate.clone()).collect()
}

/// The chain of a server that has only its cluster CAs.
pub(super) fn own_chain(run: &Run) -> Result<Identity> {
    let mut identity = only(&run.tls_ca)?;
    identity.chain.splice(1.., lineage(run));
    Ok(identity)
}

/// The chain of a server that also has a CA at central. That branch expires first, which must not matter.
fn chain_beside_central(run: &Run) -> Result<Identity> {
    let now = machine::now();
    let issuer = stranger("Issuer at central")?;
    let delegate = authority(Algorithm::Es256, |csr| issuer.issue_ca(csr, "Delegate", now, 30, 0))?;
    let mut identity = only(&delegate)?;
    identity.chain.push(run.tls_ca.cross_sign(&delegate, now, 3_000, 0)?);
    identity.chain.extend(lineage(run));
    identity.chain.push(issuer.cert_der().into());
    Ok(identity)
}
