//! Central's keys: vendor root, issuing CA and document signer. Each key is in its own file with mode 0600. Issuing CA
//! and signer are numbered, so that new ones can replace them while the old signatures stay valid.

use crate::ownership::give_to_owner;
use crate::root_key::{ROOT_SUFFIX, root_key_text};
use documents::CENTRAL_URI;
use license::{CERTIFICATE_BACKDATE, Millis};
use pki::ca;
use pki::ca::{Authority, Leaf, Purpose};
use pki::jws::{Algorithm, SigningKey};
use pki::seal::write_secret;
use pki::tls::Identity;
use pki::{PkiError, chain, random};
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// Products trust this root for their whole life.
const ROOT_DAYS: u64 = 30 * 365;
const ISSUING_DAYS: u64 = 20 * 365;
const ACCOUNT_DAYS: u64 = 10 * 365;
const SIGNER_DAYS: u64 = 10 * 365;
/// The life of a server's certificate for products. The server requests a new one four months before it ends.
const SERVER_DAYS: u64 = 365;
/// Created at each start and each day, so its life is short.
const TLS_DAYS: u64 = 30;

const ROOT_CERT: &str = "vendor-root.pem";
const ROOT_KEY: &str = "root-key.pem";

/// The keys with which central signs while it runs. The key of the vendor root is not one of them: it can be kept
/// offline, and is needed only for a new issuing CA.
#[derive(Debug)]
pub struct Keys {
    root: Vec<u8>,
    issuing: Authority,
    signer: SigningKey,
    signer_cert: Vec<u8>,
}

impl Keys {
    pub const FIRST: u32 = 1;

    /// Creates all keys in `dir`, which must exist and have no keys. The key of the vendor root
    /// goes to the file `root_key`.
    ///
    /// # Errors
    /// When a file already exists or cannot be written.
    pub fn create(dir: &Path, root_key: &Path, name: &str, now: Millis) -> Result<Self, PkiError> {
        let root = Authority::self_signed(&format!("{name}{ROOT_SUFFIX}"), ROOT_DAYS, now)?;
        // The certificate first: after a crash, it tells whose key this is.
        write_cert(&dir.join(ROOT_CERT), root.cert_der())?;
        write_secret(root_key, root_key_text(&root).as_bytes())?;
        Self::issue(dir, &root, Self::FIRST, name, now)
    }

    /// As [`Self::create`], below an existing vendor root, whose key stays where it is.
    pub(crate) fn create_below(dir: &Path, root: &Authority, name: &str, now: Millis) -> Result<Self, PkiError> {
        write_cert(&dir.join(ROOT_CERT), root.cert_der())?;
        Self::issue(dir, root, Self::FIRST, name, now)
    }

    /// Creates the issuing CA and the document signer with this `number` below `root`, in their own files. The current
    /// ones do not change. Files of an earlier attempt are replaced.
    ///
    /// # Errors
    /// When a file cannot be written.
    pub fn issue(dir: &Path, root: &Authority, number: u32, name: &str, now: Millis) -> Result<Self, PkiError> {
        let keys = Self::generate(root, number, name, now)?;
        let files = Files::of(dir, number);
        for path in files.all() {
            match std::fs::remove_file(path) {
                Err(e) if e.kind() != std::io::ErrorKind::NotFound => return Err(io("replacing", path, e)),
                _ => {}
            }
        }
        write_cert(&files.issuing_cert, keys.issuing.cert_der())?;
        write_cert(&files.signer_cert, &keys.signer_cert)?;
        // Write this key last, because this also makes the names of all files durable.
        write_secret(&files.issuing_key, keys.issuing.key_pkcs8())?;
        write_secret(&files.signer_key, &keys.signer.to_pkcs8_der()?)?;
        // A rollover writes these files beside a running central, so without opening the store.
        give_to_owner(dir).map_err(|e| io("giving the keys to the owner of", dir, e))?;
        Ok(keys)
    }

    /// As [`Self::issue`], but only in memory.
    pub(crate) fn generate(root: &Authority, number: u32, name: &str, now: Millis) -> Result<Self, PkiError> {
        let issuing_key = SigningKey::generate(Algorithm::Es256)?;
        let issuing_name = match number {
            Self::FIRST => format!("{name} Issuing CA"),
            _ => format!("{name} Issuing CA {number}"),
        };
        let issuing_csr = ca::csr(&issuing_key, &issuing_name)?;
        // The only CA allowed below it is the account CA.
        let issuing_cert = root.issue_ca(&issuing_csr, &issuing_name, now, ISSUING_DAYS, 1)?;
        let issuing = Authority::from_parts(issuing_cert, issuing_key.to_pkcs8_der()?)?;
        let signer = SigningKey::generate(Algorithm::EdDsa)?;
        let leaf = Leaf {
            common_name: format!("{name} Documents"),
            purpose: Purpose::DocumentSigner,
            hosts: Vec::new(),
            uris: vec![CENTRAL_URI.into()],
            crl: None,
            serial: random::bytes(),
            not_before: backdated(now),
            not_after: now.plus(SIGNER_DAYS * Millis::DAY),
        };
        let signer_cert = issuing.issue_leaf(&ca::csr(&signer, &leaf.common_name)?, &leaf)?;
        Ok(Self { root: root.cert_der().to_vec(), issuing, signer, signer_cert })
    }

    /// Reads the keys with the issuing CA `number` from `dir`, but not the key of the root.
    ///
    /// # Errors
    /// When a file is missing or cannot be used.
    pub fn load(dir: &Path, number: u32) -> Result<Self, PkiError> {
        let files = Files::of(dir, number);
        Ok(Self {
            root: read_cert(&dir.join(ROOT_CERT))?,
            issuing: Authority::from_parts(read_cert(&files.issuing_cert)?, read_key(&files.issuing_key)?)?,
            signer: SigningKey::from_pkcs8_der(&read_key(&files.signer_key)?)?,
            signer_cert: read_cert(&files.signer_cert)?,
        })
    }

    /// The vendor root of the central in `dir`, with its key from the file `root_key`.
    ///
    /// # Errors
    /// When the file has no key, or the key of something else.
    pub fn root_authority(dir: &Path, root_key: &Path) -> Result<Authority, PkiError> {
        let cert = read_cert(&dir.join(ROOT_CERT))?;
        let unusable = |why: String| io("reading", root_key, std::io::Error::other(why));
        let file = input::file::bytes(root_key, input::pem::MAX_FILE).map_err(|why| unusable(why.to_string()))?;
        let key = pki::bundle::private_key(&Zeroizing::new(file), "").map_err(|why| unusable(why.to_string()))?;
        if ca::certificate_key(&cert)? != SigningKey::from_pkcs8_der(&key)?.public_key() {
            return Err(PkiError::Key("it is not the vendor root's"));
        }
        Authority::from_parts(cert, key)
    }

    /// Checks that products and on-prem servers that know only the vendor root trust these keys.
    ///
    /// # Errors
    /// When they would not trust them.
    pub fn check(&self, now: Millis) -> Result<(), PkiError> {
        let above = [self.issuing.cert_der().to_vec()];
        chain::verify(&self.signer_cert, &above, std::slice::from_ref(&self.root), now, chain::Use::DocumentSigner)
    }

    /// Removes the private keys with this `number`, which are no longer needed. The certificates stay.
    ///
    /// # Errors
    /// When a key cannot be removed.
    pub fn forget(dir: &Path, number: u32) -> Result<(), PkiError> {
        let files = Files::of(dir, number);
        for path in [&files.issuing_key, &files.signer_key] {
            std::fs::remove_file(path).map_err(|e| io("removing", path, e))?;
        }
        Ok(())
    }

    /// The certificate of the issuing CA, as DER.
    #[must_use]
    pub fn issuing(&self) -> &[u8] {
        self.issuing.cert_der()
    }

    /// The file with the certificate of the vendor root, which on-prem servers and products import.
    #[must_use]
    pub fn root_file(dir: &Path) -> PathBuf {
        dir.join(ROOT_CERT)
    }

    /// Whether central needs the file with this name to sign.
    pub(crate) fn is_needed(name: &str) -> bool {
        let number = name.rsplit(['-', '.']).nth(1).and_then(|number| number.parse().ok());
        let is_numbered = |number| Self::file_names(number).contains(&PathBuf::from(name));
        name == ROOT_CERT || number.is_some_and(is_numbered)
    }

    /// The names of the files of the issuing CA `number` and its document signer.
    pub(crate) fn file_names(number: u32) -> [PathBuf; 4] {
        Files::of(Path::new(""), number).all().map(Path::to_owned)
    }

    /// The file with the key of the vendor root, if that key is in central's directory.
    #[must_use]
    pub fn root_key_file(dir: &Path) -> PathBuf {
        dir.join(ROOT_KEY)
    }

    /// The certificate of the vendor root, as DER.
    #[must_use]
    pub fn root(&self) -> &[u8] {
        &self.root
    }

    #[must_use]
    pub fn fingerprint(&self) -> String {
        ca::fingerprint(&self.root)
    }

    /// The key that signs responses, and its chain without the root.
    #[must_use]
    pub fn signer(&self) -> (&SigningKey, [&[u8]; 2]) {
        (&self.signer, [&self.signer_cert, self.issuing.cert_der()])
    }

    /// Certifies the CA of the account with the number `id` and this `name`. Returns account CA,
    /// issuing CA and vendor root.
    ///
    /// # Errors
    /// When the request is malformed.
    pub fn certify_account(&self, ca_csr: &[u8], id: u64, name: &str, now: Millis) -> Result<Vec<Vec<u8>>, PkiError> {
        let cert = self.issuing.issue_account_ca(ca_csr, &format!("Account {name}"), id, now, ACCOUNT_DAYS)?;
        Ok(vec![cert, self.issuing.cert_der().to_vec(), self.root.clone()])
    }

    /// As [`tls_issuer`], but certified by the issuing CA, whose certificate it returns too. A further CA below it,
    /// such as that of a server for its addresses, does not lead to the vendor root.
    pub(crate) fn tls_issuer_below_root(&self, uid: &str, now: Millis) -> Result<(Authority, Vec<u8>), PkiError> {
        let (key, name) = (SigningKey::generate(Algorithm::Es256)?, format!("License Server {uid}"));
        let certificate = self.issuing.issue_ca(&ca::csr(&key, &name)?, &name, now, ROOT_DAYS, 1)?;
        Ok((Authority::from_parts(certificate, key.to_pkcs8_der()?)?, self.issuing.cert_der().to_vec()))
    }

    /// Creates a certificate for central's HTTPS port with these `hosts` (names or addresses).
    ///
    /// # Errors
    /// When a host cannot be in a certificate.
    pub fn tls_identity(&self, hosts: &[String], now: Millis) -> Result<Identity, PkiError> {
        let key = SigningKey::generate(Algorithm::Es256)?;
        let common_name = hosts.first().map_or("central", String::as_str);
        let leaf = server(common_name, hosts, now, TLS_DAYS);
        let cert = self.issuing.issue_leaf(&ca::csr(&key, &leaf.common_name)?, &leaf)?;
        Ok(Identity { chain: vec![cert, self.issuing.cert_der().to_vec()], key_pkcs8: key.to_pkcs8_der()? })
    }
}

/// Creates the authority that issues the certificate of the server `uid` for products.
///
/// # Errors
/// When no key can be created.
pub fn tls_issuer(uid: &str, secret: &[u8], now: Millis) -> Result<Authority, PkiError> {
    Authority::derived(secret, &format!("License Server {uid}"), ROOT_DAYS, now)
}

/// Issues the certificate of a server for products. Returns it with that of its issuer, and a CA certificate for the
/// same key. With that one, the server certifies a new address itself, so products need only one authority.
///
/// # Errors
/// When the request is malformed, or a host cannot be in a certificate.
pub fn certify_server(
    issuer: &Authority,
    csr: &[u8],
    common_name: &str,
    hosts: &[String],
    now: Millis,
) -> Result<[Vec<u8>; 3], PkiError> {
    let delegate = issuer.issue_ca(csr, "License Server Addresses", now, SERVER_DAYS, 0)?;
    let leaf = server(common_name, hosts, now, SERVER_DAYS);
    Ok([issuer.issue_leaf(csr, &leaf)?, issuer.cert_der().to_vec(), delegate])
}

fn server(common_name: &str, hosts: &[String], now: Millis, days: u64) -> Leaf {
    Leaf {
        common_name: common_name.to_owned(),
        purpose: Purpose::Server,
        hosts: hosts.to_vec(),
        uris: Vec::new(),
        crl: None,
        serial: random::bytes(),
        not_before: backdated(now),
        not_after: now.plus(days * Millis::DAY),
    }
}

/// The files of one issuing CA and its document signer.
struct Files {
    issuing_cert: PathBuf,
    issuing_key: PathBuf,
    signer_cert: PathBuf,
    signer_key: PathBuf,
}

impl Files {
    fn of(dir: &Path, number: u32) -> Self {
        let file = |what: &str, end: &str| dir.join(format!("{what}-{number}.{end}"));
        Self {
            issuing_cert: file("issuing-ca", "pem"),
            issuing_key: file("issuing-ca", "key"),
            signer_cert: file("signer", "pem"),
            signer_key: file("signer", "key"),
        }
    }

    fn all(&self) -> [&Path; 4] {
        [&self.issuing_cert, &self.issuing_key, &self.signer_cert, &self.signer_key]
    }
}

fn backdated(now: Millis) -> Millis {
    Millis(now.0.saturating_sub(CERTIFICATE_BACKDATE))
}

/// Syncs the file: central may acknowledge a change only if its certificates survive a power cut.
fn write_cert(path: &Path, der: &[u8]) -> Result<(), PkiError> {
    let write = || -> std::io::Result<()> {
        let mut file = File::create(path)?;
        file.write_all(ca::certificates_pem([der]).as_bytes())?;
        file.sync_all()
    };
    write().map_err(|source| io("writing", path, source))
}

fn read_cert(path: &Path) -> Result<Vec<u8>, PkiError> {
    let pem = std::fs::read(path).map_err(|source| io("reading", path, source))?;
    let certs = ca::certificates_from_pem(&pem)?;
    certs.into_iter().next().ok_or_else(|| PkiError::Certificate(format!("{} holds none", path.display())))
}

fn read_key(path: &Path) -> Result<Zeroizing<Vec<u8>>, PkiError> {
    std::fs::read(path).map(Zeroizing::new).map_err(|source| io("reading", path, source))
}

fn io(what: &str, path: &Path, source: std::io::Error) -> PkiError {
    PkiError::Io { what: format!("{what} {}", path.display()), source }
}
