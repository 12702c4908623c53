//! A range of software versions. Only the numbers of a version count: `v4.2.1-rc1` is 4.2.1.

use super::MAX_VERSION_NUMBERS;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Each bound has no zeros at its end, so that lists compare like versions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Versions {
    pub from: Vec<u64>,
    /// The first version that is too new. Empty: none.
    pub below: Vec<u64>,
}

const FORMS: &str = "a range of versions looks like 2..4 (all of 4.x included), 4.x, ..4.2, 3.. or '>=2.1, <5'";

fn trimmed(mut numbers: Vec<u64>) -> Vec<u64> {
    numbers.truncate(numbers.iter().rposition(|number| *number > 0).map_or(0, |last| last + 1));
    numbers
}

/// The first version that starts with these numbers, and the first one after all of them.
fn bounds(text: &str) -> Result<[Vec<u64>; 2], &'static str> {
    let text = text.trim().trim_start_matches('v').trim_end_matches(".x").trim_end_matches(".*");
    let first = text.split('.').map(|part| part.parse::<u32>().map(u64::from)).collect::<Result<Vec<_>, _>>();
    let first = first.map_err(|_| FORMS)?;
    let mut after = first.clone();
    after.last_mut().into_iter().for_each(|last| *last += 1);
    Ok([trimmed(first), after])
}

impl Versions {
    #[must_use]
    pub fn contains(&self, version: &str) -> bool {
        let from_digit = version.trim_start_matches(|c: char| !c.is_ascii_digit());
        let parts = from_digit.split(|c: char| c != '.' && !c.is_ascii_digit()).take(1).flat_map(|all| all.split('.'));
        let numbers = parts.take_while(|part| !part.is_empty()).map(|part| part.parse().unwrap_or(u64::MAX));
        let numbers = trimmed(numbers.collect());
        !from_digit.is_empty() && self.from <= numbers && (self.below.is_empty() || numbers < self.below)
    }

    pub(crate) fn is_sound(&self) -> bool {
        let sound = |bound: &Vec<u64>| bound.len() <= MAX_VERSION_NUMBERS && bound.last() != Some(&0);
        sound(&self.from) && sound(&self.below) && (self.below.is_empty() || self.from < self.below)
    }
}

impl std::str::FromStr for Versions {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (text, mut from, mut below) = (text.trim(), None, None);
        if text.starts_with(['<', '>']) {
            for (sign, bound) in text.matches(['<', '>']).zip(text.split(['<', '>']).skip(1)) {
                let [first, after] = bounds(bound.trim_start_matches('=').trim_end_matches([',', ' ']))?;
                let side = if sign == ">" { &mut from } else { &mut below };
                if side.replace(if (sign == ">") == bound.starts_with('=') { first } else { after }).is_some() {
                    return Err(FORMS);
                }
            }
        } else {
            let (low, high) = text.split_once("..").or_else(|| text.split_once('-')).unwrap_or((text, text));
            let read = |text: &str| (!text.is_empty()).then(|| bounds(text)).transpose();
            (from, below) = (read(low)?.map(|[first, _]| first), read(high)?.map(|[_, after]| after));
        }
        let named = below.as_ref().map_or(from.is_some(), |below| !below.is_empty());
        let range = Self { from: from.unwrap_or_default(), below: below.unwrap_or_default() };
        if named && range.is_sound() { Ok(range) } else { Err(FORMS) }
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |bound: &[u64]| bound.iter().map(u64::to_string).collect::<Vec<_>>().join(".");
        match (&*self.from, &*self.below) {
            ([], []) => f.write_str(">=0"),
            (from, []) => write!(f, ">={}", text(from)),
            ([], below) => write!(f, "<{}", text(below)),
            (from, below) => write!(f, ">={}, <{}", text(from), text(below)),
        }
    }
}
