//! The lines of the audit log, and its chain of hashes.

use license::internals::changed_value;
use license::{AuditEntry, MAX_MESSAGE, Millis};

#[test]
fn a_long_change_hides_no_difference() {
    let same = "ä".repeat(MAX_MESSAGE);
    let lines = changed_value("roles", &format!("a{same}{same}"), &format!("b{same}mine{same}"));
    assert!(lines.starts_with("roles: aä") && lines.contains("→ bä") && lines.contains("mine"), "{lines}");
    assert!(lines.lines().all(|line| line.len() <= MAX_MESSAGE));
    assert_eq!(changed_value("roles", &format!("{same}a{same}"), &format!("{same}b{same}")).lines().count(), 1);
}

fn chain(length: u64) -> Vec<AuditEntry> {
    let mut previous = [0; 32];
    let entry = |seq: u64| {
        let (actor, action, detail) = ("uid 0".to_owned(), "token-revoke".to_owned(), format!("token {seq}"));
        let mut entry = AuditEntry { seq, at: Millis(seq), actor, action, detail, hash: [0; 32] };
        entry.hash = entry.expected_hash(&previous);
        previous = entry.hash;
        entry
    };
    (1..=length).map(entry).collect()
}

#[test]
fn a_chain_shows_changed_missing_and_moved_entries() {
    let sound = chain(5);
    let fault = |entries: &[AuditEntry]| AuditEntry::first_fault(entries, Some((0, [0; 32]))).map(|(seq, _)| seq);
    assert_eq!(fault(&sound), None);
    let mut altered = sound.clone();
    altered[2].detail = "token 9".into();
    assert_eq!(fault(&altered), Some(3));
    let mut shifted = sound.clone();
    (shifted[2].actor, shifted[2].action) = ("uid 0t".into(), "oken-revoke".into());
    assert_eq!(fault(&shifted), Some(3), "a letter that moved from one field to the next");
    let mut missing = sound.clone();
    missing.remove(1);
    assert_eq!(fault(&missing), Some(3));
    assert_eq!(AuditEntry::first_fault(&sound[2..], None), None, "from the middle on");
    assert_eq!(fault(&sound[1..]), Some(2), "the first one is missing");
}
