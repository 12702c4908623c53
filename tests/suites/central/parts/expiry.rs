//! The warnings about central's own certificates.

use central::Keys;
use central::internals::warnings;
use license::Millis;
use pki::ca;

#[test]
fn the_signing_key_warns_first() {
    let dir = tempfile::tempdir().unwrap();
    let keys = Keys::create(dir.path(), &dir.path().join("key"), "Acme", Millis(1 << 40)).unwrap();
    let end = ca::not_after(keys.signer().1[0]).unwrap();
    let before = |days: u64| warnings(&keys, Millis(end.0 - days * Millis::DAY)).unwrap().concat();
    assert_eq!(before(61), "");
    assert!(before(60).starts_with(&format!("The document signing key is valid until {}.", end.day())));
}
