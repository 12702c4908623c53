//! Refuses a new name that looks like a known one. This is no rule of the state, because the tables of Unicode differ
//! between versions of the program.

use input::name::distinct;
use license::{Command, State};
use net::{AdminError, Kind};

pub(crate) fn check(state: &State, command: &Command) -> Result<(), AdminError> {
    let checked = match command {
        Command::RequestAccount(request) | Command::RequestVendorAccount { request, .. } => {
            distinct("account", &request.name, state.accounts().map(|one| &one.name))
        }
        Command::CreateVirtualAccount { account, name } => {
            distinct("virtual account", name, state.virtual_accounts(*account).map(|one| &one.name))
        }
        Command::RenameVirtualAccount { va, name } => {
            let renamed = state.virtual_account(*va).filter(|own| own.name != *name);
            let all = renamed.into_iter().flat_map(|own| state.virtual_accounts(own.account));
            distinct("virtual account", name, all.filter(|one| one.id != *va).map(|one| &one.name))
        }
        // The state itself refuses these.
        Command::CreateUser { user } if state.users().any(|one| one.name.eq_ignore_ascii_case(&user.name)) => Ok(()),
        Command::CreateUser { user } => distinct("user", &user.name, state.users().map(|one| &one.name)),
        Command::CreateAdminIdentity { name, .. } => {
            let live = state.admin_identities().filter(|one| one.live(state.now()));
            distinct("admin identity", name, live.map(|one| &one.name))
        }
        Command::SetVendor { vendor, name, .. } => {
            distinct("vendor", name, state.vendors().filter(|one| Some(one.id) != *vendor).map(|one| one.name))
        }
        Command::SetReceiver { receiver } => {
            distinct("channel", &receiver.name, state.receivers().map(|one| &one.name))
        }
        _ => Ok(()),
    };
    checked.map_err(|message| AdminError::new(Kind::Exists, message).at("name"))
}
