//! A group that is filled from a directory, beside a rule file.

use super::resave::powershell;
use crate::cli::fake::Node;
use crate::cli::{stderr, stdout};
use raft::Ledger;

#[test]
fn a_rule_file_keeps_the_members_that_it_does_not_own() {
    let node = Node::with_account();
    let run = |line: &str| stdout(&node.run(&Vec::from_iter(line.split(' '))).success());
    let path = node.dir.path().join("rules.toml");
    let with_file = |verb: &str, option: &str, text: &str| {
        std::fs::write(&path, text).unwrap();
        node.run(&["rules", verb, path.to_str().unwrap(), option])
    };
    let members = || {
        let state = node.ledger.state();
        let va = state.accounts().next().unwrap().default_va;
        let group = state.allocation_group_by_name(va, "design").unwrap();
        Vec::from_iter(state.group_members(group.id).map(|member| member.value.clone()))
    };

    run("group add design --user ann,bob --host cad-*");
    run("group set design --external --user ann,eve");
    assert_eq!(members(), ["ann", "eve", "cad-*"]);
    let exported = run("rules export");
    assert!(exported.ends_with("[groups.design]\nexternal = [\"users\"]\nhosts = [\"cad-*\"]\n"), "{exported}");

    run("group set design --external --user ann,kim");
    with_file("diff", "--exit-code", &exported).success();
    with_file("apply", "--yes", &exported.replace("cad-*", "lab-*")).success();
    assert_eq!(members(), ["ann", "kim", "lab-*"]);

    with_file("apply", "--yes", "licenses.'*'.allow = ['group Design']").success();
    assert_eq!(members(), ["ann", "kim", "lab-*"]);
    let mistyped = with_file("apply", "--yes", "licenses.'*'.allow = ['group desing']").failure();
    assert!(stderr(&mistyped).contains("neither in the file nor on the server"));

    let owning = stdout(&with_file("apply", "--yes", "groups.design.users = ['joe']").success());
    assert!(owning.contains("- group design: external users"), "{owning}");
    assert_eq!(members(), ["joe"]);
    with_file("apply", "--yes", &exported).success();
    assert_eq!(members(), ["joe", "cad-*"]);
    assert_eq!(run("rules export"), exported);
}

#[test]
fn members_are_read_from_excel_in_unicode_but_not_in_a_code_page() {
    let node = Node::with_account();
    let path = node.dir.path().join("members.csv");
    let set = |file: &[u8]| {
        std::fs::write(&path, file).unwrap();
        node.run(&["group", "set", "design", "--user", &format!("@{}", path.display())])
    };
    for (file, member) in [
        ("\u{feff}Name;Login\r\n\"Groß; Jörg\";jörg\r\n".into(), "jörg"),
        (powershell("Name\tLogin\nKühn\tkühn"), "kühn"),
    ] {
        set(&file).success();
        assert!(stdout(&node.run(&["group", "list"]).success()).contains(member));
    }
    let said = stderr(&set(b"Name;Login\r\nAnn;ann\r\nJ\xf6rg;j\xf6rg\r\n").code(1));
    assert!(said.contains("line 3") && said.contains("save the file as UTF-8"), "{said}");
}
