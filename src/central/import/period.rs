//! Reads how often a subscription is billed.

use super::columns::key;
use orders::BillingPeriod;

/// The [`key`]s of the usual words, with their months. 0 is a purchase that is billed once.
const WORDS: [(&str, u64); 4] = [
    ("once onetime oneoff einmalig", 0),
    ("monthly month 1month permonth monatlich monat mensuel mensual", 1),
    ("quarterly quarter 3months perquarter vierteljährlich quartal trimestriel trimestral", 3),
    ("yearly year annual annually 1year 12months peryear jährlich jahr annuel anual", 12),
];

/// The period of `count` times the interval in `cell`. Stripe writes a quarter as "month" and 3.
pub fn read(cell: &str, count: u64) -> Result<Option<BillingPeriod>, &'static str> {
    let word = key(cell);
    let known = WORDS.iter().find(|(words, _)| words.split(' ').any(|known| known == word));
    match known.map(|(_, months)| months.saturating_mul(count)) {
        Some(0) => Ok(None),
        Some(1) => Ok(Some(BillingPeriod::Monthly)),
        Some(3) => Ok(Some(BillingPeriod::Quarterly)),
        Some(12) => Ok(Some(BillingPeriod::Yearly)),
        Some(_) => Err("with this interval count is not a month, a quarter or a year; empty the cell"),
        None => Err("is not monthly, quarterly or yearly; correct it, or empty the cell for any other period"),
    }
}
