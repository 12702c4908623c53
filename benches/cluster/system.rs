//! The whole system as processes. Measures what products see at the virtual address, in normal operation
//! and while nodes are killed.

use super::generator::Generator;
use super::report::{Row, Runs};
use super::usage;
use anyhow::{Context, Result, bail, ensure};
use node::supervisor::{has_ended, node_process};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

const LICRAFT: &str = env!("CARGO_BIN_EXE_licraft");
/// The first port of a cluster.
pub const BASE: u16 = 23_000;
const VIP: &str = "127.0.0.12";
const CENTRAL: &str = "127.0.0.20";
pub const NODES: [(&str, &str); 3] =
    [("primary-node", "127.0.0.5"), ("secondary-node", "127.0.0.10"), ("witness", "127.0.0.15")];
/// The longest time for each wait.
const PATIENCE: Duration = Duration::from_secs(60);

/// A cluster that the demo has created. Its processes run here, so that they can be killed and started at any time.
pub struct System {
    program: PathBuf,
    /// The program that generates the load.
    load: PathBuf,
    base: u16,
    dir: tempfile::TempDir,
    processes: Vec<(String, Child)>,
    pub token: String,
}

impl Drop for System {
    fn drop(&mut self) {
        for (_, child) in &mut self.processes {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

impl System {
    /// Creates the cluster and starts all nodes.
    pub fn build() -> Result<Self> {
        Self::of(LICRAFT.into(), LICRAFT.into(), BASE)
    }

    /// The same with other programs and ports.
    pub fn of(program: PathBuf, load: PathBuf, base: u16) -> Result<Self> {
        let dir = tempfile::Builder::new().prefix("licraft-bench").tempdir()?;
        let demo = dir.path().join("demo");
        let built = Command::new(&program)
            .args(["demo", "--bare", "--non-interactive", "--port-base", &base.to_string(), "--dir"])
            .arg(&demo)
            .output()?;
        if !built.status.success() {
            bail!("the demo failed: {}", String::from_utf8_lossy(&built.stderr));
        }
        let kept: Value = serde_json::from_slice(&std::fs::read(demo.join("demo.json"))?)?;
        let token = kept["token"].as_str().context("demo.json has no token")?.to_owned();
        let mut system = Self { program, load, base, dir, processes: Vec::new(), token };
        system.start_all()?;
        Ok(system)
    }

    pub fn demo(&self) -> PathBuf {
        self.dir.path().join("demo")
    }

    fn start(&mut self, name: &str) -> Result<()> {
        let config = self.demo().join(name).join("node.toml");
        let mut command = Command::new(&self.program);
        command.args(["node", "--config"]).arg(config);
        self.spawn(name, command)
    }

    /// Starts the vendor's central, which the demo has stopped.
    pub fn start_central(&mut self) -> Result<()> {
        let mut command = Command::new(&self.program);
        command.args(["central", "serve", "--listen", &format!("{CENTRAL}:{}", self.base + 5), "--dir"]);
        command.arg(self.demo().join("central"));
        self.spawn("central", command)
    }

    /// The output of a command of central.
    pub fn central(&self, args: &[&str]) -> Result<Value> {
        let dir = self.demo().join("central");
        let output =
            Command::new(&self.program).arg("central").args(args).args(["-o", "json", "--dir"]).arg(dir).output()?;
        if !output.status.success() {
            bail!("licraft central {}: {}", args.join(" "), String::from_utf8_lossy(&output.stderr));
        }
        Ok(serde_json::from_slice(&output.stdout)?)
    }

    fn spawn(&mut self, name: &str, mut command: Command) -> Result<()> {
        let log = std::fs::File::create(self.demo().join(format!("{name}.bench.log")))?;
        let child = command.stdout(Stdio::null()).stderr(log).spawn()?;
        self.processes.push((name.to_owned(), child));
        Ok(())
    }

    /// Kills all nodes at once and starts them. Returns the time until one serves.
    pub fn restart(&mut self) -> Result<Duration> {
        self.kill_all()?;
        self.start_all()
    }

    /// Runs the nodes of a stopped cluster for the duration of `work`.
    pub fn running<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let result = self.start_all().and_then(|_| self.normal()).and_then(|()| work(self));
        self.kill_all()?;
        result
    }

    pub fn kill_all(&mut self) -> Result<()> {
        for (name, _) in NODES {
            if self.pid(name).is_ok() {
                self.kill(name)?;
            }
        }
        Ok(())
    }

    fn start_all(&mut self) -> Result<Duration> {
        let began = Instant::now();
        for (name, _) in NODES {
            self.start(name)?;
        }
        self.active()?;
        Ok(began.elapsed())
    }

    /// Kills a node and its supervisor, as if its host were lost. No process informs the others.
    pub fn kill(&mut self, name: &str) -> Result<()> {
        let at = self.processes.iter().position(|(n, _)| n == name).context("it does not run")?;
        let (_, mut child) = self.processes.swap_remove(at);
        let node = node_process(child.id());
        child.kill()?;
        child.wait()?;
        while node.is_some_and(|pid| !has_ended(pid)) {
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }

    /// The process ID of the node itself, not of its supervisor.
    pub fn pid(&self, name: &str) -> Result<u32> {
        let child = self.processes.iter().find(|(n, _)| n == name).context("it does not run")?.1.id();
        Ok(node_process(child).unwrap_or(child))
    }

    fn status(&self, name: &str) -> Option<Value> {
        let socket = self.demo().join(name).join("admin.sock");
        let output = Command::new(&self.program)
            .arg("--socket")
            .arg(socket)
            .args(["ha", "status", "-o", "json"])
            .output()
            .ok()?;
        serde_json::from_slice(&output.stdout).ok()
    }

    pub fn until<T>(&self, what: &str, mut look: impl FnMut(&Self) -> Option<T>) -> Result<T> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let Some(found) = look(self) {
                return Ok(found);
            }
            if Instant::now() > deadline {
                bail!("{what} did not come within {PATIENCE:?}");
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    pub fn active(&self) -> Result<String> {
        self.until("an active node", |s| {
            let holder = |(name, _): &(&str, &str)| s.status(name)?["vip"]["holder"].as_str().map(str::to_owned);
            NODES.iter().take(2).find_map(holder)
        })
    }

    pub fn normal(&self) -> Result<()> {
        self.until("a normal cluster", |s| {
            let normal = |(name, _): &(&str, &str)| s.status(name).filter(|status| status["cluster"] == "normal");
            NODES.iter().take(2).all(|node| normal(node).is_some()).then_some(())
        })
    }

    pub fn simulate(&self, args: &[&str]) -> Result<Child> {
        self.simulate_with(&self.token, &["BASE=1".to_owned()], args)
    }

    /// The load generator, set up for the virtual IP.
    pub fn generator(&self) -> Generator {
        Generator {
            program: self.load.clone(),
            url: self.product_url(),
            ca: self.demo().join("ca.pem"),
            root: self.demo().join("central/vendor-root.pem"),
            token: self.token.clone(),
        }
    }

    /// Load of products that register with `token` and use `licenses` (`TAG=COUNT`).
    pub fn simulate_with(&self, token: &str, licenses: &[String], args: &[&str]) -> Result<Child> {
        Generator { token: token.to_owned(), ..self.generator() }.start(licenses, args)
    }

    pub fn product_port(&self) -> u16 {
        self.base + 1
    }

    pub fn raft_port(&self) -> u16 {
        self.base + 2
    }

    pub fn product_url(&self) -> String {
        format!("https://{VIP}:{}/SmartTransport", self.product_port())
    }

    /// The product port of a node, at its own address.
    pub fn node_url(&self, name: &str) -> Result<String> {
        let node = NODES.iter().find(|(known, _)| *known == name).context("no such node")?;
        Ok(format!("https://{}:{}/SmartTransport", node.1, self.product_port()))
    }

    /// The product port of the data node that is not `active`, at its own address.
    pub fn standby_url(&self, active: &str) -> Result<String> {
        let other = NODES.iter().take(2).find(|(name, _)| *name != active).context("no standby")?;
        self.node_url(other.0)
    }

    pub fn pages_url(&self) -> String {
        format!("https://{VIP}:{}", self.base)
    }

    pub fn metrics_url(&self, name: &str) -> Result<String> {
        let node = NODES.iter().find(|(known, _)| *known == name).context("no such node")?;
        Ok(format!("http://{}:{}/metrics", node.1, self.base + 4))
    }

    /// The output of an operator's command on the active node.
    pub fn run(&self, args: &[&str]) -> Result<Vec<u8>> {
        let socket = self.demo().join(self.active()?).join("admin.sock");
        let output = Command::new(&self.program).arg("--socket").arg(socket).args(args).output()?;
        if !output.status.success() {
            bail!("licraft {}: {}", args.join(" "), String::from_utf8_lossy(&output.stderr));
        }
        Ok(output.stdout)
    }

    /// The process IDs of all nodes and their supervisors.
    pub fn pids(&self) -> Vec<u32> {
        let nodes = self.processes.iter().filter(|(name, _)| name != "central").map(|(_, child)| child.id());
        nodes.flat_map(|pid| node_process(pid).into_iter().chain([pid])).collect()
    }

    /// The CPU time that all nodes have used, with their supervisors.
    pub fn processor_seconds(&self) -> Result<f64> {
        self.pids().into_iter().map(usage::processor_seconds).sum()
    }

    /// The current role and the name of each node.
    pub fn roles(&self) -> Result<[(&'static str, &'static str); 3]> {
        let active = usize::from(self.active()? != NODES[0].0);
        Ok([("active node", NODES[active].0), ("standby", NODES[1 - active].0), ("witness", NODES[2].0)])
    }

    /// Resident memory of a node's process in MB.
    pub fn rss(&self, name: &str) -> Result<f64> {
        usage::rss(self.pid(name)?)
    }
}

/// The first line that a command prints.
pub fn first_line(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("running {command:?}"))?;
    ensure!(output.status.success(), "{command:?} failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).lines().next().unwrap_or_default().to_owned())
}

/// The version, commit and build profile of a licraft binary.
pub fn version(program: &Path) -> Result<String> {
    let version = first_line(Command::new(program).arg("version"))?;
    ensure!(version.starts_with("licraft "), "{} is not a licraft binary", program.display());
    Ok(version)
}

pub fn report(child: Child) -> Result<Value> {
    let output = child.wait_with_output()?;
    if !output.status.success() {
        bail!("the load failed: {}", String::from_utf8_lossy(&output.stderr));
    }
    Ok(serde_json::from_slice(&output.stdout)?)
}

pub fn number(report: &Value, member: &str) -> Result<f64> {
    report[member].as_f64().with_context(|| format!("the load's report has no {member}"))
}

/// The load of a failover trial, and when its leader is killed.
pub const FAILOVER_CLIENTS: usize = 8;
pub const FAILOVER_TIME: Duration = Duration::from_secs(4);
pub const KILL_AFTER: Duration = Duration::from_secs(1);
/// A request to a dead host gets no response for seconds, so it is repeated after this time.
pub const RETRY_AFTER: Duration = Duration::from_millis(50);

/// The reason why another node becomes active.
#[derive(Clone, Copy)]
pub enum Cause {
    /// `kill -9` of all its processes after the standby was frozen, so that only the witness has the newest entries.
    LaggingStandby,
    /// The supervisor survives, and informs the other nodes.
    Crash,
    Switchover,
}

/// Changes the active node under load, and returns the longest time without a granted license, in ms.
pub fn failover(system: &mut System, cause: Cause) -> Result<f64> {
    system.normal()?;
    let [(_, active), (_, standby), _] = system.roles()?;
    let args = format!("--instances {FAILOVER_CLIENTS} --duration {}", FAILOVER_TIME.as_secs());
    let load = system.simulate(&Vec::from_iter(args.split(' ')))?;
    std::thread::sleep(KILL_AFTER);
    match cause {
        Cause::LaggingStandby => {
            signal(system.pid(standby)?, rustix::process::Signal::STOP)?;
            std::thread::sleep(Duration::from_millis(120));
            system.kill(active)?;
            signal(system.pid(standby)?, rustix::process::Signal::CONT)?;
        }
        Cause::Crash => signal(system.pid(active)?, rustix::process::Signal::KILL)?,
        Cause::Switchover => drop(system.run(&["ha", "switchover"])?),
    }
    let result = report(load)?;
    // A gap is only seen between two grants.
    ensure!(number(&result, "registrationSeconds")? < KILL_AFTER.as_secs_f64(), "the load began after the kill");
    ensure!(result["errors"]["unanswered at the end"].is_null(), "the load ended before the failover");
    if system.pid(active).is_ok() {
        system.kill(active)?;
    }
    system.start(active)?;
    system.normal()?;
    number(&result, "longestGapMs")
}

fn signal(pid: u32, signal: rustix::process::Signal) -> Result<()> {
    let pid = i32::try_from(pid).ok().and_then(rustix::process::Pid::from_raw).context("not a process id")?;
    Ok(rustix::process::kill_process(pid, signal)?)
}

/// Full load for `time`: no election may happen.
pub fn quiet(system: &System, time: Duration) -> Result<Vec<Row>> {
    system.normal()?;
    let term = |s: &System| s.status(NODES[0].0).and_then(|v| v["nodes"][0]["log_term"].as_f64());
    let before = system.until("a status", term)?;
    let seconds = time.as_secs().to_string();
    let args = ["--instances", "64", "--connections", "64", "--duration", &seconds, "--serial-prefix", "Q-"];
    let report = report(system.simulate(&args)?)?;
    let after = system.until("a status", term)?;
    let row = |what: String, unit, value: f64| Row { what, unit, runs: Runs(vec![value]) };
    Ok(vec![
        row(format!("elections in {} s at full load", time.as_secs()), "", after - before),
        row("longest time without a grant during this".into(), "ms", number(&report, "longestGapMs")?),
    ])
}
