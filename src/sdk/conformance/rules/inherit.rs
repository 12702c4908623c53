//! Seats that `licraft agent run` hands down. Process 0 stands for the wrapper, and process 1 for its product.

use super::{MINUTE, rule};
use crate::server::{JOB_TOKEN, LEASE, Reply, TOKEN};
use crate::vendor::with;
use crate::{Rule, Run};
use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use serde_json::{Value, json};

pub(super) const RULES: &[Rule] = &[
    rule("inherit.use", uses, "A wrapped product uses the seats of its job, for as long as the job has them."),
    rule("inherit.more", more, "It requests only what the job does not have."),
    rule("inherit.checks", checks, "An inherited seat needs the server's signature and the vendor's proof."),
    rule(
        "inherit.ancestor",
        ancestor,
        "Only a live ancestor hands seats down. A checkout that outlives it gets its own.",
    ),
    rule("inherit.identity", identity, "A product with another user, label or token than its job inherits nothing."),
];

/// Writes the file for a lease that starts now, with these changes.
fn hand_down(run: &mut Run, response: &Value, changes: &Value) -> Result<()> {
    let now = run.product_clock();
    let chain: Vec<_> = run.server.signer.chain.iter().map(|der| STANDARD.encode(der)).collect();
    // A clock of the product may have a resolution of 10 ms.
    let lease_start = now.uptime - 20;
    let seats = json!([{"tag": "SEAT", "count": 2}, {"tag": "BASE", "count": 1}]);
    let time = run.server.memory.now().0;
    let file = json!({"answer": response, "chain": chain, "seats": seats, "boot": now.boot, "lease_start": lease_start, "time": time});
    run.note(format!("the seats are handed down, with {changes}"));
    Ok(std::fs::write(run.path("seats"), with(file, changes).to_string())?)
}

/// Hands 2 seats down to a new product. Returns the response that has granted them.
pub(super) fn wrapped(run: &mut Run) -> Result<Value> {
    run.register()?;
    let sent = run.sends("request BASE=1 SEAT=2", "authorize")?;
    let reply = run.execute(&sent)?;
    run.reply(sent, &reply);
    run.ends("ok")?;
    let response = serde_json::from_slice(&reply.body)?;
    hand_down(run, &response, &json!({}))?;
    run.switch(1);
    std::fs::create_dir(run.path("product"))?;
    run.set("folder", &run.path("product").display().to_string());
    run.set("sn", "PRODUCT");
    let files = ["missing", "seats", "seats"].map(|name| run.path(name).display().to_string());
    run.set_variable(client::SEATS_VARIABLE, &files.join(":"));
    Ok(response)
}

fn uses(run: &mut Run) -> Result<()> {
    let response = wrapped(run)?;
    for command in ["request SEAT=1", "wait 600000 SEAT=2", "return-seats"] {
        run.ok(command)?;
        ensure!(run.seen.is_empty(), "`{command}` has sent a request");
        run.both_have("SEAT", 2)?;
    }
    run.says("count BASE", "0")?;
    run.pass(LEASE - 2 * MINUTE)?;
    run.says("count SEAT", "2")?;
    run.pass(4 * MINUTE)?;
    run.says("count SEAT", "0")?;
    hand_down(run, &response, &json!({}))?;
    run.says("count SEAT", "2")?;
    std::fs::remove_file(run.path("seats"))?;
    run.says("count SEAT", "0")
}

fn more(run: &mut Run) -> Result<()> {
    wrapped(run)?;
    run.licensed("SEAT=2")?;
    run.says("state", "authorized")?;
    run.ok("request EXTRA=1 SEAT=2")?;
    run.both_have("SEAT", 2)?;
    run.both_have("EXTRA", 1)?;
    run.ok("wait 600000 SEAT=10")?;
    run.both_have("SEAT", 10)?;
    run.ok("borrow 3 SEAT=1")?;
    run.ok("request SEAT=1")?;
    ensure!(run.server.in_use("SEAT") == 3, "the product has returned its borrowed seat");
    Ok(())
}

fn checks(run: &mut Run) -> Result<()> {
    let response = wrapped(run)?;
    let now = run.product_clock();
    for (changes, count) in [
        (json!({"seats": [{"tag": "SEAT", "count": 9}]}), "2"),
        (json!({"seats": [{"tag": "SEAT", "count": 1}]}), "1"),
        (json!({"boot": now.boot + 1}), "0"),
        (json!({"lease_start": now.uptime + LEASE}), "0"),
        (json!({"time": run.day(400)}), "0"),
        (json!({"chain": 5}), "0"),
        (json!({"answer": with(response.clone(), &json!({"signature": "A".repeat(86)}))}), "0"),
    ] {
        hand_down(run, &response, &changes)?;
        run.says("count SEAT", count)?;
    }
    ensure!(!run.value("storage-failure")?.is_empty(), "the status does not name the problem");

    let unproven = Reply { status: 200, body: response.to_string().into() }.without_proofs()?;
    hand_down(run, &serde_json::from_slice(&unproven.body)?, &json!({}))?;
    run.says("count SEAT", "0").context("without a proof")?;
    for (policy, count) in [(json!({"versions": {"from": [2]}}), "0"), (json!({}), "2")] {
        let mut proofs = json!(run.proof(&with(run.sold(None, &policy), &json!({"tag": "SEAT"})))?);
        proofs["licenses"] = json!({"SEAT": proofs["licenses"]["BASE"]});
        hand_down(run, &with(response.clone(), &json!({"proofs": proofs})), &json!({}))?;
        run.says("count SEAT", count).with_context(|| format!("with a proof for {policy}"))?;
    }
    run.says("attribute SEAT edition", "basic")?;
    run.set("root", &"ab".repeat(32));
    run.says("count SEAT", "0").context("with another vendor's root")
}

fn ancestor(run: &mut Run) -> Result<()> {
    let response = wrapped(run)?;
    let keeper = client::ancestry::this_keeper()?;
    for (pid, started, count) in [
        (keeper.pid, keeper.started + 1, "0"),
        (u64::from(u32::MAX), keeper.started, "0"),
        (keeper.pid, keeper.started, "2"),
    ] {
        hand_down(run, &response, &json!({"keeper": {"pid": pid, "started": started}}))?;
        run.says("count SEAT", count)?;
    }
    super::checkout::connect_by_environment(run, JOB_TOKEN);
    run.ok("checkout - 600000 SEAT=2")?;
    ensure!(run.seen.is_empty(), "the checkout has sent a request");
    std::fs::remove_file(run.path("seats"))?;
    run.ok("ensure")?;
    ensure!(run.server.in_use("SEAT") == 4, "the checkout has no seats of its own");
    Ok(())
}

fn identity(run: &mut Run) -> Result<()> {
    let response = wrapped(run)?;
    let granted_to = |user: &str, label: &str, token: &str| {
        let hash = URL_SAFE_NO_PAD.encode(pki::sha256(format!("seats:{token}").as_bytes()));
        json!({"identity": {"user": user, "label": label, "tokens": [hash]}})
    };
    hand_down(run, &response, &granted_to("ann", "ci", JOB_TOKEN))?;
    run.ok("checkout - 0 SEAT=2").context("without settings, a product has the identity of its job")?;
    super::checkout::connect_by_environment(run, JOB_TOKEN);
    run.set("user", "Ann");
    run.set("label", "ci");
    for (user, label, token, count) in [
        ("ann", "ci", JOB_TOKEN, "2"),
        ("bob", "ci", JOB_TOKEN, "0"),
        ("ann", "", JOB_TOKEN, "0"),
        ("ann", "ci", TOKEN, "0"),
    ] {
        hand_down(run, &response, &granted_to(user, label, token))?;
        run.says("count SEAT", count)?;
    }
    Ok(())
}
