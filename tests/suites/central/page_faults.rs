//! Central's web UI asks where it lacks a fact, and says what needs attention.

use super::pages::signed_in;
use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invitation_without_a_site_is_for_the_only_one() {
    let central = Central::start().await;
    let virtual_accounts = vec!["Berlin".into()];
    central.ask(Request::CreateAccount { smart_account: "Acme".into(), virtual_accounts }).await;
    let mut ann = signed_in(&central, &["ann"]).await;
    assert!(!ann.get("/accounts/new").await.text.contains(r#"value="Default""#));
    ann.post("/accounts/new", &[("smart", "Acme"), ("va", "")]).await.says("one server to Acme/Berlin");
    ann.post("/accounts/new", &[("smart", "Fresh"), ("va", "")]).await.says("one server to Fresh/Default");
    ann.post("/accounts/new", &[("smart", "Example"), ("va", "")]).await.says("has 2 virtual accounts; name one");

    let Reply::Accounts(sites) = central.ask(Request::ListAccounts).await else { panic!("expected accounts") };
    assert_eq!(sites.iter().filter(|site| site.smart_account == "Acme").count(), 1);
    let Reply::Registrations(invited) = central.ask(Request::ListRegistrations).await else {
        panic!("expected invitations")
    };
    assert_eq!(invited.len(), 2);
}
