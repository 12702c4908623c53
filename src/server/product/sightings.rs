//! What requests show about the addresses that products know, until it is recorded.

use super::context::ProductContext;
use license::{
    AddressNote, Command, InstanceId, JobHosts, JobOrigin, MAX_JOB_ORIGINS, Millis, NOTES_PER_COMMAND, State, UPKEEP,
};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};

/// The time of an origin's last job is recorded so often.
const REFRESH_JOBS: u64 = Millis::HOUR;

#[derive(Default)]
pub(super) struct Sightings {
    /// See [`Command::NoteUsedHosts`].
    used: Mutex<BTreeMap<InstanceId, Option<String>>>,
    borrowers: Mutex<BTreeSet<InstanceId>>,
    jobs: Mutex<BTreeMap<JobOrigin, (InstanceId, Vec<String>)>>,
}

impl Sightings {
    pub fn note(&self, instance: InstanceId, host: Option<String>) {
        self.used.lock().insert(instance, host);
    }

    pub fn note_borrower(&self, instance: InstanceId) {
        self.borrowers.lock().insert(instance);
    }

    pub fn note_job(&self, origin: JobOrigin, job: InstanceId, hosts: Vec<String>) {
        let mut jobs = self.jobs.lock();
        if jobs.len() < MAX_JOB_ORIGINS {
            jobs.insert(origin, (job, hosts));
        }
    }

    pub async fn record(&self, context: &ProductContext) {
        let state = context.ledger.state();
        let mut sightings = std::mem::take(&mut *self.used.lock());
        let removed = state.instances_with_used_hosts().filter(|id| state.instance(*id).is_none());
        sightings.extend(removed.map(|id| (id, None)));
        for part in Vec::from_iter(sightings).chunks(NOTES_PER_COMMAND) {
            if !propose(context, Command::NoteUsedHosts { sightings: part.to_vec() }).await {
                let mut pending = self.used.lock();
                part.iter().cloned().for_each(|(id, host)| _ = pending.entry(id).or_insert(host));
            }
        }
        for part in self.notes(&state, state.time((context.clock)())).chunks(NOTES_PER_COMMAND) {
            // The next job shows its addresses again, but a borrower may be gone for weeks.
            if !propose(context, Command::NoteAddresses { notes: part.to_vec() }).await {
                let borrowers = part.iter().filter(|(_, note)| *note == Some(AddressNote::BorrowsOnline));
                self.borrowers.lock().extend(borrowers.map(|(id, _)| id));
            }
        }
    }

    /// The changes that the state needs.
    fn notes(&self, state: &State, now: Millis) -> Vec<(InstanceId, Option<AddressNote>)> {
        let mut notes = Vec::from_iter(state.outdated_address_notes().map(|id| (id, None)));
        let borrowers = std::mem::take(&mut *self.borrowers.lock());
        notes.extend(borrowers.into_iter().map(|id| (id, Some(AddressNote::BorrowsOnline))));
        let mut jobs = std::mem::take(&mut *self.jobs.lock());
        for (id, recorded) in state.job_hosts() {
            let Some((first_job, hosts)) = jobs.get_mut(&recorded.origin) else { continue };
            *first_job = id;
            if *hosts == recorded.hosts && now < recorded.seen.plus(REFRESH_JOBS) {
                jobs.remove(&recorded.origin);
            }
        }
        let note = |(origin, (id, hosts))| (id, Some(AddressNote::Jobs(JobHosts { origin, hosts, seen: now })));
        notes.extend(jobs.into_iter().map(note));
        notes
    }
}

async fn propose(context: &ProductContext, command: Command) -> bool {
    let proposed = context.ledger.propose(0, UPKEEP, command).await;
    proposed
        .inspect_err(|error| tracing::info!(%error, "the addresses that products know could not be recorded"))
        .is_ok()
}
