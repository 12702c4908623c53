//! The findings of `licraft doctor`.

use calls::internals::{build, compare, proofs, totals};
use calls::{Build, NodeDigest};
use license::Millis;
use proto::admin::CheckResult;

fn digest(node: &str, digest: Option<&str>) -> NodeDigest {
    NodeDigest { node: node.into(), digest: digest.map(Into::into) }
}

#[test]
fn differing_replicas_fail_and_silent_ones_warn() {
    assert_eq!(compare(&[digest("a", Some("1")), digest("b", Some("1"))]).0, CheckResult::Passed);
    assert_eq!(compare(&[digest("a", Some("1")), digest("b", None)]).0, CheckResult::Warning);
    assert_eq!(compare(&[digest("a", Some("1")), digest("b", Some("2"))]).0, CheckResult::Failed);
    assert_eq!(compare(&[]).0, CheckResult::Passed);
}

#[test]
fn only_a_build_without_optimization_warns() {
    let fast = Build { commit: "0123456789abcdef", profile: "dist", optimized: true };
    assert_eq!(build(fast, "a"), (CheckResult::Passed, "a runs commit 0123456789ab, profile dist".to_owned()));
    assert_eq!(build(Build { optimized: false, ..fast }, "a").0, CheckResult::Warning);
}

#[test]
fn proofs_warn_before_they_fail() {
    let on = |day| proofs(Some((Millis(180 * Millis::DAY), "A".into())), Millis(day * Millis::DAY)).0;
    assert_eq!([119, 120, 180].map(on), [CheckResult::Passed, CheckResult::Warning, CheckResult::Failed]);
}

#[test]
fn many_findings_are_counted() {
    let findings: Vec<String> = (0..12).map(|n| format!("finding {n}")).collect();
    let (result, detail) = totals(&findings, 1);
    assert_eq!(result, CheckResult::Failed);
    assert!(detail.contains("finding 9; and 2 more"), "{detail}");
}
