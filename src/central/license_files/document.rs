//! The text of a license file: a summary for people, and the signed block. `proto/license-file.md` defines it.

use crate::keys::Keys;
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use license::Millis;
use orders::{FileLicense, to_json};
use pki::PkiError;
use pki::jws::{Header, Jws};
use serde::Serialize;

const TYP: &str = "licraft-license+jws";
/// Mail programs leave lines of this length as they are.
const LINE_LENGTH: usize = 64;

const INSTRUCTIONS: &str = r"Save this file under a name that ends in .lic. Put it into this directory,
which you may have to create, and let all users read it:

  Linux:    /etc/licraft-licenses
  Windows:  %ProgramData%\licraft\licenses
  macOS:    /Library/Application Support/licraft/licenses

Or set the environment variable LICRAFT_LICENSE to the path of this file.

Only the block below counts. Changing the text above has no effect.
";

/// The payload of a block.
#[derive(Serialize)]
pub struct Claims<'a> {
    pub customer: &'a str,
    pub machine: &'a str,
    pub issued: Millis,
    pub licenses: &'a [FileLicense],
}

pub fn document(
    keys: &Keys,
    vendor: &str,
    label: Option<&str>,
    is_uncounted: bool,
    claims: &Claims,
) -> Result<String, PkiError> {
    let (key, [signer, issuing]) = keys.signer();
    let header = Header::typ(TYP).with_chain([signer, issuing, keys.root()]);
    let block = STANDARD_NO_PAD.encode(Jws::sign(key, header, &to_json(claims))?.compact());
    let lines: Vec<_> = block.as_bytes().chunks(LINE_LENGTH).map(String::from_utf8_lossy).collect();
    Ok(format!(
        "{}\n\n{INSTRUCTIONS}\n-----BEGIN LICRAFT LICENSE-----\n{}\n-----END LICRAFT LICENSE-----\n",
        summary(vendor, label, is_uncounted, claims),
        lines.join("\n")
    ))
}

fn summary(vendor: &str, label: Option<&str>, is_uncounted: bool, claims: &Claims) -> String {
    let label = label.map(|label| format!(" ({label})")).unwrap_or_default();
    let mut lines = vec![
        format!("License file from {vendor}"),
        String::new(),
        format!("Customer:      {}", claims.customer),
        format!("Machine code:  {}{label}", claims.machine),
        format!("Issued:        {} (all dates are in UTC)", claims.issued.day()),
    ];
    lines.extend(claims.licenses.iter().map(|license| format!("License:       {}", in_words(license, claims.issued))));
    if is_uncounted {
        lines.push("Use:           uncounted, for any number of runs and users on this machine".to_owned());
    }
    // A name must not start a line of its own, nor look like the start or the end of a block.
    let harmless = lines.iter().map(|line| line.replace(char::is_control, " ").replace("LICRAFT", "Licraft"));
    Vec::from_iter(harmless).join("\n")
}

fn in_words(license: &FileLicense, issued: Millis) -> String {
    let FileLicense { tag, name, policy, terms } = license;
    let start = terms.iter().map(|term| term.start).min().unwrap_or(issued);
    let count = license.usable(start.max(issued));
    let mut parts = vec![if name == tag { format!("{count} of {tag}") } else { format!("{count} of {name} ({tag})") }];
    parts.extend(terms.iter().all(|term| term.trial).then(|| "trial".to_owned()));
    parts.extend((start > issued).then(|| format!("from {}", start.day())));
    parts.push(license.end().map_or_else(|| "perpetual".to_owned(), |end| format!("until {}", end.last_day())));
    if let Some(stop) = license.stop()
        && license.end() != Some(stop)
    {
        parts.push(format!("grace period until {}", stop.last_day()));
    }
    parts.extend(policy.versions.iter().map(|range| format!("versions {range}")));
    parts.extend(policy.maintenance_until.iter().map(|day| format!("maintenance until {day}")));
    parts.join(", ")
}
