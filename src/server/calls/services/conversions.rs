//! Old licenses that central converts to entitlements.

use super::{page, usually_by};
use crate::service::{Call, Service};
use crate::view::account_name;
use documents::Digest;
use license::{Action, Command, ConversionStatus as Step, Digest32, State};
use net::{AdminError, Kind};
use proto::admin::*;
use std::mem::take;
use tonic::Request;

impl proto::calls::Conversions for Service {
    async fn list(&self, request: Request<ListConversionsRequest>) -> Result<ListConversionsReply, AdminError> {
        let (call, mut asked) = Call::split(request)?;
        usually_by("-changed", &mut asked.sort);
        let state = self.state();
        let view = call.view(&state);
        let only = view.account_or_server(&take(&mut asked.account))?;
        let accounts = view.accounts().filter(|account| only.is_none_or(|only| only.id == account.id));
        let rows = accounts.flat_map(|account| state.conversions(account.id)).map(|one| message(&state, one));
        let (conversions, total) = page(rows, &asked)?;
        Ok(ListConversionsReply { conversions, total })
    }

    async fn add(&self, request: Request<AddConversionsRequest>) -> Result<ConversionsReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        call.view(&self.state()).account_for(Action::Synchronize, &asked.account)?;
        let old: Vec<_> = asked.old_licenses.iter().map(named).collect::<Result<_, _>>()?;
        self.ask_central(&call, &asked.account, old.iter().map(|(hash, _)| *hash).collect(), |account| {
            Command::CheckOldLicenses { account, old }
        })
        .await
    }

    async fn start(&self, request: Request<StartConversionsRequest>) -> Result<ConversionsReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        call.view(&self.state()).account_for(Action::Synchronize, &asked.account)?;
        let old: Vec<_> = asked.sha256.iter().map(|text| hash(text)).collect::<Result<_, _>>()?;
        self.ask_central(&call, &asked.account, old.clone(), |account| Command::ConvertOldLicenses { account, old })
            .await
    }
}

impl Service {
    /// Commits the question about these old licenses, synchronizes, and returns their status.
    async fn ask_central(
        &self,
        call: &Call,
        account: &str,
        old: Vec<Digest32>,
        command: impl FnOnce(license::AccountId) -> Command,
    ) -> Result<ConversionsReply, AdminError> {
        let (account, permit) = call
            .view(&self.state())
            .account_for(Action::Synchronize, account)
            .map(|(account, permit)| (account.id, permit))?;
        let central = self.sync(&permit);
        self.change(call, |_| Ok((permit, command(account)))).await?;
        let waiting = if self.state().settings().central_url.is_empty() {
            "Central answers with the next synchronization. Export a request file, and import the response.".to_owned()
        } else {
            let failed = central.sync_now(account, &call.caller.actor).await.err();
            failed
                .map(|error| {
                    format!("Central answers with the next synchronization. This one has failed: {}", error.why)
                })
                .unwrap_or_default()
        };
        let state = self.state();
        let conversions =
            old.iter().filter_map(|old| state.conversion(account, old)).map(|one| message(&state, one)).collect();
        Ok(ConversionsReply { conversions, waiting })
    }
}

fn hash(text: &str) -> Result<Digest32, AdminError> {
    text.parse().map(|Digest(hash)| hash).map_err(|why| AdminError::new(Kind::Invalid, why))
}

fn named(OldLicense { name, sha256 }: &OldLicense) -> Result<(Digest32, String), AdminError> {
    let hash = if sha256.is_empty() { Digest::of_text(name).0 } else { hash(sha256)? };
    match license::short_name(name) {
        name if name.is_empty() => {
            Err(AdminError::new(Kind::Invalid, "an old license needs a serial number or a name"))
        }
        name => Ok((hash, name)),
    }
}

fn message(state: &State, conversion: &license::Conversion) -> Conversion {
    let status = match conversion.verdict.status {
        Step::Checking => ConversionStatus::Checking,
        Step::Ready => ConversionStatus::Ready,
        Step::Converting => ConversionStatus::Converting,
        Step::Converted => ConversionStatus::Converted,
        Step::AlreadyConverted => ConversionStatus::AlreadyConverted,
        Step::Refused => ConversionStatus::Refused,
    };
    Conversion {
        name: conversion.name.clone(),
        account: account_name(state, Some(conversion.account)),
        status: status.into(),
        detail: conversion.verdict.detail.clone(),
        changed: proto::time(conversion.changed),
        sha256: hex::encode(conversion.old),
    }
}
