//! Adds to the old records what a server needs today.

use super::replay::state_of;
use super::{Result, VERSION, damaged};
use license::{AccountKeys, Command, NewEvent, Outcome, Record, ServerCertificate, Severity, State, User, former};
use pki::ca::Authority;
use pki::jws::{Algorithm, SigningKey};
use pki::seal::Sealer;
use std::sync::Arc;
use zeroize::Zeroizing;

const KEY_BYTES: usize = 32;

/// A converted server: its state, and the keys that belong to it.
#[derive(Debug)]
pub struct Server {
    pub state: State,
    pub sealer: Sealer,
    /// The cluster CA stays, so browsers and admin identities go on.
    pub ca: Arc<Authority>,
}

/// Reads the sealing keys of that program: the first key ever, then the present ones if it was replaced. Returns the
/// first and the present ones.
pub(crate) fn sealers(bytes: &[u8]) -> Result<(Sealer, Sealer)> {
    if bytes.is_empty() || !bytes.len().is_multiple_of(KEY_BYTES) {
        return Err(damaged("the sealing key has a wrong length"));
    }
    // Today, the number of replaced keys comes first.
    let sealer = |keys: &[u8]| Sealer::from_bytes(&Zeroizing::new([&[0], keys].concat())).map_err(damaged);
    let (first, present) = bytes.split_at(KEY_BYTES);
    Ok((sealer(first)?, sealer(if present.is_empty() { first } else { present })?))
}

impl Server {
    pub(crate) fn new(mut records: Vec<Record>, sealer: Sealer, ca: Authority) -> Result<Self> {
        // Requests have other keys today, so no repeat can find these.
        records.retain(|record| !matches!(record, Record::Request(_)));
        if records.iter().any(|record| matches!(record, Record::Sealing(sealing) if !sealer.put_in_force(sealing.key)))
        {
            return Err(damaged("the sealing key in force is missing"));
        }
        for record in &mut records {
            match record {
                Record::User(user) => user.password_hash = sealer.seal(User::PASSWORD_CONTEXT, &user.password_hash.0),
                // The next synchronization has the same keys certified again, now with the number of the account.
                Record::Account(account) if !account.sync.ends() => {
                    let certified = account.keys.clone().filter(|keys| !keys.ca_chain.is_empty());
                    account.next_keys =
                        certified.map(|keys| AccountKeys { ca_chain: Vec::new(), signer_cert: Vec::new(), ..keys });
                }
                _ => {}
            }
        }
        let mut server = Self { state: state_of(records), sealer, ca: Arc::new(ca) };
        if server.state.is_initialized() {
            server.check()?;
            server.complete()?;
        }
        Ok(server)
    }

    fn check(&self) -> Result<()> {
        let faults = former::check(&self.state);
        if !faults.is_empty() {
            return Err(damaged(faults.join(" ")));
        }
        let closed = self.state.sealed().find(|(place, sealed)| self.sealer.open(place.context(), sealed).is_err());
        closed
            .map_or(Ok(()), |(place, _)| Err(damaged(format!("the sealing key does not open the {}", place.context()))))
    }

    fn complete(&mut self) -> Result<()> {
        // Central learns this key with the first synchronization.
        let key = SigningKey::generate(Algorithm::EdDsa).and_then(|key| key.to_pkcs8_der());
        let key = self.sealer.seal(ServerCertificate::OWN_KEY_CONTEXT, &key.map_err(std::io::Error::other)?);
        self.apply(Command::KeepServerKey { key })?;
        self.apply(Command::UseDataVersion { version: 2 })?;
        let message = format!(
            "The data of {VERSION} was converted. Upgrade central too, and synchronize each account: new products can \
             register after that. Pair standbys and witnesses again."
        );
        let event =
            NewEvent { severity: Severity::Minor, account: None, kind: "upgraded".into(), message, values: None };
        self.apply(Command::NoteEvent { event })
    }

    pub(crate) fn apply(&mut self, command: Command) -> Result<()> {
        match former::apply_at_once(&mut self.state, command) {
            Outcome::Refused(refusal) => Err(damaged(refusal.message)),
            _ => Ok(()),
        }
    }
}
