//! A license per device counts machines, and a borrowed seat can become a lease.

use super::policy::{Server, granted, holding, only, seats, short};
use fixtures::rig::*;
use license::*;
use proptest::prelude::*;

const MACHINES: [&str; 3] = ["lab-1", "lab-2", "lab-3"];
/// What newer agents send on these machines.
const NEW_HASHES: [&str; 3] = ["id-1", "id-2", "id-3"];

fn per_device() -> Server {
    Server::with(Policy { counted_by: CountedBy::Device, borrow_days: Some(30), ..seats() })
}

fn request(server: &Server, product: usize, count: u64, sender: Sender) -> Command {
    let instance = server.products[product];
    let action = authorize(&[("BASE", count)]);
    Command::Numbered { instance, number: server.number(product) + 1, digest: [0; 32], action, sender }
}

fn ask_on(server: &mut Server, product: usize, machine: &str, count: u64, sender: Sender) -> (u64, Option<Denial>) {
    let command = request(server, product, count, Sender { machine: Some(machine.into()), ..sender });
    short(&granted(server.run(command)))
}

fn borrowing() -> Sender {
    Sender { borrow_days: Some(3), ..holding(0) }
}

#[test]
fn the_users_of_one_machine_share_its_licenses() {
    let mut server = per_device();
    assert_eq!(server.ask(0, 10), (10, None), "an older agent has them by its serial number");
    assert_eq!(ask_on(&mut server, 0, "lab-1", 10, holding(0)), (10, None), "it keeps them after an update");
    assert_eq!(ask_on(&mut server, 1, "lab-1", 10, holding(0)), (10, None));
    assert_eq!(ask_on(&mut server, 2, "lab-2", 1, holding(0)), (0, only(0)));
    assert_eq!(ask_on(&mut server, 1, "lab-2", 10, holding(0)), (0, only(0)), "a renamed clone takes nothing along");
    assert_eq!(server.in_use(), 10);
}

/// The request of a newer agent on the machine that older ones call `former`.
fn updated(former: &str, sender: Sender) -> Sender {
    Sender { former_machines: vec![former.into()], ..sender }
}

#[test]
fn old_and_new_agents_of_one_machine_share_its_licenses() {
    let mut server = per_device();
    for product in [0, 1, 2] {
        assert_eq!(ask_on(&mut server, product, "old", 10, holding(0)), (10, None));
    }
    assert_eq!(ask_on(&mut server, 0, "new", 10, updated("old", holding(10))), (10, None));
    assert_eq!(ask_on(&mut server, 3, "old", 10, holding(0)), (10, None), "an older agent that starts later");
    for product in [0, 3] {
        server.send(product, server.number(product) + 1, &[], holding(0));
        server.run(Command::RemoveInstance { instance: server.products[product] });
    }
    assert_eq!(ask_on(&mut server, 1, "old", 10, holding(10)), (10, None), "without the newer agent");
    assert_eq!(ask_on(&mut server, 2, "other", 10, holding(10)), (0, only(0)));
    assert_eq!(server.in_use(), 10);
}

#[test]
fn the_licenses_of_removed_products_follow_their_machine() {
    for sender in [borrowing(), holding(0)] {
        let mut server = per_device();
        ask_on(&mut server, 0, "old", 10, sender);
        server.run(Command::RemoveInstance { instance: server.products[0] });
        assert_eq!(ask_on(&mut server, 1, "new", 10, holding(0)).0, 0);
        assert_eq!(ask_on(&mut server, 1, "new", 10, updated("old", holding(0))), (10, None));
        assert_eq!(server.in_use(), 10);
        ask_on(&mut server, 1, "new", 0, updated("old", holding(0)));
        assert_eq!(server.in_use(), 10, "they are still borrowed or held back");
    }
}

#[test]
fn a_former_machine_changes_nothing_in_other_virtual_accounts_or_for_serial_numbers() {
    let mut server = per_device();
    server.give_lab(5, None);
    for product in [0, 1] {
        server.join_lab(product);
        assert_eq!(ask_on(&mut server, product, "old", 5, holding(0)), (5, None));
    }
    assert_eq!(ask_on(&mut server, 2, "new", 2, updated("old", holding(0))), (2, None));
    assert_eq!(ask_on(&mut server, 0, "old", 5, holding(5)), (5, None));
    assert_eq!(server.ask(3, 3), (3, None));
    ask_on(&mut server, 2, "new", 2, updated("SN3", holding(2)));
    assert_eq!(server.in_use(), 10);
}

#[test]
fn a_request_with_former_machines_succeeds_during_an_upgrade() {
    let mut server = Server::of_version(OLDEST_DATA_VERSION, Policy { counted_by: CountedBy::Device, ..seats() });
    let sender = Sender { machine: Some("new".into()), ..holding(0) };
    let logged = server.state.for_log(request(&server, 0, 1, updated("old", sender.clone()))).unwrap();
    assert_eq!(logged, server.state.for_log(request(&server, 0, 1, sender)).unwrap());
    assert_eq!(short(&granted(server.run(logged))), (1, None));
}

#[test]
fn a_returned_seat_becomes_a_lease_before_a_waiter_can_take_it() {
    let mut server = Server::with(Policy { borrow_days: Some(30), ..seats() });
    server.ask_as(0, &[("BASE", 10)], borrowing());
    server.ask_as(1, &[("BASE", 1)], Sender { waits: true, ..holding(0) });
    let command = request(&server, 0, 10, Sender { ends_borrowing: true, ..holding(0) });
    assert_eq!(short(&granted(server.run(command))), (10, None));
    let holder = server.state.instance(server.products[0]).unwrap();
    assert_eq!((holder.borrowed().count(), holder.leased().count(), holder.away_until), (0, 1, Millis(0)));
    assert_eq!(server.state.waiters().count(), 1);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    /// The manual: all products on one machine share a license, whatever their agents, and the hard limit holds.
    #[test]
    fn the_pool_counts_the_highest_count_of_each_machine(
        steps in prop::collection::vec((0..8u8, 0..4usize, 0..3usize, 0..8u64, any::<bool>()), 50),
    ) {
        let mut server = per_device();
        // The machine and the count of each product, and then of the removed ones that have borrowed.
        let mut held = vec![(0, 0); 4];
        for (key, (what, product, machine, count, is_updated)) in (100..).zip(steps) {
            let instance = server.products[product];
            if what == 0 {
                if server.state.instance(instance).unwrap().borrowed().next().is_some() {
                    held.push(held[product]);
                }
                server.run(Command::RemoveInstance { instance });
                // Nothing but a borrowed seat may outlast it here.
                let license = server.base();
                server.run(Command::FreeSeat { instance, license });
                held[product].1 = 0;
                let certificate = IdCertificate { serial: [key; 16], ..Rig::new().certificate(key.into()) };
                let Outcome::Registered(new) = server.run(register(server.token, key.into(), certificate)) else { panic!() };
                server.products[product] = new.instance;
            } else {
                let sender = if what == 1 { borrowing() } else { holding(0) };
                let (granted, denial) = if is_updated {
                    ask_on(&mut server, product, NEW_HASHES[machine], count, updated(MACHINES[machine], sender))
                } else {
                    ask_on(&mut server, product, MACHINES[machine], count, sender)
                };
                let others = held.iter().enumerate().filter(|(other, on)| *other != product && on.0 == machine);
                let is_covered = others.map(|(_, on)| on.1).max() >= Some(count);
                prop_assert!(!is_covered || !denial.is_some_and(Denial::is_shortage), "its machine has them");
                held[product] = (machine, granted);
            }
            let highest = |machine| held.iter().filter(|on| on.0 == machine).map(|on| on.1).max().unwrap_or(0);
            prop_assert_eq!(server.in_use(), (0..MACHINES.len()).map(highest).sum::<u64>());
            prop_assert!(server.in_use() <= 10);
        }
    }
}
