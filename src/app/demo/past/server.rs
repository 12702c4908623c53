//! A customer's server in memory, and its products. Their signed messages are handed over without a network.

use super::Past;
use crate::demo::vendor::VIRTUAL_ACCOUNT;
use agent::message::{MAX_BODY, PATHS};
use agent::{Action, Call, Core, Event, LicenseCount, Now, Settings};
use anyhow::{Context, Result, bail};
use axum::body::{Body, to_bytes};
use central::admin::Request;
use documents::Digest;
use ledger::{Ledger, MemoryLedger};
use license::{Account, AccountId, AccountRequest, Command, Millis, Outcome, Token, VirtualAccountId};
use pki::registration::RegistrationCode;
use pki::seal::Sealer;
use product::{ProductContext, Serving, token_hash};
use std::net::Ipv4Addr;
use std::sync::Arc;
use tower::ServiceExt;
use upstream::{Upstream, UpstreamError};

pub const ADMINISTRATOR: &str = "admin";

pub struct Server {
    pub ledger: Arc<dyn Ledger>,
    pub account: AccountId,
    pub default_va: VirtualAccountId,
    sealer: Sealer,
    upstream: Upstream,
    products: axum::Router,
    requests: u32,
}

impl Server {
    /// Carries out the `first` commands, and registers `account` for this customer of central.
    pub async fn found(
        past: &Past,
        sealer: Sealer,
        first: Vec<Command>,
        customer: &str,
        account: &str,
    ) -> Result<Self> {
        let ledger: Arc<dyn Ledger> = MemoryLedger::new(past.clock.clone(), ());
        for command in first {
            commit(&*ledger, "init", command).await?;
        }
        let code = RegistrationCode::generate();
        past.vendor.ask(Request::CreateRegistration {
            smart_account: customer.into(),
            virtual_account: VIRTUAL_ACCOUNT.into(),
            id: code.name(),
            key: Digest(code.key().0),
            days: 1,
        })?;
        let request = Command::RequestAccount(AccountRequest {
            name: account.into(),
            requested_by: ADMINISTRATOR.into(),
            smart_account: customer.into(),
            virtual_account: VIRTUAL_ACCOUNT.into(),
            code: Some(sealer.seal(Account::CODE_CONTEXT, code.to_string().as_bytes())),
            contact: String::new(),
        });
        let account = AccountId(create(&*ledger, request).await?);
        let upstream = Upstream::new(ledger.clone(), sealer.clone(), past.root.clone(), past.clock.clone())?;
        match upstream.approve_account(account, ADMINISTRATOR).await {
            // Central has no address yet, so the registration goes as a document.
            Err(UpstreamError::NoCentral) => exchange(past, &upstream, account).await?,
            other => other?,
        }
        let default_va = ledger.state().account(account).context("the new account is missing")?.default_va;
        let products = product::router(ProductContext {
            ledger: ledger.clone(),
            serving: Arc::new(Serving::Active),
            sealer: sealer.clone(),
            metrics: Arc::default(),
            clock: past.clock.clone(),
        });
        Ok(Self { ledger, account, default_va, sealer, upstream, products, requests: 0 })
    }

    pub async fn synchronize(&self, past: &Past) -> Result<()> {
        exchange(past, &self.upstream, self.account).await
    }

    pub async fn token(&self, va: VirtualAccountId, description: &str) -> Result<String> {
        self.lasting_token(va, description, false).await
    }

    pub async fn job_token(&self, va: VirtualAccountId) -> Result<String> {
        self.lasting_token(va, "jobs", true).await
    }

    /// Without an expiry, because a demo can be resumed at any time.
    async fn lasting_token(&self, va: VirtualAccountId, description: &str, is_for_jobs: bool) -> Result<String> {
        let text = pki::random::token();
        let command = Command::CreateToken {
            va,
            hash: token_hash(&text),
            sealed: self.sealer.seal(Token::CONTEXT, text.as_bytes()),
            description: description.into(),
            expires_days: license::TOKEN_DAYS,
            max_uses: 0,
            export_controlled: false,
            replaces: None,
            is_for_jobs,
            never_expires: true,
            user: String::new(),
            group: None,
        };
        create(&*self.ledger, command).await?;
        Ok(text)
    }

    pub async fn register(&mut self, past: &Past, product: agent::Product, token: &str) -> Result<Core> {
        let settings =
            Settings { urls: vec![past.product_url.clone()], root: Some(agent::RootPin::Any), ..Settings::default() };
        let mut core = Core::open(None, settings, Some(product), clocks(past.step()))?;
        self.call(past, &mut core, Call::Register { token: token.into(), new_key: false }).await?;
        Ok(core)
    }

    /// Requests these licenses, unless the product has them and no contact is due.
    pub async fn request(&mut self, past: &Past, product: &mut Core, licenses: Vec<LicenseCount>) -> Result<()> {
        let call = Call::Request(licenses);
        if product.wants(&call) && product.due_in(clocks((past.clock)())) > Millis::DAY {
            return Ok(());
        }
        self.call(past, product, call).await
    }

    async fn call(&mut self, past: &Past, product: &mut Core, call: Call) -> Result<()> {
        let (mut event, now, mut last) = (Event::Call(call), clocks(past.step()), Vec::new());
        loop {
            event = match product.step(event, now) {
                // Only the state of the last day is written.
                Action::Save => Event::Saved,
                Action::Send(request) => {
                    // The limit for each source uses the real clock, on which these days would be a flood.
                    self.requests += 1;
                    let source = Ipv4Addr::from_bits(Ipv4Addr::LOCALHOST.to_bits() + self.requests);
                    let post = http::Request::post(PATHS[0]).extension(net::Peer((source, 1).into()));
                    let response = self.products.clone().oneshot(post.body(Body::from(request.body))?).await?;
                    let status = response.status().as_u16();
                    last = to_bytes(response.into_body(), MAX_BODY).await?.to_vec();
                    Event::Answer { status, body: last.clone() }
                }
                Action::Wait(_) | Action::Write(_) => {
                    bail!("a product did not accept this answer: {}", String::from_utf8_lossy(&last))
                }
                Action::Done(result) => return Ok(result?),
            };
        }
    }
}

const fn clocks(at: Millis) -> Now {
    Now { wall: at.0, uptime: at.0, boot: 1 }
}

async fn exchange(past: &Past, upstream: &Upstream, account: AccountId) -> Result<()> {
    past.step();
    let request = upstream.request(account, ADMINISTRATOR).await?;
    upstream.import(&past.vendor.central.answer(&request.document)?, false, ADMINISTRATOR).await?;
    Ok(())
}

pub async fn commit(ledger: &dyn Ledger, actor: &str, command: Command) -> Result<Outcome> {
    match ledger.propose(0, actor, command).await? {
        Outcome::Refused(refusal) => bail!("{}", refusal.message),
        outcome => Ok(outcome),
    }
}

/// Returns the id of what the administrator's command creates.
pub async fn create(ledger: &dyn Ledger, command: Command) -> Result<u64> {
    match commit(ledger, ADMINISTRATOR, command).await? {
        Outcome::Created(id) => Ok(id),
        other => bail!("nothing was created: {other:?}"),
    }
}
