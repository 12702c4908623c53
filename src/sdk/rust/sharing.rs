//! Several processes on one folder: the one with the lock writes and renews, and the others read what it writes.

use crate::Client;
use crate::transport::Transport;
use agent::{AgentError, Call, Core, Event, Leases, LicenseCount, Setup};
use std::time::Duration;

/// How often a reader tries to take over, in milliseconds. The shortest lease leaves time for several attempts.
const LOOK_EVERY: u64 = 1_000;
/// How often [`Call::Maintain`] tells of a folder that stays unusable.
const REMIND_EVERY: u64 = 60_000;

/// How often a reader that waits looks for the seats.
pub(super) const LOOK_FOR_SEATS: Duration = Duration::from_millis(200);

/// A process without the lock. It sends nothing, because two senders would look like copies of the product.
#[derive(Default)]
pub(super) struct Reader {
    setup: Setup,
    /// What the core was made from.
    state: Option<Vec<u8>>,
    leases: Leases,
    /// Why it cannot take over, unless another process has the lock.
    pub failure: Option<String>,
    /// Uptimes.
    pub look_at: u64,
    remind_at: u64,
}

impl Reader {
    pub(super) fn new(setup: Setup, state: Option<Vec<u8>>, failure: Option<String>) -> Self {
        Self { setup, state, failure, ..Self::default() }
    }
}

fn reason(error: AgentError) -> String {
    match error {
        AgentError::State(why) => why,
        other => other.to_string(),
    }
}

impl Client {
    /// Reads the folder again. After an error, the product keeps what it has.
    pub(super) fn follow(&self, reader: &mut Reader) -> Result<(), String> {
        let Some(state) = self.folder.state()? else {
            let gone = || format!("the state in {} is gone; restore it", self.folder.path.display());
            return if reader.state.is_some() { Err(gone()) } else { Ok(()) };
        };
        let leases = self.folder.leases()?.unwrap_or_else(|| reader.leases.clone());
        if reader.state.as_ref() != Some(&state) || leases != reader.leases {
            self.core.lock().follow(&state, &leases, reader.setup.clone(), self.now()).map_err(reason)?;
            (reader.state, reader.leases) = (Some(state), leases);
        }
        Ok(())
    }

    /// Whether this process has the folder now.
    fn take_over(&self, reader: &mut Reader) -> Result<bool, String> {
        let lock = self.folder.try_lock();
        self.follow(reader)?;
        let Some(lock) = lock? else { return Ok(false) };
        let transport = Transport::new(&self.core.lock()).map_err(reason)?;
        (*self.transport.lock(), *self.lock.lock()) = (transport, Some(lock));
        Ok(true)
    }

    /// The result of a call in a process that only reads. `None`: it has the folder, and carries the call out.
    pub(super) fn as_reader(&self, event: &Event, waits: bool) -> Option<Result<(), AgentError>> {
        let mut role = self.reader.lock();
        let reader = role.as_mut()?;
        let (taken, now) = (self.take_over(reader), self.now().uptime);
        if taken == Ok(true) {
            *role = None;
            return None;
        }
        (reader.failure, reader.look_at) = (taken.err(), now.saturating_add(LOOK_EVERY));
        Some(match (event, reader.failure.clone()) {
            (Event::Call(Call::Maintain), Some(why)) if reader.remind_at <= now => {
                reader.remind_at = now.saturating_add(REMIND_EVERY);
                Err(AgentError::State(why))
            }
            // The process that renews still needs the seats.
            (Event::Call(Call::Maintain | Call::ReturnSeats), _) => Ok(()),
            (Event::Call(call), failure) if !(waits && failure.is_some()) && self.core.lock().wants(call) => Ok(()),
            (_, Some(why)) => Err(AgentError::State(why)),
            (_, None) => Err(AgentError::Locked { path: self.folder.path.clone() }),
        })
    }

    /// Whether a wait depends on the process that has the folder.
    pub(super) fn waits_as_reader(&self, licenses: &[LicenseCount]) -> bool {
        let status = self.status();
        status.reads_only && licenses.iter().any(|wanted| status.count(&wanted.tag) < wanted.count)
    }

    /// Shows the readers each change of the seats.
    pub(super) fn publish(&self, core: &mut Core) {
        let mut published = self.published.lock();
        if let Some(leases) = core.leases().filter(|leases| Some(leases) != published.as_ref()) {
            match self.folder.publish(&leases) {
                Ok(()) => *published = Some(leases),
                failed => core.stored(failed),
            }
        }
    }
}
