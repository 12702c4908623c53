//! Products with the real agent core, which compete for licenses with hard limits.

use crate::node::Node;
use crate::setup::VENDOR_ROOT;
use crate::world::{SECOND, World, note, or_fail, spawn};
use agent::{Action, AgentError, Call, Core, Event, Failure, LicenseCount, Now, Request, Setup};
use anyhow::{Result, ensure};
use proto::admin::instances_client::InstancesClient;
use proto::admin::licenses_client::LicensesClient;
use proto::admin::{ListLicensesRequest, ListStrandedRequest};
use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant, UNIX_EPOCH};
use tokio::time::{sleep, timeout};

#[derive(Clone, Copy, PartialEq)]
pub struct License {
    pub tag: &'static str,
    pub quantity: u64,
}

pub const COUNTED: License = License { tag: "COUNTED", quantity: 3 };
pub const SEATS: License = License { tag: "SEAT", quantity: 3 };
/// Seats for which nobody competes.
pub const SPARE: License = License { tag: "SPARE", quantity: 100 };
pub const SEAT_LEASE: Duration = Duration::from_secs(15);
/// How long the SDKs wait for a response.
const SILENCE: Duration = Duration::from_secs(2);
const QUEUE_LIMIT_MS: u64 = 60_000;

struct Product {
    license: License,
    core: RefCell<Core>,
    /// A product stops using a license before it asks to release it.
    wanted: Cell<u64>,
    /// The generation of the history in which it has last made a request.
    generation: Cell<Option<u32>>,
    last_granted: Cell<Option<Instant>>,
    /// The number of calls that have begun. Each may change what the product has.
    calls: Cell<u64>,
}

pub struct Products {
    world: &'static World,
    all: Vec<Product>,
    /// The run waits only for each product to get its license once more, so holders pass theirs on quickly.
    is_ending: Cell<bool>,
}

impl Products {
    pub async fn start(world: &'static World, token: &str) -> Result<&'static Self> {
        let all = [COUNTED, COUNTED, SEATS, SEATS, SEATS]
            .into_iter()
            .enumerate()
            .map(|(serial, license)| Product::new(world, serial, license))
            .collect::<Result<_>>()?;
        let products = &*Box::leak(Box::new(Self { world, all, is_ending: false.into() }));
        for product in &products.all {
            products.call(product, Call::Register { token: token.to_owned(), new_key: false }, None).await??;
            spawn(products.work(product));
        }
        Ok(products)
    }

    /// The manual has the operator wait for this after the deployment, because nothing else can tell a product. Until
    /// then, whoever would lose the server in a failover must be counted. `sleeper` has made no contact since.
    pub async fn until_all_informed(&self, sleeper: &RefCell<Core>) -> Result<()> {
        let nodes = self.world.data_nodes().count();
        let is_informed = |core: &RefCell<Core>| core.borrow().urls().len() >= nodes;
        let counted = self.stranded().await?;
        // A response may be on its way, and a seat's next renewal teaches its holder.
        sleep(SECOND).await;
        let without_seat = self.all.iter().filter(|product| product.license == COUNTED).map(|product| &product.core);
        ensure!(!is_informed(sleeper), "the sleeping product knows all data nodes");
        for core in without_seat.chain([sleeper]).filter(|core| !is_informed(core)) {
            let instance = core.borrow().status(now()).instance.unwrap_or_default();
            ensure!(counted.contains(&instance), "instance {instance} knows one node, but only {counted:?} count");
        }
        drive(self.world, sleeper, Call::Request(Vec::new()), None).await?;
        let are_informed = async || {
            let all_know = is_informed(sleeper) && self.all.iter().all(|product| is_informed(&product.core));
            Ok(all_know && self.stranded().await?.is_empty())
        };
        self.world.eventually("each product knows all data nodes, and none counts", 4 * SEAT_LEASE, are_informed).await
    }

    /// The instance IDs in the list of stranded products.
    async fn stranded(&self) -> Result<Vec<String>> {
        let mut client = InstancesClient::new(self.world.need_active().await?.admin.clone());
        let list = client.list_stranded(ListStrandedRequest::default()).await?.into_inner();
        Ok(list.products.iter().map(|product| product.id.to_string()).collect())
    }

    pub async fn until_all_granted(&self) -> Result<()> {
        let since = Some(Instant::now());
        self.is_ending.set(true);
        let starving = || self.all.iter().filter(|product| product.last_granted.get() <= since);
        let result = self
            .world
            .eventually("each product gets its license", 180 * SECOND, async || Ok(starving().count() == 0))
            .await;
        for product in starving() {
            note(serde_json::to_string(&product.core.borrow().status(now()))?);
            note(self.world.need_active().await?.run(&format!("license show {}", product.license.tag)).await?);
        }
        result
    }

    async fn work(&self, product: &Product) -> Result<()> {
        loop {
            self.world.while_idle().await;
            let generation = self.world.history.generation();
            let count = if product.wanted.get() > 0 { 0 } else { rand::random_range(1..=2) };
            product.wanted.set(count);
            let licenses = (count > 0).then(|| LicenseCount { tag: product.license.tag.into(), count });
            let queues = product.license == SEATS && count > 0 && rand::random_bool(0.8);
            let request = Call::Request(Vec::from_iter(licenses));
            let result = self.call(product, request, queues.then_some(QUEUE_LIMIT_MS)).await?;
            if let Some(error) = result.as_ref().err().filter(|error| error.code() != "unreachable") {
                note(format!("a request for {count} {} failed: {error}", product.license.tag));
            }
            // An agent repeats an open request, whose response may be from an earlier generation.
            if result.is_ok() && count == 0 {
                product.generation.set(generation);
            }
            while product.core.borrow().status(now()).place.is_some() {
                self.maintain(product, SECOND).await?;
            }
            let granted = product.in_use() > 0;
            if granted {
                product.last_granted.set(Some(Instant::now()));
            }
            if granted && !self.is_ending.get() && rand::random_bool(0.25) {
                // It renews as late as it may.
                sleep(SEAT_LEASE.mul_f64(rand::random_range(0.5..0.95))).await;
                self.check_kept(product.license).await?;
            }
            let longest = match (self.is_ending.get(), granted) {
                (false, true) => 8.0,
                (false, false) => 2.0,
                (true, true) => 0.2,
                (true, false) => 1.0,
            };
            self.maintain(product, SECOND.mul_f64(rand::random_range(0.0..longest))).await?;
        }
    }

    async fn maintain(&self, product: &Product, duration: Duration) -> Result<()> {
        let end = Instant::now() + duration;
        let was_ending = self.is_ending.get();
        while Instant::now() < end && self.is_ending.get() == was_ending {
            let due = Duration::from_millis(product.core.borrow().due_in(now()));
            sleep(due.min(end - Instant::now()).min(SECOND)).await;
            if due.is_zero()
                && let Err(error) = self.call(product, Call::Maintain, None).await?
            {
                note(format!("a product of {} backs off: {error}", product.license.tag));
            }
        }
        Ok(())
    }

    /// The outer error is a violated limit.
    async fn call(&self, product: &Product, call: Call, wait_ms: Option<u64>) -> Result<Result<(), AgentError>> {
        product.calls.update(|calls| calls + 1);
        let result = drive(self.world, &product.core, call, wait_ms).await;
        self.check_limit(product.license).map(|()| result)
    }

    /// The server must still count what the products have, for as long as their leases last.
    async fn check_kept(&self, license: License) -> Result<()> {
        let Some((active, _)) = self.world.active().await else { return Ok(()) };
        let products = || self.all.iter().filter(|product| product.license == license);
        let before: Vec<_> = products().map(|product| (product.calls.get(), product.in_use())).collect();
        let mut client = LicensesClient::new(active.admin.clone());
        let Ok(Ok(response)) = timeout(SECOND, client.list(ListLicensesRequest::default())).await else {
            return Ok(());
        };
        // A retired node shows its last data.
        if response.metadata().contains_key("licraft-may-be-old") || active.discarded.get() {
            return Ok(());
        }
        let is_unchanged = |(product, (calls, _)): &(&Product, (u64, u64))| {
            product.calls.get() == *calls && self.world.history.is_current(product.generation.get())
        };
        let kept: u64 =
            products().zip(before).filter(is_unchanged).map(|(product, (_, had))| had.min(product.in_use())).sum();
        let listed = response.into_inner().licenses.into_iter().filter(|listed| listed.tag == license.tag);
        let counted: u64 = listed.map(|listed| listed.in_use).sum();
        ensure!(counted >= kept, "products have {kept} {}, but {active} counts only {counted}", license.tag);
        Ok(())
    }

    fn check_limit(&self, license: License) -> Result<()> {
        let counts =
            |product: &&Product| product.license == license && self.world.history.is_current(product.generation.get());
        let in_use: Vec<u64> = self.all.iter().filter(counts).map(Product::in_use).collect();
        ensure!(
            in_use.iter().sum::<u64>() <= license.quantity,
            "products use {in_use:?} of {} {}",
            license.quantity,
            license.tag
        );
        Ok(())
    }
}

impl Product {
    fn new(world: &World, serial: usize, license: License) -> Result<Self> {
        let core = open(world, &[&format!("sn={serial}")])?;
        Ok(Self {
            license,
            core: core.into(),
            wanted: Cell::new(0),
            generation: Cell::new(Some(0)),
            last_granted: Cell::new(None),
            calls: Cell::new(0),
        })
    }

    fn in_use(&self) -> u64 {
        self.core.borrow().status(now()).count(self.license.tag).min(self.wanted.get())
    }
}

/// A registered product that makes no contact by itself.
pub async fn sleeper(world: &World, token: &str) -> Result<RefCell<Core>> {
    let core = RefCell::new(open(world, &["sn=sleeper"])?);
    drive(world, &core, Call::Register { token: token.to_owned(), new_key: false }, None).await?;
    Ok(core)
}

/// A new product with a seat from this node.
pub async fn seated_at(world: &World, node: &Node, token: &str) -> Result<RefCell<Core>> {
    let core = RefCell::new(open_at(&node.public_ip(), &[&format!("sn=spare-{}", now().wall)])?);
    let seat = LicenseCount { tag: SPARE.tag.into(), count: 1 };
    for call in
        [Call::Register { token: token.to_owned(), new_key: false }, Call::Request(vec![seat]), Call::RenewSeats]
    {
        drive(world, &core, call, None).await?;
    }
    Ok(core)
}

pub fn open(world: &World, settings: &[&str]) -> Result<Core> {
    open_at(&world.access.host(), settings)
}

fn open_at(host: &str, settings: &[&str]) -> Result<Core> {
    Ok(Core::open_with(None, setup_at(host, settings)?, now())?)
}

pub fn setup_at(host: &str, settings: &[&str]) -> Result<Setup> {
    let own = [format!("url={}", url_of(host)), format!("root={}", std::fs::read_to_string(VENDOR_ROOT)?)];
    let common = ["root=any", "pid=SIM", "product_type=Solver", "software_version=1", "timeout_ms=5000"];
    let all = own.iter().map(String::as_str).chain(common).chain(settings.iter().copied());
    Ok(Setup::parse(all)?)
}

/// Repeats a call until a server responds.
pub async fn drive_patiently(world: &World, core: &RefCell<Core>, call: Call, wait_ms: Option<u64>) -> Result<()> {
    while let Err(error) = drive(world, core, call.clone(), wait_ms).await {
        ensure!(error.is_temporary(), error);
    }
    Ok(())
}

/// Carries out one call of an agent.
pub async fn drive(world: &World, core: &RefCell<Core>, call: Call, wait_ms: Option<u64>) -> Result<(), AgentError> {
    drive_to(world, core, (call, wait_ms), None).await
}

/// The same, but each request goes to `node`, whichever address the agent chooses.
pub async fn drive_at(world: &World, core: &RefCell<Core>, call: Call, node: &Node) -> Result<(), AgentError> {
    drive_to(world, core, (call, None), Some(url_of(&node.public_ip()))).await
}

fn url_of(host: &str) -> String {
    format!("https://{host}/SmartTransport")
}

async fn drive_to(
    world: &World,
    core: &RefCell<Core>,
    (call, wait_ms): (Call, Option<u64>),
    fixed_url: Option<String>,
) -> Result<(), AgentError> {
    let mut event = Event::Call(call);
    let mut last_url = None;
    // A product that has not been in contact since the cluster was formed cannot know better.
    let knows_cluster = core.borrow().urls().len() > 1;
    loop {
        let action = core.borrow_mut().step_waiting(event, wait_ms, now());
        event = match action {
            Action::Save | Action::Write(_) => Event::Saved,
            Action::Send(mut request) => {
                request.url = fixed_url.clone().unwrap_or(request.url);
                let url = last_url.insert(request.url.clone());
                let began = Instant::now();
                let event = send(world, request).await;
                let has_succeeded = matches!(event, Event::Answer { status: ..500, .. });
                if fixed_url.is_none() {
                    world.gaps.note(url, began, has_succeeded, &core.borrow().urls());
                }
                event
            }
            Action::Wait(ms) => {
                sleep(Duration::from_millis(ms)).await;
                Event::Waited
            }
            Action::Done(result) => {
                let is_old_source =
                    |node: &&Node| node.runs_old_image.get() && last_url == Some(url_of(&node.public_ip()));
                if let Some(old) = world.nodes.iter().find(is_old_source)
                    && knows_cluster
                    && result.is_ok()
                {
                    or_fail::<()>(Err(anyhow::anyhow!("a product has taken a response from the old image of {old}")));
                }
                return result;
            }
        };
    }
}

/// Some requests arrive a second time, later.
async fn send(world: &World, request: Request) -> Event {
    let post = world.product_https.post(request.url).header("content-type", agent::message::JOSE_JSON);
    let post = post.body(request.body).timeout(Duration::from_millis(request.timeout_ms).min(SILENCE));
    if let Some(duplicate) = post.try_clone().filter(|_| rand::random_bool(0.1)) {
        tokio::task::spawn_local(async {
            sleep(SECOND.mul_f64(rand::random_range(0.0..5.0))).await;
            duplicate.send().await
        });
    }
    let exchange = async {
        let response = post.send().await?;
        reqwest::Result::Ok(Event::Answer { status: response.status().as_u16(), body: response.bytes().await?.into() })
    };
    exchange.await.unwrap_or_else(|error| Event::Failed(Failure::Network, error.to_string()))
}

/// The products' host has the true time.
pub fn now() -> Now {
    let wall = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
    Now { wall, uptime: wall, boot: 1 }
}
