//! Starts central's service under systemd.

use super::super::error::CliError;
use super::nobody_serves;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

const UNIT: &str = "licraft-central.service";
/// The first start after an upgrade converts the store.
const START_PATIENCE: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_millis(50);

pub fn has_systemd() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

pub fn has_service() -> bool {
    has_systemd() && output("systemctl", &["cat", UNIT]).is_ok()
}

/// What a program prints, or else why it has failed.
fn output(program: &str, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(program).args(arguments).output().map_err(|error| format!("{program}: {error}"))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

fn property(name: &str) -> Result<String, String> {
    output("systemctl", &["show", "--value", "--property", name, UNIT])
}

/// Enables the service, and waits until it answers or fails.
pub async fn start_service(dir: &Path) -> Result<(), CliError> {
    let since = format!("--since=@{}", machine::wall_clock()().0 / 1_000);
    let Err(why) = start(dir).await else { return Ok(()) };
    Err(CliError::failed("the service of central did not start")
        .because(logged_errors(&since).unwrap_or(why))
        .hint("fix the cause and repeat this command; `journalctl -u licraft-central` has the whole log"))
}

async fn start(dir: &Path) -> Result<(), String> {
    output("systemctl", &["enable", "--now", UNIT])?;
    // systemd restarts a failed central at once, so the state alone could hide a failure.
    let invocation = property("InvocationID")?;
    let deadline = Instant::now() + START_PATIENCE;
    while nobody_serves(dir) {
        if property("SubState")? != "running" || property("InvocationID")? != invocation {
            return Err(format!("it has ended with the result {}", property("Result")?));
        }
        if Instant::now() > deadline {
            return Err(format!("it does not answer after {} seconds", START_PATIENCE.as_secs()));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}

/// The errors of the service, each once. `None` if the journal has none, or cannot be read.
fn logged_errors(since: &str) -> Option<String> {
    // The journal may not have stored the last lines yet.
    output("journalctl", &["--sync"]).ok()?;
    let log = output("journalctl", &["--unit", UNIT, since, "--priority=err", "--output=cat", "--quiet"]).ok()?;
    let mut lines = Vec::new();
    for line in log.lines().map(str::trim) {
        if !lines.contains(&line) {
            lines.push(line);
        }
    }
    (!lines.is_empty()).then(|| lines.join("; "))
}
