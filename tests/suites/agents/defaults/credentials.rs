//! The token and the admin identity of a year. The administrator ignores their warnings.

use super::Year;
use super::site::Site;
use jiff::ToSpan;
use jiff::civil::Date;
use testkit::cluster::text;
use testkit::wait::{PATIENCE, poll};

/// Something that was created without options, and has not expired yet.
pub struct Credential {
    /// How its alert begins.
    subject: &'static str,
    expires: Date,
}

pub fn create(site: &Site) -> Vec<Credential> {
    site.run(&format!("admin-identity create ops --role read-only --out {}", site.path("ops.pem").display()));
    let checks = site.json("doctor").to_string();
    let all = [("Token", "token list"), ("The admin identity", "admin-identity list")].map(|(subject, list)| {
        let rows = site.json(list);
        // The token that `connect` has created never expires.
        let expiring = rows.as_array().unwrap().iter().find(|row| row["expires"].is_string()).unwrap();
        let expires: Date = text(expiring, "expires")[..10].parse().unwrap();
        assert!(checks.contains(subject) && checks.contains(&expires.to_string()), "{checks}");
        Credential { subject, expires }
    });
    all.into()
}

impl Credential {
    pub fn may_warn(&self, message: &str, today: Date) -> bool {
        let is_own = message.starts_with(self.subject) && message.contains(&self.expires.to_string());
        is_own && today + 23.days() >= self.expires
    }

    /// Ten days include a working day that is a week ahead.
    pub fn has_warned(&self, alerts: &[(String, String)], today: Date) -> bool {
        today + 10.days() < self.expires || alerts.iter().any(|(_, message)| self.may_warn(message, today))
    }
}

impl Year {
    /// The first rejected desktop raises an alert, whose advice repairs the deployed connection string.
    pub fn let_credentials_expire(&mut self, today: Date) {
        let expired: Vec<_> = self.credentials.extract_if(.., |one| one.expires <= today).collect();
        if expired.iter().all(|one| one.subject != "Token") {
            return;
        }
        assert!(!self.site.admits_a_newcomer());
        for list in ["license demand", "report show denials --unmet"] {
            assert!(self.site.run(list).contains("Token "), "{list}");
        }
        let alert = poll(PATIENCE, || {
            self.site.json("alert list").as_array()?.iter().find(|alert| alert["kind"] == "token-rejected").cloned()
        });
        let action = text(&alert.expect("an alert about the rejection"), "action");
        self.site.run(action.split('`').find_map(|part| part.strip_prefix("licraft ")).unwrap());
        assert!(self.site.admits_a_newcomer());
    }
}
