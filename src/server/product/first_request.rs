//! The request for licenses that a job's registration carries. Both take one commit and one response.

use super::answer::{Attributed, ReleaseDates, Signed};
use super::request::{self, Asked, Extensions, Numbered};
use super::service::{Circumstances, Service};
use agent::message::RequestPayload;
use license::{AccountId, Authorization, FirstRequest, InstanceAction, Outcome, Registered, Sender};
use net::Problem;
use pki::jws::PublicKey;
use std::net::IpAddr;

const FIELD: &str = "authorize";

impl Service {
    /// `None` leaves the field among the ignored ones. The job then sends the request separately, and learns what is
    /// wrong with it.
    pub(super) fn first_request(
        &self,
        registration: &mut RequestPayload,
        bytes: &[u8],
        account: AccountId,
        source: IpAddr,
    ) -> Option<(FirstRequest, Circumstances)> {
        let state = self.context.ledger.state();
        let is_job = registration.ephemeral == Some(true) && self.upload.is_none();
        if !is_job || !registration.ignored.iter().any(|name| name == FIELD) {
            return None;
        }
        let (mut payload, Extensions { separately, enforce, host, machine, former_machines, .. }) =
            request::carried(registration, bytes).ok()?;
        let ignored = std::mem::take(&mut payload.ignored);
        let Ok(Numbered { number, digest, asked: Asked::Authorize(usage), sender, mut run }) =
            request::numbered(payload)
        else {
            return None;
        };
        registration.ignored.retain(|name| name != FIELD);
        registration.ignored.extend(ignored.iter().map(|name| format!("{FIELD}.{name}")));
        run.machine.clone_from(&machine);
        let machine = machine.filter(|_| state.needs_machine(account, &usage));
        let former_machines = if machine.is_some() { former_machines } else { Vec::new() };
        let action = if separately {
            InstanceAction::AuthorizeSeparately { usage }
        } else {
            InstanceAction::Authorize { usage }
        };
        let address = Some(source.to_canonical().to_string());
        let sender = Sender {
            address,
            host,
            machine,
            former_machines,
            enforces: enforce,
            run_lease: run.lease(&state, account),
            ..sender
        };
        let before = state.account(account).map(|account| account.sync.last_response);
        // A new instance has no copies yet.
        let circumstances =
            Circumstances { number, asker: None, enforces: enforce, before, run, dates: ReleaseDates::of(&sender) };
        Some((FirstRequest { number, digest, action, sender }, circumstances))
    }

    pub(super) async fn registered_and_authorized(
        &self,
        ask: Attributed<'_>,
        authorization: Authorization,
        circumstances: Circumstances,
        key: &PublicKey,
    ) -> Result<Signed, Problem> {
        let registered = self.context.ledger.state().instance(authorization.instance).map(|job| Registered {
            instance: job.id,
            va: job.va,
            repeated: false,
            export_controlled: job.export_controlled,
            certificate: job.certificate.clone(),
        });
        let Some(registered) = registered else {
            let detail = "the job was removed just after its registration; repeat the request";
            return Err(Problem::new(super::Code::OutcomeUnknown, detail).retry_after(200));
        };
        let response = self.registered(&ask, Outcome::Registered(registered), key)?;
        Ok(response.with_authorization(&self.authorized(&ask.after_chain(), authorization, circumstances).await?))
    }
}
