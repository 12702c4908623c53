//! One driver, one server, and the steps of which scenarios are made.

use crate::network::{Heard, Inbox, Port, Post};
use crate::server::{JOB_TOKEN, Reply, Server, TOKEN, leaf};
use agent::message::{JOSE_JSON, PATHS, SHA256};
use agent::pools::POOL_QUERY_TYP;
use agent::renewal::SeatKey;
use anyhow::{Context, Result, bail, ensure};
use client::http::Head;
use pki::ca::{Authority, Leaf, Purpose, csr, fingerprint};
use pki::jws::{Algorithm, Header, Jws, SigningKey};
use pki::tls::{Identity, ServerTls};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

/// The time for one command. It is more than a round of attempts.
const PATIENCE: Duration = Duration::from_secs(60);
/// The second name cannot be resolved (RFC 6761, 6.4). Only the proxy knows it.
pub(crate) const HOSTS: [&str; 2] = ["127.0.0.1", "licenses.invalid"];

/// A request that has arrived. Dropping it closes the connection.
pub(crate) struct Sent {
    pub header: Header,
    pub payload: Value,
    pub post: Post,
    /// The same request has come before, in a race of the addresses.
    pub is_repeat: bool,
}

impl Sent {
    /// Such a request has no type and no nonce.
    pub fn is_pool_query(&self) -> bool {
        self.header.typ.as_deref() == Some(POOL_QUERY_TYP)
    }

    /// Whether it is the registration of a job that has no token for jobs.
    fn registers_run(&self) -> bool {
        let is_job = self.payload["type"] == "register" && self.payload["ephemeral"] == true;
        is_job && self.payload["run_licenses"].is_array() && self.payload["token"] != JOB_TOKEN
    }
}

struct Process(Child);

impl Drop for Process {
    /// Also kills what a script has started. This fails only if all have ended already.
    fn drop(&mut self) {
        _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        _ = self.0.wait();
    }
}

/// A process that waits for its turn, with both ends of its inbox.
type Waiting = (Process, Sender<Heard>, Receiver<Heard>);

pub(crate) struct Run {
    process: Option<Process>,
    /// The number of that process, and the others.
    current: usize,
    waiting: BTreeMap<usize, Waiting>,
    driver: Vec<String>,
    /// The program that starts the driver, if any, with its arguments.
    wrapper: Vec<String>,
    settings: BTreeMap<&'static str, String>,
    variables: BTreeMap<&'static str, String>,
    folder: tempfile::TempDir,
    /// The numbers in the file `clock`.
    shifts: [i64; 3],
    pub server: Server,
    pub tls_ca: Authority,
    pub ports: [Port; 2],
    inbox: Inbox,
    heard: Receiver<Heard>,
    deadline: Instant,
    /// The payloads since the start of the last command, or of [`Self::settle`], without those of refused runs.
    pub seen: Vec<Value>,
    pub connects: Vec<Head>,
    /// The body that has come with each nonce.
    nonces: BTreeMap<String, Vec<u8>>,
    /// The nonces whose race has been decided by a response.
    decided: BTreeSet<String>,
    /// Replaces the lease in each response, for a checkout, which has the real clocks.
    pub lease_seconds: Option<u64>,
    /// The responses that [`Self::serve`] sends have no proofs.
    pub withholds_proofs: bool,
    /// That of the last response that had one.
    pub seat_key: Option<SeatKey>,
    /// A restored state uses old numbers.
    pub restored: bool,
    /// The agent does not support what the rule is about.
    pub lacks_part: bool,
    pub begun: license::Millis,
    log: Vec<String>,
}

pub(crate) fn identity(ca: &Authority, leaf: &Leaf) -> Result<Identity> {
    let key = SigningKey::generate(Algorithm::Es256)?;
    Ok(Identity {
        chain: vec![ca.issue_leaf(&csr(&key, "server")?, leaf)?, ca.cert_der().into()],
        key_pkcs8: key.to_pkcs8_der()?,
    })
}

impl Run {
    pub fn new(driver: &[String]) -> Result<Self> {
        let (server, folder, (sender, heard)) = (Server::new()?, tempfile::tempdir()?, channel());
        let (inbox, tls_ca) = (Inbox::new(sender.into()), Authority::self_signed("TLS CA", 3_000, machine::now())?);
        let identity = identity(&tls_ca, &leaf(Purpose::Server, &HOSTS, machine::now()))?;
        let port = || Port::open(ServerTls::new(&identity, &[])?, inbox.clone());
        let (ports, path) = ([port()?, port()?], |name| folder.path().join(name).display().to_string());
        std::fs::create_dir(path("state"))?;
        let settings = [
            ("folder", path("state")),
            ("clock", path("clock")),
            ("url", ports[0].url()),
            (
                "ca",
                format!("{SHA256}{},{SHA256}{}", "ab".repeat(32), hex::encode_upper(pki::sha256(tls_ca.cert_der()))),
            ),
            ("root", fingerprint(server.root.cert_der())),
            ("pid", "ROUTER".into()),
            ("sn", "SN1".into()),
            ("product_type", "Router".into()),
            ("software_version", "1.0".into()),
            ("timeout_ms", "20000".into()),
        ];
        let mut run = Self {
            process: None,
            current: 0,
            waiting: BTreeMap::new(),
            driver: driver.into(),
            wrapper: Vec::new(),
            settings: settings.into(),
            variables: BTreeMap::new(),
            folder,
            shifts: [0; 3],
            server,
            tls_ca,
            ports,
            inbox,
            heard,
            deadline: Instant::now(),
            seen: Vec::new(),
            connects: Vec::new(),
            nonces: BTreeMap::new(),
            decided: BTreeSet::new(),
            restored: false,
            lease_seconds: None,
            withholds_proofs: false,
            seat_key: None,
            lacks_part: false,
            begun: machine::now(),
            log: Vec::new(),
        };
        run.shift([0; 3])?;
        run.log.clear();
        run.says("state", "unregistered")
            .with_context(|| [&["the driver does not work".into()], &run.log[..]].concat().join("\n"))?;
        Ok(run)
    }

    pub fn last_lines(&self) -> Vec<String> {
        self.log[self.log.len().saturating_sub(24)..].into()
    }

    /// Whether the driver has written `text` to standard error.
    pub fn has_printed(&self, text: &str) -> bool {
        self.log.iter().any(|line| line.starts_with("  stderr: ") && line.contains(text))
    }

    /// Waits until a driver that has ended has written all `texts` to standard error, whose pipe can be late.
    pub fn await_printed(&mut self, texts: &[&str]) -> Result<()> {
        while let Some(missing) = texts.iter().find(|text| !self.has_printed(text)) {
            let heard = self.heard.recv_timeout(self.deadline.saturating_duration_since(Instant::now()));
            if let Heard::ErrorLine(line) = heard.with_context(|| format!("the driver has not printed {missing}"))? {
                self.note(format!("  stderr: {line}"));
            }
        }
        Ok(())
    }

    /// Makes [`Self::has_printed`] ignore what has come so far.
    pub fn forget_printed(&mut self) {
        self.log.retain(|line| !line.starts_with("  stderr: "));
    }

    pub fn note(&mut self, line: impl ToString) {
        self.log.push(line.to_string().chars().take(300).collect());
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The files of the agent, with their content.
    pub fn files(&self) -> Result<Vec<(PathBuf, Vec<u8>)>> {
        let (mut paths, mut files) = (vec![self.path("state")], Vec::new());
        while let Some(path) = paths.pop() {
            if path.is_dir() {
                for entry in path.read_dir()? {
                    paths.push(entry?.path());
                }
            } else {
                files.push((path.clone(), std::fs::read(path)?));
            }
        }
        Ok(files)
    }

    /// The next command starts the driver again.
    pub fn kill(&mut self) {
        if self.process.take().is_some() {
            self.note("kill -9");
        }
    }

    /// The next commands go to this process of the driver. The others stay alive.
    pub fn switch(&mut self, number: usize) {
        self.note(format!("process {number}"));
        if let Some(process) = self.process.take() {
            let heard = std::mem::replace(&mut self.heard, channel().1);
            self.waiting.insert(self.current, (process, self.inbox.lock().clone(), heard));
        }
        self.current = number;
        if let Some((process, sender, heard)) = self.waiting.remove(&number) {
            (self.process, *self.inbox.lock(), self.heard) = (Some(process), sender, heard);
        }
    }

    /// Starts again with an empty folder.
    pub fn reinstall(&mut self) -> Result<()> {
        self.kill();
        self.files()?.iter().try_for_each(|(path, _)| Ok(std::fs::remove_file(path)?))
    }

    /// Starts again with this setting. An empty one is left out.
    pub fn set(&mut self, name: &'static str, value: &str) {
        self.kill();
        self.note(format!("{name}={value}"));
        self.settings.insert(name, value.into());
    }

    /// Starts again with this environment variable.
    pub fn set_variable(&mut self, name: &'static str, value: &str) {
        self.kill();
        self.note(format!("{name}={value}"));
        self.variables.insert(name, value.into());
    }

    /// Starts again, through this program.
    pub fn wrap(&mut self, wrapper: Vec<String>) {
        self.kill();
        self.wrapper = wrapper;
    }

    /// Stops the current process, or lets it continue.
    pub fn suspend(&mut self, stops: bool) -> Result<()> {
        self.note(if stops { "kill -STOP" } else { "kill -CONT" });
        let group = Pid::from_child(&self.process.as_ref().context("no process")?.0);
        Ok(kill_process_group(group, if stops { Signal::STOP } else { Signal::CONT })?)
    }

    /// The uptime and the boot number that the driver sees.
    pub fn product_clock(&self) -> agent::Now {
        let real = client::now();
        agent::Now {
            uptime: real.uptime.wrapping_add_signed(self.shifts[1]),
            boot: real.boot.wrapping_add_signed(self.shifts[2]),
            ..real
        }
    }

    /// Drops all requests for this long after the first one, and serves the next. The command must go on.
    pub fn outage(&mut self, length: Duration) -> Result<()> {
        let mut begun = None;
        loop {
            let sent = self.next()?.map_err(|line| anyhow::anyhow!("the command has ended in the outage: {line}"))?;
            if begun.get_or_insert_with(Instant::now).elapsed() >= length {
                return self.serve(sent).map(drop);
            }
        }
    }

    /// Drops all requests until the command ends. Returns its line.
    pub fn finish_unserved(&mut self, command: &str) -> Result<String> {
        self.start(command)?;
        loop {
            if let Err(line) = self.next()? {
                return Ok(line);
            }
        }
    }

    /// Moves the wall clock, the uptime and the boot number of the product.
    pub fn shift(&mut self, by: [i64; 3]) -> Result<()> {
        self.note(format!("the clocks of the product move by {by:?}"));
        self.shifts = [0, 1, 2].map(|index| self.shifts[index] + by[index]);
        std::fs::write(self.path("clock.new"), self.shifts.map(|shift| shift.to_string()).join(" "))?;
        Ok(std::fs::rename(self.path("clock.new"), self.path("clock"))?)
    }

    /// Time passes for product and server.
    pub fn pass(&mut self, ms: u64) -> Result<()> {
        self.server.memory.ahead.fetch_add(ms, Relaxed);
        self.shift([ms.cast_signed(), ms.cast_signed(), 0])
    }

    fn spawn(&mut self) -> Result<Process> {
        let words = [self.wrapper.as_slice(), self.driver.as_slice()].concat();
        let (program, args) = words.split_first().context("no driver is named")?;
        let settings =
            self.settings.iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| format!("{name}={value}"));
        let mut command = Command::new(program);
        for (name, _) in std::env::vars_os() {
            if client::environment::is_connection_variable(&name.to_string_lossy()) {
                command.env_remove(name);
            }
        }
        for name in ["https_proxy", "all_proxy", "no_proxy"] {
            command.env_remove(name).env_remove(name.to_ascii_uppercase());
        }
        command
            .args(args)
            .args(settings)
            .env_remove(client::SEATS_VARIABLE)
            .env_remove(client::identity::PRIVATE_VARIABLE)
            .env_remove(client::identity::LABEL_VARIABLE)
            .env_remove(client::borrowing::BORROW_VARIABLE)
            .env_remove(client::license_files::LICENSE_VARIABLE)
            .env_remove(client::SUPPORT_VARIABLE)
            .env_remove("LICRAFT_PROXY")
            .env_remove("LICRAFT_NO_PROXY")
            .env("XDG_STATE_HOME", self.path("home"))
            .envs(&self.variables)
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut process = Process(command.spawn().with_context(|| format!("starting {program}"))?);
        let (output, errors) = process.0.stdout.take().zip(process.0.stderr.take()).context("no pipes")?;
        let (sender, heard) = channel();
        (*self.inbox.lock(), self.heard) = (sender.clone(), heard);
        let other = sender.clone();
        std::thread::spawn(move || {
            BufReader::new(errors).lines().map_while(Result::ok).all(|line| other.send(Heard::ErrorLine(line)).is_ok())
        });
        let lines = BufReader::new(output).lines().map_while(Result::ok).map(Heard::Line);
        std::thread::spawn(move || lines.chain([Heard::Ended]).all(|heard| sender.send(heard).is_ok()));
        Ok(process)
    }

    pub fn start(&mut self, command: &str) -> Result<()> {
        let process = self.process.take().map_or_else(|| self.spawn(), Ok)?;
        self.note(format!("command: {command}"));
        (self.deadline, self.seen) = (Instant::now() + PATIENCE, Vec::new());
        // If the driver has ended, `next` reports that with its last words.
        _ = writeln!(self.process.insert(process).0.stdin.as_ref().context("no pipe")?, "{command}");
        Ok(())
    }

    /// The next request, or the line with which the command ends.
    pub fn next(&mut self) -> Result<Result<Sent, String>> {
        loop {
            let left = self.deadline.checked_duration_since(Instant::now());
            match left
                .and_then(|left| self.heard.recv_timeout(left).ok())
                .context("no line came within 60 s; does the driver flush its output?")?
            {
                Heard::Line(line) => {
                    self.note(format!("  driver: {line}"));
                    return Ok(Err(line.trim().into()));
                }
                Heard::ErrorLine(line) => self.note(format!("  stderr: {line}")),
                Heard::Ended => {
                    while let Ok(Heard::ErrorLine(line)) = self.heard.recv_timeout(Duration::from_millis(100)) {
                        self.note(format!("  stderr: {line}"));
                    }
                    bail!("the driver has ended")
                }
                Heard::Connect(head) => self.connects.push(head),
                Heard::Post(post) => {
                    let sent = self.read(post)?;
                    // On a busy machine, a request goes to a second address before the first response has arrived.
                    if !self.decided.contains(&sent.payload["nonce"].to_string()) {
                        return Ok(Ok(sent));
                    }
                }
            }
        }
    }

    /// Checks the rules for all requests.
    fn read(&mut self, post: Post) -> Result<Sent> {
        ensure!(post.head.line == format!("POST {} HTTP/1.1", PATHS[0]), "the request starts with {}", post.head.line);
        ensure!(post.head.header("content-type").starts_with(JOSE_JSON), "the Content-Type is not {JOSE_JSON}");
        let jws: Jws = serde_json::from_slice(&post.body).context("the body is not a JWS")?;
        let payload: Value = serde_json::from_slice(&jws.payload_unverified()?)?;
        let shown = ["type", "number", "counter", "licenses", "seats", "idle", "link"]
            .map(|name| payload.get(name).map(|value| format!(" {name}={value}")).unwrap_or_default());
        self.note(format!("  request:{}", shown.concat()));
        let mut sent = Sent { header: jws.header()?, payload, post, is_repeat: false };
        if !sent.is_pool_query() {
            let earlier = self.nonces.insert(sent.payload["nonce"].to_string(), sent.post.body.clone());
            ensure!(earlier.as_ref().is_none_or(|body| *body == sent.post.body), "a nonce was used again");
            sent.is_repeat = earlier.is_some();
        }
        ensure!(self.seen.len() < 50, "50 requests for one command");
        if !sent.is_repeat {
            self.seen.push(sent.payload.clone());
        }
        Ok(sent)
    }

    /// The next request, which must have this type. Other questions for the time are answered.
    pub fn expect(&mut self, kind: &str) -> Result<Sent> {
        loop {
            match self.next()? {
                Ok(sent) if sent.payload["type"] == kind => return Ok(sent),
                Ok(sent) if sent.payload["type"] == "time" => _ = self.serve(sent)?,
                Ok(sent) => bail!("expected a request of the type {kind:?}, not {}", sent.payload["type"]),
                Err(line) => bail!("expected a request of the type {kind:?}, but the command ended with {line:?}"),
            }
        }
    }

    pub fn sends(&mut self, command: &str, kind: &str) -> Result<Sent> {
        self.start(command)?;
        self.expect(kind)
    }

    /// The server carries the request out. The agent does not get the answer yet.
    pub fn execute(&mut self, sent: &Sent) -> Result<Reply> {
        let reply = self.server.answer(&sent.post.body)?;
        let answer = reply.json();
        let code = answer["code"].as_str().or(answer["type"].as_str()).unwrap_or_default();
        self.note(format!("  server: {code}"));
        // A checkout cannot know beforehand that none of its licenses is counted by run.
        if code == "invalid" && sent.registers_run() {
            self.seen.retain(|payload| *payload != sent.payload);
            return Ok(reply);
        }
        let malformed = [
            "malformed-request",
            "unsupported-protocol",
            "not-understood",
            "bad-signature",
            "body-too-large",
            "invalid",
        ]
        .contains(&code);
        let old_number = ["stale-request", "request-mismatch"].contains(&code) && !self.restored;
        ensure!(!malformed && !old_number, "the server says {code}: {}", answer["detail"]);
        // The server does not read all fields of a request from an instance that it has removed.
        let knows_all = answer["ignored"].is_null() || code == "instance-unknown";
        ensure!(knows_all, "the server does not know the members {}", answer["ignored"]);
        Ok(reply)
    }

    pub fn reply(&mut self, sent: Sent, reply: &Reply) {
        if reply.status != 503 && !sent.is_pool_query() {
            self.decided.insert(sent.payload["nonce"].to_string());
        }
        let delivered = [reply.http(), Vec::new()].into_iter().all(|part| sent.post.reply.send(part).is_ok());
        self.note(format!("  answer: HTTP {}{}", reply.status, if delivered { "" } else { ", too late" }));
    }

    /// Carries the request out and answers it. Returns the payload of the answer.
    pub fn serve(&mut self, sent: Sent) -> Result<Value> {
        let reply = self.execute(&sent)?;
        let reply = match reply.authorized() {
            Some(authorized) => reply.with_authorized(&self.with_own_lease(authorized)?)?,
            None => self.with_own_lease(reply)?,
        };
        let reply = if self.withholds_proofs { reply.without_proofs()? } else { reply };
        self.reply(sent, &reply);
        Ok(reply.json())
    }

    /// Notes the key of a response, and applies [`Self::lease_seconds`].
    fn with_own_lease(&mut self, reply: Reply) -> Result<Reply> {
        let mut response = reply.json();
        self.seat_key = response["seat_key"].as_str().and_then(SeatKey::read).or(self.seat_key.take());
        if let (Some(seconds), Some(licenses)) =
            (self.lease_seconds, response.get_mut("licenses").and_then(Value::as_array_mut))
        {
            for lease in licenses.iter_mut().filter_map(|license| license.get_mut("lease_seconds")) {
                *lease = seconds.into();
            }
            return self.server.signer.sign(&response);
        }
        Ok(reply)
    }

    /// The same, but the server signs a changed answer.
    pub fn serve_changed(&mut self, sent: Sent, change: impl FnOnce(&mut Value)) -> Result<()> {
        let mut answer = self.execute(&sent)?.json();
        change(&mut answer);
        self.reply(sent, &self.server.signer.sign(&answer)?);
        Ok(())
    }

    /// Carries the request out, and kills the agent before the answer.
    pub fn crash(&mut self, sent: Sent) -> Result<Value> {
        self.execute(&sent)?;
        self.kill();
        Ok(sent.payload)
    }

    /// Serves all requests until the command ends. Returns its line.
    pub fn finish(&mut self) -> Result<String> {
        loop {
            match self.next()? {
                Ok(sent) => _ = self.serve(sent)?,
                Err(line) => return Ok(line),
            }
        }
    }

    /// The same. The line must start with these words.
    pub fn ends(&mut self, words: &str) -> Result<()> {
        let line = self.finish()?;
        ensure!(
            format!("{line} ").starts_with(&format!("{words} ")),
            "expected {words:?}, but the driver said {line:?}"
        );
        Ok(())
    }

    pub fn ok(&mut self, command: &str) -> Result<()> {
        self.start(command)?;
        self.ends("ok")
    }

    pub fn fails(&mut self, command: &str, code: &str) -> Result<()> {
        self.start(command)?;
        self.ends(&format!("error {code}")).with_context(|| command.to_owned())
    }

    pub fn says(&mut self, command: &str, value: &str) -> Result<()> {
        self.start(command)?;
        self.ends(&format!("ok {value}")).with_context(|| command.to_owned())
    }

    /// What the driver says after `ok`.
    pub fn value(&mut self, command: &str) -> Result<String> {
        self.start(command)?;
        let line = self.finish()?;
        Ok(line.strip_prefix("ok").with_context(|| format!("{command}: the driver said {line:?}"))?.trim().into())
    }

    /// Repeats a query until its value is wanted.
    pub fn await_value(&mut self, query: &str, is_wanted: impl Fn(&str) -> bool) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let value = self.value(query)?;
            if is_wanted(&value) {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "`{query}` stays {value:?}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// The open checkout has all `texts` among its notices, and has written them to standard error.
    pub fn tells(&mut self, texts: &[&str]) -> Result<()> {
        let notices = self.value("notices")?;
        ensure!(texts.iter().all(|text| notices.contains(text)), "the notices are {notices:?}, without {texts:?}");
        self.await_printed(texts)
    }

    /// No checkout has left a directory, neither a default one nor the one that rules name.
    pub fn has_no_directory(&self) -> Result<()> {
        for name in ["home/licraft", "checkout"] {
            ensure!(!self.path(name).exists(), "it has created the directory {name}");
        }
        Ok(())
    }

    pub fn register(&mut self) -> Result<()> {
        self.ok(&format!("register {TOKEN}"))
    }

    /// Registers and requests these licenses.
    pub fn licensed(&mut self, licenses: &str) -> Result<()> {
        self.register()?;
        self.ok(&format!("request {licenses}"))
    }

    /// Product and server must agree on this count.
    pub fn both_have(&mut self, tag: &str, count: u64) -> Result<()> {
        ensure!(
            self.server.in_use(tag) == count,
            "the server counts {} of {tag}, not {count}",
            self.server.in_use(tag)
        );
        self.says(&format!("count {tag}"), &count.to_string())
    }

    pub fn due(&mut self) -> Result<u64> {
        self.value("due")?.parse().context("`due` must answer with a number")
    }

    /// Lets the agent do all that is due.
    pub fn settle(&mut self) -> Result<()> {
        let mut seen = Vec::new();
        for _ in 0..8 {
            if self.due()? > 0 {
                self.seen = seen;
                return Ok(());
            }
            self.start("maintain")?;
            self.finish()?;
            seen.append(&mut self.seen);
        }
        bail!("something is still due after 8 times `maintain`")
    }

    /// The first request of this type in [`Self::seen`].
    pub fn saw(&self, kind: &str) -> Result<Value> {
        self.seen
            .iter()
            .find(|payload| payload["type"] == kind)
            .cloned()
            .with_context(|| format!("no request of the type {kind:?} came"))
    }
}
