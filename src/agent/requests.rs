//! Makes the signed request of a job from the record.

use crate::exchange::Job;
use crate::first_request::Carried;
use crate::message::{
    ADDRESSES, DeviceMember, FormerKeyMember, PARTS, PROTOCOL, REQUEST_TYP, RequestPayload, RequestType, UdiMember,
};
use crate::record::Wanted;
use crate::{AgentError, Core};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD as B64};
use crypto::certificate::csr;
use crypto::jws::{Header, Jws};
use crypto::{random, sha256};

/// A payload with the members that [`RequestPayload`] cannot get, because callers build it.
#[derive(serde::Serialize)]
struct Extended<'a> {
    #[serde(flatten)]
    payload: RequestPayload,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    separately: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    enforce: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    host: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    machine: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    former_machines: Vec<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    end_borrowing: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    authorize: Option<Carried<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    known_addresses: Vec<&'a str>,
}

impl Core {
    pub(super) fn token<'a>(&'a self, job: &'a Job) -> Option<&'a String> {
        match job {
            Job::Register if self.is_run_of_product() => None,
            Job::Register => self.record.registering.as_ref().map(|(token, _)| token),
            Job::Report(token) => token.as_ref(),
            _ => None,
        }
    }

    pub(super) fn registers_next_key(&self, job: &Job) -> bool {
        *job == Job::Register && matches!(self.record.registering, Some((_, true)))
    }

    pub(super) fn time_question(&self, job: &Job) -> RequestPayload {
        let token_hash = self.token(job).map(|token| B64.encode(sha256(token.as_bytes())));
        RequestPayload { kind: RequestType::Time, token_hash, ..RequestPayload::default() }
    }

    pub(super) fn payload(&self, job: &Job) -> Result<RequestPayload, AgentError> {
        if *job == Job::Numbered {
            return self.numbered_payload();
        }
        let (record, product) = (&self.record, self.record.product()?);
        let shared = |host_name: &Option<String>| host_name.clone().filter(|_| !record.private);
        // The server gives each job a serial number.
        let sn = if record.job.is_some() { "job" } else { &product.sn };
        let mut payload = RequestPayload {
            kind: RequestType::Register,
            token: self.token(job).cloned(),
            udi: Some(UdiMember { pid: product.pid.clone(), sn: sn.into() }),
            product_type: Some(product.product_type.clone()),
            host_name: record.host_name(),
            ..RequestPayload::default()
        };
        if let Job::Report(_) = job {
            return Ok(RequestPayload {
                kind: RequestType::Report,
                records: Some(record.usage.oldest().into()),
                ..payload
            });
        }
        let new_key = self.registers_next_key(job);
        let csr = csr(record.key(new_key)?, sn)?;
        if let Some(token) = &record.job {
            payload.run_of = record.parent.as_ref().map(|parent| parent.vouch_for(&csr)).transpose()?;
            payload.token = payload.run_of.is_none().then(|| token.clone());
            payload.ephemeral = Some(true);
            payload.product_type = record.local.run.program.clone().or(payload.product_type);
            payload.run_licenses = self.run_licenses(self.now);
            payload.must_understand.push("ephemeral".into());
        } else if *job == Job::ComeBack {
            payload.certificate = Some(record.registration()?.certificate.der.clone());
        } else if record.next_key.is_some() {
            let former = record.key(!new_key)?;
            payload.former_key =
                Some(FormerKeyMember { jwk: former.public_key().to_jwk(), signature: B64.encode(former.sign(&csr)?) });
        }
        let devices = product.devices.iter().map(|d| DeviceMember { host_name: shared(&d.host_name), ..d.clone() });
        payload.devices = (!product.devices.is_empty()).then(|| devices.collect());
        if let (Some(_), Some(name), false) = (&record.job, &record.local.run.name, record.private) {
            // The name hides the host, which allocation rules need.
            let host_name = payload.host_name.replace(name.clone());
            let machine = DeviceMember { pid: product.pid.clone(), sn: "host".into(), host_name };
            payload.devices = machine.host_name.is_some().then(|| vec![machine]);
        }
        payload.csr = Some(STANDARD.encode(csr));
        payload.software_version = Some(product.software_version.clone());
        Ok(payload)
    }

    fn numbered_payload(&self) -> Result<RequestPayload, AgentError> {
        let record = &self.record;
        let pending = record.pending.as_ref().ok_or(AgentError::NotRegistered)?;
        let mut payload = RequestPayload {
            number: Some(pending.number),
            device: record.device.clone(),
            link: record.authorization.as_ref().and_then(|authorization| authorization.link.clone()),
            ..RequestPayload::default()
        };
        payload.kind = match &pending.wanted {
            Wanted::Authorize { licenses, borrow_days, .. } => {
                (payload.licenses, payload.borrow_days) = (Some(licenses.clone()), *borrow_days);
                payload.must_understand.extend(borrow_days.map(|_| "borrow".to_owned()));
                payload.wait = (record.queue.is_some() || pending.waits).then_some(true);
                payload.must_understand.extend(payload.wait.map(|_| "wait".to_owned()));
                payload.seats = Some(record.seats(self.now)).filter(|seats| !seats.is_empty());
                [payload.user, payload.label] =
                    [&record.user, &record.label].map(|name| Some(name.clone()).filter(|name| !name.is_empty()));
                RequestType::Authorize
            }
            Wanted::RenewId { new_key } => {
                payload.csr = Some(STANDARD.encode(csr(record.key(*new_key)?, &record.registration()?.instance)?));
                RequestType::RenewId
            }
            Wanted::RenewAuthorization => RequestType::RenewAuthorization,
            Wanted::Deregister => RequestType::Deregister,
        };
        if matches!(payload.kind, RequestType::Authorize | RequestType::RenewAuthorization) {
            (payload.software_version, payload.release_date) = record.release();
            payload.releases = record.releases(payload.licenses.as_ref().unwrap_or(&record.wanted()));
            payload.run_licenses = self.run_licenses(self.now);
            payload.alone = record.local.run.is_alone.then_some(true);
        }
        Ok(payload)
    }

    /// The body of a new attempt, and the SHA-256 of its payload.
    pub(super) fn signed(
        &self,
        job: &Job,
        mut payload: RequestPayload,
        next_key: bool,
    ) -> Result<(Vec<u8>, [u8; 32]), AgentError> {
        payload.protocol = PROTOCOL;
        payload.nonce = hex::encode(random::bytes::<12>());
        payload.time = self.record.time.estimate(self.now);
        payload.signer = self.record.trust.signer();
        payload.can = PARTS.into_iter().chain([ADDRESSES]).map(str::to_owned).collect();
        let key = self.record.key(next_key || self.registers_next_key(job))?;
        let mut header = Header::typ(REQUEST_TYP).with_key(&key.public_key());
        if *job == Job::Numbered {
            header = header.with_kid(&self.record.registration()?.instance);
        }
        let separately = payload.wait.is_some() && self.record.waits_separately(self.now);
        let enforce =
            self.record.enforces && matches!(payload.kind, RequestType::Authorize | RequestType::RenewAuthorization);
        let is_authorize = payload.kind == RequestType::Authorize;
        let host = if is_authorize { self.record.current_host() } else { None };
        let machine = if is_authorize { self.record.machine() } else { None };
        let former_machines = if is_authorize { self.record.former_machines() } else { Vec::new() };
        let open = self.record.pending.as_ref().map(|pending| &pending.wanted);
        let end_borrowing = is_authorize && matches!(open, Some(Wanted::Authorize { ends_borrowing: true, .. }));
        let authorize = if payload.kind == RequestType::Register { self.carried() } else { None };
        let known_addresses = if payload.ephemeral == Some(true) && payload.token.is_some() {
            self.given_addresses()
        } else {
            Vec::new()
        };
        let extended = Extended {
            payload,
            separately,
            enforce,
            host,
            machine,
            former_machines,
            end_borrowing,
            authorize,
            known_addresses,
        };
        let bytes = serde_json::to_vec(&extended).expect("a struct of strings and numbers always serialises");
        let body = serde_json::to_vec(&Jws::sign(key, header, &bytes)?).expect("a struct of strings always serialises");
        Ok((body, sha256(&bytes)))
    }
}
