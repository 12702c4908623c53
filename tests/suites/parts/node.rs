//! The limits, certificates and addresses of a node.

use config::Config;
use license::{BrowserCertificate, Changes, Command, Millis, Outcome, Request, Role, Sealed, Stamp, State, User};
use net::Kind;
use node::internals::{CERTIFICATE_RENEWAL, Capacity, Seen, need_other_node, parse};

#[test]
fn the_limit_follows_the_sizing_table_and_leaves_room_for_data_and_files() {
    for (mebibytes, files, instances, expected) in [
        (512, 65_536, 100_000, 15_000..20_000),
        (1_024, 65_536, 100_000, 50_000..55_000),
        (1_024, 65_536, 300_000, 35_000..40_000),
        (16_384, 65_536, 0, 53_248..53_249),
        (16_384, 20_000, 0, 10_000..10_001),
        (0, u64::MAX, 300_000, 8_192..8_193),
    ] {
        let limit = Capacity { memory_bytes: mebibytes << 20, files }.connections(instances);
        assert!(expected.contains(&limit), "{limit} with {mebibytes} MiB, {files} files, {instances} instances");
    }
}

#[test]
fn certificates_of_the_ports_are_renewed_in_time_and_when_another_one_ends() {
    let now = Millis(100 * CERTIFICATE_RENEWAL);
    let certificate = BrowserCertificate {
        common_name: "lm.example".into(),
        hosts: vec![],
        chain: vec![vec![1]],
        key: Sealed(vec![1]),
        not_after: now.plus(Millis::DAY),
        imported: now,
    };
    let mut state = State::default();
    let administrator = User::new("a".into(), Role::SystemAdministrator, license::Sealed(vec![1]), false);
    for command in [
        Command::Initialize { server_uid: "00".into(), administrator, data_version: license::DATA_VERSION },
        Command::SetBrowserCertificate { certificate: Some(certificate) },
    ] {
        let request = Request { id: None, actor: "test".into(), command };
        let stamp = Stamp::at(now);
        let outcome = state.apply(stamp, &request, &mut Changes::new());
        assert_eq!(outcome, Outcome::Done);
    }
    let seen_by = |ca: &str, now| Seen::of(&state, vec![ca.into()], now);
    let seen = seen_by("ca", now);
    assert_eq!(seen_by("ca", now.plus(Millis::DAY - 1)), seen);
    assert_ne!(seen_by("ca", now.plus(Millis::DAY)), seen, "the imported one has expired");
    assert_ne!(seen_by("another", now), seen);
    assert_ne!(seen_by("ca", now.plus(CERTIFICATE_RENEWAL)), seen_by("ca", now.plus(Millis::DAY)));
}

fn config(lines: &str) -> Config {
    Config::parse(&format!("address = \"10.0.2.15\"\n{lines}")).unwrap()
}

#[test]
fn a_host_or_a_url_leads_to_the_admin_port() {
    let config = config("[https]\ngui = \"10.0.2.15:9443\"");
    for (typed, expected) in [
        ("10.0.0.5", "10.0.0.5:7440"),
        (" 10.0.0.5:7000\n", "10.0.0.5:7000"),
        ("node_a:7440", "node_a:7440"),
        ("fd00::5", "[fd00::5]:7440"),
        ("[fe80::5%2]:7440", "[fe80::5%2]:7440"),
        ("https://10.0.0.5", "10.0.0.5:7440"),
        ("HTTP://A.example.com/", "a.example.com:7440"),
        ("https://10.0.0.5:8443/cluster?tab=1", "10.0.0.5:7440"),
        ("https://10.0.0.5:9443", "10.0.0.5:7440"),
        ("https://10.0.0.5:7000", "10.0.0.5:7000"),
        ("https://[fd00::5]", "[fd00::5]:7440"),
        ("https://[fd00::5]:443/", "[fd00::5]:7440"),
    ] {
        assert_eq!(parse(typed, &config).unwrap(), expected, "{typed}");
    }
    for typed in ["", "https://", "ssh://a:22", "10.0.0.5:port", "10.0.0.5/24", ":7440", "root@a:7440", "a b"] {
        assert_eq!(parse(typed, &config).unwrap_err().kind, Kind::Invalid, "{typed}");
    }
}

#[tokio::test]
async fn only_a_join_to_the_own_admin_port_is_refused() {
    let wildcard = "[admin]\nlisten = \"0.0.0.0:7440\"";
    let loopback = "[admin]\nlisten = \"127.0.0.1:7440\"";
    for (lines, address, is_refused) in [
        ("", "10.0.2.15:7440", true),
        ("", "[::ffff:10.0.2.15]:7440", true),
        ("", "10.0.2.15:7450", false),
        ("", "10.0.2.16:7440", false),
        (wildcard, "10.0.2.15:7440", true),
        (wildcard, "127.0.0.2:7440", true),
        (wildcard, "198.51.100.77:7440", false),
        (loopback, "localhost:7440", true),
        (loopback, "127.0.0.2:7440", false),
    ] {
        let refusal = need_other_node(address, &config(lines)).await.err();
        let names_address = refusal.map(|error| error.hint.contains("`address`"));
        assert_eq!(names_address, is_refused.then_some(true), "{address} with {lines:?}");
    }
}
