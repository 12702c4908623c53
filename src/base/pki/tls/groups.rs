//! Which key exchange groups a handshake uses.
//!
//! A rustls server takes the strongest group that both sides support, even if the client must then repeat its hello
//! with another key share. A product connects for one request, so that would add a round trip to each request.

use rustls::NamedGroup;
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::{default_provider, kx_group};
use rustls::server::ClientHello;
use std::sync::Arc;

/// The cryptographic provider of the program. It has no post-quantum group, because a client would send a key share for
/// it. That does not fit into one packet, and the diagnosis of a wrong MTU needs a hello that arrives.
#[must_use]
pub fn provider() -> Arc<CryptoProvider> {
    let kx_groups = vec![kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1];
    Arc::new(CryptoProvider { kx_groups, ..default_provider() })
}

/// A provider without the groups that a server ranks above X25519 and P-256.
pub(super) fn basic_provider() -> CryptoProvider {
    CryptoProvider { kx_groups: vec![kx_group::X25519, kx_group::SECP256R1], ..default_provider() }
}

/// Whether the client's first choice among our groups is one that [`basic_provider`] lacks, as a browser's is.
pub(super) fn prefers_stronger_group(hello: &ClientHello<'_>) -> bool {
    let first_choice = hello.named_groups().unwrap_or_default().iter().find_map(|group| match group {
        NamedGroup::X25519 | NamedGroup::secp256r1 => Some(false),
        NamedGroup::secp384r1 | NamedGroup::X25519MLKEM768 => Some(true),
        _ => None,
    });
    first_choice.unwrap_or(false)
}
