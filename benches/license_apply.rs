//! The speed at which the licensing state applies commands, and the cost of an instance: `cargo
//! bench --bench license_apply`.
//!
//! A batch has 64 commands. After each one, a reader clones the state, as in a node, so every batch
//! includes the cost of its copies.

use fixtures::workloads::{JobPool, TAG};
use license::*;
use std::time::Instant;

const START: u64 = 1_750_000_000_000;
const BATCH: u64 = 64;

fn request(command: Command) -> Request {
    Request { id: None, actor: "bench".into(), command }
}

fn digest(n: u64) -> Digest32 {
    let mut digest = [0; 32];
    digest[..8].copy_from_slice(&n.to_be_bytes());
    digest
}

fn run(state: &mut State, command: Command) -> Outcome {
    let outcome = state.apply(Stamp::at(Millis(START)), &request(command), &mut Changes::new());
    assert!(!matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
    outcome
}

fn prepared() -> (State, Digest32) {
    let mut state = State::default();
    let administrator = User::new("admin".to_owned(), Role::SystemAdministrator, Sealed(vec![1]), false);
    run(&mut state, Command::Initialize { server_uid: "bench".into(), administrator, data_version: DATA_VERSION });
    let token = add_account(&mut state, VendorId::FIRST);
    (state, token)
}

/// Adds an account with 100 licenses, and returns the hash of its token.
fn add_account(state: &mut State, vendor: VendorId) -> Digest32 {
    let name = format!("Bench {}", state.accounts().count());
    let (smart_account, virtual_account) = ("Smart".into(), name.clone());
    let request = AccountRequest { name, smart_account, virtual_account, ..AccountRequest::default() };
    run(state, Command::RequestVendorAccount { vendor, request });
    let (account, va) = state.accounts().map(|a| (a.id, a.default_va)).last().expect("just made");
    let (ca_key, signer_key) = (Sealed(vec![1; 64]), Sealed(vec![1; 64]));
    let keys = AccountKeys { ca_csr: vec![1; 512], ca_key, signer_key, ca_chain: vec![], signer_cert: vec![] };
    run(state, Command::ApproveAccount { account, keys });
    let entitlements = (0..100).map(|n| Entitlement {
        tag: format!("regid.2026-01.com.example.LICENSE_{n},1.0"),
        name: format!("Example License {n}"),
        export_controlled: false,
        terms: vec![Term { quantity: 1 << 30, start: Millis(0), end: None, billing: Billing::Prepaid, series: 0 }],
        covered_by: Vec::new(),
        policy: Default::default(),
    });
    let entitlements = entitlements.collect();
    let (ca_chain, signer_cert, response) = (vec![vec![1; 600]; 3], vec![1; 600], [0; 32]);
    run(
        state,
        Command::ActivateAccount {
            account,
            ca_chain,
            signer_cert,
            entitlements,
            response,
            signed: None,
            proofs: Default::default(),
            term_ends: Default::default(),
        },
    );
    let (hash, sealed, description) = (digest(account.0), Sealed(vec![1; 64]), String::new());
    let (expires_days, max_uses, export_controlled) = (30, 0, false);
    run(
        state,
        Command::CreateToken {
            va,
            hash,
            sealed,
            description,
            expires_days,
            max_uses,
            export_controlled,
            replaces: None,
            is_for_jobs: false,
            never_expires: false,
            user: String::new(),
            group: None,
        },
    );
    hash
}

fn register(token_hash: Digest32, n: u64) -> Command {
    let serial = u128::from(n).to_be_bytes();
    let (not_before, not_after) = (Millis(START), Millis(START + CERTIFICATE_LIFE));
    Command::Register {
        token_hash,
        udi: Udi::new("EX-9300-48P", format!("FCW{n:08}")),
        host_name: Some(format!("switch-{n}.example.net")),
        product_type: "Example Switch 9300".into(),
        software_version: "17.12.4".into(),
        certificate: IdCertificate { serial, key_hash: digest(n), not_before, not_after },
        devices: vec![],
        former_key: None,
        first_request: None,
    }
}

fn authorize(instance: InstanceId, number: u64, license: u64, count: u64) -> Command {
    let usage = vec![(format!("regid.2026-01.com.example.LICENSE_{license},1.0"), count)];
    Command::Numbered {
        instance,
        number,
        digest: digest(number),
        action: InstanceAction::Authorize { usage },
        sender: Default::default(),
    }
}

/// Resident memory of this process in MiB.
fn resident() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|l| l.strip_prefix("VmRSS:"));
    line.and_then(|l| l.trim().trim_end_matches(" kB").parse::<u64>().ok()).unwrap_or(0) / 1024
}

/// The processor time of this thread in nanoseconds. It is correct even if other processes use the machine.
fn processor_time() -> u64 {
    let line = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    line.split(' ').next().and_then(|ns| ns.parse().ok()).unwrap_or(0)
}

/// Applies the commands in batches and prints the processor time of each command.
fn measure(what: &str, state: &mut State, count: u64, command: impl Fn(u64) -> Command) {
    let mut shown = state.clone();
    let (mut changed, mut spent) = (0, 0);
    for batch in 0..count / BATCH {
        let requests: Vec<Request> = (0..BATCH).map(|n| request(command(batch * BATCH + n))).collect();
        let began = processor_time();
        let mut changes = Changes::new();
        for request in &requests {
            let outcome = state.apply(Stamp::at(Millis(START)), request, &mut changes);
            assert!(!matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
        }
        changed += changes.len() as u64;
        shown = state.clone();
        spent += processor_time() - began;
    }
    println!("{what:<44} {:>7} ns  ({:.1} records each)", spent / count, changed as f64 / count as f64);
    drop(shown);
}

/// The same 10,240 instances belong to one vendor, or to 20 with the same tags. One vendor with 20 accounts
/// shows what the larger state alone costs. Five rounds take turns.
fn compare_vendors() {
    const INSTANCES: u64 = 160 * BATCH;
    for (vendors, accounts) in [(1_u64, 1_u64), (1, 20), (20, 20)].repeat(5) {
        let (mut state, token) = prepared();
        let mut tokens = vec![token];
        for name in (0..vendors).map(|n| n.to_string()) {
            let add = Command::SetVendor {
                vendor: None,
                root: name.clone(),
                name,
                url: String::new(),
                adopted: vec![],
                root_hash: None,
            };
            run(&mut state, add);
        }
        let owners: Vec<VendorId> = state.vendors().map(|vendor| vendor.id).collect();
        tokens.extend((1..accounts).map(|n| add_account(&mut state, owners[(n % vendors) as usize])));
        (0..INSTANCES).for_each(|n| _ = run(&mut state, register(tokens[(n % accounts) as usize], n)));
        let ids: Vec<InstanceId> = state.instances(None).map(|instance| instance.id).collect();
        // All use 20 pools.
        let command = |n: u64| authorize(ids[(n % INSTANCES) as usize], 1 + n, n % 20, 1 + n / INSTANCES);
        measure(&format!("authorize, vendors: {vendors}, accounts: {accounts}"), &mut state, 20 * INSTANCES, command);
    }
}

/// The life of a granted job on a fresh server and after a flood of denials, and that of a denied job. Five rounds take
/// turns.
fn compare_denials() {
    let jobs = |what: &str, pool: &mut JobPool, seats: u64| {
        const JOBS: u64 = 400 * BATCH;
        let began = processor_time();
        for batch in 0..JOBS / BATCH {
            let _shown = pool.state.clone();
            for n in 0..BATCH {
                let job = pool.start("farm", &format!("job-{batch}"));
                assert_eq!(pool.request(job, &format!("user-{seats}-{n}"), (TAG, seats), false).is_some(), seats > 1);
                pool.end(job);
            }
        }
        println!("{what:<44} {:>7} ns", (processor_time() - began) / JOBS);
    };
    for _ in 0..5 {
        jobs("granted job", &mut JobPool::new(1), 1);
        let mut flooded = JobPool::new(1);
        jobs("denied job", &mut flooded, 2);
        jobs("granted job, after the denials", &mut flooded, 1);
        let began = Instant::now();
        flooded.summarize();
        println!("daily need of the flooded pool: {:?}", began.elapsed());
    }
}

fn main() {
    let (mut state, token) = prepared();
    let before = resident();
    let many = 100_032;
    measure("register, up to 100,000 instances", &mut state, many, |n| register(token, n));
    let ids: Vec<InstanceId> = state.instances(None).map(|i| i.id).collect();
    let id = |n: u64| ids[n as usize % ids.len()];
    measure("authorize, first time, 100 pools", &mut state, many, |n| authorize(id(n), 1, n % 100, 1));
    println!("100,000 instances: {} MiB more resident memory", resident().saturating_sub(before));
    let hot = |n: u64| authorize(id(n % 64), 2 + n / 64, 0, n / 64 + 1);
    measure("authorize, 64 instances, one hot pool", &mut state, 200_000, hot);
    let spread = |n: u64| authorize(id(n * 7919), (1 << 30) + n, 5, 2 + n % 2);
    measure("authorize, 100,000 instances, one hot pool", &mut state, many, spread);
    let renew = |n: u64| Command::Numbered {
        instance: id(n),
        number: 1 << 31,
        digest: [0; 32],
        action: InstanceAction::RenewAuthorization,
        sender: Default::default(),
    };
    measure("renew, 100,000 instances", &mut state, many, renew);
    let began = Instant::now();
    let copy = State::from_records(state.records());
    println!("records and back: {:?}", began.elapsed());
    assert_eq!(copy, state);
    let began = Instant::now();
    assert_eq!(state.check(), Vec::<String>::new());
    println!("recount: {:?}", began.elapsed());
    compare_vendors();
    compare_denials();
}
