//! A token's binding as URI names in an ID certificate. The account CA signs them, so a product cannot change them.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use license::{GroupId, TokenBinding, VirtualAccountId};

/// Followed by the user in base64url.
const USER_URI: &str = "licraft:user:";
/// Followed by the id of the group.
const GROUP_URI: &str = "licraft:group:";
/// Followed by the id of the group's virtual account, a colon, and the group's name in base64url.
const GROUP_NAME_URI: &str = "licraft:group-name:";

pub(super) fn to_uris(binding: &TokenBinding) -> Vec<String> {
    let mut uris = Vec::new();
    if !binding.user.is_empty() {
        uris.push(format!("{USER_URI}{}", B64.encode(&binding.user)));
    }
    if let Some(id) = binding.group {
        uris.push(format!("{GROUP_URI}{}", id.0));
    }
    if let Some((va, name)) = &binding.group_name {
        uris.push(format!("{GROUP_NAME_URI}{}:{}", va.0, B64.encode(name)));
    }
    uris
}

/// The certificate of an unbound product has none of these names, and neither has one from an earlier release.
pub(super) fn from_uris(uris: &[String]) -> TokenBinding {
    let find = |prefix: &str| uris.iter().find_map(|uri| uri.strip_prefix(prefix));
    TokenBinding {
        user: find(USER_URI).and_then(decode).unwrap_or_default(),
        group: find(GROUP_URI).and_then(|id| id.parse().ok()).map(GroupId),
        group_name: find(GROUP_NAME_URI).and_then(|text| {
            let (va, name) = text.split_once(':')?;
            Some((VirtualAccountId(va.parse().ok()?), decode(name)?))
        }),
    }
}

fn decode(text: &str) -> Option<String> {
    String::from_utf8(B64.decode(text).ok()?).ok()
}
