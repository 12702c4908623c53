//! Licenses that are counted by run. A checkout cannot know that beforehand, so it names its licenses, and the server
//! either registers it as a run, or tells it to become one.

use super::addresses::Arrival;
use super::answer::Signed;
use super::request::{Envelope, Registration};
use super::service::{Service, account_of};
use super::{Code, token_hash};
use agent::message::RequestPayload;
use license::{
    Account, AccountId, Authorization, Command, Digest32, FirstRequest, Instance, InstanceId,
    MAX_LICENSES_PER_INSTANCE, Reason, RunOrigin, Seat, State,
};
use net::Problem;
use pki::jws::PublicKey;
use pki::{equal_secrets, sha256};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// What a request says about the checkout that sends it.
#[derive(Debug, Default)]
pub struct Run {
    tags: Vec<String>,
    is_alone: bool,
    /// Only in a registration.
    pub(super) machine: Option<String>,
}

fn is_counted_by_run(state: &State, account: AccountId, tag: &str) -> bool {
    state.license_by_tag(account, tag).is_some_and(|license| license.policy.is_counted_by_run())
}

impl Run {
    pub(super) fn new(tags: Option<Vec<String>>, is_alone: bool) -> Self {
        Self { tags: tags.into_iter().flatten().take(MAX_LICENSES_PER_INSTANCE).collect(), is_alone, machine: None }
    }

    /// The longest lease of its licenses that are counted by run, or 0 if it has none.
    pub(super) fn lease(&self, state: &State, account: AccountId) -> u64 {
        let policies = self.tags.iter().filter_map(|tag| Some(&state.license_by_tag(account, tag)?.policy));
        policies.filter(|policy| policy.is_counted_by_run()).map(|policy| policy.lease_seconds).max().unwrap_or(0)
    }

    /// The same for a registered instance. A run keeps its other licenses if the vendor stops counting runs.
    pub(super) fn lease_of(&self, state: &State, instance: &Instance) -> u64 {
        let lease = account_of(state, instance.va).map_or(0, |account| self.lease(state, account.id));
        if lease > 0 || !instance.ephemeral || self.tags.is_empty() {
            return lease;
        }
        let has_no_lease =
            |seat: &&Seat| state.license(seat.license).is_some_and(|known| known.policy.lease_seconds == 0);
        instance.leased().filter(has_no_lease).map(|seat| seat.lease_seconds).max().unwrap_or(0)
    }

    /// Takes the licenses out of `usage` that the checkout will request as a run. Other processes of its directory keep
    /// the seats that they already share.
    pub(super) fn leave_to_run(&self, state: &State, instance: &Instance, usage: &mut Vec<(String, u64)>) {
        let Some(account) = account_of(state, instance.va) else { return };
        if instance.ephemeral || self.is_alone {
            return;
        }
        usage.retain_mut(|(tag, count)| {
            let license = state.license_by_tag(account.id, tag).filter(|license| license.policy.is_counted_by_run());
            let Some(license) = license else { return true };
            if self.tags.contains(tag) {
                *count = instance.count(license.id).min(*count);
            }
            *count > 0
        });
    }

    /// The field `by_run` of a response.
    pub(super) fn counted_by_run(&self, state: &State, authorization: &Authorization) -> Vec<String> {
        let account = state.instance(authorization.instance).and_then(|instance| account_of(state, instance.va));
        let Some(account) = account else { return Vec::new() };
        let granted = authorization.licenses.iter().map(|license| &license.tag);
        let tags = granted.chain(authorization.refused.iter().map(|denial| &denial.tag)).chain(&self.tags);
        let counted: BTreeSet<_> = tags.filter(|tag| is_counted_by_run(state, account.id, tag)).collect();
        counted.into_iter().cloned().collect()
    }
}

impl Service {
    /// Registers a run with the key of its product.
    pub(super) async fn register_run_of_product(
        &self,
        envelope: &Envelope,
        mut payload: RequestPayload,
        bytes: &[u8],
        source: IpAddr,
        arrival: Arrival<'_>,
    ) -> Result<Signed, Problem> {
        let state = self.context.ledger.state();
        let (instance, account) = product_of(&state, &payload).ok_or_else(|| {
            let detail = "the product of this run is not registered here with that key; register it again";
            self.charge(source, Problem::new(Code::Refused(Reason::InstanceUnknown), detail))
        })?;
        let signer = self.signer(account)?;
        let account = account.id;
        drop(state);
        let _place = self.registration_place()?;
        envelope.verify().map_err(|problem| self.charge(source, problem))?;
        let (request, circumstances) = self.first_request(&mut payload, bytes, account, source).unzip();
        let ask = self.attribute(&signer, bytes, &payload);
        let checked = self.check_clock(&payload).and_then(|()| self.check_run(&payload, account));
        let registration = match checked.and_then(|()| super::request::registration(payload, &envelope.key)) {
            Ok(registration) => registration,
            Err(problem) => return ask.refuse_problem(&self.charge(source, problem)),
        };
        let origin = RunOrigin::Product { instance, key_hash: registration.product_key.unwrap_or_default() };
        let outcome = self.propose("product", self.run_command(origin, registration, request, &envelope.key)).await?;
        if let Some(run) = super::registration::instance_in(&outcome) {
            self.note_arrival(run, true, arrival);
        }
        self.respond_to_registration(ask, outcome, circumstances, &envelope.key).await
    }

    /// Refuses a job without a token for jobs, unless it needs a license that is counted by run.
    pub(super) fn check_run(&self, payload: &RequestPayload, account: AccountId) -> Result<(), Problem> {
        let state = self.context.ledger.state();
        let token = payload.token.as_deref().and_then(|token| state.token_by_hash(&token_hash(token)));
        let is_run = payload.ephemeral == Some(true)
            && Run::new(payload.run_licenses.clone(), true).lease(&state, account) > 0
            && token.is_none_or(license::Token::admits_runs);
        if is_run {
            return Ok(());
        }
        let detail = "this token is not for jobs; create one with `licraft token create --ephemeral`";
        Err(Problem::new(Code::Refused(Reason::Invalid), detail))
    }

    pub(super) fn run_command(
        &self,
        origin: RunOrigin,
        registration: Registration,
        request: Option<FirstRequest>,
        key: &PublicKey,
    ) -> Command {
        let machine = registration.devices.first().and_then(|device| device.host_name.as_deref());
        Command::RegisterRun {
            origin,
            pid: input::typed::trim(&registration.udi.pid).into(),
            host_name: registration.host_name,
            job_host: machine.map(Into::into),
            product_type: registration.product_type,
            software_version: registration.software_version,
            certificate: self.new_certificate(key.hash()),
            first_request: request.map(Box::new),
        }
    }
}

/// The instance that `run_of` names, if the key is its own, and its account. The proof is checked later.
fn product_of<'a>(state: &'a State, payload: &RequestPayload) -> Option<(InstanceId, &'a Account)> {
    let named = payload.run_of.as_ref()?;
    let product = state.instance(InstanceId(named.instance.parse().ok()?))?;
    let key = PublicKey::from_jwk(&named.key.jwk).ok()?;
    equal_secrets(&key.hash(), &product.certificate.key_hash).then_some((product.id, account_of(state, product.va)?))
}

/// Like the default state directory, the installation is the same for one product, user and machine.
pub(super) fn origin_by_token(
    hash: Digest32,
    run: &Registration,
    request: Option<&FirstRequest>,
    machine: Option<&str>,
) -> RunOrigin {
    let number = |names: [&str; 3]| {
        let [a, b, c, d, e, f, g, h, ..] = sha256(serde_json::json!(names).to_string().as_bytes());
        u64::from_le_bytes([a, b, c, d, e, f, g, h])
    };
    let pid = run.udi.pid.as_str();
    let user = request.map_or("", |request| &request.sender.user);
    // A run that comes back after an outage sends only its host name.
    let host = run.devices.first().map_or(run.host_name.as_deref(), |device| device.host_name.as_deref()).or(machine);
    RunOrigin::Token {
        hash,
        installation: machine.map_or(0, |machine| number([pid, user, machine])),
        host: host.map_or(0, |host| number([pid, "", host])),
    }
}
