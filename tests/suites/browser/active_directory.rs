//! Samba as a domain controller, with the people and groups of `samba.sh`.

use crate::company::{Company, LDAP};
use http::StatusCode;
use testkit::caller::Caller;
use testkit::demo::{Lab, PRIMARY, port, until};
use testkit::driver::Driver;
use testkit::pages::faults_here;

const WORD: &str = "Pass-word-1";
const RULES: &str = "cn=BÜRO, cn=Users, dc=corp, dc=example => account-read-only: TEST\n\
    CN=Domain Users,CN=Users,DC=corp,DC=example => system-operator\nAdmins => system-administrator";

#[test]
fn active_directory_works_with_its_defaults() {
    testkit::need_root();
    testkit::need_program("samba-tool", "samba");
    let lab = Lab::start();
    // Its ports are fixed, so it gets an address that no other test has.
    let address = format!("127.45.{}.{}", port(1) / 256, port(1) % 256);
    lab.certify(&address);
    lab.shell(&format!("bash {} {address}", lab.write("samba.sh", include_str!("samba.sh"))));
    let _samba = lab.program(&["/usr/sbin/samba", "-F", "--debug-stdout", "-M", "single", "-s", "dc/etc/smb.conf"]);
    until("the controller", || std::net::TcpStream::connect((address.as_str(), 636)).is_ok());
    lab.trust_company();
    for (key, value) in [
        // The first controller is down.
        ("ldap-url", format!("ldaps://127.0.0.1:{}, ldaps://{address}", port(LDAP)).as_str()),
        ("ldap-bind-dn", "service@corp.example"),
        ("ldap-bind-password", WORD),
        ("directory-roles", RULES),
        ("directory-check-seconds", "1"),
    ] {
        lab.set(key, value);
    }

    let caller = Caller::new(&lab, 1);
    for name in ["Bea", r"CORP\bea", "bea@Corp.example", "bea.long@example.com"] {
        let bea = caller.sign_in(name, WORD);
        assert_eq!(caller.get("/administration", bea.cookie()).status, StatusCode::FORBIDDEN, "{name}");
    }
    assert_eq!(lab.run(PRIMARY, &["user", "list", "-o", "plain"]).matches("bea").count(), 1);
    assert_eq!(caller.get("/", caller.sign_in(r"CORP\Fay Lee", WORD).cookie()).status, StatusCode::OK);
    let wrong =
        [(r"OTHER\bea", WORD), ("bea@other.example", WORD), (r"CORP\b*", WORD), (r"CORP\", WORD), ("dora", "x")];
    for (source, (name, password)) in (2..).zip(wrong) {
        assert!(Caller::new(&lab, source).sign_in(name, password).text.contains(web::sign_in::WRONG), "{name}");
    }
    assert!(caller.sign_in("dora", WORD).text.contains("Your password must be changed"));

    // The groups are outside of this base. These two have only their primary group.
    lab.set("ldap-base", "OU=Staff,DC=corp,DC=example");
    for (name, change, says) in [("carl", "disable", "is disabled"), ("emil", "setexpiry --days=0", "has expired")] {
        let session = caller.sign_in(name, WORD);
        assert_eq!(caller.get("/", session.cookie()).status, StatusCode::OK);
        lab.shell(&format!("samba-tool user {change} {name} -s dc/etc/smb.conf"));
        until("the end of the session", || caller.get("/", session.cookie()).status == StatusCode::SEE_OTHER);
        assert!(caller.sign_in(name, WORD).text.contains(says), "{name}");
    }

    let driver = Driver::new(&lab);
    let browser = lab.administrator(&driver);
    browser.open(&lab.vip("/settings#ldap-url"));
    browser.fill("#test-name", r"CORP\bea");
    browser.run("document.querySelector('#test-name').form.querySelector('[formaction]').click()");
    for text in ["Matching rule", "dc=example => account-read-only: TEST", "CN=Büro,CN=Users", "never match"] {
        browser.until_says(text);
    }
    assert_eq!(faults_here(&browser, "directory-test"), [""; 0]);
}
