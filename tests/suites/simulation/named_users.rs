//! A named-user license stays with its user. Four people, each with two machines, try to take turns with two licenses.

use crate::products::{License, drive_patiently, now, open};
use crate::world::World;
use agent::{Call, LicenseCount};
use anyhow::{Result, ensure};
use futures::future::try_join_all;
use std::cell::RefCell;
use std::collections::BTreeSet;
use tokio::time::sleep;

pub const NAMED: License = License { tag: "NAMED", quantity: 2 };
const USERS: [&str; 4] = ["ann", "bob", "eve", "joe"];

struct Office<'a> {
    world: &'a World,
    token: &'a str,
    /// The users who have ever had the license.
    granted: RefCell<BTreeSet<&'static str>>,
}

/// The users work until `faults` ends.
pub async fn check_during(world: &World, token: &str, faults: impl Future<Output = Result<()>>) -> Result<()> {
    let office = Office { world, token, granted: RefCell::default() };
    tokio::select! {
        biased;
        result = faults => result?,
        result = try_join_all(USERS.map(|user| office.work(user))) => drop(result?),
    }
    let granted = office.granted.take();
    ensure!(granted.len() as u64 == NAMED.quantity, "only {granted:?} have got {}", NAMED.tag);
    Ok(())
}

impl Office<'_> {
    async fn work(&self, user: &'static str) -> Result<()> {
        let mut machines = Vec::new();
        for name in ["desktop", "laptop"] {
            let machine = RefCell::new(open(self.world, &[&format!("sn={name}-{user}"), &format!("user={user}")])?);
            let registration = Call::Register { token: self.token.to_owned(), new_key: false };
            drive_patiently(self.world, &machine, registration, None).await?;
            machines.push(machine);
        }
        loop {
            // Some first grants fall into a failover.
            sleep(self.world.millis(2_000, 15_000)).await;
            let machine = self.world.pick(&machines);
            let license = LicenseCount { tag: NAMED.tag.into(), count: 1 };
            drive_patiently(self.world, machine, Call::Request(vec![license]), None).await?;
            let is_granted = machine.borrow().status(now()).count(NAMED.tag) > 0;
            self.check(user, is_granted)?;
            sleep(self.world.millis(100, 2_000)).await;
            drive_patiently(self.world, machine, Call::Request(Vec::new()), None).await?;
        }
    }

    fn check(&self, user: &'static str, is_granted: bool) -> Result<()> {
        let mut granted = self.granted.borrow_mut();
        ensure!(is_granted || !granted.contains(user), "{user} has lost {}", NAMED.tag);
        if is_granted {
            granted.insert(user);
        }
        ensure!(granted.len() as u64 <= NAMED.quantity, "{granted:?} have had {} {}", NAMED.quantity, NAMED.tag);
        Ok(())
    }
}
