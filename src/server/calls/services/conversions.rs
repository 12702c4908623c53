//! Old licenses that central converts to entitlements.

use super::long_lists::{Take, each};
use super::usually_by;
use crate::service::{Call, Service};
use crate::view::{View, account_name, vendor_name};
use documents::Digest;
use license::{Action, CONVERSIONS_AT_ONCE, Command, ConversionStatus as Step, Digest32, State};
use net::{AdminError, Kind};
use proto::admin::*;
use std::collections::BTreeMap;
use std::mem::take;
use tonic::Request;

impl proto::calls::Conversions for Service {
    async fn list(&self, request: Request<ListConversionsRequest>) -> Result<ListConversionsReply, AdminError> {
        let (call, mut asked) = Call::split(request)?;
        usually_by("-changed", &mut asked.sort);
        let (account, limit) = (take(&mut asked.account), asked.limit);
        let find = move |view: View<'_>, take: Take<'_, Conversion>| {
            let only = view.account_or_server(&account)?;
            let accounts = view.accounts().filter(|account| only.is_none_or(|only| only.id == account.id));
            let all = accounts.flat_map(|account| one_for_each_file(view.state.conversions(account.id)));
            each(all, |one| message(view.state, one), &asked, take)
        };
        let reply = |conversions, total| ListConversionsReply { conversions, total };
        self.long_list(&call, self.state(), limit, find, reply).await
    }

    async fn add(&self, request: Request<AddConversionsRequest>) -> Result<ConversionsReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        let state = self.state();
        let found = call.view(&state).account_for(Action::Synchronize, &asked.account);
        let (account, permit) = found.map(|(account, permit)| (account.id, permit))?;
        let old: Result<Vec<_>, _> = asked.old_licenses.iter().map(|old| named(&state, account, old)).collect();
        let mut old = old?.concat();
        let hashes = old.iter().map(|(hash, _)| *hash).collect();
        // With their spellings, the files may not fit into one command.
        while old.len() > CONVERSIONS_AT_ONCE && asked.old_licenses.len() <= CONVERSIONS_AT_ONCE {
            let old = old.drain(..CONVERSIONS_AT_ONCE).collect();
            if call.answered(&state).is_none() {
                self.step(&call, &permit, Command::CheckOldLicenses { account, old }).await?;
            }
        }
        self.ask_central(&call, &asked.account, hashes, |account| Command::CheckOldLicenses { account, old }).await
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
        let waiting = if self.state().central_url(account).is_empty() {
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
        let asked = one_for_each_file(old.iter().filter_map(|old| state.conversion(account, old)));
        let conversions = asked.into_iter().map(|one| message(&state, one)).collect();
        Ok(ConversionsReply { conversions, waiting })
    }
}

fn hash(text: &str) -> Result<Digest32, AdminError> {
    text.parse().map(|Digest(hash)| hash).map_err(|why| AdminError::new(Kind::Invalid, why))
}

/// Central knows a file only by one hash, so it is asked about each spelling. Their records have the same name, which
/// ends with this and the first digits of the file's own hash.
const FILE_MARK: &str = " sha256:";
const MARK_BYTES: usize = 6;

/// The hash and the name of each spelling.
fn named(state: &State, account: license::AccountId, old: &OldLicense) -> Result<Vec<(Digest32, String)>, AdminError> {
    let own = if old.sha256.is_empty() { Digest::of_text(&old.name).0 } else { hash(&old.sha256)? };
    let others = old.other_sha256.iter().map(|text| hash(text));
    let hashes = std::iter::once(Ok(own)).chain(others).collect::<Result<Vec<_>, _>>()?;
    // A file that was added in another spelling keeps its row.
    let known = hashes.iter().find_map(|hash| file_of(state.conversion(account, hash)?));
    let digits = known.map_or_else(|| hex::encode(&own[..MARK_BYTES]), |(_, digits)| digits.to_owned());
    let name = match (license::short_name(&old.name), hashes.len()) {
        (name, _) if name.is_empty() => Err("a legacy license needs a serial number or a name".to_owned()),
        (name, 1) if known.is_none() => Ok(name),
        (name, ..=input::text::MAX_SPELLINGS) => Ok(format!("{name}{FILE_MARK}{digits}")),
        _ => {
            Err(format!("a legacy license has too many other hashes; the limit is {}", input::text::MAX_SPELLINGS - 1))
        }
    };
    let name = name.map_err(|why| AdminError::new(Kind::Invalid, why))?;
    Ok(hashes.into_iter().map(|hash| (hash, name.clone())).collect())
}

/// The name of the file and the digits, if the record is one of several spellings.
fn file_of(conversion: &license::Conversion) -> Option<(&str, &str)> {
    conversion.name.rsplit_once(FILE_MARK).filter(|(_, digits)| digits.len() == 2 * MARK_BYTES)
}

/// Of the spellings of a file, only the one that has come furthest.
fn one_for_each_file<'a>(all: impl Iterator<Item = &'a license::Conversion>) -> Vec<&'a license::Conversion> {
    let (mut rows, mut places) = (Vec::new(), BTreeMap::new());
    for one in all {
        let Some((_, digits)) = file_of(one) else {
            rows.push(one);
            continue;
        };
        let rank = |one: &license::Conversion| {
            let status = one.verdict.status;
            (status != Step::Refused, status, hex::encode(one.old).starts_with(digits), one.old)
        };
        let place = *places.entry(digits).or_insert(rows.len());
        if place == rows.len() {
            rows.push(one);
        } else if rank(one) > rank(rows[place]) {
            rows[place] = one;
        }
    }
    rows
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
        name: file_of(conversion).map_or(conversion.name.as_str(), |(name, _)| name).to_owned(),
        account: account_name(state, Some(conversion.account)),
        vendor: vendor_name(state, conversion.account),
        status: status.into(),
        detail: conversion.verdict.detail.clone(),
        changed: proto::time(conversion.changed),
        sha256: hex::encode(conversion.old),
    }
}
