//! Central and up to three nodes of any release, as processes in one folder, on a day in the past. A site can be packed
//! and opened again at the time when it stopped, so its certificates, terms and leases never end.

use crate::clock::ShiftedClock;
use crate::cluster::kill_with_node;
use crate::wait::{PATIENCE, gone, poll};
use documents::Invitation;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant, UNIX_EPOCH};

pub const NODES: [&str; 3] = ["primary-node", "secondary-node", "witness"];

/// The last byte of each address. Members are known by their addresses, so a site keeps its own part of the loopback
/// network, which no other test uses.
const HOSTS: [(&str, u8); 6] =
    [("receiver", 1), (NODES[0], 5), (NODES[1], 10), ("vip", 12), (NODES[2], 15), ("central", 20)];
const PORTS: [(&str, u16); 7] = [
    ("admin", 17440),
    ("raft", 17441),
    ("product", 17442),
    ("gui", 17443),
    ("metrics", 17444),
    ("central", 17445),
    ("receiver", 17446),
];
/// 2024-06-03 08:00 UTC. Each run shows that the real date does not matter.
const START: i64 = 1_717_401_600;
/// Tests that open the same pin take turns.
const TURN: Duration = Duration::from_secs(600);

pub struct Site {
    /// Runs commands and starts processes. Those that run keep their program.
    pub program: PathBuf,
    /// Each command that has printed JSON, with that.
    pub printed: Vec<(String, Value)>,
    /// What `$NAME.MEMBER` stands for in a script. It is packed with the site.
    values: Value,
    clock: ShiftedClock,
    processes: BTreeMap<String, Child>,
    folder: tempfile::TempDir,
    _addresses: Sender<()>,
}

impl Site {
    pub fn new(program: &Path) -> Self {
        loop {
            let net = format!("127.{}.{}", rand::random_range(100..200), rand::random::<u8>());
            if let Some(addresses) = take(&net) {
                let host = HOSTS.map(|(name, last)| (name, format!("{net}.{last}")));
                let values = json!({"net": net, "host": BTreeMap::from(host), "port": BTreeMap::from(PORTS)});
                return Self::with(program, tempfile::tempdir().unwrap(), addresses, values, START);
            }
        }
    }

    /// Opens what [`Self::pack`] has written. Nothing runs yet.
    pub fn unpack(program: &Path, archive: &Path) -> Self {
        let folder = tempfile::tempdir().unwrap();
        succeed(Command::new("tar").args(["--no-same-owner", "-xzf"]).arg(archive).arg("-C").arg(folder.path()));
        let values: Value = serde_json::from_slice(&fs::read(folder.path().join("site.json")).unwrap()).unwrap();
        let deadline = Instant::now() + TURN;
        loop {
            if let Some(addresses) = take(values["net"].as_str().unwrap()) {
                let time = values["stopped"].as_i64().unwrap() + 2;
                return Self::with(program, folder, addresses, values, time);
            }
            assert!(Instant::now() < deadline, "another program keeps the addresses of {}", archive.display());
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    fn with(program: &Path, folder: tempfile::TempDir, _addresses: Sender<()>, values: Value, time: i64) -> Self {
        let program = std::path::absolute(program).unwrap();
        let run = folder.path().join("run");
        fs::create_dir(&run).unwrap();
        let clock = ShiftedClock::new(&run, time - real_time());
        Self { program, printed: Vec::new(), values, clock, processes: BTreeMap::new(), folder, _addresses }
    }

    /// Stops all, and writes the files of the site.
    pub fn pack(&mut self, archive: &Path) {
        self.stop_all();
        self.values["stopped"] = self.time().into();
        fs::write(self.path("site.json"), format!("{:#}\n", self.values)).unwrap();
        // Most of a log is zeros, in pieces of 16 MiB.
        let options = "--hole-detection=raw --sparse --sort=name --owner=0 --group=0 --numeric-owner --exclude=./run";
        let mut tar = Command::new("tar");
        succeed(tar.args(options.split(' ')).arg("-czf").arg(archive).arg("-C").arg(self.path("")).arg("."));
    }

    /// Stops all, and sets the clock to the next day.
    pub fn pass_a_day(&mut self) {
        self.stop_all();
        self.clock.seconds += 24 * 3_600;
    }

    fn stop_all(&mut self) {
        self.play("stop witness secondary-node primary-node central");
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The time of the site, and how far it is from the real one, in seconds.
    pub fn time(&self) -> i64 {
        real_time() + self.clock.seconds
    }

    pub fn shift(&self) -> i64 {
        self.clock.seconds
    }

    /// Replaces each `$NAME.MEMBER.MEMBER` with its value.
    pub fn fill(&self, text: &str) -> String {
        let mut parts = text.split('$');
        let first = parts.next().unwrap().to_owned();
        parts.fold(first, |filled, part| {
            let end = part.find(|c: char| !c.is_alphanumeric() && !".-".contains(c)).unwrap_or(part.len());
            let value = member(&self.values, &part[..end]).unwrap_or_else(|| panic!("${} is not known", &part[..end]));
            filled + &value + &part[end..]
        })
    }

    /// Runs each line. `#` starts a comment. A line is one of these:
    ///
    /// - `[NAME =] [@NODE] COMMAND`: it must succeed. Its JSON becomes `$NAME`. The node is the primary by default.
    /// - `NAME = code-of INVITATION`: its registration code, which `central invite` of 0.7.0 does not print.
    /// - `any [@NODE] COMMAND`: it may end with any code.
    /// - `until MEMBER=VALUE [@NODE] COMMAND`: repeats it until its JSON has this value.
    /// - `start NAME…`, `stop NAME…`: nodes, or `central`.
    /// - `spawn NAME COMMAND`, `kill NAME`: a command that runs beside the next lines.
    /// - `retry [@NODE] COMMAND`: repeats it until it succeeds.
    /// - `first COMMAND`: a command that does not end by itself. It is killed after its first line.
    /// - `write FILE TEXT`: `\n` is a line break.
    /// - `fetch DIRECTORY FILE`: waits for a daily backup in the directory, and copies it.
    /// - `carry ACCOUNT NAME`: an exchange with central, as the files `NAME.request` and `NAME.response`.
    /// - `readopt ACCOUNT`: central refuses a restored server, and the vendor does what the refusal says.
    pub fn play(&mut self, script: &str) {
        for line in script.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let line = self.fill(line);
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["start", ref names @ ..] => self.start(names),
                ["stop", ref names @ ..] => names.iter().for_each(|name| self.stop(name)),
                ["spawn", name, ref command @ ..] => {
                    let child = self.runner(&self.program)().args(command).spawn().unwrap();
                    self.processes.insert(name.into(), child);
                }
                ["kill", name] => {
                    let mut child = self.processes.remove(name).unwrap();
                    // As in a power cut: the keeper of a job would return its seats.
                    kill_process(Pid::from_child(&child), Signal::STOP).unwrap();
                    let children = fs::read_to_string(format!("/proc/{0}/task/{0}/children", child.id())).unwrap();
                    for signal in [Signal::STOP, Signal::KILL] {
                        for pid in children.split_whitespace() {
                            kill_process(Pid::from_raw(pid.parse().unwrap()).unwrap(), signal).unwrap();
                        }
                    }
                    kill_with_node(&mut child);
                }
                ["write", file, ..] => {
                    fs::write(self.path(file), line.splitn(3, ' ').last().unwrap().replace("\\n", "\n")).unwrap();
                }
                ["fetch", directory, file] => self.fetch_backup(directory, file),
                ["first", ref command @ ..] => self.first_line(command),
                ["retry", ref command @ ..] => self.repeat(&command.join(" "), "success", |_, success| success),
                ["readopt", account] => self.readopt(account),
                ["carry", account, name] => self.play(&format!(
                    "sync export-request {name}.request --account {account}
                     central respond {name}.request {name}.response
                     sync import-response {name}.response"
                )),
                ["any", ref command @ ..] => drop(self.attempt(&command.join(" "))),
                ["until", wanted, ref command @ ..] => self.until(wanted, &command.join(" ")),
                [name, "=", "code-of", invitation] => {
                    self.values[name] = invitation.parse::<Invitation>().unwrap().code.to_string().into();
                }
                [name, "=", ref command @ ..] => self.values[name] = self.json(&command.join(" ")),
                _ => drop(self.json(&line)),
            }
        }
    }

    /// What a command prints, or null. Several lines of JSON are a list.
    pub fn json(&mut self, line: &str) -> Value {
        let (value, failure) = self.attempt(line);
        assert!(failure.is_none(), "`{line}` has failed: {value} {}", failure.unwrap_or_default());
        value
    }

    /// The same, and the error if the command fails.
    pub fn attempt(&mut self, line: &str) -> (Value, Option<String>) {
        let (node, line) = line.strip_prefix('@').and_then(|rest| rest.split_once(' ')).unwrap_or((NODES[0], line));
        let filled = self.fill(line);
        let mut words: Vec<_> = filled.split_whitespace().collect();
        // Up to release 0.7.0, a term without an end is perpetual, and `entitle` and `order add` lack this option.
        if words.contains(&"--perpetual") && !self.has_option(&words, "--perpetual") {
            words.retain(|word| *word != "--perpetual");
        }
        let mut command = self.runner(&self.program)();
        command.args(["-o", "json", "--socket", &format!("run/{node}.sock")]).args(words);
        let output = command.output().unwrap();
        let values: Result<Vec<Value>, _> = serde_json::Deserializer::from_slice(&output.stdout).into_iter().collect();
        let value = match values.unwrap_or_else(|error| panic!("`{line}` prints no JSON ({error}): {output:?}")) {
            many if many.len() > 1 => many.into(),
            mut one => one.pop().unwrap_or_default(),
        };
        self.printed.push((line.to_owned(), value.clone()));
        (value, (!output.status.success()).then(|| String::from_utf8_lossy(&output.stderr).into_owned()))
    }

    /// Whether the site's binary has this option for the command with which `words` start.
    fn has_option(&self, words: &[&str], option: &str) -> bool {
        let command = words.iter().take_while(|word| !word.starts_with('-'));
        let help = self.runner(&self.program)().args(command).arg("--help").output().unwrap();
        String::from_utf8_lossy(&help.stdout).contains(option)
    }

    fn readopt(&mut self, account: &str) {
        let file = format!("run/{}", rand::random::<u32>());
        self.json(&format!("sync export-request {file}.request --account {account}"));
        let refusal = self.attempt(&format!("central respond {file}.request {file}.response")).1.unwrap();
        self.json(&format!("{} --yes", refusal.split('`').nth(1).unwrap().trim_start_matches("licraft ")));
    }

    fn fetch_backup(&self, directory: &str, to: &str) {
        crate::wait::until("a daily backup", || {
            let mut files = fs::read_dir(self.path(directory)).unwrap().map(|entry| entry.unwrap().path());
            let backup = files.find(|file| file.extension().is_some_and(|extension| extension == "backup"));
            backup.map(|backup| fs::copy(backup, self.path(to)).unwrap()).is_some()
        });
    }

    fn first_line(&mut self, words: &[&str]) {
        let file = self.path("run/first.json");
        let mut command = self.runner(&self.program)();
        command.args(["-o", "json"]).args(words).stdout(File::create(&file).unwrap());
        self.processes.insert("first".into(), command.spawn().unwrap());
        crate::wait::until("a line of output", || fs::read(&file).unwrap().contains(&b'\n'));
        self.play("kill first");
        let output = fs::read_to_string(&file).unwrap();
        self.printed.push((words.join(" "), serde_json::from_str(output.lines().next().unwrap()).unwrap()));
    }

    fn until(&mut self, condition: &str, line: &str) {
        let (path, wanted) = condition.split_once('=').unwrap();
        self.repeat(line, condition, |value, _| member(value, path).is_some_and(|found| found == wanted));
    }

    /// `is_reached` gets the JSON of the command, and whether it has succeeded.
    fn repeat(&mut self, line: &str, goal: &str, is_reached: impl Fn(&Value, bool) -> bool) {
        let mut last = String::new();
        let reached = poll(PATIENCE, || {
            let (value, failure) = self.attempt(line);
            if is_reached(&value, failure.is_none()) {
                return Some(());
            }
            // What it has printed on the way depends on timing.
            self.printed.pop();
            last = format!("{value} {failure:?}");
            None
        });
        assert!(reached.is_some(), "`{line}` has no {goal}: {last}");
    }

    /// Makes commands for `program` in the folder and at the time of the site, also on another thread.
    pub fn runner(&self, program: &Path) -> impl Fn() -> Command + use<> {
        let (program, folder, clock) = (program.to_owned(), self.path(""), self.clock.clone());
        move || {
            let mut command = Command::new(&program);
            command.current_dir(&folder).stdin(Stdio::null()).env_clear().env("LICRAFT_CENTRAL_DIR", "central");
            command.envs(clock.environment());
            command
        }
    }

    fn start(&mut self, names: &[&str]) {
        for &name in names {
            let mut command = self.runner(&self.program)();
            match name {
                "central" => command.args(self.fill("central serve --listen $host.central:$port.central").split(' ')),
                _ => command.args(["node", "--config"]).arg(self.node_file(name)),
            };
            let log = File::options().create(true).append(true).open(self.path(&format!("run/{name}.log"))).unwrap();
            // As in the demo, they end with this process.
            command.env("LICRAFT_END_WITH_PARENT", std::process::id().to_string());
            let child = command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();
            assert!(self.processes.insert(name.to_owned(), child).is_none(), "{name} runs already");
        }
        for &name in names {
            let (central, socket) = (self.fill("$host.central:$port.central"), self.path(&format!("run/{name}.sock")));
            crate::wait::until(name, || {
                assert!(self.processes.get_mut(name).unwrap().try_wait().unwrap().is_none(), "{name} has ended");
                match name {
                    "central" => std::net::TcpStream::connect(&central).is_ok(),
                    _ => std::os::unix::net::UnixStream::connect(&socket).is_ok(),
                }
            });
        }
    }

    fn node_file(&self, name: &str) -> PathBuf {
        let (data, socket) = (self.path(name), self.path(&format!("run/{name}.sock")));
        let (role, host) = (if name == NODES[2] { "witness" } else { "data" }, self.fill(&format!("$host.{name}")));
        let text = format!(
            r#"name = "{name}"
            role = "{role}"
            address = "{host}"
            data_dir = {data:?}
            raft = {{ listen = "{host}:$port.raft" }}
            admin = {{ socket = {socket:?}, listen = "{host}:$port.admin" }}
            https = {{ product = "{host}:$port.product", gui = "{host}:$port.gui" }}
            vip = {{ driver = "bind" }}
            metrics = {{ listen = "{host}:$port.metrics" }}"#
        );
        let file = self.path(&format!("run/{name}.toml"));
        fs::write(&file, self.fill(&text)).unwrap();
        file
    }

    fn stop(&mut self, name: &str) {
        let Some(child) = self.processes.get_mut(name) else { return };
        kill_process(Pid::from_child(child), Signal::TERM).unwrap();
        crate::wait::until("the end of a process", || child.try_wait().unwrap().is_some());
        assert!(child.wait().unwrap().success(), "{name} has ended with an error");
        self.processes.remove(name);
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for child in self.processes.values_mut() {
            _ = child.kill();
            _ = child.wait();
        }
        _ = gone(self.folder.path());
        for name in NODES.iter().chain(&["central"]).filter(|_| std::thread::panicking()) {
            let log = fs::read_to_string(self.path(&format!("run/{name}.log"))).unwrap_or_default();
            let lines: Vec<_> = log.lines().collect();
            eprintln!("--- {name}\n{}", lines[lines.len().saturating_sub(15)..].join("\n"));
        }
    }
}

/// Takes the addresses of a site, unless another one has them. The listener is also the receiver of notices, and hangs up
/// at once. It ends when the result is dropped.
fn take(net: &str) -> Option<Sender<()>> {
    let listener = match TcpListener::bind((format!("{net}.{}", HOSTS[0].1), PORTS[6].1)) {
        Err(error) if error.kind() == ErrorKind::AddrInUse => return None,
        bound => bound.unwrap(),
    };
    listener.set_nonblocking(true).unwrap();
    let (taken, released) = channel();
    std::thread::spawn(move || {
        while released.recv_timeout(Duration::from_millis(50)) == Err(RecvTimeoutError::Timeout) {
            listener.incoming().map_while(Result::ok).for_each(drop);
        }
    });
    Some(taken)
}

/// The value at a path such as `nodes.0.name`, as text.
fn member(value: &Value, path: &str) -> Option<String> {
    let value = value.pointer(&format!("/{}", path.replace('.', "/")))?;
    Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
}

fn real_time() -> i64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs().cast_signed()
}

fn succeed(command: &mut Command) {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(output.status.success(), "{command:?}: {output:?}");
}
