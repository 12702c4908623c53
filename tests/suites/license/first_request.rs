//! A registration that carries a job's first request has the effect of the two commands, one after the other.

use fixtures::rig::{Rig, authorize, register};
use fixtures::workloads::{JobPool, TAG};
use license::*;
use proptest::prelude::*;

const TOKEN: Digest32 = [7; 32];
const USERS: [&str; 3] = ["ann", "bob", "capped"];

#[derive(Clone, Debug)]
struct Job {
    /// A key that occurs twice repeats its registration.
    key: u64,
    user: &'static str,
    tag: &'static str,
    count: u64,
    waits: bool,
    enforces: bool,
    /// A job cannot borrow, so the request is refused.
    borrows: bool,
    host: Option<&'static str>,
    /// Before it starts, this many milliseconds pass, and the oldest job may end.
    pause: u64,
    ends_oldest: bool,
}

fn job() -> impl Strategy<Value = Job> {
    let request = (prop::sample::select(&USERS[..]), prop::sample::select(&[TAG, TAG, TAG, "UNKNOWN"][..]), 1..5_u64);
    let flags = (any::<bool>(), any::<bool>(), prop::bool::weighted(0.1), prop::bool::weighted(0.3));
    let host = prop::option::of(prop::sample::select(&["", "node1", "node2"][..]));
    (0..20_u64, request, flags, host, 0..30_000_u64).prop_map(
        |(key, (user, tag, count), (waits, enforces, borrows, ends_oldest), host, pause)| Job {
            key,
            user,
            tag,
            count,
            waits,
            enforces,
            borrows,
            host,
            pause,
            ends_oldest,
        },
    )
}

impl Job {
    fn registration(&self, now: u64) -> Command {
        let certificate = IdCertificate {
            serial: u128::from(now).to_le_bytes(),
            key_hash: Rig::digest(self.key),
            not_before: Millis(now),
            not_after: Millis(now + 300 * Millis::DAY),
        };
        let mut command = register(TOKEN, self.key, certificate);
        if let Command::Register { host_name, .. } = &mut command {
            *host_name = Some("node1".into());
        }
        command
    }

    fn request(&self, host: Option<&str>) -> FirstRequest {
        let sender = Sender {
            user: self.user.into(),
            waits: self.waits,
            seats: Some(Vec::new()),
            borrow_days: self.borrows.then_some(1),
            address: Some("192.0.2.7".into()),
            host: host.map(String::from),
            enforces: self.enforces,
            ..Sender::default()
        };
        FirstRequest { number: 1, digest: [1; 32], action: authorize(&[(self.tag, self.count)]), sender }
    }
}

fn apply(state: &mut State, now: u64, command: Command) -> Outcome {
    let request = Request { id: None, actor: "product".into(), command };
    state.apply(Stamp::at(Millis(now)), &request, &mut Changes::new())
}

proptest! {
    #[test]
    fn one_command_does_what_two_do(jobs in prop::collection::vec(job(), 1..25)) {
        let mut pool = JobPool::new(6);
        pool.rule(RuleKind::Cap, "capped", Some(1));
        for job in jobs {
            let oldest = pool.state.instances(None).next().map(|oldest| oldest.id);
            if let (true, Some(oldest)) = (job.ends_oldest, oldest) {
                pool.end(oldest);
            }
            pool.pass(job.pause);
            let (now, mut separate) = (pool.now, pool.state.clone());

            let mut expected = apply(&mut separate, now, job.registration(now));
            if let Outcome::Registered(Registered { instance, repeated: false, .. }) = expected {
                let host = job.host.filter(|host| separate.needs_host(instance, host));
                let FirstRequest { number, digest, action, sender } = job.request(host);
                match apply(&mut separate, now, Command::Numbered { instance, number, digest, action, sender }) {
                    Outcome::Refused(_) => prop_assert!(job.borrows),
                    authorized => expected = authorized,
                }
            }

            let mut both = job.registration(now);
            if let Command::Register { first_request, .. } = &mut both {
                *first_request = Some(job.request(job.host).into());
            }
            prop_assert_eq!(apply(&mut pool.state, now, both), expected);
            prop_assert!(pool.state == separate);
        }
    }
}
