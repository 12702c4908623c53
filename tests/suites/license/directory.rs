//! Users from the company's directory.

use super::policy::Server;
use fixtures::rig::*;
use license::*;

/// A system administrator.
pub fn person(name: &str, directory: Directory, subject: &str) -> User {
    User {
        directory: Some(DirectoryEntry { directory, subject: subject.into(), token: Some(sealed(4)) }),
        ..user(name)
    }
}

/// With the local user admin, and ann from LDAP.
fn server() -> Server {
    let mut server = Server::with(Policy::default());
    assert_eq!(server.run(Command::AdmitUser { user: person("ann", Directory::Ldap, "1") }), Outcome::Done);
    server
}

fn refused(server: &mut Server, command: Command) -> Reason {
    let before = server.state.clone();
    let Outcome::Refused(refusal) = server.run(command.clone()) else { panic!("not refused: {command:?}") };
    assert!(server.state.users().eq(before.users()));
    refusal.reason
}

#[test]
fn nobody_takes_over_a_local_user_or_the_user_of_another_person() {
    use Directory::{Ldap, OpenId};
    let mut server = server();
    for (name, directory, subject) in
        [("admin", Ldap, "2"), ("Admin", Ldap, "2"), ("ann", Ldap, "2"), ("ANN", Ldap, "2"), ("ann", OpenId, "1")]
    {
        assert_eq!(refused(&mut server, Command::AdmitUser { user: person(name, directory, subject) }), Reason::Exists);
    }
    assert_eq!(refused(&mut server, Command::AdmitUser { user: user("ann") }), Reason::Invalid);
}

#[test]
fn a_new_role_ends_the_sessions_and_a_disabled_user_stays_disabled() {
    let mut server = server();
    server.run(Command::ChangeUser { name: "ann".into(), change: UserChange::Disabled(true) });
    for (name, role, ends) in
        [("ann", Role::SystemAdministrator, false), ("ann", Role::SystemOperator, true), ("Ann", Role::ReadOnly, true)]
    {
        let before = server.state.user("ann").unwrap().sessions_ended;
        server.run(Command::AdmitUser { user: User { role, ..person(name, Directory::Ldap, "1") } });
        let ann = server.state.user("ann").unwrap();
        assert_eq!((ann.role, ann.disabled, ann.sessions_ended > before), (role, true, ends), "{name}");
    }
}

#[test]
fn the_last_local_administrator_is_kept() {
    let mut server = server();
    assert_eq!(refused(&mut server, Command::DeleteUser { name: "admin".into() }), Reason::State);
    let reader = UserChange::Role { role: Role::ReadOnly, accounts: vec![], virtual_accounts: vec![] };
    for change in [UserChange::Disabled(true), reader] {
        assert_eq!(refused(&mut server, Command::ChangeUser { name: "admin".into(), change }), Reason::State);
    }
    assert_eq!(server.run(Command::DeleteUser { name: "ann".into() }), Outcome::Done);
}
