//! Looks for a twin: at the addresses in a restored backup, at those of missing and former members, and behind a
//! failing name.

use super::card::{self, Card};
use super::{Side, Twin};
use crate::identity::{IdentityError, read_whole, write_whole};
use crate::probing::probe::{peer_connector, request_by_name};
use anyhow::{Context, Result};
use config::{Config, with_port};
use futures::future::join_all;
use license::{BatchAuth, Millis, Seal, State};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use store::codec;

/// The route on the product port.
pub const PATH: &str = "/cluster/twin";
/// A message has one MAC for each of up to 70 keys.
pub const MAX_MESSAGE: usize = 16 << 10;
/// This file lists the product ports of the cluster whose backup was restored here.
const ORIGIN: &str = "origin.json";
/// After this time, those addresses probably belong to other machines.
const ORIGIN_LIFE: u64 = 90 * Millis::DAY;
const ROUND: Duration = Duration::from_secs(1);
/// Former addresses are asked only in one of so many rounds, because other machines may have them by now.
const FORMER_EVERY: u64 = 5;
const TIMEOUT: Duration = Duration::from_secs(1);
/// A twin that has missed a round may be gone.
pub(super) const FRESH: Duration = Duration::from_millis(1_500);
/// A twin counts as gone after this time, which is longer than its failover.
const GONE: Duration = Duration::from_secs(10);
const MAX_LEADS: usize = 16;
/// The prefixes of the data under the MACs.
const REQUEST: &[u8] = b"licraft twin request\0";
const RESPONSE: &[u8] = b"licraft twin response\0";

/// It can be replayed, so it proves only that the caller once existed.
#[derive(Serialize, Deserialize)]
struct Request {
    nonce: u128,
    cluster_id: String,
    founded: Millis,
    /// The caller's product port, by name and by address.
    places: Vec<String>,
    /// The cluster that an administrator has chosen to discard, and until when this holds.
    discard: Option<(String, Millis)>,
    /// `None` from release 0.6.
    card: Option<Card>,
}

#[derive(Serialize, Deserialize)]
struct Response {
    nonce: u128,
    card: Card,
    trusts_caller: bool,
}

#[derive(Serialize, Deserialize)]
struct Envelope {
    message: Vec<u8>,
    /// With all keys, because either side may have replaced its key since the backup.
    seals: Vec<Seal>,
}

fn seal(local: &Side<'_>, label: &[u8], message: &impl Serialize) -> Result<Vec<u8>> {
    let message = codec::encode(message)?;
    let sealer = local.identity.sealer.as_ref().context("a witness has no sealing key")?;
    Ok(codec::encode(&Envelope { seals: sealer.seal_for_all(&[label, &message].concat()), message })?)
}

/// Returns the message, and whether its sender has the current key.
fn open<T: DeserializeOwned>(local: &Side<'_>, label: &[u8], bytes: &[u8]) -> Result<(T, bool)> {
    let Envelope { message, seals } = codec::decode_known(bytes)?;
    let sealer = local.identity.sealer.as_ref().context("a witness has no sealing key")?;
    let covered = [label, &message].concat();
    let newest = seals.iter().rev().find_map(|seal| Some((seal, sealer.verify(&covered, seal)?)));
    let (seal, _) = newest.filter(|(_, is_valid)| *is_valid).context("it has no key of this server")?;
    Ok((codec::decode_known(&message)?, !sealer.is_replaced(seal.key)))
}

/// Handles a request to [`PATH`].
///
/// # Errors
/// When the caller is a stranger.
pub fn respond(local: &Side<'_>, request: &[u8]) -> Result<Vec<u8>> {
    let (request, has_current_key): (Request, _) = open(local, REQUEST, request)?;
    let card = Card::of(local);
    let caller = Card { cluster_id: request.cluster_id, founded: request.founded, ..Card::default() };
    let trusts_caller = card.trusts(&caller, has_current_key);
    if caller.cluster_id != card.cluster_id || request.card.is_some_and(|theirs| card.is_old_image_beside(&theirs)) {
        add_leads(local, request.places);
        let is_discarded = request.discard.is_some_and(|(id, until)| id == card.cluster_id && (local.clock)() < until);
        if trusts_caller && is_discarded {
            local.twins.kept.send_replace(Some(caller.cluster_id));
        }
    }
    seal(local, RESPONSE, &Response { nonce: request.nonce, card, trusts_caller })
}

/// Returns the node at `place`, if it belongs to a twin.
pub(crate) async fn ask(local: &Side<'_>, place: &str, discard: Option<&str>) -> Result<Option<Twin>> {
    let own = Card::of(local);
    let request = Request {
        nonce: pki::random::u128(),
        cluster_id: own.cluster_id.clone(),
        founded: own.founded,
        places: card::own_places(local).into(),
        discard: discard.map(|id| (id.to_owned(), (local.clock)().plus(Millis::HOUR))),
        card: Some(own.clone()),
    };
    let body = seal(local, REQUEST, &request)?;
    let response =
        tokio::time::timeout(TIMEOUT, request_by_name(&peer_connector()?, place, &format!("POST {PATH}"), &body))
            .await??;
    let (Response { nonce, card, trusts_caller }, has_current_key) = open(local, RESPONSE, &response.body)?;
    anyhow::ensure!(nonce == request.nonce, "the response is for another request");
    let trusts = own.trusts(&card, has_current_key);
    let is_theirs_old = card.is_old_image_beside(&own);
    if is_theirs_old || own.is_old_image_beside(&card) {
        // Release 0.6 neither yields to its own cluster nor obeys it.
        let trusts_us = trusts_caller && card.node_id != 0;
        return Ok(Some(Twin {
            place: place.to_owned(),
            seen: Instant::now(),
            is_image: true,
            is_restored: is_theirs_old,
            trusts_us,
            we_yield: !is_theirs_old && trusts,
            it_yields: is_theirs_old && trusts_us,
            we_have_active_node: true,
            card,
        }));
    }
    Ok(own.competes_with(&card).then(|| Twin {
        is_image: false,
        place: place.to_owned(),
        seen: Instant::now(),
        is_restored: card.is_younger_than(&own),
        trusts_us: trusts_caller,
        we_yield: own.yields_to(&card, trusts, trusts_caller),
        it_yields: card.yields_to(&own, trusts_caller, trusts),
        we_have_active_node: true,
        card,
    }))
}

fn add_leads(local: &Side<'_>, places: impl IntoIterator<Item = String>) {
    let mut leads = local.twins.leads.lock();
    for place in places {
        if leads.len() < MAX_LEADS || leads.contains_key(&place) {
            leads.insert(place, Instant::now());
        }
    }
}

/// Saves the addresses of the cluster in a backup, in the `directory` of its restore.
pub fn remember_origin(directory: &Path, config: &Config, original: &State) -> Result<(), IdentityError> {
    let port = config.https.product.port();
    let mut places = card::places(original, port);
    places.extend(original.settings().vip.iter().map(|vip| with_port(vip, port)));
    write_whole(directory, ORIGIN, &places)
}

fn candidates(local: &Side<'_>, origin: &[String], round: u64) -> BTreeSet<String> {
    let state = local.state();
    let port = local.config.https.product.port();
    let mut leads = local.twins.leads.lock();
    leads.retain(|_, at| at.elapsed() < GONE);
    let mut places: BTreeSet<String> = leads.keys().cloned().collect();
    if state.now() < card::founded(&state).plus(ORIGIN_LIFE) {
        places.extend(origin.iter().cloned());
    }
    places.extend(state.settings().names().into_iter().filter(|name| local.ingress.name_error(name).is_some()));
    if round.is_multiple_of(FORMER_EVERY) && local.replica.serves() {
        let former = state.former_hosts(Millis(state.now().0.saturating_sub(ORIGIN_LIFE)));
        places.extend(former.iter().map(|host| with_port(host, port)));
    }
    let membership = local.replica.membership().members();
    for (id, member) in membership {
        let place = with_port(&member.public_address, port);
        match local.replica.failure(id) {
            Some(_) => places.insert(place),
            None => places.remove(&place),
        };
    }
    for held in &local.health.holding.borrow().held {
        places.remove(&with_port(held, port));
    }
    places
}

/// Runs on each data node.
pub async fn watch(local: &Side<'_>) {
    let origin = read_whole(&local.config.data_dir.join(ORIGIN));
    let origin =
        origin.inspect_err(|error| tracing::warn!(%error, "not looking for the original of this restored server"));
    let origin: Vec<String> = origin.ok().flatten().unwrap_or_default();
    for round in 0..=u64::MAX {
        let places = candidates(local, &origin, round);
        let probes = places.iter().map(|place| async move {
            match ask(local, place, None).await {
                Ok(Some(twin)) => note(local, twin),
                Ok(None) => {}
                Err(error) => tracing::trace!(place, %error, "no twin"),
            }
        });
        tokio::join!(join_all(probes), tokio::time::sleep(ROUND));
        if local.twins.current().is_some_and(|twin| twin.seen.elapsed() >= GONE) {
            set(local, None);
        }
    }
}

fn note(local: &Side<'_>, twin: Twin) {
    add_leads(local, twin.card.places.iter().chain([&twin.place]).cloned());
    // Among several twins, one that this node yields to counts most.
    let is_outranked = |known: Twin| known.card.cluster_id != twin.card.cluster_id && known.we_yield >= twin.we_yield;
    // An old image yields even to a cluster that has no active node, because that has the newer data.
    if (twin.card.active || twin.is_image) && !local.twins.current().is_some_and(is_outranked) {
        set(local, Some(twin));
    }
}

pub(crate) fn set(local: &Side<'_>, twin: Option<Twin>) {
    let mut current = local.twins.current.lock();
    let description = twin.as_ref().map(Twin::describe);
    if description != current.as_ref().map(Twin::describe) {
        match description {
            Some(description) => tracing::error!("{description} Run `licraft ha status`."),
            None => tracing::info!("the other copy of this server is no longer active"),
        }
    }
    local.twins.yields.store(twin.as_ref().is_some_and(|twin| twin.we_yield), Ordering::Relaxed);
    *current = twin;
}
