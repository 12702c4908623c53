//! The rules that data version 4 has replaced.

use super::{version_4, version_5};
use crate::basics::{InstanceId, LicenseId, VirtualAccountId};
use crate::command::Command;
use crate::demand::HoldEnding;
use crate::products::Instance;
use crate::seats::Seat;
use crate::state::{Apply, Done, Overrides, State};
use crate::terms::{BY_DATES, License, MAX_TERMS, Term, check_entitlements, normal, recognize, take_terms};

pub const RULES: Overrides = Overrides {
    carry_out: Some(carry_out),
    share_terms: Some(share_terms),
    // A transfer leaves the renewals behind.
    split_terms: Some(take_terms),
    free: Some(free),
    // No loan is moved to make room for another one.
    substituted: Some(|loans, balances| (loans, balances)),
    // The end of a term takes no license away, and does not date a shortage.
    allowed_until: Some(|| None),
    shortage_by_term: Some(|_, _| 0),
    shortage_began: Some(|apply, va, license| {
        let pool = apply.state.pool(va, license).filter(|pool| pool.shortage() > 0)?;
        pool.out_of_compliance_since.into_iter().chain([apply.now]).min()
    }),
    unreserved: Some(unreserved),
    ..version_4::RULES
};

pub fn carry_out(apply: &mut Apply<'_>, command: &Command) -> Done {
    let outcome = match command {
        Command::ActivateAccount { entitlements, .. } | Command::CompleteSync { entitlements, .. } => {
            check_entitlements(entitlements, MAX_TERMS)?;
            version_5::carry_out(apply, command)
        }
        Command::Register { token_hash, udi, certificate, devices, .. } => {
            // A device that reports usage with another key can register.
            let state = &*apply.state;
            let va = state.token_by_hash(token_hash).and_then(|token| state.virtual_account(token.va));
            let udis = [udi].into_iter().chain(devices.iter().map(|device| &*device.udi));
            let reporters = udis.filter_map(|udi| state.reporter(va?.account, udi));
            let hidden = Vec::from_iter(reporters.filter(|known| known.key_hash != certificate.key_hash).cloned());
            for reporter in &hidden {
                apply.state.reporters.remove(&(reporter.account, reporter.udi.clone()), apply.changes);
            }
            let outcome = version_5::carry_out(apply, command);
            for reporter in hidden {
                apply.state.reporters.put(reporter, apply.changes);
            }
            outcome
        }
        Command::Numbered { instance, .. } => request(apply, *instance, command),
        command => version_5::carry_out(apply, command),
    };
    // Only the borrowed licenses of a removed product stay in use.
    let held_back = apply.state.held_back().map(|kept| (kept.until, kept.instance, kept.license));
    for key in Vec::from_iter(held_back) {
        apply.free_unreturned(key, HoldEnding::Released);
    }
    outcome
}

/// A holder has no rank, and a seat keeps its lease when the vendor extends that.
fn request(apply: &mut Apply<'_>, id: InstanceId, command: &Command) -> Done {
    let before = apply.state.instances.get(&id).cloned();
    let outcome = version_5::carry_out(apply, command);
    if let (Some(before), Some(after)) = (before, apply.state.instance(id)) {
        let with_old_lease = |seat: &Seat| {
            let known = before.leased().find(|known| (known.license, known.since) == (seat.license, seat.since));
            match known {
                Some(known) if seat.until.is_none() => Seat { lease_seconds: known.lease_seconds, ..*seat },
                _ => *seat,
            }
        };
        let seats = after.seats.iter().map(with_old_lease).collect();
        apply.put_instance(Instance { seats, claims: Default::default(), ..after.clone() });
    }
    outcome
}

/// All unused reservations of others count, even beyond what their pool has.
fn unreserved(state: &State, instance: &Instance, license: &License, free: u64) -> u64 {
    let covering = license.covered_by.iter().filter_map(|tag| state.license_by_tag(license.account, tag));
    let all = covering.chain([license]).filter_map(|license| state.reservations_with(instance, license.id));
    free.saturating_sub(all.map(|reservations| reservations.unused(instance).others).sum())
}

/// What another virtual account lacks of any connected license is not free.
fn free(state: &State, va: VirtualAccountId, license: LicenseId) -> Option<u64> {
    let missing = state.group(&license).iter().filter_map(|id| state.missing_elsewhere(va, *id));
    Some(missing.fold(state.free_in(va, license)?, u64::saturating_sub))
}

/// Terms are known by their dates alone, and renewals go to the default place.
fn share_terms(_: &State, mut held: Vec<Vec<Term>>, mut terms: Vec<Term>) -> Vec<Vec<Term>> {
    held.pop();
    let mut kept = recognize(&mut held, &mut terms, &BY_DATES);
    kept.push(normal(terms));
    kept
}
