//! The jobs of the last nights, from which the pool size is estimated. They are commands, because signatures for
//! hundreds of jobs would slow the start of the demo.

use super::Past;
use super::server::{ADMINISTRATOR, Server, commit, create};
use crate::demo::jobs::{INTERN, TAG, USERS};
use anyhow::{Context, Result, bail};
use license::{
    CERTIFICATE_LIFE, Command, GroupId, IdCertificate, Instance, InstanceAction, InstanceId, MemberKind, Millis,
    Outcome, RuleKind, RuleTarget, Sender, Udi, VirtualAccountId,
};
use std::sync::atomic::Ordering::Relaxed;

pub const NIGHTS: u64 = 5;
/// Jobs arrive in this many minutes after midnight. They end before the morning.
const ARRIVALS: u64 = 300;

/// A job that waits or runs.
struct Job {
    instance: InstanceId,
    sender: Sender,
    minutes_left: u64,
}

pub async fn set_rules(server: &Server, va: VirtualAccountId) -> Result<()> {
    let license = server.ledger.state().license_by_tag(server.account, TAG).context("an order is missing")?.id;
    let add = USERS.map(|user| (MemberKind::User, user.into())).into();
    create(
        &*server.ledger,
        Command::ChangeGroup { va, name: "analysts".into(), add, remove: Vec::new(), replace: false },
    )
    .await?;
    let add = vec![(MemberKind::User, INTERN.into()), (MemberKind::Host, "training-*".into())];
    let group = Command::ChangeGroup { va, name: "interns".into(), add, remove: Vec::new(), replace: false };
    let interns = RuleTarget::Group(GroupId(create(&*server.ledger, group).await?));
    for (kind, target, count) in [(RuleKind::Deny, interns, 0), (RuleKind::Cap, RuleTarget::User("*".into()), 2)] {
        commit(
            &*server.ledger,
            ADMINISTRATOR,
            Command::SetAllocationRule { va, license, kind, target, count: Some(count) },
        )
        .await?;
    }
    Ok(())
}

pub async fn run(past: &Past, server: &Server, token: &str, ago: u64) -> Result<()> {
    let mut jobs: Vec<Job> = Vec::new();
    let mut minute = 0;
    while minute < ARRIVALS || !jobs.is_empty() {
        past.time.fetch_max(past.today.0 - ago * Millis::DAY + minute * Millis::MINUTE, Relaxed);
        let now = (past.clock)();
        // Irregular, and the same in each demo.
        let chance = pki::sha256(format!("{ago} {minute}").as_bytes());
        if minute < ARRIVALS && chance[0] < 20 {
            let user = USERS[usize::from(chance[1]) % USERS.len()];
            let sender =
                Sender { user: user.into(), seats: Some(Vec::new()), waits: chance[2] >= 64, ..Sender::default() };
            let job = Job {
                instance: register(server, token, user, now).await?,
                sender,
                minutes_left: 10 + u64::from(chance[3]) / 8,
            };
            job.send(server, authorize()).await?;
            jobs.push(job);
        }
        for mut job in std::mem::take(&mut jobs) {
            let state = server.ledger.state();
            if state.waiter(job.instance).is_some() {
                if state.waits_at(job.instance, now).is_none() {
                    job.send(server, authorize()).await?;
                }
            } else if job.minutes_left == 0 || state.instance(job.instance).is_none_or(|known| known.usage.is_empty()) {
                job.send(server, InstanceAction::Deregister).await?;
                continue;
            } else {
                job.minutes_left -= 1;
            }
            jobs.push(job);
        }
        minute += 1;
    }
    Ok(())
}

fn authorize() -> InstanceAction {
    InstanceAction::Authorize { usage: vec![(TAG.into(), 1)] }
}

async fn register(server: &Server, token: &str, user: &str, now: Millis) -> Result<InstanceId> {
    let command = Command::Register {
        token_hash: product::token_hash(token),
        udi: Udi::new("DEMO-JOB", "job"),
        host_name: Some(format!("desk-{user}")),
        product_type: "Job".into(),
        software_version: "1.0".into(),
        certificate: IdCertificate {
            serial: pki::random::bytes(),
            key_hash: pki::random::bytes(),
            not_before: now,
            not_after: now.plus(CERTIFICATE_LIFE),
        },
        devices: Vec::new(),
        former_key: None,
        first_request: None,
    };
    match commit(&*server.ledger, "product", command).await? {
        Outcome::Registered(registered) => Ok(registered.instance),
        other => bail!("a job was not registered: {other:?}"),
    }
}

impl Job {
    async fn send(&self, server: &Server, action: InstanceAction) -> Result<()> {
        let instance = self.instance;
        let number = server.ledger.state().instance(instance).map_or(0, Instance::number) + 1;
        let command = Command::Numbered { instance, number, digest: [0; 32], action, sender: self.sender.clone() };
        commit(&*server.ledger, &format!("instance {instance}"), command).await.map(drop)
    }
}
