//! The invitation of an older central.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use documents::Invitation;

/// The invitation with the whole vendor root, as a central of release 0.6.0 issues it.
pub fn long_form(invitation: &Invitation, root: &[u8]) -> String {
    let Invitation { url, code, smart_account, virtual_account, .. } = invitation;
    let place = url.strip_prefix("https://").unwrap();
    let mut data = [format!("{place}\n{code}\n{smart_account}\n{virtual_account}\n").as_bytes(), root].concat();
    data.extend_from_slice(&pki::sha256(&data)[..4]);
    format!("licraft+invite://{place}/{}", URL_SAFE_NO_PAD.encode(data))
}
