//! What the commands of products need before their subject carries them out.

use crate::basics::{InstanceId, MAX_NAME, MAX_TEXT, Refusal, inputs};
use crate::command::FirstRequest;
use crate::products::{Registered, Sender};
use crate::state::{Apply, Done, Outcome};

impl Apply<'_> {
    /// Checks what a product says about itself, and keeps it for the effects. `host` is that of `sender`, or `None`.
    pub fn take_sender(
        &mut self,
        id: InstanceId,
        number: u64,
        sender: &Sender,
        host: Option<&str>,
    ) -> Result<(), Refusal> {
        sender.address.iter().try_for_each(|address| inputs::text("address", address, MAX_NAME))?;
        let mut machines = sender.machine.iter().chain(&sender.former_machines);
        machines.try_for_each(|machine| inputs::text("machine", machine, MAX_NAME))?;
        sender.host.iter().try_for_each(|host| inputs::text("host", host, MAX_TEXT))?;
        self.source.clone_from(&sender.address);
        self.machine.clone_from(&sender.machine);
        self.former_machines.clone_from(&sender.former_machines);
        self.enforces = sender.enforces;
        self.ends_borrowing = sender.ends_borrowing;
        match host {
            Some("") => self.forget_host(id, number),
            host => self.host = host.map(Into::into),
        }
        Ok(())
    }

    /// Carries out the request that a registration has brought.
    pub(super) fn after_registration(&mut self, registered: Outcome, request: Option<&FirstRequest>) -> Outcome {
        // The leader may be about to end the leases of a known instance. Only a request of its own prevents that.
        let (&Outcome::Registered(Registered { instance, repeated: false, .. }), Some(request)) =
            (&registered, request)
        else {
            return registered;
        };
        self.settle_pools();
        // The registration holds even so. The product gets the refusal when it sends the request separately.
        self.first_request(instance, request).unwrap_or(registered)
    }

    fn first_request(
        &mut self,
        id: InstanceId,
        FirstRequest { number, digest, action, sender }: &FirstRequest,
    ) -> Done {
        // The leader has sent the host, because it could not know whether the instance needs it.
        let host = sender.host.as_deref().filter(|host| self.state.needs_host(id, host));
        self.take_sender(id, *number, sender, host)?;
        self.numbered(id, *number, digest, action, sender)
    }
}
