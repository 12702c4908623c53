//! Carries out the entries that are only in the log. The rules of data version 1 are those of that program, except for
//! the few cases here. Events have today's words.

use super::commands::{self, Batch};
use super::{Error, Result, carry, damaged, decode};
use license::{
    AccountId, AuditEntry, BatchAuth, Changes, Command, Digest32, MAX_AUDIT, Millis, NewEvent, Outcome,
    RESERVED_ACTORS, Reason, Record, Request, RequestId, Seal, Sealing, SealingKeyId, Severity, Stamp, State, Udi,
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
            let request = Request { id: RequestId::own(id), actor, command };
            let outcome = self.state.apply(stamp, &request, &mut Changes::new());
            let claimed = matches!(outcome, Outcome::Refused(refusal) if refusal.reason == Reason::DeviceRegistered);
            if claimed || has_reserved_name(&request.command) {
                return Err(Error::NeedsOlder(index));
            }
        }
        Ok(())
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
            event: NewEvent { severity: Severity::Informational, account, kind: kind.into(), message: message.into() },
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
                self.state = state_of(self.state.records().map(|(_, mut record)| {
                    if let Record::Account(account) = &mut record
                        && let Some(keys) = account.keys.as_mut().filter(|_| account.id.0 == id)
                    {
                        (keys.ca_chain, keys.signer_cert) = (ca_chain.clone(), signer_cert.clone());
                    }
                    record
                }));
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
    fn register_as_then(&self, mut command: Command, now: Millis) -> Command {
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
        *former_key =
            holders.map(|holder| holder.certificate.key_hash).find(|key: &Digest32| *key != certificate.key_hash);
        command
    }
}

/// Whether the command has a name that was allowed then, and is refused now.
fn has_reserved_name(command: &Command) -> bool {
    let dots = |name: &str| matches!(name, "." | "..");
    match command {
        Command::Initialize { administrator: license::User { name, .. }, .. }
        | Command::CreateUser { user: license::User { name, .. } }
        | Command::ChangeUser { name, .. }
        | Command::CreateAdminIdentity { name, .. } => dots(name) || RESERVED_ACTORS.contains(&name.as_str()),
        Command::CreateVirtualAccount { name, .. } | Command::RenameVirtualAccount { name, .. } => dots(name),
        Command::RequestAccount(asked) => {
            dots(&asked.name) || dots(&asked.smart_account) || dots(&asked.virtual_account)
        }
        _ => false,
    }
}

pub fn state_of(records: impl IntoIterator<Item = Record>) -> State {
    State::from_records(records.into_iter().map(|record| (record.key(), record)))
}
