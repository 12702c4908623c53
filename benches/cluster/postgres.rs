//! PostgreSQL with one synchronous standby and the same checkout: bump a pool, upsert an instance, add an event.

use super::generator::{Background, Generator};
use super::report::Runs;
use super::sample::Sample;
use super::system::first_line;
use anyhow::{Context, Result, bail};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const PORTS: [u16; 2] = [25432, 25433];
pub const POOLS: u32 = 1000;
/// The size of the signing service's connection pool. A smaller pool is no faster, and below 16 it is clearly slower.
const SERVICE_CONNECTIONS: usize = 64;

/// The folder of the server's programs on Debian, if they are installed.
fn installed() -> Option<PathBuf> {
    let mut versions: Vec<_> = std::fs::read_dir("/usr/lib/postgresql").ok()?.flatten().map(|e| e.path()).collect();
    versions.sort();
    versions.pop().map(|v| v.join("bin")).filter(|bin| bin.join("pgbench").exists())
}

/// The name and version of the server, if it is installed.
pub fn version() -> Option<String> {
    let line = first_line(Command::new(installed()?.join("postgres")).arg("--version")).ok()?;
    Some(format!("PostgreSQL {}", line.split(' ').nth(2)?))
}

/// Two servers in a temporary folder, stopped when dropped.
pub struct Pair {
    bin: PathBuf,
    dir: tempfile::TempDir,
}

impl Drop for Pair {
    fn drop(&mut self) {
        self.stop("immediate");
    }
}

/// Runs a program as the user `postgres`, because the server refuses to run as root.
fn as_postgres(program: &Path) -> Command {
    if rustix::process::geteuid().is_root() {
        let mut command = Command::new("runuser");
        command.args(["-u", "postgres", "--"]).arg(program);
        command
    } else {
        Command::new(program)
    }
}

fn run(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("{command:?}"))?;
    if !output.status.success() {
        bail!("{command:?} failed: {}", String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

impl Pair {
    pub fn start() -> Result<Self> {
        let bin = installed().context("PostgreSQL is not installed")?;
        let dir = tempfile::Builder::new().prefix("licraft-bench-pg").tempdir()?;
        if rustix::process::geteuid().is_root() {
            run(Command::new("chown").arg("postgres").arg(dir.path()))?;
        }
        let pair = Self { bin, dir };
        let (primary, standby) = (pair.dir.path().join("primary"), pair.dir.path().join("standby"));
        run(as_postgres(&pair.bin.join("initdb")).args(["-A", "trust", "-D"]).arg(&primary))?;
        pair.start_primary()?;
        let base = ["-h", "127.0.0.1", "-p", "25432", "-c", "fast", "-R", "-X", "stream", "-D"];
        run(as_postgres(&pair.bin.join("pg_basebackup")).args(base).arg(&standby))?;
        pair.start_standby()?;
        pair.sql(
            "create table pool (id int primary key, in_use bigint not null);
             create table instance (id bigint primary key, used bigint not null, contact timestamptz not null);
             create table event (seq bigserial primary key, at timestamptz not null, what text not null);",
        )?;
        pair.sql(&format!("insert into pool select i, 0 from generate_series(0, {POOLS}) i"))?;
        Ok(pair)
    }

    /// Stops both servers with this shutdown mode of `pg_ctl`, if they run.
    pub fn stop(&self, mode: &str) {
        for name in ["primary", "standby"] {
            let data = self.dir.path().join(name);
            let _ = as_postgres(&self.bin.join("pg_ctl")).args(["-m", mode, "stop", "-D"]).arg(data).output();
        }
    }

    /// Runs the stopped servers for the duration of `work`.
    pub fn running<T>(&self, work: impl FnOnce(&Self) -> Result<T>) -> Result<T> {
        self.start_primary()?;
        self.start_standby()?;
        let result = work(self);
        self.stop("fast");
        result
    }

    /// Runs the signing `service` in front of the running servers during `work`. `load` is a licraft binary.
    pub fn signed<T>(&self, service: &Path, load: &Path, work: impl FnOnce(&Generator) -> Result<T>) -> Result<T> {
        let ca = self.dir.path().join("ca.pem");
        let user = self.sql("select current_user")?;
        let database = format!("postgresql://{}@127.0.0.1:{}/postgres", user.trim(), PORTS[0]);
        let mut command = Command::new(service);
        command.arg(&ca).args([database, SERVICE_CONNECTIONS.to_string(), statement("$1", "$2"), POOLS.to_string()]);
        let process = command.stdout(Stdio::piped()).spawn();
        let mut process = Background(process.with_context(|| format!("starting {}", service.display()))?);
        let output = BufReader::new(process.0.stdout.take().context("the service has no output")?);
        let url = output.lines().next().with_context(|| format!("{} exited at its start", service.display()))??;
        work(&Generator { program: load.to_owned(), url, root: ca.clone(), ca, token: "any".to_owned() })
    }

    fn start_primary(&self) -> Result<()> {
        self.start_server(&self.dir.path().join("primary"), PORTS[0], "-c synchronous_standby_names=*")
    }

    fn start_standby(&self) -> Result<()> {
        self.start_server(&self.dir.path().join("standby"), PORTS[1], "")?;
        let deadline = Instant::now() + Duration::from_secs(30);
        while self.sql("select sync_state from pg_stat_replication")?.trim() != "sync" {
            if Instant::now() > deadline {
                bail!("the PostgreSQL standby did not become synchronous");
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        Ok(())
    }

    fn start_server(&self, data: &Path, port: u16, more: &str) -> Result<()> {
        let options = format!(
            "-p {port} -c listen_addresses=127.0.0.1 -c unix_socket_directories= -c max_connections=1100 {more}"
        );
        let log = data.with_extension("log");
        let mut command = as_postgres(&self.bin.join("pg_ctl"));
        run(command.args(["-w", "-o", &options, "-l"]).arg(log).arg("-D").arg(data).arg("start"))?;
        Ok(())
    }

    fn sql(&self, text: &str) -> Result<String> {
        run(as_postgres(&self.bin.join("psql")).args([
            "-h",
            "127.0.0.1",
            "-p",
            "25432",
            "-qAt",
            "-c",
            text,
            "postgres",
        ]))
    }

    /// Returns the transactions per second.
    fn pgbench(&self, sql: &str, clients: usize, time: Duration, options: &[&str]) -> Result<f64> {
        let script = self.dir.path().join("work.sql");
        std::fs::write(&script, sql)?;
        let threads = clients.min(std::thread::available_parallelism()?.get());
        let args =
            format!("-h 127.0.0.1 -p {} -n -M prepared -c {clients} -j {threads} -T {}", PORTS[0], time.as_secs());
        let mut command = as_postgres(&self.bin.join("pgbench"));
        command.current_dir(self.dir.path()).args(args.split(' ')).args(options);
        let output = run(command.arg("-f").arg(&script).arg("postgres"))?;
        let line = output.lines().find_map(|line| line.strip_prefix("tps = ")).context("pgbench printed no result")?;
        Ok(line.split_whitespace().next().unwrap_or_default().parse()?)
    }

    /// Runs a pgbench script. Only the last `time` counts: before it, the backends start and prepare their statements.
    pub fn load(&self, sql: &str, clients: usize, time: Duration) -> Result<Sample> {
        let warm_up = Duration::from_secs(if clients > 4 { clients.div_ceil(100) as u64 } else { 0 });
        self.pgbench(sql, clients, warm_up + time, &["--log"])?;
        let transactions = self.take_logs()?;
        let ends = Runs(transactions.iter().map(|(end, _)| *end).collect());
        let window_start = ends.min().max(ends.max() - time.as_secs_f64());
        let counted = transactions.iter().filter(|(end, _)| *end >= window_start);
        let latencies = Runs(counted.map(|(_, latency)| *latency).collect());
        Sample::new(&latencies, ends.max() - window_start)
    }

    /// Reads and deletes the logs of pgbench. Returns the end of each transaction in seconds, and its latency in ms.
    fn take_logs(&self) -> Result<Vec<(f64, f64)>> {
        let mut transactions = Vec::new();
        for entry in std::fs::read_dir(self.dir.path())? {
            let entry = entry?;
            if !entry.file_name().to_string_lossy().starts_with("pgbench_log") {
                continue;
            }
            for line in std::fs::read_to_string(entry.path())?.lines() {
                let fields = line.split(' ').map(str::parse).collect::<Result<Vec<f64>, _>>()?;
                let [_, _, latency, _, seconds, micros] = fields[..] else { bail!("unknown log line: {line}") };
                transactions.push((seconds + micros / 1e6, latency / 1e3));
            }
            std::fs::remove_file(entry.path())?;
        }
        Ok(transactions)
    }
}

/// A checkout as one statement, which needs one round trip. The arguments are the names of its parameters.
fn statement(pool: &str, instance: &str) -> String {
    format!(
        "with taken as (update pool set in_use = in_use + 1 where id = {pool}),
           holder as (insert into instance values ({instance}, 1, now())
             on conflict (id) do update set used = instance.used + 1, contact = now())
         insert into event (at, what) values (now(), 'checkout')"
    )
}

/// A checkout as a pgbench script.
pub fn checkout(pools: u32) -> String {
    format!("\\set p random(0, {})\n\\set i random(1, 100000)\n{};\n", pools - 1, statement(":p", ":i"))
}

/// Clients take one of a few seats and give it back. Returns the seats taken, and the answers, per second.
pub fn contention(seats: u64, clients: usize, runs: usize, time: Duration) -> Result<Option<[Runs; 2]>> {
    if installed().is_none() {
        return Ok(None);
    }
    let pair = Pair::start()?;
    let sql = format!(
        "with seat as (update pool set in_use = in_use + 1 where id = 0 and in_use < {seats} returning 1),
           holder as (insert into instance select :client_id, 1, now() from seat),
           noted as (insert into event (at, what) select now(), 'taken' from seat)
         select count(*) as taken from seat \\gset
         \\if :taken
         with seat as (update pool set in_use = in_use - 1 where id = 0),
           holder as (delete from instance where id = :client_id)
         insert into event (at, what) values (now(), 'given back');
         \\endif\n"
    );
    let [mut taken, mut answers] = [Runs::default(), Runs::default()];
    for _ in 0..runs {
        pair.sql("truncate event")?;
        // The time of pgbench includes opening the connections, but its rate does not.
        let attempts = pair.pgbench(&sql, clients, time + Duration::from_secs(12), &[])?;
        let rate =
            pair.sql("select count(*) / 2 / extract(epoch from max(at) - min(at)) from event")?.trim().parse()?;
        taken.0.push(rate);
        answers.0.push(attempts + rate);
    }
    Ok(Some([taken, answers]))
}
