//! Today's commands with what the last release of central has left: its running service, its store and its root key.

use std::path::Path;
use testkit::pins::{Release, Site};

#[test]
fn a_running_older_central_is_backed_up_and_its_root_key_starts_a_new_one() {
    let mut site = Site::new(&testkit::release(Release::previous().commit));
    site.play(
        "write passphrase.txt correct horse battery staple
         central init --name Vendor --root-key root-key.pem
         central customer create Example --virtual-account Default
         start central",
    );
    let today = |line: &str| {
        let output = site.runner(testkit::program().as_ref())().args(line.split(' ')).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let entries = || std::fs::read_dir(site.path("central")).unwrap().count();
    let before = entries();
    today("central backup central.backup --passphrase-file passphrase.txt");
    assert_eq!(entries(), before, "the command leaves no copy of the keys behind");
    today("central restore central.backup --passphrase-file passphrase.txt --dir from-backup");
    assert!(today("central customer list --dir from-backup").contains("Example"));

    today("central restore root-key.pem --vendor-root central/vendor-root.pem --dir from-key");
    let root = |directory: &str| std::fs::read(site.path(directory).join("vendor-root.pem")).unwrap();
    assert_eq!(root("from-key"), root("central"));
}

/// The two releases may have different versions of redb, and a kill leaves a file that redb must repair.
#[test]
fn each_release_reads_the_store_of_the_other_after_a_kill() {
    let older = testkit::release(Release::previous().commit);
    let mut site = Site::new(&older);
    site.play("central init --name Vendor\nstart central\ncentral customer create Before\nkill central");
    site.program = testkit::program().into();
    site.play("start central\ncentral customer create After\nkill central");
    let customers_at = |site: &Site, program: &Path, directory: &Path| {
        site.runner(program)().args(["central", "customer", "list", "--dir"]).arg(directory).output().unwrap()
    };

    // It must read a record of the killed store to know its format.
    let refused = customers_at(&site, &older, &site.path("central"));
    let format = format!("format {}", central::STORE_FORMAT);
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains(&format), "{refused:?}");
    let customers = site.json("central customer list").to_string();
    assert!(customers.contains("Before") && customers.contains("After"), "{customers}");

    // A rollback opens the copy that today's redb has written.
    site.play("central restore central/backups/before-upgrade.backup --dir rolled-back");
    let rolled_back = customers_at(&site, &older, &site.path("rolled-back"));
    let customers = String::from_utf8_lossy(&rolled_back.stdout);
    assert!(customers.contains("Before") && !customers.contains("After"), "{rolled_back:?}");
}
