//! Three questions about a license of the demo, on a phone and on a desktop.

use serde_json::Value;
use testkit::demo::{Lab, PRIMARY, until};
use testkit::driver::{Driver, View, pictures};
use testkit::pages::faults_here;

#[test]
fn a_denial_a_reservation_and_the_order_take_at_most_three_clicks() {
    let lab = Lab::with_history();
    let driver = Driver::new(&lab);
    let browser = lab.administrator(&driver);
    let json = |line: &str| lab.json(PRIMARY, &Vec::from_iter(line.split(' ')));
    until("the jobs", || json("license demand").as_array().unwrap().len() == 3);
    // Four of the five nights needed a fourth seat.
    let to_buy = 1;
    until("the needs of the nights", || json("license show CALL_ANALYSIS")["advice"]["toBuy"] == to_buy);
    assert_eq!(json("report show forecast --search CALL_ANALYSIS")[0]["buyFor90Days"], to_buy);
    json("sync now");
    let renewals: Value = serde_json::from_str(&lab.central(&["renewals", "-o", "json"])).unwrap();
    assert_eq!(renewals["unmet"][0]["toBuy"], to_buy);
    assert!(!renewals.to_string().contains("intern"));

    for view in [390, 1_440].map(|width| View { width, dark: false }) {
        let task = |name: &str, answer: &str, work: &dyn Fn()| {
            browser.view(view);
            browser.open(&lab.vip("/"));
            browser.clicks.set(0);
            work();
            browser.until_says(answer);
            assert!(browser.clicks.get() <= 3, "{name}: {} clicks", browser.clicks.get());
            browser.picture(&pictures().join(format!("task-{name}-{view}.png")));
        };
        task("overview", "intern1 on desk-intern1", &|| {});
        task("denial", "deny group interns", &|| {
            browser.press("All denials and waits");
            browser.until_says("Who was denied a license or had to wait");
        });
        task("order", "Buy 1: you needed 4 seats or more on", &|| {
            browser.press("Order list");
            browser.until_at("/reports/order-list");
        });
        task("reservation", "Reserved for group analysts", &|| {
            browser.press("Call Analysis");
            browser.fill("#count", "2");
            browser.with("//option[.='Group analysts']", async |option| option.click().await);
            browser.clicks.set(browser.clicks.get() + 1);
            browser.press("Save rule");
        });
        browser.click("button[aria-label^='Remove Reserved for group analysts']");
        browser.until_says("in Regional Office was removed.");
        until("the removal", || json("seat rules").as_array().unwrap().len() == 2);
    }
    browser.open(&lab.vip("/reports/denials"));
    assert_eq!(faults_here(&browser, "history-denials"), [""; 0]);
}
