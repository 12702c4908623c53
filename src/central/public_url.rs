//! The URL at which the customers' servers reach central. Invitations contain it.

use crate::refusal::{Result, refused};
use crate::service::Service;
use crate::settings::{PUBLIC_HOST, load_settings};
use crate::store::Snapshot;
use documents::{RefusalReason, VendorString};
use reqwest::Url;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

pub const DEFAULT_PORT: u16 = 9444;

/// A host name or an IP address, perhaps with a port.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicHost {
    host: String,
    port: Option<u16>,
}

impl PublicHost {
    /// The key of the first host and the port with which central has last served.
    const SERVED: &str = "served-host";

    fn is_unspecified(&self) -> bool {
        self.host.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified())
    }
}

impl std::str::FromStr for PublicHost {
    type Err = &'static str;

    fn from_str(text: &str) -> std::result::Result<Self, Self::Err> {
        const EXPECTED: &str = "it must be a host name or an IP address that your customers reach, as in \
                                central.example.com or central.example.com:443";
        let text = if text.parse::<Ipv6Addr>().is_ok() { format!("[{text}]") } else { text.to_ascii_lowercase() };
        // With https, the parser would drop port 443.
        let url = Url::parse(&format!("central://{text}")).map_err(|_| EXPECTED)?;
        let host = url.host_str().ok_or(EXPECTED)?.trim_matches(['[', ']']);
        let public = Self { host: host.to_owned(), port: url.port() };
        let has_other_parts = text.contains(['/', '@', '?', '#']);
        let is_certifiable = rustls_pki_types::ServerName::try_from(host).is_ok();
        if has_other_parts || !is_certifiable || public.is_unspecified() || public.port == Some(0) {
            return Err(EXPECTED);
        }
        Ok(public)
    }
}

impl std::fmt::Display for PublicHost {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.host.contains(':') {
            true => write!(formatter, "[{}]", self.host)?,
            false => formatter.write_str(&self.host)?,
        }
        self.port.map_or(Ok(()), |port| write!(formatter, ":{port}"))
    }
}

fn configured(snapshot: &Snapshot) -> Result<Option<PublicHost>> {
    // An empty setting is no host. Any other value was checked when it was set.
    Ok(PUBLIC_HOST.value(&load_settings(snapshot)?).parse().ok())
}

/// The setting `public-host`, completed by how central has last served. `None` if neither names a host.
pub fn public_url(snapshot: &Snapshot) -> Result<Option<String>> {
    let served: Option<PublicHost> = snapshot.get(PublicHost::SERVED)?;
    let served_port = served.as_ref().and_then(|served| served.port).unwrap_or(DEFAULT_PORT);
    let public = configured(snapshot)?.or(served).filter(|public| !public.is_unspecified());
    Ok(public.map(|public| format!("https://{}", PublicHost { port: public.port.or(Some(served_port)), ..public })))
}

pub fn vendor_string(snapshot: &Snapshot) -> Result<VendorString> {
    let message = "central does not know the host name at which customers reach it; run `licraft central settings set \
                   public-host HOST`";
    let url = public_url(snapshot)?.ok_or_else(|| refused(RefusalReason::InUse, message))?;
    Ok(VendorString::new(&url, snapshot.signing_keys().root()))
}

/// The names for central's certificate: `hosts`, and the public host.
pub fn certified_hosts(snapshot: &Snapshot, hosts: &[String]) -> Result<Vec<String>> {
    let public = configured(snapshot)?.map(|public| public.host).filter(|host| !hosts.contains(host));
    Ok(public.into_iter().chain(hosts.iter().cloned()).collect())
}

/// Lets commands know the URL even while central is stopped.
pub fn remember_served(service: &Service, hosts: &[String], address: SocketAddr) -> Result<()> {
    let host = hosts.first().cloned().unwrap_or_else(|| address.ip().to_string());
    let served = PublicHost { host, port: Some(address.port()) };
    let _one_at_a_time = service.writer.lock();
    if service.snapshot()?.get(PublicHost::SERVED)?.as_ref() == Some(&served) {
        return Ok(());
    }
    let mut change = service.begin("")?;
    change.batch.put(PublicHost::SERVED, &served);
    service.finish(change)
}
