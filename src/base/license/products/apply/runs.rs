//! Runs: a product that needs a license which is counted by run registers each of its runs as a job. That takes no token
//! for jobs, and spends no use of the token.

use super::register::{Entry, Newcomer, job_serial};
use crate::basics::{Digest32, InstanceId, MAX_TEXT, Millis, Reason, Refusal, inputs, refuse};
use crate::command::Command;
use crate::products::{Holder, Instance, RunOrigin, Udi, check_certificate};
use crate::state::{Apply, Done, Outcome};
use crate::terms::MAX_SHARING_PRODUCTS;
use std::sync::Arc;

impl Apply<'_> {
    /// A repeated registration with the same key is the same run.
    pub fn register_run(&mut self, command: &Command) -> Done {
        let Command::RegisterRun {
            origin, pid, host_name, job_host, product_type, software_version, certificate, ..
        } = command
        else {
            unreachable!("dispatched by carry_out")
        };
        let udi = &Udi::new(pid.as_str(), job_serial(&certificate.key_hash));
        let host_name = host_name.as_deref();
        let newcomer =
            Newcomer { udi, host_name, product_type, software_version, certificate, devices: &[], former_key: None };
        newcomer.check()?;
        job_host.iter().try_for_each(|host| inputs::text("host name", host, MAX_TEXT))?;
        let (entry, installation) = match origin {
            RunOrigin::Token { hash, installation, .. } => (Entry::of(self.known_token(hash)?), *installation),
            RunOrigin::Product { instance, key_hash } => self.entry_by_product(*instance, key_hash)?,
        };
        let account = self.active_account(self.va(entry.va)?.account)?.id;
        if let Some(known) = self.state.instance_by_udi(account, udi) {
            if known.certificate.key_hash != certificate.key_hash {
                return Err(refuse(Reason::DeviceRegistered, "Another product has the serial number of this run."));
            }
            return Ok(self.repeat(known.clone()));
        }
        check_certificate(certificate, self.now)?;
        self.check_room()?;
        match origin {
            RunOrigin::Token { hash, host, .. } => self.use_token_for_run(hash, *host)?,
            RunOrigin::Product { instance, .. } => self.note_run_of(*instance, installation),
        }
        let holder = Holder { installation, ..entry.holder.as_deref().cloned().unwrap_or_default() };
        let holder = (holder != Holder::default()).then(|| Arc::new(holder));
        let registered = self.admit(account, Entry { holder, ephemeral: true, ..entry }, &newcomer, None);
        self.set_job_host(registered.instance, job_host.as_deref().map(Arc::from));
        Ok(Outcome::Registered(registered))
    }

    /// What a run gets from its product, and their [`Holder::installation`].
    fn entry_by_product(&self, id: InstanceId, key_hash: &Digest32) -> Result<(Entry, u64), Refusal> {
        let is_valid = |product: &&Instance| {
            let is_current = self.state.meta.expiry < product.certificate.not_after || self.state.meta.spares();
            !product.ephemeral && product.certificate.key_hash == *key_hash && is_current
        };
        let unknown = || refuse(Reason::InstanceUnknown, format!("There is no instance {id}; register again."));
        let product = self.state.instance(id).filter(is_valid).ok_or_else(unknown)?;
        let known = product.holder.as_deref().cloned().unwrap_or_default();
        let holder = Holder::fixed(if known.has_fixed_user { &known.user } else { "" }, known.fixed_group);
        let Instance { va, token, export_controlled, .. } = *product;
        let installation = if known.installation == 0 { id.0 } else { known.installation };
        Ok((Entry { va, token, export_controlled, holder, ephemeral: true }, installation))
    }

    /// A product whose runs connect is not inactive. From its first run on, it shares its own licenses with them.
    fn note_run_of(&mut self, id: InstanceId, installation: u64) {
        let Some(product) = self.state.instance(id) else { return };
        let mut holder = Holder { installation, ..product.holder.as_deref().cloned().unwrap_or_default() };
        for &(license, _) in product.usage.iter() {
            if holder.shared.iter().all(|(shared, _)| *shared != license) {
                holder.shared.extend(self.state.shared_by_installation(license));
            }
        }
        let before = self.state.counted(product);
        let mut product = Instance { last_contact: self.now, holder: Some(Arc::new(holder)), ..product.clone() };
        self.recount(&mut product, &before);
        self.put_instance(product);
    }

    /// A run that borrows becomes a lasting instance, because it outlives its process.
    pub fn settle_run(&self, run: &mut Instance) {
        // A job of a job token stays one, and cannot borrow.
        run.ephemeral &= self.state.token(run.token).is_some_and(|token| token.ephemeral);
    }

    /// Records for the vendor that a whole state directory holds seats which are counted by run.
    pub fn note_shared_runs(&mut self, product: &Instance) {
        let today = self.now.0 / Millis::DAY;
        for seat in product.leased() {
            let Some(license) = self.state.license(seat.license).filter(|known| known.policy.is_counted_by_run())
            else {
                continue;
            };
            let name = format!("{} {}", product.udi.pid, product.software_version);
            if license.sharing_products.get(&name) == Some(&today) {
                continue;
            }
            self.change_license(seat.license, |license| {
                let products = &mut license.sharing_products;
                products.insert(name, today);
                if products.len() > MAX_SHARING_PRODUCTS
                    && let Some((oldest, _)) = products.iter().min_by_key(|(_, day)| **day)
                {
                    products.remove(&oldest.clone());
                }
            });
        }
    }
}
