//! What a restore changes.

use license::*;

#[test]
fn a_restored_server_shares_no_number_with_the_original() {
    let administrator = User::new("admin".into(), Role::SystemAdministrator, Sealed(vec![1]), false);
    let member = |node_id: u64, name: &str| Member {
        node_id,
        name: name.into(),
        public_address: "10.0.0.5".into(),
        cluster_address: "10.0.0.5:7441".into(),
        witness: false,
        key_hash: [1; 32],
        joined: Millis(0),
        retired: None,
    };
    let settings =
        Settings { vip: vec!["10.0.0.12".into()], host_common_name: "lm.test".into(), ..Settings::default() };
    let alert = Alert {
        key: AlertKey { kind: AlertKind::WitnessLost, source: "witness".into() },
        severity: Severity::Minor,
        account: None,
        raised: Millis(0),
        due: None,
        message: "gone".into(),
        action: "look".into(),
        acknowledged: None,
        values: None,
    };
    let mut state = State::default();
    assert!(state.admit_batch((3, 2, 9), &mut Changes::new()));
    for command in [
        Command::Initialize { server_uid: "00ff".into(), administrator, data_version: DATA_VERSION },
        Command::SetSettings { settings },
        Command::PutMember { member: member(1, "a") },
        Command::PutMember { member: member(2, "b") },
        Command::RaiseAlert { alert },
        Command::BeginSession { id: [1; 32], user: "admin".into(), source: "10.0.0.1".into() },
        Command::Resume { node_id: 2, term: 3, cause: "start".into(), planned: true, gap_ms: 0 },
    ] {
        let request = Request { id: None, actor: "test".into(), command };
        let outcome = state.apply(Stamp::at(Millis(100)), &request, &mut Changes::new());
        assert_eq!(outcome, Outcome::Done);
    }
    let restored = state.clone().restored(Millis(50), MAX_RESTORE_MARK, member(1, "c"));
    assert_eq!(restored.check(), [""; 0]);
    let (meta, before) = (restored.meta(), state.meta());
    assert_eq!((meta.now, &meta.server_uid), (Millis(100), &before.server_uid));
    assert_eq!(meta.last_id, before.last_id + RESTORED_IDS);
    assert_eq!(restored.revocation_list().number, RESTORED_LISTS);
    assert_eq!(meta.incarnation, (MAX_RESTORE_MARK << 32) + 2);
    assert!(meta.incarnation < 1 << 53, "JSON keeps it exactly");
    assert!(!restored.clone().admit_batch((1_000_000, 1, 1), &mut Changes::new()), "the original's");
    let names: Vec<&str> = restored.members().map(|member| member.name.as_str()).collect();
    assert_eq!((names, restored.role_changes().count(), restored.alerts().count()), (vec!["c"], 0, 0));
    assert_eq!(restored.sessions_of("admin", Millis(0)).count(), 0);
    assert_eq!(restored.user("admin").map(|user| user.sessions_ended), Some(Millis(100)));
    assert_eq!(restored.audit(0).last().map(|entry| entry.action.as_str()), Some("restore"));
    let settings = restored.settings();
    assert_eq!((settings.vip.len(), settings.host_common_name.as_str()), (0, "lm.test"));
    let lost = |id| restored.readmits(InstanceId(id));
    assert!(!lost(before.last_id) && lost(before.last_id + 1) && lost(meta.last_id) && !lost(meta.last_id + 1));
    // A second restore has a new incarnation, even with the same mark.
    let again = restored.restored(Millis(50), 1, member(1, "c"));
    assert_eq!(again.meta().incarnation, (1 << 32) + 3);
}
