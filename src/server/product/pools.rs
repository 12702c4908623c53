//! Responds to the pool query of [`agent::pools`].

use super::answer::Signed;
use super::request::{Envelope, former_machines, malformed};
use super::service::{Service, account_of, internal, names};
use super::{Code, token_hash};
use agent::message::{PROTOCOL, RequestPayload};
use agent::pools::{OwnLimit, PoolEntry, PoolQuery, PoolStatus, Pools};
use license::{
    AccountStatus, Applicant, Inquiry, Instance, InstanceId, License, LicenseAvailability, Millis, Reason, SeatRule,
    Sender, State,
};
use net::Problem;
use std::net::IpAddr;
use std::time::Instant;

/// The setting that lets products see the users and hosts of holders and waiters.
pub const SHOW_HOLDERS: &str = "show-seat-holders";

/// The holders in one response, and the waiters. With the longest names, that is within what an agent reads.
const MAX_ENTRIES: usize = 1_000;

/// A license in the response, with its part of a summary.
type Listed<'a> = (&'a License, Option<LicenseAvailability>);

impl Service {
    pub(super) async fn pools(&self, envelope: &Envelope, source: IpAddr) -> Result<Signed, Problem> {
        let (applicant, asker, query) =
            self.identify(envelope, source).map_err(|problem| self.charge(source, problem))?;
        // A product asks for a summary at each start, and a whole site can have one address. So summaries take turns,
        // and none is refused.
        let _turn = if query.summary {
            Some(self.summaries.lock().await)
        } else {
            let too_many = |wait| Problem::too_many(format!("rate limit: too many pool queries from {source}"), wait);
            self.pool_queries.take(source, Instant::now()).map_err(too_many)?;
            None
        };
        envelope.verify().map_err(|problem| self.charge(source, problem))?;
        // A checkout works with a wrong clock, and only a registered agent has learned the server's time.
        if !query.summary || query.token.is_none() {
            self.check_clock(&RequestPayload { time: query.time, ..RequestPayload::default() })?;
        }
        let state = self.context.ledger.state();
        if account_of(&state, asker.va).is_none_or(|account| account.status != AccountStatus::Active) {
            return Err(Problem::new(Code::Refused(Reason::AccountInactive), "ask an administrator to activate it"));
        }
        let mut listed: Vec<Listed<'_>> = if query.summary {
            let all = state
                .availability(applicant, &sender(&query, source)?, self.now())
                .map_err(|refusal| Problem::new(Code::Refused(refusal.reason), refusal.message))?;
            all.into_iter().filter_map(|summary| Some((state.license(summary.license)?, Some(summary)))).collect()
        } else {
            state.pools(asker.va).filter_map(|pool| Some((state.license(pool.license)?, None))).collect()
        };
        listed.sort_by_key(|&(license, _)| &license.tag);
        if let Some(tag) = &query.tag {
            let Some(&found) = listed.iter().find(|(license, _)| license.tag == *tag) else {
                let meant = License::closest(listed.iter().map(|(license, _)| *license), tag);
                let advice = meant.map_or("check the tag".into(), |meant| format!("did you mean \"{}\"?", meant.tag));
                return Err(Problem::new(
                    Code::Refused(Reason::LicenseUnknown),
                    format!("this virtual account has no such license; {advice}"),
                ));
            };
            listed = vec![found];
        }
        Ok(Signed { status: 200, body: serde_json::to_vec(&response(&state, &asker, &listed)).map_err(internal)? })
    }

    /// Returns the sender, also as the rules would see its next request. The caller must verify the signature, which a
    /// stranger's query never gets to.
    fn identify(&self, envelope: &Envelope, source: IpAddr) -> Result<(Applicant, Instance, PoolQuery), Problem> {
        let state = self.context.ledger.state();
        let payload = envelope.jws.payload_unverified().map_err(|error| malformed(error.to_string()))?;
        let query = serde_json::from_slice(&payload).ok().filter(|query: &PoolQuery| query.protocol == PROTOCOL);
        let query = query.ok_or_else(|| malformed(format!("a pool query needs protocol {PROTOCOL} and time")))?;
        let mut inquiry = Inquiry {
            user: query.user.clone(),
            label: query.label.clone(),
            host: query.host.clone(),
            address: source.to_canonical().to_string(),
            ..Inquiry::default()
        };
        if [&query.user, &query.label, &query.host].iter().any(|name| name.len() > license::MAX_TEXT) {
            return Err(malformed("the user, the label or the host is too long"));
        }
        let (applicant, va) = match (&query.token, &envelope.header.kid) {
            (Some(token), _) => {
                let refused = |reason| Problem::new(Code::Refused(reason), "ask an administrator for a valid token");
                let token = state.token_by_hash(&token_hash(token)).ok_or_else(|| refused(Reason::TokenUnknown))?;
                inquiry.token = Some(token.id);
                if let Some(reason) = token.end(self.now()) {
                    return Err(refused(reason));
                }
                (Applicant::Token(token.id), token.va)
            }
            (None, Some(kid)) => {
                let instance = kid.parse().ok().and_then(|id| state.instance(InstanceId(id)));
                let instance =
                    instance.filter(|known| pki::equal_secrets(&envelope.key.hash(), &known.certificate.key_hash));
                let detail = "no such instance has this key; register again";
                let instance = instance.ok_or_else(|| Problem::new(Code::Refused(Reason::InstanceUnknown), detail))?;
                inquiry.token = Some(instance.token);
                inquiry.host = instance.host().unwrap_or(&query.host).to_owned();
                (Applicant::Instance(instance.id), instance.va)
            }
            (None, None) => {
                return Err(malformed("a pool query needs a token, or the instance id in the header's kid"));
            }
        };
        Ok((applicant, state.imagined(va, &inquiry), query))
    }
}

/// What a checkout would say about itself.
fn sender(query: &PoolQuery, source: IpAddr) -> Result<Sender, Problem> {
    Ok(Sender {
        user: query.user.clone(),
        label: query.label.clone(),
        software_version: query.software_version.clone().unwrap_or_default(),
        release_date: query.release_date.clone().unwrap_or_default(),
        address: Some(source.to_canonical().to_string()),
        host: Some(query.host.clone()).filter(|host| !host.trim().is_empty()),
        machine: query.machine.clone().filter(|machine| !machine.trim().is_empty()),
        former_machines: former_machines(query.former_machines.clone())?,
        ..Sender::default()
    })
}

fn response(state: &State, asker: &Instance, listed: &[Listed<'_>]) -> Pools {
    let va = asker.va;
    let shows_names = state.settings().named.get(SHOW_HOLDERS).is_some_and(|value| value == "on");
    let entry = |instance: &Instance, count, since: Millis, until: Option<Millis>| {
        let shown = |name: &str| (shows_names && !name.is_empty()).then(|| name.to_owned());
        let mut entry = PoolEntry::default();
        entry.count = count;
        entry.since = since.0;
        entry.borrowed_until = until.map(|until| until.0);
        entry.user = shown(instance.name_for(SeatRule::Cap));
        entry.host = instance.host_name.as_deref().or(instance.host()).and_then(shown);
        entry
    };
    let (account, virtual_account) = names(state, va);
    let mut response = Pools::default();
    response.account = account.to_owned();
    response.virtual_account = virtual_account.to_owned();
    response.shows_names = shows_names;
    let mut holders_left = MAX_ENTRIES;
    let mut waiters_left = MAX_ENTRIES;
    for &(license, summary) in listed {
        let mut status = PoolStatus::default();
        status.tag.clone_from(&license.tag);
        status.name.clone_from(&license.name);
        // A license that only substitutes supply can lack a pool.
        if let Some(pool) = state.pool(va, license.id) {
            status.purchased = pool.purchased;
            status.in_use = pool.in_use;
            status.free = state.usable_spare(pool, license).min(state.free(va, license.id).unwrap_or(u64::MAX));
        }
        status.reserved = state.reserved_unused(va, license.id).min(status.free);
        status.free -= status.reserved;
        status.waiting = state.queue(va, license.id).count() as u64;
        status.own_limit = state.allowance(asker, license.id).map(|allowance| {
            let mut own = OwnLimit::default();
            own.limit = allowance.limit;
            own.in_use = allowance.in_use;
            own.rule = allowance.rule;
            own
        });
        if let Some(summary) = summary {
            status.purchased = summary.owned;
            status.available = Some(summary.available);
            response.pools.push(status);
            continue;
        }
        let mut holders = state.pool_holders(va, license.id).filter_map(|holder| {
            let seat = holder.seat(license.id)?;
            Some(entry(holder, holder.count(license.id), seat.since, seat.until))
        });
        let mut queue = state.queue(va, license.id).map(|(waiter, count, since)| entry(waiter, count, since, None));
        status.holders = holders.by_ref().take(holders_left).collect();
        status.queue = queue.by_ref().take(waiters_left).collect();
        holders_left -= status.holders.len();
        waiters_left -= status.queue.len();
        response.truncated |= holders.next().is_some() || queue.next().is_some();
        response.pools.push(status);
    }
    response
}
