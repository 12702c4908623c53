//! Runs a command of the operator: a hook, or the fence command.

use rustix::process::{Pid, Signal, kill_process_group};
use std::io::{self, Read};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// The wait between two checks of a running command.
const LOOK: Duration = Duration::from_millis(5);
/// How much output of a failed command its error contains. The cause is usually at the end.
const MOST_OUTPUT: usize = 2_000;
/// How much output one check reads, so that endless output cannot delay the timeout.
const MOST_AT_A_TIME: u64 = 1 << 20;

/// Runs `command` until it exits. Kills it with its children after `timeout`, or when `is_wanted` returns false.
///
/// # Errors
/// Unless it exits with 0. The message follows the program's name.
pub fn run_command(mut command: Command, timeout: Duration, is_wanted: &dyn Fn() -> bool) -> io::Result<()> {
    let (mut errors, writer) = io::pipe()?;
    rustix::io::ioctl_fionbio(&errors, true)?;
    let spawned = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(writer).process_group(0).spawn();
    let mut child = spawned.map_err(|error| io::Error::new(error.kind(), format!("cannot be started: {error}")))?;
    let deadline = Instant::now() + timeout;
    let mut output = Vec::new();
    loop {
        let status = child.try_wait()?;
        // A command blocks when its pipe is full. The pipe never ends, because `command` keeps it open.
        match errors.by_ref().take(MOST_AT_A_TIME).read_to_end(&mut output) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
            _ => drop(output.drain(..output.len().saturating_sub(MOST_OUTPUT))),
        }
        let said = || String::from_utf8_lossy(&output).trim().to_owned();
        match status {
            Some(status) if status.success() => return Ok(()),
            Some(status) => return Err(io::Error::other(format!("ended with {status}: {}", said()))),
            None if Instant::now() > deadline => {
                kill(child)?;
                let why = format!("did not finish within {} s. {}", timeout.as_secs(), said());
                return Err(io::Error::new(io::ErrorKind::TimedOut, why.trim_end_matches([' ', '.'])));
            }
            None if !is_wanted() => {
                kill(child)?;
                return Err(io::Error::new(io::ErrorKind::Interrupted, "was stopped, because it is no longer needed"));
            }
            None => std::thread::sleep(LOOK),
        }
    }
}

/// A script's children would otherwise complete its work later.
fn kill(mut child: Child) -> io::Result<()> {
    child.kill()?;
    // The child is not reaped yet, so its ID still names its group.
    if let Err(error) = kill_process_group(Pid::from_child(&child), Signal::KILL) {
        tracing::debug!(%error, "the command has no process left that this node may end");
    }
    child.wait().map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    const AMPLE: Duration = Duration::from_secs(60);

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    fn much_output_neither_blocks_nor_ends_a_command() {
        let noise = "head -c 3000000 /dev/urandom >&2 && head -c 3000000 /dev/zero";
        run_command(shell(noise), AMPLE, &|| true).unwrap();
        let error = run_command(shell(&format!("{noise}; echo the cause >&2; exit 3")), AMPLE, &|| true).unwrap_err();
        assert!(error.to_string().ends_with("the cause") && error.to_string().len() < 4 * MOST_OUTPUT, "{error}");
    }

    #[test]
    fn a_command_ends_with_its_children() {
        let lock = tempfile::NamedTempFile::new().unwrap();
        let script = format!("flock {} sleep 600; true", lock.path().display());
        let is_free = || lock.as_file().try_lock().is_ok_and(|()| lock.as_file().unlock().is_ok());
        let error = run_command(shell(&script), AMPLE, &is_free).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::Interrupted);
        let deadline = Instant::now() + AMPLE;
        while !is_free() {
            assert!(Instant::now() < deadline, "the child still runs");
            std::thread::yield_now();
        }
        let error = run_command(shell("exec sleep 600"), Duration::ZERO, &|| true).unwrap_err();
        assert_eq!(error.to_string(), "did not finish within 0 s");
    }
}
