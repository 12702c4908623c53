//! What each role may do, and where.

use license::*;

fn user(role: Role) -> User {
    User {
        accounts: vec![AccountId(1)],
        virtual_accounts: vec![VirtualAccountId(2)],
        ..User::new("ann".into(), role, Sealed(vec![1]), false)
    }
}

#[test]
fn a_role_for_places_is_valid_only_there() {
    let state = State::default();
    let (here, there) = (Place::Account(AccountId(1)), Place::Account(AccountId(9)));
    let account = user(Role::LocalAccountAdministrator);
    assert!(account.may(Action::Synchronize, here, &state) && !account.may(Action::Look, there, &state));
    assert!(!account.may(Action::ManageUsers, here, &state) && !account.may(Action::Look, Place::Server, &state));
    let va = user(Role::VirtualAccountAdministrator);
    assert!(va.may(Action::ManageTokens, Place::VirtualAccount(VirtualAccountId(2)), &state));
    assert!(!va.may(Action::ManageTokens, Place::VirtualAccount(VirtualAccountId(3)), &state));
    assert!(!va.may(Action::Look, here, &state) && !va.may(Action::ManageLicenses, here, &state));
}

#[test]
fn a_disabled_user_may_do_nothing_and_a_reader_may_only_look() {
    let state = State::default();
    let disabled = User { disabled: true, ..user(Role::SystemAdministrator) };
    assert!(!disabled.may(Action::Look, Place::Server, &state));
    let reader = user(Role::ReadOnly);
    assert!(reader.may(Action::Look, Place::Account(AccountId(9)), &state));
    assert!(!reader.may(Action::ManageTokens, Place::Account(AccountId(1)), &state));
}

#[test]
fn an_api_client_of_an_account_sees_only_that_account() {
    let client = |account, role| ApiClient {
        id: "1".into(),
        account,
        role,
        description: String::new(),
        secret_hash: [0; 32],
        created: Millis(0),
        created_by: String::new(),
    };
    let (state, here) = (State::default(), Place::Account(AccountId(1)));
    let own = client(Some(AccountId(1)), Role::ReadOnly).rights();
    assert!(own.may(Action::Look, here, &state) && !own.may(Action::ManageTokens, here, &state));
    assert!(!own.may(Action::Look, Place::Account(AccountId(2)), &state));
    assert!(!own.may(Action::Look, Place::Server, &state));
    let server = client(None, Role::SystemOperator).rights();
    assert!(server.may(Action::ManageAccounts, Place::Server, &state) && server.may(Action::Look, here, &state));
    assert!(!server.may(Action::ManageUsers, Place::Server, &state));

    // Together with a user: only the actions that both allow, and none on the user's own data.
    let both = |role| user(role).rights().limited_to(client(Some(AccountId(1)), Role::ReadOnly).rights());
    let administrator = both(Role::SystemAdministrator);
    assert!(administrator.may(Action::Look, here, &state) && !administrator.is_user("ann"));
    assert_eq!(administrator.lacking(Action::ManageTokens, here, &state), Some(Role::ReadOnly));
    assert!(!administrator.may(Action::Look, Place::Account(AccountId(2)), &state));
    let elsewhere = user(Role::LocalAccountAdministrator).rights();
    let elsewhere = elsewhere.limited_to(client(Some(AccountId(2)), Role::LocalAccountAdministrator).rights());
    assert!([1, 2].iter().all(|id| !elsewhere.may(Action::Look, Place::Account(AccountId(*id)), &state)));
}

#[test]
fn administrators_may_do_every_action_and_every_role_has_a_name() {
    for role in Role::ALL {
        assert!(role.actions().iter().all(|action| Role::SystemAdministrator.may(*action)), "{role}");
        assert_eq!(Role::named(role.as_str()), Some(role));
    }
    assert_eq!(Role::named("root"), None);
}
