//! The charts of a demo with history, in a real browser.

use testkit::demo::Lab;
use testkit::driver::Driver;
use testkit::pages::faults_here;

#[test]
#[ignore = "long: `soundness` checks the same pages with one day of history"]
fn charts_of_90_days_pass_the_checks_and_follow_the_search() {
    let lab = Lab::with_history();
    let driver = Driver::new(&lab);
    let browser = lab.administrator(&driver);
    let count = |charts| {
        browser.until("the charts", &format!("return document.querySelectorAll('figure .course').length == {charts}"))
    };
    let mut found = Vec::new();
    for (name, path, charts) in [
        ("history-overview", "/", 8),
        ("history-forecast", "/reports/forecast", 6),
        ("history-use-by-day", "/reports/use-by-day", 6),
    ] {
        browser.open(&lab.vip(path));
        count(charts);
        found.extend(faults_here(&browser, name));
    }
    browser.says("The charts show the 6 of 12 with the highest usage.");
    browser.fill("#q", "contact");
    browser.press("Search");
    count(1);
    browser.says("Out of compliance on");
    found.extend(faults_here(&browser, "history-one-chart"));
    assert!(found.is_empty(), "{}", found.join("\n"));
}
