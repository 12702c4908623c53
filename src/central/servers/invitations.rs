//! Invitations: a registration code together with the vendor and the names, in one string.

use super::{Site, add_code};
use crate::public_url::{public_url, vendor_string};
use crate::refusal::Result;
use crate::sales::{book_of, find_order};
use crate::settings::load_sealer;
use crate::store::{Change, FirstSale, Index, Registration, RegistrationStatus, Snapshot, VirtualAccount};
use documents::Invitation;
use license::Millis;
use orders::{LicenseFile, OrderReply};
use pki::registration::RegistrationCode;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A large customer can take months from its order to a running server.
pub const INVITATION_DAYS: u64 = 180;

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewInvitation {
    #[serde(flatten)]
    pub site: Site,
    /// How long it is valid, from 1 to 365. `None`: 180.
    pub days: Option<u64>,
}

/// An invitation for one server.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct Invited {
    /// The secret string for `licraft connect`.
    pub invitation: String,
    /// Its ID in the list of registrations, where you can revoke it.
    pub id: String,
    pub smart_account: String,
    pub virtual_account: String,
    pub expires: Millis,
    /// Says so if the virtual account already has a server.
    pub warning: Option<String>,
}

impl std::fmt::Debug for Invited {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Invited({})", self.id)
    }
}

impl Invited {
    fn new(snapshot: &Snapshot, code: RegistrationCode, registration: &Registration) -> Result<Self> {
        let Registration { id, smart_account, virtual_account, ends, .. } = registration.clone();
        let invitation = Invitation::new(vendor_string(snapshot)?, code, &smart_account, &virtual_account).to_string();
        Ok(Self { invitation, id, smart_account, virtual_account, expires: ends, warning: None })
    }

    /// What it allows, as a sentence.
    #[must_use]
    pub fn in_words(&self) -> String {
        let Self { id, smart_account, virtual_account, expires, .. } = self;
        format!("Invitation {id} connects one server to {smart_account}/{virtual_account} until {}.", expires.day())
    }

    /// What the customer runs.
    #[must_use]
    pub fn command(&self) -> String {
        format!("licraft connect {}", self.invitation)
    }
}

pub fn invite(snapshot: &Snapshot, request: &NewInvitation, change: &mut Change) -> Result<Invited> {
    let VirtualAccount { smart_account, name, bound, .. } = request.site.find(snapshot)?;
    let days = request.days.unwrap_or(INVITATION_DAYS);
    let (code, registration) = add_code(snapshot, (&smart_account, &name), days, change)?;
    let warning = bound.map(|bound| {
        format!(
            "{smart_account}/{name} already has the server {}, so only that server can use the invitation. For a \
             second server, create another virtual account. To replace the server, release it first with `licraft central server release`.",
            bound.server
        )
    });
    Ok(Invited { warning, ..Invited::new(snapshot, code, &registration)? })
}

fn open_registrations(snapshot: &Snapshot, smart: &str, va: &str) -> Result<Vec<Registration>> {
    let mut all = snapshot.lookup::<Registration>(Index::RegistrationsByCustomer, smart)?;
    all.retain(|known| known.virtual_account == va && known.status(snapshot.now) == RegistrationStatus::Open);
    Ok(all)
}

/// Adds an invitation to the first sale of a virtual account, unless that has a server or a code. It is not a part of
/// the reply, which is kept for an idempotency key and becomes an event. See [`invitation_of_sale`].
pub fn invite_first_buyer(snapshot: &Snapshot, sale: &OrderReply, change: &mut Change) -> Result<()> {
    let (smart, va) = (&sale.order.smart_account, &sale.order.virtual_account);
    if sale.repeated || sale.order.lines.is_empty() || public_url(snapshot)?.is_none() {
        return Ok(());
    }
    // The sale itself may have created the virtual account.
    if let Some(account) = snapshot.get::<VirtualAccount>(&VirtualAccount::key(smart, va))? {
        let has_server = account.bound.is_some();
        if has_server
            || book_of(snapshot, account)?.orders().iter().any(|order| !order.lines.is_empty())
            || !open_registrations(snapshot, smart, va)?.is_empty()
        {
            return Ok(());
        }
    }
    let (code, registration) = add_code(snapshot, (smart, va), INVITATION_DAYS, change)?;
    let code = load_sealer(snapshot)?.seal(FirstSale::CONTEXT, code.to_string().as_bytes());
    let sale = Some(FirstSale { order: sale.order.id.clone(), code });
    change.batch.put(&Registration::key(&registration.id), &Registration { sale, ..registration });
    Ok(())
}

/// The invitation that came with this order, while a server can use it. So a repeated sale has the same one.
pub fn invitation_of_sale(snapshot: &Snapshot, virtual_account_id: u64, order: &str) -> Result<Option<Invited>> {
    let Some(account) = snapshot.virtual_account_by_id(virtual_account_id)? else { return Ok(None) };
    if account.bound.is_some() || public_url(snapshot)?.is_none() {
        return Ok(None);
    }
    for registration in open_registrations(snapshot, &account.smart_account, &account.name)? {
        if let Some(sale) = registration.sale.as_ref().filter(|sale| sale.order == order) {
            // This customer has chosen license files, and may never run a server.
            if find_order(snapshot, order)?.files.iter().any(LicenseFile::is_held) {
                return Ok(None);
            }
            let code = load_sealer(snapshot)?.open(FirstSale::CONTEXT, &sale.code)?;
            let code = RegistrationCode::parse(&String::from_utf8_lossy(&code))?;
            return Invited::new(snapshot, code, &registration).map(Some);
        }
    }
    Ok(None)
}
