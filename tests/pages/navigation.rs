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
