//! The running demo: its processes, and the data that it needs about them.

use super::plan::{NODES, Node, Plan};
use super::processes::Program;
use crate::cli::console::errln;
use anyhow::{Context, Result, bail};
use node::supervisor::{has_ended, node_process};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::process::Child;

/// The name of the central process in the list of processes.
pub const CENTRAL: &str = "central";
/// The timeout for each step of the demo. It is long enough for a slow machine and a debug build.
pub const PATIENCE: Duration = Duration::from_secs(60);
pub const ACCOUNT: &str = "TEST";

/// A product of the demo, and the licenses that it requests.
pub struct Product<'a> {
    /// The end of its serial number.
    pub number: u32,
    pub host: &'a str,
    pub product_type: &'static str,
    pub licenses: &'static [(&'static str, u64)],
}

impl Product<'_> {
    pub fn identity(&self) -> agent::Product {
        agent::Product {
            pid: "DEMO-SW".into(),
            sn: format!("DEMO{:04}", self.number),
            product_type: self.product_type.into(),
            software_version: "1.0".into(),
            host_name: Some(self.host.into()),
            devices: Vec::new(),
        }
    }
}

/// The products of a typical site: two instances of a network management program, and two call managers.
pub static PRODUCTS: [Product; 4] = [
    Product {
        number: 1,
        host: "infra-1",
        product_type: "Network Infrastructure Manager",
        licenses: &[("BASE", 1), ("LIFECYCLE", 34)],
    },
    Product {
        number: 2,
        host: "calls-1",
        product_type: "Call Manager",
        licenses: &[("ENHANCED", 3), ("ENHANCED_PLUS", 1), ("TELEPRESENCE_ROOM", 1)],
    },
    Product {
        number: 3,
        host: "infra-2",
        product_type: "Network Infrastructure Manager",
        licenses: &[("ASSURANCE", 2), ("BASE", 1), ("LIFECYCLE", 14)],
    },
    Product {
        number: 4,
        host: "calls-2",
        product_type: "Call Manager",
        licenses: &[("BASIC", 2), ("ENHANCED", 44), ("ESSENTIAL", 4)],
    },
];

/// The products of the second virtual account, which the bare demo does not have.
pub static AT_BRANCH: [Product; 2] = [
    Product {
        number: 101,
        host: "support-1",
        product_type: "Contact Center",
        licenses: &[("CONFERENCE_PORT", 31), ("CONTACT_AGENT", 58)],
    },
    Product { number: 102, host: "voicemail-1", product_type: "Voicemail Server", licenses: &[("VOICEMAIL", 104)] },
];

/// The running demo.
pub struct Scene {
    pub plan: Plan,
    pub program: Program,
    pub password: String,
    /// The password of the operator at central, whom the bare demo does not have.
    pub central_password: Option<String>,
    pub token: String,
    /// For the jobs of the second virtual account, which the bare demo does not have.
    pub job_token: Option<String>,
    processes: BTreeMap<String, Child>,
}

impl Scene {
    /// # Errors
    /// When this program cannot be found.
    pub fn new(plan: Plan) -> Result<Self> {
        let (password, token) = Default::default();
        Ok(Self {
            plan,
            program: Program::this()?,
            password,
            central_password: None,
            token,
            job_token: None,
            processes: BTreeMap::new(),
        })
    }

    /// Starts central or a node, and waits until it answers.
    ///
    /// # Errors
    /// When it does not start.
    pub fn start(&mut self, name: &str) -> Result<()> {
        let log = self.log(name);
        let child = if name == CENTRAL {
            let (dir, listen) = (path(self.plan.central_dir()), self.plan.central_listen().to_string());
            self.program.start(&["central", "serve", "--dir", &dir, "--listen", &listen], &log)?
        } else {
            let config = path(self.plan.config_file(node(name)?));
            self.program.start(&["node", "--config", &config], &log)?
        };
        self.processes.insert(name.to_owned(), child);
        Ok(())
    }

    fn log(&self, name: &str) -> PathBuf {
        self.plan.dir.join(format!("{name}.log"))
    }

    /// Fails with the end of its log if a process has ended, so that nobody waits for it.
    fn ensure_running(&self) -> Result<()> {
        let ended = self.processes.iter().find(|(_, child)| child.id().is_none_or(has_ended));
        let Some((name, _)) = ended else { return Ok(()) };
        let log = self.log(name);
        let text = std::fs::read_to_string(&log).with_context(|| format!("reading {}", log.display()))?;
        let lines: Vec<&str> = text.lines().collect();
        let end = lines[lines.len().saturating_sub(5)..].join("\n");
        bail!(
            "{name} has stopped; correct the cause, or choose another directory with --dir. {} ends with:\n{end}",
            log.display()
        )
    }

    /// The names of the processes that have ended unexpectedly since the last call.
    ///
    /// # Errors
    /// When the kernel does not report it.
    pub fn dead(&mut self) -> Result<Vec<String>> {
        let mut dead = Vec::new();
        for (name, child) in &mut self.processes {
            if child.try_wait().context("looking at a process")?.is_some() {
                dead.push(name.clone());
            }
        }
        for name in &dead {
            self.processes.remove(name);
        }
        Ok(dead)
    }

    /// Kills a node with SIGKILL and waits for its supervisor, which ends with it.
    ///
    /// # Errors
    /// When it is not running.
    pub async fn kill(&mut self, name: &str) -> Result<()> {
        let pid = self.pid(name).and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?));
        let pid = pid.with_context(|| format!("{name} is not running"))?;
        kill_process(pid, Signal::KILL).with_context(|| format!("killing {name}"))?;
        let mut child = self.processes.remove(name).with_context(|| format!("{name} is not running"))?;
        child.wait().await.map(drop).with_context(|| format!("killing {name}"))
    }

    /// Ends all processes and waits for them, so that their ports and folders are free.
    ///
    /// # Errors
    /// When one cannot be ended.
    pub fn end(&mut self) -> Result<()> {
        for (name, mut child) in std::mem::take(&mut self.processes) {
            let node = child.id().and_then(node_process);
            child.start_kill().with_context(|| format!("ending {name}"))?;
            while child.try_wait()?.is_none() || node.is_some_and(|pid| !has_ended(pid)) {
                std::thread::sleep(Duration::from_millis(5));
            }
        }
        Ok(())
    }

    /// The process that does the work: that of the node, not its supervisor.
    #[must_use]
    pub fn pid(&self, name: &str) -> Option<u32> {
        let child = self.processes.get(name).and_then(Child::id)?;
        Some(node_process(child).unwrap_or(child))
    }

    #[must_use]
    pub fn process_ids(&self) -> String {
        let ids = self.processes.keys().filter_map(|name| Some(format!("{name} {}", self.pid(name)?)));
        ids.collect::<Vec<_>>().join(", ")
    }

    /// Runs a command of an operator on a node.
    ///
    /// # Errors
    /// When it fails.
    pub async fn on(&self, node: &Node, args: &[&str]) -> Result<Value> {
        let socket = path(self.plan.socket(node));
        self.program.json(&[&["--socket", &socket], args].concat()).await
    }

    /// Repeats a command until `is` accepts its output.
    ///
    /// # Errors
    /// When this takes longer than [`PATIENCE`], or a process has stopped.
    pub async fn until(&self, node: &Node, args: &[&str], what: &str, is: impl Fn(&Value) -> bool) -> Result<Value> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            self.ensure_running()?;
            let said = self.on(node, args).await;
            match said {
                Ok(value) if is(&value) => return Ok(value),
                Ok(_) if Instant::now() < deadline => {}
                Err(_) if Instant::now() < deadline => {}
                Ok(value) => bail!("{what} did not happen within {PATIENCE:?}; last: {value}"),
                Err(error) => return Err(error.context(format!("{what} did not happen within {PATIENCE:?}"))),
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// The name of the active node. Any node that answers can report it.
    ///
    /// # Errors
    /// When no node becomes active within [`PATIENCE`], or a process has stopped.
    pub async fn active(&self) -> Result<String> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            self.ensure_running()?;
            for node in &NODES {
                let Ok(status) = self.on(node, &["ha", "status"]).await else { continue };
                if let Some(name) = status["vip"]["holder"].as_str() {
                    return Ok(name.to_owned());
                }
            }
            if Instant::now() > deadline {
                bail!("no node became active within {PATIENCE:?}; see the logs in {}", self.plan.dir.display());
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// The certificates of the cluster CA and of central's CA for this server. Browsers and products
    /// need them to trust the ports.
    #[must_use]
    pub fn ca_file(&self) -> PathBuf {
        self.plan.dir.join("ca.pem")
    }

    #[must_use]
    pub fn vendor_root(&self) -> PathBuf {
        self.plan.central_dir().join("vendor-root.pem")
    }

    /// The vendor root as a product has it built in.
    pub(super) fn root_pin(&self) -> Result<agent::RootPin> {
        let pem = std::fs::read_to_string(self.vendor_root()).context("reading the vendor root")?;
        Ok(agent::RootPin::read(&pem)?)
    }

    #[must_use]
    pub fn agent_dir(&self, product: &Product<'_>) -> PathBuf {
        self.plan.dir.join("products").join(product.host)
    }

    /// Registers a product and requests its licenses, in the same way as a product does.
    ///
    /// # Errors
    /// When it is refused.
    pub async fn bring_in(&self, product: &Product<'_>) -> Result<()> {
        let (agent::Product { pid, sn, .. }, url) = (product.identity(), self.plan.product_url());
        let device = ["--pid", &pid, "--sn", &sn, "--host-name", product.host, "--product-type", product.product_type];
        self.agent(product, &[&["register", "--url", &url, "--token", &self.token][..], &device].concat()).await?;
        self.request(product).await
    }

    /// Requests the licenses of a product that is registered.
    ///
    /// # Errors
    /// When it is refused.
    pub async fn request(&self, product: &Product<'_>) -> Result<()> {
        let licenses: Vec<String> = product.licenses.iter().map(|(tag, count)| format!("{tag}={count}")).collect();
        let mut request = vec!["request"];
        for license in &licenses {
            request.extend(["--license", license]);
        }
        self.agent(product, &request).await
    }

    async fn agent(&self, product: &Product<'_>, args: &[&str]) -> Result<()> {
        let (dir, ca, root) = (path(self.agent_dir(product)), path(self.ca_file()), path(self.vendor_root()));
        let connection = ["--dir", &dir, "--ca", &ca, "--root", &root, "--timeout", "60"];
        self.program.run(&[&["agent"][..], args, &connection].concat()).await.map(drop)
    }
}

/// After an error or Ctrl-C, the next demo must find the ports free too.
impl Drop for Scene {
    fn drop(&mut self) {
        if let Err(error) = self.end() {
            errln!("Warning: {error:#}");
        }
    }
}

/// # Errors
/// When no node has that name.
pub fn node(name: &str) -> Result<&'static Node> {
    NODES.iter().find(|n| n.name == name).with_context(|| format!("there is no node {name}"))
}

/// Paths of the demo are UTF-8, and so is the folder from the command line.
pub fn path(path: PathBuf) -> String {
    path.to_string_lossy().into_owned()
}
