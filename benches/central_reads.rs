//! The CPU time of central's REST calls with 10,000 customers against 1,000: `cargo bench --bench central_reads`.
//!
//! Each customer has ten orders. The sizes take turns, and the best of five counts. The time includes the client's.

use licraft::central::Service;
use licraft::central::admin::{AdminReply, AdminRequest, Caller, ShopReply, ShopRequest};
use licraft::central::document::{Der, Digest};
use licraft::central::import::{Import, Reading};
use licraft::central::serve::{Running, start};
use licraft::machine::wall_clock;
use rustix::time::{ClockId, clock_gettime};
use std::path::Path;
use std::time::Duration;

const ROUNDS: usize = 5;
const CALLS: u32 = 20;
const TOKEN: &str = "benchmark";
const PATHS: [&str; 7] = [
    "/accounts/C5",
    "/order-book?smart_account=C5",
    "/orders?smart_account=C5",
    "/order-book?limit=10",
    "/accounts?limit=10",
    "/accounts?limit=10&offset=900",
    "/customers?limit=10",
];

async fn central(dir: &Path, customers: usize) -> anyhow::Result<(Running, reqwest::Client)> {
    let caller = Caller::operator("bench");
    let service = Service::create(dir, "Bench", None, &caller, wall_clock())?;
    let hash = Digest::of(TOKEN.as_bytes());
    service.admin(&caller, AdminRequest::CreateBillingToken { id: TOKEN.into(), description: String::new(), hash })?;
    let rows: String = (0..10 * customers).map(|n| format!("C{},I{n},S,S,1,2999-12-31\n", n / 10)).collect();
    let file = Der(format!("Customer,Reference,License,License name,Quantity,Last day\n{rows}").into());
    let reply = service
        .admin(&caller, ShopRequest::Import(Import { file, reading: Reading::default(), dry_run: false }).into())?;
    anyhow::ensure!(matches!(&reply, AdminReply::Shop(ShopReply::Import(report)) if report.imported), "{reply:?}");
    let tls = licraft::pki::tls::client_config([service.keys().root()])?;
    let client = reqwest::Client::builder().tls_backend_preconfigured(tls).no_proxy().build()?;
    Ok((start(service, dir, "127.0.0.1:0".parse()?, &["127.0.0.1".into()], wall_clock()).await?, client))
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let sides = [central(&dir.path().join("small"), 1_000).await?, central(&dir.path().join("large"), 10_000).await?];
    println!("| call | 1,000 | 10,000 | ratio |\n|---|---|---|---|");
    for path in PATHS {
        let mut best = [Duration::MAX; 2];
        for _ in 0..ROUNDS {
            for (best, (running, client)) in best.iter_mut().zip(&sides) {
                let url = format!("https://{}/api/v1{path}", running.address);
                let before = clock_gettime(ClockId::ProcessCPUTime);
                for _ in 0..CALLS {
                    client.get(&url).bearer_auth(TOKEN).send().await?.error_for_status()?.bytes().await?;
                }
                *best = (Duration::try_from(clock_gettime(ClockId::ProcessCPUTime) - before)? / CALLS).min(*best);
            }
        }
        let [small, large] = best;
        println!("| {path} | {small:.1?} | {large:.1?} | {:.2} |", large.div_duration_f64(small));
    }
    Ok(())
}
