//! The CPU time of central's REST calls and pages with 10,000 customers against 1,000: `cargo bench --bench central_reads`.
//!
//! Each customer has ten orders that expire within a year. The sizes take turns, and the best of five counts.
//! The time includes the client's.

use anyhow::Context;
use central::Service;
use central::admin::{Caller, Reply, Request, Role};
use central::import::{Import, Reading};
use central::serve::{Running, start};
use documents::{Der, Digest};
use license::Millis;
use machine::wall_clock;
use pki::passwords::Passwords;
use rustix::time::{ClockId, clock_gettime};
use std::path::Path;
use std::time::{Duration, Instant};

const ROUNDS: usize = 5;
const MAX_CALLS: u32 = 20;
const TOKEN: &str = "benchmark";
const PASSWORD: &str = "a long password";
const PATHS: &[&str] = &[
    "/api/v1/accounts/C5",
    "/api/v1/order-book?smart_account=C5",
    "/api/v1/orders?smart_account=C5",
    "/api/v1/order-book?limit=10",
    "/api/v1/accounts?limit=10",
    "/api/v1/accounts?limit=10&offset=900",
    "/api/v1/customers?limit=10",
    "/",
    "/customers",
    "/accounts",
    "/accounts?label=S",
    "/orders",
    "/renewals",
    "/catalog",
    "/search?q=C999",
    "/customers?q=C999",
    "/customers?sort=Purchased",
];

async fn central(dir: &Path, customers: usize) -> anyhow::Result<(Running, reqwest::Client, String)> {
    let caller = Caller::operator("bench");
    let service = Service::create(dir, "Bench", None, &caller, wall_clock())?;
    let hash = Digest::of(TOKEN.as_bytes());
    service.request(&caller, Request::CreateBillingToken { id: TOKEN.into(), description: String::new(), hash })?;
    let password_hash = Passwords::default().hash("ann", PASSWORD.to_owned().into(), 8).await?;
    service.request(
        &caller,
        Request::CreateUser {
            name: "ann".into(),
            smart_account: None,
            role: Role::Operator,
            password_hash,
            must_change: false,
        },
    )?;
    let last_day = |n: usize| wall_clock()().plus((1 + n as u64 % 365) * Millis::DAY).day();
    let rows: String = (0..10 * customers).map(|n| format!("C{},I{n},S,S,1,{}\n", n / 10, last_day(n))).collect();
    let file = Der(format!("Customer,Reference,License,License name,Quantity,Last day\n{rows}").into());
    let reply =
        service.request(&caller, Request::Import(Import { file, reading: Reading::default(), dry_run: false }))?;
    anyhow::ensure!(matches!(&reply, Reply::Import(report) if report.imported), "{reply:?}");
    let tls = pki::tls::client_config([service.keys().root()])?;
    let client = reqwest::Client::builder()
        .tls_backend_preconfigured(tls)
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .build()?;
    let running = start(service, dir, "127.0.0.1:0".parse()?, &["127.0.0.1".into()], wall_clock()).await?;
    let origin = format!("https://{}", running.address);
    let sign_in = client
        .post(format!("{origin}/sign-in"))
        .header("origin", origin)
        .header("content-type", "application/x-www-form-urlencoded");
    let response = sign_in.body(format!("name=ann&password={PASSWORD}")).send().await?;
    let cookie = response.headers().get("set-cookie").context("the sign-in failed")?.to_str()?;
    Ok((running, client, cookie.split(';').take(1).collect()))
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let sides = [central(&dir.path().join("small"), 1_000).await?, central(&dir.path().join("large"), 10_000).await?];
    println!("| call | 1,000 | 10,000 | ratio |\n|---|---|---|---|");
    for path in PATHS {
        let mut best = [Duration::MAX; 2];
        for _ in 0..ROUNDS {
            for (best, (running, client, cookie)) in best.iter_mut().zip(&sides) {
                let url = format!("https://{}{path}", running.address);
                let before = clock_gettime(ClockId::ProcessCPUTime);
                let mut calls = 0;
                let began = Instant::now();
                while calls < MAX_CALLS && began.elapsed() < Duration::from_millis(200) {
                    let response = client.get(&url).bearer_auth(TOKEN).header("cookie", cookie).send().await?;
                    anyhow::ensure!(response.status().is_success(), "{path}: {}", response.status());
                    response.bytes().await?;
                    calls += 1;
                }
                *best = (Duration::try_from(clock_gettime(ClockId::ProcessCPUTime) - before)? / calls).min(*best);
            }
        }
        let [small, large] = best;
        println!("| {path} | {small:.1?} | {large:.1?} | {:.2} |", large.div_duration_f64(small));
    }
    Ok(())
}
