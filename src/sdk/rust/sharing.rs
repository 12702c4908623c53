//! Keeps a core in step with the other processes of its state directory. They take turns to make calls.

use crate::folder::{Folder, LEASES, Lock};
use crate::processes::{Process, Slot, Turn};
use crate::system;
use agent::{AgentError, Call, Core, Event, Leases, Now, Setup};
use std::time::Duration;

/// How often a process checks whether others have ended, in milliseconds.
const CHECK_EVERY: u64 = 1_000;
/// The same while another process has the turn.
const CHECK_TURN_EVERY: u64 = 200;
/// A waiter renews without a pause. It leaves the turn free for this long, so that other processes can make calls.
const YIELD: u64 = 50;
/// No attempt and no pause takes this long, so the holder of such a turn is suspended.
const STALE_TURN: u64 = 12_000;
/// How often [`Call::Maintain`] reports a directory that stays unusable.
const REMIND_EVERY: u64 = 60_000;
/// The mutex is held for a few small files. Only the first process holds it for a sync to disk.
pub(super) const MUTEX_PATIENCE: Duration = Duration::from_secs(1);
const FIRST_STATE_PATIENCE: Duration = Duration::from_secs(30);

pub(super) struct Sharing {
    pub folder: Folder,
    setup: Setup,
    /// `None`: this process only reads.
    slot: Option<Slot>,
    /// The slots of the other live processes.
    others: Vec<usize>,
    /// The files as this process has last read or written them.
    pub state: Option<Vec<u8>>,
    leases: Leases,
    turn: Option<Turn>,
    description: Option<Process>,
    /// What the core had at that time.
    published: Option<Leases>,
    has_turn: bool,
    /// Why this process cannot join, unless another one locks it out.
    join_failure: Option<String>,
    is_on_other_host: bool,
    read_failure: Option<String>,
    /// Uptimes, while this process only reads.
    check_at: u64,
    remind_at: u64,
}

fn reason(error: AgentError) -> String {
    match error {
        AgentError::State(why) => why,
        other => other.to_string(),
    }
}

/// A failed write ends no license. The status reports it.
fn report<T>(core: &mut Core, result: Result<T, String>) -> Option<T> {
    result.map_err(|why| core.stored(Err(why))).ok()
}

impl Sharing {
    /// `check` can refuse the settings before they are stored.
    pub fn open<T>(
        folder: Folder,
        setup: Setup,
        clock: impl Fn() -> Now,
        check: impl FnOnce(&Core) -> Result<T, AgentError>,
    ) -> Result<(Self, Core, T), AgentError> {
        let mutex =
            folder.mutex(if crate::Client::exists(&folder.path) { MUTEX_PATIENCE } else { FIRST_STATE_PATIENCE });
        let state = folder.state().map_err(AgentError::State)?;
        let mut core = Core::open_with(state.as_deref(), setup.clone(), clock())?;
        let checked = check(&core)?;
        let mut sharing = Self {
            folder,
            setup,
            slot: None,
            others: Vec::new(),
            state: None,
            leases: Leases::default(),
            turn: None,
            description: None,
            published: core.leases(),
            has_turn: false,
            join_failure: None,
            is_on_other_host: false,
            read_failure: None,
            check_at: 0,
            remind_at: 0,
        };
        sharing.join_failure =
            mutex.as_ref().map_err(String::clone).and_then(|_| sharing.join(&mut core, clock())).err();
        if sharing.slot.is_some() && (sharing.others.is_empty() || state.is_none()) {
            // A restored directory can have leases of seats that are free. So a process that is alone takes none.
            sharing.leases = report(&mut core, sharing.folder.published(LEASES)).flatten().unwrap_or_default();
            sharing.state.clone_from(&state);
            core.adopt_login_name(clock());
            sharing.take_turn(&mut core, clock());
            let saved = sharing.save(&core);
            core.stored(saved.clone());
            sharing.end_turn(&mut core, clock());
            if state.is_none() {
                saved.map_err(AgentError::State)?;
            }
        } else if let (Some(why), None) = (&sharing.join_failure, &state) {
            return Err(AgentError::State(why.clone()));
        }
        Ok((sharing, core, checked))
    }

    /// Takes a slot if this process can share the directory with those that use it. The caller has the mutex.
    fn join(&mut self, core: &mut Core, now: Now) -> Result<(), String> {
        self.is_on_other_host = false;
        let Some(slot) = self.folder.take_slot()? else { return Ok(()) };
        let others = self.folder.others(&slot)?;
        let is_remote = |other: &Process| other.boot != 0 && now.boot != 0 && other.boot != now.boot;
        if let Some((_, remote)) = others.iter().find(|(_, other)| is_remote(other)) {
            self.is_on_other_host = true;
            return Err(format!(
                "{} is in use on another host ({}), and hosts cannot share seats; give each host its own directory, or \
                 stop the product there",
                self.folder.path.display(),
                remote.host
            ));
        }
        if !others.is_empty()
            && let Some(state) = self.folder.state()?
            && !Core::can_share(&state, &self.setup).map_err(reason)?
        {
            return Ok(());
        }
        // The last process in this slot may have died in its turn.
        if self.folder.turn()?.is_some_and(|turn| turn.holder == Some(slot.number)) {
            report(core, self.folder.write_turn(None, None, now.uptime));
        }
        self.slot = Some(slot);
        self.turn = None;
        self.set_others(core, others, now);
        self.describe(core, now);
        Ok(())
    }

    fn set_others(&mut self, core: &mut Core, others: Vec<(usize, Process)>, now: Now) {
        self.others = others.iter().map(|(slot, _)| *slot).collect();
        core.set_other_claims(others.into_iter().map(|(_, process)| process.claim).collect(), now);
    }

    pub const fn reads_only(&self) -> bool {
        self.slot.is_none() || self.read_failure.is_some()
    }

    pub fn slot_number(&self) -> usize {
        self.slot.as_ref().map_or(0, |slot| slot.number)
    }

    pub const fn has_others(&self) -> bool {
        !self.others.is_empty()
    }

    pub fn failure(&self) -> Option<String> {
        self.read_failure.clone().or_else(|| self.join_failure.clone())
    }

    /// Reads what other processes have changed. After an error, the product keeps what it has.
    pub fn refresh(&mut self, core: &mut Core, clock: &dyn Fn() -> Now) {
        if self.has_turn() {
            return;
        }
        let turn = self.readable_turn();
        let is_unchanged = turn == self.turn && turn.is_none_or(|turn| turn.holder.is_none());
        if self.reads_only() || !is_unchanged || self.state.is_none() {
            self.turn = turn;
            self.find_others(core, clock());
            self.read_failure = self.follow(core, clock).err();
        }
    }

    /// Without the file, as on a failed disk, no other process can have taken the turn.
    fn readable_turn(&self) -> Option<Turn> {
        self.folder.turn().unwrap_or_default().or(self.turn)
    }

    fn find_others(&mut self, core: &mut Core, now: Now) {
        if let Some(others) = self.slot.as_ref().and_then(|slot| report(core, self.folder.others(slot))) {
            self.set_others(core, others, now);
        }
    }

    fn follow(&mut self, core: &mut Core, clock: &dyn Fn() -> Now) -> Result<(), String> {
        let Some(state) = self.folder.state()? else {
            let gone = || format!("the state in {} is gone; restore it", self.folder.path.display());
            return if self.state.is_some() { Err(gone()) } else { Ok(()) };
        };
        let leases = self.folder.published(LEASES)?.unwrap_or_else(|| self.leases.clone());
        // The clock is read last: a lease that starts in the future is not valid.
        if self.state.as_ref() != Some(&state) {
            core.follow(&state, &leases, self.setup.clone(), clock()).map_err(reason)?;
        } else if leases != self.leases {
            core.follow_leases(&leases, clock());
        }
        self.state = Some(state);
        self.leases = leases;
        self.published = core.leases();
        Ok(())
    }

    /// Brings the core up to date for a call. Until the returned lock is dropped, no other process starts one.
    pub fn prepare_call(&mut self, core: &mut Core, clock: &dyn Fn() -> Now) -> Option<Lock> {
        let mutex = self.folder.mutex(MUTEX_PATIENCE);
        if self.slot.is_none() {
            self.join_failure = mutex.as_ref().map_err(String::clone).and_then(|_| self.join(core, clock())).err();
            self.read_failure = self.follow(core, clock).err();
        }
        self.refresh(core, clock);
        self.find_others(core, clock());
        if self.slot.is_some() { report(core, mutex).flatten() } else { None }
    }

    /// The result of a call in a process that only reads.
    pub fn read_only_result(&mut self, core: &Core, event: &Event, waits: bool, now: Now) -> Result<(), AgentError> {
        self.check_at = now.uptime.saturating_add(CHECK_EVERY);
        let is_held = |call: &Call| match call {
            Call::Request(licenses) => crate::has_all(&core.status(now), licenses),
            _ => false,
        };
        let cannot_come = self.is_on_other_host || waits && self.failure().is_some();
        match (event, self.failure()) {
            (Event::Call(Call::Maintain), Some(why)) if self.remind_at <= now.uptime => {
                self.remind_at = now.uptime.saturating_add(REMIND_EVERY);
                Err(AgentError::State(why))
            }
            // The process that renews still needs the seats.
            (Event::Call(Call::Maintain | Call::ReturnSeats), _) => Ok(()),
            (Event::Call(call), _) if core.wants(call) && (!cannot_come || is_held(call)) => Ok(()),
            (_, Some(why)) => Err(AgentError::State(why)),
            (_, None) => Err(AgentError::Locked { path: self.folder.path.clone() }),
        }
    }

    /// The milliseconds until [`Call::Maintain`] has something to do.
    pub fn due_in(&mut self, core: &mut Core, clock: &dyn Fn() -> Now) -> u64 {
        self.refresh(core, clock);
        let now = clock();
        if self.reads_only() {
            return self.check_at.saturating_sub(now.uptime);
        }
        if !self.has_turn {
            self.find_others(core, now);
        }
        let longest = if self.has_others() { CHECK_EVERY } else { u64::MAX };
        core.due_in(now).min(longest).max(self.turn_free_in(core, true, now))
    }

    /// When to try again, or 0 if this process can take the turn now. Routine work lets other calls go first.
    pub fn turn_free_in(&self, core: &Core, is_routine: bool, now: Now) -> u64 {
        let Some(turn) = self.turn.filter(|_| self.has_others()) else {
            // If the disk is too full even for this file, the first process renews.
            let is_first = self.slot.as_ref().is_none_or(|own| self.others.iter().all(|other| own.number < *other));
            return if is_routine && !is_first { CHECK_EVERY } else { 0 };
        };
        let age = now.uptime.saturating_sub(turn.at);
        let stale = core.renewal_interval().map_or(STALE_TURN, |interval| interval.min(STALE_TURN));
        let is_overdue = core.renewal_interval().is_some_and(|interval| age > interval + interval / 2);
        match turn.holder {
            Some(slot) if self.others.contains(&slot) && age < stale => CHECK_TURN_EVERY,
            None if is_routine && self.other_with_unsaved_state().is_some() && !is_overdue => CHECK_EVERY,
            None if is_routine && core.is_queued() => YIELD.saturating_sub(age),
            _ => 0,
        }
    }

    /// Takes the turn, or shows that this process still uses it.
    pub fn take_turn(&mut self, core: &mut Core, now: Now) {
        let holder = self.slot.as_ref().map(|slot| slot.number);
        self.has_turn = true;
        self.write_turn(core, holder, now);
    }

    fn write_turn(&mut self, core: &mut Core, holder: Option<usize>, now: Now) {
        let own = self.slot.as_ref().map(|slot| slot.number);
        let has_saved = holder.is_none() && !core.is_ahead_of_disk();
        let unsaved_by =
            self.other_with_unsaved_state().or(own.filter(|_| core.is_ahead_of_disk())).filter(|_| !has_saved);
        self.turn = report(core, self.folder.write_turn(holder, unsaved_by, now.uptime)).or(self.turn);
    }

    fn other_with_unsaved_state(&self) -> Option<usize> {
        self.turn?.unsaved_by.filter(|slot| self.others.contains(slot))
    }

    /// False if another process has taken it while this one was suspended.
    pub fn has_turn(&mut self) -> bool {
        self.has_turn = self.has_turn && self.readable_turn() == self.turn;
        self.has_turn
    }

    pub fn end_turn(&mut self, core: &mut Core, now: Now) {
        if self.has_turn() {
            self.has_turn = false;
            self.write_turn(core, None, now);
        }
    }

    /// Shows the other processes each change of this one's claim.
    pub fn describe(&mut self, core: &mut Core, now: Now) {
        let is_current = self.description.as_ref().is_some_and(|last| last.claim == core.claim());
        if let Some(slot) = self.slot.as_ref().filter(|_| !is_current) {
            let host = system::host_name().unwrap_or_else(|| "name unknown".into());
            let process = Process { boot: now.boot, host, claim: core.claim() };
            self.description = report(core, self.folder.describe(slot, &process)).map(|()| process);
        }
    }

    /// Shows them each change of the seats. This needs the turn.
    pub fn publish_leases(&mut self, core: &mut Core) {
        if let Some(leases) = core.leases().filter(|leases| Some(leases) != self.published.as_ref())
            && report(core, self.folder.publish(LEASES, &leases)).is_some()
        {
            self.leases = leases.clone();
            self.published = Some(leases);
        }
    }

    /// Saves the state outside a call, unless another process has the turn, and so saves its own.
    pub fn save_time(&mut self, core: &mut Core, clock: &dyn Fn() -> Now) {
        let is_in_call = self.has_turn();
        let _mutex = (!is_in_call).then(|| self.prepare_call(core, clock));
        if self.reads_only() || self.turn_free_in(core, false, clock()) > 0 {
            return;
        }
        self.take_turn(core, clock());
        core.stored(self.save(core));
        if !is_in_call {
            self.end_turn(core, clock());
        }
    }

    fn save(&mut self, core: &Core) -> Result<(), String> {
        let state = core.state().map_err(reason)?;
        self.folder.save(self.slot_number(), &state)?;
        self.state = Some(state);
        Ok(())
    }
}
