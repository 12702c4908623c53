//! A site as in a cloud: each node in a subnet of its own, a DNS server, and HAProxy with the shipped configuration.

use rustix::process::{Pid, Signal, kill_process};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use testkit::cluster::{CENTRAL, CLIENT, Cluster, FQDN, PRIMARY, SECONDARY, THIRD, WITNESS, path, text, until};
use testkit::lab::PUBLIC;

pub const NODES: [&str; 3] = [PRIMARY, SECONDARY, WITNESS];
/// The address of the host [`THIRD`], with the balancer and the DNS server.
pub const BALANCER: &str = "10.77.0.25";
/// Another name of the balancer.
pub const ALIAS: &str = "lm.lab.example";
pub const SHIPPED: &str = include_str!("../../../deploy/haproxy.cfg");

pub fn host_name(node: &str) -> String {
    format!("{node}.lab.example")
}

/// A process that ends with the test.
pub struct Daemon(pub Child);

impl Drop for Daemon {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub struct Dns {
    server: Daemon,
    file: PathBuf,
    entries: BTreeMap<String, String>,
}

impl Dns {
    /// The only resolver for programs that start from now on.
    pub fn start(cluster: &Cluster) -> Self {
        testkit::need_program("/usr/sbin/dnsmasq", "dnsmasq-base");
        for host in [PRIMARY, SECONDARY, WITNESS, THIRD, CLIENT] {
            let etc = Path::new("/etc/netns").join(cluster.host(host).space);
            std::fs::create_dir_all(&etc).unwrap();
            std::fs::write(etc.join("resolv.conf"), format!("nameserver {BALANCER}\n")).unwrap();
        }
        let (file, log) = (cluster.folder("dns"), cluster.folder("dns.log"));
        std::fs::write(&file, "").unwrap();
        let mut command = cluster.host(THIRD).command("/usr/sbin/dnsmasq");
        command.args(["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/"]);
        command.arg(format!("--addn-hosts={}", path(&file))).stderr(std::fs::File::create(&log).unwrap());
        let server = Daemon(command.spawn().unwrap());
        until("the DNS server", || std::fs::read_to_string(&log).unwrap().contains("started"));
        Self { server, file, entries: BTreeMap::new() }
    }

    pub fn set(&mut self, cluster: &Cluster, name: &str, address: &str) {
        self.entries.insert(name.to_owned(), format!("{address} {name}\n"));
        std::fs::write(&self.file, self.entries.values().cloned().collect::<String>()).unwrap();
        self.signal(Signal::HUP);
        until("the new entry", || {
            let answer = cluster.host(THIRD).command("getent").args(["hosts", name]).output().unwrap();
            answer.stdout.starts_with(format!("{address} ").as_bytes())
        });
    }

    /// Adds an AAAA record, and keeps the A record.
    pub fn add_ipv6(&mut self, cluster: &Cluster, name: &str, address: &str) {
        if let Some(ipv4) = self.entries.remove(name) {
            self.entries.insert(format!("{name} A"), ipv4);
        }
        self.set(cluster, name, address);
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.server.0), signal).unwrap();
    }
}

pub struct Cloud {
    balancer: Option<Daemon>,
    pub dns: Dns,
    pub cluster: Cluster,
}

impl Cloud {
    /// Two data nodes and a witness without capabilities, which have joined. The balancer does not run yet.
    pub fn joined() -> Self {
        let mut cloud = Self::started(|_, _| String::new());
        cloud.cluster.first_password = text(&cloud.cluster.json(PRIMARY, &["init"]), "password");
        NODES[1..].iter().for_each(|node| cloud.cluster.join(node, &[]));
        cloud
    }

    /// The nodes without data. `prepare` returns further lines for the configuration file of each.
    pub fn started(prepare: impl Fn(&Cluster, &str) -> String) -> Self {
        let cluster = Cluster::empty(testkit::program());
        let mut cloud = Self { balancer: None, dns: Dns::start(&cluster), cluster };
        for host in [THIRD, CENTRAL, CLIENT] {
            cloud.cluster.host(host).route_via(Some(PUBLIC));
        }
        for name in [FQDN, ALIAS] {
            cloud.dns.set(&cloud.cluster, name, BALANCER);
        }
        for node in NODES {
            let folder = cloud.cluster.folder(node);
            let (dir, host) = (path(&folder), host_name(node));
            let lines = prepare(&cloud.cluster, node);
            // The nodes are among the proxies, and send no header.
            let file = format!(
                "host = \"{host}\"\ndata_dir = \"{dir}/data\"\nadmin.socket = \"{dir}/admin.sock\"\n\
                 {lines}[https]\ncrl = \"[::]:80\"\nproxy_from = [\"{BALANCER}\", \"10.81.0.0/16\"]\n"
            );
            std::fs::create_dir(&folder).unwrap();
            std::fs::write(folder.join("node.toml"), file).unwrap();
            cloud.start_at(node, 5);
            cloud.announce(node, 5);
        }
        cloud
    }

    pub fn deployed(configuration: &str) -> Self {
        let mut cloud = Self::joined();
        cloud.cluster.run(PRIMARY, &["ha", "deploy", "--name", FQDN, "--name", ALIAS]);
        cloud.cluster.normal();
        cloud.balance(configuration);
        cloud
    }

    fn subnet(&self, node: &str) -> String {
        format!("10.81.{}.", self.cluster.host(node).number)
    }

    /// Starts a node with this number in its subnet.
    pub fn start_at(&mut self, node: &str, number: u8) {
        self.cluster.lab.isolate(&self.cluster.host(node), &self.subnet(node), number);
        self.cluster.start_without(node, "-net_admin,-net_raw");
    }

    /// Tells DNS about [`Self::start_at`].
    pub fn announce(&mut self, node: &str, number: u8) {
        let address = format!("{}{number}", self.subnet(node));
        self.dns.set(&self.cluster, &host_name(node), &address);
    }

    /// Starts HAProxy anew, while the secondary node is the standby.
    pub fn balance(&mut self, configuration: &str) {
        self.start_balancer(configuration, [&host_name(PRIMARY), &host_name(SECONDARY)]);
        until("the first check of the standby", || self.balancer_log().contains("pages/b is DOWN"));
        self.serves();
    }

    /// Starts HAProxy anew with these names of the data nodes, and does not wait for it.
    pub fn start_balancer(&mut self, configuration: &str, [node_a, node_b]: [&str; 2]) {
        testkit::need_program("/usr/sbin/haproxy", "haproxy");
        self.balancer = None;
        let (file, log) = (self.cluster.folder("haproxy.cfg"), self.cluster.folder("haproxy.log"));
        std::fs::write(&file, configuration).unwrap();
        let mut command = self.cluster.host(THIRD).command("/usr/sbin/haproxy");
        command.args(["-db", "-f"]).arg(file).env("NODE_A", node_a).env("NODE_B", node_b);
        command.stdout(Stdio::null()).stderr(std::fs::File::create(&log).unwrap());
        self.balancer = Some(Daemon(command.spawn().unwrap()));
    }

    pub fn balancer_log(&self) -> String {
        std::fs::read_to_string(self.cluster.folder("haproxy.log")).unwrap()
    }

    pub fn serves(&self) {
        until("an answer through the balancer", || self.cluster.ready(BALANCER) == Some(200));
    }

    pub fn curl(&self, host: &str) -> Command {
        let mut command = self.cluster.host(host).command("curl");
        command.args(["--silent", "--insecure", "--noproxy", "*", "--max-time", "20", "--output", "/dev/null"]);
        command
    }

    /// The HTTP status of a request from a host, or `000`.
    pub fn status(&self, host: &str, args: &[&str]) -> String {
        String::from_utf8(self.curl(host).args(["-w", "%{http_code}"]).args(args).output().unwrap().stdout).unwrap()
    }
}
