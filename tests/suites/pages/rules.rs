//! The forms for allocation rules and the rule file.

use super::licensing::Scene;
use super::{PASSWORD, user};
use ledger::Ledger;
use license::{Command, OverUse, Role, RuleKind, User};
use url::form_urlencoded::Serializer;

#[tokio::test]
async fn a_rule_file_reaches_only_the_virtual_accounts_of_its_user() {
    let Scene { gui, default, lab, license, .. } = Scene::new().await;
    gui.done(Command::ChangeGroup { va: default, name: "skunk".into(), add: vec![], remove: vec![], replace: false });
    gui.done(Command::LimitOverage { license, limit: OverUse::Refuse });
    let user = User { virtual_accounts: vec![lab], role: Role::VirtualAccountAdministrator, ..user("ann", false) };
    gui.done(Command::CreateUser { user });
    let ann = gui.sign_in("ann", PASSWORD).await;
    gui.get("/rule-file/download", &ann).await.lacks("skunk");
    let overage = format!("overage.'id:{license}' = 'vendor'");
    for (text, status) in [
        ("[groups.mine]", 404),
        ("virtual-account = 'Default'", 404),
        (&overage, 403),
        ("[overage]\n[virtual-accounts.TEST2.groups.mine]", 303),
    ] {
        let form = Serializer::new(String::new()).append_pair("text", text).finish();
        assert_eq!(gui.post("/rule-file/apply", &ann, &form).await.0.status(), status, "{text}");
    }
    let state = gui.ledger.state();
    let names = |va| Vec::from_iter(state.allocation_groups(va).map(|group| group.name.as_str()));
    assert_eq!([default, lab].map(names), [["skunk"], ["mine"]]);
    assert_eq!(state.license(license).unwrap().overage_limit, OverUse::Refuse);
}

#[tokio::test]
async fn the_form_saves_no_unknown_kind_and_shows_why_a_rule_has_no_effect() {
    let Scene { gui, cookie, default, license, .. } = Scene::new().await;
    let form = |rest: &str| format!("place={default}&license=id:{license}&target=user&{rest}");
    gui.post("/seats", &cookie, &form("kind=linger&name=ann&count=1")).await.says("missing or unknown");
    let saved = gui.post("/seats", &cookie, &form("kind=idle&count=30m")).await;
    gui.get(saved.0.headers()["location"].to_str().unwrap(), &cookie).await.says("is not a floating seat");
    let state = gui.ledger.state();
    let rules = state.allocation_rules(default).map(|rule| (rule.kind, rule.count));
    assert_eq!(Vec::from_iter(rules), [(RuleKind::IdleTimeout, 1_800)]);
}

#[tokio::test]
async fn a_reader_is_refused_before_a_list_or_a_rule_file_is_read() {
    let Scene { gui, cookie, .. } = Scene::new().await;
    gui.done(Command::CreateUser { user: User { role: Role::ReadOnly, ..user("eve", false) } });
    let eve = gui.sign_in("eve", PASSWORD).await;
    // Reading this form would show that it has too many fields.
    let form = "users=ann&".repeat(10_000);
    for path in ["/groups", "/rule-file", "/rule-file/apply"] {
        assert_eq!(gui.post(path, &eve, &form).await.0.status(), 403, "{path}");
        assert_eq!(gui.post(path, &cookie, &form).await.0.status(), 413, "{path}");
    }
}
