//! Registration of a product: with a token, or with an ID certificate that a restored server no longer knows.

use crate::alerts::AlertKind;
use crate::basics::{
    AccountId, Digest32, InstanceId, MAX_NAME, MAX_TEXT, Reason, Refusal, TokenId, VirtualAccountId, inputs, refuse,
};
use crate::command::Command;
use crate::demand::HoldEnding;
use crate::history::{Severity, Subject, Subjects};
use crate::messages::{AlertValues, EventValues, NewAlert, Product, ProductUser};
use crate::metering::Reporter;
use crate::products::checks::check_devices;
use crate::products::{
    Device, Holder, IdCertificate, Instance, MAX_CLAIMS, MAX_INSTANCES, Readmitted, Registered, RevocationReason, Udi,
    check_certificate, check_udi, instance_name,
};
use crate::state::{Apply, Done, Outcome};
use crate::tokens::Token;
use smallvec::SmallVec;
use std::sync::Arc;

impl Apply<'_> {
    /// A repeated registration with the same token and key is the same instance, even if the token has changed since.
    /// With a valid token, it may name other additional devices. A device with another key or token replaces its old
    /// instance, so it is never counted twice. [`Self::check_holders`] checks who may do this.
    pub fn register(&mut self, command: &Command) -> Done {
        let Command::Register {
            token_hash,
            udi,
            host_name,
            product_type,
            software_version,
            certificate,
            devices,
            former_key,
            ..
        } = command
        else {
            unreachable!("dispatched by carry_out")
        };
        let (host_name, former_key) = (host_name.as_deref(), former_key.as_ref());
        let newcomer = Newcomer { udi, host_name, product_type, software_version, certificate, devices, former_key };
        newcomer.check()?;
        let token = self.known_token(token_hash)?;
        let Token { id: token_id, va, .. } = *token;
        // A job is known by its key alone, so it never meets another one, or a device.
        let job = token.ephemeral.then(|| Udi::new(udi.pid.clone(), job_serial(&certificate.key_hash)));
        let newcomer = job.as_ref().map_or(newcomer, |udi| Newcomer { udi, devices: &[], ..newcomer });
        let job_host = job.as_ref().and(devices.first()).and_then(|device| device.host_name.clone());
        let Newcomer { udi, devices, .. } = newcomer;
        let account = self.active_account(self.va(va)?.account)?.id;
        let own = self.state.instance_by_udi(account, udi).filter(|i| *i.udi == *udi);
        let same = |i: &&Instance| {
            let current = &i.certificate;
            i.token == token_id && current.key_hash == certificate.key_hash && self.now < current.not_after
        };
        if let Some(instance) = own.filter(same) {
            let instance = instance.clone();
            // With other devices, this is a new registration: the token must be valid, but it may have no uses left.
            let barred = token.refusal(self.now).is_some_and(|why| why != Reason::TokenExhausted);
            if barred && instance.devices() != devices {
                self.check_token(token)?;
            }
            let token = token.clone();
            self.check_holders(account, &newcomer, &token, Some(instance.id))?;
            self.take_devices(account, &newcomer, Some(instance.id));
            let outcome = self.repeat(instance.clone());
            self.set_devices(account, instance.id, devices);
            return Ok(outcome);
        }
        // A product may register again with its token, even if it is used up. This does not count as another use.
        let comes_back = own.is_some_and(|i| i.token == token_id)
            || self
                .state
                .reporter(account, udi)
                .is_some_and(|known| (known.token, known.key_hash) == (token_id, certificate.key_hash));
        let used_up = token.refusal(self.now) == Some(Reason::TokenExhausted);
        if !(used_up && comes_back) {
            self.check_token(token)?;
        }
        check_certificate(certificate, self.now)?;
        if own.is_none() {
            self.check_room()?;
        }
        // With a token of another virtual account, another product could read the location there.
        let kept = own.filter(|own| own.va == va || newcomer.has_key_of(own));
        let (token, location) = (token.clone(), kept.and_then(|own| own.location.clone()));
        self.check_holders(account, &newcomer, &token, None)?;
        self.take_devices(account, &newcomer, None);
        let registered = self.admit(account, Entry::of(&token), &newcomer, location);
        self.set_job_host(registered.instance, job_host);
        self.use_token(token_id, token.ephemeral || !comes_back);
        // Jobs are too many for events, and leave only sums.
        if !token.ephemeral {
            let product = Product { user: ProductUser::new(&token.user), ..newcomer.product() };
            self.inform_about(
                account,
                EventValues::InstanceRegistered { product, instance: registered.instance },
                registered.subjects(),
            );
        }
        Ok(Outcome::Registered(registered))
    }

    /// Accepts an ID certificate once instead of a token, because this state does not know the token.
    pub fn readmit(&mut self, command: &Command) -> Done {
        let Command::Readmit {
            former,
            account,
            udi,
            host_name,
            product_type,
            software_version,
            certificate,
            devices,
            ..
        } = command
        else {
            unreachable!("dispatched by carry_out")
        };
        let account = self.active_account(*account)?;
        // The certificate gives no right to devices that other products have registered since.
        let free = |d: &&Device| self.state.instance_by_udi(account.id, &d.udi).is_none();
        let devices: Vec<Device> = devices.iter().filter(free).cloned().collect();
        let host_name = host_name.as_deref();
        let (devices, former_key) = (&*devices, None);
        let newcomer = Newcomer { udi, host_name, product_type, software_version, certificate, devices, former_key };
        newcomer.check()?;
        let (account, va) = (account.id, account.default_va);
        let known = self.state.instance_by_udi(account, udi);
        let same = |i: &&Instance| i.certificate.key_hash == certificate.key_hash && self.now < i.certificate.not_after;
        if let Some(instance) = known.filter(same) {
            return Ok(self.repeat(instance.clone()));
        }
        if known.is_some() || !self.state.readmits(*former) {
            let message = format!("Instance {former} was removed or replaced; register again with a token.");
            return Err(refuse(Reason::InstanceUnknown, message));
        }
        check_certificate(certificate, self.now)?;
        self.check_room()?;
        // No token has the id 0.
        let entry = Entry { va, token: TokenId(0), export_controlled: false, holder: None, ephemeral: false };
        let registered = self.admit(account, entry, &newcomer, None);
        self.state.readmitted.put(Readmitted { former: *former }, self.changes);
        let values = EventValues::InstanceReadmitted {
            product: newcomer.product(),
            instance: registered.instance,
            former_instance: *former,
        };
        self.inform_about(account, values, registered.subjects());
        Ok(Outcome::Registered(registered))
    }

    pub fn known_token(&self, hash: &Digest32) -> Result<&Token, Refusal> {
        let unknown = || refuse(Reason::TokenUnknown, "This registration token is not known here; create a new one.");
        self.state.token_by_hash(hash).ok_or_else(unknown)
    }

    pub(super) fn repeat(&mut self, instance: Instance) -> Outcome {
        let registered = Registered {
            instance: instance.id,
            va: instance.va,
            repeated: true,
            export_controlled: instance.export_controlled,
            certificate: instance.certificate.clone(),
        };
        self.put_instance(Instance { last_contact: self.now, ..instance });
        Outcome::Registered(registered)
    }

    /// A token gives no right to registered devices. A product can replace the instance of a device only if it has the
    /// key of that instance, the one-use token of that instance, or a token for this device, or if the instance has
    /// failed to connect. Otherwise, an administrator must decide.
    fn check_holders(
        &mut self,
        account: AccountId,
        newcomer: &Newcomer<'_>,
        token: &Token,
        except: Option<InstanceId>,
    ) -> Result<(), Refusal> {
        let used_up = token.refusal(self.now) == Some(Reason::TokenExhausted);
        let gives_way = |holder: &Instance| {
            let came_with = holder.token == token.id;
            let proven = newcomer.has_key_of(holder) || (came_with && token.max_uses == 1);
            // Some devices pad their serial number with spaces.
            let made_for = token.replaces.as_ref().is_some_and(|sn| sn.trim() == holder.udi.sn.trim());
            (came_with || !used_up) && (proven || made_for || self.state.meta.marks.faults(holder).connect)
        };
        let devices = std::iter::once(newcomer.udi).chain(newcomer.devices.iter().map(|d| &*d.udi));
        devices.clone().try_for_each(|udi| self.check_reporter(account, udi, newcomer, token))?;
        let holders = devices.filter_map(|udi| self.state.instance_by_udi(account, udi).filter(|i| *i.udi == *udi));
        let mut live = holders.filter(|i| Some(i.id) != except && !gives_way(i));
        let Some(Instance { id, udi, .. }) = live.next() else { return Ok(()) };
        let (id, name) = (*id, instance_name(None, udi));
        let message = format!("{name} is registered as instance {id}, with another key.");
        self.alert_claim(account, &name, id, token.id);
        let way = format!(
            "Use that key, or register with a token for this device (`licraft token create --replace {}`), or ask an \
             administrator to remove instance {id}.",
            input::shell::word(&newcomer.udi.sn)
        );
        Err(refuse(Reason::DeviceRegistered, format!("{message} {way}")))
    }

    /// A device that reports in another virtual account moves only with its key.
    fn check_reporter(
        &self,
        account: AccountId,
        udi: &Udi,
        newcomer: &Newcomer<'_>,
        token: &Token,
    ) -> Result<(), Refusal> {
        let foreign = |known: &Reporter| known.va != token.va && !newcomer.has_key(&known.key_hash);
        let registered = || self.state.instance_by_udi(account, udi).is_some_and(|known| newcomer.has_key_of(known));
        if !self.state.reporter(account, udi).is_some_and(foreign) || registered() {
            return Ok(());
        }
        let message = format!(
            "{} reports usage with another key. Use that key, or ask an administrator to remove the device (`licraft \
             report remove`).",
            instance_name(None, udi)
        );
        Err(refuse(Reason::DeviceRegistered, message))
    }

    /// Raises an alert, because an administrator must decide. It stays open until the instance is removed.
    fn alert_claim(&mut self, account: AccountId, device: &str, id: InstanceId, token: TokenId) {
        let claims = self
            .state
            .alerts()
            .filter(|a| a.key.kind == AlertKind::DeviceClaimed && a.account == Some(account))
            .count();
        if claims >= MAX_CLAIMS {
            return;
        }
        let values = AlertValues::DeviceClaimed { device: Product::on(device), instance: id, token };
        self.put_alert(NewAlert::new(format!("instance {id}"), Severity::Major, values).of_account(account));
    }

    /// Removes the newcomer's devices from all instances except `except`. If it is an instance's own device, the
    /// instance is replaced. If it is an additional device, the instance continues without it.
    fn take_devices(&mut self, account: AccountId, newcomer: &Newcomer<'_>, except: Option<InstanceId>) {
        let own = std::iter::once(newcomer.udi);
        for udi in own.chain(newcomer.devices.iter().map(|d| &*d.udi)) {
            let holder = self.state.instance_by_udi(account, udi).filter(|i| Some(i.id) != except);
            let Some((id, owns, unaware)) = holder.map(|i| (i.id, *i.udi == *udi, !newcomer.has_key_of(i))) else {
                continue;
            };

            if !owns {
                let kept = self.state.instance(id).into_iter().flat_map(Instance::devices).filter(|d| *d.udi != *udi);
                let kept: Vec<Device> = kept.cloned().collect();
                self.set_devices(account, id, &kept);
            } else if let Some(old) = self.withdraw_instance(id, RevocationReason::Superseded, unaware) {
                let owner = (*udi != *newcomer.udi).then(|| newcomer.product());
                self.inform_about(
                    account,
                    EventValues::InstanceReplaced { product: (&*old).into(), instance: id, owner },
                    old.subjects(),
                );
            }
        }
    }

    fn set_devices(&mut self, account: AccountId, id: InstanceId, devices: &[Device]) {
        let Some(old) = self.state.instances.get(&id).filter(|i| i.devices() != devices).cloned() else { return };
        let new = Instance { devices: some_devices(devices), ..(*old).clone() };
        self.state.index.remove_instance(account, &old);
        self.state.index.add_instance(account, &new);
        self.state.instances.put(new, self.changes);
    }

    pub(super) fn check_room(&self) -> Result<(), Refusal> {
        if self.state.instance_count() >= MAX_INSTANCES {
            let message = format!("There are already {MAX_INSTANCES} product instances, the maximum.");
            return Err(refuse(Reason::Limit, message));
        }
        Ok(())
    }

    /// Creates an instance.
    pub(super) fn admit(
        &mut self,
        account: AccountId,
        Entry { va, token, export_controlled, holder, ephemeral }: Entry,
        newcomer: &Newcomer<'_>,
        location: Option<Arc<str>>,
    ) -> Registered {
        // The product has dropped what its removed instance had.
        let keys = newcomer.former_key.into_iter().chain([&newcomer.certificate.key_hash]);
        let held = keys.flat_map(|key| self.state.held_back_for(*key));
        for key in held.map(|kept| (kept.until, kept.instance, kept.license)).collect::<Vec<_>>() {
            self.free_unreturned(key, HoldEnding::Released);
        }
        let id = InstanceId(self.next_id());
        let mut instance = Instance {
            id,
            va,
            udi: Arc::new(newcomer.udi.clone()),
            host_name: newcomer.host_name.map(Arc::from),
            product_type: newcomer.product_type.into(),
            software_version: newcomer.software_version.into(),
            registered: self.now,
            last_contact: self.now,
            certificate: newcomer.certificate.clone(),
            token,
            export_controlled,
            devices: some_devices(newcomer.devices),
            location,
            holder,
            ephemeral,
            ..Instance::default()
        };
        if let Some((_, newest)) = self.state.instances.get_max() {
            instance.share_with(newest);
        }
        self.state.index.add_instance(account, &instance);
        let instance = Arc::new(instance);
        self.state.instances.put(instance.clone(), self.changes);
        self.follow_faults(None, Some(&instance));
        self.change_va(va, |va| va.instances += 1);
        self.change_account(account, |a| a.instances += 1);
        let certificate = newcomer.certificate.clone();
        Registered { instance: id, va, repeated: false, export_controlled, certificate }
    }
}

impl Registered {
    fn subjects(&self) -> Subjects {
        SmallVec::from([Subject::Instance(self.instance), Subject::VirtualAccount(self.va)])
    }
}

/// What a new instance gets from its token, or a run from its product.
pub(super) struct Entry {
    pub va: VirtualAccountId,
    pub token: TokenId,
    pub export_controlled: bool,
    pub holder: Option<Arc<Holder>>,
    pub ephemeral: bool,
}

impl Entry {
    pub fn of(token: &Token) -> Self {
        let Token { va, id, export_controlled, ephemeral, .. } = *token;
        Self { va, token: id, export_controlled, holder: token.holder(), ephemeral }
    }
}

/// The data of a new product, and its certificate.
#[derive(Clone, Copy)]
pub(super) struct Newcomer<'a> {
    pub udi: &'a Udi,
    pub host_name: Option<&'a str>,
    pub product_type: &'a str,
    pub software_version: &'a str,
    pub certificate: &'a IdCertificate,
    pub devices: &'a [Device],
    pub former_key: Option<&'a Digest32>,
}

pub(super) fn job_serial(key_hash: &Digest32) -> String {
    format!("job-{:016x}", key_hash.iter().take(8).fold(0, |number: u64, byte| number << 8 | u64::from(*byte)))
}

/// Only few products have additional devices.
fn some_devices(devices: &[Device]) -> Option<Arc<Vec<Device>>> {
    (!devices.is_empty()).then(|| devices.to_vec().into())
}

impl Newcomer<'_> {
    pub fn check(&self) -> Result<(), Refusal> {
        check_udi(self.udi)?;
        self.host_name.iter().try_for_each(|h| inputs::text("host name", h, MAX_TEXT))?;
        inputs::text("product type", self.product_type, MAX_NAME)?;
        inputs::text("software version", self.software_version, MAX_NAME)?;
        check_devices(self.udi, self.devices)
    }

    fn product(&self) -> Product {
        Product::on(instance_name(self.host_name, self.udi))
    }

    /// Whether the product has proven that it has the key of `holder`.
    fn has_key_of(&self, holder: &Instance) -> bool {
        self.has_key(&holder.certificate.key_hash)
    }

    fn has_key(&self, key: &Digest32) -> bool {
        self.certificate.key_hash == *key || self.former_key == Some(key)
    }
}
