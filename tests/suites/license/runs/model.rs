//! Random products and runs keep the promises of `proto/product.md`. The model knows only what each of them has sent
//! and was told. It leaves the order of the queue to `queue/model.rs`.

use super::{PATIENCE, by_run};
use crate::policy::{Server, granted, seats};
use fixtures::rig::*;
use license::*;
use std::array::from_fn;
use std::collections::{BTreeMap, BTreeSet};

const STEPS: usize = 80;
const MAX_HOLDERS: usize = 9;
/// The first holders are registered products, and never end.
const PRODUCTS: usize = 2;
const LEASE: u64 = 60_000;

/// Counted by run.
const SOLVER: usize = 0;
/// Floating, and counted by instance.
const WINDOW: usize = 1;
/// Without a lease, and with a maintenance that has ended between the two releases.
const MODULE: usize = 2;
const LICENSES: [&str; 3] = ["SOLVER", "WINDOW", "MODULE"];
const OLD_RELEASE: &str = "2025-01-01";
const NEW_RELEASE: &str = "2025-03-01";
const NIGHT: &str = "night";

type Counts = [u64; LICENSES.len()];

#[derive(Clone, Copy, Debug, PartialEq)]
enum How {
    Once,
    Wait,
    Borrow,
}

/// A product or a run.
#[derive(Clone, Debug, Default)]
struct Holder {
    /// `None`: the server does not know it.
    id: Option<InstanceId>,
    /// `None` for a product, and for a run that has asked to borrow.
    origin: Option<RunOrigin>,
    /// With whom it shares.
    installation: u64,
    is_night: bool,
    /// Its last response, and when it has sent that request.
    told: Counts,
    is_leased: [bool; LICENSES.len()],
    has_borrowed: bool,
    sent: u64,
    /// What the server must count for it.
    held: Counts,
}

impl Holder {
    fn believed(&self, now: u64) -> Counts {
        from_fn(|license| if self.is_leased[license] && now >= self.sent + LEASE { 0 } else { self.told[license] })
    }
}

/// Each run counts for the solver. Of the other licenses, an installation uses its highest count.
fn total(holders: &[Holder], license: usize, counts: impl Fn(&Holder) -> Counts) -> u64 {
    if license == SOLVER {
        return holders.iter().map(|holder| counts(holder)[license]).sum();
    }
    let mut highest = BTreeMap::new();
    for holder in holders {
        let count = highest.entry(holder.installation).or_insert(0);
        *count = counts(holder)[license].max(*count);
    }
    highest.values().sum()
}

struct Site {
    random: u64,
    server: Server,
    holders: Vec<Holder>,
    /// With the solver's substitutes.
    purchased: Counts,
    /// Solvers for the label [`NIGHT`].
    reserved: u64,
    /// The time of the last restore.
    restored: u64,
    token_uses: u64,
    last_key: u64,
    /// The situations that have occurred.
    seen: BTreeSet<&'static str>,
}

impl Site {
    fn new(seed: u64, mut server: Server) -> Self {
        let substitutes = if seed.is_multiple_of(3) { 2 } else { 0 };
        let reserved = if seed % 3 == 1 { 2 } else { 0 };
        let sold = |license: usize, quantity: u64, policy: Policy| Entitlement {
            policy,
            ..entitlement(LICENSES[license], vec![perpetual(quantity)])
        };
        let maintenance_until = Some("2025-01-31".into());
        let mut all = vec![
            sold(SOLVER, 6, by_run()),
            sold(WINDOW, 3, Policy { borrow_days: Some(30), ..seats() }),
            sold(MODULE, 3, Policy { over_use: OverUse::Refuse, maintenance_until, ..Policy::default() }),
        ];
        if substitutes > 0 {
            all[SOLVER].covered_by = vec!["PREMIUM".into()];
            all.push(Entitlement { policy: by_run(), ..entitlement("PREMIUM", vec![perpetual(substitutes)]) });
        }
        server.sell_all(all);
        if reserved > 0 {
            let license = server.state.license_by_tag(server.account, LICENSES[SOLVER]).unwrap().id;
            let rule = SeatRule::Reservation;
            let command =
                Command::SetSeatRule { va: server.vas[0], license, rule, name: NIGHT.into(), count: Some(reserved) };
            assert_eq!(server.run(command), Outcome::Done);
        }
        let product = |id: &InstanceId| Holder { id: Some(*id), installation: id.0, ..Holder::default() };
        Self {
            random: seed,
            holders: server.products[..PRODUCTS].iter().map(product).collect(),
            purchased: [6 + substitutes, 3, 3],
            reserved,
            restored: 0,
            token_uses: server.token_uses(),
            last_key: 1_000,
            seen: BTreeSet::new(),
            server,
        }
    }

    /// Knuth's generator, so that a seed means the same with every version of the dependencies.
    fn below(&mut self, end: usize) -> usize {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) as usize % end
    }

    fn note(&mut self, situation: &'static str, has_occurred: bool) {
        if has_occurred {
            self.seen.insert(situation);
        }
    }

    fn fits(&self, holders: &[Holder], license: usize, counts: impl Fn(&Holder) -> Counts) -> bool {
        let by_day = |holder: &Holder| if holder.is_night { Counts::default() } else { counts(holder) };
        let reserved = if license == SOLVER { self.reserved } else { 0 };
        total(holders, license, &counts) <= self.purchased[license]
            && total(holders, license, by_day) + reserved <= self.purchased[license]
    }

    fn is_recovering(&self) -> bool {
        self.server.now < self.restored + PATIENCE
    }

    /// A run of a product, of one of two installations without a registration, or of none.
    fn add_run(&mut self) -> usize {
        self.last_key += 1;
        let (origin, installation) = match self.below(PRODUCTS + 3) {
            product @ ..PRODUCTS => (self.server.by_product(product), self.holders[product].installation),
            PRODUCTS => (self.server.by_token(0), self.last_key),
            other => (self.server.by_token(500 + other as u64), 500 + other as u64),
        };
        let is_night = self.below(3) == 0;
        self.holders.push(Holder { origin: Some(origin), installation, is_night, ..Holder::default() });
        self.holders.len() - 1
    }

    /// A run that the server does not know sends the request with its registration, unless it still has a lease.
    fn send(&mut self, n: usize, action: InstanceAction, sender: Sender) -> Authorization {
        if let Some(id) = self.holders[n].id {
            return granted(self.server.send_next(id, action, sender));
        }
        let origin = self.holders[n].origin.clone().unwrap();
        if sender.borrow_days.is_some() || self.holders[n].believed(self.server.now) != Counts::default() {
            let id = self.server.start_run(origin);
            return granted(self.server.send_next(id, action, sender));
        }
        self.last_key += 1;
        let mut command = register_run(origin, certificate_at(self.server.now, self.last_key << 20));
        if let Command::RegisterRun { first_request, .. } = &mut command {
            *first_request = Some(FirstRequest { number: 1, digest: [0; 32], action, sender }.into());
        }
        granted(self.server.run(command))
    }

    /// The count that the manual promises, if it promises one.
    fn promised(&self, n: usize, license: usize, wanted: u64, how: How) -> Option<u64> {
        let holder = &self.holders[n];
        if how == How::Borrow {
            return None;
        }
        if wanted <= holder.believed(self.server.now)[license] {
            return Some(wanted);
        }
        let has_queue = self.server.state.waiters().next().is_some();
        if how == How::Wait || has_queue || holder.has_borrowed || self.is_recovering() {
            return None;
        }
        let mut after = self.holders.clone();
        after[n].held[license] = wanted;
        Some(if self.fits(&after, license, |holder| holder.held) { wanted } else { holder.held[license] })
    }

    fn request(&mut self, n: usize, wanted: Counts, how: How) {
        let now = self.server.now;
        let mut promised: [_; LICENSES.len()] = from_fn(|license| self.promised(n, license, wanted[license], how));
        // The request has the date of one release, and may name the other one for the module.
        let [own_date, module_date] =
            [[OLD_RELEASE; 2], [NEW_RELEASE, OLD_RELEASE], [OLD_RELEASE, NEW_RELEASE]][self.below(9) / 4];
        let mut releases = Vec::new();
        if module_date != own_date {
            let tag = LICENSES[MODULE].into();
            releases.push(Release { tag, software_version: "other".into(), release_date: module_date.into() });
        }
        if module_date == NEW_RELEASE {
            promised[MODULE] = Some(0);
        }

        let holder = &self.holders[n];
        let believed = holder.believed(now);
        let leased = (0..LICENSES.len()).filter(|license| holder.is_leased[*license] && believed[*license] > 0);
        let sender = Sender {
            seats: Some(leased.map(|license| (LICENSES[license].to_owned(), believed[license])).collect()),
            label: if holder.is_night { NIGHT.into() } else { String::new() },
            waits: how == How::Wait,
            borrow_days: (how == How::Borrow).then_some(1),
            run_lease: if n < PRODUCTS { 0 } else { LEASE / 1_000 },
            release_date: own_date.into(),
            releases,
            ..Sender::default()
        };
        println!("{n} {how:?} {wanted:?}, module of {module_date}: {holder:?}");
        let usage = Vec::from_iter(LICENSES.into_iter().zip(wanted));
        let response = self.send(n, authorize(&usage), sender);
        self.take_response(n, how, &response);

        for (license, tag) in LICENSES.into_iter().enumerate() {
            let told = self.holders[n].told[license];
            assert!(promised[license].is_none_or(|count| count == told), "{tag}: {promised:?}, but {response:?}");
        }
        let is_denied = |is: fn(Denial) -> bool| response.refused.iter().any(|denial| is(denial.reason));
        self.note("queued", is_denied(|reason| matches!(reason, Denial::Queued { .. })));
        self.note("reserved", is_denied(|reason| matches!(reason, Denial::Unavailable { cause: Cause::Reserved, .. })));
        self.note("too new", is_denied(|reason| reason == Denial::MaintenanceEnded));
        self.note("reclaimed", self.is_recovering() && self.holders[n].told[SOLVER] > 0);
    }

    fn take_response(&mut self, n: usize, how: How, response: &Authorization) {
        let granted = LICENSES.map(|tag| response.licenses.iter().find(|license| license.tag == tag));
        let holder = &mut self.holders[n];
        holder.id = Some(response.instance);
        holder.sent = self.server.now;
        holder.told = granted.map(|license| license.map_or(0, |license| license.count));
        holder.held = holder.told;
        holder.is_leased = granted.map(|license| license.is_some_and(|license| license.lease_seconds > 0));
        holder.has_borrowed = response.licenses.iter().any(|license| license.borrowed_until.is_some());
        if how == How::Borrow {
            holder.origin = None;
        }
        for license in &response.licenses {
            let is_floating = license.tag != LICENSES[MODULE] || holder.origin.is_some();
            let lease = if is_floating && license.borrowed_until.is_none() { LEASE } else { 0 };
            assert_eq!(license.lease_seconds * 1_000, lease, "{license:?}");
        }
    }

    fn request_any(&mut self, n: usize) {
        let solvers = if n < PRODUCTS { self.below(2) } else { 1 + self.below(3) };
        let wanted = [solvers, self.below(3), self.below(3)].map(|count| count as u64);
        let how = match self.below(12) {
            0 => How::Borrow,
            1..4 => How::Wait,
            _ => How::Once,
        };
        self.request(n, wanted, how);
    }

    /// Time passes without a request, and the active node reports the silence of each holder.
    fn pass(&mut self, time: u64) {
        self.server.now += time;
        let now = self.server.now;
        let restored = self.restored;
        println!("{time} ms pass");
        // A restored server starts every lease again.
        let silence = |holder: &Holder| now - holder.sent.max(restored);
        let report = |holder: &Holder| {
            let known = self.server.state.instance(holder.id?)?;
            Some(Silent { instance: known.id, number: known.number(), for_ms: silence(holder) })
        };
        let silent = self.holders.iter().filter_map(report).collect();
        assert_eq!(self.server.run(Command::EndLeases { term: 0, silent }), Outcome::Done);

        let before = self.holders.len();
        self.holders.retain(|holder| holder.origin.is_none() || silence(holder) < PATIENCE);
        self.note("crashed", self.holders.len() < before);
        for holder in self.holders.iter_mut().filter(|holder| silence(holder) >= PATIENCE) {
            holder.held = from_fn(|license| if holder.is_leased[license] { 0 } else { holder.held[license] });
        }
    }

    /// The backup lacks the newest run.
    fn restore(&mut self) {
        let backup = self.server.state.clone();
        let n = self.add_run();
        // What has no lease and is not in the backup is outside the promises.
        self.request(n, [2, 1, 0], How::Once);
        println!("restore");
        self.server.state = backup;
        assert_eq!(self.server.run(Command::SkipIds { ids: 100 }), Outcome::Done);
        self.restored = self.server.now;
        self.holders[n].id = None;
        for holder in &mut self.holders {
            for license in [SOLVER, WINDOW] {
                if holder.is_leased[license] {
                    holder.held[license] = 0;
                }
            }
        }
    }

    fn step(&mut self) {
        let n = self.below(self.holders.len());
        let has_room = self.holders.len() < MAX_HOLDERS;
        match self.below(40) {
            0 if has_room => self.restore(),
            1..10 if has_room => {
                let run = self.add_run();
                self.request_any(run);
            }
            0..18 if n >= PRODUCTS => {
                println!("{n} ends");
                // The lease of a run that the server does not know ends by itself.
                if let Some(id) = self.holders.remove(n).id {
                    self.server.end_run(id);
                }
            }
            18..25 => {
                let time = self.below(45_000) as u64;
                self.pass(time);
            }
            25..32 => self.request(n, self.holders[n].believed(self.server.now), How::Once),
            _ => self.request_any(n),
        }
    }

    fn check(&mut self) {
        let now = self.server.now;
        for (license, tag) in LICENSES.into_iter().enumerate() {
            let is_within = self.fits(&self.holders, license, |holder| holder.believed(now));
            assert!(is_within, "{tag}: a hard pool or a reservation is exceeded by {:#?}", self.holders);
            let held = total(&self.holders, license, |holder| holder.held);
            assert_eq!(self.server.in_use_of(tag), held, "{tag}: {:#?}", self.holders);
            let separately: u64 = self.holders.iter().map(|holder| holder.held[license]).sum();
            self.note("shared", held < separately);
            self.note("substituted", held > 6);
        }
        let known = self.holders.iter().filter_map(|holder| holder.id);
        let expected = BTreeSet::from_iter(known.chain(self.server.products));
        assert_eq!(BTreeSet::from_iter(self.server.state.instances(None).map(|instance| instance.id)), expected);
        assert_eq!(self.server.token_uses(), self.token_uses);
        self.note("borrowed", self.holders[PRODUCTS..].iter().any(|run| run.has_borrowed));
    }
}

#[test]
fn random_runs_are_counted_as_the_protocol_promises() {
    let seeds = if std::env::var_os("LICRAFT_TEST_ALL").is_some() { 600 } else { 24 };
    let server = Server::with(Policy::default());
    let mut unseen =
        BTreeSet::from(["borrowed", "crashed", "queued", "reclaimed", "reserved", "shared", "substituted", "too new"]);
    for seed in 0..seeds {
        println!("seed {seed}");
        let mut site = Site::new(seed, server.clone());
        for _ in 0..STEPS {
            site.step();
            site.check();
        }
        // Nothing of a run outlasts its lease.
        site.pass(PATIENCE);
        site.check();
        unseen.retain(|situation| !site.seen.contains(situation));
    }
    assert_eq!(unseen, BTreeSet::new());
}
