//! Follows central to a new URL.

use super::response::CENTRAL;
use super::{Result, Upstream};
use documents::{SyncResponse, Unverified};
use license::{Command, Vendor};
use std::time::Duration;

/// The site's firewall may drop connections to the new URL, and then each synchronization waits this long.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

impl Upstream {
    /// Switches to the URL in a verified `response`, if it replaces `url` and this server reaches central there.
    /// Otherwise `url` stays, and the next synchronization tries again.
    pub(super) async fn follow_central(&self, url: &str, request: Vec<u8>, response: &[u8]) {
        if let Err(error) = self.try_to_follow(url, request, response).await {
            tracing::warn!(%error, "central has a new URL, which this server cannot use yet");
        }
    }

    async fn try_to_follow(&self, url: &str, request: Vec<u8>, response: &[u8]) -> Result<()> {
        let body: SyncResponse = Unverified::parse(response)?.claims()?;
        let Some(location) = body.location.filter(|location| location.replaces(url)) else { return Ok(()) };
        // Central repeats its response to a repeated request, and nobody else has those bytes.
        if self.link.post_within(&location.url, request, PROBE_TIMEOUT).await? != response {
            return Err(super::UpstreamError::Refused(format!("{} is not the same central", location.url)));
        }
        let state = self.ledger.state();
        // An administrator, or the synchronization of another account, may have changed the URL meanwhile.
        let Some(vendor) = state.vendor(self.vendor).filter(|vendor| vendor.url == url) else { return Ok(()) };
        let name = if vendor.name == Vendor::UNNAMED { self.root.vendor_name() } else { vendor.name.to_owned() };
        let root = vendor.root.to_owned();
        let command = Command::SetVendor {
            vendor: Some(vendor.id),
            name,
            root,
            url: location.url,
            adopted: Vec::new(),
            root_hash: None,
        };
        self.commit(CENTRAL, command).await.map(drop)
    }
}
