//! The customers' servers: registration, synchronization, and what they report.

mod admission;
mod attestation;
mod certificates;
mod checks;
mod codes;
mod delivery;
mod freed;
mod invitations;
mod list;
mod manage;
mod meters;
mod offline;
mod permit;
mod reconnect;
mod register;
mod restore;
mod sharing;
mod site;
mod synchronize;
mod tls_issuer;
mod unmet;

pub use admission::{admit_keys, admit_life, admit_new_account, admit_sequence, check_key, refuse_dropped, signer};
pub use attestation::{attest, attested_site, end_reconnection_wait, let_reconnection_wait};
pub use certificates::{issue_server_certificate, take_keys};
pub use checks::{account_closed, account_exists, account_unknown, check_registration, check_sync, keys_unknown};
pub use codes::{
    RegistrationRow, add_code, approve_registration, create_registration, list_registrations, revoke_registration,
    withdraw_registrations,
};
pub use delivery::{Delivery, deliver};
pub use freed::{FreedEarly, note_freed_early};
pub use invitations::{INVITATION_DAYS, Invited, NewInvitation, invitation_of_sale, invite, invite_first_buyer};
pub use list::{ServerRow, list_servers, server_of, server_rows};
pub use manage::{readopt_server, release_account, revoke_server, unbind};
pub use meters::{MeterSum, count_records, fold_sums, forget_usage_records, latest_metered, list_metered};
pub use offline::{OFFLINE_DAYS, OfflineTerms, outdated_warning, set_offline_terms};
pub use permit::{names_match, permit, use_code};
pub use reconnect::{reconnect, remember_released};
pub use register::{bind, keep_closed, new_server, register};
pub use restore::{begin_copy, hold_warning, is_held, require_resumed, resume_servers};
pub use sharing::note_sharing;
pub use site::Site;
pub use synchronize::{sign, stored, synchronize, take_sync};
pub use tls_issuer::{Sender, create_issuer, find_issuer, keep_issuer_seed, release_issuer};
pub use unmet::{ReportedShortfall, Unmet, load_shortfalls, note_shortfalls, shortfalls_key};
