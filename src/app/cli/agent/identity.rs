//! The options that name a product, with the defaults from this machine.

use super::{Connection, FOLDER};
use client::{DeviceMember, Product};
use std::path::Path;

const PID: &str = "licraft-agent";
const PRODUCT_TYPE: &str = "Product";
pub(super) const SOFTWARE_VERSION: &str = "1.0";

#[derive(clap::Args, Debug)]
pub(super) struct Identity {
    /// Product id of the device.
    #[arg(long, default_value = PID)]
    pid: String,
    /// Serial number of the device. Default: that of an earlier registration in --dir, or one made from the ID of this
    /// machine, or a random one if it has none.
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
    /// Without `--sn`, the product keeps the serial number that its directory has.
    pub fn keep_serial_number(&mut self) {
        self.sn.get_or_insert_default();
    }

    pub fn product(self, connection: &mut Connection, devices: Vec<DeviceMember>) -> Product {
        let Self { pid, sn, product_type, host_name } = self;
        connection.host_is_default = host_name.is_none();
        connection.sn_is_default = sn.is_none();
        Product {
            pid,
            sn: sn.or_else(|| serial_number("")).unwrap_or_default(),
            product_type,
            software_version: connection.software_version.clone().unwrap_or_default(),
            host_name: host_name.or_else(this_host),
            devices,
        }
    }
}

/// The product that registers at its first use. Each directory is its own product, so that several users of one
/// machine do not claim the same device.
pub(super) fn default_product(dir: &Path, software_version: Option<&str>) -> Product {
    let dir = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    let scope = if dir == Path::new(FOLDER) { String::new() } else { dir.display().to_string() };
    Product {
        pid: PID.into(),
        sn: serial_number(&scope).unwrap_or_default(),
        product_type: PRODUCT_TYPE.into(),
        software_version: software_version.unwrap_or(SOFTWARE_VERSION).into(),
        host_name: this_host(),
        devices: Vec::new(),
    }
}

fn this_host() -> Option<String> {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").ok()?.trim().to_owned();
    Some(name).filter(|n| !n.is_empty())
}

/// A serial number that only this machine has, for each `scope`. It is derived from the machine's id, which must
/// stay secret (machine-id(5)).
fn serial_number(scope: &str) -> Option<String> {
    // A container has none, or an empty one.
    let id = std::fs::read_to_string("/etc/machine-id").ok().filter(|id| !id.trim().is_empty())?;
    let hash = pki::sha256(format!("licraft agent {}{scope}", id.trim()).as_bytes());
    Some(hex::encode(&hash[..8]))
}
