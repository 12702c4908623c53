//! Carries out the entries that are only in the log. The rules of data version 1 are those of that program, except for
//! the few cases here. Events have today's words.

use super::commands::{self, Batch};
use super::{Result, carry, damaged, decode};
use license::{
    AccountId, AuditEntry, BatchAuth, Changes, Command, MAX_AUDIT, Millis, NewEvent, RESERVED_ACTORS, Record, Request,
    RequestId, Seal, Sealing, SealingKeyId, Severity, Stamp, State, Udi, former,
};
use pki::seal::Sealer;

/// A state on its way through the log.
pub struct Replay {
    state: State,
    /// Kept out of the state, which would refuse the hashes of passwords, because they are not sealed yet.
    sealing: Option<Sealing>,
    /// The first sealing key, with which that program made the MAC of every batch.
    first_key: Sealer,
}

impl Replay {
    pub fn new(records: Vec<Record>, first_key: Sealer) -> Self {
        let mut sealing = None;
        let records =
            State::default().records().map(|(_, record)| record).collect::<Vec<_>>().into_iter().chain(records);
        let records = records.filter_map(|record| match record {
            Record::Sealing(found) => {
                sealing = Some(found);
                None
            }
            // That program replaced no keys when a node was retired. With this flag, nothing asks for it.
            Record::Meta(meta) => Some(Record::Meta(license::Meta { new_keys: true, ..meta })),
            record => Some(record),
        });
        Self { state: state_of(records), sealing, first_key }
    }

    /// Applies the entry `index`: format, MAC and batch.
    pub fn apply(&mut self, index: u64, entry: &[u8]) -> Result<()> {
        let wrong = |why: &str| damaged(format!("entry {index} of the log {why}"));
        let sealed = entry.strip_prefix(&[1, 0]).and_then(<[u8]>::split_first_chunk);
        let (mac, body) = sealed.ok_or_else(|| wrong("is not a batch"))?;
        if self.first_key.verify(body, &Seal { key: self.first_key.in_force(), mac: *mac }) != Some(true) {
            return Err(wrong("does not fit the sealing key"));
        }
        let Batch { number, stamp: (at, wall), requests, .. } = decode(body)?;
        if !self.state.admit_batch(number, &mut Changes::new()) {
            return Err(wrong("repeats an earlier one"));
        }
        let stamp = Stamp { at: Millis(at), wall: Millis(wall) };
        for commands::Request { id, actor, command } in requests {
            let command = self.translate(command, &actor, self.state.now().max(stamp.at))?;
            self.apply_with_any_name(stamp, Request { id: RequestId::own(id), actor, command });
        }
        Ok(())
    }

    /// A name that is reserved today has a substitute during its command.
    fn apply_with_any_name(&mut self, stamp: Stamp, mut request: Request) {
        let names = reserved_names(&mut request.command);
        let names = Vec::from_iter(names.into_iter().map(|name| std::mem::replace(name, substitute(name))));
        names.iter().for_each(|name| self.rename(name, &substitute(name)));
        former::apply(&mut self.state, stamp, &request, &mut Changes::new());
        names.iter().for_each(|name| self.rename(&substitute(name), name));
    }

    fn rename(&mut self, from: &str, to: &str) {
        self.edit_records(|record| {
            let names = match record {
                Record::User(user) => vec![&mut user.name],
                Record::Session(session) => vec![&mut session.user],
                Record::AdminIdentity(identity) => vec![&mut identity.name],
                Record::VirtualAccount(va) => vec![&mut va.name],
                Record::Account(account) => {
                    vec![&mut account.name, &mut account.smart_account, &mut account.virtual_account]
                }
                Record::Alert(alert) => vec![&mut alert.key.source],
                _ => Vec::new(),
            };
            names.into_iter().filter(|name| *name == from).for_each(|name| to.clone_into(name));
        });
    }

    fn edit_records(&mut self, edit: impl Fn(&mut Record)) {
        self.state = state_of(self.state.records().map(|(_, mut record)| {
            edit(&mut record);
            record
        }));
    }

    pub fn records(&self) -> impl Iterator<Item = Record> {
        let records = self.state.records().map(|(_, record)| match record {
            Record::Meta(meta) => Record::Meta(license::Meta { new_keys: false, ..meta }),
            record => record,
        });
        records.chain(self.sealing.map(Record::Sealing))
    }

    fn translate(&mut self, command: commands::Command, actor: &str, now: Millis) -> Result<Command> {
        use commands::Command::{BeginResealing, CertifyAccount, EndResealing, WantAccountCertificate};
        let event = |account, kind: &str, message: &str| Command::NoteEvent {
            event: NewEvent {
                severity: Severity::Informational,
                account,
                kind: kind.into(),
                message: message.into(),
                values: None,
            },
        };
        Ok(match command {
            BeginResealing { key, previous }
                if self.sealing.is_none_or(|sealing| sealing.key == previous && sealing.previous.is_none()) =>
            {
                self.sealing = Some(Sealing { key, previous: Some(previous), since: now });
                self.audit(actor, "sealing-key-rotate", now);
                event(None, "sealing-key", "The sealing key is being changed.")
            }
            EndResealing { key } if self.may_end_resealing(key) => {
                self.sealing = self.sealing.map(|sealing| Sealing { previous: None, ..sealing });
                event(None, "sealing-key", "Everything is sealed under the new sealing key; the old one is forgotten.")
            }
            CertifyAccount { account: id, ca_chain, signer_cert } => {
                self.edit_records(|record| {
                    if let Record::Account(account) = record
                        && let Some(keys) = account.keys.as_mut().filter(|_| account.id.0 == id)
                    {
                        (keys.ca_chain, keys.signer_cert) = (ca_chain.clone(), signer_cert.clone());
                    }
                });
                event(Some(AccountId(id)), "account-certified", "The account has new certificates.")
            }
            // The first two were repeated or refused. Every account asks for a certificate after the conversion.
            BeginResealing { .. } | EndResealing { .. } | WantAccountCertificate { .. } => Command::PassTime,
            command => self.register_as_then(carry(&command)?, now),
        })
    }

    fn may_end_resealing(&self, key: SealingKeyId) -> bool {
        let previous = self.sealing.filter(|sealing| sealing.key == key).and_then(|sealing| sealing.previous);
        previous.is_some() && self.state.sealed().all(|(_, sealed)| sealed.key_id() != previous)
    }

    /// Adds the audit entry of a command that is gone.
    fn audit(&mut self, actor: &str, action: &str, at: Millis) {
        let mut meta = self.state.meta().clone();
        let (seq, actor, action) = (meta.last_audit + 1, actor.into(), action.into());
        let mut entry = AuditEntry { seq, at, actor, action, detail: String::new(), hash: [0; 32] };
        entry.hash = entry.expected_hash(&meta.audit_head);
        let first = meta.first_audit.max((seq + 1).saturating_sub(MAX_AUDIT)).max(1);
        (meta.first_audit, meta.last_audit, meta.audit_head) = (first, seq, entry.hash);
        let entries = self.state.audit(first - 1).cloned().chain([entry]).collect();
        let others =
            self.state.records().map(|(_, record)| record).filter(|record| !matches!(record, Record::Audit(_)));
        self.state = state_of(others.chain([Record::Meta(meta), Record::Audit(entries)]));
    }

    /// In that program, a registration replaced the instance of its device without a proof, and a token without uses
    /// left let no product come back.
    fn register_as_then(&mut self, mut command: Command, now: Millis) -> Command {
        let Command::Register { token_hash, udi, certificate, devices, former_key, .. } = &mut command else {
            return command;
        };
        let Some(token) = self.state.token_by_hash(token_hash) else { return command };
        let Some(account) = self.state.virtual_account(token.va).map(|va| va.account) else { return command };
        let holder = |udi: &Udi| self.state.instance_by_udi(account, udi).filter(|holder| *holder.udi == *udi);
        let repeated = holder(udi).is_some_and(|own| {
            own.token == token.id && own.certificate.key_hash == certificate.key_hash && now < own.certificate.not_after
        });
        if !repeated && (1..=token.uses).contains(&token.max_uses) {
            return Command::PassTime;
        }
        let holders = std::iter::once(&*udi).chain(devices.iter().map(|device| &*device.udi)).filter_map(holder);
        let replaced = Vec::from_iter(holders.filter(|holder| holder.certificate.key_hash != certificate.key_hash));
        *former_key = replaced.first().map(|holder| holder.certificate.key_hash);
        // A registration proves one former key, so the other instances that it is about to replace get that key.
        let others = Vec::from_iter(replaced.iter().skip(1).map(|holder| holder.id));
        if let Some(key) = *former_key
            && !others.is_empty()
        {
            self.edit_records(|record| {
                if let Record::Instance(instance) = record
                    && others.contains(&instance.id)
                {
                    instance.certificate.key_hash = key;
                }
            });
        }
        command
    }
}

/// The names in a command that were allowed then, and are refused now.
fn reserved_names(command: &mut Command) -> Vec<&mut String> {
    let (mut names, reserved): (_, &[&str]) = match command {
        Command::Initialize { administrator: license::User { name, .. }, .. }
        | Command::CreateUser { user: license::User { name, .. } }
        | Command::ChangeUser { name, .. }
        | Command::CreateAdminIdentity { name, .. } => (vec![name], &RESERVED_ACTORS),
        Command::CreateVirtualAccount { name, .. } | Command::RenameVirtualAccount { name, .. } => (vec![name], &[]),
        Command::RequestAccount(request) => {
            (vec![&mut request.name, &mut request.smart_account, &mut request.virtual_account], &[])
        }
        _ => (Vec::new(), &[]),
    };
    names.retain(|name| matches!(name.as_str(), "." | "..") || reserved.contains(&name.as_str()));
    names
}

fn substitute(name: &str) -> String {
    format!("{name} (reserved)")
}

pub fn state_of(records: impl IntoIterator<Item = Record>) -> State {
    State::from_records(records.into_iter().map(|record| (record.key(), record)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use fixtures::rig::{self, Rig};

    fn run(replay: &mut Replay, command: Command) {
        let now = replay.state.now();
        let command = replay.register_as_then(command, now);
        replay.apply_with_any_name(Stamp::at(now), Request { id: None, actor: "ann".into(), command });
        assert_eq!(former::check(&replay.state), [""; 0]);
    }

    fn replay_after(rig: &Rig) -> Replay {
        Replay::new(rig.state.records().map(|(_, record)| record).collect(), Sealer::generate())
    }

    #[test]
    fn names_that_are_reserved_today_are_kept() {
        let mut rig = Rig::initialized();
        let account = rig.active_account("Site", Vec::new());
        let mut replay = replay_after(&rig);
        let name = RESERVED_ACTORS[0];
        run(&mut replay, Command::CreateUser { user: rig::user(name) });
        run(&mut replay, Command::ChangeUser { name: name.into(), change: license::UserChange::Disabled(true) });
        run(&mut replay, Command::CreateVirtualAccount { account, name: "..".into() });
        assert!(replay.state.user(name).is_some_and(|user| user.disabled));
        assert!(replay.state.virtual_accounts(account).any(|va| va.name == ".."));
    }

    #[test]
    fn a_registration_replaces_the_instances_of_all_its_devices() {
        let mut rig = Rig::initialized();
        let account = rig.active_account("Site", Vec::new());
        let va = rig.state.account(account).expect("it was just made").default_va;
        rig.run(rig::create_token(va, [1; 32], 30, 0, false));
        let mut replay = replay_after(&rig);
        for device in [1, 2] {
            run(&mut replay, rig::register([1; 32], device, rig.certificate(device)));
        }
        let mut cluster = rig::register([1; 32], 1, rig.certificate(3));
        if let Command::Register { devices, .. } = &mut cluster {
            devices.push(license::Device { udi: Udi::new("PI-SOFTWARE", "SN2").into(), host_name: None });
        }
        run(&mut replay, cluster);
        let devices = Vec::from_iter(replay.state.instances(None).map(|instance| instance.udis().count()));
        assert_eq!(devices, [2]);
    }
}
