//! The change of the sealing key: from the time when every data node has the new key until no secret uses the old one.

use super::{RESEALED_PER_COMMAND, Resealed, SealedPlace};
use crate::basics::{Reason, inputs, refuse};
use crate::certificates::MAX_SERVER_KEYS_BEFORE;
use crate::command::Command;
use crate::messages::EventValues;
use crate::secrets::{Sealed, Sealing, SealingKeyId};
use crate::state::{Apply, Done, Outcome};
use std::sync::Arc;

impl Apply<'_> {
    /// The active node then replaces all keys that data nodes have.
    pub fn want_new_keys(&mut self) -> Done {
        if !self.state.meta.new_keys {
            self.state.meta.new_keys = true;
            self.inform(None, EventValues::KeyRotationRequested {});
        }
        Ok(Outcome::Done)
    }

    /// Everything is now sealed with a key that every data node has. The old key is deleted when all secrets are
    /// resealed. The next synchronizations replace the certificates from central.
    pub fn begin_resealing(&mut self, command: &Command) -> Done {
        let Command::BeginResealing { key, previous, cluster_ca, server_key, node_keys, .. } = command else {
            unreachable!("dispatched by carry_out")
        };
        let (key, previous) = (*key, *previous);
        if let Some(sealing) = self.state.sealing() {
            if sealing.key == key {
                return Ok(Outcome::Done);
            }
            if sealing.previous.is_some() || sealing.key != previous {
                let message = "The keys are already being replaced; wait until this is complete.";
                return Err(refuse(Reason::State, message));
            }
        }
        let secrets = std::iter::once(&cluster_ca.key).chain(server_key.as_ref().map(|own| &own.key));
        if server_key.as_ref().is_some_and(|own| own.before.len() > MAX_SERVER_KEYS_BEFORE) {
            return Err(refuse(Reason::Limit, format!("At most {MAX_SERVER_KEYS_BEFORE} former keys are kept.")));
        }
        if key == previous || secrets.into_iter().any(|secret| secret.key_id() != Some(key)) {
            return Err(refuse(Reason::Invalid, "The new keys are not sealed under a new sealing key."));
        }
        inputs::blob("certificate of the cluster CA", &cluster_ca.certificate)?;
        inputs::chain(&cluster_ca.bridges)?;
        self.put_sealing(Sealing { key, previous: Some(previous), since: self.now });
        for (id, key) in node_keys {
            if let Some(member) = self.state.members.edit(id, self.changes).filter(|member| !member.is_retired()) {
                member.key_hash = *key;
            }
        }
        self.state.meta.new_keys = false;
        self.change_server_certificate(|certificate| {
            certificate.cluster_ca = Some(cluster_ca.clone());
            if server_key.is_some() {
                certificate.own_key.clone_from(server_key);
            }
            // Also if central has not signed the first one yet, because a removed node may have its key.
            certificate.renew = certificate.current.is_some() || certificate.wanted.is_some();
        });
        let certified = self.state.accounts().filter(|account| account.keys.is_some());
        for id in certified.map(|account| account.id).collect::<Vec<_>>() {
            self.change_account(id, |account| account.sync.renew_keys = true);
        }
        self.inform(None, EventValues::KeyRotationStarted {});
        Ok(Outcome::Done)
    }

    /// Stores resealed secrets, except those that have changed in the meantime.
    pub fn reseal(&mut self, secrets: &[Resealed]) -> Done {
        if secrets.len() > RESEALED_PER_COMMAND {
            return Err(refuse(Reason::Limit, format!("At most {RESEALED_PER_COMMAND} secrets are sealed at once.")));
        }
        secrets.iter().try_for_each(|secret| self.check_long_sealed("sealed secret", &secret.new))?;
        for secret in secrets {
            self.reseal_one(secret);
        }
        Ok(Outcome::Done)
    }

    fn reseal_one(&mut self, Resealed { place, old, new }: &Resealed) {
        let replace = |kept: &mut Sealed| {
            if kept == old {
                kept.clone_from(new);
            }
        };
        match place {
            SealedPlace::AccountCa(id) => {
                self.change_account(*id, |account| account.keys.iter_mut().for_each(|keys| replace(&mut keys.ca_key)));
            }
            SealedPlace::AccountSigner(id) => self.change_account(*id, |account| {
                account.keys.iter_mut().for_each(|keys| replace(&mut keys.signer_key));
            }),
            SealedPlace::NextAccountCa(id) => self.change_account(*id, |account| {
                account.next_keys.iter_mut().for_each(|keys| replace(&mut keys.ca_key));
            }),
            SealedPlace::NextAccountSigner(id) => self.change_account(*id, |account| {
                account.next_keys.iter_mut().for_each(|keys| replace(&mut keys.signer_key));
            }),
            SealedPlace::RegistrationCode(id) => {
                self.change_account(*id, |account| account.code.iter_mut().for_each(replace));
            }
            SealedPlace::Token(id) => self.change_token(*id, |token| replace(&mut token.sealed)),
            SealedPlace::WantedCertificate
            | SealedPlace::ServerCertificate
            | SealedPlace::ServerKey
            | SealedPlace::ClusterCa => {
                let certificate = Arc::make_mut(self.state.server_certificate.edit(self.changes));
                let key = match place {
                    SealedPlace::WantedCertificate => certificate.wanted.as_mut().map(|wanted| &mut wanted.key),
                    SealedPlace::ServerCertificate => certificate.current.as_mut().map(|current| &mut current.key),
                    SealedPlace::ClusterCa => certificate.cluster_ca.as_mut().map(|ca| &mut ca.key),
                    _ => certificate.own_key.as_mut().map(|own| &mut own.key),
                };
                key.map(replace);
            }
            SealedPlace::BrowserCertificate => {
                if let Some(certificate) = self.state.browser_certificate.edit(self.changes) {
                    replace(&mut Arc::make_mut(certificate).key);
                }
            }
            SealedPlace::Password(name) | SealedPlace::DirectoryToken(name) => {
                if let Some(mut user) = self.state.user(name).cloned() {
                    replace(&mut user.password_hash);
                    user.directory.iter_mut().flat_map(|entry| &mut entry.token).for_each(replace);
                    self.store_user(user);
                }
            }
            SealedPlace::Totp(id) => {
                let user =
                    self.state.users().find(|user| user.totp.as_ref().is_some_and(|totp| totp.id == *id)).cloned();
                if let Some(mut user) = user {
                    user.totp.iter_mut().for_each(|totp| replace(&mut totp.seed));
                    self.store_user(user);
                }
            }
            SealedPlace::Setting(name) => {
                self.edit_settings().secrets.get_mut(name).into_iter().for_each(replace);
            }
            SealedPlace::Receiver(name) => {
                if let Some(mut receiver) = self.state.receiver(name).cloned() {
                    receiver.secret.iter_mut().for_each(replace);
                    self.store_receiver(receiver);
                }
            }
            SealedPlace::ProxyLogin => {
                self.edit_settings().proxy_login.iter_mut().for_each(replace);
            }
        }
    }

    /// The nodes delete the old key.
    pub fn end_resealing(&mut self, key: SealingKeyId) -> Done {
        let Some(sealing) = self.state.sealing().filter(|sealing| sealing.key == key) else {
            return Err(refuse(Reason::State, "Another sealing key is in use."));
        };
        if sealing.previous.is_none() {
            return Ok(Outcome::Done);
        }
        let left = self.state.sealed_before().count();
        if left > 0 {
            let message = format!("{left} secrets are still sealed under the old key; it cannot go yet.");
            return Err(refuse(Reason::State, message));
        }
        self.put_sealing(Sealing { previous: None, ..sealing });
        self.inform(None, EventValues::KeyRotationFinished {});
        Ok(Outcome::Done)
    }

    fn put_sealing(&mut self, sealing: Sealing) {
        *self.state.sealing.edit(self.changes) = Some(Arc::new(sealing));
    }
}
