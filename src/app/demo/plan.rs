//! The addresses, ports and folders of the demo.

use anyhow::{Context, Result};
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::path::PathBuf;

/// The virtual address.
pub const VIP: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(127, 0, 0, 12));
const CENTRAL: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(127, 0, 0, 20));

/// One node of the demo.
#[derive(Clone, Debug)]
pub struct Node {
    pub name: &'static str,
    pub address: IpAddr,
    pub witness: bool,
}

/// The three nodes, primary first.
pub const NODES: [Node; 3] = [
    Node { name: "primary-node", address: IpAddr::V4(std::net::Ipv4Addr::new(127, 0, 0, 5)), witness: false },
    Node { name: "secondary-node", address: IpAddr::V4(std::net::Ipv4Addr::new(127, 0, 0, 10)), witness: false },
    Node { name: "witness", address: IpAddr::V4(std::net::Ipv4Addr::new(127, 0, 0, 15)), witness: true },
];

/// These lie below the ports that Linux gives to outgoing connections.
const SPARE_PORTS: std::ops::Range<u16> = 18_440..18_540;

/// The ports. They are the same on every address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ports {
    pub gui: u16,
    pub product: u16,
    pub raft: u16,
    pub admin: u16,
    pub metrics: u16,
    pub central: u16,
}

impl Ports {
    /// The documented ports, or six ports in a row from `base`.
    #[must_use]
    pub const fn new(base: Option<u16>) -> Self {
        match base {
            None => Self { gui: 8443, product: 9443, raft: 7441, admin: 7440, metrics: 9440, central: 8444 },
            Some(base) => Self {
                gui: base,
                product: base + 1,
                raft: base + 2,
                admin: base + 3,
                metrics: base + 4,
                central: base + 5,
            },
        }
    }
}

/// The addresses, ports and folders of one demo.
#[derive(Clone, Debug)]
pub struct Plan {
    pub dir: PathBuf,
    pub ports: Ports,
}

impl Plan {
    /// The ports of the demo that the directory already contains.
    pub fn configured_ports(&self) -> Result<Ports> {
        let file = self.config_file(&NODES[0]);
        let text = std::fs::read_to_string(&file).with_context(|| format!("reading {}", file.display()))?;
        let https = config::Config::parse(&text).with_context(|| format!("reading {}", file.display()))?.https;
        let usual = Ports::new(None);
        let is_usual = (https.gui.port(), https.product.port()) == (usual.gui, usual.product);
        Ok(if is_usual { usual } else { Ports::new(Some(https.gui.port())) })
    }

    /// The addresses of the demo that cannot be bound now.
    #[must_use]
    pub fn busy(&self) -> Vec<SocketAddr> {
        let p = &self.ports;
        let mut wanted = vec![SocketAddr::new(CENTRAL, p.central)];
        for node in &NODES {
            wanted.extend([p.raft, p.admin, p.metrics].map(|port| SocketAddr::new(node.address, port)));
        }
        for address in [VIP, NODES[0].address, NODES[1].address] {
            wanted.extend([p.gui, p.product].map(|port| SocketAddr::new(address, port)));
        }
        wanted.retain(|address| TcpListener::bind(address).is_err());
        wanted
    }

    /// Chooses other ports if some are in use, as they are beside an installed node. Returns whether it has done so.
    pub fn move_to_free_ports(&mut self) -> bool {
        if self.busy().is_empty() {
            return false;
        }
        let mut others = SPARE_PORTS.step_by(10).map(|base| Self { ports: Ports::new(Some(base)), ..self.clone() });
        let Some(free) = others.find(|plan| plan.busy().is_empty()) else { return false };
        *self = free;
        true
    }

    #[must_use]
    pub fn central_dir(&self) -> PathBuf {
        self.dir.join("central")
    }

    #[must_use]
    pub const fn central_listen(&self) -> SocketAddr {
        SocketAddr::new(CENTRAL, self.ports.central)
    }

    #[must_use]
    pub fn socket(&self, node: &Node) -> PathBuf {
        self.dir.join(node.name).join("admin.sock")
    }

    #[must_use]
    pub fn config_file(&self, node: &Node) -> PathBuf {
        self.dir.join(node.name).join("node.toml")
    }

    /// The node file (TOML) of one node.
    #[must_use]
    pub fn config(&self, node: &Node) -> String {
        let Node { name, address, witness } = node;
        let Ports { gui, product, raft, admin, metrics, .. } = self.ports;
        let role = if *witness { "witness" } else { "data" };
        let folder = self.dir.join(name);
        let folder = folder.display();
        format!(
            "name = \"{name}\"\ndata_dir = \"{folder}/data\"\nrole = \"{role}\"\naddress = \"{address}\"\n\n\
             [raft]\nlisten = \"{address}:{raft}\"\n\n\
             [admin]\nsocket = \"{folder}/admin.sock\"\nlisten = \"{address}:{admin}\"\n\n\
             [https]\nproduct = \"{address}:{product}\"\ngui = \"{address}:{gui}\"\n\n\
             [vip]\ndriver = \"bind\"\n\n\
             [metrics]\nlisten = \"{address}:{metrics}\"\n"
        )
    }

    /// The URL at which products register.
    #[must_use]
    pub fn product_url(&self) -> String {
        format!("https://{VIP}:{}/SmartTransport", self.ports.product)
    }

    #[must_use]
    pub fn gui_url(&self) -> String {
        format!("https://{VIP}:{}/", self.ports.gui)
    }
}
