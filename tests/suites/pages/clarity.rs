//! A page does what it shows, hides nothing that its reader needs, and always has a next step.

use super::licensing::Scene;
use super::*;

impl Scene {
    fn account(&self) -> AccountId {
        self.gui.ledger.state().license(self.license).unwrap().account
    }

    fn site(&self, name: &str) -> VirtualAccountId {
        VirtualAccountId(self.gui.done(Command::CreateVirtualAccount { account: self.account(), name: name.into() }))
    }

    /// Central answers with these terms, each with its end, and with this policy.
    fn sold(&self, terms: &[(u64, Option<Millis>)], policy: Policy) {
        let account = self.account();
        self.gui.done(Command::BeginSync { account });
        let term = |&(quantity, end): &(u64, Option<Millis>)| Term {
            quantity,
            start: Millis(0),
            end,
            billing: Billing::Prepaid,
            series: 0,
        };
        let (tag, name, terms) = ("regid.base".into(), "Base".into(), terms.iter().map(term).collect());
        let entitlements = vec![Entitlement { tag, name, export_controlled: false, terms, covered_by: vec![], policy }];
        let (signed, certified, receipts) = Default::default();
        self.gui.done(Command::CompleteSync {
            account,
            seq: 2,
            entitlements,
            response: [3; 32],
            signed,
            certified,
            receipts,
            proofs: Default::default(),
            term_ends: Default::default(),
            lost_after: None,
        });
    }
}

#[tokio::test]
async fn a_transfer_to_another_target_than_in_the_preview_shows_that_preview_first() {
    let scene = Scene::new().await;
    let (Scene { gui, cookie, default, lab, license }, site) = (&scene, scene.site("Site 42"));
    let path = format!("/licenses/transfer?pool={default}-{license}");
    let plan = gui.get(&path, cookie).await;
    plan.has(r#"<select id="to" name="to" form="transfer">"#);
    let form = format!("pool={default}-{license}&shown={}&to={site}&proposed=34", plan.field("shown"));
    let again = gui.post(&path, cookie, &format!("{form}&quantity=34")).await;
    gui.get(again.header(LOCATION), cookie).await.says("Transfer to Site 42");
    let typed = gui.post(&path, cookie, &format!("{form}&quantity=3")).await;
    typed.says("Nothing has been transferred yet.");
    typed.says("40 → 37");
    assert_eq!(scene.purchased(*default), 40);

    let id = gui.ledger.state().instances_of(*lab, None).next().unwrap().id;
    let path = format!("/product-instances/transfer?id={id}");
    let again = gui.post(&path, cookie, &format!("id={id}&shown={default}&to={site}")).await;
    gui.get(again.header(LOCATION), cookie).await.says("Their licenses then count in Site 42.");
    assert_eq!(gui.ledger.state().instance(id).unwrap().va, *lab);
}

#[tokio::test]
async fn an_api_client_of_an_account_gets_the_chosen_role() {
    let Scene { gui, cookie, .. } = &Scene::new().await;
    let create = async |role| gui.submit("/api-toolkit", cookie, &[("account", "TEST"), ("role", role)]).await;
    create("system-operator").await.says("No API clients.");
    create("read-only").await.says("TEST read-only");
    create("system-administrator").await.says("TEST local-account-administrator");
}

#[tokio::test]
async fn an_account_is_deleted_with_its_products_and_what_is_held_back_for_them() {
    let scene = Scene::new().await;
    let (Scene { gui, cookie, default, lab, license }, account) = (&scene, scene.account());
    gui.done(Command::TransferLicense { license: *license, from: *default, to: *lab, quantity: 40 });
    scene.sold(&[(40, None)], Policy { over_use: OverUse::Refuse, ..Policy::default() });
    let instance = gui.ledger.state().instances_of(*lab, None).next().unwrap().id;
    gui.done(Command::RemoveInstance { instance });
    assert_eq!(gui.ledger.state().held_back().count(), 1);
    gui.get(&format!("/inventory/{lab}/delete"), cookie).await.has(&format!("/product-instances/transfer?va={lab}"));
    let path = format!("/accounts/{account}/delete");
    for page in [gui.get(&path, cookie).await, gui.post(&path, cookie, "count=1").await] {
        page.says("Remove its 1 product instance");
        assert!(!page.text().contains("licraft account") && !page.text().contains(" --"), "{}", page.text());
    }
    gui.post(&path, cookie, "count=0&instances=yes").await.says("more products have registered");
    assert_eq!(gui.ledger.state().account(account).unwrap().status, AccountStatus::Active);
    let done = gui.post(&path, cookie, "count=1&instances=yes&without-central=yes").await;
    assert_eq!(done.header(LOCATION), "/accounts?done=account-deleted", "{}", done.text());
    assert_eq!(gui.ledger.state().instance_count(), 2, "those of the other account stay");
}

#[tokio::test]
async fn a_correction_takes_no_virtual_account_of_another_account_and_changes_no_registered_one() {
    let scene = Scene::new().await;
    let Scene { gui, cookie, .. } = &scene;
    gui.post("/accounts/requests", cookie, "name=NEW&smart-account=TEST&virtual-account=Nroth").await;
    let id = gui.ledger.state().account_by_name("NEW").unwrap().id;
    let correct = async |id: AccountId, name: &str| {
        gui.post(&format!("/accounts/{id}/correct"), cookie, &format!("smart-account=TEST&virtual-account={name}"))
            .await
    };
    correct(id, "TEST").await.says("is already bound");
    correct(scene.account(), "South").await.says("is active and cannot be corrected");
    correct(id, "North").await;
    assert_eq!(gui.audited("admin").pop().unwrap(), "account-correct: NEW for TEST/North");
}

#[tokio::test]
async fn only_a_backup_folder_that_works_gets_a_check_mark() {
    let (gui, folder) = (Gui::new(), tempfile::tempdir().unwrap());
    let cookie = &gui.sign_in("admin", PASSWORD).await;
    let save = async |path: &std::path::Path| {
        gui.submit("/settings", cookie, &[("backup-folder", path.to_str().unwrap()), ("backup-passphrase", PASSWORD)])
            .await
    };
    save(&folder.path().join("missing")).await.says("it does not exist on the active node");
    save("relative".as_ref()).await.says("not a valid value for “Backup directory”");
    gui.get("/setup", cookie).await.lacks("✓");
    save(folder.path()).await;
    gui.get("/setup", cookie).await.says("✓ Back up every night");
    let key = AlertKey { kind: AlertKind::BackupFailed, source: "automatic backups".into() };
    let (message, action) = ("Not saved: Permission denied (os error 13).".into(), String::new());
    let (account, due, acknowledged) = (None, None, None);
    let alert = Alert {
        key,
        severity: Severity::Major,
        account,
        raised: NOW,
        due,
        message,
        action,
        acknowledged,
        values: None,
    };
    gui.done(Command::RaiseAlert { alert });
    for path in ["/setup", "/backups"] {
        let page = gui.get(path, cookie).await;
        page.says("Not saved: Permission denied.");
        page.lacks("✓");
    }
}

#[tokio::test]
async fn the_column_alerts_has_all_alerts_of_a_license() {
    let scene = Scene::new().await;
    let Scene { gui, cookie, default, lab, license } = &scene;
    scene.sold(&[(5, Some(NOW.plus(9 * Millis::DAY)))], Policy::default());
    gui.done(Command::TransferLicense { license: *license, from: *default, to: *lab, quantity: 5 });
    for path in ["/licenses?q=licenses+expiring", &format!("/licenses/{license}"), "/inventory", "/licenses?format=csv"]
    {
        gui.get(path, cookie).await.says("Insufficient Licenses Licenses Expiring");
    }
}

#[tokio::test]
async fn a_virtual_account_sees_its_transfers_but_not_the_name_of_the_other_side() {
    let scene = Scene::new().await;
    let (Scene { gui, default, lab, license, .. }, secret) = (&scene, scene.site("Skunk"));
    let instance = gui.ledger.state().instances_of(*lab, None).next().unwrap().id;
    gui.done(Command::TransferInstance { instance, to: secret });
    for (from, to, quantity) in [(*default, secret, 9), (secret, *lab, 5), (*lab, secret, 2)] {
        gui.done(Command::TransferLicense { license: *license, from, to, quantity });
    }
    let user = User { virtual_accounts: vec![*lab], role: Role::VirtualAccountAdministrator, ..user("ann", false) };
    gui.done(Command::CreateUser { user });
    let ann = &gui.sign_in("ann", PASSWORD).await;
    for path in ["/activity", "/event-log"] {
        let page = gui.get(path, ann).await;
        page.says("5 TEST licenses were transferred from another virtual account to TEST2.");
        page.says("2 TEST licenses were transferred from TEST2 to another virtual account.");
        page.says("was transferred from TEST2 to another virtual account.");
        page.lacks("9 TEST licenses");
        page.lacks("Skunk");
        gui.get(&format!("{path}?q=skunk"), ann).await.says("Nothing matches.");
    }
}

#[tokio::test]
async fn lists_and_choices_have_the_natural_order() {
    let scene = Scene::new().await;
    let Scene { gui, cookie, default, license, .. } = &scene;
    for name in ["Site 10", "site 9", "Site 2"] {
        gui.done(Command::TransferLicense { license: *license, from: *default, to: scene.site(name), quantity: 1 });
    }
    let transfer = format!("/licenses/transfer?pool={default}-{license}");
    let lists = ["/inventory?format=csv", "/licenses?format=csv", "/licenses?format=csv&sort=virtualAccount"];
    for path in lists.into_iter().chain(["/users", "/register", &transfer]) {
        let text = gui.get(path, cookie).await.text();
        assert!(["Site 2", "site 9", "Site 10"].map(|name| text.find(name).unwrap()).is_sorted(), "{path}: {text}");
    }
}

#[tokio::test]
async fn products_are_filtered_by_type_version_and_license_also_for_a_change_of_all() {
    let Scene { gui, cookie, lab, .. } = &Scene::new().await;
    let instance = gui.ledger.state().instances_of(*lab, None).next().unwrap().id;
    let action = InstanceAction::Authorize { usage: vec![] };
    gui.done(Command::Numbered { instance, number: 2, digest: [2; 32], action, sender: Sender::default() });
    for (filter, count) in [
        ("type=TEST", 2),
        ("version=OTHER", 2),
        ("license=regid.base", 3),
        ("type=TEST&license=regid.base", 1),
        ("version=OTH", 0),
    ] {
        let page = gui.get(&format!("/product-instances?{filter}"), cookie).await;
        page.says(&format!("({count} Record"));
        page.has(&format!(r#"<option value="{}" selected>"#, filter.rsplit('=').next().unwrap()));
        gui.get(&format!("/product-instances/remove?all=yes&{filter}"), cookie).await.says(&format!("Remove {count} "));
    }
    gui.get(&format!("/product-instances?va={lab}"), cookie)
        .await
        .says("All types TEST All versions TEST All licenses");
}

#[tokio::test]
async fn no_tab_repeats_the_left_column() {
    let Scene { gui, cookie, .. } = &Scene::new().await;
    for path in PAGES {
        let page = gui.get(path, cookie).await;
        let links = |name: &str| -> Vec<&str> {
            let nav = page.0.body().split(&format!(r#"<nav aria-label="{name}""#)).nth(1).unwrap_or_default();
            let links = nav.split("</nav>").next().unwrap().split("href=\"").skip(1);
            links.map(|rest| rest.split('"').next().unwrap()).collect()
        };
        let left = links("Pages");
        assert!(!left.is_empty() && links("Tabs").iter().skip(1).all(|tab| !left.contains(tab)), "{path}");
    }
}
