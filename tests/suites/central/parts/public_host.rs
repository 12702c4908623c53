//! The host at which customers reach central.

use central::PublicHost;

#[test]
fn a_public_host_is_a_name_or_an_address_with_an_optional_port() {
    for (text, shown) in [
        ("Central.Example.com", "central.example.com"),
        ("central.example.com:443", "central.example.com:443"),
        ("192.0.2.5", "192.0.2.5"),
        ("fd00::1", "[fd00::1]"),
        ("[fd00::1]:8443", "[fd00::1]:8443"),
    ] {
        assert_eq!(text.parse::<PublicHost>().unwrap().to_string(), shown);
    }
    for wrong in ["", "https://a.example", "a.example/x", "a b", "ann@a.example", "0.0.0.0", "a:0", "a:b", "*.a"] {
        assert!(wrong.parse::<PublicHost>().is_err(), "{wrong}");
    }
}
