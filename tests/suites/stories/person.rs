//! A person at a browser, who finds things by their text and saves pictures of the important steps.

use super::scene::Scene;
use serde_json::json;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use testkit::driver::{Browser, View, pictures};

/// The new password of the first administrator, instead of the generated one.
pub const PASSWORD: &str = "four unrelated words";

/// A page at the virtual address, or at another one.
pub fn at(host: &str, path: &str) -> String {
    format!("https://{host}:8443{path}")
}

/// The rows of a table by one of its columns. Each row has its cells by column, with times as in `datetime`.
pub type Rows = BTreeMap<String, BTreeMap<String, String>>;

/// Rows of the first table that has all of `wanted` as columns.
const TABLE: &str = r#"
    const columns = (table) => [...table.querySelectorAll("thead th")].map((th) => th.textContent.trim());
    const table = [...document.querySelectorAll("table")].find((table) => wanted.every((name) => columns(table).includes(name)));
    if (!table) return [];
    const text = (cell) => {
      const line = cell.innerText.split("\n")[0].trim();
      const time = cell.querySelector("time");
      return time && time.innerText.trim() === line ? time.dateTime : line;
    };
    const names = columns(table);
    return [...table.querySelectorAll("tbody tr")].map((row) =>
      Object.fromEntries([...row.cells].map((cell, i) => [names[i], text(cell)])))"#;

/// The values after a word in lists of facts.
const FACTS: &str = r#"
    const terms = [...document.querySelectorAll("dt")].filter((term) => term.textContent.trim() === name);
    return terms.map((term) => term.nextElementSibling.innerText.trim())"#;

/// Records each time that the notice about a lost connection appears or disappears.
const WATCH: &str = "
    const shown = () => [...document.querySelectorAll('[role=status]')].some((e) => e.checkVisibility() && e.innerText.includes('Reconnecting…'));
    window.licraftSeen = [false];
    new MutationObserver(() => {
      if (shown() !== window.licraftSeen.at(-1)) window.licraftSeen.push(shown());
    }).observe(document.body, { attributes: true, childList: true, subtree: true });";

pub struct Person {
    pub browser: Browser,
    story: &'static str,
}

impl std::ops::Deref for Person {
    type Target = Browser;

    fn deref(&self) -> &Browser {
        &self.browser
    }
}

impl Person {
    /// A person with a separate browser, in a window of desktop size.
    pub fn new(scene: &Scene) -> Self {
        let browser = scene.driver.browser();
        browser.view(View { width: 1440, dark: false });
        Self { browser, story: scene.story }
    }

    /// The first administrator signs in for the first time and sets a new password.
    pub fn begins(&self, host: &str, first_password: &str) {
        self.open(&at(host, "/"));
        self.enter("User name", "admin");
        self.enter("Password", first_password);
        self.press("Sign in");
        self.until_at("/password");
        self.until_says("Your password was set by someone else.");
        self.enter("Current password", first_password);
        self.enter("New password", PASSWORD);
        self.enter("Confirm new password", PASSWORD);
        self.press("Change password");
        self.until_at("/");
    }

    /// Signs in with the new password.
    pub fn signs_in(&self, host: &str) {
        self.open(&at(host, "/sign-in"));
        self.enter("User name", "admin");
        self.enter("Password", PASSWORD);
        self.press("Sign in");
        self.until_at("/");
    }

    /// Goes to a page through the navigation: the page, then its tab. Each link must then be
    /// marked as the current one.
    pub fn goes_to(&self, way: &[&str]) {
        for text in way {
            self.click_on(&format!("//nav//a[{}]", reads(text)));
            self.with(&format!("//nav//a[@aria-current and {}]", reads(text)), async |_| Ok(()));
        }
    }

    /// Follows a link outside the navigation.
    pub fn follows(&self, text: &str) {
        self.click_on(&format!("//main//a[not(ancestor::nav) and {}]", reads(text)));
    }

    /// Presses a button by its text, or by its accessible name if several have the same text.
    pub fn press(&self, name: &str) {
        self.click_on(&format!("//button[normalize-space()={0} or @aria-label={0}]", quoted(name)));
    }

    fn click_on(&self, path: &str) {
        self.with(path, async |element| element.click().await);
    }

    /// Replaces the text in the field with this label.
    pub fn enter(&self, label: &str, text: &str) {
        self.with(&field(label), async |field| {
            field.clear().await?;
            field.send_keys(text).await
        });
    }

    /// The text in the field with this label.
    pub fn holds(&self, label: &str) -> String {
        self.with(&field(label), async |field| field.prop("value").await).unwrap_or_default()
    }

    /// The rows of the table that has these columns. The first column names the row.
    pub fn table(&self, columns: [&str; 2]) -> Rows {
        let rows = self.run(&format!("const wanted = {}; {TABLE}", json!(columns)));
        let rows: Vec<BTreeMap<String, String>> = serde_json::from_value(rows).unwrap();
        let count = rows.len();
        let rows: Rows = rows.into_iter().map(|row| (row[columns[0]].clone(), row)).collect();
        assert_eq!(rows.len(), count, "two rows have the same name: {rows:#?}");
        rows
    }

    /// The values after a word, at each place where it appears as a fact.
    pub fn facts(&self, word: &str) -> Vec<String> {
        serde_json::from_value(self.run(&format!("const name = {}; {FACTS}", json!(word)))).unwrap()
    }

    /// From now on, records whether this page loses its connection. The page must not be reloaded.
    pub fn watches(&self) {
        self.run(WATCH);
    }

    /// Waits until the page shows that it has lost its connection, or has shown it in the meantime.
    pub fn until_reconnecting(&self) {
        self.until("Reconnecting…", "return window.licraftSeen?.length > 1");
    }

    /// Waits until the page is connected again after that.
    pub fn until_going_on(&self) {
        self.until("going on", "return window.licraftSeen?.length > 2 && !window.licraftSeen.at(-1)");
    }

    /// Ends a step of the story: saves a picture, and checks that the browser has logged no errors so far.
    pub fn station(&self, name: &str) {
        self.keeps(name, |_| false);
    }

    /// As [`Self::station`] after an outage, when the browser has logged requests without an answer.
    pub fn station_after_outage(&self, name: &str) {
        self.keeps(name, |line| line.contains("net::ERR_") || line.contains("responded with a status of 503"));
    }

    fn keeps(&self, name: &str, expected: impl Fn(&str) -> bool) {
        self.picture(&pictures().join(format!("{}-{name}.png", self.story)));
        let mut log = self.log();
        log.retain(|line| !expected(line));
        assert!(log.is_empty(), "{}-{name}: {log:#?}", self.story);
    }

    /// Opens the page for the cluster, and waits until it shows each of these texts.
    pub fn sees_cluster(&self, expected: &[&str]) {
        self.goes_to(&["High Availability"]);
        expected.iter().for_each(|text| self.until_says(text));
    }

    /// Synchronizes an account from its page. Returns its last and its due date.
    pub fn synchronizes(&self, account: &str) -> [String; 2] {
        self.goes_to(&["Synchronization"]);
        self.press(&format!("Synchronize {account}"));
        self.until_says("Account synchronized.");
        self.synchronization(account)
    }

    /// The last and the due date of an account on the synchronization page.
    pub fn synchronization(&self, account: &str) -> [String; 2] {
        let row = &self.table(["Name", "Satellite Name"])[account];
        [row["Last Synchronization"].clone(), row["Synchronization Due"].clone()]
    }
}

impl Drop for Person {
    fn drop(&mut self) {
        let tell = || {
            eprintln!("{}: the page at {} says: {}", self.story, self.path(), self.text());
            let page = self.path().replace(|c: char| !c.is_ascii_alphanumeric(), "-");
            self.picture(&pictures().join(format!("{}-failed{page}.png", self.story)));
        };
        if std::thread::panicking() {
            // A browser that does not answer can show nothing.
            let _ = catch_unwind(AssertUnwindSafe(tell));
        }
    }
}

/// An XPath condition: the element has this text, and perhaps a number after it.
fn reads(text: &str) -> String {
    format!("(normalize-space()={} or starts-with(normalize-space(), {}))", quoted(text), quoted(&format!("{text} ")))
}

fn field(label: &str) -> String {
    format!("//*[@id=//label[normalize-space()={}]/@for]", quoted(label))
}

fn quoted(text: &str) -> String {
    assert!(!text.contains('"'), "{text}");
    format!("\"{text}\"")
}
