//! Runs are counted through failovers. They register with the token or with the key of a product, as a checkout does,
//! and queue for a hard pool. One of them borrows, and one crashes.

use crate::operator::fail_over;
use crate::products::{License, SEAT_LEASE, drive_patiently, now, open, setup_at};
use crate::world::{World, note};
use agent::{Call, Core, LicenseCount, Setup, Status};
use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use proto::admin::ListInstancesRequest;
use proto::admin::instances_client::InstancesClient;
use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Counted by run. There are enough for the borrower and two other runs.
pub const TOKENS: License = License { tag: "TOKENS", quantity: 5 };
/// It has no lease. The product holds the only one, and its runs share it.
pub const MODULE: License = License { tag: "MODULE", quantity: 1 };
const BORROWED: u64 = 1;
const PER_RUN: u64 = 2;
const PID: &str = "SOLVER";
const NO_LIMIT: Option<u64> = Some(u64::MAX);
/// A repeated registration can arrive after the end of its run, and then blocks seats for a lease.
const TURN_LIMIT: Duration = Duration::from_secs(120);
/// The server removes a run without seats after 67 s, and a repeated request can be 5 s late.
const REMOVAL_LIMIT: Duration = Duration::from_secs(80);

/// Starts one run after the other.
struct Worker {
    is_of_product: bool,
    core: RefCell<Core>,
    /// A run stops using its seats before it releases them.
    is_working: Cell<bool>,
    has_run: Cell<bool>,
}

struct Site<'a> {
    world: &'a World,
    token: &'a str,
    /// The state directory of the registered product.
    product: Vec<u8>,
    workers: Vec<Worker>,
    /// The next run that finishes does not deregister.
    must_crash: Cell<bool>,
    /// The instance ID of that run.
    crashed: RefCell<Option<String>>,
}

pub async fn check(world: &World, token: &str) -> Result<()> {
    let product = RefCell::new(open(world, &[&format!("pid={PID}"), "sn=workstation"])?);
    for call in [registration(token), Call::Request(vec![count(MODULE, 1)])] {
        drive_patiently(world, &product, call, None).await?;
    }
    let state = product.borrow().state()?;
    let mut site = Site {
        world,
        token,
        product: state,
        workers: Vec::new(),
        must_crash: Cell::default(),
        crashed: RefCell::default(),
    };
    for is_of_product in [true, true, false, false] {
        let core = site.open_run(is_of_product, &needs(is_of_product))?.into();
        site.workers.push(Worker { is_of_product, core, is_working: Cell::default(), has_run: Cell::default() });
    }
    let lasting = [instance_of(&product)?, site.borrow_seat().await?];
    tokio::select! {
        biased;
        result = site.fail_and_check() => result?,
        result = try_join_all(site.workers.iter().map(|worker| site.work(worker))) => drop(result?),
    }
    // That has killed each run, wherever it was.
    let only_lasting = async || Ok(site.registered().await? == lasting);
    world.eventually("only the product and the borrower are registered", REMOVAL_LIMIT, only_lasting).await
}

impl Site<'_> {
    async fn fail_and_check(&self) -> Result<()> {
        self.must_crash.set(true);
        self.world.eventually("a run crashes", TURN_LIMIT, async || Ok(!self.must_crash.get())).await?;
        let crashed = self.crashed.take().context("no run has crashed")?;
        fail_over(self.world).await?;
        let is_gone = async || Ok(!self.registered().await?.contains(&crashed));
        self.world.eventually("the crashed run is removed", 2 * SEAT_LEASE, is_gone).await?;
        fail_over(self.world).await?;
        self.workers.iter().for_each(|worker| worker.has_run.set(false));
        let all_ran = async || Ok(self.workers.iter().all(|worker| worker.has_run.get()));
        self.world.eventually("runs of both kinds get their seats", TURN_LIMIT, all_ran).await
    }

    /// The instance IDs of the product and all runs, oldest first.
    async fn registered(&self) -> Result<Vec<String>> {
        let mut client = InstancesClient::new(self.world.need_active().await?.admin.clone());
        let instances = client.list(ListInstancesRequest::default()).await?.into_inner().instances;
        Ok(instances.iter().filter(|instance| instance.pid == PID).map(|instance| instance.id.to_string()).collect())
    }

    fn setup(&self, licenses: &[LicenseCount]) -> Result<Setup> {
        let mut setup = setup_at(&self.world.access.host(), &[&format!("pid={PID}")])?;
        setup.local.is_checkout = true;
        setup.local.run.is_without_job_token = true;
        setup.local.run.licenses = licenses.to_vec();
        Ok(setup)
    }

    fn open_run(&self, is_of_product: bool, licenses: &[LicenseCount]) -> Result<Core> {
        let mut setup = self.setup(licenses)?;
        if is_of_product {
            return Ok(Core::open_run_of(&self.product, setup, now())?);
        }
        setup.ephemeral = true;
        Ok(Core::open_with(None, setup, now())?)
    }

    /// A run stores its state, borrows, and goes offline. Returns its instance ID.
    async fn borrow_seat(&self) -> Result<String> {
        let licenses = vec![count(TOKENS, BORROWED)];
        let run = RefCell::new(self.open_run(true, &licenses)?);
        for call in [registration(""), Call::Request(licenses.clone())] {
            drive_patiently(self.world, &run, call, None).await?;
        }
        let mut setup = self.setup(&licenses)?;
        setup.settings.keeps_seats = true;
        setup.local.run.is_alone = true;
        let state = run.borrow().state()?;
        run.replace(Core::open_with(Some(&state), setup, now())?);
        drive_patiently(self.world, &run, Call::Borrow { licenses, days: 1 }, None).await?;
        let status = run.borrow().status(now());
        let is_borrowed = status.licenses.iter().any(|line| line.count == BORROWED && line.borrowed_until.is_some());
        ensure!(is_borrowed, "a run cannot borrow: {:?}", status.refused);
        instance_of(&run)
    }

    async fn work(&self, worker: &Worker) -> Result<()> {
        let licenses = needs(worker.is_of_product);
        loop {
            self.acquire(worker, &licenses).await?;
            let end = Instant::now() + self.world.millis(200, 7_000);
            while let Some(left) = end.checked_duration_since(Instant::now()).filter(|left| !left.is_zero()) {
                self.maintain(worker, left).await?;
            }
            worker.has_run.set(true);
            worker.is_working.set(false);
            if worker.status().count(TOKENS.tag) > 0 && self.must_crash.take() {
                let instance = instance_of(&worker.core)?;
                note(format!("run {instance} crashes"));
                self.crashed.replace(Some(instance));
            } else {
                self.call(worker, Call::Deregister, None).await?;
            }
            worker.core.replace(self.open_run(worker.is_of_product, &licenses)?);
        }
    }

    async fn acquire(&self, worker: &Worker, licenses: &[LicenseCount]) -> Result<()> {
        worker.is_working.set(true);
        worker.core.borrow_mut().plan_request(licenses, true, now());
        self.call(worker, registration(if worker.is_of_product { "" } else { self.token }), None).await?;
        self.call(worker, Call::Request(licenses.to_vec()), NO_LIMIT).await?;
        while worker.status().place.is_some() {
            self.maintain(worker, SEAT_LEASE).await?;
        }
        let status = worker.status();
        let has_all = licenses.iter().all(|wanted| status.count(&wanted.tag) == wanted.count);
        ensure!(has_all, "a run that would wait is denied: {:?}", status.refused);
        Ok(())
    }

    async fn maintain(&self, worker: &Worker, longest_pause: Duration) -> Result<()> {
        let due = Duration::from_millis(worker.core.borrow().due_in(now()));
        sleep(due.min(longest_pause)).await;
        self.call(worker, Call::Maintain, None).await
    }

    /// Only a response can raise what a run believes, so this checks the limit after each call.
    async fn call(&self, worker: &Worker, call: Call, wait_ms: Option<u64>) -> Result<()> {
        drive_patiently(self.world, &worker.core, call, wait_ms).await?;
        let working = self.workers.iter().filter(|worker| worker.is_working.get());
        let in_use = BORROWED + working.map(|worker| worker.status().count(TOKENS.tag)).sum::<u64>();
        ensure!(in_use <= TOKENS.quantity, "runs use {in_use} of {} {}", TOKENS.quantity, TOKENS.tag);
        Ok(())
    }
}

impl Worker {
    fn status(&self) -> Status {
        self.core.borrow().status(now())
    }
}

fn needs(is_of_product: bool) -> Vec<LicenseCount> {
    let module = is_of_product.then(|| count(MODULE, 1));
    module.into_iter().chain([count(TOKENS, PER_RUN)]).collect()
}

fn count(license: License, count: u64) -> LicenseCount {
    LicenseCount { tag: license.tag.into(), count }
}

fn registration(token: &str) -> Call {
    Call::Register { token: token.to_owned(), new_key: false }
}

fn instance_of(core: &RefCell<Core>) -> Result<String> {
    core.borrow().status(now()).instance.context("a run is not registered")
}
