//! Path validation, tested with the authorities of this crate.

pub use crypto::chain::*;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ca::{Authority, Leaf, MAX_BRIDGES, Purpose, csr};
    use crate::jws::{Algorithm, SigningKey};
    use crate::random;
    use license::Millis;
    use zeroize::Zeroizing;

    const NOW: Millis = Millis(1_760_000_000_000);

    fn account_ca(root: &Authority) -> (Authority, Vec<u8>) {
        let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
        let issuing_key = SigningKey::generate(Algorithm::Es256).unwrap();
        let issuing = root.issue_ca(&csr(&issuing_key, "issuing").unwrap(), "Issuing", NOW, 3650, 1).unwrap();
        let issuing_ca = Authority::from_parts(issuing.clone(), issuing_key.to_pkcs8_der().unwrap()).unwrap();
        let request = csr(&key, "account").unwrap();
        let cert = issuing_ca.issue_account_ca(&request, "Account", 7, NOW, 3650).unwrap();
        (Authority::from_parts(cert, key.to_pkcs8_der().unwrap()).unwrap(), issuing)
    }

    fn leaf(purpose: Purpose) -> Leaf {
        Leaf {
            common_name: "signer".into(),
            purpose,
            hosts: vec![],
            uris: vec!["licraft:test".into()],
            crl: None,
            serial: random::bytes(),
            not_before: NOW,
            not_after: NOW.plus(Millis::DAY),
        }
    }

    #[test]
    fn a_chain_of_three_authorities_is_valid_only_within_its_limits() {
        let root = Authority::self_signed("Root", 7300, NOW).unwrap();
        let (account, issuing) = account_ca(&root);
        let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
        let request = csr(&key, "x").unwrap();
        let signer = account.issue_leaf(&request, &leaf(Purpose::DocumentSigner)).unwrap();
        let path = vec![account.cert_der().to_vec(), issuing];
        let roots = vec![root.cert_der().to_vec()];
        let issuer = issuer(&signer, &path, &roots, NOW.plus(1000), Use::DocumentSigner).unwrap().unwrap();
        assert_eq!(crate::ca::uris(&issuer).unwrap(), ["licraft:account:7"]);
        // Wrong purpose, too late, too early, wrong root.
        verify(&signer, &path, &roots, NOW.plus(1000), Use::Client).unwrap_err();
        verify(&signer, &path, &roots, NOW.plus(2 * Millis::DAY), Use::DocumentSigner).unwrap_err();
        verify(&signer, &path, &roots, Millis(NOW.0 - 1000), Use::DocumentSigner).unwrap_err();
        let other = Authority::self_signed("Root", 7300, NOW).unwrap();
        verify(&signer, &path, &[other.cert_der().to_vec()], NOW.plus(1000), Use::DocumentSigner).unwrap_err();
    }

    #[test]
    fn a_client_that_trusts_an_old_authority_trusts_its_successors() {
        let mut ca = Authority::self_signed("first", 7300, NOW).unwrap();
        let (roots, mut bridges) = (vec![ca.cert_der().to_vec()], Vec::new());
        let request = csr(&SigningKey::generate(Algorithm::Es256).unwrap(), "x").unwrap();
        for n in 1..=MAX_BRIDGES {
            let (next, bridge) = ca.successor(&format!("successor {n}"), 7300, 90, NOW).unwrap();
            ca = next;
            bridges.insert(0, bridge);
            let node = ca.issue_leaf(&request, &leaf(Purpose::Server)).unwrap();
            verify(&node, &bridges, &roots, NOW.plus(1000), Use::Server).unwrap();
            verify(&node, &bridges[1..], &roots, NOW.plus(1000), Use::Server).unwrap_err();
        }
    }

    #[test]
    fn an_account_ca_cannot_certify_other_authorities() {
        let root = Authority::self_signed("Root", 7300, NOW).unwrap();
        let (account, issuing) = account_ca(&root);
        let rogue_key = SigningKey::generate(Algorithm::EdDsa).unwrap();
        let rogue = account.issue_ca(&csr(&rogue_key, "r").unwrap(), "Rogue", NOW, 10, 0).unwrap();
        let rogue_ca = Authority::from_parts(rogue.clone(), rogue_key.to_pkcs8_der().unwrap()).unwrap();
        let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
        let signer = rogue_ca.issue_leaf(&csr(&key, "x").unwrap(), &leaf(Purpose::DocumentSigner)).unwrap();
        let path = vec![rogue, account.cert_der().to_vec(), issuing];
        let roots = vec![root.cert_der().to_vec()];
        verify(&signer, &path, &roots, NOW.plus(1000), Use::DocumentSigner).unwrap_err();
    }

    #[test]
    fn an_account_ca_cannot_certify_a_server_or_its_name() {
        let root = Authority::self_signed("Root", 7300, NOW).unwrap();
        let (account, issuing) = account_ca(&root);
        let request = csr(&SigningKey::generate(Algorithm::Es256).unwrap(), "x").unwrap();
        let (path, roots) = (vec![account.cert_der().to_vec(), issuing], vec![root.cert_der().to_vec()]);
        let verify = |purpose, hosts: &[&str], usage| {
            let hosts = hosts.iter().map(|host| (*host).to_owned()).collect();
            let cert = account.issue_leaf(&request, &Leaf { hosts, ..leaf(purpose) }).unwrap();
            verify(&cert, &path, &roots, NOW.plus(1000), usage)
        };
        verify(Purpose::Client, &[], Use::Client).unwrap();
        verify(Purpose::Server, &[], Use::Server).unwrap_err();
        for host in ["central.example", "10.0.0.12", "2001:db8::1"] {
            verify(Purpose::Client, &[host], Use::Client).unwrap_err();
        }
    }

    #[test]
    fn issuing_with_an_ed25519_key_is_repeatable() {
        let root = Authority::self_signed("Root", 7300, NOW).unwrap();
        let (account, _) = account_ca(&root);
        let account = Authority::from_parts(account.cert_der().to_vec(), Zeroizing::new(account.key_pkcs8().to_vec()));
        let account = account.unwrap();
        let request = csr(&SigningKey::generate(Algorithm::Es256).unwrap(), "x").unwrap();
        let leaf = leaf(Purpose::Client);
        assert_eq!(account.issue_leaf(&request, &leaf).unwrap(), account.issue_leaf(&request, &leaf).unwrap());
    }

    #[test]
    fn a_request_and_its_key_get_the_same_certificate() {
        let (root, leaf) = (Authority::self_signed("Root", 7300, NOW).unwrap(), leaf(Purpose::Client));
        for key in [Algorithm::EdDsa, Algorithm::Es256].map(|algorithm| SigningKey::generate(algorithm).unwrap()) {
            let requested = root.issue_leaf(&csr(&key, "x").unwrap(), &leaf).unwrap();
            assert_eq!(root.issue_for_key(&key.public_key(), &leaf).unwrap(), requested);
        }
    }

    #[test]
    fn a_request_with_a_wrong_signature_is_refused() {
        let root = Authority::self_signed("Root", 7300, NOW).unwrap();
        let mut request = csr(&SigningKey::generate(Algorithm::EdDsa).unwrap(), "x").unwrap();
        let last = request.len() - 1;
        request[last] ^= 1;
        root.issue_leaf(&request, &leaf(Purpose::Client)).unwrap_err();
    }
}
