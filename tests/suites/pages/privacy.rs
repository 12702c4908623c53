//! The Privacy page.

use super::PASSWORD;
use super::licensing::Scene;
use ledger::Ledger;
use license::{Command, RuleKind, RuleTarget};

#[tokio::test]
async fn a_user_is_erased_after_a_confirmation() {
    let Scene { gui, default: va, license, .. } = Scene::new().await;
    let cookie = gui.sign_in("admin", PASSWORD).await;
    let target = RuleTarget::User("zoe".into());
    gui.done(Command::SetAllocationRule { va, license, kind: RuleKind::Cap, target, count: Some(1) });
    let is_in_events = || gui.ledger.state().events(0).any(|event| event.message.contains("user zoe"));
    gui.get("/privacy", &cookie).await.says("as long as the records exist");
    gui.submit("/privacy", &cookie, &[("user", "nobody")]).await.says("No record names nobody.");
    gui.submit("/privacy", &cookie, &[("user", "*")]).await.says("name of one user");

    let question = gui.submit("/privacy", &cookie, &[("user", "zoe")]).await;
    question.says("This erases zoe from 1 event.");
    question.says("The name remains in 1 allocation rule");
    assert!(is_in_events());

    gui.submit("/privacy", &cookie, &[("user", "zoe"), ("confirmed", "yes")]).await.says("Erased zoe from 1 event.");
    assert!(!is_in_events());
}
