//! What only a browser and a real central can show: typed choices, a wrong code, the room on a laptop, a switchover.

use serde_json::{Value, json};
use testkit::demo::{ACCOUNT, Lab, PRIMARY};
use testkit::driver::{Browser, Driver, View};
use testkit::pages::faults_here;

#[test]
#[ignore = "long: up to a minute in the browser"]
fn no_page_misleads_or_ends_without_a_next_step() {
    let lab = Lab::start();
    let driver = Driver::new(&lab);
    let browser = lab.administrator(&driver);
    a_typed_target_gets_the_transfer(&lab, &browser);
    lists_and_navigation_fit_a_laptop(&lab, &browser);
    a_wrong_code_is_corrected(&lab, &browser);

    browser.open(&lab.vip("/offline"));
    browser.press("Process a request");
    browser.fill("#text", "my shopping list");
    browser.press("Upload");
    browser.until_says("it is another kind of file");

    browser.open(&lab.vip("/accounts"));
    browser.press(&format!("Delete {ACCOUNT}"));
    browser.until_says("Remove its");
    is_sound(&browser, "account-deletion");
    browser.click("#instances");
    browser.press("Delete");
    browser.until_says("Account deleted.");

    browser.open(&lab.vip("/high-availability/switchover"));
    browser.press("Switch over");
    browser.until_says("secondary-node took over from primary-node:");
    assert!(!browser.text().contains("In progress"));
}

#[track_caller]
fn is_sound(browser: &Browser, name: &'static str) {
    // The refusals before this page are in the log.
    browser.log();
    assert_eq!(faults_here(browser, name), [""; 0]);
}

fn a_typed_target_gets_the_transfer(lab: &Lab, browser: &Browser) {
    for n in 30..52 {
        lab.run(PRIMARY, &["virtual-account", "create", &format!("Site {n}"), "--account", ACCOUNT]);
    }
    lab.run(PRIMARY, &["virtual-account", "create", "Old Site 42", "--account", ACCOUNT]);
    for (list, button) in [("/licenses?q=essential", "Transfer to Site 42"), ("/product-instances", "Transfer anyway")]
    {
        browser.open(&lab.vip(list));
        let path = browser.run("return document.querySelector('tbody a[href*=transfer]').href");
        browser.open(path.as_str().unwrap());
        browser.fill(".narrow", "Site 42x");
        assert_eq!(browser.run("return document.forms.transfer.checkValidity()"), false, "there is no such target");
        // The key Backspace.
        browser.fill(".narrow", "\u{E003}");
        browser.press("Continue with Site 42");
        browser.until_says("Nothing has been transferred yet.");
        browser.press(button);
        browser.until_says("1 of 1 done");
        browser.open(&lab.vip(list));
        assert!(browser.run("return document.querySelector('tbody').textContent").to_string().contains("/ Site 42"));
    }
}

fn lists_and_navigation_fit_a_laptop(lab: &Lab, browser: &Browser) {
    let screen = json!({ "width": 1200, "height": 620, "deviceScaleFactor": 1, "mobile": false });
    browser.devtools("Emulation.setDeviceMetricsOverride", screen);
    let fits = "const column = document.getElementById('column');
        return getComputedStyle(document.querySelector('tbody tr')).display === 'table-row'
            && document.scrollingElement.scrollWidth <= innerWidth && column.scrollHeight <= column.clientHeight";
    for path in ["/product-instances", "/alerts", "/accounts", "/activity", "/licenses"] {
        browser.open(&lab.vip(path));
        browser.until(path, fits);
    }
    browser.view(View { width: 1100, dark: false });
    let heads = "const heads = document.querySelector('thead').innerText;
        return !heads.includes('Coverage') && heads.includes('Balance') && heads.includes('Alerts')";
    browser.until("fewer columns", heads);
    browser.until("still a table", fits);
    browser.view(View { width: 1440, dark: false });
}

fn a_wrong_code_is_corrected(lab: &Lab, browser: &Browser) {
    lab.central(&["customer", "create", "Branch Corp", "--virtual-account", "North"]);
    let place = ["--smart-account", "Branch Corp", "--virtual-account", "North"];
    let made = lab.central(&["invite", "Branch Corp", "-o", "json"]);
    let made: Value = serde_json::from_str(&made).unwrap();
    let code = made["code"].as_str().unwrap();
    let wrong = format!("{}{}", if code.starts_with('7') { '5' } else { '7' }, &code[1..]);
    let request = |name: &str| {
        lab.run(PRIMARY, &[&["account", "request", name, "--code", &wrong][..], &place].concat());
        browser.open(&lab.vip("/accounts"));
        browser.press(&format!("Approve {name}"));
        browser.until_says("the registration code is not valid");
    };
    request("FIRST");
    let again = lab.command(PRIMARY, &["account", "correct", "FIRST", "--code", &wrong]).output().unwrap();
    assert!(String::from_utf8_lossy(&again.stderr).contains("`licraft account correct`"), "{again:?}");
    lab.run(PRIMARY, &["account", "delete", "FIRST", "--yes"]);

    request("NORTH");
    browser.open(&lab.vip("/accounts"));
    browser.says("the registration code is not valid");
    browser.press("NORTH");
    browser.press("Correct the request");
    is_sound(browser, "account-correction");
    browser.fill("#code", code);
    browser.press("Save and try again");
    browser.until_says("NORTH Active");
}
