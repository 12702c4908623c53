//! The command that is being carried out, and its outcome.

use super::{Changes, RecordKey, State};
use crate::basics::{FEW, InstanceId, LicenseId, Millis, Refusal, VirtualAccountId};
use crate::demand::HoldEnding;
use crate::products::Registered;
use crate::requests::Authorization;
use crate::terms::TermEnds;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The result of [`crate::State::apply`]. It is the same on every replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// Done, with no other result.
    Done,
    /// Done. This is the id of the new account, virtual account, token, …
    Created(u64),
    SyncBegun {
        seq: u64,
    },
    Registered(Registered),
    Authorized(Authorization),
    CertificateRenewed {
        instance: InstanceId,
    },
    Deregistered,
    Refused(Refusal),
}

/// The result of a command inside this crate. All checks come before the first change, so a refusal changes nothing.
/// The only exceptions are the alert about a claimed device, and the removal of a copied product instance.
pub(crate) type Done = Result<Outcome, Refusal>;

/// The actor of changes that are caused by time.
pub(crate) const TIME: &str = "time";
/// The actor of changes that the cluster makes for itself. They are not important for users.
pub const UPKEEP: &str = "cluster";

/// The command that is being carried out.
pub(crate) struct Apply<'a> {
    pub state: &'a mut State,
    pub changes: &'a mut Changes,
    /// The actor for events. [`TIME`] for changes that are caused by time.
    pub actor: &'a str,
    /// The state time of this command, and the one before it.
    pub now: Millis,
    pub before: Millis,
    /// Pools that have changed and are not settled yet ([`Apply::settle_pools`]), each with its shortage before.
    pub unsettled: SmallVec<(VirtualAccountId, LicenseId, u64), FEW>,
    /// The changed pools with a shortage; see [`Apply::date_shortages`].
    pub short: Vec<(VirtualAccountId, LicenseId)>,
    /// The ends of terms that the changed pools have just learned of. They can explain a new shortage.
    pub ended: Vec<(VirtualAccountId, LicenseId, Millis)>,
    /// The licenses that were just granted, for [`super::Overrides::note_grant`].
    pub taken: Vec<(VirtualAccountId, LicenseId)>,
    /// The changed pools have lost licenses to a transfer. That has a grace period of its own.
    pub is_transfer: bool,
    /// The grace periods that the open alerts still name, of licenses whose policy has just changed.
    pub former_graces: Vec<(LicenseId, u64)>,
    /// See [`Apply::expect_ending`].
    pub hold_endings: BTreeMap<(InstanceId, LicenseId), HoldEnding>,
    // The fields of the command that many effects read.
    pub term_ends: TermEnds,
    pub source: Option<String>,
    pub host: Option<Arc<str>>,
    pub machine: Option<String>,
    pub former_machines: Vec<String>,
    pub ends_borrowing: bool,
    pub enforces: bool,
}

impl<'a> Apply<'a> {
    pub fn new(state: &'a mut State, changes: &'a mut Changes, actor: &'a str, now: Millis) -> Self {
        changes.insert(RecordKey::Meta);
        Self {
            state,
            changes,
            actor,
            now,
            before: now,
            unsettled: SmallVec::new(),
            short: Vec::new(),
            ended: Vec::new(),
            taken: Vec::new(),
            is_transfer: false,
            former_graces: Vec::new(),
            hold_endings: BTreeMap::new(),
            term_ends: TermEnds::new(),
            source: None,
            host: None,
            machine: None,
            former_machines: Vec::new(),
            ends_borrowing: false,
            enforces: false,
        }
    }

    /// Returns a new id that was never used before.
    pub fn next_id(&mut self) -> u64 {
        self.state.meta.last_id += 1;
        self.state.meta.last_id
    }
}
