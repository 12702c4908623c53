//! Users find a page from the sidebar or the search, and can read it on a phone.

use super::*;

#[tokio::test]
async fn the_sidebar_leads_to_seats_and_the_queue() {
    let gui = Gui::new();
    gui.fill("TEST");
    let cookie = gui.sign_in("admin", PASSWORD).await;
    gui.get("/licenses", &cookie).await.has("</svg>Seats and Queue");
    let seats = gui.get("/seats", &cookie).await;
    seats.has("<h2>Queue</h2>");
    seats.has(r#"href="/groups""#);
}

#[tokio::test]
async fn the_search_knows_the_usual_terms() {
    let gui = Gui::new();
    let cookie = gui.sign_in("admin", PASSWORD).await;
    for (term, result) in [
        ("SSO", "Set up SSO"),
        ("notifications", "Add a notification channel"),
        ("queue", "See who is waiting for a seat"),
        ("air-gapped", "Synchronize with files"),
        ("quota", "Set an allocation rule"),
        ("logs", "Read the event log"),
        ("logs", "Read the audit log"),
    ] {
        gui.get(&format!("/search?q={term}"), &cookie).await.says(result);
    }
}

#[tokio::test]
async fn the_search_finds_a_group() {
    let gui = Gui::new();
    gui.fill("TEST");
    let va = gui.ledger.state().accounts().next().unwrap().default_va;
    let group =
        gui.done(Command::ChangeGroup { va, name: "Design".into(), add: vec![], remove: vec![], replace: false });
    let cookie = gui.sign_in("admin", PASSWORD).await;
    gui.get("/search?q=design", &cookie).await.has(&format!(r#"href="/groups/{group}""#));
}

#[tokio::test]
async fn an_air_gapped_server_promises_no_automatic_synchronization() {
    let gui = Gui::new();
    gui.fill("TEST");
    let cookie = gui.sign_in("admin", PASSWORD).await;
    gui.get("/", &cookie).await.lacks("Automatic synchronization");
    gui.submit("/settings", &cookie, &[("central-url", "https://central.example")]).await;
    gui.get("/", &cookie).await.says("Automatic synchronization");
}

#[tokio::test]
async fn license_tables_are_compact_unless_columns_are_chosen() {
    let gui = Gui::new();
    gui.fill("TEST");
    let cookie = gui.sign_in("admin", PASSWORD).await;
    for path in ["/", "/licenses", "/reports/order-list"] {
        gui.get(path, &cookie).await.has(r#"<table class="stack compact">"#);
    }
    gui.get("/licenses", &cookie).await.has(r#"<td data-detail data-label="Billing""#);
    gui.get("/licenses?col=License&col=Billing", &cookie).await.has(r#"<table class="stack">"#);
}

#[tokio::test]
async fn a_download_is_named_after_its_page() {
    let gui = Gui::new();
    gui.fill("TEST");
    let cookie = gui.sign_in("admin", PASSWORD).await;
    for (path, name) in [("/seats", "seats-and-queue"), ("/reports/ending-soon", "expiring-soon")] {
        let file = gui.get(&format!("{path}?format=csv"), &cookie).await;
        assert_eq!(file.header("content-disposition"), format!("attachment; filename=\"{name}.csv\""));
    }
}
