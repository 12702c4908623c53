//! A state with full histories. Its records are copies of real ones, because a million commands would take minutes.

use fixtures::workloads::{JobPool, TAG};
use license::*;

/// Is once in each row that was added, and nowhere else.
pub const MARK: u8 = b'~';

/// How many rows of each kind are added.
#[derive(Clone, Copy, Default)]
pub struct Rows {
    pub holds: u64,
    pub sums: u64,
    pub denials: u64,
    pub demands: u64,
    pub events: u64,
    pub audit: u64,
    pub instances: u64,
    /// How many of the product instances hold a seat.
    pub seats: u64,
}

impl Rows {
    /// The limits of `docs/reports.md`, and the most product instances and seat holders of the sizing table.
    pub const LIMITS: Self = Self {
        holds: 400_000,
        sums: MAX_SEAT_SUMS as u64,
        denials: 100_000,
        demands: 200_000,
        events: MAX_OLD_EVENTS as u64,
        audit: MAX_OLD_AUDIT as u64,
        instances: 300_000,
        seats: 50_000,
    };

    pub fn part(self, divisor: u64) -> Self {
        let Self { holds, sums, denials, demands, events, audit, instances, seats } = self;
        let [holds, sums, denials, demands, events, audit, instances, seats] =
            [holds, sums, denials, demands, events, audit, instances, seats].map(|rows| rows / divisor);
        Self { holds, sums, denials, demands, events, audit, instances, seats }
    }
}

/// A name whose order differs from that of the numbers.
fn name(number: u64) -> String {
    format!("user{}{}-{number}", char::from(MARK), number * 7_919 % 1_009)
}

/// Ann has held the only seat, Bob holds it, and Eve is denied.
fn real() -> JobPool {
    let mut pool = JobPool::new(1);
    for user in ["ann", "bob", "eve"] {
        let job = pool.start(&format!("desk-{user}"), "");
        pool.request(job, user, (TAG, 1), false);
        pool.pass(Millis::MINUTE);
        if user == "ann" {
            pool.end(job);
        }
    }
    pool
}

/// The pool, with the account `Site`.
pub fn filled(rows: Rows) -> JobPool {
    let pool = real();
    let state = &pool.state;
    // Above the numbers of the real records.
    let numbers = |count: u64| 1_000_000..1_000_000 + count;
    let block = state.records().find_map(|(_, record)| match record {
        Record::DemandBlock(block) if !block.holds.is_empty() => Some(block),
        _ => None,
    });
    let block = block.unwrap();
    let mut hold = block.holds[0].clone();
    hold.host = "a long \"host\", ".repeat(8).into();
    hold.name = "job".into();
    hold.label = "l".repeat(MAX_LABEL).into();
    let blocks = numbers(rows.holds).step_by(16).map(|first| {
        let mut block = block.clone();
        block.number = first;
        let numbered = |number| {
            let mut hold = hold.clone();
            hold.number = number;
            hold.user = name(number).into();
            hold
        };
        block.holds = (first..numbers(rows.holds).end).take(16).map(numbered).collect();
        Record::DemandBlock(block)
    });
    let sum = state.seat_use(0).next().unwrap();
    let sums = numbers(rows.sums).map(|n| Record::SeatUse(SeatUse { names: (name(n), String::new()), ..sum.clone() }));
    let denials = numbers(rows.denials).map(|number| {
        let mut denial = state.denials().next().unwrap().clone();
        denial.number = number;
        denial.requester.user = name(number).into();
        Record::Denial(denial)
    });
    let demands = numbers(rows.demands).map(|number| {
        let mut demand = state.unmet_demands(pool.va).next().unwrap().clone();
        demand.key.0 = number.to_string();
        demand.user = name(number);
        Record::UnmetDemand(demand)
    });
    let event = state.events(0).find(|event| event.topic() == Topic::Changes).unwrap();
    let events = numbers(rows.events).map(|n| {
        Record::OldEvent(Event { seq: EventSeq(n), at: Millis(n), message: name(n), values: None, ..event.clone() })
    });
    let entry = state.audit(0).next().unwrap();
    let audit = numbers(rows.audit)
        .map(|seq| Record::OldAudit(AuditEntry { seq, at: Millis(2 * seq), detail: name(seq), ..entry.clone() }));
    let holder = state.instance(state.seat_holders().next().unwrap().0).unwrap();
    let other = state.instances(None).find(|instance| instance.seats.is_empty()).unwrap();
    let instances = numbers(rows.instances).map(|number| {
        let mut instance = if numbers(rows.seats).contains(&number) { holder } else { other }.clone();
        instance.id = InstanceId(number);
        instance.udi = Udi::new("PI-SOFTWARE", name(number)).into();
        instance.host_name = None;
        instance.certificate.key_hash = pki::sha256(&number.to_le_bytes());
        instance.certificate.serial = u128::from(number).to_le_bytes();
        Record::Instance(instance)
    });
    let added = blocks.chain(sums).chain(denials).chain(demands).chain(events).chain(audit).chain(instances);
    let state = State::from_records(state.records().chain(added.map(|record| (record.key(), record))));
    JobPool { state, ..pool }
}
