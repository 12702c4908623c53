//! Writes the need of each floating pool and day into its summary.

use crate::service::Service;
use license::{Command, DayNeed, LicenseId, MAX_NEEDS, NeedInputs, State, VirtualAccountId};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// The job rests this many times as long as it has worked, so that it takes 2 % of a core.
const REST: u32 = 50;
/// The demand log must not turn over in one rest, also after the process was stalled.
const LONGEST_REST: Duration = Duration::from_secs(30);

/// What the stored needs of each pool were calculated from.
type Inputs = BTreeMap<(VirtualAccountId, LicenseId), NeedInputs>;

impl Service {
    pub(super) async fn summarize_needs(&self) {
        let mut known = Arc::new(Inputs::new());
        let mut seen = Weak::new();
        loop {
            self.next_turn().await;
            let state = self.state();
            if Weak::ptr_eq(&seen, &Arc::downgrade(&state)) {
                continue;
            }
            let began = Instant::now();
            let version = Arc::downgrade(&state);
            let earlier = known.clone();
            let result = tokio::task::spawn_blocking(move || changed_needs(&state, &earlier)).await;
            let rest = began.elapsed() * REST;
            match result {
                Ok((inputs, needs)) => {
                    if self.note_needs(&needs).await {
                        known = Arc::new(inputs);
                        seen = version;
                    }
                }
                Err(error) => tracing::error!(%error, "the need for floating seats could not be calculated"),
            }
            tokio::time::sleep(rest.min(LONGEST_REST)).await;
        }
    }

    /// Returns whether all are stored. They stay in order, because a final need closes the days before it.
    async fn note_needs(&self, needs: &[DayNeed]) -> bool {
        for chunk in needs.chunks(MAX_NEEDS) {
            if let Err(error) = self.upkeep(Command::NoteNeeds { needs: chunk.to_vec() }).await {
                tracing::info!(%error, "the need for floating seats could not be recorded; it is tried again");
                return false;
            }
        }
        true
    }
}

fn changed_needs(state: &State, known: &Inputs) -> (Inputs, Vec<DayNeed>) {
    let inputs: Inputs = state.need_inputs().collect();
    let changed = inputs.iter().filter(|(pool, present)| known.get(pool) != Some(present));
    let needs = changed.flat_map(|((va, license), _)| state.new_needs(*va, *license)).collect();
    (inputs, needs)
}
