//! All rules. [`Run`] also checks each request: its form, its signature, its nonce and its number.

mod addresses;
mod available;
mod calls;
mod checkout;
mod claims;
mod desktop;
mod environment;
mod folder;
mod host_name;
mod identity;
mod idle;
mod inherit;
mod jobs;
mod license_file;
mod lies;
mod models;
mod notices;
mod outage;
mod race;
mod requests;
mod returns;
mod rotation;
mod runs;
mod start;
mod state;
mod terms;
mod time;
mod trust;
mod users;
mod variables;
mod versions;

use crate::{Rule, Run};
use license::Millis;

const MINUTE: u64 = Millis::MINUTE;
const HOUR: u64 = Millis::HOUR;
const DAY: u64 = Millis::DAY;
/// Ten years.
const YEARS: i64 = (3_652 * DAY).cast_signed();

const fn rule(id: &'static str, scenario: fn(&mut Run) -> anyhow::Result<()>, says: &'static str) -> Rule {
    Rule { id, says, scenario }
}

#[must_use]
pub fn rules() -> Vec<Rule> {
    [
        requests::RULES,
        trust::RULES,
        rotation::RULES,
        addresses::RULES,
        race::RULES,
        time::RULES,
        models::RULES,
        terms::RULES,
        lies::RULES,
        state::RULES,
        folder::RULES,
        calls::RULES,
        jobs::RULES,
        claims::RULES,
        inherit::RULES,
        checkout::RULES,
        start::RULES,
        identity::RULES,
        idle::RULES,
        environment::RULES,
        variables::RULES,
        outage::RULES,
        returns::RULES,
        desktop::RULES,
        runs::RULES,
        versions::RULES,
        users::RULES,
        license_file::RULES,
        available::RULES,
        notices::RULES,
        host_name::RULES,
    ]
    .concat()
}
