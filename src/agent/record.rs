//! The files of an agent: its keys, and one JSON file that is always replaced as a whole.

use super::AgentError;
use super::files::Written;
use super::reports::Usage;
use super::seats::Sent;
use super::time::ServerTime;
use super::trust::{RootPin, Trust};
use crate::message::{
    AuthorizationStatus, AuthorizedAnswer, DeviceMember, LicenseAnswer, LicenseCount, RefusedLicense, UdiMember,
};
use fs4::{FileExt, TryLockError};
use license::Millis;
use pki::jws::{Algorithm, SigningKey};
use pki::seal::write_secret;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use url::Url;

pub(super) const RECORD: &str = "agent.json";
const KEY: &str = "key.pk8";
/// The key of a renewal that has started. It replaces `KEY` when the server has certified it.
const NEXT_KEY: &str = "key-next.pk8";
const LOCK: &str = "lock";
/// The format of the record. A record with another format is refused.
const FORMAT: u32 = 1;

/// The address of the server and what the agent trusts. A given value replaces the stored one.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// URLs of the license server. The agent tries them in turn.
    pub urls: Vec<Url>,
    /// The authorities that may issue the server's TLS certificate: PEM, or fingerprints (`sha256:…`).
    pub tls_ca_pem: Option<String>,
    /// The vendor root at which the chain of each answer must end.
    pub root: Option<RootPin>,
    /// HTTP proxy, with its port.
    pub proxy: Option<Url>,
    /// Do not send the host name. `None` keeps the stored value.
    pub private: Option<bool>,
    /// For a product that is a cluster: the device on which this agent runs, if another one has registered.
    pub device: Option<UdiMember>,
    /// The user of the product: a name or a pseudonym. Empty: none.
    pub user: Option<String>,
    /// The group of products for which an administrator can reserve seats. Empty: none.
    pub label: Option<String>,
}

/// The identity of the product.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Product {
    /// Unique device identity: product id and serial number.
    pub pid: String,
    pub sn: String,
    pub product_type: String,
    pub software_version: String,
    pub host_name: Option<String>,
    /// For a product that is a cluster and registers once for all its devices: the other devices.
    #[serde(default)]
    pub devices: Vec<DeviceMember>,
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
    },
    RenewAuthorization,
    RenewId {
        csr: String,
        new_key: bool,
    },
    Deregister,
}

impl Wanted {
    pub(super) const fn authorize(licenses: Vec<LicenseCount>) -> Self {
        Self::Authorize { licenses, borrow_days: None }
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
}

/// Everything except the keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    format: u32,
    /// When this state was created. The evaluation period starts here.
    pub started: u64,
    pub urls: Vec<Url>,
    pub tls_ca_pem: String,
    pub proxy: Option<Url>,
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
    /// The start of the leases.
    #[serde(default)]
    pub leased: Sent,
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
    #[serde(default)]
    pub label: String,
    #[serde(default)]
    pub device: Option<UdiMember>,
}

impl Record {
    fn new(now: Millis) -> Self {
        Self { format: FORMAT, started: now.0, ..Self::default() }
    }

    pub(super) fn merge(&mut self, settings: Settings, product: Option<Product>) -> Result<(), AgentError> {
        if !settings.urls.is_empty() {
            self.urls = settings.urls;
        }
        if let Some(pem) = settings.tls_ca_pem {
            self.tls_ca_pem = pem;
        }
        if let Some(pin) = settings.root {
            self.trust.pin(pin)?;
        }
        if settings.proxy.is_some() {
            self.proxy = settings.proxy;
        }
        let (user, label) = (settings.user.unwrap_or(self.user.clone()), settings.label.unwrap_or(self.label.clone()));
        // The next request can give back what the product has received for the old ones.
        if (&user, &label) != (&self.user, &self.label) {
            self.keep_seats(&[]);
            self.pending.take_if(|pending| !pending.wanted.must_be_settled());
        }
        (self.user, self.label) = (user, label);
        self.device = settings.device.or(self.device.take());
        self.private = settings.private.unwrap_or(self.private);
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
        if product.is_some() {
            self.product = product;
        }
        Ok(())
    }

    /// The licenses of the last authorization.
    pub(super) fn licenses(&self) -> &[LicenseAnswer<'static>] {
        self.authorization.as_ref().map_or(&[], |authorization| &authorization.licenses)
    }

    pub(super) fn borrowed(&self) -> Vec<LicenseCount> {
        self.licenses().iter().filter(|license| license.borrowed_until.is_some()).map(LicenseAnswer::counted).collect()
    }

    pub(super) fn next_contact(&self) -> u64 {
        self.authorization.as_ref().map_or(u64::MAX, |authorization| authorization.next_contact)
    }

    pub(super) fn wanted(&self) -> Vec<LicenseCount> {
        self.wanted.clone().unwrap_or_else(|| self.licenses().iter().map(LicenseAnswer::counted).collect())
    }

    /// Whether the product wants more than it has.
    pub(super) fn lacks(&self) -> bool {
        let has = |wanted: &LicenseCount| self.licenses().iter().any(|license| license.counted() == *wanted);
        self.wanted.iter().flatten().any(|wanted| wanted.count > 0 && !has(wanted))
    }

    pub(super) fn contacted(&mut self, at: u64) {
        self.last_contact = Some(at);
        self.last_failure = None;
        self.silent_since = None;
    }

    pub(super) fn forget_registration(&mut self) {
        self.registration = None;
        self.authorization = None;
        self.pending = None;
        self.wanted = None;
        self.written.retain(Written::is_report);
        self.number = 0;
    }
}

/// The folder, locked by this process.
#[derive(Debug)]
pub(super) struct StateDir {
    path: PathBuf,
    _lock: File,
}

impl StateDir {
    pub(super) fn open(path: &Path, now: Millis) -> Result<(Self, Record), AgentError> {
        let at = |e: std::io::Error| AgentError::State { path: path.to_owned(), why: e.to_string() };
        fs::create_dir_all(path).map_err(at)?;
        let lock = File::options().create(true).truncate(false).write(true).open(path.join(LOCK)).map_err(at)?;
        FileExt::try_lock(&lock).map_err(|e| match e {
            TryLockError::WouldBlock => AgentError::Locked { path: path.to_owned() },
            TryLockError::Error(e) => at(e),
        })?;
        let dir = Self { path: path.to_owned(), _lock: lock };
        let record = match fs::read(dir.path.join(RECORD)) {
            Ok(json) => dir.parse(&json)?,
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => Record::new(now),
            Err(e) => return Err(at(e)),
        };
        dir.ensure_key(KEY)?;
        Ok((dir, record))
    }

    fn parse(&self, json: &[u8]) -> Result<Record, AgentError> {
        let record: Record = serde_json::from_slice(json).map_err(|e| self.broken(RECORD, &e.to_string()))?;
        if record.format != FORMAT {
            return Err(self.broken(RECORD, &format!("it has format {}, this program reads {FORMAT}", record.format)));
        }
        Ok(record)
    }

    /// Replaces the record safely: it writes a new file, syncs it to disk, and then renames it.
    pub(super) fn save(&self, record: &Record) -> Result<(), AgentError> {
        let write = || -> std::io::Result<()> {
            let mut file = tempfile::NamedTempFile::new_in(&self.path)?;
            serde_json::to_writer_pretty(&mut file, record)?;
            file.flush()?;
            file.as_file().sync_all()?;
            file.persist(self.path.join(RECORD)).map_err(|e| e.error)?;
            self.sync()
        };
        write().map_err(|e| self.broken(RECORD, &e.to_string()))
    }

    /// The current key.
    pub(super) fn key(&self) -> Result<SigningKey, AgentError> {
        self.load_key(KEY)
    }

    /// The key of the renewal that has started. The first call creates it.
    pub(super) fn next_key(&self) -> Result<SigningKey, AgentError> {
        self.ensure_key(NEXT_KEY)?;
        self.load_key(NEXT_KEY)
    }

    /// The same key, if a renewal has started. The server may already know this product by it.
    pub(super) fn begun_key(&self) -> Result<Option<SigningKey>, AgentError> {
        self.path.join(NEXT_KEY).exists().then(|| self.load_key(NEXT_KEY)).transpose()
    }

    pub(super) fn promote_next_key(&self) -> Result<(), AgentError> {
        let (from, to) = (self.path.join(NEXT_KEY), self.path.join(KEY));
        fs::rename(from, to).and_then(|()| self.sync()).map_err(|e| self.broken(NEXT_KEY, &e.to_string()))
    }

    fn ensure_key(&self, name: &str) -> Result<(), AgentError> {
        let path = self.path.join(name);
        if !path.exists() {
            write_secret(&path, &SigningKey::generate(Algorithm::EdDsa)?.to_pkcs8_der()?)?;
        }
        Ok(())
    }

    fn load_key(&self, name: &str) -> Result<SigningKey, AgentError> {
        let der = fs::read(self.path.join(name)).map_err(|e| self.broken(name, &e.to_string()))?;
        Ok(SigningKey::from_pkcs8_der(&zeroize::Zeroizing::new(der))?)
    }

    fn sync(&self) -> std::io::Result<()> {
        File::open(&self.path)?.sync_all()
    }

    fn broken(&self, name: &str, why: &str) -> AgentError {
        AgentError::State { path: self.path.join(name), why: why.to_owned() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json_files::readable;

    #[test]
    fn a_record_is_kept_and_only_one_agent_uses_the_folder() {
        let folder = tempfile::tempdir().unwrap();
        let (dir, mut record) = StateDir::open(folder.path(), Millis(5)).unwrap();
        record.number = 7;
        record.pending = Some(Pending { number: 7, wanted: Wanted::RenewId { csr: "x".into(), new_key: true } });
        dir.save(&record).unwrap();
        let key = dir.key().unwrap().public_key();
        assert!(matches!(StateDir::open(folder.path(), Millis(6)), Err(AgentError::Locked { .. })));
        drop(dir);
        let (dir, again) = StateDir::open(folder.path(), Millis(6)).unwrap();
        assert_eq!(again, record);
        assert_eq!(dir.key().unwrap().public_key(), key);
        let next = dir.next_key().unwrap().public_key();
        assert_eq!(dir.next_key().unwrap().public_key(), next);
        dir.promote_next_key().unwrap();
        assert_eq!(dir.key().unwrap().public_key(), next);
    }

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
        readable::<Wanted>(r#"{"type":"renew-id","csr":"AQ==","new_key":true}"#);
    }

    #[test]
    fn another_format_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let (dir, record) = StateDir::open(folder.path(), Millis(5)).unwrap();
        dir.save(&Record { format: 2, ..record }).unwrap();
        drop(dir);
        let error = StateDir::open(folder.path(), Millis(6)).unwrap_err();
        assert!(error.to_string().contains("format 2"), "{error}");
    }
}
