//! Another site can neither use nor plant the session of a user.

use http::StatusCode;
use http::header::{LOCATION, SET_COOKIE};
use serde_json::json;
use testkit::caller::Caller;
use testkit::demo::{Lab, PASSWORD, until};
use testkit::driver::Driver;

const FORMS: [&str; 3] = ["/sign-in", "/sign-out", "/password"];

#[test]
fn another_site_can_post_nothing_for_a_user() {
    let lab = Lab::start();
    lab.user("ann", &["--role", "system-administrator"]);
    let caller = Caller::new(&lab, 1);
    let session = caller.sign_in("ann", PASSWORD);
    let session = session.cookie();
    for origin in ["https://evil.example", "null", &lab.vip("").replace("https", "http"), &lab.product_port("")] {
        for path in FORMS {
            let fields = [("current", PASSWORD), ("new", "five words nobody knows yet")];
            let answer = caller.send(caller.form(path, session, origin, &fields));
            assert_eq!(answer.status, StatusCode::FORBIDDEN, "{path} from {origin}");
            assert_eq!(answer.header(SET_COOKIE), "");
        }
    }
    assert_eq!(caller.get("/", session).status, StatusCode::OK, "the session stands");

    // In the browser: a page on another port can make it send the cookie, but the request is refused.
    let driver = Driver::new(&lab);
    let browser = driver.browser();
    browser.open(&lab.vip("/sign-in"));
    browser.sign_in("ann", PASSWORD);
    browser.until_at("/");
    browser.open(&lab.product_port("/healthz"));
    browser.run(&format!(
        "const form = document.createElement('form');
         form.method = 'post';
         form.action = '{}';
         document.body.append(form);
         form.submit()",
        lab.vip("/sign-out")
    ));
    browser.until_says("The request came from another site");
    // A link from another site, as in a mail, opens its page.
    browser.open(&format!("data:text/html,<a href='{}'>Licenses</a>", lab.vip("/licenses")));
    browser.click("a");
    browser.until_says("Showing Page 1 of 1");
    // It also cannot show a page in a frame, to make a user click on something invisible.
    browser.open(&lab.product_port("/healthz"));
    browser.run(&format!(
        "const frame = document.createElement('iframe');
         frame.src = '{}';
         document.body.append(frame)",
        lab.vip("/")
    ));
    until("an end of the frame's loading", || browser.frame_url() != "about:blank");
    assert_eq!(browser.frame_url(), "chrome-error://chromewebdata/");
}

#[test]
fn each_sign_in_has_a_new_session_that_scripts_cannot_read() {
    let lab = Lab::start();
    lab.user("ann", &["--role", "read-only"]);
    let driver = Driver::new(&lab);
    let browser = driver.browser();
    // An attacker has put a session into the browser: an own one, or an invented one.
    let stranger = Caller::new(&lab, 1);
    let session = stranger.sign_in("ann", PASSWORD);
    let (name, theirs) = session.cookie().split_once('=').unwrap();
    for planted in ["A".repeat(43), theirs.to_owned()] {
        browser.open(&lab.vip("/sign-in"));
        let cookie = json!({
            "name": name, "value": planted, "url": lab.vip("/"), "path": "/", "secure": true,
        });
        assert_eq!(browser.devtools("Network.setCookie", cookie)["success"], true);
        stranger.post("/sign-out", &format!("{name}={planted}"), &[]);
        browser.open(&lab.vip("/sign-in"));
        browser.sign_in("ann", PASSWORD);
        browser.until_at("/");
        let cookie = browser.cookie().unwrap();
        assert_ne!(cookie.value(), planted);
        assert_eq!((cookie.secure(), cookie.http_only()), (Some(true), Some(true)));
        assert!(cookie.to_string().contains("SameSite=Lax"), "{cookie}");
        assert_eq!(browser.run("return document.cookie"), "");
        let with_theirs = stranger.get("/", &format!("{name}={planted}"));
        assert_eq!(with_theirs.header(LOCATION), "/sign-in");
        browser.click(".person form button");
        browser.until_at("/sign-in");
    }
}
