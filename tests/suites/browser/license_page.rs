//! Three questions about a license of the demo, on a phone and on a desktop.

use serde_json::{Value, json};
use testkit::demo::{Lab, PRIMARY, until};
use testkit::driver::{Browser, Driver, View, pictures};
use testkit::pages::faults_here;

#[test]
fn a_denial_a_reservation_and_the_order_take_at_most_four_clicks() {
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
            assert!(browser.clicks.get() <= 4, "{name}: {} clicks", browser.clicks.get());
            browser.picture(&pictures().join(format!("task-{name}-{view}.png")));
        };
        task("overview", "intern1 on desk-intern1", &|| {});
        task("alerts", "Conference", &|| browser.open(&lab.vip("/alerts")));
        task("denial", "deny group interns", &|| {
            browser.press("All denials and waits");
            browser.until_says("Who was denied a license or had to wait");
        });
        task("order", "Buy at least this many: you needed 4 seats or more on", &|| {
            browser.press("Order list");
            browser.until_at("/reports/order-list");
        });
        task("reservation", "Reserved for group analysts", &|| {
            browser.press("Call Analysis");
            browser.until_says("Daily need");
            let height = browser.run("return document.scrollingElement.scrollHeight").as_u64().unwrap();
            assert!(view.width < 1_440 || height < 1_600, "the page is {height} px long");
            browser.picture(&pictures().join(format!("task-license-{view}.png")));
            browser.press("Add a rule");
            browser.fill("#count", "2");
            browser.with("//option[.='Group analysts']", async |option| option.click().await);
            browser.clicks.set(browser.clicks.get() + 1);
            browser.press("Save rule");
        });
        browser.click("button[aria-label^='Remove Reserved for group analysts']");
        browser.until("the removal", "return !document.querySelector('button[aria-label^=\"Remove Reserved\"]')");
        until("the removal", || json("rules list").as_array().unwrap().len() == 2);
    }
    browser.open(&lab.vip("/reports/denials"));
    assert_eq!(faults_here(&browser, "history-denials"), [""; 0]);
    a_phone_folds_the_filters(&browser);
    browser.open(&lab.vip("/tokens"));
    a_form_opens_by_keyboard_without_scripts(&browser);
}

fn is_visible(browser: &Browser, id: &str) -> bool {
    browser.run(&format!("return document.getElementById('{id}').checkVisibility()")) == true
}

fn a_phone_folds_the_filters(browser: &Browser) {
    assert!(is_visible(browser, "by-from"));
    browser.view(View { width: 390, dark: false });
    assert!(!is_visible(browser, "by-from"));
    browser.press("Filters");
    assert!(is_visible(browser, "by-from"));
    browser.picture(&pictures().join("task-filters-390-light.png"));
    browser.click("#by-license option:last-child");
    browser.press("Apply filters");
    browser.until_says("Filters (1)");
}

fn a_form_opens_by_keyboard_without_scripts(browser: &Browser) {
    assert!(!is_visible(browser, "description"));
    browser.press("New token");
    browser.until("the cursor in the form", "return document.activeElement.id === 'place'");
    assert_eq!(faults_here(browser, "tokens-form"), [""; 0]);
    browser.press("Cancel");
    assert!(!is_visible(browser, "description"));

    browser.devtools("Emulation.setScriptExecutionDisabled", json!({ "value": true }));
    browser.fill("a[href='#form-new-token']", "\n");
    browser.press_tab(1);
    assert_eq!(browser.run("return document.activeElement.id"), "place");
    browser.fill("#group", "nobody\n");
    browser.until("the error", "return !!document.querySelector('.panel .error')?.checkVisibility()");
    assert_eq!(browser.value("#group"), "nobody");
    browser.press("Cancel");
    assert!(!is_visible(browser, "group"));
}
