//! What comes first on a page, what opens from a button, and where the entries of the navigation lead.

use super::licensing::Scene;
use super::*;

/// The pages that consist of one form, and that a button or a link opens.
const FORM_PAGES: [&str; 8] =
    ["/connect", "/password", "/preferences", "/register", "/rule-file", "/setup", "/setup/standby", "/two-factor"];

/// The forms with fields that show when the page opens.
fn open_forms(page: &Answer) -> Vec<&str> {
    let sections = page.0.body().split("<section ").skip(1).map(|rest| rest.split("</section>").next().unwrap());
    let has_fields = |section: &&str| section.contains(r#"method="post""#) && section.contains("<label");
    let is_closed = |section: &str| section.contains(r#" panel" "#) || section.contains(r#"<details class="fold">"#);
    sections.filter(has_fields).filter(|section| !is_closed(section)).collect()
}

#[tokio::test]
async fn each_form_opens_from_its_button() {
    let Scene { gui, cookie, lab, license, .. } = &Scene::new().await;
    gui.done(Command::CreateUser { user: user("ann", false) });
    let state = gui.ledger.state();
    let account = state.license(*license).unwrap().account;
    let records = [
        format!("/licenses/{license}"),
        format!("/inventory/{lab}"),
        format!("/accounts/{account}"),
        format!("/synchronization/{account}"),
        format!("/product-instances/{}", state.instances(None).next().unwrap().id),
        "/users/ann".to_owned(),
    ];
    let mut panels = 0;
    for path in PAGES.into_iter().chain(records.iter().map(String::as_str)) {
        let page = gui.get(path, cookie).await;
        assert!(FORM_PAGES.contains(&path) || open_forms(&page).is_empty(), "{path}: {:?}", open_forms(&page));
        for rest in page.0.body().split(r#"<section id=""#).skip(1) {
            page.has(&format!(r##"href="#{}""##, rest.split('"').next().unwrap()));
            panels += 1;
        }
    }
    assert!(panels > 20, "{panels}");
}

#[tokio::test]
async fn a_form_with_an_error_stays_open_with_its_values() {
    let Scene { gui, cookie, lab, license, .. } = &Scene::new().await;
    let account = gui.ledger.state().license(*license).unwrap().account;
    let (place, long) = (lab.to_string(), "x".repeat(5_000));
    for (path, field, value, more) in [
        ("/users".to_owned(), "name", "admin", ("role", "read-only")),
        ("/tokens".to_owned(), "days", "999", ("place", place.as_str())),
        (format!("/licenses/{license}/rules"), "count", "many", ("kind", "cap")),
        (format!("/accounts/{account}/contact"), "contact", &long, ("once", "1")),
        ("/vendors".to_owned(), "name", "Acme", ("vendor-string", "x")),
        ("/settings".to_owned(), "min-password-bytes", "1", ("once", "2")),
    ] {
        let page = gui.submit(&path, cookie, &[(field, value), more]).await;
        let [form] = open_forms(&page)[..] else { panic!("{path}: {}", page.text()) };
        assert!(form.contains(r#"class="error""#) && form.contains(&format!(r#"value="{value}""#)), "{path}: {form}");
    }
}

#[tokio::test]
async fn the_verdict_on_a_degraded_cluster_comes_first() {
    let Scene { gui, cookie, .. } = &Scene::new().await;
    gui.get("/", cookie).await.lacks(r#"class="banner"#);
    for (node_id, term) in [(2, 2), (1, 3)] {
        gui.done(Command::Resume { node_id, term, cause: "a switchover".into(), planned: true, gap_ms: 40 });
    }
    gui.get("/high-availability", cookie).await.has(r#"class="notice""#);
    {
        let mut status = gui.cluster.0.lock().unwrap();
        status.cluster = ClusterState::Degraded;
        status.nodes[1].state = NodeState::Stopped;
    }
    let verdict = "Degraded The cluster is degraded. One of the cluster nodes is offline.";
    for (path, later) in [("/high-availability", "took over from"), ("/", "Shortage of")] {
        let page = gui.get(path, cookie).await;
        assert!([verdict, later].map(|part| page.text().find(part).unwrap()).is_sorted(), "{}", page.text());
        page.lacks(r#"class="notice""#);
    }
    limited_user(gui).await.lacks("degraded");
}

/// The Overview of a user who sees one virtual account.
async fn limited_user(gui: &Gui) -> Answer {
    let virtual_accounts = vec![gui.ledger.state().accounts().next().unwrap().default_va];
    gui.done(Command::CreateUser {
        user: User { virtual_accounts, role: Role::AccountReadOnly, ..user("ann", false) },
    });
    gui.get("/", &gui.sign_in("ann", PASSWORD).await).await
}

#[tokio::test]
async fn the_event_logs_are_filters_of_the_activity_page() {
    let Scene { gui, cookie, .. } = &Scene::new().await;
    for (page, tab, path, kind) in [
        ("/inventory", "Event Log", "/event-log", "events"),
        ("/accounts", "Event Log", "/accounts/log", "account"),
        ("/high-availability", "Event Logs", "/high-availability/log", "cluster"),
        ("/alerts", "History", "/alerts/log", "alert"),
    ] {
        gui.get(page, cookie).await.has(&format!(r#"<a href="{path}">{tab}</a>"#));
        let log = gui.get(&format!("{path}?kind=user"), cookie).await;
        log.has("<h1>Activity</h1>");
        log.has(r#"<a href="/activity" aria-current="page">"#);
        log.has(&format!(r#"<option value="{kind}" selected>"#));
        let export = gui.get(&format!("{path}?format=csv"), cookie).await;
        assert!(export.0.body().lines().count() > 1, "{path}");
        assert_eq!(export.0.body(), gui.get(&format!("/activity?kind={kind}&format=csv"), cookie).await.0.body());
    }
    gui.get("/alerts/log", cookie).await.has(r#"href="/alerts/history""#);
}

#[tokio::test]
async fn the_tokens_page_has_the_tokens_that_a_user_may_see() {
    let Scene { gui, cookie, default, lab, .. } = &Scene::new().await;
    let create = async |cookie: &str, place: &VirtualAccountId, description: &str| {
        gui.submit("/tokens", cookie, &[("place", &place.to_string()), ("description", description)]).await
    };
    create(cookie, default, "routers").await.says("Connection string");
    create(cookie, lab, "kiosks").await.says("Connection string");
    let token = gui.ledger.state().tokens(*lab).last().unwrap().id;
    let action = |verb: &str| format!("/inventory/{lab}/tokens/{token}/{verb}?back=tokens");
    let page = gui.get("/tokens?q=kiosk", cookie).await;
    page.has(r#"<a href="/tokens" aria-current="page">"#);
    page.has(&action("revoke"));
    page.lacks("routers");
    let shown = gui.post(&action("show"), cookie, "").await;
    shown.has(r#"id="token""#);
    shown.says("routers");

    for (name, role) in [("ann", Role::VirtualAccountAdministrator), ("bob", Role::AccountReadOnly)] {
        gui.done(Command::CreateUser { user: User { virtual_accounts: vec![*lab], role, ..user(name, false) } });
        let cookie = gui.sign_in(name, PASSWORD).await;
        let page = gui.get(&format!("/tokens?va={default}"), &cookie).await;
        page.says("kiosks");
        page.lacks("routers");
        page.lacks("/vendors");
        for button in ["New token", "Revoke</a>"] {
            assert_eq!(page.0.body().contains(button), name == "ann", "{name}: {button}");
        }
        assert_eq!(create(&cookie, default, "stolen").await.status(), StatusCode::NOT_FOUND);
    }
    assert_eq!(gui.post(&action("revoke"), cookie, "").await.header(LOCATION), "/tokens?done=token-revoked");
    gui.get("/tokens?show=revoked", cookie).await.says("kiosks");
    gui.get("/tokens?show=active", cookie).await.lacks("kiosks");
}

#[tokio::test]
async fn vendors_and_accounts_are_added_with_an_invitation() {
    let Scene { gui, cookie, .. } = &Scene::new().await;
    gui.get("/vendors", cookie).await.has(r#"<a href="/vendors" aria-current="page"><svg"#);
    gui.done(Command::CreateUser { user: User { role: Role::ReadOnly, ..user("bob", false) } });
    let reader = gui.sign_in("bob", PASSWORD).await;
    for path in ["/vendors", "/accounts", "/accounts/requests"] {
        gui.get(path, cookie).await.has(r#"<a href="/connect" class="button"#);
        gui.get(path, &reader).await.lacks("invitation");
    }
    assert_eq!(gui.get("/connect", &reader).await.status(), StatusCode::FORBIDDEN);
}
