//! The change of the sealing key, after a data node has left with the old one. The leader encrypts the secrets again, a
//! few for each command, while the server goes on. This subject knows every place with a secret ([`SealedPlace`]), so a
//! new secret must be entered here.

mod apply;

use crate::access::{DirectoryEntry, Totp, User};
use crate::accounts::{Account, AccountKeys};
use crate::alerts::Receiver;
use crate::basics::{AccountId, TokenId};
use crate::certificates::{BrowserCertificate, ServerCertificate};
use crate::secrets::Sealed;
use crate::server::Settings;
use crate::state::State;
use crate::tokens::Token;
use serde::{Deserialize, Serialize};

/// A place in the state with an encrypted secret.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SealedPlace {
    AccountCa(AccountId),
    AccountSigner(AccountId),
    /// See [`Account::next_keys`].
    NextAccountCa(AccountId),
    NextAccountSigner(AccountId),
    /// The registration code of an account.
    RegistrationCode(AccountId),
    Token(TokenId),
    /// The key of the certificate that central must sign.
    WantedCertificate,
    ServerCertificate,
    ServerKey,
    ClusterCa,
    BrowserCertificate,
    /// The password hash of the user with this name.
    Password(String),
    /// The seed of the second factor with this id.
    Totp(u64),
    /// Name and password for the proxy.
    ProxyLogin,
    /// The secret of the setting, the receiver or the user with this name.
    Setting(String),
    Receiver(String),
    DirectoryToken(String),
}

/// A secret that was encrypted again. It is stored only if the place still has `old`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resealed {
    pub place: SealedPlace,
    pub old: Sealed,
    pub new: Sealed,
}

impl SealedPlace {
    /// The purpose for which a secret in this place is encrypted (the context of `pki::seal`).
    #[must_use]
    pub const fn context(&self) -> &'static str {
        match self {
            Self::AccountCa(_) | Self::NextAccountCa(_) => AccountKeys::CA_KEY_CONTEXT,
            Self::AccountSigner(_) | Self::NextAccountSigner(_) => AccountKeys::SIGNER_KEY_CONTEXT,
            Self::RegistrationCode(_) => Account::CODE_CONTEXT,
            Self::Token(_) => Token::CONTEXT,
            Self::WantedCertificate | Self::ServerCertificate => ServerCertificate::KEY_CONTEXT,
            Self::ServerKey => ServerCertificate::OWN_KEY_CONTEXT,
            Self::ClusterCa => ServerCertificate::CA_KEY_CONTEXT,
            Self::BrowserCertificate => BrowserCertificate::KEY_CONTEXT,
            Self::Password(_) => User::PASSWORD_CONTEXT,
            Self::Totp(_) => Totp::SEED_CONTEXT,
            Self::ProxyLogin => Settings::PROXY_LOGIN_CONTEXT,
            Self::Setting(_) => Settings::SECRET_CONTEXT,
            Self::Receiver(_) => Receiver::CONTEXT,
            Self::DirectoryToken(_) => DirectoryEntry::CONTEXT,
        }
    }
}

impl State {
    /// All encrypted secrets.
    pub fn sealed(&self) -> impl Iterator<Item = (SealedPlace, &Sealed)> + Send + '_ {
        let keys = self.accounts().filter_map(|account| Some((account.id, account.keys.as_ref()?)));
        let accounts = keys.flat_map(|(id, keys)| {
            [(SealedPlace::AccountCa(id), &keys.ca_key), (SealedPlace::AccountSigner(id), &keys.signer_key)]
        });
        let next = self.accounts().filter_map(|account| Some((account.id, account.next_keys.as_ref()?)));
        let next = next.flat_map(|(id, keys)| {
            [(SealedPlace::NextAccountCa(id), &keys.ca_key), (SealedPlace::NextAccountSigner(id), &keys.signer_key)]
        });
        let codes = self.accounts().filter_map(|a| Some((SealedPlace::RegistrationCode(a.id), a.code.as_ref()?)));
        let tokens = self.tokens.values().map(|token| (SealedPlace::Token(token.id), &token.sealed));
        let certificate = &self.server_certificate;
        let wanted = certificate.wanted.as_ref().map(|wanted| (SealedPlace::WantedCertificate, &wanted.key));
        let current = certificate.current.as_ref().map(|current| (SealedPlace::ServerCertificate, &current.key));
        let own = certificate.own_key.as_ref().map(|own| (SealedPlace::ServerKey, &own.key));
        let authority = certificate.cluster_ca.as_ref().map(|ca| (SealedPlace::ClusterCa, &ca.key));
        let browser = self.browser_certificate().map(|c| (SealedPlace::BrowserCertificate, &c.key));
        let passwords = self.users().map(|user| (SealedPlace::Password(user.name.clone()), &user.password_hash));
        let seeds =
            self.users().filter_map(|user| user.totp.as_ref()).map(|totp| (SealedPlace::Totp(totp.id), &totp.seed));
        let login = self.settings.proxy_login.as_ref().map(|login| (SealedPlace::ProxyLogin, login));
        let server = wanted.into_iter().chain(current).chain(own).chain(authority).chain(browser).chain(login);
        let settings = self.settings.secrets.iter().map(|(name, secret)| (SealedPlace::Setting(name.clone()), secret));
        let receivers =
            self.receivers().filter_map(|r| Some((SealedPlace::Receiver(r.name.clone()), r.secret.as_ref()?)));
        let users = self
            .users()
            .filter_map(|u| Some((SealedPlace::DirectoryToken(u.name.clone()), u.directory.as_ref()?.token.as_ref()?)));
        let server = server.chain(settings).chain(receivers).chain(users);
        accounts.chain(next).chain(codes).chain(tokens).chain(passwords).chain(seeds).chain(server)
    }

    /// The secrets that are not encrypted with the current key. Reads all secrets.
    pub fn sealed_before(&self) -> impl Iterator<Item = (SealedPlace, &Sealed)> + Send + '_ {
        let key = self.sealing().map(|sealing| sealing.key);
        self.sealed().filter(move |(_, sealed)| key.is_some() && sealed.key_id() != key)
    }
}

/// Secrets that one command encrypts again. Each has a few hundred bytes, and an encrypted key has a little more.
pub const RESEALED_PER_COMMAND: usize = 256;
