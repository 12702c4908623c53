//! The state, and the functions that read it.

mod index;
mod tables;

pub(crate) use index::Index;
pub(crate) use tables::Ring;
pub use tables::{Record, RecordKey, State};

use crate::access::{AdminIdentity, ApiClient, Place, Session, User};
use crate::accounts::{Account, VirtualAccount};
use crate::alerts::{Alert, AlertKey, AlertKind, PastAlert};
use crate::basics::{
    AUTHORIZATION_LIFE, AccountId, Authorization, Digest32, ENFORCE_AFTER, InstanceId, LicenseId, LicenseStatus,
    Millis, Outcome, RENEW_IN_COMPLIANCE, RENEW_OUT_OF_COMPLIANCE, RESUME_GRACE, Reason, Refusal, RefusedLicense,
    TokenId, VirtualAccountId,
};
use crate::command::RequestId;
use crate::pools::{License, Pool};
use crate::products::{Instance, LastAnswer, LastRequest, Token, Udi, Unreturned};
use crate::server::{Member, Meta, RoleChange, Settings};
use crate::terms::OverUse;
use imbl::ordmap::DiffItem;
use std::collections::BTreeSet;

/// The keys of the records that were changed, added or removed.
pub type Changes = BTreeSet<RecordKey>;

/// The difference of an instance between two states.
#[derive(Debug)]
pub enum InstanceChange<'a> {
    Added(&'a Instance),
    Changed { old: &'a Instance, new: &'a Instance },
    Removed(&'a Instance),
}

impl State {
    pub fn meta(&self) -> &Meta {
        &self.meta
    }
    /// Records the batch (term, node, number) of the next commands. Returns false and changes nothing if it does not
    /// come after the last one. Then it is a replay and must not be applied.
    pub fn admit_batch(&mut self, batch: (u64, u64, u64), changes: &mut Changes) -> bool {
        if batch <= self.meta.last_batch {
            return false;
        }
        if batch.0 > self.meta.last_batch.0 && !std::mem::replace(&mut self.meta.resuming, true) {
            self.meta.note_absence(self.meta.now);
        }
        self.meta.last_batch = batch;
        changes.insert(RecordKey::Meta);
        true
    }
    /// Whether this instance may have registered after the backup. Its product has a valid ID certificate, but this
    /// state does not know the instance.
    #[must_use]
    pub fn readmits(&self, former: InstanceId) -> bool {
        let lost = self.meta.lost_ids.iter().any(|(after, upto)| (after + 1..=*upto).contains(&former.0));
        lost && !self.readmitted.contains_key(&former) && self.instance(former).is_none()
    }
    /// The newest applied stamp. The state has no later changes.
    pub fn now(&self) -> Millis {
        self.meta.now
    }
    /// The state time for the wall clock `wall` of a node. It does not include a jump that is in doubt.
    #[must_use]
    pub fn time(&self, wall: Millis) -> Millis {
        Millis(wall.0.saturating_sub(self.meta.clock_ahead)).max(self.meta.now)
    }
    pub fn settings(&self) -> &Settings {
        &self.settings
    }
    pub fn is_initialized(&self) -> bool {
        !self.meta.server_uid.is_empty()
    }

    /// The outcome of the request `id` if it was made before. Another request with the same key is refused.
    #[must_use]
    pub fn answered(&self, id: &RequestId) -> Option<Outcome> {
        let known = self.requests.get(&id.key)?;
        if known.digest == id.digest {
            return Some(known.outcome.clone());
        }
        let message =
            "This request id was used for another request, and this one was not carried out; give each its own.";
        Some(Outcome::Refused(Refusal::new(Reason::RequestIdReused, message)))
    }

    pub fn accounts(&self) -> impl Iterator<Item = &Account> + Send + '_ {
        self.accounts.values().map(|a| &**a)
    }
    pub fn account(&self, id: AccountId) -> Option<&Account> {
        self.accounts.get(&id).map(|a| &**a)
    }
    pub fn account_by_name(&self, name: &str) -> Option<&Account> {
        self.account(*self.index.accounts.get(name)?)
    }

    /// The virtual accounts of an account, sorted by name.
    pub fn virtual_accounts(&self, account: AccountId) -> impl Iterator<Item = &VirtualAccount> + Send + '_ {
        let names = self.index.virtual_accounts.get(&account);
        names.into_iter().flat_map(|n| n.values()).filter_map(|id| self.virtual_account(*id))
    }
    pub fn virtual_account(&self, id: VirtualAccountId) -> Option<&VirtualAccount> {
        self.virtual_accounts.get(&id).map(|v| &**v)
    }
    pub fn virtual_account_by_name(&self, account: AccountId, name: &str) -> Option<&VirtualAccount> {
        self.virtual_account(*self.index.virtual_accounts.get(&account)?.get(name)?)
    }

    /// Finds `ACCOUNT` or `ACCOUNT/VIRTUAL ACCOUNT`.
    pub fn place_by_name(&self, name: &str) -> Option<Place> {
        let Some((account, va)) = name.split_once('/') else {
            return Some(Place::Account(self.account_by_name(name)?.id));
        };
        Some(Place::VirtualAccount(self.virtual_account_by_name(self.account_by_name(account)?.id, va)?.id))
    }

    /// The licenses of an account, sorted by tag.
    pub fn licenses(&self, account: AccountId) -> impl Iterator<Item = &License> + Send + '_ {
        let tags = self.index.licenses.get(&account);
        tags.into_iter().flat_map(|t| t.values()).filter_map(|id| self.license(*id))
    }
    pub fn license(&self, id: LicenseId) -> Option<&License> {
        self.licenses.get(&id).map(|l| &**l)
    }
    pub fn license_by_tag(&self, account: AccountId, tag: &str) -> Option<&License> {
        self.license(*self.index.licenses.get(&account)?.get(tag)?)
    }

    pub fn pool(&self, va: VirtualAccountId, license: LicenseId) -> Option<&Pool> {
        self.pools.get(&(va, license)).map(|p| &**p)
    }
    /// The pools of a virtual account with a quantity or usage, sorted by license id.
    pub fn pools(&self, va: VirtualAccountId) -> impl Iterator<Item = &Pool> + Send + '_ {
        self.pools.range((va, LicenseId(0))..=(va, LicenseId(u64::MAX))).map(|(_, p)| &**p)
    }

    /// The tokens of a virtual account, oldest first.
    pub fn tokens(&self, va: VirtualAccountId) -> impl Iterator<Item = &Token> + Send + '_ {
        let ids = self.index.tokens_of.range((va, TokenId(0))..=(va, TokenId(u64::MAX)));
        ids.filter_map(|(_, id)| self.token(*id))
    }
    pub fn token(&self, id: TokenId) -> Option<&Token> {
        self.tokens.get(&id).map(|t| &**t)
    }
    pub fn token_by_hash(&self, hash: &Digest32) -> Option<&Token> {
        self.token(*self.index.tokens.get(hash)?)
    }

    pub fn instance(&self, id: InstanceId) -> Option<&Instance> {
        self.instances.get(&id).map(|i| &**i)
    }
    /// The instance with this device, which can be an additional one.
    pub fn instance_by_udi(&self, account: AccountId, udi: &Udi) -> Option<&Instance> {
        self.instance(*self.index.udis.get(&account)?.get(udi)?)
    }
    pub fn instance_count(&self) -> u64 {
        self.instances.len() as u64
    }
    /// All instances, sorted by id. Starts after `after`.
    pub fn instances(&self, after: Option<InstanceId>) -> impl Iterator<Item = &Instance> + Send + '_ {
        let first = after.map_or(0, |a| a.0.saturating_add(1));
        self.instances.range(InstanceId(first)..).map(|(_, i)| &**i)
    }
    /// The instances with seats, sorted by id, each with its shortest lease in seconds.
    pub fn seat_holders(&self) -> impl Iterator<Item = (InstanceId, u64)> + Send + '_ {
        self.index.seat_holders.iter().map(|(id, lease)| (*id, *lease))
    }
    /// The instances with borrowed licenses.
    pub fn borrowers(&self) -> impl Iterator<Item = InstanceId> {
        self.index.borrowers.iter().map(|(_, id)| *id)
    }

    /// See [`Unreturned`].
    pub fn unreturned(&self) -> impl Iterator<Item = &Instance> {
        self.unreturned.values().map(|kept| &kept.product)
    }

    /// Those of them that an administrator can free.
    pub fn held_back(&self) -> impl Iterator<Item = &Unreturned> {
        self.unreturned.values().map(|kept| &**kept).filter(|kept| kept.held_back)
    }

    /// Those that are held back for the product with this key.
    pub fn held_back_for(&self, key_hash: Digest32) -> impl Iterator<Item = &Unreturned> {
        let keys = self.index.held_back.range((key_hash, Default::default())..);
        keys.take_while(move |(own, _)| *own == key_hash).filter_map(|(_, key)| Some(&**self.unreturned.get(key)?))
    }

    /// The changed instances since `before`, sorted by id. This is fast if one state was made from the other.
    pub fn instance_changes<'a>(&'a self, before: &'a Self) -> impl Iterator<Item = InstanceChange<'a>> {
        before.instances.diff(&self.instances).map(|item| match item {
            DiffItem::Add(_, new) => InstanceChange::Added(new),
            DiffItem::Update { old, new } => InstanceChange::Changed { old: old.1, new: new.1 },
            DiffItem::Remove(_, old) => InstanceChange::Removed(old),
        })
    }
    /// The instances of one virtual account, sorted by id. Starts after `after`.
    pub fn instances_of(
        &self,
        va: VirtualAccountId,
        after: Option<InstanceId>,
    ) -> impl Iterator<Item = &Instance> + Send + '_ {
        let first = after.map_or(0, |a| a.0.saturating_add(1));
        let ids = self.index.instances_of.range((va, InstanceId(first))..=(va, InstanceId(u64::MAX)));
        ids.filter_map(|(_, id)| self.instance(*id))
    }

    /// The end of the instance's authorization. `None` before the first one. An authorization that ended during a
    /// server outage is valid for one day after service has resumed.
    #[must_use]
    pub fn in_force_until(&self, instance: &Instance) -> Option<Millis> {
        let until = instance.offline_until().or(instance.authorized_until)?;
        let ended_meanwhile = until >= self.meta.left_at;
        Some(if ended_meanwhile { until.max(self.meta.resumed_at.plus(RESUME_GRACE)) } else { until })
    }

    /// The current state of the instance's licenses, for pages and `instance show`. `None` for an unknown instance.
    ///
    /// `at` is the time of the last authorization or, before the first one, of the registration.
    pub fn authorization(&self, id: InstanceId) -> Option<Authorization> {
        let instance = self.instance(id)?;
        let at = match instance.authorized_until {
            Some(until) => Millis(until.0.saturating_sub(AUTHORIZATION_LIFE)),
            None => instance.registered,
        };
        let (uncovered, enforce_from) = self.compliance(instance);
        let refused = match &instance.last_request {
            Some(LastRequest { answer: LastAnswer::Authorized { refused, .. }, .. }) => &**refused,
            _ => &[],
        };
        let granted = self.authorization_of(instance, at, uncovered, enforce_from, refused);
        Some(Authorization { expires: self.in_force_until(instance).unwrap_or(granted.expires), ..granted })
    }

    /// Bit n is set if there are too few of the nth license. Also when the product may restrict its functions.
    pub(crate) fn compliance(&self, instance: &Instance) -> (u64, Option<Millis>) {
        let mut uncovered = 0;
        let mut from: Option<Millis> = None;
        for (n, (license, _)) in instance.usage.iter().enumerate() {
            if let Some(pool) = self.pool(instance.va, *license)
                && let Some(out) = pool.out_of_compliance_since
                && pool.is_short_for(instance.over_used_in(*license))
            {
                uncovered |= 1 << n;
                // The time until a product may enforce does not run while only others over-use the license.
                let own = instance.over_used(pool) > 0;
                let out = if own { out } else { out.max(pool.others_complied.min(self.now())) };
                let grace = match self.license(*license).map(|license| &license.policy).filter(|_| !own) {
                    None => ENFORCE_AFTER,
                    Some(policy) if policy.over_use == OverUse::Allow => policy.grace(),
                    // Those that are not paid for lose the license. A short grace must not restrict the others.
                    Some(policy) => policy.grace().max(ENFORCE_AFTER),
                };
                from = from.into_iter().chain([out.plus(grace)]).min();
            }
        }
        (uncovered, from)
    }

    /// Makes the authorization from these short facts.
    pub(crate) fn authorization_of(
        &self,
        instance: &Instance,
        at: Millis,
        uncovered: u64,
        enforce_from: Option<Millis>,
        refused: &[RefusedLicense],
    ) -> Authorization {
        let mut licenses = Vec::with_capacity(instance.usage.len());
        let (mut within, never) = (u64::MAX, Millis(u64::MAX));
        licenses.extend(instance.usage.iter().enumerate().filter_map(|(n, (id, count))| {
            let license = self.license(*id)?;
            let lease = instance.seat(*id).map_or(0, |seat| seat.lease_seconds);
            let shortened =
                Some(license.policy.lease_seconds).filter(|new| (1..lease).contains(new) && self.has_orders());
            // A repeated answer promises no more than the first, even after a renewal.
            let told = instance.claim(*id).and_then(|claim| claim.until).filter(|until| *until != never);
            let status = LicenseStatus {
                tag: license.tag.clone(),
                name: license.name.clone(),
                count: *count,
                in_compliance: uncovered & (1 << n) == 0,
                lease_seconds: shortened.unwrap_or(lease),
                attributes: license.policy.attributes.clone(),
                borrowed_until: instance.seat(*id).and_then(|seat| seat.until),
                paid_until: self.paid_until(instance, *id),
                valid_until: self.valid_until(instance, license).into_iter().chain(told).min(),
            };
            if at >= self.meta.orders_since {
                within = within.min(status.contact_within(&license.policy, at));
            }
            if let Some(due) = self.substitutes_due(instance.va, license, at) {
                within = within.min((due.0 - at.0).max(Millis::MINUTE));
            }
            Some(status)
        }));
        let content = uncovered == 0 && refused.is_empty();
        let renew = within.min(if content { RENEW_IN_COMPLIANCE } else { RENEW_OUT_OF_COMPLIANCE });
        // An older agent knows only the end of the whole authorization.
        let all_end = licenses.iter().map(|license| license.valid_until.unwrap_or(never)).max().unwrap_or(never);
        // A seat can be free again after one lease.
        let account = || Some(self.virtual_account(instance.va)?.account);
        let leases = refused.iter().filter_map(|r| Some(self.license_by_tag(account()?, &r.tag)?.policy.lease_seconds));
        let renew = leases.filter(|seconds| *seconds > 0).fold(renew, |renew, seconds| renew.min(seconds * 1_000));
        Authorization {
            instance: instance.id,
            at,
            licenses,
            next_contact: instance
                .borrowed()
                .fold(instance.offline_until().filter(|_| content).unwrap_or(at.plus(renew)), Millis::min),
            expires: instance.offline_until().unwrap_or(at.plus(AUTHORIZATION_LIFE)).min(all_end),
            enforce_from,
            export_controlled: instance.export_controlled,
            refused: refused.to_vec(),
            link: None,
        }
    }

    pub fn alerts(&self) -> impl Iterator<Item = &Alert> + Send + '_ {
        self.alerts.values().map(|a| &**a)
    }
    /// Alerts about members that have moved or were copied, and that are not acknowledged yet.
    pub fn unconfirmed_moves(&self) -> impl Iterator<Item = &Alert> {
        let moves =
            self.alerts().filter(|alert| alert.key.kind == AlertKind::NodeMoved && alert.acknowledged.is_none());
        moves.filter(|alert| self.members().any(|member| !member.is_retired() && member.name == alert.key.source))
    }
    /// The alert of this kind for one member.
    pub fn unconfirmed_move(&self, name: &str) -> Option<&Alert> {
        self.unconfirmed_moves().find(|alert| alert.key.source == name)
    }
    pub fn alert(&self, key: &AlertKey) -> Option<&Alert> {
        self.alerts.get(key).map(|a| &**a)
    }
    /// Cleared alerts newer than `after`, oldest first.
    pub fn past_alerts(&self, after: u64) -> impl DoubleEndedIterator<Item = &PastAlert> + Send + '_ {
        self.past_alerts.range(after.saturating_add(1)..).map(|(_, a)| &**a)
    }
    pub fn users(&self) -> impl Iterator<Item = &User> + Send + '_ {
        self.users.values().map(|u| &**u)
    }
    pub fn user(&self, name: &str) -> Option<&User> {
        self.users.get(name).map(|u| &**u)
    }
    /// The session with this id, if it has not ended by `now`.
    pub fn session(&self, id: &Digest32, now: Millis) -> Option<&Session> {
        self.sessions.get(id).map(|s| &**s).filter(|s| s.live(now))
    }
    /// The sessions of a user that have not ended by `now`.
    pub fn sessions_of(&self, user: &str, now: Millis) -> impl Iterator<Item = &Session> + Send + '_ {
        let first = (user.to_owned(), [0; 32]);
        let last = (user.to_owned(), [u8::MAX; 32]);
        self.index.sessions_of.range(first..=last).filter_map(move |(_, id)| self.session(id, now))
    }
    pub fn api_client(&self, id: &str) -> Option<&ApiClient> {
        self.api_clients.get(id).map(|c| &**c)
    }
    /// The API clients of an account. `None`: those of the whole server.
    pub fn api_clients(&self, account: Option<AccountId>) -> impl Iterator<Item = &ApiClient> + Send + '_ {
        self.api_clients.values().map(|c| &**c).filter(move |c| c.account == account)
    }
    pub fn admin_identity(&self, name: &str) -> Option<&AdminIdentity> {
        self.admin_identities.get(name).map(|i| &**i)
    }
    pub fn admin_identities(&self) -> impl Iterator<Item = &AdminIdentity> + Send + '_ {
        self.admin_identities.values().map(|i| &**i)
    }
    pub fn members(&self) -> impl Iterator<Item = &Member> + Send + '_ {
        self.members.values().map(|m| &**m)
    }
    pub fn member(&self, node_id: u64) -> Option<&Member> {
        self.members.get(&node_id).map(|m| &**m)
    }
    /// Changes of the active node, oldest first.
    pub fn role_changes(&self) -> impl Iterator<Item = &RoleChange> + Send + '_ {
        self.role_changes.values().map(|r| &**r)
    }
}
