//! A license file: what central has sold for one machine. `proto/license-file.md` defines it.

mod clock;
mod coverage;
#[cfg(test)]
mod tests;

pub use clock::ClockRecord;
pub use coverage::{Coverage, Source};

use crate::proof::{Policy, Proof, Term, signed_by_central};
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use crypto::jws::Jws;
use crypto::sha256;
use serde::Deserialize;
use std::error::Error;

/// It differs from that of a proof, which is for any machine of an account.
pub const TYP: &str = "licraft-license+jws";
/// The largest file that an agent reads, in bytes.
pub const MAX_FILE: usize = 1 << 20;
/// The code of a denial.
pub(super) const EXPIRED: &str = "file-expired";

const BEGIN: &str = "BEGIN LICRAFT LICENSE";
const END: &str = "END LICRAFT LICENSE";

/// A block of a file, which the central of `root` has signed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Block {
    /// A hash of its content.
    pub id: String,
    /// The SHA-256 of the vendor root.
    pub root: [u8; 32],
    pub customer: String,
    pub machine: String,
    pub issued: u64,
    licenses: Vec<License>,
}

#[derive(Clone, Debug)]
struct License {
    tag: String,
    name: String,
    proof: Proof,
}

#[derive(Deserialize)]
struct Payload {
    customer: String,
    machine: String,
    issued: u64,
    licenses: Vec<SoldLicense>,
}

#[derive(Deserialize)]
struct SoldLicense {
    tag: String,
    name: String,
    policy: Policy,
    terms: Vec<Term>,
}

/// The blocks of a file, with the reason for each that is damaged. It is never empty.
#[must_use]
pub fn read(file: &[u8]) -> Vec<Result<Block, String>> {
    let text = match input::text::lossy(file) {
        Ok(text) => text,
        Err(error) => return vec![Err(error.to_string())],
    };
    if !text.contains(BEGIN) {
        return vec![Err(format!("it has no line \"{BEGIN}\""))];
    }
    text.split(BEGIN).skip(1).map(|rest| Block::verify(rest).map_err(|why| why.to_string())).collect()
}

impl Block {
    fn verify(after_begin: &str) -> Result<Self, Box<dyn Error>> {
        let (body, _) = after_begin.split_once(END).ok_or("its end is missing")?;
        let base64 = Vec::from_iter(body.bytes().filter(|byte| byte.is_ascii_alphanumeric() || b"+/".contains(byte)));
        let jws = Jws::from_compact(&String::from_utf8(STANDARD_NO_PAD.decode(base64)?)?)?;
        let chain = jws.header()?.chain()?;
        let [signer, ca, root] = &chain[..] else { return Err("its chain must have three certificates".into()) };
        let payload: Payload = signed_by_central(&jws, TYP, [signer, ca, root], |payload: &Payload| payload.issued)?;
        let Payload { customer, machine, issued, licenses } = payload;
        let license = |SoldLicense { tag, name, policy, terms }| License {
            proof: Proof::of_file(tag.clone(), issued, policy, terms),
            tag,
            name,
        };
        Ok(Self {
            id: hex::encode(&sha256(&jws.payload_unverified()?)[..16]),
            root: sha256(root),
            customer,
            machine,
            issued,
            licenses: licenses.into_iter().map(license).collect(),
        })
    }

    /// The tags of its licenses.
    pub fn tags(&self) -> impl Iterator<Item = &str> {
        self.licenses.iter().map(|license| license.tag.as_str())
    }

    /// Whether it is for the machine with this code, if that has one.
    #[must_use]
    pub fn is_for(&self, machine_code: Option<&str>) -> bool {
        self.machine == crypto::machine_code::ANY || Some(self.machine.as_str()) == machine_code
    }

    /// Whether a [`ClockRecord`] must be stored for it.
    #[must_use]
    pub fn needs_clock_record(&self) -> bool {
        self.machine != crypto::machine_code::ANY && self.licenses.iter().any(|license| license.proof.has_end())
    }

    fn license(&self, tag: &str) -> Option<&License> {
        self.licenses.iter().find(|license| license.tag == tag)
    }
}
