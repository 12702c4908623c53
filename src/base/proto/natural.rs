//! The order of names for people: case does not count, and 2 comes before 10.

use std::cmp::Ordering;

/// A name as the key of a sort.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Natural(String);

#[must_use]
pub fn natural(name: &str) -> Natural {
    Natural(super::folded(name))
}

impl Ord for Natural {
    fn cmp(&self, other: &Self) -> Ordering {
        natural_order(self.0.as_bytes(), other.0.as_bytes())
    }
}

impl PartialOrd for Natural {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// The order of [`natural`] without a copy, for texts that are ASCII or in lower case.
#[must_use]
pub fn natural_order(a: &[u8], b: &[u8]) -> Ordering {
    let same = a.iter().zip(b).take_while(|(a, b)| a.eq_ignore_ascii_case(b)).count();
    let start = same - a[..same].iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let numbers = number(&a[start..]).zip(number(&b[start..])).map_or(Ordering::Equal, |(a, b)| a.cmp(&b));
    numbers.then_with(|| a.get(same).map(u8::to_ascii_lowercase).cmp(&b.get(same).map(u8::to_ascii_lowercase)))
}

/// The number at the start, of any size: its length, its digits, and the count of zeros before them.
fn number(text: &[u8]) -> Option<(usize, &[u8], usize)> {
    let end = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let zeros = text.iter().take_while(|byte| **byte == b'0').count();
    (end > 0).then(|| (end - zeros, &text[zeros..end], zeros))
}
