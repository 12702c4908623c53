//! What the product and its operator tell the agent.

use crate::message::{DeviceMember, UdiMember};
use crate::{AgentError, RootPin};
use serde::{Deserialize, Serialize};

/// The address of the server and what the agent trusts. A given value replaces the stored one.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// URLs of the license server. The agent tries them in turn.
    pub urls: Vec<String>,
    /// The authorities that may issue the server's TLS certificate: PEM, or fingerprints (`sha256:…`).
    pub tls_ca_pem: Option<String>,
    /// The vendor root at which the chain of each answer must end.
    pub root: Option<RootPin>,
    /// HTTP proxy, with its port. Empty: none.
    pub proxy: Option<String>,
    /// Do not send the host name. `None` keeps the stored value.
    pub private: Option<bool>,
    /// For a product that is a cluster: the device on which this agent runs, if another one has registered.
    pub device: Option<UdiMember>,
    /// The user of the product: a name or a pseudonym. Empty: none.
    pub user: Option<String>,
    /// The group of products for which an administrator can reserve seats. Empty: none.
    pub label: Option<String>,
    /// How long one call keeps trying. It is not stored; the default is 30 s.
    pub timeout_ms: Option<u64>,
    /// Leases go on from the last process, as a command line needs it. Then a restored state can have a seat that is free.
    pub keeps_seats: bool,
}

/// The identity of the product.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Product {
    /// Unique device identity: product id and serial number.
    pub pid: String,
    pub sn: String,
    pub product_type: String,
    pub software_version: String,
    pub host_name: Option<String>,
    /// For a product that is a cluster and registers once for all its devices: the other devices.
    #[serde(default)]
    pub devices: Vec<DeviceMember>,
}

impl Settings {
    /// Reads settings of the form `NAME=VALUE`. `src/sdk/README.md` has the names. `proxy`, `user` and `label`
    /// are empty unless they are given.
    ///
    /// # Errors
    /// When a name is unknown, or a value is malformed.
    pub fn parse<'a>(pairs: impl IntoIterator<Item = &'a str>) -> Result<(Self, Option<Product>), AgentError> {
        let (mut settings, mut product) = (Self::default(), Product::default());
        [settings.proxy, settings.user, settings.label] = [const { Some(String::new()) }; 3];
        for pair in pairs {
            let (name, value) =
                pair.split_once('=').ok_or_else(|| AgentError::invalid("a setting", "expected NAME=VALUE"))?;
            let wrong = |why: &str| AgentError::invalid(format!("the setting {name:?}"), why);
            let list = || value.split(',').map(str::trim).filter(|item| !item.is_empty());
            let device = |text: &str| text.parse::<DeviceMember>().map_err(|why| wrong(&why));
            match name {
                "url" => settings.urls = list().map(str::to_owned).collect(),
                "ca" => settings.tls_ca_pem = Some(value.into()),
                "root" => settings.root = Some(RootPin::read(value)?),
                "proxy" => settings.proxy = Some(value.into()),
                "user" => settings.user = Some(value.into()),
                "label" => settings.label = Some(value.into()),
                "device" => {
                    settings.device = Some(device(value).map(|DeviceMember { pid, sn, .. }| UdiMember { pid, sn })?)
                }
                "timeout_ms" => {
                    settings.timeout_ms = Some(value.parse().map_err(|_| wrong("expected a whole number"))?)
                }
                "pid" => product.pid = value.into(),
                "sn" => product.sn = value.into(),
                "product_type" => product.product_type = value.into(),
                "software_version" => product.software_version = value.into(),
                "host_name" => product.host_name = Some(value.into()),
                "devices" => product.devices = list().map(device).collect::<Result<_, _>>()?,
                _ => return Err(wrong("it is unknown; check its spelling")),
            }
        }

        if [&product.pid, &product.sn, &product.product_type, &product.software_version]
            .iter()
            .any(|text| text.is_empty())
        {
            return Err(AgentError::invalid("the product", "it needs pid, sn, product_type and software_version"));
        }
        Ok((settings, Some(product)))
    }
}
