//! The addresses of the server: those that the operator gave, those that the server has named, and which one is next.
//!
//! The operator's addresses are the way back when all learned ones have changed. So they are dropped only for those of
//! another cluster.

use crate::connection::{is_address, url_of};
use crate::record::Record;
use crate::{ConnectionString, Core, Failure, Now, Waits};
use input::typed::fingerprints;
use serde::{Deserialize, Deserializer, Serialize};

/// A server names at most 12. More would only prolong each outage.
const MAX_ADDRESSES: usize = 32;
/// How long a server with older data is passed over, in milliseconds. A failover of the real cluster takes less. After
/// that, the older data may be all that the site has left.
const PASS_OVER_OLD_DATA: u64 = 5_000;

/// The fields of a response that say where the server is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Directory {
    /// Each as `HOST` or `HOST:PORT`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<String>,
    /// Grows when the nodes of the cluster change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generation: Option<u64>,
    /// Tells a server from one that was restored from its backup, which has the same CA.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
}

impl Directory {
    /// Reads a payload or an unsigned error. Malformed fields count as absent.
    pub(super) fn read(json: &[u8]) -> Self {
        serde_json::from_slice(json).unwrap_or_default()
    }

    /// As [`Self::read`], inside a response. The addresses are only hints, so they must not cost a product its license.
    pub(super) fn unless_malformed<'de, D: Deserializer<'de>>(fields: D) -> Result<Self, D::Error> {
        Ok(Self::deserialize(fields).unwrap_or_default())
    }

    fn urls(&self) -> Vec<String> {
        self.addresses.iter().filter(|address| is_address(address)).take(MAX_ADDRESSES).map(|one| url_of(one)).collect()
    }
}

/// What responses have said about the server of the operator's settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Learned {
    pub urls: Vec<String>,
    generation: u64,
    cluster: Option<String>,
    /// The URL of the last response. A new process starts there.
    last_used: Option<String>,
    /// The URLs of a connection string that may be for another cluster, until one of them has responded.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    offered: Vec<String>,
}

impl Learned {
    fn is_other_cluster(&self, directory: &Directory) -> bool {
        self.cluster.as_ref().zip(directory.cluster.as_ref()).is_some_and(|(known, named)| known != named)
    }
}

/// How a transport may race the addresses for the current request.
#[doc(hidden)]
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Race {
    /// The URLs that have not failed in this pass.
    pub untried: Vec<String>,
    /// For how many milliseconds the server may hold the request on purpose.
    pub held_ms: u64,
}

/// The search for an address that serves. It ends with a trusted response.
#[derive(Default)]
pub(super) struct Search {
    current: Option<String>,
    /// The URLs that have failed in this pass through all of them.
    tried: Vec<String>,
    /// From a node that does not serve. They are not signed, so they are not stored.
    hints: Vec<String>,
    /// The uptime of the first response with older data.
    saw_old_data: Option<u64>,
}

impl Record {
    /// Whether these fingerprints name a CA that the product has been given, or has learned.
    pub(super) fn knows_ca(&self, ca: &str) -> bool {
        [&self.tls_ca_pem, self.tls_ca()].into_iter().any(|known| have_common_ca(known, ca))
    }

    /// Takes the URLs of a connection string with a known CA. They come first, and the earlier ones stay.
    pub(super) fn add_urls(&mut self, mut given: Vec<String>) {
        let learned = &mut self.learned;
        self.urls.retain(|url| !learned.offered.contains(url));
        if given.iter().any(|url| self.urls.contains(url) || learned.urls.contains(url)) {
            if given.first().is_some_and(|first| !self.urls.contains(first)) {
                learned.last_used = None;
            }
            learned.offered.clear();
        } else {
            learned.last_used = None;
            learned.offered.clone_from(&given);
        }
        self.urls.retain(|url| !given.contains(url));
        given.append(&mut self.urls);
        self.urls = given;
    }

    /// Takes URLs that may be those of another server.
    pub(super) fn replace_urls(&mut self, given: Vec<String>) {
        if given != self.urls {
            self.has_untried_server = true;
            self.learned = Learned::default();
        }
        self.urls = given;
    }
}

fn have_common_ca(one: &str, other: &str) -> bool {
    let other = fingerprints(other).unwrap_or_default();
    fingerprints(one).unwrap_or_default().iter().any(|pin| other.contains(pin))
}

impl ConnectionString {
    /// Whether it is for the cluster with one of the fingerprints in `ca`.
    #[doc(hidden)]
    #[must_use]
    pub fn shares_ca(&self, ca: &str) -> bool {
        have_common_ca(&self.ca, ca)
    }
}

impl Core {
    /// The URL of the next attempt. Empty for a product without a server.
    pub(super) fn url(&self) -> &str {
        let record = &self.record;
        let chosen = self.search.current.as_ref().or(record.learned.last_used.as_ref()).or(record.urls.first());
        chosen.map_or("", String::as_str)
    }

    /// All URLs, in the order in which they are tried.
    #[doc(hidden)]
    #[must_use]
    pub fn urls(&self) -> Vec<String> {
        let mut all = vec![self.url().to_owned()];
        let known = self.record.learned.urls.iter().chain(&self.record.urls);
        for url in self.search.hints.iter().chain(known).chain(&self.record.local.spare_urls) {
            if !all.contains(url) {
                all.push(url.clone());
            }
        }
        // A product without a server uses only files, and stays offline.
        all.retain(|_| !self.record.urls.is_empty());
        all
    }

    /// Notes the addresses in the unsigned error of a node that does not serve. TLS has shown that it is our node.
    #[doc(hidden)]
    pub fn take_hints(&mut self, problem: &[u8]) {
        let hints = Directory::read(problem).urls();
        if !hints.is_empty() {
            self.search.hints = hints;
        }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn race(&self) -> Race {
        let mut untried = self.urls();
        untried.retain(|url| !self.search.tried.contains(url));
        let held_ms = if let Waits::Answer(round) = &self.waits { self.held_ms(round) } else { 0 };
        Race { untried, held_ms }
    }

    /// Notes that the next event comes from `url`, and how other URLs have failed in the same race.
    #[doc(hidden)]
    pub fn note_race(&mut self, url: String, others: Vec<(String, Failure, String)>, now: Now) {
        self.now = now;
        for (other, failure, why) in others {
            self.search.current = Some(other.clone());
            self.note_failure(why);
            self.search.tried.push(other);
            if let Waits::Answer(round) = &mut self.waits {
                round.mismatches = if failure == Failure::Mismatch { round.mismatches + 1 } else { 0 };
            }
        }
        self.search.current = Some(url);
    }

    /// The addresses in the settings, which are all that the next job with them will know.
    pub(super) fn given_addresses(&self) -> Vec<&str> {
        self.record.urls.iter().filter_map(|url| url.split('/').nth(2)).take(MAX_ADDRESSES).collect()
    }

    /// Moves on to the next URL. Returns false if all have been tried, so that a new pass begins.
    pub(super) fn next_url(&mut self) -> bool {
        self.search.tried.push(self.url().to_owned());
        self.search.current = self.urls().into_iter().find(|url| !self.search.tried.contains(url));
        if self.search.current.is_none() {
            self.search.tried.clear();
        }
        self.search.current.is_some()
    }

    /// Whether to try the other addresses first, because this response comes from a copy of the server.
    pub(super) fn passes_over(&mut self, directory: &Directory) -> bool {
        let learned = &self.record.learned;
        let is_copy = if learned.is_other_cluster(directory) {
            // The operator has named that cluster, or it has taken the place of the known one.
            !learned.offered.iter().chain(&learned.urls).chain(&learned.last_used).any(|url| url == self.url())
        } else {
            directory.generation.unwrap_or_default() < learned.generation
        };
        if !is_copy || self.urls().len() < 2 {
            return false;
        }
        self.wait_for_server_at_least(2 * PASS_OVER_OLD_DATA);
        let since = *self.search.saw_old_data.get_or_insert(self.now.uptime);
        self.now.uptime.saturating_sub(since) < PASS_OVER_OLD_DATA.min(self.timeout_ms / 2)
    }

    /// Takes the fields of a trusted response from [`Self::url`].
    pub(super) fn learn_addresses(&mut self, directory: &Directory) {
        let url = self.url().to_owned();
        let mut learned = self.record.learned.clone();
        if learned.offered.contains(&url) {
            let offered = std::mem::take(&mut learned.offered);
            if learned.is_other_cluster(directory) {
                self.record.urls = offered;
                learned.urls.clear();
            }
        }
        let named = directory.urls();
        if !named.is_empty() {
            learned.urls = named;
        }
        learned.generation = directory.generation.unwrap_or_default();
        learned.cluster = directory.cluster.clone().or(learned.cluster);
        learned.last_used = Some(url);
        self.unsaved |= learned != self.record.learned;
        self.record.learned = learned;
        self.search = Search::default();
    }
}
