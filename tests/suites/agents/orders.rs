//! Drives the core through orders of losses, crashes and clock changes, against the real rules of the server.

use agent::{Action, Call, Core, Event, Failure, Now, Settings};
use conformance::server::{Server, TOKEN};
use rand::{RngExt, SeedableRng};

const TEN_YEARS: u64 = 3_652 * 86_400_000;
const TAGS: [&str; 2] = ["BASE", "SEAT"];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    /// The save or the request does not happen, and the core hears of the failure.
    Lost,
    /// It happens, but the core hears of a failure.
    Unconfirmed,
    CrashBefore,
    CrashAfter,
    ClockAhead,
    ClockBack,
    /// A request arrives after the next one.
    Late,
}
use Fault::*;
const FAULTS: [Fault; 7] = [Lost, Unconfirmed, CrashBefore, CrashAfter, ClockAhead, ClockBack, Late];

/// The life of a product.
fn calls() -> Vec<Call> {
    let counts = |text: &str| text.split(' ').map(|one| one.parse().unwrap()).collect();
    vec![
        Call::Register { token: TOKEN.into(), new_key: false },
        Call::Request(counts("BASE=1 SEAT=3")),
        Call::RenewId { new_key: true },
        Call::Request(counts("SEAT=2")),
        Call::RenewSeats,
        Call::Borrow { licenses: counts("BASE=2 SEAT=1"), days: 5 },
        Call::Measure { tag: "TRAFFIC".into(), amount: 1, seconds: 0 },
        Call::Report { token: None },
        Call::Release(Vec::new()),
        Call::Register { token: TOKEN.into(), new_key: true },
        Call::Request(counts("SEAT=1")),
        Call::Deregister,
    ]
}

struct World<'a> {
    server: &'a Server,
    core: Core,
    disk: Option<Vec<u8>>,
    now: Now,
    late: Vec<Vec<u8>>,
    /// One for each save and each request.
    faults: Vec<Option<Fault>>,
    actions: usize,
    story: String,
}

fn open(disk: Option<&[u8]>, now: Now) -> Core {
    let (settings, product) = Settings::parse(
        "url=https://server root=any pid=P sn=1 product_type=P software_version=1 timeout_ms=300".split(' '),
    )
    .unwrap();
    Core::open(disk, settings, product, now).unwrap()
}

impl<'a> World<'a> {
    fn new(server: &'a Server, disk: Option<Vec<u8>>, now: Now) -> Self {
        Self {
            server,
            core: open(disk.as_deref(), now),
            disk,
            now,
            late: Vec::new(),
            faults: Vec::new(),
            actions: 0,
            story: String::new(),
        }
    }

    fn pass(&mut self, ms: u64) {
        (self.now.wall, self.now.uptime) = (self.now.wall + ms, self.now.uptime + ms);
    }

    /// Whether the product hears of a success.
    fn call(&mut self, call: &Call) -> bool {
        self.story += &format!("\n{call:?}:");
        let mut event = Event::Call(call.clone());
        loop {
            let request = match self.core.step(event, self.now) {
                Action::Done(result) => {
                    self.story += &format!(" {result:?}");
                    return result.is_ok();
                }
                Action::Wait(ms) => {
                    self.pass(ms);
                    event = Event::Waited;
                    continue;
                }
                Action::Send(request) => Some(request.body),
                Action::Save | Action::Write(_) => None,
            };
            let fault = self.faults.get(self.actions).copied().flatten();
            self.actions += 1;
            self.story += &format!(" {} {fault:?},", if request.is_some() { "send" } else { "save" });
            let failed = if request.is_some() {
                Event::Failed(Failure::Network, "lost".into())
            } else {
                Event::NotSaved("full".into())
            };
            event = match fault {
                Some(Lost | CrashBefore) => failed,
                Some(Late) => {
                    self.late.extend(request);
                    failed
                }
                Some(Unconfirmed) => {
                    self.carry_out(request);
                    failed
                }
                _ => self.carry_out(request),
            };
            match fault {
                Some(CrashBefore | CrashAfter) => {
                    self.core = open(self.disk.as_deref(), self.now);
                    self.check_safety();
                    return false;
                }
                Some(ClockAhead) => self.now.wall += TEN_YEARS,
                Some(ClockBack) => self.now.wall = self.now.wall.saturating_sub(TEN_YEARS),
                _ => {}
            }
        }
    }

    fn carry_out(&mut self, request: Option<Vec<u8>>) -> Event {
        let event = if let Some(request) = request {
            let reply = self.server.answer(&request).unwrap();
            self.late.drain(..).for_each(|late| drop(self.server.answer(&late).unwrap()));
            Event::Answer { status: reply.status, body: reply.body }
        } else {
            self.disk = Some(self.core.state().unwrap());
            Event::Saved
        };
        self.check_safety();
        event
    }

    fn check_safety(&self) {
        assert!(
            self.core.status(self.now).count("SEAT") <= self.server.in_use("SEAT"),
            "it uses a free seat: {}",
            self.story
        );
        assert!(self.server.state().instance_count() <= 1, "it counts twice: {}", self.story);
    }

    /// Without help, the agent must come to agree with the server.
    fn recover(&mut self) {
        for round in 0.. {
            assert!(round < 40, "it does not recover: {}", self.story);
            // Wait for the end of a pause after a failure.
            self.pass(Some(self.core.due_in(self.now)).filter(|pause| *pause < 9 * 60_000).unwrap_or_default());
            if self.core.due_in(self.now) > 0 {
                break;
            }
            self.call(&Call::Maintain);
        }
        let (status, state) = (self.core.status(self.now), self.server.state());
        let instance = state.instances(None).next();
        assert_eq!(status.instance, instance.map(|instance| instance.id.to_string()), "{}", self.story);
        // What a replaced instance has borrowed stays in use.
        if state.unreturned().next().is_none() {
            assert_eq!(TAGS.map(|tag| status.count(tag)), TAGS.map(|tag| self.server.in_use(tag)), "{}", self.story);
        }
        assert!(state.alerts().all(|alert| alert.key.kind != license::AlertKind::DuplicateInstance), "{}", self.story);
    }
}

#[test]
fn each_call_survives_each_order_of_faults_at_each_step() {
    let most = if testkit::all() { 3 } else { 2 };
    let (mut server, mut disk, now, mut tried) = (Server::new().unwrap(), None, client::now(), 0);
    for call in calls() {
        let (before, mut clean, mut orders) = (server.state(), None, vec![Vec::new()]);
        while let Some(order) = orders.pop() {
            tried += 1;
            server.continue_from(before.clone());
            let mut world = World::new(&server, disk.clone(), now);
            // A start has no key for renewals.
            assert!(!matches!(call, Call::RenewSeats) || world.call(&call));
            (world.faults, world.actions) = (order.clone(), 0);
            let done = world.call(&call);
            world.recover();
            // The next fault can hit each later step, also of the recovery.
            for step in (order.len()..world.actions).filter(|_| order.iter().flatten().count() < most) {
                orders.extend(
                    FAULTS.map(|fault| [order.clone(), vec![None; step - order.len()], vec![Some(fault)]].concat()),
                );
            }
            let gone = matches!(call, Call::Deregister) && server.state().instance_count() == 0;
            assert!(done || gone || world.call(&call), "the repeat fails: {}", world.story);
            let counts = (server.state().instance_count(), TAGS.map(|tag| server.in_use(tag)));
            assert_eq!(counts, clean.get_or_insert((counts, server.state(), world.disk)).0, "{}", world.story);
        }
        let (_, state, saved) = clean.unwrap();
        server.continue_from(state);
        disk = saved;
    }
    println!("{tried} orders");
}

#[test]
fn random_calls_that_overtake_each_other_end_in_agreement() {
    let (mut server, calls) = (Server::new().unwrap(), calls());
    let empty = server.state();
    for seed in 0..if testkit::all() { 10_000 } else { 500 } {
        let mut random = rand::rngs::StdRng::seed_from_u64(seed);
        server.continue_from(empty.clone());
        let mut world = World::new(&server, None, client::now());
        assert!(world.call(&calls[0]));
        world.faults = (0..40).map(|_| FAULTS.get(random.random_range(0..20)).copied()).collect();
        for _ in 0..8 {
            world.call(calls.get(random.random_range(0..=calls.len())).unwrap_or(&Call::Maintain));
        }
        world.faults.clear();
        world.recover();
    }
}
