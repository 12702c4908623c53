//! Messages, values and delayed actions of the web UI.

use http::Uri;
use pages::internals::{Done, Stage, Work, labels, mask, pending};
use proto::admin::ServerCertificates;
use std::sync::Arc;
use std::time::Duration;

#[test]
fn only_known_words_in_the_url_are_shown_as_messages() {
    let uri: Uri = "/users?done=user-deleted".parse().unwrap();
    assert_eq!(Done::read(&uri), Some("User deleted."));
    assert_eq!(Done::read(&"/users?done=You+won".parse().unwrap()), None);
}

#[test]
fn labels_are_separated_by_commas() {
    assert_eq!(labels(" voice, cost center 7 ,,"), ["voice", "cost center 7"]);
}

#[test]
fn only_ipv4_addresses_have_masks() {
    for (address, expected) in [
        ("192.0.2.7/24", Some("255.255.255.0")),
        ("10.0.0.1/32", Some("255.255.255.255")),
        ("10.0.0.1/0", Some("0.0.0.0")),
        ("2001:db8::1/64", None),
    ] {
        assert_eq!(mask(address).map(|mask| mask.to_string()).as_deref(), expected, "{address}");
    }
}

#[test]
fn a_name_is_pending_until_its_certificate_is_used() {
    let mut certificate =
        ServerCertificates { common_name: "old".into(), host_common_name: "old".into(), ..Default::default() };
    assert_eq!(pending(&certificate), None);
    certificate.host_common_name = "new".into();
    assert_eq!(pending(&certificate).as_deref(), Some("new"));
}

/// The result after all tasks that are ready have run.
async fn result(work: &Work) -> Option<String> {
    tokio::time::sleep(Duration::from_millis(5)).await;
    work.result.lock().clone().and_then(|(_, stage)| if let Stage::Done(said) = stage { Some(said) } else { None })
}

#[tokio::test]
async fn an_action_starts_once_with_the_page_of_its_user_or_without_a_page() {
    let work = Arc::<Work>::default();
    let begin = |name: &str, seconds, said: &'static str| {
        work.begin("ann", name.into(), Duration::from_secs(seconds), async move { Ok(said.to_owned()) })
    };
    begin("drill", 3_600, "first").unwrap();
    begin("drill", 0, "a double click").unwrap();
    begin("stop", 0, "another").unwrap_err();
    work.page_loaded("bea");
    assert_eq!(result(&work).await, None);
    work.page_loaded("ann");
    assert_eq!(result(&work).await.unwrap(), "first");
    for said in ["without scripts", "and again"] {
        begin("drill", 0, said).unwrap();
        let ended = async { while result(&work).await.is_none() {} };
        tokio::time::timeout(Duration::from_secs(60), ended).await.unwrap();
        assert_eq!(result(&work).await.unwrap(), said);
    }
}
