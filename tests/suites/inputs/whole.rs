//! Mailed files and pasted values between a real central, server and product.

use super::resave::{powershell, wrapped};
use crate::cli::licraft;
use testkit::demo::{Lab, PRIMARY};

#[test]
fn mailed_files_and_pasted_values_pass_through_the_whole_system() {
    let lab = Lab::start();
    let path = |name: &str| lab.path(name).to_str().unwrap().to_owned();
    let mail =
        |file: &str| std::fs::write(file, powershell(&wrapped(&std::fs::read_to_string(file).unwrap(), 76))).unwrap();
    let server = |args: &[&str]| lab.json(PRIMARY, &[args, &["--account", "TEST"]].concat());

    // Otherwise the server would send the request itself.
    lab.run(PRIMARY, &["settings", "set", "central-url", ""]);
    let (request, response) = (path("request"), path("response"));
    server(&["sync", "export-request", &request]);
    mail(&request);
    lab.central(&["respond", &request, &response]);
    mail(&response);
    assert!(lab.run(PRIMARY, &["sync", "import-response", &response]).contains("is synchronized"));
    lab.run(PRIMARY, &["settings", "set", "central-url", &lab.at_central("")]);

    let old = path("old.lic");
    for (content, tag) in [("A\r\nB\r\n", "OLD_A"), ("A\nB\n", "OLD_B")] {
        std::fs::write(&old, content).unwrap();
        let becomes = ["--license", tag, "--name", tag, "--quantity", "7", "--term-end", "9999-12-31"];
        lab.central(&[&["legacy-license", "set", "--file", &old][..], &becomes].concat());
    }
    std::fs::write(path("copy.lic"), "\u{feff}A \nB").unwrap();
    server(&["conversion", "add", &path("copy.lic")]);
    let added = server(&["conversion", "add", &old]);
    let detail = added[0]["detail"].as_str().unwrap();
    assert!(["OLD_A", "OLD_B", "9999-12-31"].iter().all(|part| detail.contains(part)), "{added}");
    assert_eq!(server(&["conversion", "start", "old.lic", "--yes"])[0]["status"], "converted");
    assert!(server(&["license", "show", "OLD_A"]).to_string().contains("9999-12-31T23:59:59"));
    std::fs::write(&old, powershell("A\nB")).unwrap();
    let again = lab.command(PRIMARY, &["conversion", "add", &old, "--account", "TEST"]).output().unwrap();
    assert!(String::from_utf8_lossy(&again.stdout).contains("It was converted on"), "{again:?}");
    assert_eq!(server(&["conversion", "list", "--search", ".lic"]).as_array().unwrap().len(), 1);

    let made = server(&["token", "create"]);
    let [token, url, ca] = ["token", "url", "ca"].map(|name| made[name].as_str().unwrap());
    let token = format!("\u{201c}{}\u{201d}", wrapped(token, 20));
    let ca = wrapped(&ca.to_uppercase().replace(':', ""), 2).replace('\n', ":");
    let agent = |args: &[&str]| licraft().arg("agent").args(args).args(["--dir", &path("product")]).assert().success();
    agent(&["register", "--sn", "pasted", "--token", &token, "--url", url, "--ca", &ca]);
    agent(&["request", "--license", "OLD_A=1"]);
    let (request, answer) = (path("leaves"), path("answer"));
    agent(&["deregister", "--to-file", &request]);
    mail(&request);
    server(&["instance", "respond", &request, &answer]);
    mail(&answer);
    agent(&["import", &answer]);
}
