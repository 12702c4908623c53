//! A cluster of real processes on the hosts of a lab, driven by the operator's commands.

use super::driver::Site;
use super::lab::{FAR, Host, Lab, Net, PRIVATE, succeeded};
use crate::probe::{self, Readiness};
use crate::program;
use crate::wait::{poll, until_within};
use node::supervisor::{has_ended, node_process};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::fs::File;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

pub const PRIMARY: &str = "primary-node";
pub const SECONDARY: &str = "secondary-node";
pub const THIRD: &str = "third-node";
pub const WITNESS: &str = "witness";
pub const CENTRAL: &str = "central";
pub const CLIENT: &str = "client";
pub const VIP: &str = "10.77.0.12";
pub const VIP6: &str = "fd77::12";
/// The host name of the virtual address.
pub const FQDN: &str = "licenses.lab.example";
/// The longest time for each wait, also on a slow machine.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// The nodes of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topology {
    /// Two data nodes and a witness.
    WithWitness,
    TwoAlone,
    /// Three data nodes.
    Three,
}

impl Topology {
    /// The main topology, or every one with `tests/run --all`.
    pub fn wanted() -> &'static [Self] {
        if crate::all() { &[Self::WithWitness, Self::TwoAlone, Self::Three] } else { &[Self::WithWitness] }
    }

    pub const fn nodes(self) -> &'static [&'static str] {
        match self {
            Self::WithWitness => &[PRIMARY, SECONDARY, WITNESS],
            Self::TwoAlone => &[PRIMARY, SECONDARY],
            Self::Three => &[PRIMARY, SECONDARY, THIRD],
        }
    }
}

/// Nodes, central and products, with their lab.
pub struct Cluster {
    // Before the lab, because fields are dropped in order and the processes must end before their hosts.
    processes: Vec<(String, Child)>,
    pub lab: Lab,
    dir: tempfile::TempDir,
    /// The program of the nodes.
    program: String,
    /// The password of the first administrator, which must be changed at the first sign-in.
    pub first_password: String,
    /// The registration token for products.
    pub token: String,
}

impl Site for Cluster {
    fn authority(&self) -> PathBuf {
        self.ca()
    }

    fn space(&self) -> Option<String> {
        Some(self.host(CLIENT).space)
    }
}

/// Kills a process. The node of a supervisor ends a moment later, and holds its socket and ports until then, so this
/// waits for both.
pub fn kill_with_node(child: &mut Child) {
    let node = node_process(child.id());
    child.kill().unwrap();
    child.wait().unwrap();
    until("the end of the node's process", || node.is_none_or(has_ended));
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for (_, child) in &mut self.processes {
            // A node's process ends with its supervisor.
            let _ = child.kill();
            let _ = child.wait();
        }
        if std::thread::panicking() {
            for name in [PRIMARY, SECONDARY, THIRD, WITNESS] {
                let log = self.log(name);
                let tail: Vec<&str> = log.lines().rev().take(40).collect();
                eprintln!("---- {name}, newest first\n{}", tail.join("\n"));
            }
        }
    }
}

impl Cluster {
    /// Two data nodes and a witness, initialised and joined, but not deployed.
    pub fn joined() -> Self {
        Self::with(&[PRIMARY, SECONDARY, WITNESS], "")
    }

    /// Deployed with [`VIP`].
    pub fn of(topology: Topology) -> Self {
        let cluster = Self::with(topology.nodes(), "");
        cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP]);
        cluster.normal();
        println!("{topology:?}");
        cluster
    }

    /// One node, initialised.
    pub fn alone() -> Self {
        Self::with(&[PRIMARY], "")
    }

    /// Adds a node, and does not wait until it has all data.
    pub fn add_without_waiting(&mut self, node: &str) {
        self.write_config(node, "");
        self.start(node);
        self.join(node, &[]);
    }

    /// Adds a node.
    pub fn add(&mut self, node: &str) {
        self.add_without_waiting(node);
        self.run(PRIMARY, &["ha", "deploy", "--vip", VIP]);
        self.status(PRIMARY, "a normal cluster", |s| s["cluster"] == "normal");
    }

    /// The present data nodes.
    pub fn data_nodes(&self) -> Vec<&'static str> {
        [PRIMARY, SECONDARY, THIRD].into_iter().filter(|node| self.folder(node).exists()).collect()
    }

    /// Two data nodes without a witness, deployed.
    pub fn two_alone() -> Self {
        Self::two_with("")
    }

    /// As [`Self::two_alone`], but the service needs both nodes.
    pub fn two_strict() -> Self {
        let cluster = Self::with(&[PRIMARY, SECONDARY], "");
        cluster.run(PRIMARY, &["settings", "set", "pair-mode", "strict"]);
        cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP]);
        cluster.normal();
        cluster
    }

    /// As [`Self::two_alone`], with more lines in the node files.
    pub fn two_with(lines: &str) -> Self {
        let cluster = Self::with(&[PRIMARY, SECONDARY], lines);
        cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP]);
        cluster.normal();
        cluster
    }

    /// These nodes, joined but not deployed, with more lines in their node files.
    pub fn with(nodes: &[&str], lines: &str) -> Self {
        Self::running(program(), nodes, lines)
    }

    /// As [`Self::with`]. The nodes run another program; commands and products use the present one.
    pub fn running(program: &str, nodes: &[&str], lines: &str) -> Self {
        let mut cluster = Self::empty(program);
        for node in nodes {
            cluster.write_config(node, lines);
            cluster.start(node);
        }
        cluster.first_password = text(&cluster.json(PRIMARY, &["init"]), "password");
        nodes[1..].iter().for_each(|node| cluster.join(node, &[]));
        cluster
    }

    /// Only the hosts.
    pub fn empty(program: &str) -> Self {
        let hosts = [(PRIMARY, 5), (SECONDARY, 10), (WITNESS, 15), (THIRD, 25), (CENTRAL, 20), (CLIENT, 30)];
        let lab = Lab::new(&hosts);
        let (dir, (first_password, token)) = (tempfile::tempdir().unwrap(), Default::default());
        Self { processes: Vec::new(), lab, dir, program: program.to_owned(), first_password, token }
    }

    /// Provisions a node with a pairing code from the primary.
    pub fn join(&self, node: &str, options: &[&str]) {
        self.join_by(PRIMARY, node, options);
    }

    /// As [`Self::join`], with a pairing code from the node `by`.
    pub fn join_by(&self, by: &str, node: &str, options: &[&str]) {
        let code = self.json(by, &["ha", "invite"]);
        let (code, join) = (text(&code, "code"), text(&code, "joinAddress"));
        let role: &[&str] = if node == WITNESS { &["--witness"] } else { &[] };
        self.run(node, &[&["ha", "join", &join, "--code", &code, "--yes"], role, options].concat());
    }

    /// As [`Self::joined`], deployed with the virtual address.
    pub fn deployed(vip: &str) -> Self {
        let cluster = Self::joined();
        if vip.contains(',') {
            let refused = cluster.refused(PRIMARY, &["ha", "deploy", "--vip", vip]);
            assert!(
                refused.contains("products need a host name") && refused.contains("cert set-common-name"),
                "{refused}"
            );
            cluster.run(PRIMARY, &["cert", "set-common-name", FQDN]);
        }
        cluster.run(PRIMARY, &["ha", "deploy", "--vip", vip]);
        cluster.normal();
        cluster
    }

    /// Writes the node file, with these additional lines.
    fn write_config(&self, node: &str, lines: &str) {
        let (host, dir) = (self.lab.host(node), self.dir.path().join(node));
        std::fs::create_dir_all(&dir).unwrap();
        let (address, private, dir) = (host.address(), host.private(), dir.display());
        let role = if node == WITNESS { "witness" } else { "data" };
        let text = format!(
            "name = \"{node}\"\ndata_dir = \"{dir}/data\"\nrole = \"{role}\"\naddress = \"{address}\"\n\
             [raft]\nlisten = \"{private}:7441\"\n\
             [admin]\nsocket = \"{dir}/admin.sock\"\n[https]\ncrl = \"[::]:80\"\n{lines}"
        );
        std::fs::write(self.folder(node).join("node.toml"), text).unwrap();
    }

    /// Puts the products behind a router.
    pub fn add_router(&mut self) {
        self.lab.add_router();
        let client = self.host(CLIENT);
        self.lab.relocate(&client, &format!("{FAR}{}", client.number));
    }

    /// Starts a node that is off in this public subnet. Its addresses end with its usual number plus `offset`.
    pub fn start_at(&mut self, node: &str, subnet: &str, offset: u8) {
        let (host, file) = (self.host(node), self.folder(node).join("node.toml"));
        let [public, private] = [subnet, PRIVATE].map(|subnet| format!("{subnet}{}", host.number + offset));
        self.lab.relocate(&host, &public);
        host.readdress(Net::Private, &private);
        let line = |line: &str| match line.split(' ').next() {
            Some("address") => format!("address = \"{public}\"\n"),
            Some("listen") => format!("listen = \"{private}:7441\"\n"),
            _ => format!("{line}\n"),
        };
        std::fs::write(&file, std::fs::read_to_string(&file).unwrap().lines().map(line).collect::<String>()).unwrap();
        self.start(node);
    }

    pub fn folder(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn host(&self, name: &str) -> Host {
        self.lab.host(name)
    }

    /// Sets the wall clock of a node to this many milliseconds from the real time.
    pub fn set_clock(&self, node: &str, ms: i64) {
        // Replaces the file in one step, because the node may read it at any moment.
        let (new, clock) = (self.folder(node).join("clock.new"), self.folder(node).join("clock"));
        std::fs::write(&new, ms.to_string()).unwrap();
        std::fs::rename(new, clock).unwrap();
    }

    /// Waits until these are the open alerts about nodes: kind and source.
    pub fn alerts(&self, node: &str, expected: &[(&str, &str)]) {
        let about_nodes = ["cluster-degraded", "witness-lost", "disk-space", "clock-skew"];
        until(&format!("the alerts {expected:?}"), || {
            let alerts = self.json(node, &["alert", "list"]);
            let alerts = alerts.as_array().unwrap().iter().map(|alert| (text(alert, "kind"), text(alert, "source")));
            let alerts: Vec<_> = alerts.filter(|(kind, _)| about_nodes.contains(&kind.as_str())).collect();
            alerts.iter().map(|(kind, source)| (kind.as_str(), source.as_str())).eq(expected.iter().copied())
        });
    }

    /// Starts a node and waits until it answers.
    pub fn start(&mut self, node: &str) {
        let installed = self.folder(node).join("licraft");
        let program = if installed.is_symlink() { path(&installed) } else { self.program.clone() };
        let command = self.lab.host(node).command(&program);
        self.launch(node, command);
    }

    /// Gives one node a program for its next start, as a package does.
    pub fn install(&self, node: &str, program: &Path) {
        let folder = self.folder(node);
        std::fs::create_dir_all(&folder).unwrap();
        std::os::unix::fs::symlink(program, folder.join("licraft.new")).unwrap();
        std::fs::rename(folder.join("licraft.new"), folder.join("licraft")).unwrap();
    }

    /// The process that was started for a node: its supervisor, or a witness itself.
    pub fn first_process(&self, name: &str) -> u32 {
        self.processes.iter().find(|(n, _)| n == name).unwrap().1.id()
    }

    /// Writes the node file, with these additional lines, and starts the node.
    pub fn enter(&mut self, node: &str, lines: &str) {
        self.write_config(node, lines);
        self.start(node);
    }

    /// As [`Self::start`], without these capabilities, such as `-net_admin`.
    pub fn start_without(&mut self, node: &str, capabilities: &str) {
        let mut command = self.lab.host(node).command("setpriv");
        command.args(["--bounding-set", capabilities, "--inh-caps", capabilities, program()]);
        self.launch(node, command);
    }

    fn launch(&mut self, node: &str, mut command: Command) {
        let folder = self.folder(node);
        let log = File::options().create(true).append(true).open(folder.join("log")).unwrap();
        command.args(["node", "--config"]).arg(folder.join("node.toml")).stdout(log.try_clone().unwrap()).stderr(log);
        command.env("LICRAFT_TEST_CLOCK", folder.join("clock"));
        self.processes.push((node.to_owned(), command.spawn().unwrap()));
        let socket = self.folder(node).join("admin.sock");
        until(&format!("an answer of {node}"), || UnixStream::connect(&socket).is_ok());
    }

    /// `kill -9` of a node and its supervisor, so that no process can inform the others.
    pub fn kill(&mut self, name: &str) {
        kill_with_node(&mut self.take(name));
    }

    /// `kill -9` of only the node's process. Returns the exit code of its supervisor, which ends with it.
    pub fn crash(&mut self, name: &str) -> Option<i32> {
        kill_process(self.node(name), Signal::KILL).unwrap();
        self.take(name).wait().unwrap().code()
    }

    /// Terminates a node, as systemd does. Returns its exit code.
    pub fn terminate(&mut self, name: &str) -> Option<i32> {
        let mut child = self.take(name);
        kill_process(Pid::from_raw(i32::try_from(child.id()).unwrap()).unwrap(), Signal::TERM).unwrap();
        child.wait().unwrap().code()
    }

    /// Starts a node again if its process has ended, as a service manager does.
    pub fn revive(&mut self, name: &str) {
        let ended = |(n, child): &mut (String, Child)| n == name && matches!(child.try_wait(), Ok(Some(_)));
        if self.processes.iter_mut().any(ended) {
            drop(self.take(name));
            self.start(name);
        }
    }

    fn take(&mut self, name: &str) -> Child {
        let at = self.processes.iter().position(|(n, _)| n == name).unwrap();
        self.processes.swap_remove(at).1
    }

    /// The log of a node and its supervisor.
    pub fn log(&self, name: &str) -> String {
        std::fs::read_to_string(self.folder(name).join("log")).unwrap_or_default()
    }

    /// The process IDs of a node's supervisor and of the node itself.
    pub fn processes(&self, name: &str) -> [u32; 2] {
        let (_, child) = self.processes.iter().find(|(n, _)| n == name).unwrap();
        [child.id(), node_process(child.id()).unwrap()]
    }

    /// The process ID of the node itself, not of its supervisor.
    fn node(&self, name: &str) -> Pid {
        let (_, child) = self.processes.iter().find(|(n, _)| n == name).unwrap();
        let pid = node_process(child.id()).unwrap_or(child.id());
        Pid::from_raw(i32::try_from(pid).unwrap()).unwrap()
    }

    /// Freezes a process, or continues it.
    pub fn freeze(&self, name: &str, frozen: bool) {
        kill_process(self.node(name), if frozen { Signal::STOP } else { Signal::CONT }).unwrap();
    }

    /// Removes the virtual addresses that a node has left on its host.
    pub fn clear_addresses(&self, node: &str) -> Output {
        let mut command = self.lab.host(node).command(program());
        let command = command.args(["node", "--clear-addresses", "--config"]);
        command.arg(self.folder(node).join("node.toml")).output().unwrap()
    }

    fn cli(&self, node: &str, args: &[&str]) -> Output {
        self.command(node, args).output().unwrap()
    }

    /// A command on a node.
    pub fn command(&self, node: &str, args: &[&str]) -> Command {
        let mut command = Command::new(program());
        command.arg("--socket").arg(self.folder(node).join("admin.sock")).args(args);
        command
    }

    /// The output of a command on a node. The command must succeed.
    pub fn run(&self, node: &str, args: &[&str]) -> String {
        succeeded(&format!("{node}: licraft {}", args.join(" ")), self.cli(node, args))
    }

    /// The output of a command, which may fail.
    pub fn run_any(&self, node: &str, args: &[&str]) -> String {
        let output = self.cli(node, args);
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    }

    /// The exit code and the output of a command.
    pub fn ends(&self, node: &str, args: &[&str]) -> (Option<i32>, String) {
        let output = self.cli(node, args);
        (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }

    /// The output of a command that must fail.
    pub fn refused(&self, node: &str, args: &[&str]) -> String {
        let output = self.cli(node, args);
        let said = [output.stdout, output.stderr].concat();
        let said = String::from_utf8_lossy(&said).into_owned();
        assert!(!output.status.success(), "licraft {} should fail: {said}", args.join(" "));
        said
    }

    pub fn json(&self, node: &str, args: &[&str]) -> Value {
        let said = self.run(node, &[args, &["-o", "json"]].concat());
        serde_json::from_str(&said).unwrap_or_else(|e| panic!("{e}: {said}"))
    }

    fn try_json(&self, node: &str, args: &[&str]) -> Option<Value> {
        let output = self.cli(node, &[args, &["-o", "json"]].concat());
        serde_json::from_slice(&output.stdout).ok().filter(|_| output.status.success())
    }

    /// The present output of `ha status` on a node. `None` if the node does not respond.
    pub fn look(&self, node: &str) -> Option<Value> {
        probe::status(&self.folder(node).join("admin.sock"))
    }

    /// Waits until `ha status` on a node meets the condition.
    pub fn status(&self, node: &str, what: &str, is: impl Fn(&Value) -> bool) -> Value {
        let mut last = Value::Null;
        poll(PATIENCE, || {
            last = self.look(node)?;
            is(&last).then(|| last.clone())
        })
        .unwrap_or_else(|| panic!("{what} never came on {node}; last: {last:#}"))
    }

    /// Waits until both data nodes see a normal cluster.
    pub fn normal(&self) {
        for node in self.data_nodes() {
            self.status(node, "a normal cluster", |s| s["cluster"] == "normal");
        }
    }

    /// Checks with the program that all replicas are equal.
    pub fn equal(&self, node: &str) {
        let checks = self.json(node, &["doctor"]);
        let failed = |row: &&Value| row["result"] == "failed";
        assert_eq!(checks.as_array().unwrap().iter().find(failed), None, "{checks}");
    }

    /// Waits until `node` reports that `holder` has the address.
    pub fn held_by(&self, node: &str, holder: &str) -> Value {
        self.status(node, &format!("{holder} with the address"), |s| s["vip"]["holder"] == holder)
    }

    /// Waits until the events of the cluster contain this text.
    pub fn event(&self, node: &str, says: &str) {
        until(&format!("an event with {says:?}"), || self.run_any(node, &["event", "list"]).contains(says));
    }

    /// Sets up the vendor's central, an account with one BASE license, and a registration token.
    pub fn licensed(&mut self) {
        self.licensed_for(&[("BASE", "Base", 1)]);
    }

    /// As [`Self::licensed`], with these entitlements: tag, name and purchased quantity.
    pub fn licensed_for(&mut self, entitlements: &[(&str, &str, u64)]) {
        let dir = path(&self.folder(CENTRAL));
        let own = |args: &[&str]| self.central(args);
        own(&["central", "init", "--name", "Vendor"]);
        let accounts = ["--virtual-account", "TEST-1", "--virtual-account", "TEST"];
        own(&[&["central", "customer", "create", "Corp"][..], &accounts].concat());
        let to = ["--smart-account", "Corp", "--virtual-account", "TEST-1"];
        for (tag, name, quantity) in entitlements {
            let what = ["central", "entitle", "--license", tag, "--name", name, "--quantity", &quantity.to_string()];
            own(&[&what[..], &to, &["--perpetual"]].concat());
        }
        let host = self.lab.host(CENTRAL);
        let listen = format!("{}:8444", host.address());
        // An invitation needs it, and may be created before central has started.
        own(&["central", "settings", "set", "public-host", &listen]);
        let log = File::create(self.dir.path().join("central.log")).unwrap();
        let mut serve = host.command(program());
        serve.args(["central", "serve", "--dir", &dir, "--listen", &listen]).stderr(log);
        self.processes.push((CENTRAL.to_owned(), serve.spawn().unwrap()));
        let root = format!("@{}", path(&self.root()));
        self.run(PRIMARY, &["settings", "set", "vendor-root", &root]);
        self.run(PRIMARY, &["settings", "set", "central-url", &format!("https://{listen}")]);
        self.account("TEST-1");
        let made = self.json(PRIMARY, &["token", "create", "--account", "TEST-1", "--description", "lab"]);
        self.token = text(&made, "token");
        let certificate = self.json(PRIMARY, &["cert", "show"]);
        std::fs::write(self.dir.path().join("authorities.pem"), text(&certificate, "authorities")).unwrap();
    }

    /// Starts a process that ends with the cluster, or with [`Self::kill`].
    pub fn spawn(&mut self, name: &str, command: &mut Command) {
        self.processes.push((name.to_owned(), command.spawn().unwrap()));
    }

    /// Runs a command of the vendor.
    pub fn central(&self, args: &[&str]) -> String {
        let dir = path(&self.folder(CENTRAL));
        let output = Command::new(program()).args(args).args(["--dir", &dir]).output().unwrap();
        succeeded(&args.join(" "), output)
    }

    /// A registration code from the vendor, for a virtual account of the customer.
    pub fn registration_code(&self, virtual_account: &str) -> String {
        let made = self.central(&["central", "invite", "Corp", "--virtual-account", virtual_account, "-o", "json"]);
        text(&serde_json::from_str(&made).unwrap(), "code")
    }

    /// Requests and approves an account on the active node, and waits until the account is active.
    pub fn account(&self, name: &str) {
        let node = self.active();
        let code = self.registration_code(name);
        let bound = ["--smart-account", "Corp", "--virtual-account", name, "--requested-by", "admin", "--code", &code];
        self.run(&node, &[&["account", "request", name][..], &bound].concat());
        self.run(&node, &["account", "approve", name]);
        until(&format!("account {name} active"), || {
            let list = self.try_json(&node, &["account", "list"]);
            let rows = list.as_ref().and_then(Value::as_array);
            rows.into_iter().flatten().any(|row| row["name"] == name && row["status"] == "active")
        });
    }

    /// The name of the active node, according to any data node that answers.
    pub fn active(&self) -> String {
        poll(PATIENCE, || {
            let active = |status: Value| {
                let node = status["nodes"].as_array()?.iter().find(|node| node["role"] == "active")?.clone();
                Some(node["name"].as_str()?.to_owned())
            };
            let named = [PRIMARY, SECONDARY].into_iter().filter_map(|node| self.look(node)).find_map(active)?;
            // For a moment, a standby still names a node that has restarted.
            active(self.look(&named)?).filter(|own| *own == named)
        })
        .expect("no node became active")
    }

    fn root(&self) -> PathBuf {
        self.folder(CENTRAL).join("vendor-root.pem")
    }

    /// The cluster CA's certificate.
    pub fn ca(&self) -> PathBuf {
        self.folder(PRIMARY).join("data").join("cluster-ca.pem")
    }

    /// The authorities of the server's certificates: the one of the cluster, and later also
    /// central's one for this server.
    fn authorities(&self) -> PathBuf {
        let file = self.dir.path().join("authorities.pem");
        if file.exists() { file } else { self.ca() }
    }

    /// Runs the agent of a product on the client's host.
    pub fn agent(&self, product: &str, verb: &str, args: &[&str]) -> String {
        succeeded(&format!("{product}: agent {verb}"), self.try_agent(product, verb, args))
    }

    pub fn try_agent(&self, product: &str, verb: &str, args: &[&str]) -> Output {
        self.agent_command(product, verb, args).output().unwrap()
    }

    /// Starts `agent run`, which [`Self::kill`] can end.
    pub fn run_agent(&mut self, product: &str) {
        let child = self.agent_command(product, "run", &[]).stdout(std::process::Stdio::null()).spawn().unwrap();
        self.processes.push((product.to_owned(), child));
    }

    pub fn agent_command(&self, product: &str, verb: &str, args: &[&str]) -> Command {
        let mut command = self.lab.host(CLIENT).command(program());
        command.args(["agent", verb, "--dir"]).arg(self.dir.path().join(product)).args(args);
        command
    }

    /// Registers a product through the virtual address.
    pub fn register(&self, product: &str) {
        self.register_at(product, VIP);
    }

    /// As [`Self::register`], at another address.
    pub fn register_at(&self, product: &str, address: &str) {
        succeeded(&format!("{product}: agent register"), self.try_register(product, address, "30"));
    }

    /// The output of an agent that must fail to register.
    pub fn register_refused(&self, product: &str, address: &str) -> String {
        let output = self.try_register(product, address, "1");
        assert!(!output.status.success(), "{product} registered at {address}");
        String::from_utf8_lossy(&output.stderr).into_owned()
    }

    fn try_register(&self, product: &str, address: &str, seconds: &str) -> Output {
        let url = format!("https://{address}/Transportgateway/services/DeviceRequestHandler");
        let (ca, root) = (path(&self.authorities()), path(&self.root()));
        let place = ["--url", &url, "--ca", &ca, "--root", &root, "--token", &self.token, "--timeout", seconds];
        let device = ["--pid", "LAB", "--sn", product, "--host-name", product, "--product-type", "Router"];
        self.try_agent(product, "register", &[&place[..], &device].concat())
    }

    /// A product requests this many BASE licenses, and repeats the request until it has an answer.
    pub fn request(&self, product: &str, count: u64) {
        self.request_all(product, &[("BASE", count)]);
    }

    /// As [`Self::request`], for several licenses at once.
    pub fn request_all(&self, product: &str, licenses: &[(&str, u64)]) {
        let licenses: Vec<String> = licenses.iter().map(|(tag, count)| format!("{tag}={count}")).collect();
        let named = licenses.iter().flat_map(|license| ["--license", license]);
        self.agent(product, "request", &["--timeout", "30"].into_iter().chain(named).collect::<Vec<_>>());
    }

    /// Starts a simulated product on the client's host, which requests one BASE license again and again.
    pub fn simulate(&self, args: &[&str]) -> Child {
        self.simulate_with(program(), args)
    }

    /// The same with the load generator of another binary.
    pub fn simulate_with(&self, program: &str, args: &[&str]) -> Child {
        let mut command = self.lab.host(CLIENT).command(program);
        let url = format!("https://{VIP}/SmartTransport");
        command.args(["agent", "simulate", "-o", "json", "--url", &url, "--token", &self.token]);
        command.args(["--license", "BASE=1", "--ca", &path(&self.authorities()), "--root", &path(&self.root())]);
        command.args(args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    /// The number of BASE licenses in use.
    pub fn in_use(&self, node: &str) -> u64 {
        let list = self.json(node, &["license", "list"]);
        let row = list.as_array().unwrap().iter().find(|row| row["license"] == "Base");
        row.map_or(0, |row| row["inUse"].as_u64().unwrap())
    }

    /// The HTTP status of `/readyz` at an address of the product port, or none without an answer.
    pub fn ready(&self, at: &str) -> Option<u16> {
        if let Ok(address) = at.parse() {
            return self.host(CLIENT).run(|| Readiness::new(address, Duration::from_secs(2)).check());
        }
        // Only a process sees the names of the lab.
        let output = self.question(at, "2").output().expect("curl is needed");
        String::from_utf8_lossy(&output.stdout).parse().ok().filter(|code| *code != 0)
    }

    /// The client's answer from a URL, or an empty text without an answer.
    pub fn page(&self, url: &str) -> String {
        let mut command = self.lab.host(CLIENT).command("curl");
        command.args(["-s", "--max-time", "2", "--cacert"]).arg(self.authorities()).arg(url);
        String::from_utf8_lossy(&command.output().expect("curl is needed").stdout).into_owned()
    }

    /// Asks an address from the client's host whether it serves, with a timeout in seconds. Prints the HTTP status.
    pub fn question(&self, at: &str, seconds: &str) -> Command {
        let url = if at.contains(':') { format!("https://[{at}]/readyz") } else { format!("https://{at}/readyz") };
        let mut command = self.lab.host(CLIENT).command("curl");
        // Central's certificate may replace the cluster's one at any time.
        command.args(["-s", "-o", "/dev/null", "-w", "%{http_code}", "--max-time", seconds, "--insecure"]).arg(url);
        command
    }
}

pub fn path(path: &Path) -> String {
    path.to_str().unwrap().to_owned()
}

/// A text member of an answer, or of its only row.
pub fn text(value: &Value, member: &str) -> String {
    let row = value.get(0).unwrap_or(value);
    row[member].as_str().unwrap_or_else(|| panic!("no {member} in {value}")).to_owned()
}

/// Waits until `is` holds.
#[track_caller]
pub fn until(what: &str, is: impl FnMut() -> bool) {
    until_within(PATIENCE, what, is);
}
