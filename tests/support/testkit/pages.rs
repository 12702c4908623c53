//! The list of all pages, and the checks of each page at every width and in both color schemes.

use super::driver::{Browser, View, pictures};
use serde_json::{Value, json};
use std::sync::LazyLock;

/// A page, and the name of its pictures.
pub struct Page {
    pub name: &'static str,
    pub path: &'static str,
    pub status: u16,
    /// Whether a read-only role is refused.
    pub changes: bool,
}

const fn page(name: &'static str, path: &'static str) -> Page {
    Page { name, path, status: 200, changes: false }
}

/// As [`page`], for users who may change things.
const fn change(name: &'static str, path: &'static str) -> Page {
    Page { changes: true, ..page(name, path) }
}

/// The pages for signed-in users. For a new page, only add a line here.
pub const PAGES: &[Page] = &[
    page("overview", "/"),
    page("seats", "/seats"),
    page("groups", "/groups"),
    page("rule-file", "/rule-file"),
    page("stranded", "/stranded"),
    page("usage-reports", "/usage-reports"),
    page("conversions", "/conversions"),
    change("offline", "/offline"),
    page("high-availability", "/high-availability"),
    page("high-availability-log", "/high-availability/log"),
    change("switchover", "/high-availability/switchover"),
    page("administration", "/administration"),
    page("accounts", "/accounts"),
    page("account-requests", "/accounts/requests"),
    page("account-log", "/accounts/log"),
    page("synchronization", "/synchronization"),
    page("network", "/network"),
    change("privacy", "/privacy"),
    change("users", "/users"),
    change("user", "/users/admin"),
    page("security", "/security"),
    page("admin-identities", "/security/identities"),
    change("browser-certificate", "/security/browser-certificate"),
    change("sealing-key", "/security/keys"),
    change("backups", "/backups"),
    change("settings", "/settings"),
    change("api-toolkit", "/api-toolkit"),
    page("support", "/support"),
    page("inventory", "/inventory"),
    page("licenses-sorted", "/licenses?sort=-balance"),
    page("licenses", "/licenses"),
    page("licenses-searched", "/licenses?q=user"),
    page("licenses-not-found", "/licenses?q=nothing"),
    // A license with too few purchased. The account of the lab has the ids 1 and 2, and its
    // licenses have the next ones.
    page("license", "/licenses/4"),
    page("license-year", "/licenses/4?days=365"),
    page("product-instances", "/product-instances"),
    page("alerts", "/alerts"),
    page("alert-history", "/alerts/history"),
    page("expiry-dates", "/alerts/expiry"),
    page("vendors", "/vendors"),
    change("connect", "/connect"),
    page("tokens", "/tokens"),
    page("event-log", "/event-log"),
    page("activity", "/activity"),
    page("activity-of-a-kind", "/activity?kind=license&by=admin"),
    page("report-order-list", "/reports/order-list"),
    page("report-position", "/reports/position"),
    page("report-forecast", "/reports/forecast"),
    page("report-use-by-day", "/reports/use-by-day"),
    page("report-use-by-product", "/reports/use-by-product"),
    page("report-seat-use", "/reports/seat-use"),
    page("report-seat-history", "/reports/seat-history"),
    page("report-use-by-hour", "/reports/use-by-hour"),
    page("report-ending-soon", "/reports/ending-soon"),
    page("report-products", "/reports/products"),
    page("report-denials", "/reports/denials"),
    page("report-changes", "/reports/changes"),
    page("reports", "/reports"),
    page("report-printed", "/reports/position?format=print"),
    page("search", "/search?q=user"),
    change("notices", "/notices"),
    change("new-receiver", "/notices/new?by=smtp"),
    change("new-syslog", "/notices/new?by=syslog"),
    change("register", "/register"),
    change("setup", "/setup"),
    page("preferences", "/preferences"),
    page("password", "/password"),
    page("two-factor", "/two-factor"),
    Page { status: 404, ..page("no-such-page", "/no-such-page") },
];

/// The pages behind lists: a name, the list, and the link.
pub const BENEATH: &[(&str, &str, &str)] = &[
    ("license", "/licenses?q=enhanced+user", "th a[href^='/licenses/']"),
    ("product-instance", "/product-instances", "th a[href^='/product-instances/']"),
    ("licenses-transfer", "/licenses", "a[href*='/transfer']"),
    ("product-instances-transfer", "/product-instances", "a[href*='/transfer']"),
    ("account", "/accounts", "tbody th a"),
    ("account-synchronization", "/synchronization", "tbody th a"),
    ("virtual-account", "/inventory", "th a[href^='/inventory/']"),
];

/// The page that the link `css` on `path` opens.
pub fn beneath(browser: &Browser, origin: &str, (name, path, css): (&'static str, &str, &str)) -> Page {
    browser.open(&format!("{origin}{path}"));
    let script = format!("return document.querySelector({}).getAttribute('href')", json!(css));
    page(name, browser.run(&script).as_str().unwrap().to_owned().leak())
}

pub const SIGN_IN: Page = page("sign-in", "/sign-in");
pub const STANDBY: Page = Page { status: 503, ..page("standby", "/") };

/// The pages of central, for operators.
pub const CENTRAL: &[Page] = &[
    page("central-usage", "/usage"),
    page("central-old-licenses", "/old-licenses"),
    page("central-overview", "/"),
    page("central-accounts", "/accounts"),
    page("central-new-customer", "/accounts/new"),
    page("central-new-subscription", "/subscriptions/set?smart=Example+Corp"),
    page("central-customers", "/customers"),
    page("central-catalog", "/catalog"),
    page("central-new-license", "/catalog/edit"),
    page("central-registrations", "/registrations"),
    page("central-servers", "/servers"),
    page("central-orders", "/orders"),
    page("central-order", "/orders/show?order=ord_1"),
    page("central-license-files", "/license-files"),
    page("central-issue-file", "/license-files/issue?subscription=ord_1"),
    page("central-search", "/search?q=example"),
    page("central-lapsed", "/renewals/lapsed"),
    page("central-rename", "/customer/rename?smart=Example+Corp"),
    page("central-hosting", "/hosting"),
    page("central-files", "/files"),
    page("central-event-log", "/event-log"),
    page("central-audit", "/audit"),
    page("central-tokens", "/tokens"),
    page("central-settings", "/settings"),
    page("central-password", "/password"),
];

const WIDTHS: [u32; 4] = [360, 768, 1200, 1440];
/// The widths for the test of the Tab key: the smallest and the largest.
const TABBED: [u32; 2] = [360, 1440];

/// Opens the page, checks it in every view, saves pictures, and returns the errors.
pub fn faults(browser: &Browser, origin: &str, page: &Page) -> Vec<String> {
    browser.open(&format!("{origin}{}", page.path));
    faults_in_each_view(browser, page)
}

/// As [`faults`], for the open page, which may be the result of a form.
pub fn faults_here(browser: &Browser, name: &'static str) -> Vec<String> {
    faults_in_each_view(browser, &page(name, ""))
}

fn faults_in_each_view(browser: &Browser, page: &Page) -> Vec<String> {
    static AXE: LazyLock<String> =
        LazyLock::new(|| std::fs::read_to_string(super::tools::module("axe-core@4.14.2").join("axe.min.js")).unwrap());
    browser.devtools("Runtime.evaluate", json!({ "expression": *AXE }));
    assert_eq!(browser.run("return 'axe' in window"), true);
    let mut faults = Vec::new();
    let views = WIDTHS.into_iter().flat_map(|width| [false, true].map(|dark| View { width, dark }));
    // Most faults show on a phone, so one pass has only that view.
    for view in views.take(if crate::all() { usize::MAX } else { 1 }) {
        browser.view(view);
        let found = look(browser, page, view);
        faults.extend(found.into_iter().map(|fault| format!("{} {view}: {fault}", page.name)));
    }
    browser.view(View { width: WIDTHS[3], dark: false });
    faults.extend(browser.log().into_iter().filter(|line| !expected(page, line)));
    faults
}

fn look(browser: &Browser, page: &Page, view: View) -> Vec<String> {
    let seen = browser.run_async(include_str!("checks.js"), vec![]);
    let mut faults: Vec<String> = serde_json::from_value(seen["faults"].clone()).unwrap();
    if seen["status"] != page.status {
        faults.push(format!("answered {}", seen["status"]));
    }
    browser.picture(&pictures().join(format!("{}-{view}.png", page.name)));
    if !view.dark && TABBED.contains(&view.width) {
        faults.extend(tab_through(browser));
    }
    if view == (View { width: WIDTHS[0], dark: false }) {
        println!("{}: {} bytes, painted after {} ms", page.name, seen["bytes"], seen["paint"]);
    }
    faults
}

/// The browser itself logs every answer with an error status.
fn expected(page: &Page, line: &str) -> bool {
    page.status != 200 && line.contains(&format!("the server responded with a status of {}", page.status))
}

/// The elements that the Tab key does not reach, or on which the focus is not visible.
fn tab_through(browser: &Browser) -> Vec<String> {
    let script = include_str!("stops.js");
    // A live update would replace the elements that were counted.
    browser.run(
        "window.held = [...document.querySelectorAll(':is(#live, #head, #pages, #state):not([data-final])')];
         held.forEach((part) => (part.dataset.final = ''))",
    );
    browser.press_tab(browser.run(script).as_u64().unwrap());
    let faults = serde_json::from_value(browser.run(script)).unwrap();
    browser.run("held.forEach((part) => delete part.dataset.final)");
    faults
}

/// The errors that the checks find on a page with deliberate errors.
pub fn faults_of(browser: &Browser, html: &str) -> Vec<String> {
    browser.open("about:blank");
    browser.run_async("document.documentElement.innerHTML = arguments[0]; arguments[1]()", vec![json!(html)]);
    let seen: Value = browser.run_async(include_str!("checks.js"), vec![]);
    let mut faults: Vec<String> = serde_json::from_value(seen["faults"].clone()).unwrap();
    faults.extend(tab_through(browser));
    faults
}
