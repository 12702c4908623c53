//! Which servers and which answers an agent believes.

use super::{DAY, rule};
use crate::Rule;
use crate::run::{HOSTS, Run, identity};
use crate::server::{Reply, Signer, TOKEN, leaf};
use anyhow::Context;
use anyhow::{Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD as B64};
use pki::ca::{Authority, Leaf, Purpose, csr, fingerprint};
use pki::jws::{Algorithm, Header, Jws, SigningKey};
use serde_json::{Value, json};

pub(super) const RULES: &[Rule] = &[
    rule("tls.issuer", tls_issuer, "A certificate from another authority fails at once."),
    rule("tls.name", tls_name, "A certificate for another name fails at once, unless another address fits."),
    rule("tls.expired", tls_expired, "No token goes to a server whose certificate has expired by its own time."),
    rule("answers.typ", answers_typ, "Step 1: the typ is that of an answer."),
    rule("answers.kid", answers_kid, "Step 2: the kid is that of the signer."),
    rule("answers.chain", answers_chain, "Step 3: the chain leads to the pinned root."),
    rule("answers.dates", answers_dates, "Step 3: the chain is valid at the newest time that the agent knows."),
    rule("answers.usage", answers_usage, "Step 3: the signer is for documents."),
    rule("answers.account", answers_account, "Step 4: the signer belongs to the account of the product."),
    rule("answers.signature", answers_signature, "Step 5: the signature is right."),
    rule("answers.request", answers_request, "Step 6: it answers this attempt."),
    rule("answers.type", answers_type, "An answer has a type that fits the request."),
    rule("answers.certificate", answers_certificate, "The ID certificate is for the key of the product."),
    rule("answers.new-signer", answers_new_signer, "The account can change its keys."),
    rule("answers.root", answers_root, "A wrong root fails at once. Without a pin, the first root stays."),
    rule("answers.eddsa", answers_eddsa, "An older account answers with EdDSA."),
    rule("answers.other-token", answers_other_token, "Only a token moves the product to another account."),
    rule("additions.ignore", additions_ignore, "Unknown members are ignored."),
    rule("additions.must-understand", additions_must_understand, "An answer that needs more is not used."),
];

/// The agent must ignore the answer that `forge` makes, and ask again.
pub(super) fn forged(run: &mut Run, what: &str, forge: impl FnOnce(&Run, Value) -> Result<Reply>) -> Result<()> {
    run.start("state")?;
    if run.finish()? == "ok unregistered" {
        run.register()?;
    }
    let sent = run.sends("request BASE=1", "authorize")?;
    let mut answer = run.execute(&sent)?.json();
    answer["licenses"][0]["count"] = 9.into();
    // An agent that believes this time would think that the true answer has expired.
    answer["time"] = run.server.memory.now().plus(100 * DAY).0.into();
    run.note(format!("the answer {what}"));
    run.reply(sent, &forge(run, answer)?);
    run.ends("ok")?;
    run.both_have("BASE", 1)
        .and_then(|()| run.says("state", "authorized"))
        .with_context(|| format!("an answer that {what} had an effect"))
}

pub(super) fn for_answers() -> Leaf {
    leaf(Purpose::DocumentSigner, &[], machine::now())
}

/// Another signer of the account.
fn signer(run: &Run, leaf: &Leaf) -> Result<Signer> {
    Signer::new(&run.server.root, run.server.account.0, Algorithm::Es256, leaf)
}

pub(super) fn other_account(run: &Run) -> Result<Signer> {
    Signer::new(&run.server.root, 4_711, Algorithm::Es256, &for_answers())
}

/// It has the same name as the right one.
pub(super) fn stranger(name: &str) -> Result<Authority> {
    Ok(Authority::self_signed(name, 3_000, machine::now())?)
}

fn of_another_vendor(run: &Run, answer: Value) -> Result<Reply> {
    Signer::new(&stranger("Vendor Root")?, run.server.account.0, Algorithm::Es256, &for_answers())?.sign(&answer)
}

/// The registration must fail at once, and the token must stay secret.
fn no_request(run: &mut Run, identity: &pki::tls::Identity) -> Result<()> {
    run.ports[0].tls.renew(identity, &[])?;
    // It is longer than the run waits.
    run.set("timeout_ms", "600000");
    run.start(&format!("register {TOKEN}"))?;
    run.ends("error untrusted")?;
    ensure!(run.seen.is_empty(), "a request went to this server");
    Ok(())
}

/// Spoils each answer of this type. The agent may give up, or try again.
fn spoil(run: &mut Run, command: &str, kind: &str, change: impl Fn(&mut Value)) -> Result<()> {
    let sent = run.sends(command, kind)?;
    run.serve_changed(sent, change)?;
    ensure!(run.next()?.err().is_none_or(|line| line.starts_with("error")), "the answer was accepted");
    run.kill();
    Ok(())
}

fn tls_issuer(run: &mut Run) -> Result<()> {
    let leaf = leaf(Purpose::Server, &HOSTS, machine::now());
    let mut other = identity(&stranger("TLS CA")?, &leaf)?;
    no_request(run, &other)?;
    run.note("the server only sends the right authority along");
    other.chain.push(run.tls_ca.cert_der().into());
    no_request(run, &other)?;
    run.note("the vendor root is no TLS authority");
    no_request(run, &identity(&run.server.root, &leaf)?)
}

fn tls_name(run: &mut Run) -> Result<()> {
    no_request(run, &identity(&run.tls_ca, &leaf(Purpose::Server, &["other.example"], machine::now()))?)?;
    run.set("url", &format!("{},{}", run.ports[0].url(), run.ports[1].url()));
    run.register()
}

fn tls_expired(run: &mut Run) -> Result<()> {
    let short = Leaf { not_after: machine::now().plus(DAY), ..leaf(Purpose::Server, &HOSTS, machine::now()) };
    run.ports[0].tls.renew(&identity(&run.tls_ca, &short)?, &[])?;
    run.pass(2 * DAY)?;
    run.shift([-(2 * DAY).cast_signed(), 0, 0])?;
    run.set("timeout_ms", "1500");
    run.start(&format!("register {TOKEN}"))?;
    run.ends("error")?;
    ensure!(run.saw("register").is_err(), "the token was sent");
    Ok(())
}

fn answers_typ(run: &mut Run) -> Result<()> {
    forged(run, "has the typ of a request", |run, answer| {
        let header = Header { typ: Some(agent::message::REQUEST_TYP.into()), ..run.server.signer.header() };
        run.server.signer.sign_with(header, &answer)
    })?;
    Ok(())
}

fn answers_kid(run: &mut Run) -> Result<()> {
    forged(run, "has another kid", |run, answer| {
        run.server.signer.sign_with(run.server.signer.header().with_kid("A".repeat(43)), &answer)
    })
}

fn answers_chain(run: &mut Run) -> Result<()> {
    forged(run, "comes from another vendor", of_another_vendor)?;
    forged(run, "has a signer that the chain has not issued", |run, answer| {
        let mut signer = signer(run, &for_answers())?;
        signer.chain.splice(1.., run.server.signer.chain[1..].to_vec());
        signer.sign(&answer)
    })?;
    Ok(())
}

fn answers_dates(run: &mut Run) -> Result<()> {
    let expired = signer(run, &Leaf { not_after: machine::now().plus(DAY), ..for_answers() })?;
    run.pass(2 * DAY)?;
    forged(run, "has an expired signer", |_, answer| expired.sign(&answer))?;
    for (what, from, until) in
        [("has a signer that expires before its time", 0, 50), ("has a signer of the future", 200, 300)]
    {
        let [not_before, not_after] = [from, until].map(|days| machine::now().plus(days * DAY));
        forged(run, what, |run, answer| signer(run, &Leaf { not_before, not_after, ..for_answers() })?.sign(&answer))?;
    }
    run.kill();
    forged(run, "has an expired signer and an old time", |_, mut answer| {
        answer["time"] = machine::now().0.into();
        expired.sign(&answer)
    })
}

fn answers_usage(run: &mut Run) -> Result<()> {
    forged(run, "is signed by a product", |run, answer| {
        signer(run, &Leaf { purpose: Purpose::Client, ..for_answers() })?.sign(&answer)
    })
}

fn answers_account(run: &mut Run) -> Result<()> {
    let mut other = other_account(run)?;
    forged(run, "comes from another account", |_, answer| other.sign(&answer))?;
    run.kill();
    other.chain.insert(1, run.server.signer.chain[1].clone());
    forged(run, "only sends the right account CA along", |_, answer| other.sign(&answer))
}

fn answers_signature(run: &mut Run) -> Result<()> {
    forged(run, "is signed with another key", |run, answer| {
        signer(run, &for_answers())?.sign_with(run.server.signer.header(), &answer)
    })?;
    forged(run, "has another alg", |run, answer| {
        let (signer, payload) = (&run.server.signer, B64.encode(answer.to_string()));
        let protected = B64.encode(serde_json::to_vec(&Header { alg: "none".into(), ..signer.header() })?);
        let signature = B64.encode(signer.key.sign(format!("{protected}.{payload}").as_bytes())?);
        Ok(Reply { status: 200, body: serde_json::to_vec(&Jws { protected, payload, signature })? })
    })?;
    forged(run, "has a signature of zeros", |run, answer| {
        let agent::message::SignedAnswer { jws, .. } = serde_json::from_slice(&run.server.signer.sign(&answer)?.body)?;
        let jws = Jws { signature: "A".repeat(86), ..jws };
        Ok(Reply { status: 200, body: serde_json::to_vec(&jws)? })
    })?;
    Ok(())
}

fn answers_request(run: &mut Run) -> Result<()> {
    run.register()?;
    let sent = run.sends("request BASE=1", "authorize")?;
    let old = run.execute(&sent)?;
    drop(sent);
    let sent = run.expect("authorize")?;
    run.reply(sent, &old);
    run.expect("authorize").context("the answer to an earlier attempt was accepted")?;
    Ok(())
}

fn answers_type(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1")?;
    spoil(run, "request BASE=2", "authorize", |answer| answer["type"] = "deregistered".into())?;
    run.says("count BASE", "1")
}

fn answers_certificate(run: &mut Run) -> Result<()> {
    let request = csr(&SigningKey::generate(Algorithm::Es256)?, "other")?;
    let other = STANDARD
        .encode(run.server.signer.ca.issue_leaf(&request, &Leaf { purpose: Purpose::Client, ..for_answers() })?);
    spoil(run, &format!("register {TOKEN}"), "register", |answer| answer["certificate"] = other.clone().into())?;
    run.says("state", "unregistered")?;
    run.register()?;
    spoil(run, "renew-key", "renew-id", |answer| answer["certificate"] = other.clone().into())
}

fn answers_new_signer(run: &mut Run) -> Result<()> {
    new_signer(run, Algorithm::Es256)
}

fn new_signer(run: &mut Run, algorithm: Algorithm) -> Result<()> {
    run.register()?;
    let mut new = Signer::new(&run.server.root, run.server.account.0, algorithm, &for_answers())?;
    for _ in 0..2 {
        let (sent, mut header) = (run.sends("request BASE=1", "authorize")?, new.header());
        let answer = run.execute(&sent)?.json();
        header.x5c.take_if(|_| sent.payload["signer"].as_str() == header.kid.as_deref());
        run.reply(sent, &new.sign_with(header, &answer)?);
        ensure!(run.next()?.is_err(), "the new signer was not accepted");
        run.kill();
    }
    new.key = SigningKey::generate(algorithm)?;
    forged(run, "is signed with another key", |_, answer| new.sign(&answer))
}

fn answers_root(run: &mut Run) -> Result<()> {
    run.reinstall()?;
    run.set("root", &fingerprint(stranger("Vendor Root")?.cert_der()));
    run.start(&format!("register {TOKEN}"))?;
    run.ends("error untrusted")?;
    run.reinstall()?;
    run.set("root", "any");
    forged(run, "comes from another vendor", of_another_vendor)?;
    run.set("root", &fingerprint(stranger("Vendor Root")?.cert_der()));
    run.says("count BASE", "0").context("a license from another root counts")?;
    run.start("request BASE=1")?;
    run.ends("error untrusted")
}

fn additions_ignore(run: &mut Run) -> Result<()> {
    run.register()?;
    let sent = run.sends("request BASE=1", "authorize")?;
    run.serve_changed(sent, |answer| {
        answer["later"] = json!({"list": [1.5e300, -1, null, true, "\u{1f511}\n\"\u{1}"]});
        answer["licenses"][0]["later"] = json!({});
        answer["must_understand"] = json!(["expires"]);
    })?;
    ensure!(run.next()?.is_err(), "the answer was not accepted");
    run.both_have("BASE", 1)
}

fn additions_must_understand(run: &mut Run) -> Result<()> {
    run.register()?;
    spoil(run, "request BASE=1", "authorize", |answer| {
        (answer["later"], answer["must_understand"]) = (json!(1), json!(["later"]))
    })?;
    run.says("count BASE", "0")
}

fn answers_eddsa(run: &mut Run) -> Result<()> {
    new_signer(run, Algorithm::EdDsa)
}

fn answers_other_token(run: &mut Run) -> Result<()> {
    run.register()?;
    let other = other_account(run)?;
    run.note("the other account tells the time, but does not take the token");
    let sent = run.sends(&format!("register {TOKEN}"), "time")?;
    let answer = run.execute(&sent)?.json();
    run.reply(sent, &other.sign(&answer)?);
    let sent = run.expect("register")?;
    run.reply(sent, &Reply::problem(403, "token-unknown"));
    run.ends("error")?;
    forged(run, "comes from another account", |_, answer| other.sign(&answer))?;
    run.start(&format!("register {TOKEN}"))?;
    while let Ok(sent) = run.next()? {
        let mut answer = run.execute(&sent)?.json();
        if let Some(request) = sent.payload["csr"].as_str() {
            let uris = vec![format!("licraft:instance:{}", answer["instance"].as_str().unwrap_or_default())];
            let leaf = Leaf { purpose: Purpose::Client, uris, ..for_answers() };
            answer["certificate"] = STANDARD.encode(other.ca.issue_leaf(&STANDARD.decode(request)?, &leaf)?).into();
        }
        run.reply(sent, &other.sign(&answer)?);
    }
    spoil(run, "request BASE=1", "authorize", |_| {}).context("the old account is still trusted")
}
