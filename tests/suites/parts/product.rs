//! The server for products: its codes, the pauses of waiters, and the reading of requests.

use license::Reason;
use net::Problem;
use product::Code;
use product::internals::{FRONT, Numbered, Pace, numbered, payload};

#[test]
fn every_code_that_a_product_can_receive_is_documented() {
    let current = 1;
    let codes = [
        Code::MalformedRequest,
        Code::UnsupportedProtocol,
        Code::NotUnderstood,
        Code::RenewalRefused,
        Code::BodyTooLarge,
        Code::WrongPath,
        Code::WrongMethod,
        Code::BadSignature,
        Code::WrongKey,
        Code::ClockSkew,
        Code::TooManyRequests,
        Code::Standby,
        Code::Unavailable,
        Code::OutcomeUnknown,
        Code::AccountNotReady,
        Code::Internal,
        Code::Refused(Reason::Invalid),
        Code::Refused(Reason::State),
        Code::Refused(Reason::Limit),
        Code::Refused(Reason::TokenUnknown),
        Code::Refused(Reason::TokenExpired),
        Code::Refused(Reason::TokenExhausted),
        Code::Refused(Reason::TokenRevoked),
        Code::Refused(Reason::DeviceRegistered),
        Code::Refused(Reason::AccountInactive),
        Code::Refused(Reason::LicenseUnknown),
        Code::Refused(Reason::ExportControlled),
        Code::Refused(Reason::InstanceUnknown),
        Code::Refused(Reason::StaleRequest { current }),
        Code::Refused(Reason::RequestMismatch { current }),
        Code::Refused(Reason::CertificateExpired),
    ];
    let page = include_str!("../../../proto/product.md");
    for code in codes {
        let (name, status) = (format!("`{}`", code.as_str()), code.status().to_string());
        let documented = page.lines().any(|l| l.starts_with('|') && l.contains(&name) && l.contains(&status));
        assert!(documented, "{name} with status {status} is not in proto/product.md");
    }
}

#[test]
fn a_waiter_is_at_the_front_before_its_turn_at_any_steady_speed() {
    for ms_per_place in [5, 20, 99, 1_000] {
        for first in [FRONT + 1, 200, 10_000] {
            let (mut pace, mut now, mut place) = (Pace::default(), 0, first);
            while place > FRONT {
                now += pace.pause_ms(place, 60_000);
                place = first.saturating_sub(now / ms_per_place);
            }
            assert!(place > 0, "late from place {first}, at {ms_per_place} ms for each");
        }
    }
}

#[test]
fn pauses_grow_while_the_queue_stands_still_and_keep_the_place() {
    let pauses = |place| {
        let mut pace = Pace::default();
        [(); 7].map(|()| pace.pause_ms(place, 20_000))
    };
    assert_eq!(pauses(50), [200, 400, 800, 1_600, 3_200, 5_000, 5_000]);
    assert_eq!(pauses(10_000), [20_000; 7]);
}

fn read(json: &str) -> Result<Numbered, Problem> {
    numbered(payload(json.as_bytes())?)
}

#[test]
fn the_digest_does_not_depend_on_order_time_or_nonce() {
    let a = r#"{"type":"authorize","protocol":1,"nonce":"0123456789abcdef","time":5,"number":7,
                "licenses":[{"tag":"a","count":1},{"tag":"b","count":2}]}"#;
    let b = r#"{"protocol":1,"nonce":"fedcba9876543210","time":6,"type":"authorize","number":7,
                "licenses":[{"tag":"b","count":2},{"tag":"a","count":1}]}"#;
    let c = b.replace("\"count\":2", "\"count\":3");
    assert_eq!(read(a).unwrap().digest, read(b).unwrap().digest);
    assert_ne!(read(a).unwrap().digest, read(&c).unwrap().digest);
}

#[test]
fn errors_name_the_member_that_is_wrong() {
    let common = r#""protocol":1,"nonce":"0123456789abcdef","time":5"#;
    for (members, expected) in [
        (r#""type":"authorize","number":1"#, "needs licenses"),
        (r#""type":"authorize","licenses":[]"#, "needs number"),
        (r#""type":"authorize","licences":[]"#, "needs licenses"),
        (r#""type":"deregister","number":0"#, "starts at 1"),
        (r#""type":"deregister","number":9007199254740992"#, "at most 9007199254740991"),
        (r#""type":"renew-id","number":1,"csr":"AA==""#, "PKCS#10"),
        (r#""type":"renew-id","number":1,"csr":"@""#, "base64"),
        (r#""type":"authorize","number":1,"licenses":[{"tag":"a","count":1},{"tag":"a","count":2}]"#, "twice"),
        (r#""type":"authorize","number":1,"licenses":[{"tag":"a","count":-1}]"#, "-1"),
    ] {
        let problem = read(&format!("{{{common},{members}}}")).unwrap_err();
        assert!(problem.detail.contains(expected), "{members}: {problem}");
        assert_eq!(problem.code, "malformed-request");
    }
    let future = r#"{"protocol":2,"nonce":"0123456789abcdef","time":5,"type":"dance"}"#;
    assert_eq!(read(future).unwrap_err().code, "unsupported-protocol");
}
