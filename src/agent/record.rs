//! What the agent stores: one JSON object, which is always replaced as a whole.

use crate::files::Written;
use crate::message::{AuthorizationStatus, AuthorizedAnswer, LicenseAnswer, LicenseCount, RefusedLicense, UdiMember};
use crate::reports::Usage;
use crate::signed::Signed;
use crate::time::ServerTime;
use crate::trust::Trust;
use crate::{AgentError, Now, Product, RootPin, Settings, Setup};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use crypto::jws::{Algorithm, SigningKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A record with another format is refused.
const FORMAT: u32 = 2;
/// A default serial number is this many bytes in hexadecimal digits.
pub(super) const DEFAULT_SN_BYTES: usize = 8;

pub(super) fn random_serial_number() -> String {
    hex::encode(crypto::random::bytes::<DEFAULT_SN_BYTES>())
}

/// A private key, stored as base64 of PKCS#8.
#[derive(Clone, Debug)]
pub(super) struct Key(pub Arc<SigningKey>);

impl Key {
    pub(super) fn generate() -> Result<Self, AgentError> {
        Ok(Self(SigningKey::generate(Algorithm::EdDsa)?.into()))
    }
}

impl Serialize for Key {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        STANDARD.encode(self.0.to_pkcs8_der().map_err(serde::ser::Error::custom)?).serialize(to)
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let der = STANDARD.decode(String::deserialize(from)?).map_err(serde::de::Error::custom)?;
        Ok(Self(SigningKey::from_pkcs8_der(&der).map_err(serde::de::Error::custom)?.into()))
    }
}

/// The current registration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Registration {
    pub instance: String,
    pub account: String,
    pub virtual_account: String,
    pub registered: u64,
    pub export_controlled: bool,
    pub certificate: CertificateRecord,
}

/// The ID certificate with its dates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CertificateRecord {
    /// base64 of DER.
    pub der: String,
    pub not_before: u64,
    pub not_after: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Authorization {
    pub status: AuthorizationStatus,
    pub licenses: Vec<LicenseAnswer<'static>>,
    pub authorized: u64,
    pub next_contact: u64,
    pub expires: u64,
    pub enforce_from: Option<u64>,
    #[serde(default)]
    pub refused: Vec<RefusedLicense>,
    #[serde(default)]
    pub link: Option<String>,
    /// A request to borrow has no answer yet. Licenses without a lease or a date end at this time.
    pub limit: Option<u64>,
    #[serde(default)]
    pub signed: Option<Box<Signed>>,
}

impl From<AuthorizedAnswer<'static>> for Authorization {
    fn from(answer: AuthorizedAnswer<'static>) -> Self {
        Self {
            status: answer.status,
            licenses: answer.licenses,
            authorized: answer.authorized,
            next_contact: answer.next_contact,
            expires: answer.expires,
            enforce_from: answer.enforce_from,
            refused: answer.refused,
            link: answer.link,
            limit: None,
            signed: None,
        }
    }
}

/// The type and content of a numbered request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub(super) enum Wanted {
    Authorize {
        licenses: Vec<LicenseCount>,
        #[serde(default)]
        borrow_days: Option<u64>,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        ends_borrowing: bool,
    },
    RenewAuthorization,
    RenewId {
        new_key: bool,
    },
    Deregister,
}

impl Wanted {
    pub(super) const fn authorize(licenses: Vec<LicenseCount>) -> Self {
        Self::Authorize { licenses, borrow_days: None, ends_borrowing: false }
    }

    /// Whether the outcome must be known before the next request. After a lost answer to one of these, the agent does
    /// not know which key is valid, or whether it is registered. A newer request simply replaces the others.
    pub(super) const fn must_be_settled(&self) -> bool {
        matches!(self, Self::RenewId { .. } | Self::Deregister)
    }

    pub(super) const fn name(&self) -> &'static str {
        match self {
            Self::Authorize { .. } => "authorize",
            Self::RenewAuthorization => "renew-authorization",
            Self::RenewId { .. } => "renew-id",
            Self::Deregister => "deregister",
        }
    }
}

/// A request that was sent, or may have been sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Pending {
    pub number: u64,
    pub wanted: Wanted,
    /// Its repeats wait, too, even after the time limit: a server that has not seen the wait would grant overage.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Record {
    format: u32,
    pub key: Option<Key>,
    /// It replaces `key` when the server has certified it.
    pub next_key: Option<Key>,
    /// When this state was created. The evaluation period starts here.
    pub started: u64,
    /// Those that the operator gave.
    pub urls: Vec<String>,
    #[serde(default)]
    pub learned: crate::addresses::Learned,
    pub tls_ca_pem: String,
    /// The fingerprints that replace `tls_ca_pem` since the server has rotated its keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub learned_tls_ca: Option<String>,
    /// The operator has named another server or CA since the last contact.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_untried_server: bool,
    pub proxy: Option<String>,
    pub private: bool,
    pub product: Option<Product>,
    pub trust: Trust,
    pub registration: Option<Registration>,
    /// The highest request number used.
    pub number: u64,
    pub pending: Option<Pending>,
    pub authorization: Option<Authorization>,
    pub last_contact: Option<u64>,
    pub last_failure: Option<(u64, String)>,
    /// The time since which no server has answered.
    #[serde(default)]
    pub silent_since: Option<u64>,
    /// The licenses that the product wants. It can have fewer.
    #[serde(default)]
    pub wanted: Option<Vec<LicenseCount>>,
    /// The server may count other licenses than the last answer has.
    #[serde(default)]
    pub in_doubt: bool,
    /// The start of the leases.
    #[serde(default)]
    pub lease_start: Option<Now>,
    #[serde(default)]
    pub time: ServerTime,
    /// The token of a registration without an outcome, and whether it has a new key.
    #[serde(default)]
    pub registering: Option<(String, bool)>,
    #[serde(default)]
    pub written: Vec<Written>,
    #[serde(default)]
    pub usage: Usage,
    #[serde(default)]
    pub user: String,
    /// `user` is a login name, and not a setting.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub user_is_login: bool,
    /// The product's host name is that of the machine on which it has registered, and not a setting.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub host_is_default: bool,
    /// The serial number is a setting. Older agents have not recorded this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_own_sn: bool,
    /// No process has had a host name to send, so the server has none to forget. Older agents have not recorded this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub never_had_host: bool,
    #[serde(skip)]
    pub local: crate::LocalIdentity,
    #[serde(default)]
    pub label: String,
    /// `label` comes from the environment, and is not a setting.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub label_is_default: bool,
    #[serde(default)]
    pub device: Option<UdiMember>,
    #[serde(default)]
    pub release_date: Option<String>,
    /// The product has named its vendor, so a license needs a proof. Never stored: the customer can change the state.
    #[serde(skip)]
    pub needs_proof: bool,
    /// That proof must not have expired.
    #[serde(skip)]
    pub require_proof: bool,
    /// Every license ends after its term and its grace period, whatever its policy.
    #[serde(skip)]
    pub enforces: bool,
    /// The saved state has another user or label.
    #[serde(skip)]
    pub renamed: bool,
    #[serde(skip)]
    pub queue: Option<crate::queue::Queue>,
    /// For a job: its token, with which it comes back if the server has forgotten it. Empty before it registers.
    #[serde(skip)]
    pub job: Option<String>,
    /// The SHA-256 of the token and the identity in the last registration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registered_with: Option<String>,
    #[serde(skip)]
    pub claims: crate::claims::Claims,
    /// The version and release date of this process. The state has those of the process that has started first.
    #[serde(skip)]
    pub own_release: (Option<String>, Option<String>),
    /// The licenses that were counted by run when the product last requested them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub run_tags: BTreeSet<String>,
    #[serde(skip)]
    pub parent: Option<crate::runs::Parent>,
}

impl Record {
    pub(super) fn new(key: Key, now: Now) -> Self {
        Self { format: FORMAT, key: Some(key), started: now.wall, never_had_host: true, ..Self::default() }
    }

    pub(super) fn read(state: &[u8]) -> Result<Self, AgentError> {
        #[derive(Deserialize)]
        struct Versioned {
            format: u32,
        }
        let damaged = |error| {
            AgentError::State(format!(
                "it is damaged ({error}); restore it, or delete it and let an administrator remove the instance"
            ))
        };
        match serde_json::from_slice(state).map_err(damaged)? {
            Versioned { format: FORMAT } => serde_json::from_slice(state).map_err(damaged),
            Versioned { format } => Err(AgentError::State(match format > FORMAT {
                true => format!("a newer agent has written it (format {format}); update the product"),
                false => format!("an older agent has written it (format {format}); open its folder, which converts it"),
            })),
        }
    }

    /// The current key, or the next one.
    pub(super) fn key(&self, next: bool) -> Result<&SigningKey, AgentError> {
        let key = if next { &self.next_key } else { &self.key };
        key.as_ref().map(|key| &*key.0).ok_or_else(|| AgentError::State("a key is missing".into()))
    }

    pub(super) fn registration(&self) -> Result<&Registration, AgentError> {
        self.registration.as_ref().ok_or(AgentError::NotRegistered)
    }

    pub(super) fn product(&self) -> Result<&Product, AgentError> {
        self.product.as_ref().ok_or(AgentError::Incomplete { what: "the product's identity (UDI)" })
    }

    /// Opens a request with the next number, unless the same one is open.
    pub(super) fn open(&mut self, wanted: Wanted) {
        if self.pending.as_ref().is_none_or(|pending| pending.wanted != wanted) {
            self.number = self.number.saturating_add(1);
            self.pending = Some(Pending { number: self.number, wanted, waits: self.queue.is_some() });
        }
    }

    /// The software version and its release date.
    pub(super) fn release(&self) -> (Option<String>, Option<String>) {
        (self.product.as_ref().map(|product| product.software_version.clone()), self.release_date.clone())
    }

    /// Prepares a record that was just read for this process.
    pub(super) fn start(&mut self, setup: Setup, now: Now) -> Result<(), AgentError> {
        self.lease_start.take_if(|_| !setup.settings.keeps_seats);
        self.set_up(setup)?;
        if now.boot == 0 {
            (self.lease_start, self.time.ticked) = (None, None);
        }
        self.time.tick(now);
        self.check_authorization(now);
        Ok(())
    }

    pub(super) fn set_up(&mut self, mut setup: Setup) -> Result<(), AgentError> {
        let mut former_urls = Vec::new();
        if let Some(connection) = setup.connection {
            if setup.settings.urls.is_empty() && self.knows_ca(&connection.ca) {
                self.add_urls(connection.urls);
            } else if setup.settings.urls.is_empty() {
                // A rotation of the keys changes the CA in the string, so this may still be the same cluster.
                former_urls.clone_from(&self.learned.urls);
                setup.settings.urls = connection.urls;
            }
            setup.settings.tls_ca_pem.get_or_insert(connection.ca);
        }
        let before = self.release();
        let kept_date = self.release_date.take().filter(|_| setup.product.is_none());
        self.local = setup.local;
        self.needs_proof = setup.settings.root != Some(RootPin::Any);
        self.merge(setup.settings, setup.product)?;
        if self.learned.urls.is_empty() {
            self.learned.urls = former_urls;
        }
        self.never_had_host &= self.host_name().is_none();
        self.require_proof = setup.require_proof;
        self.enforces = setup.enforce == Some(true);
        self.job = setup.ephemeral.then(String::new);
        self.release_date = setup.release_date.or(kept_date).filter(|date| !date.is_empty());
        if let (Some(product), Some(version)) = (&mut self.product, setup.software_version) {
            product.software_version = version;
        }
        self.own_release = self.release();
        if let (Some(product), (Some(version), date)) = (&mut self.product, &before)
            && !self.claims.others.is_empty()
        {
            product.software_version.clone_from(version);
            self.release_date.clone_from(date);
        }
        if self.release() != before && self.registration.is_some() {
            self.in_doubt = true;
            // A repeat would get the outcome for the old version. A file that is on its way must stay valid.
            let is_file = |open: &Pending| self.written.iter().any(|file| file.number == Some(open.number));
            if let Some(open) = self.pending.take_if(|open| !open.wanted.must_be_settled() && !is_file(open)) {
                self.open(open.wanted);
            }
        }
        Ok(())
    }

    fn merge(&mut self, settings: Settings, mut product: Option<Product>) -> Result<(), AgentError> {
        if let Some(url) = settings.urls.iter().find(|url| !url.starts_with("https://")) {
            return Err(AgentError::invalid(format!("the URL {url}"), "expected https://HOST:PORT/SmartTransport"));
        }
        if !settings.urls.is_empty() {
            self.replace_urls(settings.urls);
        }
        if let Some(pem) = settings.tls_ca_pem {
            self.set_tls_ca(pem);
        }
        if let Some(pin) = settings.root.filter(|pin| *pin != RootPin::Any) {
            self.trust.pin(pin)?;
            if self.trust.signer().is_none() {
                // What another vendor has granted does not count.
                (self.authorization, self.in_doubt) = (None, self.wanted.is_some());
            }
        }
        if settings.proxy.is_some() {
            self.proxy = settings.proxy.filter(|proxy| !proxy.is_empty());
        }
        let (user, user_is_login) = self.choose_user(settings.user);
        let (label, label_is_default) = self.choose_label(settings.label);
        if (&user, &label) != (&self.user, &self.label) {
            self.renamed = true;
            self.forget_holder();
        }
        self.user_is_login = user_is_login;
        self.label_is_default = label_is_default;
        (self.user, self.label) = (user, label);
        self.device = settings.device.or(self.device.take());
        self.private = settings.private.unwrap_or(self.private);
        if product.as_ref().is_some_and(|new| !new.sn.is_empty()) {
            self.has_own_sn = !self.local.sn_is_default;
        }
        if let Some(new) = product.as_mut().filter(|new| new.sn.is_empty()) {
            let stored = self.product.as_ref().map(|old| old.sn.clone()).filter(|sn| !sn.is_empty());
            new.sn = stored.unwrap_or_else(random_serial_number);
        }
        if let (Some(old), Some(new)) = (&self.product, &product)
            && (&old.pid, &old.sn) != (&new.pid, &new.sn)
            && !self.usage.records.is_empty()
        {
            let what = format!("usage records of {}:{} are not acknowledged yet", old.pid, old.sn);
            return Err(AgentError::Invalid {
                what,
                why: "keep this product id and serial number until they are".into(),
            });
        }
        if let Some(product) = product {
            self.replace_product(product);
        }
        Ok(())
    }

    /// Before a change of the user or label: the next request can give back what was granted to the old ones.
    pub(super) fn forget_holder(&mut self) {
        self.keep_seats(&[]);
        self.pending.take_if(|pending| !pending.wanted.must_be_settled());
        self.in_doubt = self.wanted.is_some();
    }

    /// The licenses of the last authorization.
    pub(super) fn licenses(&self) -> &[LicenseAnswer<'static>] {
        self.authorization.as_ref().map_or(&[], |authorization| &authorization.licenses)
    }

    pub(super) fn borrowed(&self) -> Vec<LicenseCount> {
        self.licenses().iter().filter(|license| license.borrowed_until.is_some()).map(LicenseAnswer::counted).collect()
    }

    pub(super) fn wanted(&self) -> Vec<LicenseCount> {
        self.wanted.clone().unwrap_or_else(|| self.licenses().iter().map(LicenseAnswer::counted).collect())
    }

    /// Whether the product wants other counts than it is known to have.
    pub(super) fn differs(&self) -> bool {
        let has = |wanted: &LicenseCount| self.licenses().iter().any(|license| license.counted() == *wanted);
        let wants =
            |tag: &str| self.wanted.as_ref().is_none_or(|all| all.iter().any(|one| one.tag == tag && one.count > 0));
        self.in_doubt
            || !self.licenses().iter().all(|license| wants(&license.tag))
            || self.wanted.iter().flatten().any(|wanted| wanted.count > 0 && !has(wanted))
    }

    pub(super) fn contacted(&mut self, at: u64) {
        self.last_contact = Some(at);
        self.has_untried_server = false;
        self.last_failure = None;
        self.silent_since = None;
    }

    pub(super) fn deregistered(&mut self) {
        self.forget_registration();
        self.wanted = None;
        self.claims.own = crate::Claim::default();
    }

    /// After the next registration, the product asks again for what it wants.
    pub(super) fn forget_registration(&mut self) {
        self.registration = None;
        self.authorization = None;
        self.pending = None;
        self.queue = None;
        self.in_doubt = false;
        self.written.retain(Written::is_report);
        self.number = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fixtures::json_files::readable;

    #[test]
    fn the_record_of_the_first_version_can_be_read() {
        readable::<Record>(
            r#"{"format":1,"started":5,"urls":["https://10.0.0.12/SmartTransport"],"tls_ca_pem":"","proxy":null,
            "private":false,"product":{"pid":"P","sn":"1","product_type":"Router","software_version":"1",
            "host_name":"h","devices":[{"pid":"P","sn":"2","host_name":"i"}]},
            "trust":{"root":"AQ==","fingerprint":"ab","chain":["Ag=="],"account":"1"},
            "registration":{"instance":"1","account":"A","virtual_account":"V","registered":5,"export_controlled":false,
            "certificate":{"der":"AQ==","not_before":1,"not_after":2}},"number":7,
            "pending":{"number":7,"wanted":{"type":"authorize","licenses":[{"tag":"BASE","count":1}]}},
            "authorization":{"status":"authorized","licenses":[{"tag":"BASE","name":"Base","count":1,
            "status":"in-compliance"}],"authorized":5,"next_contact":6,"expires":7,"enforce_from":null},
            "last_contact":5,"last_failure":[6,"why"],"silent_since":6}"#,
        );
        readable::<Wanted>(r#"{"type":"renew-id","new_key":true}"#);
    }

    #[test]
    fn another_format_is_refused() {
        let error = Record::read(br#"{"format":3}"#).unwrap_err();
        assert!(error.to_string().contains("format 3"), "{error}");
    }
}
