//! Hosts as network namespaces, with real processes. Each has `eth0` on a public network and `eth1` on a private one.

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use std::fs::File;
use std::io::ErrorKind;
use std::net::{IpAddr, UdpSocket};
use std::os::fd::AsFd;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU32, Ordering};

/// The public networks, with the virtual address, and the private one between the nodes.
pub const PUBLIC: &str = "10.77.0.";
pub const PUBLIC6: &str = "fd77::";
pub const PRIVATE: &str = "10.78.0.";
/// The network behind the router; see [`Lab::add_router`].
pub const FAR: &str = "10.79.0.";

/// The networks of a lab.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Net {
    Public,
    Private,
}

impl Net {
    const fn bridge(self) -> &'static str {
        match self {
            Self::Public => "public",
            Self::Private => "private",
        }
    }

    /// A host's interface on this network.
    pub const fn interface(self) -> &'static str {
        match self {
            Self::Public => "eth0",
            Self::Private => "eth1",
        }
    }
}

/// A switch with two networks, and their hosts. Dropping it deletes everything.
pub struct Lab {
    prefix: String,
    hosts: Vec<Host>,
}

/// A host, identified by the last part of its addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    pub name: String,
    pub number: u8,
    /// Its network namespace.
    pub space: String,
}

impl Host {
    pub fn address(&self) -> IpAddr {
        format!("{PUBLIC}{}", self.number).parse().unwrap()
    }

    pub fn private(&self) -> IpAddr {
        format!("{PRIVATE}{}", self.number).parse().unwrap()
    }

    /// A command that runs on this host.
    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.space, program]);
        command
    }

    /// Runs `work` on a thread whose sockets belong to this host.
    pub fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let on_host = || {
            enter(&self.space);
            work()
        };
        std::thread::scope(|scope| scope.spawn(on_host).join().unwrap())
    }

    /// Changes the packet filter of this host.
    pub fn nft(&self, command: &str) {
        let output = self.command("nft").args(command.split(' ')).output().expect("nftables is needed");
        succeeded(&format!("nft {command}"), output);
    }

    /// Blocks everything that leaves this host through its private interface. Incoming packets still arrive.
    pub fn mute(&self) {
        self.drop_private("");
    }

    /// As [`Self::mute`], but only to one host.
    pub fn mute_to(&self, other: &Self) {
        self.drop_private(&format!(" ip daddr {}", other.private()));
    }

    fn drop_private(&self, which: &str) {
        self.nft("add table inet mute");
        self.nft("add chain inet mute out { type filter hook output priority 0; }");
        self.nft(&format!("add rule inet mute out oifname {}{which} drop", Net::Private.interface()));
    }

    pub fn unmute(&self) {
        self.nft("delete table inet mute");
    }

    /// Drops the packets from other hosts that match an expression of nftables.
    pub fn block(&self, which: &str) {
        self.nft("add table inet firewall");
        self.nft("add chain inet firewall in { type filter hook input priority 0; }");
        self.nft(&format!("add rule inet firewall in iifname != lo {which} drop"));
    }

    pub fn unblock(&self) {
        self.nft("delete table inet firewall");
    }

    /// Replaces its IPv4 address on a network.
    pub fn readdress(&self, net: Net, address: &str) {
        ip(&["-n", &self.space, "-4", "addr", "flush", "dev", net.interface()]);
        ip(&["-n", &self.space, "addr", "add", &format!("{address}/24"), "dev", net.interface()]);
    }

    /// Sets the default route to the router of a subnet, or removes it.
    pub fn route_via(&self, subnet: Option<&str>) {
        match subnet {
            Some(subnet) => ip(&["-n", &self.space, "route", "replace", "default", "via", &format!("{subnet}1")]),
            None => ip(&["-n", &self.space, "route", "flush", "exact", "0/0"]),
        };
    }

    /// Its hardware address on the public network.
    pub fn hardware(&self) -> String {
        let shown = ip(&["-n", &self.space, "-o", "link", "show", "dev", "eth0"]);
        let after = shown.split("link/ether ").nth(1).unwrap();
        after.split(' ').next().unwrap().to_owned()
    }

    /// Whether `address` is on one of its interfaces.
    pub fn has(&self, address: &str) -> bool {
        let address: IpAddr = address.parse().unwrap();
        match self.run(|| UdpSocket::bind((address, 0))) {
            Ok(_) => true,
            Err(error) if error.kind() == ErrorKind::AddrNotAvailable => false,
            Err(error) => panic!("binding {address} on {}: {error}", self.name),
        }
    }

    /// The hardware address that this host knows for a neighbour on the public network.
    pub fn neighbour(&self, address: &str) -> Option<String> {
        let shown = ip(&["-n", &self.space, "neigh", "show", address, "dev", "eth0"]);
        Some(shown.split("lladdr ").nth(1)?.split(' ').next()?.to_owned())
    }
}

/// Moves this thread into a network namespace.
pub(crate) fn enter(space: &str) {
    let host = File::open(Path::new("/run/netns").join(space)).unwrap();
    move_into_link_name_space(host.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
}

/// Runs `ip` and returns its output. Panics if it fails.
pub fn ip(args: &[&str]) -> String {
    let output = Command::new("ip").args(args).output().expect("iproute2 is needed");
    succeeded(&format!("ip {}", args.join(" ")), output)
}

pub fn succeeded(what: &str, output: Output) -> String {
    let (said, errors) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{what}: {}\n{said}{errors}", output.status);
    said.into_owned()
}

static LABS: AtomicU32 = AtomicU32::new(0);

impl Lab {
    /// A lab with these hosts, whose addresses end with the numbers.
    pub fn new(hosts: &[(&str, u8)]) -> Self {
        crate::need_root();
        let prefix = format!("lc{}-{}", std::process::id(), LABS.fetch_add(1, Ordering::Relaxed));
        let mut lab = Self { prefix, hosts: Vec::new() };
        let switch = lab.switch();
        ip(&["netns", "add", &switch]);
        for net in [Net::Public, Net::Private] {
            ip(&["-n", &switch, "link", "add", net.bridge(), "type", "bridge"]);
            ip(&["-n", &switch, "link", "set", net.bridge(), "up"]);
        }
        for (name, number) in hosts {
            lab.add(name, *number);
        }
        lab
    }

    fn switch(&self) -> String {
        format!("{}-switch", self.prefix)
    }

    fn add(&mut self, name: &str, number: u8) {
        let host = Host { name: name.to_owned(), number, space: format!("{}-{name}", self.prefix) };
        ip(&["netns", "add", &host.space]);
        ip(&["-n", &host.space, "link", "set", "lo", "up"]);
        let addresses =
            [(Net::Public, format!("{}/24", host.address())), (Net::Private, format!("{}/24", host.private()))];
        for (net, address) in addresses {
            let (switch, port, interface) = (self.switch(), port(&host, net), net.interface());
            let peer = ["peer", "name", interface, "netns", &host.space];
            ip(&[&["-n", &switch, "link", "add", &port, "type", "veth"][..], &peer].concat());
            ip(&["-n", &switch, "link", "set", &port, "master", net.bridge(), "up"]);
            ip(&["-n", &host.space, "link", "set", interface, "up"]);
            ip(&["-n", &host.space, "addr", "add", &address, "dev", interface]);
        }
        let six = format!("{PUBLIC6}{number}/64");
        ip(&["-n", &host.space, "addr", "add", &six, "dev", "eth0", "nodad"]);
        self.hosts.push(host);
    }

    /// Adds a router between the public network and a far one. It is the default route of all hosts.
    pub fn add_router(&mut self) {
        self.hosts.iter().for_each(|host| host.route_via(Some(PUBLIC)));
        self.add("router", 1);
        let (switch, router) = (self.switch(), self.host("router"));
        ip(&["-n", &switch, "link", "add", "name", "far", "up", "type", "bridge"]);
        ip(&["-n", &switch, "link", "set", &port(&router, Net::Private), "master", "far"]);
        router.readdress(Net::Private, &format!("{FAR}1"));
        let forward = router.command("sh").args(["-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"]).output();
        succeeded("forwarding", forward.unwrap());
    }

    /// Gives a host a public address in [`PUBLIC`] or [`FAR`], and plugs it in there.
    pub fn relocate(&self, host: &Host, address: &str) {
        let (subnet, bridge) = if address.starts_with(FAR) { (FAR, "far") } else { (PUBLIC, Net::Public.bridge()) };
        ip(&["-n", &self.switch(), "link", "set", &port(host, Net::Public), "master", bridge]);
        host.readdress(Net::Public, address);
        host.route_via(self.hosts.iter().any(|host| host.name == "router").then_some(subnet));
    }

    /// Moves a host into a subnet of its own, such as `10.81.0.`, with `number` at the end of its only address. The
    /// switch routes between all subnets.
    pub fn isolate(&self, host: &Host, subnet: &str, number: u8) {
        let switch = self.switch();
        self.connect(host, Net::Public, false);
        ip(&["netns", "exec", &switch, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"]);
        ip(&["-n", &switch, "addr", "replace", &format!("{PUBLIC}1/24"), "dev", Net::Public.bridge()]);
        ip(&["-n", &switch, "addr", "replace", &format!("{subnet}1/24"), "dev", &port(host, Net::Public)]);
        ip(&["-n", &host.space, "addr", "flush", "dev", Net::Private.interface()]);
        host.readdress(Net::Public, &format!("{subnet}{number}"));
        host.route_via(Some(subnet));
    }

    pub fn host(&self, name: &str) -> Host {
        self.hosts.iter().find(|host| host.name == name).unwrap().clone()
    }

    /// Gives `address` this name on every host.
    pub fn name(&self, name: &str, address: &str) {
        for host in &self.hosts {
            // `ip netns exec` shows these files to its programs instead of /etc.
            let etc = Path::new("/etc/netns").join(&host.space);
            std::fs::create_dir_all(&etc).unwrap();
            std::fs::write(etc.join("hosts"), format!("127.0.0.1 localhost\n{address} {name}\n")).unwrap();
        }
    }

    /// Disconnects or connects the network cable of a host. Its interface loses or regains its carrier.
    pub fn cable(&self, host: &Host, net: Net, plugged: bool) {
        let state = if plugged { "up" } else { "down" };
        ip(&["-n", &self.switch(), "link", "set", &port(host, net), state]);
    }

    /// Removes a host from a network, or brings it back. Its interface stays up.
    pub fn connect(&self, host: &Host, net: Net, connected: bool) {
        let (switch, port) = (self.switch(), port(host, net));
        let place = if connected { vec!["master", net.bridge()] } else { vec!["nomaster"] };
        ip(&[&["-n", &switch, "link", "set", &port][..], &place].concat());
    }

    /// Lets the switch answer for `address`, with its prefix length, while `host` is cut off from the public network.
    pub fn answer_on_port(&self, host: &Host, address: &str) {
        let (switch, port) = (self.switch(), port(host, Net::Public));
        // Otherwise the bridge would answer for the address too.
        ip(&["netns", "exec", &switch, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/conf/all/arp_ignore"]);
        ip(&["-n", &switch, "addr", "add", address, "dev", &port, "nodad"]);
    }
}

/// The port of a host's cable on the switch.
fn port(host: &Host, net: Net) -> String {
    format!("{}{}", &net.bridge()[..3], host.number)
}

impl Drop for Lab {
    fn drop(&mut self) {
        for space in self.hosts.iter().map(|host| host.space.clone()).chain([self.switch()]) {
            // If something remains, the next run reports it at `ip netns add`.
            let _ = Command::new("ip").args(["netns", "del", &space]).output();
            let _ = std::fs::remove_dir_all(Path::new("/etc/netns").join(&space));
        }
    }
}
