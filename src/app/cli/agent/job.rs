//! `licraft agent run -- COMMAND`: holds licenses while a program runs. Standard output belongs to the program.

use super::program::{Program, Signals, code_of};
use super::{CliError, Connection, FOLDER, all_granted, open, secret, setup, this_host};
use anyhow::Context;
use client::{Agent, AgentError, Client, LicenseCount, Product, Retry, Status};
use rustix::process::Signal;
use std::ffi::OsString;
use std::io::{self, Write};
use std::process::ExitCode;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// EX_TEMPFAIL of sysexits.h: a scheduler can try the job again.
const NO_SEAT: u8 = 75;
/// How often the seats are checked. The server frees them at least 1.5 s after their lease.
const LOOK: Duration = Duration::from_millis(200);
/// The time between TERM and KILL.
const GRACE: Duration = Duration::from_secs(10);
/// How long the seats are tried to be given back. Others wait for them, so this outlasts a slow failover.
const RETURN_PATIENCE: Duration = Duration::from_secs(10);
/// The shortest time between two lines about the place.
const TELL: Duration = Duration::from_secs(5);

#[derive(clap::Args, Debug)]
#[group(skip)]
#[command(
    after_help = "Examples:\n  licraft agent run --dir /var/lib/product\n  LICRAFT_TOKEN=TOKEN licraft agent run --url https://10.0.0.12/SmartTransport --ca sha256:HEX --license SOLVER=1 --wait -- ./solve"
)]
pub(super) struct Args {
    #[command(flatten)]
    pub connection: Connection,
    /// License and count for the command; may be repeated.
    #[arg(long = "license", value_name = "TAG=COUNT", requires = "command")]
    licenses: Vec<LicenseCount>,
    /// Wait in the queue if too few seats are free. Default: without a time limit.
    #[arg(long, value_name = "SECONDS", requires = "command")]
    wait: Option<Option<u64>>,
    /// What happens to the command if a seat is lost.
    #[arg(long, value_enum, value_name = "ACTION", default_value_t, requires = "command")]
    on_lost: OnLost,
    /// Token from `licraft token create --ephemeral`. With it and without --dir, the command runs as a job.
    #[arg(long, env = "LICRAFT_TOKEN", hide_env_values = true)]
    token: Option<String>,
    /// Name of the job for administrators. Default: the name of this machine.
    #[arg(long, requires = "command")]
    name: Option<String>,
    /// The program and its arguments.
    #[arg(last = true, requires = "licenses")]
    pub command: Vec<OsString>,
}

#[derive(clap::ValueEnum, Clone, Copy, Debug, Default, PartialEq, Eq)]
enum OnLost {
    /// Send TERM, and KILL after 10 seconds.
    #[default]
    Terminate,
    /// Send KILL.
    Kill,
    /// Stop it, wait in the queue, and let it continue.
    Pause,
    /// Only warn, and ask for the seat again.
    Continue,
}

/// A closed log must not end the job.
fn say(line: impl std::fmt::Display) {
    _ = writeln!(io::stderr(), "licraft: {line}");
}

pub(super) async fn run(mut args: Args) -> Result<ExitCode, CliError> {
    if let Some(LicenseCount { tag, .. }) = args.licenses.iter().find(|wanted| wanted.count == 0) {
        return Err(CliError::usage(format!("the count of {tag} is 0; ask for at least 1")));
    }
    args.token = args.token.filter(|_| args.connection.dir.as_os_str() == FOLDER).map(secret).transpose()?;
    let (agent, mut signals) = (args.agent()?, Signals::catch().context("catching signals")?);
    let limit = args.wait.map(|limit| limit.map_or(Duration::MAX, Duration::from_secs));
    let begun = Instant::now();
    let code = tokio::select! {
        signal = signals.next() => Ok(code_of(signal.as_raw())),
        taken = args.take(agent.clone(), limit) => match taken {
            Ok(()) if args.granted(&agent.status()) => args.supervise(&agent, &mut signals).await,
            Ok(()) => refused(&agent.status(), limit.map(|limit| limit.saturating_sub(begun.elapsed()))),
            Err(error) if error.refused_as("token-exhausted") || error.code() == "unreachable" => {
                say(error);
                Ok(NO_SEAT)
            }
            Err(error) => Err(failure(error)),
        },
    };
    let mut agent = agent.with_patience(RETURN_PATIENCE);
    if agent.status().instance.is_some()
        && let Err(error) = if args.token.is_some() { agent.deregister().await } else { agent.return_seats().await }
    {
        say(format!("the seats were not given back, and are free after their lease: {error}"));
    }
    code.map(ExitCode::from)
}

fn failure(error: AgentError) -> CliError {
    match error.code() {
        "not-understood" => {
            CliError::from(error).hint("jobs and the queue need a server that is newer than release 0.1")
        }
        _ => error.into(),
    }
}

/// `left`: what is left of the time to wait.
fn refused(status: &Status, left: Option<Duration>) -> Result<u8, CliError> {
    let passes = ["not-enough-licenses", "seats-recovering", "user-capped", "queued"];
    if status.refused.is_empty() || status.refused.iter().any(|one| !passes.contains(&one.code.as_str())) {
        all_granted(status)?;
    }
    status.refused.iter().for_each(|one| say(&one.detail));
    let why = match left {
        None => "add --wait to join the queue",
        Some(left) if left < LOOK => "the time of --wait is over",
        Some(_) => {
            return Err(CliError::failed("the command cannot wait for its seats")
                .because("it needs more than it could ever have, or the queue is full")
                .hint("ask for fewer, or ask an administrator (`licraft seat rules`, `licraft seat queue`)"));
        }
    };
    say(format!("the command was not started; {why}"));
    Ok(NO_SEAT)
}

impl Args {
    fn agent(&self) -> Result<Agent, CliError> {
        const JOB: &str =
            "for a job, set LICRAFT_TOKEN to a token of `licraft token create --ephemeral`, and leave out --dir";
        if self.token.is_none() {
            let agent = open(&self.connection, None).map_err(|error| error.hint(JOB))?;
            // The first command to end would give back the seats of both.
            let shared = || CliError::failed("the folder is read-only, or another agent uses it").hint(JOB);
            let status = agent.status();
            return if status.reads_only && !self.granted_without_lease(&status) { Err(shared()) } else { Ok(agent) };
        }
        let product = Product {
            pid: "licraft-agent".into(),
            product_type: "Job".into(),
            software_version: "1.0".into(),
            host_name: self.name.clone().or_else(this_host),
            ..Product::default()
        };
        Ok(Client::open_job(setup(&self.connection, Some(product))?)?.into())
    }

    fn granted(&self, status: &Status) -> bool {
        self.licenses.iter().all(|wanted| status.count(&wanted.tag) >= wanted.count)
    }

    fn granted_without_lease(&self, status: &Status) -> bool {
        let mut seats = status.licenses.iter().filter(|held| held.lease_seconds_left.is_some());
        self.granted(status) && seats.all(|seat| self.licenses.iter().all(|named| named.tag != seat.tag))
    }

    /// A request releases what it does not name. A registered product keeps all but its seats.
    fn wanted(&self, status: Status) -> Vec<LicenseCount> {
        let lasting = status.licenses.into_iter().filter(|held| held.count > 0 && held.lease_seconds_left.is_none());
        let others = lasting.filter(|held| self.licenses.iter().all(|named| named.tag != held.tag));
        others.map(|held| LicenseCount { tag: held.tag, count: held.count }).chain(self.licenses.clone()).collect()
    }

    /// Registers a job, and requests the licenses.
    async fn take(&self, mut agent: Agent, limit: Option<Duration>) -> Result<(), AgentError> {
        let (begun, mut retry) = (Instant::now(), Retry::new(1_000, 30_000));
        let left = || limit.unwrap_or_default().saturating_sub(begun.elapsed());
        while let Some(token) = self.token.as_ref().filter(|_| agent.status().instance.is_none()) {
            match agent.register(token).await {
                Err(error) if error.refused_as("token-exhausted") && !left().is_zero() => {
                    say("the token has as many jobs as it allows; waiting for one to end");
                    sleep(Duration::from_millis(retry.next(0)).min(left())).await;
                }
                other => other?,
            }
        }
        let status = agent.status();
        if (status.reads_only || status.storage_failure.is_some()) && self.granted_without_lease(&status) {
            return Ok(());
        }
        let wanted = self.wanted(status);
        if limit.is_none() {
            return agent.request(wanted).await;
        }
        tokio::select! {
            never = tell_places(agent.clone()) => match never {},
            done = agent.wait(wanted, left()) => done,
        }
    }

    async fn supervise(&self, agent: &Agent, signals: &mut Signals) -> Result<u8, CliError> {
        let mut program = match Program::start(&self.command) {
            Ok(program) => program,
            Err(error) => {
                say(format!("{} did not start: {error}", self.command[0].display()));
                return Ok(if error.kind() == io::ErrorKind::NotFound { 127 } else { 126 });
            }
        };
        tokio::select! {
            // A short program must hear of a bad disk, too.
            biased;
            never = self.keep(agent.clone()) => match never {},
            code = self.watch(&mut program, agent, signals) => Ok(code.context("watching the command")?),
        }
    }

    /// Renews the seats. If they are lost and the program goes on, it waits for new ones.
    async fn keep(&self, mut agent: Agent) -> std::convert::Infallible {
        loop {
            let lost = CancellationToken::new();
            let report = |status: &Status, error: Option<&AgentError>| {
                error.inspect(|error| say(error));
                if !self.granted(status) && !self.on_lost.ends() {
                    lost.cancel();
                }
            };
            agent.run(&lost, report).await;
            let mut retry = Retry::new(1_000, 30_000);
            loop {
                self.take(agent.clone(), Some(Duration::MAX)).await.unwrap_or_else(say);
                if self.granted(&agent.status()) {
                    break;
                }
                sleep(Duration::from_millis(retry.next(0))).await;
            }
        }
    }

    /// Returns the exit code.
    async fn watch(&self, program: &mut Program, agent: &Agent, signals: &mut Signals) -> io::Result<u8> {
        let (mut lost, mut action) = (None::<Instant>, self.on_lost);
        loop {
            tokio::select! {
                code = program.exit_code() => return match lost.is_some() && action != OnLost::Continue {
                    true => program.send(Signal::KILL).map(|()| NO_SEAT),
                    false => code,
                },
                signal = signals.next() => {
                    program.pass_on(signal)?;
                    // A stopped program cannot obey.
                    if lost.is_some() && action == OnLost::Pause && ![Signal::USR1, Signal::USR2].contains(&signal) {
                        (lost, action) = (Some(Instant::now()), OnLost::Terminate);
                        program.send(Signal::CONT)?;
                    }
                }
                () = sleep(LOOK) => {}
            }
            match (lost, self.granted(&agent.status())) {
                (None, false) => {
                    let (signal, words) = match action {
                        OnLost::Terminate => (Some(Signal::TERM), "is terminated"),
                        OnLost::Kill => (Some(Signal::KILL), "is killed"),
                        OnLost::Pause => (Some(Signal::STOP), "is paused"),
                        OnLost::Continue => (None, "goes on"),
                    };
                    signal.into_iter().try_for_each(|signal| program.send(signal))?;
                    say(format!("a seat is lost; the command {words}"));
                    lost = Some(Instant::now());
                }
                (Some(since), _) if action.ends() && since.elapsed() >= GRACE => program.send(Signal::KILL)?,
                (Some(_), true) if !action.ends() => {
                    program.send(Signal::CONT)?;
                    say("the seats are back");
                    lost = None;
                }
                _ => {}
            }
        }
    }
}

impl OnLost {
    const fn ends(self) -> bool {
        matches!(self, Self::Terminate | Self::Kill)
    }
}

async fn tell_places(agent: Agent) -> std::convert::Infallible {
    let mut told = None;
    loop {
        sleep(if told.is_some() { TELL } else { LOOK }).await;
        if let Some(place) = agent.status().place.filter(|place| told.replace(*place) != Some(*place)) {
            say(format!("waiting for a seat, at place {place}"));
        }
    }
}
