//! The Help links of a node. `tests/suites/central/help.rs` checks the served manual.

use super::*;
use testkit::manual::help_topic;

#[tokio::test]
async fn every_page_links_to_its_topic() {
    let gui = Gui::new();
    gui.fill("TEST");
    let cookie = gui.sign_in("admin", PASSWORD).await;
    let topic = async |path: &str, cookie: &str| help_topic(path, gui.get(path, cookie).await.0.body());
    for path in PAGES {
        assert_eq!(topic(path, &cookie).await == "pages.md", path == "/", "{path} needs a topic of its own");
    }
    assert_eq!(topic("/reports/denials", &cookie).await, "demand.md#denials-and-waits");
    assert_eq!(topic("/users/admin", &cookie).await, "users.md");
    assert_eq!(topic("/unknown", &cookie).await, "pages.md");
    assert_eq!(topic("/sign-in", "").await, "users.md");
}

#[tokio::test]
async fn a_standby_offers_help_without_a_session() {
    let gui = Gui::new();
    gui.serving.store(false, Ordering::Relaxed);
    assert_eq!(help_topic("/", gui.get("/", "").await.0.body()), "troubleshooting.md");
    assert_eq!(gui.get("/help", "").await.header(LOCATION), "/help/README.md");
    let search = gui.get("/help/search?q=%22%3E%3Cmarquee%3E", "").await;
    search.says("No section of the manual contains all of these words.");
    search.lacks("<marquee>");
}
