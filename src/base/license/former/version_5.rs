//! The rules that data version 6 has replaced.

use super::{version_6, version_7, version_9};
use crate::allocation::{AllocationRule, PoolRules};
use crate::basics::{Reason, inputs, refuse};
use crate::command::Command;
use crate::state::{Apply, Changes, Done, Overrides, State, UPKEEP};
use crate::terms::recognize_known;

/// The reservations and caps of one pool.
const MAX_SEAT_RULES: usize = 500;

pub const RULES: Overrides = Overrides {
    carry_out: Some(carry_out),
    // An order that was replayed after a restore of central counts as a new one.
    share_terms: Some(|_, mut held, mut terms| {
        version_9::place_renewals(recognize_known(&mut held, &mut terms), terms)
    }),
    // Case matters in the name of a user.
    user_key: Some(|name| name.into()),
    ..version_6::RULES
};

pub fn carry_out(apply: &mut Apply<'_>, command: &Command) -> Done {
    let check_central_names = |names: [&String; 2]| names.iter().try_for_each(|name| inputs::name("name", name));
    match command {
        Command::RequestAccount(request) => check_central_names([&request.smart_account, &request.virtual_account])?,
        Command::CorrectAccount { smart_account, virtual_account, .. } => {
            check_central_names([smart_account, virtual_account])?;
        }
        Command::SetSeatRule { va, license, rule, name, .. } => {
            let (kind, target) = rule.generalized(name);
            let is_full = |rules: &PoolRules| rules.len() >= MAX_SEAT_RULES && rules.get(kind, &target).is_none();
            if apply.state.stored_rules((*va, *license)).is_some_and(is_full) {
                return Err(refuse(Reason::Limit, format!("A license has at most {MAX_SEAT_RULES} rules.")));
            }
        }
        Command::Register { .. } => return register(apply, command.clone()),
        _ => {}
    }
    version_7::carry_out(apply, command)
}

/// A job has no host of its own, and a token replaces only the device with the very same serial number.
fn register(apply: &mut Apply<'_>, mut command: Command) -> Done {
    let mut hidden = None;
    if let Command::Register { token_hash, udi, devices, .. } = &mut command
        && let Some(token) = apply.state.token_by_hash(token_hash)
    {
        if token.ephemeral {
            devices.iter_mut().for_each(|device| device.host_name = None);
        }
        let is_named = |serial: &String| udi.sn == *serial || devices.iter().any(|device| device.udi.sn == *serial);
        hidden = token.replaces.clone().filter(|serial| !is_named(serial)).map(|serial| (token.id, serial));
    }
    let Some((token, serial)) = hidden else { return version_7::carry_out(apply, &command) };
    apply.change_token(token, |token| token.replaces = None);
    let outcome = version_7::carry_out(apply, &command);
    apply.change_token(token, |token| token.replaces = Some(serial));
    outcome
}

/// All rules of a pool are one record. Today's rules read only the table that has one for each.
pub fn move_seat_rules(state: &mut State, changes: &mut Changes) {
    let now = state.now();
    let mut apply = Apply::new(state, changes, UPKEEP, now);
    while let Some(old) = apply.state.seat_rules.remove_first(apply.changes) {
        for ((rule, name), count) in &old.counts {
            let (kind, target) = rule.generalized(name);
            let name = name.clone();
            apply.store_rule(
                AllocationRule { va: old.va, license: old.license, kind, target, name, count: *count },
                true,
            );
        }
        apply.index_rules((old.va, old.license));
    }
}
