//! `licraft privacy`.

use super::fake::Node;
use super::{stderr, stdout};
use ledger::Ledger;

#[test]
fn a_user_is_erased_after_a_confirmation() {
    let node = Node::with_account();
    let run = |line: &str| node.run(&Vec::from_iter(line.split(' ')));
    assert_eq!(stdout(&run("privacy erase ann").success()), "No record names ann. Nothing was erased.\n");
    run("rules cap ENH ann 1").success();
    let is_in_events = || node.ledger.state().events(0).any(|event| event.message.contains("user ann"));

    assert!(stdout(&run("privacy erase ann --dry-run").success()).starts_with("Would erase ann from:\n  1 event\n"));
    assert!(stderr(&run("privacy erase ann").code(2)).contains("This erases ann from 1 event."));
    assert!(is_in_events());

    let printed = stdout(&run("privacy erase Ann --yes").success());
    assert!(
        printed.starts_with("Erased Ann from:\n  1 event\nThe name remains in:\n  1 allocation rule:"),
        "{printed}"
    );
    assert!(!is_in_events());
}
