//! The dates of certificates.

use license::internals::check_certificate;
use license::warning::severity;
use license::*;

#[test]
fn every_life_has_a_warning_for_its_last_two_weeks() {
    let leads = |life: u64| {
        let on = |day: u64| severity(Millis(0)..Millis(life * Millis::DAY), Millis(day * Millis::DAY));
        [Severity::Minor, Severity::Major].map(|level| (0..life).filter(|day| on(*day) >= Some(level)).count())
    };
    assert_eq!([1, 30, 90, 365, 7_300].map(leads), [[1, 0], [14, 7], [22, 14], [60, 14], [60, 14]]);
}

#[test]
fn a_new_one_is_needed_for_other_names_and_before_the_end() {
    let names = |name: &str| ServerNames { common_name: name.into(), hosts: vec![name.into()] };
    let wanted = |name| WantedCertificate { names: names(name), csr: vec![], key: Sealed(vec![]), since: Millis(1) };
    let current = |name, not_after| CurrentCertificate {
        names: names(name),
        chain: vec![],
        key: Sealed(vec![]),
        not_after: Millis(not_after),
    };
    let none = ServerCertificate::default();
    assert!(none.lacks(&names("a"), Millis(0)) && !none.expiring(Millis(0)));
    let asked = ServerCertificate { wanted: Some(wanted("a")), ..none.clone() };
    assert!(!asked.lacks(&names("a"), Millis(0)) && !asked.lacks(&names("b"), Millis(0)));
    let year = 365 * Millis::DAY;
    let held = ServerCertificate { current: Some(current("a", year)), ..none };
    assert!(!held.lacks(&names("a"), Millis(0)) && held.lacks(&names("b"), Millis(0)));
    let (renewal, expiring) = (year - SERVER_CERTIFICATE_RENEWAL, year - SERVER_CERTIFICATE_EXPIRING);
    assert!(!held.lacks(&names("a"), Millis(renewal - 1)) && held.lacks(&names("a"), Millis(renewal)));
    assert!(!held.expiring(Millis(expiring - 1)) && held.expiring(Millis(expiring)));
}

#[test]
fn a_certificate_fits_the_time_of_its_command() {
    let now = Millis(1_000 * Millis::DAY);
    let dated = |from: u64, life: u64| IdCertificate {
        serial: [1; 16],
        key_hash: [2; 32],
        not_before: Millis(from),
        not_after: Millis(from + life),
    };
    let from = now.0 - CERTIFICATE_BACKDATE;
    assert!(check_certificate(&dated(from, CERTIFICATE_LIFE), now).is_ok());
    for (from, life) in [(from, 0), (from, 2 * CERTIFICATE_LIFE), (0, CERTIFICATE_LIFE), (2 * from, 1)] {
        assert!(check_certificate(&dated(from, life), now).is_err(), "{from} {life}");
    }
}
