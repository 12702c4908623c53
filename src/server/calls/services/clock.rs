//! The clock of the active node: shows whether it is in doubt, and accepts it.

use crate::service::{Call, Service};
use license::{Action, Command, Millis, NewAlert, State};
use net::{AdminError, Kind};
use proto::admin::*;
use proto::{millis, time};
use tonic::Request;

impl proto::calls::Clock for Service {
    async fn show(&self, request: Request<()>) -> Result<ClockReading, AdminError> {
        let (call, ()) = Call::split(request)?;
        let state = self.state();
        call.permit(Action::Look, &state)?;
        Ok(reading(&state, self.now()))
    }

    async fn accept(&self, request: Request<AcceptClockRequest>) -> Result<ClockReading, AdminError> {
        let (call, asked) = Call::split(request)?;
        let time = asked.time.as_ref().and_then(millis).unwrap_or_default();
        let state = self.state();
        if !state.is_upgraded() && NewAlert::standstill(state.now(), self.now()).is_some() {
            return Err(AdminError::new(Kind::State, "the cluster's time cannot be set back during an upgrade")
                .run("ha upgrade --finish"));
        }
        self.change_server(&call, Action::ManageCluster, |_| Ok(Command::AcceptClock { time })).await?;
        Ok(reading(&self.state(), self.now()))
    }
}

fn reading(state: &State, now: Millis) -> ClockReading {
    let ahead = state.meta().clock_ahead;
    let stands_still = NewAlert::standstill(state.now(), now).is_some();
    let clock = if stands_still { now } else { state.now().plus(ahead) };
    ClockReading { state_time: time(state.now()), clock: time(clock), in_doubt: ahead > 0, stands_still }
}
