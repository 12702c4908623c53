//! The vendor's business by clicks: a new customer up to a licensed product, a renewal, a refund, and hosting.

use std::process::Command;
use testkit::demo::{Lab, PASSWORD, PRIMARY};
use testkit::driver::{Browser, Driver};
use testkit::pages::faults_here;
use testkit::program;

/// Types into the fields with these ids, presses the button, and waits for its result.
#[track_caller]
fn step(browser: &Browser, fields: &[(&str, &str)], button: &str, result: &str) {
    fields.iter().for_each(|(id, text)| browser.fill(&format!("#{id}"), text));
    browser.press(button);
    browser.until_says(result);
}

fn content(browser: &Browser, id: &str) -> String {
    browser.with(&format!("//*[@id='{id}']"), async |element| element.text().await)
}

/// Runs a line as it is shown. Returns all that it prints.
fn paste(line: &str) -> String {
    let line = line.replacen("licraft ", &format!("{} ", program()), 1);
    let output = Command::new("sh").args(["-c", &line]).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn register(lab: &Lab, product: &str, line: &str) {
    let said = paste(&format!("{line} --dir {} --sn {product}", lab.path(product).display()));
    assert!(said.contains("Registered"), "{line}: {said}");
}

#[track_caller]
fn asks(lab: &Lab, product: &str, count: u64, expected: &str) {
    let said = paste(&format!("licraft agent request --license STUDIO={count} --dir {}", lab.path(product).display()));
    assert!(said.contains(expected), "{said}");
}

/// Returns the registration code, and ends on the page of the customer.
fn wins_customer(vendor: &Browser, name: &str, quantity: &str) -> String {
    step(vendor, &[], "Customers", "By License");
    step(vendor, &[], "New customer", "The name of the customer.");
    step(vendor, &[("smart", name)], "Create", "Values for the customer");
    let code = content(vendor, "code");
    step(vendor, &[], "New order", &format!("New order for {name}"));
    vendor.click("#tag option[value=STUDIO]");
    let has = format!("adds {quantity} of STUDIO");
    step(vendor, &[("quantity", quantity)], "Add a line", "License 3");
    step(vendor, &[("days", "30")], "Continue", &has);
    step(vendor, &[], "Place order", "Customer totals across all orders");
    step(vendor, &[], &format!("{name}/Default"), "No server");
    code
}

#[test]
fn a_vendor_sells_renews_refunds_and_hosts() {
    let lab = Lab::start();
    lab.central_user("olga", &[]);
    let driver = Driver::new(&lab);
    let (vendor, buyer) = (&driver.browser(), &lab.administrator(&driver));
    vendor.open(&lab.at_central("/"));
    vendor.sign_in("olga", PASSWORD);
    step(vendor, &[], "Catalog", "The licenses that you sell");
    step(vendor, &[], "New license", "License tag");
    let rules = [("tag", "STUDIO"), ("name", "Studio"), ("versions", "0..99"), ("attributes", "a=1\nb=2")];
    step(vendor, &rules, "Add license", "a=1; b=2");
    let code = wins_customer(vendor, "North & Co", "5");

    buyer.open(&lab.vip("/accounts/requests"));
    let values = [("name", "NORTH"), ("smart-account", "North & Co"), ("virtual-account", "Default"), ("code", &code)];
    step(buyer, &values, "Request account", "Account requested.");
    step(buyer, &[], "Approve NORTH", "NORTH Active");
    buyer.open(&lab.vip("/"));
    step(buyer, &[], "Register a product", "Create token");
    buyer.with("//form[@method='post']//option[contains(., 'NORTH')]", async |option| option.click().await);
    step(buyer, &[], "Create token", "Waiting for the first product…");
    register(&lab, "north", &content(buyer, "line"));
    asks(&lab, "north", 3, "Authorized");
    let synchronize = || lab.run(PRIMARY, &["sync", "now", "--account", "NORTH"]);
    synchronize();

    step(vendor, &[], "Renewals", "have not been renewed");
    assert_eq!(faults_here(vendor, "central-renewals"), [""; 0]);
    step(vendor, &[], "Renew North & Co", "The new order starts");
    assert_eq!(faults_here(vendor, "central-renew"), [""; 0]);
    step(vendor, &[("years", "1"), ("quantity", "8")], "Continue", "with 8 of STUDIO");
    let confirmation = vendor.text();
    for fact in ["8 of STUDIO", "a=1"] {
        assert_eq!(confirmation.matches(fact).count(), 1, "{fact}: {confirmation}");
    }
    assert_eq!(faults_here(vendor, "central-renewal-confirmation"), [""; 0]);
    step(vendor, &[], "Renew order", "Customer totals across all orders");
    suspends_and_resumes(vendor);
    step(vendor, &[], "Renewals", "No subscriptions expire soon.");

    step(vendor, &[], "Customers", "By License");
    step(vendor, &[], "North & Co", "Studio STUDIO 5 8 from");
    assert_eq!(faults_here(vendor, "central-customer"), [""; 0]);
    vendor.with("//tr[contains(., 'Active')]/th/a", async |order| order.click().await);
    vendor.until_says("Customer totals across all orders");
    step(vendor, &[], "Cancel licenses", "First day without the licenses");
    step(vendor, &[], "Continue", "5 0");
    vendor.says("3 of STUDIO were in use at the last synchronization");
    assert_eq!(faults_here(vendor, "central-refund"), [""; 0]);
    step(vendor, &[], "Remove licenses", "Customer totals across all orders");
    assert_eq!(faults_here(vendor, "central-refunded"), [""; 0]);
    synchronize();
    asks(&lab, "north", 3, "Out of Compliance");
    step(vendor, &[], "Renewals", "have not been renewed");
    vendor.click("a[href='/renewals/over-use']");
    step(vendor, &[], "Order North & Co", "New order for");
    assert_eq!(["#tag", "#quantity"].map(|field| vendor.value(field)), ["STUDIO", "3"]);
    assert_ne!(vendor.value("#last"), "", "it ends with the subscription");

    hosts(&lab, vendor);
    step(vendor, &[], "Catalog", "The licenses that you sell");
    step(vendor, &[], "Change Studio", "Change STUDIO");
    step(vendor, &[("grace", "7")], "Continue", "STUDIO changes in: grace.");
    vendor.says("This reaches 2 customers.");
    step(vendor, &[], "Change license", "a=1; b=2 Customers 2");
}

/// Starts on the page of an order.
fn suspends_and_resumes(vendor: &Browser) {
    step(vendor, &[], "Suspend subscription", "until you resume the subscription");
    assert_eq!(faults_here(vendor, "central-suspend"), [""; 0]);
    step(vendor, &[], "Continue", "5 0");
    step(vendor, &[], "Suspend subscription", "is suspended.");
    assert_eq!(faults_here(vendor, "central-suspended"), [""; 0]);
    step(vendor, &[], "Resume subscription", "available again");
    step(vendor, &[], "Continue", "0 5");
    step(vendor, &[], "Resume subscription", "is active, and ordered until");
}

fn hosts(lab: &Lab, vendor: &Browser) {
    wins_customer(vendor, "South Ltd", "2");
    vendor.click("summary[aria-label='Actions for Default']");
    step(vendor, &[], "Host Default", "Run this on the central host");
    let command = format!("{} --socket {}", content(vendor, "command"), lab.socket(PRIMARY).display());
    // The first run stops half way.
    lab.run(PRIMARY, &["settings", "set", "central-url", ""]);
    let said = paste(&command);
    assert!(said.contains("repeat this command"), "{said}");
    lab.run(PRIMARY, &["settings", "set", "central-url", &lab.at_central("")]);
    for (product, status) in [("south-1", "Authorized"), ("south-2", "Out of Compliance")] {
        let said = paste(&command);
        assert!(said.starts_with("Account South Ltd serves"), "{said}");
        register(lab, product, said.lines().find(|line| line.starts_with("LICRAFT_TOKEN=")).unwrap());
        asks(lab, product, 2, status);
    }
    assert!(lab.run(PRIMARY, &["sync", "schedule", "--account", "South Ltd"]).contains("daily"));
    step(vendor, &[], "South Ltd", "Every license in use is covered");
}
