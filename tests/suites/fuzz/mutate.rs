//! Changes bytes at random. The same seed repeats the same changes.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

/// Replacements for numbers and texts.
const EXTREMES: [&[u8]; 12] = [
    b"0",
    b"-1",
    b"9007199254740992",
    b"18446744073709551615",
    b"1e999",
    b"null",
    b"[]",
    b"{}",
    b"\"\"",
    b"\"\\u0000\"",
    &[0xff; 8],
    &[0; 8],
];

pub struct Mutator(StdRng);

impl Mutator {
    pub fn flip(&mut self) -> bool {
        self.0.random()
    }

    pub fn number(&mut self) -> u32 {
        self.0.random()
    }

    pub fn pick<'a, T>(&mut self, of: &'a [T]) -> &'a T {
        &of[self.0.random_range(..of.len())]
    }

    /// Makes up to four changes, sometimes none.
    pub fn change(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut bytes = bytes.to_vec();
        for _ in 0..self.0.random_range(..5_u8) {
            if bytes.is_empty() {
                break;
            }
            let from = self.0.random_range(..bytes.len());
            let to = (from + self.0.random_range(..16_usize)).min(bytes.len());
            match self.0.random_range(..6_u8) {
                0 => bytes[from] ^= 1 << self.0.random_range(..8_u32),
                1 => bytes[from] = self.0.random(),
                2 => drop(bytes.drain(from..to)),
                3 => bytes.extend_from_within(from..to),
                4 => drop(bytes.splice(from..to, self.pick(&EXTREMES).iter().copied())),
                _ => self.replace_a_word(&mut bytes, from),
            }
        }
        bytes
    }

    /// Replaces a number, or the text between two marks.
    fn replace_a_word(&mut self, bytes: &mut Vec<u8>, near: usize) {
        let mark = |byte: &u8| b",:[]{}".contains(byte);
        let from = bytes[..near].iter().rposition(mark).map_or(0, |at| at + 1);
        let to = bytes[near..].iter().position(mark).map_or(bytes.len(), |at| near + at);
        if from < to {
            bytes.splice(from..to, self.pick(&EXTREMES).iter().copied());
        }
    }
}

/// An action that must not panic.
pub type Act<'a> = Box<dyn FnOnce() + 'a>;

/// Runs `inputs` actions from `make`, or twenty times as many with `--all`. `make` also returns the bytes that an action
/// uses. A count and not a time, so that a faster machine does not reach other inputs.
pub fn fuzz<'a>(name: &str, inputs: u64, mut make: impl FnMut(&mut Mutator) -> (Vec<u8>, Act<'a>)) {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse().unwrap());
    let inputs = number("LICRAFT_FUZZ_INPUTS").unwrap_or(if testkit::all() { 20 * inputs } else { inputs });
    let seed = number("LICRAFT_FUZZ_SEED").unwrap_or(1);
    let mut mutator = Mutator(StdRng::seed_from_u64(seed));
    for count in 1..=inputs {
        let (bytes, act) = make(&mut mutator);
        if let Err(panic) = catch_unwind(AssertUnwindSafe(act)) {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("target/fuzz");
            std::fs::create_dir_all(&folder).unwrap();
            let kept = folder.join(format!("{name}-{seed}-{count}"));
            std::fs::write(&kept, bytes).unwrap();
            eprintln!("seed {seed}, input {count}: {}", kept.display());
            std::panic::resume_unwind(panic);
        }
    }
}
