//! The time of the first view of each page: `cargo bench --bench pages`. A slow result is no failure.
//!
//! Chromium opens every page of a demo over loopback with an empty cache. Measured is the time from the start of the
//! navigation to the first content and to the end of loading. `--quick` opens each page once. With `--profile dev`
//! before the `--`, this uses a debug build, to check that everything works.
//!
//! `-- overview` measures the server instead, and needs no browser: see `overview.rs`.

#![allow(clippy::unwrap_used)] // The lab of the tests; a failed page ends the measurement.

mod overview;
#[allow(dead_code, reason = "`cluster` uses more of it")]
#[path = "../cluster/report.rs"]
mod report;

use report::{Row, Runs, number};
use serde_json::json;
use testkit::demo::{Lab, PASSWORD};
use testkit::driver::{Browser, Driver, View};
use testkit::pages::{PAGES, Page, SIGN_IN};

/// The number of browsers that open each page, one after the other, each with a separate profile.
const BROWSERS: usize = 10;
/// An answer with one word. Its time is what the browser alone needs on this machine.
const ONE_WORD: Page = Page { name: "one-word", path: "/healthz", status: 200, changes: false };

/// Milliseconds from the start of the navigation, once the page has loaded.
const TIMES: &str = "
    const wait = (done) => {
      const paint = performance.getEntriesByName('first-contentful-paint')[0];
      const loaded = performance.getEntriesByType('navigation')[0].loadEventEnd;
      if (paint && loaded) done([paint.startTime, loaded]);
      else setTimeout(() => wait(done), 10);
    };
    wait(arguments[0])";

/// The times of one page until the first content and until the end of loading.
#[derive(Default)]
struct Times {
    painted: Runs,
    loaded: Runs,
}

impl Times {
    fn take(&mut self, browser: &Browser, lab: &Lab, page: &Page) {
        browser.devtools("Network.clearBrowserCache", json!({}));
        browser.open(&lab.vip(page.path));
        let [painted, loaded]: [f64; 2] = serde_json::from_value(browser.run_async(TIMES, vec![])).unwrap();
        self.painted.0.push(painted);
        self.loaded.0.push(loaded);
    }
}

fn main() {
    let args: Vec<String> = std::env::args().skip(1).filter(|arg| arg != "--bench").collect();
    let quick = args.iter().any(|arg| arg == "--quick");
    if let Some(unknown) = args.iter().find(|arg| !matches!(arg.as_str(), "--quick" | "overview")) {
        eprintln!("unknown argument {unknown}; use --quick or overview");
        std::process::exit(2);
    }
    if args.iter().any(|arg| arg == "overview") {
        return overview::measure(quick);
    }
    let lab = Lab::start();
    lab.user("ann", &["--role", "system-administrator"]);
    let driver = Driver::new(&lab);
    let pages: Vec<&Page> = [&SIGN_IN].into_iter().chain(PAGES).chain([&ONE_WORD]).collect();
    let mut times: Vec<Times> = pages.iter().map(|_| Times::default()).collect();
    for _ in 0..if quick { 1 } else { BROWSERS } {
        let browser = driver.browser();
        browser.view(View { width: 1440, dark: false });
        for (page, times) in pages.iter().zip(&mut times) {
            times.take(&browser, &lab, page);
            if page.path == SIGN_IN.path {
                browser.sign_in("ann", PASSWORD);
                browser.until_at("/");
            }
        }
    }
    let (mut painted, mut loaded) = (Vec::new(), Vec::new());
    for (page, times) in pages.iter().zip(times) {
        eprintln!("{}: {} ms", page.path, number(times.painted.median()));
        let row = |runs| Row { what: page.path.to_owned(), unit: "ms", runs };
        painted.push(row(times.painted));
        loaded.push(row(times.loaded));
    }
    report::print("From the start of the navigation to the first content", &painted);
    report::print("From the start of the navigation to the end of loading", &loaded);
}
