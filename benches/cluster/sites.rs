//! The data of a large installation: 300,000 product instances in 50 accounts with 2,000 licenses, and a real central.

use super::system::{self, System};
use anyhow::{Context, Result};
use central::admin::{Request, SetLicense};
use central::serve;
use documents::BillingKind;
use serde_json::Value;
use std::process::Child;

const SMART_ACCOUNT: &str = "Scale";
const LICENSES_PER_ACCOUNT: usize = 40;
/// The first account has two thirds of all instances. They are registered in this many runs, each with other licenses.
const LARGE_RUNS: usize = 8;

/// The accounts of one cluster, which are filled step by step.
pub struct Sites {
    /// The registration token of each account.
    pub tokens: Vec<String>,
    batches: Vec<Batch>,
}

/// Instances of one account that use the same three licenses.
struct Batch {
    site: usize,
    run: usize,
    size: usize,
    registered: usize,
}

impl Sites {
    /// Creates the accounts with the operator's commands. They have no instances yet.
    pub fn create(system: &mut System, quick: bool) -> Result<Self> {
        let (accounts, large, small) = if quick { (3, 250, 500) } else { (50, 25_250, 2_000) };
        system.start_central()?;
        entitle(system, accounts)?;
        let codes = (0..accounts).map(|n| registration_code(system, &site(n))).collect::<Result<Vec<_>>>()?;
        for (n, code) in codes.iter().enumerate() {
            let name = site(n);
            let upstream = ["--smart-account", SMART_ACCOUNT, "--virtual-account", &name, "--requested-by", "admin"];
            system.run(&[&["account", "request", &name, "--code", code][..], &upstream].concat())?;
            system.run(&["account", "approve", &name])?;
        }
        let tokens = (0..accounts).map(|n| system.until("an active account", |system| token(system, n).ok()));
        let large = (0..LARGE_RUNS).map(|run| Batch { site: 0, run, size: large, registered: 0 });
        let small = (1..accounts).map(|site| Batch { site, run: 0, size: small, registered: 0 });
        Ok(Self { tokens: tokens.collect::<Result<_>>()?, batches: large.chain(small).collect() })
    }

    /// Creates the accounts and registers all instances.
    pub fn full(system: &mut System, quick: bool) -> Result<Self> {
        let mut sites = Self::create(system, quick)?;
        sites.grow(system, sites.capacity())?;
        Ok(sites)
    }

    /// The number of instances when all are registered.
    pub fn capacity(&self) -> usize {
        self.batches.iter().map(|batch| batch.size).sum()
    }

    /// Registers and authorizes instances until there are `total`. Returns the registrations per second.
    pub fn grow(&mut self, system: &System, total: usize) -> Result<f64> {
        let added = total - self.batches.iter().map(|batch| batch.registered).sum::<usize>();
        let mut missing = added;
        let mut seconds = 0.0;
        for Batch { site, run, size, registered } in &mut self.batches {
            let count = missing.min(*size - *registered);
            if count == 0 {
                continue;
            }
            let mut prefix = prefix(*site, *run);
            if *registered > 0 {
                // Each load counts its serial numbers from 0.
                prefix = format!("{prefix}{registered}-");
            }
            let licenses = [0, 1, 2].map(|more| format!("{}={}", tag(*site, *site + *run * 5 + more), more + 1));
            let args = format!("--instances {count} --requests {count} --serial-prefix {prefix} --verify 0.05");
            let load = system.simulate_with(&self.tokens[*site], &licenses, &Vec::from_iter(args.split(' ')))?;
            seconds += system::number(&system::report(load)?, "registrationSeconds")?;
            *registered += count;
            missing -= count;
        }
        Ok(added as f64 / seconds)
    }
}

pub fn site(n: usize) -> String {
    format!("site-{n:02}")
}

fn tag(site: usize, n: usize) -> String {
    format!("SITE{site:02}-LICENSE{:02}", n % LICENSES_PER_ACCOUNT)
}

/// Sets up the vendor's side: a virtual account with 40 licenses for each site. Some quantities are too small.
fn entitle(system: &System, accounts: usize) -> Result<()> {
    // Opening the store here would upgrade it to a format that an older binary cannot read.
    let dir = system.demo().join("central");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let send = |request: &Request| runtime.block_on(serve::request(&dir, request));
    let virtual_accounts = (0..accounts).map(site).collect();
    let create = Request::CreateAccount { smart_account: SMART_ACCOUNT.into(), virtual_accounts };
    system.until("a response from central", |_| send(&create).ok())?;
    for n in 0..accounts {
        for license in 0..LICENSES_PER_ACCOUNT {
            let entitle = SetLicense {
                smart_account: SMART_ACCOUNT.into(),
                virtual_account: site(n),
                tag: tag(n, license),
                name: Some(format!("Site {n} License {license}")),
                quantity: Some(if license % 5 == 4 { 10 } else { 100_000 }),
                billing: Some(if license % 2 == 0 { BillingKind::Prepaid } else { BillingKind::Usage }),
                perpetual: true,
                ..SetLicense::default()
            };
            send(&Request::SetLicense(entitle))?;
        }
    }
    Ok(())
}

fn registration_code(system: &System, site: &str) -> Result<String> {
    let made = system.central(&["invite", SMART_ACCOUNT, "--virtual-account", site])?;
    Ok(made["code"].as_str().context("invite prints no code")?.to_owned())
}

pub fn prefix(site: usize, run: usize) -> String {
    format!("S{site:02}R{run}-")
}

pub fn token(system: &System, n: usize) -> Result<String> {
    let made = system.run(&["token", "create", "--account", &site(n), "--max-uses", "0", "-o", "json"])?;
    let made: Value = serde_json::from_slice(&made)?;
    let row = made.get(0).unwrap_or(&made);
    Ok(row["token"].as_str().context("token create prints no token")?.to_owned())
}

/// Load of the large account at the virtual address. It ends after `seconds`.
pub fn load(system: &System, seconds: u64, prefix: &str) -> Result<Child> {
    let licenses = [format!("{}=1", tag(0, 0))];
    let (token, seconds) = (token(system, 0)?, seconds.to_string());
    let args = ["--instances", "64", "--duration", &seconds, "--serial-prefix", prefix, "--verify", "0.05"];
    system.simulate_with(&token, &licenses, &args)
}
