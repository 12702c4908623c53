//! A customer changes the files of the agent.

use super::rule;
use super::trust::{for_answers, stranger};
use crate::server::Signer;
use crate::vendor::with;
use crate::{Rule, Run};
use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD as B64};
use pki::jws::{Algorithm, Jws};
use serde_json::{Value, json};

pub(super) const RULES: &[Rule] = &[
    rule("state.values", values, "A state that claims more than was signed does not get it."),
    rule("state.signed", signed, "The stored answer and its proofs are checked at each start."),
    rule("state.root", root, "The root of the settings counts, not the stored one."),
    rule("state.older", older, "A state without signed bytes works only for any vendor."),
];

/// It can change a member, whose name it gets in lower case. `false` removes the member.
type Edit<'a> = &'a dyn Fn(&str, &mut Value) -> bool;

fn visit(value: &mut Value, edit: Edit<'_>) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| visit(item, edit)),
        Value::Object(members) => members.retain(|name, member| {
            visit(member, edit);
            edit(&name.to_lowercase(), member)
        }),
        _ => {}
    }
}

/// Stops the agent, and changes its JSON files. Returns whether that made a difference.
fn rewrite(run: &mut Run, edit: Edit<'_>) -> Result<bool> {
    run.kill();
    let mut changed = false;
    for (path, bytes) in run.files()? {
        let Ok(old) = serde_json::from_slice::<Value>(&bytes) else { continue };
        let mut new = old.clone();
        visit(&mut new, edit);
        changed |= new != old;
        std::fs::write(path, new.to_string())?;
    }
    Ok(changed)
}

/// Replaces a text in all members that are texts.
fn replace(run: &mut Run, old: &str, new: &str) -> Result<bool> {
    rewrite(run, &|_, member| {
        if let Value::String(text) = member {
            *text = text.replace(old, new);
        }
        true
    })
}

fn has_nothing_and_asks(run: &mut Run) -> Result<()> {
    run.says("count BASE", "0")?;
    run.settle()?;
    run.saw("authorize").context("the agent does not ask at once").map(drop)
}

fn values(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    for (name, new, question) in [
        ("count", Some(json!(9)), "count BASE"),
        ("edition", Some(json!("gold")), "attribute BASE edition"),
        ("valid_until", None, "license BASE validUntil"),
        ("lease_seconds", None, "count BASE"),
    ] {
        let seat = name == "lease_seconds";
        run.grant_proven(&if seat { json!({"lease_seconds": 600}) } else { json!({"valid_until": run.day(5)}) })?;
        run.pass(601_000)?;
        let before = run.value(question)?;
        run.note(format!("{name} in the state becomes {new:?}"));
        rewrite(run, &|found, member| {
            if let Some(new) = new.as_ref().filter(|_| found == name) {
                member.clone_from(new);
            }
            found != name || new.is_some()
        })?;
        // An agent may also read all values from the signed bytes.
        if run.value(question)? != before {
            has_nothing_and_asks(run).with_context(|| format!("a changed {name} is believed"))?;
        }
    }
    Ok(())
}

fn signed(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    for what in ["answer", "proof"] {
        let answer = run.grant_sold(&json!({}), None, &json!({}))?;
        let jws = match answer.proofs.filter(|_| what == "proof") {
            Some(proofs) => Jws::from_compact(&proofs.licenses["BASE"])?,
            None => answer.jws,
        };
        let forged = with(serde_json::from_slice(&jws.payload_unverified()?)?, &json!({"expires": run.day(9_000)}));
        ensure!(replace(run, &jws.payload, &B64.encode(forged.to_string()))?, "no JSON file has the signed {what}");
        has_nothing_and_asks(run).with_context(|| format!("a changed {what} is believed"))?;
        run.says("count BASE", "1")?;
    }
    Ok(())
}

fn root(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    let own = stranger("Vendor Root")?;
    let [old, new] = [&run.server.root, &own].map(|root| STANDARD.encode(root.cert_der()));
    replace(run, &old, &new)?;
    let sent = run.sends("request BASE=1", "authorize")?;
    let mut answer = run.execute(&sent)?.json();
    answer["licenses"][0]["count"] = 9.into();
    run.reply(sent, &Signer::new(&own, run.server.account.0, Algorithm::Es256, &for_answers())?.sign(&answer)?);
    run.finish()?;
    ensure!(run.value("count BASE")? != "9", "the root in the state is believed");
    run.ok("request BASE=1")?;
    run.says("count BASE", "1")
}

fn older(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    run.grant_sold(&json!({}), None, &json!({}))?;
    ensure!(rewrite(run, &|name, _| name != "signed")?, "no JSON file has a member \"signed\"");
    run.set("root", "any");
    run.shows(1, "In Compliance")?;
    run.set("root", &pki::ca::fingerprint(run.server.root.cert_der()));
    has_nothing_and_asks(run)
}
