//! Users sign in, change their passwords, and sign out, or their sessions are ended.

use testkit::demo::{Lab, PASSWORD};
use testkit::driver::Driver;

#[test]
fn the_first_administrator_signs_in_and_must_choose_a_password() {
    let lab = Lab::start();
    let driver = Driver::new(&lab);
    let browser = driver.browser();
    browser.open(&lab.vip("/licenses?q=user"));
    assert_eq!(browser.path(), "/sign-in?next=%2Flicenses%3Fq%3Duser");
    browser.sign_in("admin", "a wrong password");
    browser.until_says("The user name or the password is wrong.");
    assert_eq!(browser.value("#name"), "admin", "the user does not have to type it again");
    assert_eq!(browser.value("#password"), "");
    assert!(browser.cookie().is_none());

    browser.fill("#password", &lab.first_password);
    browser.click("main button");
    browser.until_at("/password");
    browser.says("Your password was set by someone else.");
    for page in ["/", "/licenses", "/high-availability"] {
        browser.open(&lab.vip(page));
        assert_eq!(browser.path(), "/password", "{page} waits until the password is changed");
    }
    browser.change_password(&lab.first_password, PASSWORD, "another repetition");
    browser.until_says("The two new passwords do not match.");
    browser.change_password(&lab.first_password, PASSWORD, PASSWORD);
    browser.until_at("/");
    browser.says("Overview");

    browser.open(&lab.vip("/licenses?q=user"));
    // Four have the word in their name, and one is counted by user.
    browser.says("Showing Page 1 of 1 (5 Records)");
    browser.click(".person form button");
    browser.until_at("/sign-in");
    assert!(browser.cookie().is_none());
    browser.back();
    assert!(!browser.text().contains("Records"), "the next user must see nothing: {}", browser.text());
    // The same steps again, with a requested page.
    browser.open(&lab.vip("/licenses?q=user"));
    browser.sign_in("admin", PASSWORD);
    browser.until_at("/licenses?q=user");
    assert!(browser.log().iter().all(|line| line.contains("status of 401") || line.contains("status of 422")));
}

#[test]
#[ignore = "long: up to a minute in the browser"]
fn a_password_change_ends_every_other_session() {
    let lab = Lab::start();
    lab.user("ann", &["--role", "read-only"]);
    let driver = Driver::new(&lab);
    let (here, elsewhere) = (driver.browser(), driver.browser());
    for browser in [&here, &elsewhere] {
        browser.open(&lab.vip("/high-availability"));
        browser.sign_in("ann", PASSWORD);
        browser.until_at("/high-availability");
    }
    here.open(&lab.vip("/password"));
    here.change_password("a wrong password", "five words nobody knows yet", "five words nobody knows yet");
    here.until_says("The current password is wrong.");
    elsewhere.until_refreshed();
    here.change_password(PASSWORD, "five words nobody knows yet", "five words nobody knows yet");
    here.until_at("/");
    // The open page notices it automatically.
    elsewhere.until_at("/sign-in?next=%2Fhigh-availability");
    elsewhere.sign_in("ann", PASSWORD);
    elsewhere.until_says("The user name or the password is wrong.");
    here.open(&lab.vip("/licenses"));
    here.says("Showing Page 1 of 1");
}
