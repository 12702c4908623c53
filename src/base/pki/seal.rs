//! Encrypts the secrets in the replicated state, with a key that only data nodes have. The witness cannot read the
//! secrets. It also cannot forge commands, because batches and snapshots have a MAC that is made with this key.
//!
//! The key can be replaced. Then the nodes have more than one key for a while, and each secret and each MAC names its
//! key. After that, only the MAC key of the old one is kept, to check the entries that are still in the log.

use super::{PkiError, random, sha256};
use arc_swap::ArcSwap;
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::hkdf::{HKDF_SHA256, Prk, Salt};
use aws_lc_rs::hmac;
use license::{BatchAuth, Seal};
use license::{Sealed, SealingKeyId};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;
use zeroize::Zeroizing;

/// Bytes of a sealing key.
pub const KEY_LEN: usize = 32;
/// The highest number of new keys that are not used yet. Each failed start of a key change leaves one.
const MAX_PENDING: usize = 4;
/// The highest number of replaced keys whose MAC key is kept. All entries in the log are newer than these. It must not
/// change, because a higher number in [`Sealer::to_bytes`] is the mark of a newer format.
const MAX_REPLACED: usize = 64;
const NONCE_LEN: usize = 12;
const ID_LEN: usize = size_of::<SealingKeyId>();
const REPLACED_LEN: usize = ID_LEN + KEY_LEN;

type KeyBytes = Zeroizing<[u8; KEY_LEN]>;

/// The sealing keys, and the keys that are derived from them. Clones are cheap and share all changes.
#[derive(Clone)]
pub struct Sealer {
    ring: Arc<ArcSwap<Ring>>,
}

/// The keys, oldest first.
#[derive(Clone)]
struct Ring {
    replaced: Vec<Arc<MacKey>>,
    keys: Vec<Arc<Key>>,
    /// The index of the key that encrypts.
    in_force: usize,
}

struct Key {
    bytes: KeyBytes,
    cipher: LessSafeKey,
    mac: Arc<MacKey>,
}

struct MacKey {
    /// The id of the sealing key from which it was derived.
    id: SealingKeyId,
    bytes: KeyBytes,
    hmac: hmac::Key,
}

impl Key {
    fn new(bytes: KeyBytes) -> Self {
        let cipher = UnboundKey::new(&AES_256_GCM, derive(&prk(&bytes), b"seal").as_ref());
        let cipher = LessSafeKey::new(cipher.expect("the key has AES-256's length"));
        let hash = sha256(&*derive(&prk(&bytes), b"id"));
        let mut id = SealingKeyId::default();
        id.copy_from_slice(&hash[..ID_LEN]);
        let mac = Arc::new(MacKey::new(id, derive(&prk(&bytes), b"batch mac")));
        Self { bytes, cipher, mac }
    }

    fn id(&self) -> SealingKeyId {
        self.mac.id
    }

    fn seal(&self, context: &str, plain: &[u8]) -> Sealed {
        let nonce: [u8; NONCE_LEN] = random::bytes();
        let mut out = plain.to_vec();
        self.cipher
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(context.as_bytes()), &mut out)
            .expect("a record is far below AES-GCM's limit");
        out.extend_from_slice(&nonce);
        out.extend_from_slice(&self.id());
        Sealed(out)
    }
}

impl MacKey {
    fn new(id: SealingKeyId, bytes: KeyBytes) -> Self {
        let hmac = hmac::Key::new(hmac::HMAC_SHA256, bytes.as_ref());
        Self { id, bytes, hmac }
    }

    /// HMAC-SHA256 (RFC 2104).
    fn seal(&self, body: &[u8]) -> Seal {
        let mut mac = [0; 32];
        mac.copy_from_slice(hmac::sign(&self.hmac, body).as_ref());
        Seal { key: self.id, mac }
    }
}

impl Ring {
    fn mac_keys(&self) -> impl Iterator<Item = &MacKey> {
        self.replaced.iter().chain(self.keys.iter().map(|key| &key.mac)).map(|key| &**key)
    }
}

fn prk(key: &KeyBytes) -> Prk {
    Salt::new(HKDF_SHA256, b"licraft sealing key").extract(key.as_ref())
}

/// Derives the key for one purpose (RFC 5869).
fn derive(prk: &Prk, purpose: &[u8]) -> KeyBytes {
    let mut out = Zeroizing::new([0; KEY_LEN]);
    prk.expand(&[purpose], HKDF_SHA256)
        .and_then(|okm| okm.fill(out.as_mut()))
        .expect("32 bytes is one HKDF-SHA256 block, always allowed");
    out
}

impl std::fmt::Debug for Sealer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Sealer")
    }
}

impl Sealer {
    /// Creates a random key.
    #[must_use]
    pub fn generate() -> Self {
        Self::from_key(fresh_key())
    }

    /// Uses the only key of a cluster whose key was never replaced.
    #[must_use]
    pub fn from_key(key: KeyBytes) -> Self {
        Self::with(vec![], vec![key])
    }

    fn with(replaced: Vec<Arc<MacKey>>, keys: Vec<KeyBytes>) -> Self {
        let keys = keys.into_iter().map(|key| Arc::new(Key::new(key))).collect();
        Self { ring: Arc::new(ArcSwap::from_pointee(Ring { replaced, keys, in_force: 0 })) }
    }

    /// Reads the result of [`Sealer::to_bytes`]. The oldest key encrypts until
    /// [`Sealer::put_in_force`] selects another one.
    ///
    /// # Errors
    /// When the bytes are not such a result, or that of a newer version.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, PkiError> {
        const WRONG: PkiError = PkiError::Key("the sealing key file is not one");
        let (count, rest) = bytes.split_first().ok_or(WRONG)?;
        if usize::from(*count) > MAX_REPLACED {
            return Err(PkiError::Newer("the sealing keys"));
        }
        let (replaced, keys) = rest.split_at_checked(usize::from(*count) * REPLACED_LEN).ok_or(WRONG)?;
        let (keys, []) = keys.as_chunks::<KEY_LEN>() else { return Err(WRONG) };
        if keys.is_empty() {
            return Err(WRONG);
        }
        let (replaced, _) = replaced.as_chunks::<REPLACED_LEN>();
        let replaced = replaced.iter().map(|known| {
            let (mut id, mut key) = (SealingKeyId::default(), Zeroizing::new([0; KEY_LEN]));
            id.copy_from_slice(&known[..ID_LEN]);
            key.copy_from_slice(&known[ID_LEN..]);
            Arc::new(MacKey::new(id, key))
        });
        Ok(Self::with(replaced.collect(), keys.iter().map(|key| Zeroizing::new(*key)).collect()))
    }

    /// All keys, for the key file, for pairing and for backups. First the number of replaced keys, each with its id and
    /// its MAC key, then the sealing keys, oldest first.
    #[must_use]
    pub fn to_bytes(&self) -> Zeroizing<Vec<u8>> {
        self.bytes(usize::MAX)
    }

    /// As [`Self::to_bytes`], but without keys that are not used yet. The new key may be meant to
    /// exclude the node that asks.
    #[must_use]
    pub fn known_to_all(&self) -> Zeroizing<Vec<u8>> {
        self.bytes(self.ring.load().in_force + 1)
    }

    /// At most `count` sealing keys.
    fn bytes(&self, count: usize) -> Zeroizing<Vec<u8>> {
        let ring = self.ring.load();
        // There are fewer than 256.
        let mut bytes = Zeroizing::new(vec![u8::try_from(ring.replaced.len()).unwrap_or_default()]);
        for known in &ring.replaced {
            bytes.extend_from_slice(&known.id);
            bytes.extend_from_slice(known.bytes.as_ref());
        }
        ring.keys.iter().take(count).for_each(|key| bytes.extend_from_slice(key.bytes.as_ref()));
        bytes
    }

    /// The key that encrypts now.
    #[must_use]
    pub fn in_force(&self) -> SealingKeyId {
        let ring = self.ring.load();
        ring.keys[ring.in_force].id()
    }

    /// Encrypts with this key from now on. Returns false, and changes nothing, if the key is not known here.
    #[must_use]
    pub fn put_in_force(&self, id: SealingKeyId) -> bool {
        let ring = self.ring.load_full();
        let Some(in_force) = ring.keys.iter().position(|key| key.id() == id) else { return false };
        if in_force != ring.in_force {
            self.ring.store(Arc::new(Ring { in_force, ..(*ring).clone() }));
        }
        true
    }

    /// Stores a key that may be used later. Returns its id.
    #[must_use]
    pub fn add(&self, key: KeyBytes) -> SealingKeyId {
        let (key, mut ring) = (Key::new(key), Ring::clone(&self.ring.load()));
        let id = key.id();
        if ring.keys.iter().all(|known| known.id() != id) {
            if ring.keys.len() > ring.in_force + MAX_PENDING {
                ring.keys.remove(ring.in_force + 1);
            }
            ring.keys.push(Arc::new(key));
            self.ring.store(Arc::new(ring));
        }
        id
    }

    /// Whether this key can encrypt and decrypt here.
    #[must_use]
    pub fn knows(&self, id: SealingKeyId) -> bool {
        self.ring.load().keys.iter().any(|key| key.id() == id)
    }

    /// Uses all keys of another data node.
    pub fn learn(&self, from: &Self) {
        self.ring.store(from.ring.load_full());
    }

    /// Deletes the keys before the current one, except their MAC keys. Returns whether there were any.
    #[must_use]
    pub fn forget_older(&self) -> bool {
        let mut ring = Ring::clone(&self.ring.load());
        if ring.in_force == 0 {
            return false;
        }
        ring.replaced.extend(ring.keys.drain(..ring.in_force).map(|key| key.mac.clone()));
        ring.replaced.drain(..ring.replaced.len().saturating_sub(MAX_REPLACED));
        ring.in_force = 0;
        self.ring.store(Arc::new(ring));
        true
    }

    /// Reads the key file that [`Sealer::save`] has written.
    ///
    /// # Errors
    /// When the file cannot be read, or is not a key file.
    pub fn load(path: &Path) -> Result<Self, PkiError> {
        let what = || format!("reading the sealing key {}", path.display());
        let bytes = Zeroizing::new(std::fs::read(path).map_err(|source| PkiError::Io { what: what(), source })?);
        Self::from_bytes(&bytes)
    }

    /// Writes the keys to a new file with mode 0600, and syncs it. It never overwrites a file.
    ///
    /// # Errors
    /// When the file exists or cannot be written.
    pub fn save(&self, path: &Path) -> Result<(), PkiError> {
        write_secret(path, &self.to_bytes())
    }

    /// Encrypts `plain` for `context`. The same context is needed to decrypt it.
    #[must_use]
    pub fn seal(&self, context: &str, plain: &[u8]) -> Sealed {
        let ring = self.ring.load();
        ring.keys[ring.in_force].seal(context, plain)
    }

    /// As [`Self::seal`], with a key that may not be used yet.
    ///
    /// # Errors
    /// When the key is not known here.
    pub fn seal_with(&self, id: SealingKeyId, context: &str, plain: &[u8]) -> Result<Sealed, PkiError> {
        let ring = self.ring.load();
        let key = ring.keys.iter().find(|key| key.id() == id);
        key.map(|key| key.seal(context, plain)).ok_or(PkiError::Key("there is no such sealing key"))
    }

    /// Decrypts a result of [`Sealer::seal`] for the same context, with any key that is known here.
    ///
    /// # Errors
    /// When it has another key or context, or is damaged.
    pub fn open(&self, context: &str, sealed: &Sealed) -> Result<Zeroizing<Vec<u8>>, PkiError> {
        let bad = || PkiError::Sealed { context: context.to_owned() };
        let id = sealed.key_id().ok_or_else(bad)?;
        let ring = self.ring.load();
        let key = ring.keys.iter().find(|key| key.id() == id).ok_or_else(bad)?;
        let split = sealed.0.len().checked_sub(NONCE_LEN + ID_LEN).ok_or_else(bad)?;
        let (cipher_text, nonce) = sealed.0[..sealed.0.len() - ID_LEN].split_at(split);
        let nonce = Nonce::try_assume_unique_for_key(nonce).map_err(|_| bad())?;
        let mut buffer = Zeroizing::new(cipher_text.to_vec());
        let plain_len =
            key.cipher.open_in_place(nonce, Aad::from(context.as_bytes()), &mut buffer).map_err(|_| bad())?.len();
        buffer.truncate(plain_len);
        Ok(buffer)
    }
}

impl BatchAuth for Sealer {
    fn seal(&self, key: Option<SealingKeyId>, body: &[u8]) -> Option<Seal> {
        let ring = self.ring.load();
        let mut keys = ring.keys.iter();
        let key = match key {
            Some(id) => keys.find(|key| key.id() == id)?,
            None => &ring.keys[ring.in_force],
        };
        Some(key.mac.seal(body))
    }

    fn verify(&self, body: &[u8], seal: &Seal) -> Option<bool> {
        let ring = self.ring.load();
        let key = ring.mac_keys().find(|key| key.id == seal.key)?;
        Some(hmac::verify(&key.hmac, body, &seal.mac).is_ok())
    }

    fn is_replaced(&self, id: SealingKeyId) -> bool {
        let ring = self.ring.load();
        !ring.keys[ring.in_force..].iter().any(|key| key.id() == id)
    }

    fn seal_for_all(&self, body: &[u8]) -> Vec<Seal> {
        self.ring.load().mac_keys().map(|key| key.seal(body)).collect()
    }
}

/// Creates random bytes for a sealing key.
#[must_use]
pub fn fresh_key() -> KeyBytes {
    Zeroizing::new(random::bytes())
}

/// Writes a secret to a new file with mode 0600 in an existing folder, and syncs it. It never overwrites a file.
///
/// # Errors
/// When the file exists or cannot be written.
pub fn write_secret(path: &Path, secret: &[u8]) -> Result<(), PkiError> {
    let error = |source| PkiError::Io { what: format!("writing {}", path.display()), source };
    let mut file = std::fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path).map_err(error)?;
    file.write_all(secret).and_then(|()| file.sync_all()).map_err(error)?;
    if let Some(folder) = path.parent() {
        // A name without a folder is in the current folder.
        let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
        std::fs::File::open(folder).and_then(|d| d.sync_all()).map_err(error)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn opens_only_with_the_same_key_and_context() {
        let sealer = Sealer::generate();
        let sealed = sealer.seal("token 7", b"secret");
        assert_eq!(sealer.open("token 7", &sealed).unwrap().as_slice(), b"secret");
        sealer.open("token 8", &sealed).unwrap_err();
        Sealer::generate().open("token 7", &sealed).unwrap_err();
        let mut damaged = sealed.clone();
        damaged.0[0] ^= 1;
        sealer.open("token 7", &damaged).unwrap_err();
        sealer.open("token 7", &Sealed(vec![1, 2])).unwrap_err();
    }

    #[test]
    fn a_new_key_replaces_the_old_one_which_is_deleted() {
        let sealer = Sealer::generate();
        let (clone, mac, first) = (sealer.clone(), BatchAuth::seal(&sealer, None, b"x").unwrap(), sealer.in_force());
        let before = sealer.seal("c", b"old");
        assert_eq!(before.key_id(), Some(first));
        let abandoned = sealer.add(fresh_key());
        let second = sealer.add(fresh_key());
        assert_eq!(sealer.seal("c", b"x").key_id(), Some(first), "not in force yet");
        for _ in 0..MAX_PENDING - 1 {
            assert!(!sealer.is_replaced(sealer.add(fresh_key())));
        }
        assert!(!sealer.put_in_force(abandoned), "others came after it");
        assert!(sealer.put_in_force(second) && !sealer.put_in_force([0; 8]));
        let after = clone.seal("c", b"new");
        assert_eq!(after.key_id(), Some(second), "clones see it");
        // The key file is written and read during the change: then the oldest key is used until the
        // records name another one.
        let read = Sealer::from_bytes(&sealer.to_bytes()).unwrap();
        assert_eq!(read.in_force(), first);
        assert_eq!(read.open("c", &before).unwrap().as_slice(), b"old");
        assert!(read.put_in_force(second));
        let pending = read.add(fresh_key());
        assert!(read.forget_older() && !read.forget_older());
        assert!(read.is_replaced(first) && !read.is_replaced(second) && !read.is_replaced(pending));
        read.open("c", &before).unwrap_err();
        assert_eq!(read.open("c", &after).unwrap().as_slice(), b"new");
        assert!(read.put_in_force(pending), "a newer key is not deleted");
        let read = Sealer::from_bytes(&read.to_bytes()).unwrap();
        assert_eq!(read.verify(b"x", &mac), Some(true), "entries of the log can still be checked");
        assert_eq!(read.verify(b"y", &mac), Some(false));
        assert_eq!(BatchAuth::seal(&read, Some(first), b"x"), None, "the old key makes no new MACs");
        assert_eq!(read.in_force(), second);
        assert_eq!(Sealer::generate().verify(b"x", &mac), None);
        for bad in [&[][..], &[0], &[0; 32], &[0; 34], &[1; 33], &[1; 41]] {
            assert_matches!(Sealer::from_bytes(bad), Err(PkiError::Key(_)));
        }
        assert_matches!(Sealer::from_bytes(&[MAX_REPLACED as u8 + 1; 33]), Err(PkiError::Newer(_)));
    }

    #[test]
    fn the_key_file_is_private_and_never_overwritten() {
        use std::os::unix::fs::PermissionsExt;
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("sealing.key");
        let sealer = Sealer::generate();
        sealer.save(&path).unwrap();
        sealer.save(&path).unwrap_err();
        assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        let again = Sealer::load(&path).unwrap();
        assert_eq!(again.verify(b"x", &BatchAuth::seal(&sealer, None, b"x").unwrap()), Some(true));
    }
}
