//! A vendor moves in, by clicks: 500 customers from a spreadsheet, and a webhook for the shop.

use central::admin::{Caller, Reply, Request, Role};
use central::{Service, serve};
use machine::wall_clock;
use std::path::PathBuf;
use testkit::demo::PASSWORD;
use testkit::driver::{Driver, Site};
use testkit::pages::faults_here;

/// The folder of a central. These pages need no server of a customer.
struct Home(PathBuf);

impl Site for Home {
    fn authority(&self) -> PathBuf {
        self.0.join("vendor-root.pem")
    }
}

/// As a German Excel saves it.
fn sheet(quantity: impl Fn(u32) -> String) -> Vec<u8> {
    let mut text = "Bestand;;;;;\r\n;;;;;\r\nCustomer;License;License name;Quantity;Last day;Werk\r\n".to_owned();
    text.extend((1..=500).map(|n| format!("Müller {n};BASE;Base;{};03.04.2999;Süd\r\n", quantity(n))));
    text.chars().map(|c| u8::try_from(c).unwrap()).collect()
}

#[test]
#[ignore = "long: checks eight pages on its way"]
fn an_operator_imports_500_customers_and_adds_a_webhook() {
    let (dir, runtime) = (tempfile::tempdir().unwrap(), tokio::runtime::Runtime::new().unwrap());
    let (home, caller) = (Home(dir.path().join("central")), Caller::operator("tester"));
    let service = Service::create(&home.0, "Test", None, &caller, wall_clock()).unwrap();
    let (name, passwords) = ("olga".to_owned(), pki::passwords::Passwords::default());
    let password_hash = runtime.block_on(passwords.hash(&name, PASSWORD.to_owned().into(), 1)).unwrap();
    service
        .request(
            &caller,
            Request::CreateUser { name, smart_account: None, role: Role::Operator, password_hash, must_change: false },
        )
        .unwrap();
    let (listen, hosts) = ("127.0.0.1:0".parse().unwrap(), ["127.0.0.1".to_owned()]);
    let central = runtime.block_on(serve::start(service, &home.0, listen, &hosts, wall_clock())).unwrap();
    let accounts = || match runtime.block_on(serve::request(&home.0, &Request::ListAccounts)) {
        Ok(Reply::Accounts(rows)) => rows,
        other => panic!("{other:?}"),
    };
    let driver = Driver::new(&home);
    let (browser, origin, mut faults) = (driver.browser(), format!("https://{}", central.address), Vec::new());
    let mut sees = |text: &str, picture| {
        browser.until_says(text);
        faults.extend(faults_here(&browser, picture));
    };
    let upload = |content: Vec<u8>| {
        let file = dir.path().join("customers.csv");
        std::fs::write(&file, content).unwrap();
        browser.fill("#file", file.to_str().unwrap());
        browser.press("Check file");
        browser.until_says("Line 4 is not in UTF-8. Which spelling is right?");
        browser.click("option[value='encoding:windows-1252']");
        browser.press("Continue");
        browser.until_says("Which day is \"03.04.2999\" in row 4, column E (Last day)?");
    };
    let answer = || {
        browser.click("option[value='dates:day-first']");
        browser.press("Continue");
    };
    browser.open(&origin);
    browser.sign_in("olga", PASSWORD);
    browser.until_at("/");
    browser.press("Import");
    sees("CSV file", "central-import");
    upload(sheet(|n| if n > 300 { "viele".into() } else { n.to_string() }));
    sees("3 April 2999", "central-import-question");
    answer();
    sees("the file has 200 errors", "central-import-errors");
    browser.says("\"viele\" is not a whole number");

    upload(sheet(|n| n.to_string()));
    answer();
    sees("The import adds 500 customers", "central-import-preview");
    browser.click(".fields summary");
    browser.click("option[value='column:Werk=Virtual account']");
    browser.press("Check again");
    browser.until("the new preview", "return document.querySelector('tbody')?.textContent.includes('Süd') === true");
    assert!(accounts().is_empty());
    browser.press("Import now");
    sees("Imported 500 customers, 500 virtual accounts, 500 subscriptions", "central-import-done");
    assert_eq!(accounts().len(), 500);
    for row in accounts() {
        assert_eq!(row.smart_account, format!("Müller {}", row.purchased["BASE"]));
        assert!(row.virtual_account.unwrap() == "Süd" && row.licenses[0].terms_in_words().contains("2999-04-03"));
    }
    browser.press("Another file");
    upload(sheet(|n| n.to_string()));
    answer();
    browser.until_says("Nothing to import. Central already had 500 rows.");

    // Central does not trust its own certificate, so it is a receiver that fails.
    browser.press("Webhooks");
    browser.press("Add a webhook");
    browser.fill("#url", &origin);
    browser.fill("#name", "shop");
    sees("No webhooks yet", "central-webhooks-new");
    browser.press("Add");
    sees("whsec_", "central-webhooks");
    browser.click("[action^='/webhooks/test'] button, [formaction^='/webhooks/test']");
    browser.until_says("test was not delivered");
    sees("Failing", "central-webhooks-failing");
    browser.click("a[href^='/webhooks/delete']");
    browser.until_says("The webhook receives no more events");
    browser.press("Delete");
    browser.until_says("No webhooks yet");
    // It is the status of the two pages that show a refusal.
    faults.retain(|fault| !fault.ends_with("answered 422") && !fault.contains("a status of 422"));
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}
