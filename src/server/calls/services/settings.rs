//! Replicated settings by name.

use super::page;
use crate::service::{Call, Service};
use crate::settings::{self, CENTRAL_LOGIN, Input};
use connectors::directory::{Tested, is_set_up};
use connectors::login;
use connectors::settings::{BACKUP_PASSPHRASE, check_together, unseal};
use license::{Action, Command, Directory, Sealed, Settings, State, VendorId};
use net::{AdminError, Kind};
use operations::PairMode;
use proto::admin::*;
use tonic::Request;
use zeroize::Zeroizing;

impl proto::calls::Settings for Service {
    async fn list(&self, request: Request<ListSettingsRequest>) -> Result<ListSettingsReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        let state = self.state();
        call.permit(Action::Look, &state)?;
        if !asked.key.is_empty() {
            find(&asked.key)?;
        }
        let (settings, total) = page(all(&state), &asked)?;
        Ok(ListSettingsReply { settings, total })
    }

    async fn set(&self, request: Request<SetSettingRequest>) -> Result<Setting, AdminError> {
        let (call, asked) = Call::split(request)?;
        let setting = find(&asked.key)?;
        self.change_settings(&call, &[asked]).await?;
        Ok(message(setting, &self.state()))
    }

    async fn set_several(&self, request: Request<SetSettingsRequest>) -> Result<(), AdminError> {
        let (call, asked) = Call::split(request)?;
        self.change_settings(&call, &asked.settings).await
    }
}

impl proto::calls::Sso for Service {
    async fn test(&self, request: Request<TestSsoRequest>) -> Result<TestSsoReply, AdminError> {
        let (call, request) = Call::split(request)?;
        let state = self.state();
        let permit = call.permit(Action::ManageSettings, &state)?;
        let user = input::typed::trim(&request.user);
        if !user.is_empty() && !is_set_up(Directory::Ldap, state.settings()) {
            return Err(AdminError::new(Kind::State, "only LDAP can look up a user, and `ldap-url` is not set")
                .hint("test without a user"));
        }
        let mut tests = Vec::new();
        for (directory, name) in [(Directory::Ldap, "ldap"), (Directory::OpenId, "oidc")] {
            if !is_set_up(directory, state.settings()) {
                continue;
            }
            let result = if directory == Directory::Ldap && !user.is_empty() {
                self.test_person(&permit, user).await.map(tested_user)
            } else {
                self.test_directory(&permit, directory).await.map(|()| SsoTest::default())
            };
            let test = result.unwrap_or_else(|error| SsoTest { error, ..SsoTest::default() });
            tests.push(SsoTest { directory: name.to_owned(), ..test });
        }
        Ok(TestSsoReply { tests })
    }
}

fn tested_user(tested: Tested) -> SsoTest {
    SsoTest {
        error: tested.role.err().unwrap_or_default().to_owned(),
        user: tested.name,
        role: tested.role.unwrap_or_default().to_owned(),
        matching_rule: tested.rule.unwrap_or_default(),
        groups: tested.groups,
        unusable_groups: tested.unusable,
        ..SsoTest::default()
    }
}

fn message(setting: &settings::Setting, state: &State) -> Setting {
    Setting {
        key: setting.key.to_owned(),
        value: setting.shown(state.settings()),
        description: setting.description.to_owned(),
    }
}

pub(super) fn all(state: &State) -> impl Iterator<Item = Setting> {
    settings::all().map(move |setting| message(setting, state))
}

impl Service {
    async fn change_settings(&self, call: &Call, asked: &[SetSettingRequest]) -> Result<(), AdminError> {
        let _lock = self.changing_settings.lock().await;
        let state = self.state();
        let tiebreaker = asked.iter().rfind(|setting| setting.key == PairMode::TIEBREAKER_SETTING);
        let tiebreaker =
            tiebreaker.and_then(|setting| input::typed::trim(&input::text::clean(&setting.value)).parse().ok());
        if let Some(address) = tiebreaker
            && PairMode::of(state.settings()).tiebreaker() != Some(address)
        {
            self.cluster(&call.permit(Action::ManageSettings, &state)?).check_tiebreaker(address).await?;
        }
        // Any other directory is accepted, because a script may create it later.
        if let Some(directory) = asked.iter().rfind(|setting| setting.key == "backup-folder") {
            let permit = call.permit(Action::ManageSettings, &state)?;
            Self::refuse_private_directory(&permit, input::typed::trim(&directory.value).to_owned()).await?;
        }
        let may_cut_off =
            |setting: &SetSettingRequest| !setting.force && ["vendor-root", "central-url"].contains(&&*setting.key);
        if asked.iter().any(may_cut_off)
            && call.answered(&state).is_none()
            && let Some(vendor) = state.vendor(VendorId::FIRST)
        {
            call.permit(Action::ManageSettings, &state)?;
            let Settings { vendor_root, central_url, .. } = self.changed(&state, asked)?;
            self.check_dependents(&state, vendor, &vendor_root, &central_url).await?;
        }
        let command = |state: &State| Ok(Command::SetSettings { settings: self.changed(state, asked)? });
        self.change_server(call, Action::ManageSettings, command).await
    }

    fn changed(&self, state: &State, asked: &[SetSettingRequest]) -> Result<Settings, AdminError> {
        let mut settings = state.settings().clone();
        for SetSettingRequest { key, value, .. } in asked {
            let value = Zeroizing::new(input::text::clean(value));
            let (setting, value) = (find(key)?, input::typed::trim(&value));
            if !matches!(setting.input, Input::Secret(_)) {
                settings::set(setting, &mut settings, value, state).map_err(|why| setting.invalid(why))?;
                continue;
            }
            if key == CENTRAL_LOGIN.key {
                let url = login::removed(&settings.central_url);
                self.put_central_login(&mut settings, &url, value)?;
                settings.central_url = url;
                continue;
            }
            setting.checked(value).map(Zeroizing::new).map_err(|why| setting.invalid(why))?;
            if key == BACKUP_PASSPHRASE.key && !value.is_empty() {
                backup::check_passphrase(value).map_err(|why| setting.invalid(why))?;
            }
            setting.put_secret(&mut settings, self.seal(setting.context(), value)?);
        }
        check_together(&settings)?;
        settings::align_pair(&mut settings, state.settings())?;
        Ok(settings)
    }

    /// Sets the login for the central at `url`. An empty `text` deletes it.
    pub(super) fn put_central_login(&self, settings: &mut Settings, url: &str, text: &str) -> Result<(), AdminError> {
        CENTRAL_LOGIN.checked(text).map(Zeroizing::new).map_err(|why| CENTRAL_LOGIN.invalid(why))?;
        match self.seal(Settings::SECRET_CONTEXT, text)? {
            Some(_) if url.is_empty() => {
                return Err(CENTRAL_LOGIN.invalid("it belongs to central's URL, so set that first"));
            }
            Some(sealed) => settings.secrets.insert(login::central_key(url), sealed),
            None => settings.secrets.remove(&login::central_key(url)),
        };
        Ok(())
    }

    /// `None` for an empty text.
    pub(crate) fn seal(&self, context: &str, text: &str) -> Result<Option<Sealed>, AdminError> {
        if text.is_empty() {
            return Ok(None);
        }
        let sealed = self.need_sealer()?.seal(context, text.as_bytes());
        if sealed.0.len() > license::MAX_LONG_SECRET {
            let most = license::MAX_LONG_SECRET / 1024;
            return Err(AdminError::new(Kind::Invalid, format!("a secret or a token can have at most {most} KiB")));
        }
        Ok(Some(sealed))
    }

    pub(crate) fn outgoing(&self) -> anyhow::Result<connectors::Outgoing> {
        connectors::Outgoing::new(self.state().settings(), &self.need_sealer()?)
    }

    /// The reverse of [`Self::seal`].
    pub(crate) fn unseal(&self, context: &str, sealed: Option<&Sealed>) -> Result<Zeroizing<String>, AdminError> {
        unseal(&self.need_sealer()?, context, sealed)
            .map_err(|error| AdminError::new(Kind::Internal, error.to_string()))
    }

    pub(crate) fn secret(&self, settings: &Settings, key: &str) -> Result<Zeroizing<String>, AdminError> {
        self.unseal(Settings::SECRET_CONTEXT, settings.secrets.get(key))
    }
}

fn find(name: &str) -> Result<&'static settings::Setting, AdminError> {
    settings::all().find(|setting| setting.key == name).ok_or_else(|| {
        let nearest = settings::all()
            .max_by(|a, b| strsim::jaro_winkler(a.key, name).total_cmp(&strsim::jaro_winkler(b.key, name)));
        AdminError::new(Kind::NotFound, format!("there is no setting `{name}`"))
            .hint(format!("`{}`? ", nearest.map_or("", |setting| setting.key)))
            .command("settings get")
            .then(" shows all")
    })
}
