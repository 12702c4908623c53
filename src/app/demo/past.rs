//! The 90 days before the demo starts. Central, the customers' servers and their products run in this process, with
//! their real code, on a clock that only they read. No node runs yet: the first one starts on the state that results.

mod batch;
mod customers;
mod example_corp;
mod server;

pub use example_corp::BRANCH;

use super::scene::Scene;
use super::vendor::{LICENSES, Vendor, policy};
use anyhow::{Context, Result};
use central::admin::{
    BillingPeriod, Caller, Day, OrderAction, Request, SetCatalog, SubscriptionItem, SubscriptionState,
};
use customers::Customers;
use example_corp::{BRANCH_LICENSES, ExampleCorp};
use license::Millis;
use machine::Clock;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use upstream::VendorRoot;

pub const DAYS: u64 = 90;
/// Each day's work begins at this time (UTC), and each step takes so long. The busiest day must end before midnight.
const MORNING: u64 = 8 * Millis::HOUR;
const STEP: u64 = 7 * 60_000;

/// Writes the folders of central, of the first node and of the products. Sets the passwords and the token of `scene`.
///
/// # Errors
/// When a step is refused, or a folder cannot be written.
pub async fn play(scene: &mut Scene) -> Result<()> {
    let past = Past::begin(scene)?;
    let (mut corp, mut others) = (ExampleCorp::found(&past, &scene.plan).await?, Customers::default());
    for ago in (1..=DAYS).rev() {
        corp.run_batch(&past, ago).await.with_context(|| format!("{ago} nights ago"))?;
        past.time.fetch_max(past.today.0 - ago * Millis::DAY + MORNING, Relaxed);
        corp.live(&past, ago).await.with_context(|| format!("{ago} days ago"))?;
        others.live(&past, ago).await.with_context(|| format!("{ago} days ago"))?;
    }
    past.time.store(machine::now().0, Relaxed);
    scene.central_password = Some(past.vendor.add_operator().await?);
    corp.hand_over(scene).await
}

/// What all customers share.
struct Past {
    vendor: Vendor,
    root: VendorRoot,
    /// No request goes there, but the products of Example Corp keep it.
    product_url: String,
    /// The start of the real day.
    today: Millis,
    time: Arc<AtomicU64>,
    clock: Clock,
}

impl Past {
    fn begin(scene: &Scene) -> Result<Self> {
        let today = Day::of(machine::now()).start();
        let time = Arc::new(AtomicU64::new(today.0 - DAYS * Millis::DAY + MORNING));
        let read = time.clone();
        let clock: Clock = Arc::new(move || Millis(read.load(Relaxed)));
        let vendor = Vendor::create(&scene.plan, Caller::operator("sales"), clock.clone())?;
        for (tag, name) in LICENSES.map(|(tag, name, _)| (tag, name)).into_iter().chain(BRANCH_LICENSES) {
            let entry =
                SetCatalog { tag: tag.into(), name: Some(name.into()), policy: policy(tag), ..SetCatalog::default() };
            vendor.ask(Request::SetCatalog(entry))?;
        }
        let root = VendorRoot::from_file(&scene.vendor_root())?;
        Ok(Self { vendor, root, product_url: scene.plan.product_url(), today, time, clock })
    }

    /// Gives the next step a time of its own.
    fn step(&self) -> Millis {
        Millis(self.time.fetch_add(STEP, Relaxed) + STEP)
    }

    /// Sets the state of a subscription. Its last day counts from the real day.
    fn sell(&self, customer: &str, subscription: &str, items: &[(&str, u64)], last_day: i64) -> Result<()> {
        self.step();
        let last_moment = Millis(self.today.0.saturating_add_signed(last_day * Millis::DAY.cast_signed()));
        let items =
            items.iter().map(|&(tag, quantity)| SubscriptionItem { tag: tag.into(), quantity, paid_until: None });
        let state = SubscriptionState {
            customer_name: Some(customer.into()),
            items: items.collect(),
            paid_until: Some(Day::of(last_moment)),
            billing_period: Some(BillingPeriod::Yearly),
            ..SubscriptionState::default()
        };
        self.vendor.ask(Request::Book(OrderAction::Set(subscription.into(), state).into())).map(drop)
    }
}

/// The use `ago` days before it has grown to `today`. It doubles in [`DAYS`].
const fn grown(today: u64, ago: u64) -> u64 {
    (today * (2 * DAYS - ago)).div_ceil(2 * DAYS)
}
