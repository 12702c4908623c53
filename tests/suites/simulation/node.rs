//! One machine of the cluster: its files, its service manager, and its admin socket.

use crate::dns;
use crate::moments::Moment;
use crate::world::{
    BINARY, LOG_MARK, OLDER_BINARY, PRIVATE_NETWORK, PUBLIC_NETWORK, SECOND, command_of, control, licraft, note,
};
use anyhow::{Context, Result, ensure};
use proto::admin::alerts_client::AlertsClient;
use proto::admin::cluster_client::ClusterClient;
use proto::admin::{Alert, ClusterStatus, ListAlertsRequest, StatusRequest};
use rustix::process::{Pid, Signal, kill_process};
use simulator::protocol::{Control, HOST_VARIABLE, HostId};
use std::cell::Cell;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

pub const WITNESS: &str = "witness";
/// Log lines that no fault excuses.
const ALARMS: [&str; 3] = ["the replicas differ", "most nodes have a different state", "ignored a log entry"];
/// Longer than a freeze, and the timeouts of an orderly stop after it.
const STOP_TIMEOUT: Duration = Duration::from_secs(90);

pub struct Node {
    pub name: &'static str,
    pub host: HostId,
    pub admin: Channel,
    /// The end of its configuration file.
    extra_configuration: String,
    pub activations: Cell<u32>,
    /// The last byte of its addresses.
    pub number: Cell<u8>,
    /// The number of [`Outage`]s.
    outages: watch::Sender<u32>,
    pid: watch::Sender<Option<Pid>>,
    pub disk_full: Cell<bool>,
    lacks_store: Cell<bool>,
    /// Whether the disk has been full, or the store missing, since the process started. It may then exit with an error.
    pub may_fail: Cell<bool>,
    /// Whether it has lost its disk or may have been removed, since the cluster was last normal.
    pub discarded: Cell<bool>,
    pub runs_old_image: Cell<bool>,
}

/// Keeps the service manager from starting the node until this is dropped.
pub struct Outage<'a>(pub &'a Node);

impl Drop for Outage<'_> {
    fn drop(&mut self) {
        self.0.outages.send_modify(|count| *count -= 1);
    }
}

impl std::fmt::Display for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

impl Node {
    pub fn new(name: &'static str, host: HostId, extra_configuration: String) -> Result<Self> {
        std::fs::create_dir(name)?;
        let node = Self {
            name,
            host,
            extra_configuration,
            activations: Cell::default(),
            number: Cell::default(),
            admin: net::socket_channel(format!("{name}.sock").into()),
            outages: watch::Sender::default(),
            pid: watch::Sender::default(),
            disk_full: Cell::default(),
            lacks_store: Cell::default(),
            may_fail: Cell::default(),
            discarded: Cell::default(),
            runs_old_image: Cell::default(),
        };
        node.move_to(host)?;
        node.announce(true)?;
        Ok(node)
    }

    /// Takes effect at the next start.
    pub fn move_to(&self, number: u8) -> Result<()> {
        self.number.set(number);
        let role = if self.is_witness() { "witness" } else { "data" };
        let public = self.public_ip();
        let configuration = format!(
            "name = '{self}'
             role = '{role}'
             address = '{public}'
             data_dir = '/proc/self/cwd/{self}'
             admin.socket = '/proc/self/cwd/{self}.sock'
             raft.listen = '{}:7441'
             metrics.listen = '{public}:9440'
             {}",
            self.private_ip(),
            self.extra_configuration
        );
        Ok(std::fs::write(format!("{self}.toml"), configuration)?)
    }

    /// Updates or deletes its DNS records.
    pub fn announce(&self, exists: bool) -> Result<()> {
        for (zone, address) in [("test", self.public_ip()), ("private", self.private_ip())] {
            dns::set(&format!("{self}.{zone}"), if exists { &address } else { "" })?;
        }
        Ok(())
    }

    pub fn public_ip(&self) -> String {
        format!("10.{PUBLIC_NETWORK}.0.{}", self.number.get())
    }

    pub fn private_ip(&self) -> String {
        format!("10.{PRIVATE_NETWORK}.0.{}", self.number.get())
    }

    pub fn is_witness(&self) -> bool {
        self.name == WITNESS
    }

    pub fn is_down(&self) -> bool {
        *self.outages.borrow() > 0
    }

    pub fn data_directory(&self) -> PathBuf {
        self.name.into()
    }

    /// The service manager. It fails if the node panics, or exits without a cause.
    pub async fn keep_running(&self, environment: Vec<(&str, &str)>) -> Result<()> {
        loop {
            self.outages.subscribe().wait_for(|count| *count == 0).await?;
            note(format!("start {self}"));
            control(Control::Number(self.host, self.number.get()));
            self.may_fail.set(self.disk_full.get() || self.lacks_store.get());
            let is_older = self.host == 1 && std::fs::exists(OLDER_BINARY)?;
            let mut command =
                command_of(if is_older { OLDER_BINARY } else { BINARY }, &format!("node --config {self}.toml"));
            command.env(HOST_VARIABLE, self.host.to_string()).envs(environment.clone()).stderr(Stdio::piped());
            let mut child = command.spawn()?;
            self.pid.send_replace(child.id().and_then(|id| Pid::from_raw(id.cast_signed())));
            let mut log = BufReader::new(child.stderr.take().context("no log")?).lines();
            while let Some(line) = log.next_line().await? {
                let message = line.split_once("Z ").map_or(&*line, |(_time, message)| message.trim_start());
                // A panic message begins with the real thread id.
                let message = message.find("panicked at").map_or(message, |start| &message[start..]);
                note(format!("{self}{LOG_MARK}{message}"));
                Moment::of_log_line(message).signal(self);
                self.activations.update(|count| count + u32::from(message.contains("this node is active")));
                ensure!(!ALARMS.iter().any(|alarm| message.contains(alarm)), "{self}: {message}");
                // sled panics if it cannot sync a file that it closes.
                let excused = self.may_fail.get() && message.contains("/sled-");
                if message.starts_with("panicked at") && !excused {
                    anyhow::bail!("{self} {message} {}", log.next_line().await?.unwrap_or_default());
                }
            }
            let status = child.wait().await?;
            self.pid.send_replace(None);
            let signalled = [libc::SIGKILL, libc::SIGTERM]
                .into_iter()
                .any(|signal| status.signal() == Some(signal) || status.code() == Some(128 + signal));
            if !signalled && !status.success() {
                ensure!(self.may_fail.get(), "{self} ended with {status}");
                sleep(2 * SECOND).await;
            }
        }
    }

    fn outage(&self, cause: &str) -> Outage<'_> {
        note(format!("{cause} {self}"));
        self.outages.send_modify(|count| *count += 1);
        Outage(self)
    }

    /// Kills the node's process, but not its supervisor.
    pub fn crash(&self) -> Outage<'_> {
        control(Control::Crash(self.host));
        self.outage("kill -9")
    }

    pub fn power_off(&self) -> Outage<'_> {
        control(Control::PowerOff(self.host));
        self.outage("power off")
    }

    /// Sends SIGTERM, and waits for the exit.
    pub async fn terminate(&self) -> Result<Outage<'_>> {
        let outage = self.outage("SIGTERM");
        let mut pid = self.pid.subscribe();
        pid.borrow().map(|pid| kill_process(pid, Signal::TERM)).transpose()?;
        timeout(STOP_TIMEOUT, pid.wait_for(Option::is_none))
            .await
            .with_context(|| format!("{self} does not stop"))??;
        Ok(outage)
    }

    pub fn lose_disk(&self) -> Result<Outage<'_>> {
        control(Control::PowerOff(self.host));
        self.discarded.set(true);
        self.lacks_store.set(false);
        std::fs::remove_dir_all(self.data_directory())?;
        std::fs::create_dir(self.data_directory())?;
        Ok(self.outage("erase the disk of"))
    }

    /// The node keeps its identity, and refuses to start until its disk is erased.
    pub fn lose_store(&self) -> Result<Outage<'_>> {
        control(Control::PowerOff(self.host));
        self.lacks_store.set(true);
        std::fs::remove_dir_all(self.data_directory().join("raft"))?;
        Ok(self.outage("delete the store of"))
    }

    pub async fn status(&self) -> Option<ClusterStatus> {
        let mut client = ClusterClient::new(self.admin.clone());
        Some(timeout(SECOND / 4, client.status(StatusRequest {})).await.ok()?.ok()?.into_inner())
    }

    pub async fn alerts(&self) -> Option<Vec<Alert>> {
        let mut client = AlertsClient::new(self.admin.clone());
        Some(timeout(SECOND, client.list(ListAlertsRequest::default())).await.ok()?.ok()?.into_inner().alerts)
    }

    /// Runs a command that must fail with this text.
    pub async fn refuses(&self, arguments: &str, text: &str) -> Result<()> {
        let result = self.run(arguments).await.map_err(|error| format!("{error:#}"));
        ensure!(result.as_ref().is_err_and(|error| error.contains(text)), "expected `{text}`, got {result:?}");
        Ok(())
    }

    /// Runs a command on this node.
    pub async fn run(&self, arguments: &str) -> Result<String> {
        note(format!("{self}$ licraft {arguments}"));
        licraft(&format!("--socket {self}.sock {arguments}")).await.with_context(|| format!("`{arguments}` on {self}"))
    }

    /// Runs a command that other faults may cause to fail.
    pub async fn attempt(&self, arguments: &str) {
        if let Err(error) = self.run(arguments).await {
            note(format!("refused: {error:#}"));
        }
    }
}
