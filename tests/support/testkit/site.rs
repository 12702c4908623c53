//! The site's own certificate authority.

use license::Millis;
use pki::ca::{Authority, Leaf, Purpose, certificates_pem, csr};
use pki::jws::{Algorithm, SigningKey};

/// Two PEM texts. The first one is the browser certificate for import: the certificate for `host`, the one of its
/// authority, and its key. The second one is the authority's certificate.
pub fn site_certificate(host: &str) -> [String; 2] {
    let now = machine::wall_clock()();
    let root = Authority::self_signed("Site Root", 100, now).unwrap();
    let key = SigningKey::generate(Algorithm::Es256).unwrap();
    let leaf = Leaf {
        common_name: host.into(),
        purpose: Purpose::Server,
        hosts: vec![host.into()],
        uris: Vec::new(),
        crl: None,
        serial: pki::random::bytes(),
        not_before: Millis(now.0 - Millis::MINUTE),
        not_after: now.plus(90 * Millis::DAY),
    };
    let leaf = root.issue_leaf(&csr(&key, host).unwrap(), &leaf).unwrap();
    let key = base64::Engine::encode(&base64::engine::general_purpose::STANDARD, &*key.to_pkcs8_der().unwrap());
    let authority = certificates_pem([root.cert_der()]);
    let chain = certificates_pem([leaf.as_slice()]);
    let file = format!("{chain}{authority}-----BEGIN PRIVATE KEY-----\n{key}\n-----END PRIVATE KEY-----\n");
    [file, authority]
}
