//! A central that has only its root key, or an old backup. The model states the manual's promises: a server keeps its
//! licenses until the vendor has entered them again and resumed the servers, and then gets exactly its own customer's
//! without an invitation. `LICRAFT_RESTORES_FIRST` is the first seed.

use super::keys::replace_keys;
use super::selling::{json_of, run};
use super::*;
use documents::Invitation;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use std::os::unix::fs::{MetadataExt, chown};

/// A customer's server with one account.
struct Customer {
    id: &'static str,
    ledger: Arc<Memory>,
    sealer: Sealer,
    account: AccountId,
}

impl Customer {
    async fn connect(central: &Central, id: &'static str) -> Self {
        let invitation = json_of(central, &format!("invite {id}"))["invitation"].take();
        let invitation: Invitation = invitation.as_str().unwrap().parse().unwrap();
        let (ledger, sealer) = (server(&format!("{:032x}", rand::random::<u128>()), ""), Sealer::generate());
        let code = Some(sealer.seal(Account::CODE_CONTEXT, invitation.code.to_string().as_bytes()));
        let request = AccountRequest { smart_account: invitation.smart_account, code, ..request("MINE", "Default") };
        let customer = Self { id, account: make_account(&ledger, request), ledger, sealer };
        customer.node(central).approve_account(customer.account, "admin").await.unwrap();
        customer
    }

    fn node(&self, central: &Central) -> Upstream {
        point_at(&self.ledger, &central.url());
        node(&self.ledger, &self.sealer, central.root())
    }

    async fn synchronize(&self, central: &Central) -> Result<u64, RefusalReason> {
        self.node(central).synchronize(self.account, "admin").await.map_err(|error| refusal(&error))?;
        Ok(self.purchased())
    }

    fn purchased(&self) -> u64 {
        purchased(&self.ledger, self.account, "BASE")
    }

    fn uid(&self) -> String {
        self.ledger.state().meta().server_uid.clone()
    }
}

/// All customers have the same name, so a replay in another order gives one's name to another.
fn sell(central: &Central, id: &str, quantity: u64) {
    let customer = format!("--customer {id} --customer-name Twin");
    run(central, &format!("subscription set sub_{id} {customer} --item BASE={quantity} --perpetual --yes"));
}

fn path(central: &Central, name: &str) -> String {
    central.dir.path().join(name).to_str().unwrap().to_owned()
}

async fn with_saved_key() -> Central {
    let central = Central::start().await;
    std::fs::rename(central.home().join("root-key.pem"), path(&central, "root-key.pem")).unwrap();
    central
}

async fn lose(central: &mut Central) {
    central.stop().await;
    drop(reopen(&central.home()).await);
    std::fs::remove_dir_all(central.home()).unwrap();
}

async fn restore(central: &mut Central, source: &str) {
    lose(central).await;
    run(central, &format!("restore {}", path(central, source)));
    central.serve().await;
    run(central, "catalog set BASE --name Base --yes");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_any_restore_each_server_gets_its_own_licenses_without_an_invitation() {
    let first = std::env::var("LICRAFT_RESTORES_FIRST").map_or(0, |text| text.parse().unwrap());
    for seed in first..first + if testkit::all() { 20 } else { 2 } {
        let (mut central, mut random) = (with_saved_key().await, StdRng::seed_from_u64(seed));
        let (root, mut customers, mut replaced) = (central.root(), Vec::new(), Vec::new());
        for (round, id) in ["cus_1", "cus_2", "cus_3"].into_iter().enumerate() {
            let copy = format!("copy-{round}");
            central.copy_to(path(&central, &copy).as_ref()).await;
            sell(&central, id, random.random_range(1..100));
            customers.push(Customer::connect(&central, id).await);
            // The vendor replaces a server, whose old copy keeps running.
            if random.random() {
                let old = customers.swap_remove(random.random_range(0..customers.len()));
                run(&central, &format!("server release {} --account MINE --yes", old.uid()));
                customers.push(Customer::connect(&central, old.id).await);
                replaced.push(old);
            }
            let source = if random.random() { "root-key.pem" } else { &copy };
            println!("seed {seed}: restore {source} with {} replaced servers", replaced.len());
            restore(&mut central, source).await;
            assert_eq!(central.root(), root);

            customers.shuffle(&mut random);
            for customer in &customers {
                let before = customer.purchased();
                _ = customer.synchronize(&central).await;
                assert_eq!(customer.purchased(), before, "{} before the replay", customer.id);
            }
            let mut sold = Vec::new();
            for customer in &customers {
                sold.push(random.random_range(100..200));
                sell(&central, customer.id, sold[sold.len() - 1]);
            }
            run(&central, "server resume --yes");
            for old in &replaced {
                _ = old.synchronize(&central).await;
            }
            for (customer, sold) in customers.iter().zip(sold) {
                assert_eq!(customer.synchronize(&central).await, Ok(sold), "{}", customer.id);
            }
            for old in &replaced {
                old.synchronize(&central).await.unwrap_err();
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_waits_for_its_customer_and_cannot_claim_another() {
    let mut central = with_saved_key().await;
    sell(&central, "small", 1);
    sell(&central, "large", 500);
    let (small, large) = (Customer::connect(&central, "small").await, Customer::connect(&central, "large").await);
    restore(&mut central, "root-key.pem").await;
    sell(&central, "large", 500);
    run(&central, "customer create Empty --virtual-account Default --external-id small");
    run(&central, "server resume --yes");
    for _ in 0..2 {
        assert_eq!(small.synchronize(&central).await, Err(RefusalReason::AccountUnknown));
    }
    assert_eq!(small.purchased(), 1);
    assert_eq!(run(&central, "server events -o plain").matches("(external ID small)").count(), 1);

    let own = small.ledger.state().attestation(small.account).unwrap().document.clone();
    let foreign = large.ledger.state().attestation(large.account).unwrap().document.clone();
    let keep = |document| Command::KeepAttestation { account: small.account, external_id: String::new(), document };
    small.ledger.must(keep(foreign));
    assert_eq!(small.synchronize(&central).await, Err(RefusalReason::AccountUnknown));
    assert_eq!(large.synchronize(&central).await, Ok(500));

    small.ledger.must(keep(own));
    sell(&central, "small", 2);
    assert_eq!(small.synchronize(&central).await, Ok(2));
    run(&central, &format!("server release {} --account MINE --yes", small.uid()));
    assert_eq!(small.synchronize(&central).await, Err(RefusalReason::AccountUnknown));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_air_gapped_server_with_newer_keys_reconnects_by_files() {
    let mut scene = Scene::new().await;
    scene.central.copy_to(path(&scene.central, "copy").as_ref()).await;
    replace_keys(&scene);
    scene.node.synchronize(scene.account, "admin").await.unwrap();
    restore(&mut scene.central, "copy").await;
    run(&scene.central, "entitle --smart-account Example --virtual-account Default --license BASE --quantity 5");
    run(&scene.central, "server resume --yes");
    let (request, response) = (path(&scene.central, "request"), path(&scene.central, "response"));
    std::fs::write(&request, scene.node.request(scene.account, "admin").await.unwrap().document).unwrap();
    let before = purchased(&scene.ledger, scene.account, "BASE");
    run(&scene.central, &format!("respond {request} {response}"));
    scene.node.import(&std::fs::read(response).unwrap(), false, "admin").await.unwrap();
    assert_ne!(purchased(&scene.ledger, scene.account, "BASE"), before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_root_key_without_its_certificate_needs_the_vendor_root() {
    let mut central = with_saved_key().await;
    let (root, saved) = (central.root(), path(&central, "root-key.pem"));
    // A product that is given the wrong one of the two files must not work.
    VendorRoot::from_file(saved.as_ref()).unwrap_err();
    let key = ca::key_from_pem(&std::fs::read(&saved).unwrap()).unwrap();
    std::fs::write(&saved, ca::key_pem(&key)).unwrap();
    let (own, other) = (path(&central, "own.pem"), path(&central, "other.pem"));
    std::fs::write(&own, root.pem()).unwrap();
    let mail = path(&central, "mail.txt");
    let invitation = run(&central, "invite Example --virtual-account Lab").parse().unwrap();
    std::fs::write(&mail, testkit::invitation::long_form(&invitation, root.der())).unwrap();
    std::fs::write(&other, Central::start().await.root().pem()).unwrap();
    lose(&mut central).await;

    for (arguments, why) in [
        (&["restore", &saved][..], "--vendor-root"),
        (&["restore", &saved, "--vendor-root", &other], "does not belong"),
        (&["restore", &own], "no private key"),
        (&["start", "--name", "Test", "--host", "central.invalid", "--root-key", &saved], "central restore"),
    ] {
        let (code, _, error) = central_cli(&central.home(), arguments);
        assert!(code == 1 && error.contains(why) && !central.home().exists(), "{arguments:?}: {error}");
    }
    for file in [own, mail] {
        _ = std::fs::remove_dir_all(central.home());
        run(&central, &format!("restore {saved} --vendor-root {file}"));
        assert_eq!(central.root(), root);
    }

    // After an interrupted restore, `init` must not take the saved key for its own leftover.
    std::fs::write(central.home().join("init-unfinished"), "restore\n").unwrap();
    assert_eq!(central_cli(&central.home(), &["init", "--root-key", &saved]).0, 1);
    assert_eq!(ca::key_from_pem(&std::fs::read(&saved).unwrap()).unwrap(), key);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_root_key_that_openssl_has_encrypted_opens_with_its_passphrase() {
    let mut central = with_saved_key().await;
    let root = central.root();
    let [saved, encrypted, passphrase, certificate] =
        ["root-key.pem", "encrypted.pem", "passphrase.txt", "root.pem"].map(|name| path(&central, name));
    std::fs::write(&passphrase, "correct horse battery staple\n").unwrap();
    std::fs::write(&certificate, root.pem()).unwrap();
    let mut openssl = std::process::Command::new("openssl");
    openssl.args(["pkey", "-aes256", "-in", &saved, "-out", &encrypted, "-passout", &format!("file:{passphrase}")]);
    assert!(openssl.status().unwrap().success());
    lose(&mut central).await;

    run(&central, &format!("restore {encrypted} --vendor-root {certificate} --passphrase-file {passphrase}"));
    assert_eq!(central.root(), root);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_root_creates_belongs_to_the_owner_of_the_directory() {
    const SERVICE: u32 = 65_534;
    let mut central = with_saved_key().await;
    let (key, outside) = (path(&central, "root-key.pem"), path(&central, "outside"));
    lose(&mut central).await;
    std::fs::create_dir(central.home()).unwrap();
    // Any other user can only own the directory itself.
    let is_root = std::fs::metadata(central.home()).unwrap().uid() == 0;
    if is_root {
        chown(central.home(), Some(SERVICE), Some(SERVICE)).unwrap();
    }
    run(&central, &format!("restore {key}"));
    std::fs::write(&outside, "").unwrap();
    std::os::unix::fs::symlink(&outside, central.home().join("link")).unwrap();
    run(&central, &format!("issuing-ca rollover --root-key {key} --yes"));
    std::fs::remove_file(central.home().join("link")).unwrap();
    let owner = |path: &Path| std::fs::metadata(path).unwrap().uid();
    for file in std::fs::read_dir(central.home()).unwrap().map(|entry| entry.unwrap().path()) {
        assert_eq!(owner(&file), owner(&central.home()), "{file:?}");
    }
    assert_eq!(owner(outside.as_ref()), owner(key.as_ref()));
}

const READABLE: &str = "root-key move";
const SINGLE: &str = "root-key confirm";

/// Whether the command accepts `copy`, which reaches it through a pipe, as from another host.
fn confirms(central: &Central, copy: Vec<u8>) -> bool {
    let command = crate::cli::licraft().args(["central", "root-key", "confirm", "-", "--dir"]).arg(central.home());
    command.stdin(copy).assert().get_output().status.success()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_root_key_is_outside_the_directory_and_central_alerts_until_it_has_a_copy() {
    let mut central = Central { dir: tempfile::tempdir().unwrap(), running: None };
    let key = json_of(&central, "init --name Vendor")["vendorRootKey"].as_str().unwrap().to_owned();
    assert!(!Path::new(&key).starts_with(central.home()), "{key}");
    assert_eq!(std::fs::metadata(&key).unwrap().mode() & 0o777, 0o600);
    central.serve().await;
    let mut operator = super::pages::signed_in(&central, &["ann"]).await;
    let page = operator.get("/").await.text;
    assert!(page.contains(SINGLE) && page.contains(&key) && !page.contains(READABLE), "{page}");

    // Neither the original, nor a copy on the same disk, nor the key of another central is a saved copy.
    let beside = path(&central, "beside.pem");
    std::fs::copy(&key, &beside).unwrap();
    for file in [&key, &beside] {
        assert_eq!(central_cli(&central.home(), &["root-key", "confirm", file]).0, 1, "{file}");
    }
    let other = Central::start().await;
    assert!(!confirms(&central, std::fs::read(other.home().join("root-key.pem")).unwrap()));
    operator.get("/").await.says(SINGLE);
    assert!(confirms(&central, std::fs::read(&key).unwrap()));
    assert!(!operator.get("/").await.text.contains(SINGLE));

    // A new central in the same place leaves the old key alone.
    lose(&mut central).await;
    let said = run(&central, "init --name Vendor");
    assert!(
        said.contains("central-root-key-2.pem") && said.contains(&format!("{key} belongs to an earlier")),
        "{said}"
    );
    assert_eq!(std::fs::read(key).unwrap(), std::fs::read(beside).unwrap());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_command_moves_the_root_key_out_of_the_directory_and_a_restore_keeps_it_out() {
    let mut central = Central::start().await;
    let (inside, outside) = (central.home().join("root-key.pem"), path(&central, "central-root-key.pem"));
    let key = std::fs::read(&inside).unwrap();
    let (backup, passphrase) = (path(&central, "saved"), path(&central, "passphrase"));
    std::fs::write(&passphrase, "correct horse battery staple").unwrap();
    run(&central, &format!("backup {backup} --passphrase-file {passphrase}"));
    assert!(run(&central, "start --host 127.0.0.1").contains(READABLE));
    for refused in [&passphrase, &path(&central, "central/other.pem"), &path(&central, "missing/key.pem")] {
        assert_eq!(central_cli(&central.home(), &["root-key", "move", refused]).0, 1, "{refused}");
    }

    run(&central, "root-key move");
    assert!(!inside.exists() && std::fs::read(&outside).unwrap() == key);
    let said = run(&central, "start --host 127.0.0.1");
    assert!(!said.contains(READABLE) && said.contains(SINGLE), "{said}");

    lose(&mut central).await;
    std::fs::remove_file(&outside).unwrap();
    run(&central, &format!("restore {backup} --passphrase-file {passphrase}"));
    assert!(!inside.exists() && std::fs::read(&outside).unwrap() == key);
}
