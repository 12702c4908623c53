//! What central knows about the root key: where it was put, and whether the vendor has saved a copy elsewhere.

use crate::keys::Keys;
use crate::refusal::{Result, invalid};
use crate::store::{Change, Snapshot};

/// The record with the file to which licraft has written the key. Releases up to 0.7.0 wrote none.
const PLACE: &str = "root-key-place";
/// The record with the time at which the vendor has shown a copy.
const CONFIRMED: &str = "root-key-confirmed";

pub fn note_place(file: &str, change: &mut Change) -> String {
    change.batch.put(PLACE, &file);
    format!("The root key is in {file}.")
}

/// The caller has checked that `copy` holds the key.
pub fn confirm_copy(snapshot: &Snapshot, copy: &str, change: &mut Change) -> Result<String> {
    if snapshot.get::<String>(PLACE)?.is_some_and(|place| place == copy) {
        return Err(invalid("", format!("{copy} is the original; copy it to another place, and name that copy")));
    }
    change.batch.put(CONFIRMED, &change.now);
    Ok("This is the root key. Always keep it in two places: nobody can create it again.".to_owned())
}

pub fn has_confirmed_copy(snapshot: &Snapshot) -> Result<bool> {
    Ok(snapshot.bytes(CONFIRMED)?.is_some())
}

pub fn root_key_warnings(snapshot: &Snapshot) -> Result<Vec<String>> {
    let mut warnings = Vec::new();
    let mut place = snapshot.get::<String>(PLACE)?;
    let inside = Keys::root_key_file(&snapshot.dir);
    if inside.exists() {
        place = Some(inside.display().to_string());
        warnings.push(
            "The root key is in central's directory, where the service can read it. Run `licraft central root-key move`."
                .to_owned(),
        );
    }
    if !has_confirmed_copy(snapshot)? {
        warnings.push(format!(
            "The root key may have only one copy. Copy {} to a safe place off this host, then run `licraft central \
             root-key confirm COPY`.",
            place.as_deref().unwrap_or("it")
        ));
    }
    Ok(warnings)
}
