//! All rules. [`Run`] also checks each request: its form, its signature, its nonce and its number.

mod models;
mod requests;
mod time;
mod trust;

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
    [requests::RULES, trust::RULES, time::RULES, models::RULES].concat()
}
