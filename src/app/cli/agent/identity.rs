//! The options that name a product, with the defaults from this machine.

use super::Connection;
use client::{DeviceMember, Product};

const PID: &str = "licraft-agent";
const PRODUCT_TYPE: &str = "Product";
pub(super) const SOFTWARE_VERSION: &str = "1.0";

#[derive(clap::Args, Debug)]
pub(super) struct Identity {
    /// Product id of the device.
    #[arg(long, default_value = PID)]
    pid: String,
    /// Serial number of the device. Default: made from the ID of this machine, or random if it has none.
    #[arg(long)]
    sn: Option<String>,
    /// Product type that the server shows and groups its reports by.
    #[arg(long, default_value = PRODUCT_TYPE)]
    product_type: String,
    /// Host name to send. Default: the name of this machine.
    #[arg(long)]
    host_name: Option<String>,
}

impl Identity {
    pub fn product(self, connection: &mut Connection, devices: Vec<DeviceMember>) -> Product {
        let Self { pid, sn, product_type, host_name } = self;
        connection.host_is_default = host_name.is_none();
        Product {
            pid,
            sn: sn.or_else(this_machine).unwrap_or_default(),
            product_type,
            software_version: connection.software_version.clone().unwrap_or_default(),
            host_name: host_name.or_else(this_host),
            devices,
        }
    }
}

/// The product that `licraft agent register` makes without options.
pub(super) fn default_product(software_version: Option<&str>) -> Product {
    Product {
        pid: PID.into(),
        sn: this_machine().unwrap_or_default(),
        product_type: PRODUCT_TYPE.into(),
        software_version: software_version.unwrap_or(SOFTWARE_VERSION).into(),
        host_name: this_host(),
        devices: Vec::new(),
    }
}

pub(super) fn this_host() -> Option<String> {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").ok()?.trim().to_owned();
    Some(name).filter(|n| !n.is_empty())
}

/// A serial number that only this machine has. It is derived from the machine's id, which must
/// stay secret (machine-id(5)).
fn this_machine() -> Option<String> {
    // A container has none, or an empty one.
    let id = std::fs::read_to_string("/etc/machine-id").ok().filter(|id| !id.trim().is_empty())?;
    let hash = pki::sha256(format!("licraft agent {}", id.trim()).as_bytes());
    Some(hex::encode(&hash[..8]))
}
