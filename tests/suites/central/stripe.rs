//! The example receiver for Stripe's webhooks, between a stand-in for Stripe and a real central.

use super::rest::Rest;
use super::*;

const REQUIREMENTS: &str = include_str!("../../../deploy/billing/requirements.txt");

#[test]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs PyPI or npm: tests/run --system")]
fn other_tools_verify_that_an_unpaid_invoice_never_takes_away_what_is_paid() {
    let environment = testkit::tools::python(REQUIREMENTS.trim());
    let repository = Path::new(env!("CARGO_MANIFEST_DIR"));
    crate::rest::said(
        Process::new(environment.join("bin/python"))
            .arg(repository.join("tests/suites/central/stripe_rules.py"))
            .arg(repository.join("deploy/billing"))
            .env("PYTHONDONTWRITEBYTECODE", "1"),
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs PyPI or npm: tests/run --system")]
async fn other_tools_verify_billing_events_that_sell_the_same_in_any_order() {
    let environment = testkit::tools::python(REQUIREMENTS.trim());
    let central = Central::start().await;
    let other_vendor = Central::start().await;
    let billing = Rest::new(&central, &["--billing"]);
    let repository = Path::new(env!("CARGO_MANIFEST_DIR"));
    crate::rest::said(
        Process::new(environment.join("bin/python"))
            .arg(repository.join("tests/suites/central/stripe_events.py"))
            .arg(repository.join("deploy/billing/stripe_receiver.py"))
            .arg(other_vendor.home().join("vendor-root.pem"))
            .arg(env!("CARGO_BIN_EXE_licraft"))
            .arg(central.home())
            .env("PYTHONDONTWRITEBYTECODE", "1")
            .env("CENTRAL_URL", central.url())
            .env("CENTRAL_TOKEN", &billing.token)
            .env("CENTRAL_ROOT", central.home().join("vendor-root.pem"))
            .env("no_proxy", "127.0.0.1"),
    );
}
