//! The clock on the page Settings.

use super::*;

#[tokio::test]
async fn a_clock_in_doubt_is_shown_and_accepted() {
    let gui = Gui::new();
    let cookie = gui.sign_in("admin", PASSWORD).await;
    let right = gui.get("/settings", &cookie).await;
    right.says("The cluster time is 2026-11-23 02:13 UTC");
    right.lacks("This time is not confirmed.");
    let idle = gui.get("/settings/clock", &cookie).await;
    assert_eq!(idle.status(), StatusCode::CONFLICT);

    gui.ledger.doubt_clock(49 * 3_600_000);
    gui.done(Command::SetSettings { settings: gui.ledger.state().settings().clone() });
    gui.get("/settings", &cookie)
        .await
        .says("This time is not confirmed. Until it is, no license or certificate expires.");
    let asked = gui.get("/settings/clock", &cookie).await;
    asked.says("shows 2026-11-25 03:13 UTC. That is 2 days and 1 hour ahead of the expected time");
    let wrong = gui.submit("/settings/clock", &cookie, &[("time", "1")]).await;
    assert_ne!(wrong.status(), StatusCode::SEE_OTHER);
    assert!(gui.ledger.state().meta().clock_ahead > 0, "wrong input changes nothing");

    let time = NOW.plus(49 * 3_600_000).0.to_string();
    let done = gui.submit("/settings/clock", &cookie, &[("time", &time)]).await;
    assert_eq!(done.header(LOCATION), "/settings?done=clock-accepted");
    assert_eq!((gui.ledger.state().meta().clock_ahead, gui.ledger.state().now().0.to_string()), (0, time));

    gui.done(Command::CreateUser { user: User { role: Role::SystemOperator, ..user("ann", false) } });
    let cookie = gui.sign_in("ann", PASSWORD).await;
    let may = Role::SystemOperator.may(Action::ManageCluster);
    assert_eq!(gui.get("/settings/clock", &cookie).await.status() == StatusCode::FORBIDDEN, !may);
}
