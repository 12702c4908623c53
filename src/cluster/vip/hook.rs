//! Driver `hook`: commands of the operator move the address, for clouds where only an API can do this.

use super::Guard;
use super::command::run_command;
use super::driver::{Driver, Finding};
use parking_lot::Mutex;
use std::io;
use std::net::IpAddr;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The timeout for one command, until [`HookControl::set_timeout`] is called.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `add` or `remove` once for each address. The address is the last argument.
#[derive(Clone, Debug)]
pub struct Hook {
    add: Vec<String>,
    remove: Vec<String>,
    control: Option<Arc<HookControl>>,
}

/// What the node tells a running [`Hook`].
pub struct HookControl {
    guard: Arc<dyn Guard>,
    timeout: Mutex<Duration>,
    repeat: AtomicBool,
    missing: AtomicBool,
}

impl std::fmt::Debug for HookControl {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HookControl").field("timeout", &self.timeout).finish_non_exhaustive()
    }
}

impl HookControl {
    #[must_use]
    pub fn new(guard: Arc<dyn Guard>) -> Self {
        Self { guard, timeout: Mutex::new(TIMEOUT), repeat: AtomicBool::new(false), missing: AtomicBool::new(false) }
    }

    pub fn set_timeout(&self, timeout: Duration) {
        *self.timeout.lock() = timeout;
    }

    /// Records whether this node's last probe of the held address has failed.
    pub fn set_missing(&self, is_missing: bool) {
        self.missing.store(is_missing, Ordering::Release);
    }

    #[must_use]
    pub fn is_missing(&self) -> bool {
        self.missing.load(Ordering::Acquire)
    }

    /// Runs `add` again, because the late `remove` of another node may have undone it.
    pub fn repeat_add(&self) {
        self.repeat.store(true, Ordering::Release);
    }
}

impl Hook {
    /// Takes the programs with their arguments. The configuration has checked that they are set.
    #[must_use]
    pub const fn new(add: Vec<String>, remove: Vec<String>) -> Self {
        Self { add, remove, control: None }
    }

    #[must_use]
    pub fn with_control(self, control: Arc<HookControl>) -> Self {
        Self { control: Some(control), ..self }
    }

    fn run(&self, words: &[String], address: IpAddr, is_wanted: &dyn Fn() -> bool) -> io::Result<()> {
        let [program, arguments @ ..] = words else {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "the hook has no program"));
        };
        let mut command = Command::new(program);
        command.args(arguments).arg(address.to_string());
        let timeout = self.control.as_ref().map_or(TIMEOUT, |control| *control.timeout.lock());
        run_command(command, timeout, is_wanted)
            .map_err(|error| io::Error::new(error.kind(), format!("{program} {address} {error}")))
    }
}

impl Driver for Hook {
    fn raise(&mut self, addresses: &[IpAddr], serving: &dyn Fn() -> bool) -> io::Result<()> {
        let raised = addresses.iter().try_for_each(|address| self.run(&self.add, *address, serving));
        if raised.is_err() {
            self.lower(addresses)?;
        }
        raised
    }

    fn renew(&mut self, addresses: &[IpAddr]) -> io::Result<()> {
        let Some(control) = &self.control else { return Ok(()) };
        if !control.repeat.swap(false, Ordering::AcqRel) {
            return Ok(());
        }
        for address in addresses {
            // A command may well fail because the address is still here.
            if let Err(error) = self.run(&self.add, *address, &|| control.guard.serving_until().is_some()) {
                tracing::warn!(%error, "the virtual IP could not be added again");
            }
        }
        Ok(())
    }

    /// Tries to remove all addresses, then reports the first error.
    fn lower(&mut self, addresses: &[IpAddr]) -> io::Result<()> {
        let lowered: Vec<_> = addresses.iter().map(|address| self.run(&self.remove, *address, &|| true)).collect();
        lowered.into_iter().collect()
    }

    fn announce(&mut self, _: &[IpAddr]) -> io::Result<()> {
        Ok(())
    }

    fn check(&mut self) -> io::Result<()> {
        Ok(())
    }

    /// Does nothing: the command may affect the whole network, and remove the address from the node that holds it.
    fn sweep(&mut self, _: &[IpAddr]) -> io::Result<()> {
        Ok(())
    }

    /// Cloud providers limit the number of calls.
    fn pause(&self) -> Duration {
        Duration::from_secs(1)
    }

    fn findings(&mut self) -> Vec<Finding> {
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> Vec<String> {
        ["sh", "-c", script].map(str::to_owned).into()
    }

    #[test]
    fn commands_get_the_address_and_are_checked() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("log");
        let note = |what: &str| shell(&format!("echo {what} $0 >> {}", log.display()));
        let addresses = [[10, 0, 0, 12].into(), [10, 0, 0, 13].into()];
        let mut hook = Hook::new(note("add"), note("remove"));
        hook.raise(&addresses, &|| true).unwrap();
        hook.lower(&addresses).unwrap();
        let expected = "add 10.0.0.12\nadd 10.0.0.13\nremove 10.0.0.12\nremove 10.0.0.13\n";
        assert_eq!(std::fs::read_to_string(&log).unwrap(), expected);

        std::fs::remove_file(&log).unwrap();
        let mut hook = Hook::new(shell("echo the quota is used up >&2; exit 3"), note("remove"));
        let error = hook.raise(&addresses[..1], &|| true).unwrap_err().to_string();
        assert!(error.contains("the quota is used up") && error.contains('3'), "{error}");
        assert_eq!(std::fs::read_to_string(&log).unwrap(), "remove 10.0.0.12\n", "an incomplete add must be undone");
    }

    #[test]
    fn a_command_ends_with_the_lease() {
        let mut hook = Hook::new(shell("exec sleep 60"), shell("true"));
        let looks = std::cell::Cell::new(0);
        let serving = || {
            looks.set(looks.get() + 1);
            looks.get() < 5
        };
        let error = hook.raise(&[[10, 0, 0, 12].into()], &serving).unwrap_err().to_string();
        assert!(error.contains("was stopped"), "{error}");
    }
}
