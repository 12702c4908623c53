//! Certificates, keys and passwords.

pub use ::pki::{PkiError, equal_secrets, hmac_sha256, sha256};

pub mod bundle {
    pub use ::pki::bundle::{certificates, identity, private_key, root};
}

pub mod ca {
    pub use ::pki::ca::{
        ACCOUNT_URI, Authority, Leaf, MAX_BRIDGES, Purpose, certificate_key, certificates_from_pem, certificates_pem,
        csr, csr_pem, csr_public_key, fingerprint, identity_pem, is_for, key_from_pem, key_pem, not_after, not_before,
        uris,
    };
}

pub mod chain {
    pub use ::pki::chain::{Use, issuer, verify};
}

pub mod import {
    pub use ::pki::import::{Brought, ImportError, brought, covers};
}

pub mod jws {
    pub use ::pki::jws::{Algorithm, Header, Jwk, Jws, PublicKey, SigningKey, ecdsa};
}

pub mod pairing {
    pub use ::pki::pairing::PairingCode;
}

pub mod passwords {
    pub use ::pki::passwords::{PasswordError, Passwords, open, seal};
}

pub mod random {
    pub use ::pki::random::{bytes, token, u128};
}

pub mod registration {
    pub use ::pki::registration::{ProofKey, RegistrationCode};
}

pub mod seal {
    pub use ::pki::seal::{KEY_LEN, Sealer, fresh_key, write_secret};
}

pub mod tls {
    pub use ::pki::tls::{
        CLUSTER_URI, Expected, Identity, MemberKeys, NODE_URI, NodeTls, ServerTls, admin_client, client_config,
        keys_of_node, node_of_certificate, probe_client, provider, server_config, with_former_key,
    };
}

pub mod totp {
    pub use ::pki::totp::Seed;
}
