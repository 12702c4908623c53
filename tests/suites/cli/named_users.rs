//! `licraft seat list --named` and `licraft seat free --named`.

use super::fake::Node;
use super::{stderr, stdout};
use fixtures::rig::{authorize, complete, entitlement, perpetual};
use ledger::Ledger;
use license::*;
use serde_json::Value;

/// Sells ENH to named users.
pub fn sell(node: &Node, quantity: u64) {
    let account = node.ledger.state().account_by_name("TEST").unwrap().id;
    let policy = Policy { over_use: OverUse::Refuse, counted_by: CountedBy::User, hold_days: 30, ..Policy::default() };
    let Outcome::SyncBegun { seq } = node.ledger.must(Command::BeginSync { account }) else { panic!() };
    node.ledger.must(complete(
        account,
        seq,
        vec![Entitlement { policy, ..entitlement("ENH", vec![perpetual(quantity)]) }],
    ));
}

/// Ann and Bob have one of the two licenses each. Only Bob's product runs.
pub fn assign(node: &Node) {
    sell(node, 2);
    let created = node.run(&["token", "create", "--account", "TEST", "-o", "json"]).success();
    let created: Value = serde_json::from_str(&stdout(&created)).unwrap();
    node.register_using_all(created["token"].as_str().unwrap(), "desk", None, &[]);
    let instance = node.ledger.state().instances(None).next().unwrap().id;
    for (number, user) in [(2, "ann"), (3, "bob")] {
        let action = authorize(&[("ENH", 1)]);
        let sender = Sender { user: user.into(), ..Sender::default() };
        node.ledger.must(Command::Numbered { instance, number, digest: [2; 32], action, sender });
    }
}

#[test]
fn names_are_listed_and_freed_after_a_confirmation() {
    let node = Node::with_account();
    let run = |line: &str| node.run(&Vec::from_iter(line.split(' ')));
    let listed = || {
        let rows: Vec<Value> = serde_json::from_str(&stdout(&run("seat list --named -o json").success())).unwrap();
        Vec::from_iter(rows.iter().map(|row| format!("{} {}", row["user"].as_str().unwrap(), row["inUse"])))
    };
    assert!(!stdout(&run("seat list").success()).contains("--named"));
    assign(&node);
    assert!(stdout(&run("seat list").success()).contains("seat list --named"));
    assert!(stderr(&run("seat free ann ENH --yes").failure()).contains("add --named"));
    assert!(!stderr(&run("seat free cy ENH --yes").failure()).contains("--named"));
    assert_eq!(listed(), ["ann false", "bob true"]);
    assert!(stdout(&run("license show ENH").success()).contains("Named users:"));
    assert!(stderr(&run("seat free --named ann ENH --yes").failure()).contains("can be freed from"));

    sell(&node, 1);
    run("seat free --named ann ENH").code(2);
    run("seat free --named bob ENH --yes").failure();
    run("seat free --named cy ENH --yes").failure();
    assert_eq!(listed().len(), 2);
    run("seat free --named Ann ENH --yes").success();
    assert_eq!(listed(), ["bob true"]);
    assert_eq!(node.ledger.state().audit(0).last().unwrap().detail, "TEST/Default: ENH for user ann");
}
