//! Who makes a call, and its request id.

use calls::internals::check_directory_name;
use calls::{ACTOR_KEY, Called, Caller, Peer, REQUEST_ID_KEY, ROLE_KEY, request_id};
use license::{Changes, Command, Member, Millis, Outcome, Rights, Role, Stamp, State, User};
use net::Kind;
use proto::admin::UserRef;
use tonic::Request;
use tonic::metadata::{MetadataMap, MetadataValue};

fn claims() -> MetadataMap {
    let mut metadata = MetadataMap::new();
    metadata.insert_bin(ACTOR_KEY, tonic::metadata::MetadataValue::from_bytes(b"uid 0"));
    metadata.insert(ROLE_KEY, "system-administrator".parse().unwrap());
    metadata
}

fn with_identity(name: &str) -> State {
    let mut state = State::default();
    let administrator = User::new("admin".into(), Role::SystemAdministrator, license::Sealed(vec![1]), false);
    let (name, expires) = (name.to_owned(), Millis(2 * Millis::DAY));
    for command in [
        Command::Initialize { server_uid: "00ff".into(), administrator, data_version: license::DATA_VERSION },
        Command::CreateAdminIdentity { name, role: Role::ReadOnly, key_hash: [7; 32], expires },
    ] {
        let request = license::Request { id: None, actor: "test".into(), command };
        let outcome = state.apply(Stamp::at(Millis(Millis::DAY)), &request, &mut Changes::new());
        assert_eq!(outcome, Outcome::Done);
    }
    state
}

fn apply(state: &mut State, at: u64, command: Command) {
    let request = license::Request { id: None, actor: "test".into(), command };
    state.apply(Stamp::at(Millis(at)), &request, &mut Changes::new());
}

#[test]
fn only_members_can_name_another_caller() {
    let mut state = with_identity("ops");
    let remote = Peer::Remote { name: "ops".into(), key_hash: [7; 32] };
    let caller = Caller::of(&remote, &claims(), &state).unwrap();
    assert_eq!(caller, Caller::new("admin ops".into(), Rights::on_server(Role::ReadOnly)));
    let node = Peer::Node { node: 2, name: "secondary-node".into(), witness: false, keys: vec![[1; 32]] };
    assert!(Caller::of(&node, &claims(), &state).is_err(), "a stranger");
    let member = |node_id, name: &str, witness| Member {
        node_id,
        name: name.into(),
        public_address: "10.0.0.10".into(),
        cluster_address: "10.0.0.10:7441".into(),
        witness,
        key_hash: [1; 32],
        joined: Millis(1),
        retired: None,
    };
    apply(&mut state, Millis::DAY, Command::PutMember { member: member(2, "secondary-node", false) });
    apply(&mut state, Millis::DAY, Command::PutMember { member: member(3, "witness", true) });
    let caller = Caller::of(&node, &claims(), &state).unwrap();
    assert_eq!((&*caller.name, &*caller.actor), ("uid 0", "uid 0 via secondary-node"));
    assert_eq!(caller.rights.role, Role::SystemAdministrator);
    assert!(Caller::of(&node, &MetadataMap::new(), &state).is_err());
    let witness = Peer::Node { node: 3, name: "witness".into(), witness: true, keys: vec![[1; 32]] };
    assert_eq!(Caller::of(&witness, &claims(), &state).unwrap().rights.role, Role::ReadOnly);
    // The connection can outlive the membership, and another node may then have the name.
    apply(&mut state, Millis::DAY, Command::RetireMember { node_id: 2 });
    apply(&mut state, Millis::DAY, Command::PutMember { member: member(4, "secondary-node", false) });
    assert!(Caller::of(&node, &claims(), &state).is_err(), "a removed node");
}

#[test]
fn a_remote_administrator_is_identified_by_its_key_until_revoked_or_expired() {
    let mut state = with_identity("ops");
    let ask = |state: &State, name: &str, key| {
        let caller = Caller::of(&Peer::Remote { name: name.into(), key_hash: [key; 32] }, &MetadataMap::new(), state);
        caller.map(|c| c.rights.role).map_err(|e| (e.kind, e.why))
    };
    assert_eq!(ask(&state, "ops", 7), Ok(Role::ReadOnly));
    let gone = Err((Kind::Denied, "it was revoked".to_owned()));
    assert_eq!((ask(&state, "ops", 8), ask(&state, "eve", 7)), (gone.clone(), gone.clone()));
    let mut later = state.clone();
    apply(&mut later, 2 * Millis::DAY, Command::DigestMark { nonce: 0 });
    assert_eq!(ask(&later, "ops", 7), Err((Kind::Denied, "it has expired".to_owned())));
    apply(&mut state, Millis::DAY, Command::RevokeAdminIdentity { name: "ops".into() });
    assert_eq!(ask(&state, "ops", 7), gone);
}

#[test]
fn a_request_id_is_valid_only_for_its_caller_and_request() {
    let id = |given: &'static str, caller: &str, called: &str, name: &str| {
        let mut request = Request::new(UserRef { name: name.into() });
        request.metadata_mut().insert(REQUEST_ID_KEY, MetadataValue::from_static(given));
        request.extensions_mut().insert(Caller::new(caller.into(), Rights::on_server(Role::ReadOnly)));
        request.extensions_mut().insert(Called(called.into()));
        request_id(&request)
    };
    let first = id("ff", "uid 0", "/Users/Delete", "ann").unwrap().unwrap();
    assert_eq!(id("00FF", "uid 0", "/Users/Delete", "ann").unwrap(), Some(first));
    for (caller, given) in [("uid 1", "ff"), ("uid 0", "fe")] {
        assert_ne!(id(given, caller, "/Users/Delete", "ann").unwrap().unwrap().key, first.key);
    }
    for (called, name) in [("/Users/Delete", "bob"), ("/Users/SignOut", "ann")] {
        let other = id("ff", "uid 0", called, name).unwrap().unwrap();
        assert!(other.key == first.key && other.digest != first.digest, "{called} {name}");
    }
    assert!(id("xyz", "uid 0", "/Users/Delete", "ann").is_err());
    assert_eq!(request_id(&Request::new(UserRef::default())).unwrap(), None);
}

#[test]
fn a_login_name_may_have_spaces_but_not_pose_as_another_actor() {
    check_directory_name("ann van lee").unwrap();
    for name in ["", "ann\tlee", "uid 0", "api  client 7", "ann via primary"] {
        assert!(check_directory_name(name).is_err(), "{name}");
    }
}

#[test]
fn only_root_can_name_the_person_behind_sudo_and_the_kernel_comes_first() {
    for (uid, login, claimed, actor) in [
        (0, None, "ann", "ann via sudo"),
        (0, Some("bob"), "ann", "bob via sudo"),
        (0, None, "root", "uid 0"),
        (0, None, "api client 7", "uid 0"),
        (1000, None, "ann", "uid 1000"),
    ] {
        let peer = Peer::Local(machine::LocalUser { uid, login: login.map(str::to_owned) });
        let mut metadata = claims();
        metadata.insert_bin(machine::SUDO_USER_KEY, MetadataValue::from_bytes(claimed.as_bytes()));
        assert_eq!(Caller::of(&peer, &metadata, &license::State::default()).unwrap().actor, actor);
    }
}
