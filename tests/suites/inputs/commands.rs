//! The commands use the readers.

use super::certificates::{Files, PKCS7};
use super::resave::powershell;
use crate::cli::fake::Node;
use crate::cli::{licraft, stderr, stdout};
use backup::Backup;
use license::Command;
use pki::ca::fingerprint;
use pki::passwords::Passwords;
use raft::Ledger;

fn file(node: &Node, name: &str, content: impl AsRef<[u8]>) -> String {
    let path = node.dir.path().join(name);
    std::fs::write(&path, content).unwrap();
    path.to_str().unwrap().to_owned()
}

#[test]
fn what_an_editor_adds_is_no_part_of_a_secret_and_old_backups_open() {
    const WORDS: &str = "correct horse battery";
    let node = Node::with_account();
    let (secret, saved) = (file(&node, "secret", powershell(&format!("{WORDS} \n"))), node.dir.path().join("saved"));
    node.run(&["backup", "save", saved.to_str().unwrap(), "--passphrase-file", &secret]).success();
    let backup = Backup::read(WORDS, std::fs::File::open(saved).unwrap()).unwrap();

    // What release 0.1 made of a file, and a file that must open its backup.
    for (locked, content) in [("\u{feff}* \r\n", "\u{feff}* \r\n\r\n"), ("*\n", "*")] {
        let mut old = Vec::new();
        backup.write(&locked.replace('*', WORDS), &mut old).unwrap();
        let (old, passphrase) = (file(&node, "old", old), file(&node, "passphrase", content.replace('*', WORDS)));
        node.run(&["backup", "verify", &old, "--passphrase-file", &passphrase]).success();
    }
    let zip = node.run(&["backup", "verify", &file(&node, "zip", b"PK\x03\x04"), "--passphrase-file", &secret]);
    assert!(stderr(&zip.code(1)).contains("unpack it if it is an archive"));

    node.runtime.block_on(async {
        let (passwords, marked) = (Passwords::default(), format!("\u{feff}{WORDS}\n"));
        for stored in [WORDS, &marked] {
            let hash = passwords.hash("ann", stored.to_owned().into(), 8).await.unwrap();
            assert!(passwords.verify(marked.clone().into(), Some(hash)).await.unwrap());
        }
    });
    // The mark and the blank line would make it long enough.
    let short = node.run(&["user", "create", "ann", "--password-file", &file(&node, "short", "\u{feff}1234567\n\n")]);
    assert!(stderr(&short.code(1)).contains("must have 8 to"));
}

#[test]
fn settings_and_audit_logs_are_read_from_any_file() {
    let (node, files) = (Node::with_account(), Files::new());
    let set = |key: &str, content: &[u8]| {
        stdout(&node.run(&["settings", "set", key, &format!("@{}", file(&node, "value", content))]).success())
    };
    let chain = files.chain();
    for content in
        [format!("\u{feff}{}", files.text("all.pem")).into_bytes(), files.sh(&format!("{PKCS7} -outform DER"))]
    {
        let said = set("trusted-ca", &content);
        assert!(chain.iter().all(|der| said.contains(&fingerprint(der))), "{said}");
    }
    assert!(set("vendor-root", &chain[2]).contains(&fingerprint(&chain[2])));
    assert!(set("directory-roles", "\u{feff}staff => read-only\r\n".as_bytes()).contains("`staff => read-only"));

    let log = stdout(&node.run(&["audit", "export"]).success());
    let verify = |path: &str| node.run(&["audit", "verify", "--file", path]);
    let clean = stdout(&verify(&file(&node, "log", &log)).success());
    let path = file(&node, "log", powershell(&log.replace('\n', " \n\n")));
    assert_eq!(stdout(&verify(&path).success()), clean);
    let damaged = verify(&file(&node, "log", [b"\n\n\xfc", log.as_bytes()].concat()));
    assert!(stderr(&damaged.code(1)).contains("line 3 has a character that is not valid Unicode"));
    std::fs::File::create(&path).unwrap().set_len(1 << 30).unwrap();
    assert!(stderr(&verify(&path).code(1)).contains("more than 536870912 bytes"));
}

#[test]
fn a_twin_is_refused_and_twins_that_exist_stay_usable() {
    let node = Node::with_account();
    node.run(&["virtual-account", "create", "Müller"]).success();
    node.run(&["user", "create", "Müller"]).success();
    node.run(&["virtual-account", "create", "Other"]).success();
    for (args, first) in [
        (&["virtual-account", "create", "Mu\u{308}ller"][..], "Müller"),
        (&["virtual-account", "rename", "Other", "müller"], "Müller"),
        (&["user", "create", "MÜLLER"], "Müller"),
        (&["account", "request", "TE\u{200b}ST", "--smart-account", "A", "--virtual-account", "B"], "TEST"),
    ] {
        let said = stderr(&node.run(args).code(1));
        assert!(said.contains(&format!("\"{first}\", which looks the same")), "{said}");
    }
    node.run(&["virtual-account", "rename", "Other", "OTHER"]).success();
    let account = node.ledger.state().account_by_name("TEST").unwrap().id;
    node.ledger.must(Command::CreateVirtualAccount { account, name: "müller".into() });
    node.run(&["token", "create", "--virtual-account", "müller"]).success();
    node.run(&["virtual-account", "rename", "müller", "Meier"]).success();
}

#[test]
fn central_refuses_twins() {
    let dir = tempfile::tempdir().unwrap();
    let run =
        |line: &str| licraft().arg("central").args(line.split(' ')).arg("--dir").arg(dir.path().join("c")).assert();
    let entitle = "entitle --smart-account Müller --virtual-account Lab --name One --quantity 5 --perpetual --license";
    run("init --name Vendor").success();
    run("customer create Müller --virtual-account Lab").success();
    run(&format!("{entitle} TAG1")).success();
    for (line, first) in [
        ("customer create Mu\u{308}ller", "Müller"),
        ("customer create Müller --virtual-account LAB", "Lab"),
        ("customer create New --virtual-account a --virtual-account A", "a"),
        (&format!("{entitle} tag1"), "TAG1"),
    ] {
        let said = stderr(&run(line).code(1));
        assert!(said.contains(&format!("\"{first}\", which looks the same")), "{said}");
    }
}

#[test]
fn a_printed_command_has_the_name_as_a_shell_reads_it() {
    let (node, name) = (Node::with_account(), "US$Fund's $(echo x)");
    node.run(&["account", "request", name, "--smart-account", "A", "--virtual-account", "B"]).success();
    node.run(&["account", "approve", name]).success();
    let said = stderr(&node.run(&["account", "delete", name]).code(2));
    let word = said.split_once("--account ").unwrap().1.split_once(", then").unwrap().0;
    let read = std::process::Command::new("sh").args(["-c", &format!("printf %s {word}")]).output().unwrap();
    assert_eq!(read.stdout, name.as_bytes());
}

#[test]
fn a_passphrase_with_a_second_line_opens_old_backups_but_makes_no_new_one() {
    const WORDS: &str = "correct horse battery";
    const LINES: &str = "correct horse battery\nkept in the safe";
    let node = Node::with_account();
    let secret = file(&node, "secret", format!("{LINES}\n"));
    let path = node.dir.path().join("saved");
    let save = |secret: &str| node.run(&["backup", "save", path.to_str().unwrap(), "--passphrase-file", secret]);
    let set = node.run(&["settings", "set", "backup-passphrase", &format!("@{secret}")]);
    for run in [save(&secret), set] {
        assert!(stderr(&run.failure()).contains("2 lines") && !path.exists());
    }

    save(&file(&node, "one line", WORDS)).success();
    let mut old = Vec::new();
    Backup::read(WORDS, std::fs::File::open(&path).unwrap()).unwrap().write(LINES, &mut old).unwrap();
    node.run(&["backup", "verify", &file(&node, "old", old), "--passphrase-file", &secret]).success();
}

#[test]
fn a_file_name_without_an_at_sign_gets_a_suggestion() {
    let node = Node::with_account();
    for key in ["vendor-root", "trusted-ca"] {
        for name in ["root.pem", "Our Root.cer"] {
            assert!(stderr(&node.run(&["settings", "set", key, name]).code(1)).contains(&format!("@{name}")));
        }
    }
    let path = file(&node, "secret", "correct horse battery");
    let set = node.run(&["settings", "set", "backup-passphrase", &path]);
    assert!(stderr(&set.code(2)).contains(&format!("@{path}")));
}

#[test]
fn a_key_that_browsers_do_not_support_is_imported_with_a_warning() {
    let node = Node::with_account();
    let files = Files::new();
    node.run(&["settings", "set", "host-common-name", "lm.example"]).success();
    for (curve, warns) in [("P-384", false), ("P-521", true), ("ed25519", true)] {
        let path = file(&node, "browser.pem", files.on_curve(curve));
        let said = stderr(&node.run(&["cert", "import-browser", &path]).success());
        assert_eq!(said.contains("Chrome and Edge support no"), warns, "{curve}: {said}");
    }
}

#[test]
fn setting_a_backup_directory_says_how_to_check_it() {
    let node = Node::with_account();
    let set = |key: &str, value: &str| stderr(&node.run(&["settings", "set", key, value]).success());
    set("backup-passphrase", "correct horse battery");
    assert!(set("backup-folder", node.dir.path().join("later").to_str().unwrap()).contains("licraft alert list"));
    assert!(!set("backup-folder", "").contains("licraft alert list"));
}
