//! A registration that carries the first request of its instance.

use crate::basics::InstanceId;
use crate::command::Command;
use crate::products::Registered;
use crate::state::{Apply, Done, Outcome, State};

impl Apply<'_> {
    /// See [`Command::WithFirstRequest`].
    pub(super) fn register_and_request(&mut self, registration: &Command, request: &Command) -> Done {
        let registered = self.carry_out(registration)?;
        // The leader may be about to end the leases of a known instance. Only a request of its own prevents that.
        let Outcome::Registered(Registered { instance, repeated: false, .. }) = registered else {
            return Ok(registered);
        };
        self.settle_pools();
        let request = self.state.addressed(request, instance);
        // The registration holds even so. The product gets the refusal when it sends the request separately.
        Ok(self.carry_out(&request).unwrap_or(registered))
    }
}

impl State {
    /// The command that the leader would make of `request` if it knew the instance.
    fn addressed(&self, request: &Command, instance: InstanceId) -> Command {
        let inner = |command: &Command| Box::new(self.addressed(command, instance));
        match request {
            Command::WithSource { address, command } => {
                Command::WithSource { address: address.clone(), command: inner(command) }
            }
            Command::WithHost { host, command } if self.needs_host(instance, host) => {
                Command::WithHost { host: host.clone(), command: inner(command) }
            }
            Command::WithHost { command, .. } => *inner(command),
            Command::WithMachine { machine, command } => {
                Command::WithMachine { machine: machine.clone(), command: inner(command) }
            }
            Command::Enforcing { command } => Command::Enforcing { command: inner(command) },
            Command::Numbered { number, digest, action, sender, .. } => Command::Numbered {
                instance,
                number: *number,
                digest: *digest,
                action: action.clone(),
                sender: sender.clone(),
            },
            other => other.clone(),
        }
    }
}
