//! Decides who may send requests for a server, and which request may come next. These rules prevent two copies of a
//! server from both synchronizing.

use super::keys_unknown;
use crate::refusal::{CentralError, Result, refused};
use crate::service::Service;
use crate::store::{AccountRecord, RefusedTwin, Restored, ServerRecord};
use documents::{Digest, Life, RefusalReason, ServerSignature, SyncRequest, Unverified, Verified};
use license::Millis;
use pki::jws::{Jwk, PublicKey};

/// Refuses a server that the vendor has revoked, and one that was silent for too long.
pub fn refuse_dropped(service: &Service, server: Option<&ServerRecord>) -> Result<()> {
    let Some(server) = server else { return Ok(()) };
    let uid = &server.uid;
    if server.revoked {
        let message = format!("server {uid} was revoked by the vendor; ask the vendor why");
        return Err(refused(RefusalReason::ServerRevoked, message));
    }
    let now = (service.clock)();
    if !server.silent(now) {
        return Ok(());
    }
    let days = server.silence() / Millis::DAY;
    if !server.silence_noted {
        let mut change = service.begin("")?;
        change.note(
            "server-silent",
            uid,
            "",
            format!("server {uid} is refused, because it was silent for {days} days"),
        );
        change.batch.put(&ServerRecord::key(uid), &ServerRecord { silence_noted: true, ..server.clone() });
        service.finish(change)?;
    }
    // Short, as in `refuse_copy`.
    let message = format!(
        "this server was inactive for {days} days, so central refuses it. Ask the vendor to run `licraft central \
         server readopt {}`, then synchronize again",
        input::shell::word(uid)
    );
    Err(refused(RefusalReason::ServerSilent, message))
}

/// Checks the registration of another account of a known server. Its keys do not yet prove that it belongs to the
/// server, so it cannot raise the incarnation. Only an account that central has certified can do that.
pub fn admit_new_account(
    service: &Service,
    server: &mut ServerRecord,
    (life, account, request): (Life, &str, Digest),
    known: bool,
) -> Result<()> {
    let accounts = service.snapshot()?.scan::<AccountRecord>(&["account", &server.uid])?;
    let first = accounts.iter().all(|account| account.closed.is_some());
    if first && !server.retired.contains(&life) {
        server.life = life;
        return Ok(());
    }
    if !known && supersedes(life, server) {
        return Err(refused(
            RefusalReason::Twin,
            format!(
                "central knows this server as {}, but it now reports {}. First synchronize one of its active \
                 accounts, to prove that it is the same server",
                server.life, life
            ),
        ));
    }
    admit_life(service, server, life, account, request)
}

/// Checks the life in a request. The first request with a higher incarnation moves the server to that life.
/// A request with another life comes from a copy: it is refused and recorded. The request must be signed
/// with a key that central knows.
pub fn admit_life(
    service: &Service,
    server: &mut ServerRecord,
    life: Life,
    account: &str,
    request: Digest,
) -> Result<()> {
    if life == server.life {
        return Ok(());
    }
    if supersedes(life, server) {
        (server.life, server.chosen) = (life, false);
        return Ok(());
    }
    let why = format!("{life} is not {}", server.life);
    let twin = RefusedTwin { at: (service.clock)(), life, account: account.to_owned(), request, why, is_ahead: false };
    Err(refuse_copy(service, &server.uid, RefusalReason::Twin, twin)?)
}

/// Within one life, each request must follow the last one. A new life may have lost at most the last response.
/// Otherwise a copy that has not seen the last responses could replace the server again and again.
pub fn admit_sequence(
    service: &Service,
    server: &ServerRecord,
    account: &AccountRecord,
    request: &Verified<SyncRequest>,
) -> Result<()> {
    let (line, body) = (&account.line, &request.body);
    let later = body.life != line.life;
    // A line that was converted from an older version does not know the response before its last one.
    let unknown = line.seq > 0 && line.previous == Digest::default();
    let follows = server.chosen || unknown || [line.response, line.previous].contains(&body.previous);
    if line.reopened == Some(request.digest) || later && follows {
        return Ok(());
    }
    let is_ahead = body.seq > line.seq + 1 && line.restored.is_some();
    let (reason, why) = match body.seq {
        _ if is_ahead && line.restored == Some(Restored::Resumed) => return Ok(()),
        _ if is_ahead => (RefusalReason::SequenceGap, "it has synchronized after the backup of central".to_owned()),
        seq if later => (RefusalReason::Fork, format!("number {seq} of {} does not follow {}", body.life, line.life)),
        seq if seq == line.seq + 1 && body.previous == line.response => return Ok(()),
        seq if seq < line.seq => {
            (RefusalReason::StaleSequence, format!("number {seq} is too old, the last one is {}", line.seq))
        }
        seq if seq == line.seq => (RefusalReason::Fork, format!("number {seq} was used for another request")),
        seq if seq == line.seq + 1 => {
            (RefusalReason::Fork, format!("number {seq} does not follow the response to number {}", line.seq))
        }
        seq => (RefusalReason::SequenceGap, format!("number {seq} came before number {}", line.seq + 1)),
    };
    let (account, request) = (account.name.clone(), request.digest);
    let twin = RefusedTwin { at: (service.clock)(), life: body.life, account, request, why, is_ahead };
    Err(refuse_copy(service, &server.uid, reason, twin)?)
}

/// Refuses a synchronization with old keys of the server or the account. It comes from a copy of the server, or
/// from a thief of the keys. An operator can accept the copy again.
pub fn admit_keys(
    service: &Service,
    server: &ServerRecord,
    account: &mut AccountRecord,
    request: &Verified<SyncRequest>,
    (by, signer): (&ServerSignature, Jwk),
) -> Result<()> {
    if signer == account.signer_key && check_key(server, by).is_ok() {
        return Ok(());
    }
    let (life, digest) = (request.body.life, request.digest);
    let taken_back = server.chosen && life == server.life && account.line.life != life;
    if account.line.reopened != Some(digest) && !taken_back {
        let (account, why) = (account.name.clone(), "its keys were replaced".to_owned());
        let twin = RefusedTwin { at: (service.clock)(), life, account, request: digest, why, is_ahead: false };
        return Err(refuse_copy(service, &server.uid, RefusalReason::Twin, twin)?);
    }
    account.go_on_with(signer);
    Ok(())
}

/// Stores that a copy of a server was refused, and returns the refusal.
fn refuse_copy(service: &Service, uid: &str, reason: RefusalReason, twin: RefusedTwin) -> Result<CentralError> {
    // Use the stored record, because a refused request must not change the server.
    let mut server = service.snapshot()?.server(uid)?;
    // An on-prem server stores this message as the reason of the failure, so it must be shorter than MAX_TEXT.
    let lead = if twin.is_ahead {
        "central was restored from a backup. Ask the vendor to run `licraft central server resume`, or"
    } else {
        "central knows another copy of this server and refuses this one. Stop the wrong copy, or ask the vendor to run"
    };
    let message = format!("{lead} `licraft central server readopt {} --copy {}`", input::shell::word(uid), twin.name());
    // A copy repeats its request forever. Store the event only once.
    if server.refused.iter().all(|known| known.request != twin.request) {
        let mut change = service.begin("")?;
        let kind = if reason == RefusalReason::Twin { "twin-refused" } else { "fork-refused" };
        change.note(kind, uid, &twin.account, twin.why.clone());
        server.refuse(twin);
        change.batch.put(&ServerRecord::key(uid), &server);
        service.finish(change)?;
    }
    Ok(refused(reason, message))
}

/// Checks that the server itself has signed the request. The right to register an account does not prove which server
/// sends it. The error tells a stranger nothing about the server.
pub fn check_key(server: &ServerRecord, by: &ServerSignature) -> Result<()> {
    if server.key.as_ref().is_some_and(|known| by.follows(known).is_err()) {
        let message = "the request is not signed with the key of this server. If the server was restored from a backup \
                       that is older than its registration, ask the vendor to release its accounts first";
        return Err(refused(RefusalReason::Signature, message));
    }
    Ok(())
}

/// Checks the signature of a synchronization. Returns the account key that central knows: the current one, or one that
/// was replaced. New keys are accepted if a known key has signed them.
pub fn signer(account: &AccountRecord, document: &Unverified, request: &SyncRequest) -> Result<Jwk> {
    let signed_with = |key: &Jwk| document.verify::<SyncRequest>(&PublicKey::from_jwk(key)?).map(drop);
    let known = std::iter::once(&account.signer_key).chain(&account.former_signers);
    match &request.keys {
        Some(keys) => {
            signed_with(&keys.signer_key)?;
            if keys.signer_key == account.signer_key {
                return Ok(account.signer_key.clone());
            }
            keys.before.check(&keys.signer_key)?;
            if known.into_iter().any(|key| *key == keys.before.key) {
                return Ok(keys.before.key.clone());
            }
        }
        None => {
            if let Some(key) = known.into_iter().find(|key| signed_with(key).is_ok()) {
                return Ok(key.clone());
            }
        }
    }
    Err(keys_unknown())
}

/// Whether this is a later life of the same server. A life after a restored backup counts as another server,
/// until an operator accepts it.
fn supersedes(life: Life, server: &ServerRecord) -> bool {
    let same = life.restore_mark() == server.life.restore_mark();
    same && life.incarnation > server.life.incarnation && !server.retired.contains(&life)
}
