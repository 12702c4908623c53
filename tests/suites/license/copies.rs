//! Two running copies of a product are noticed. One product is never mistaken for two.

use super::policy::{Server, granted};
use fixtures::rig::device;
use license::*;
use proptest::prelude::*;
use std::assert_matches;

/// What a product stores.
#[derive(Clone, Copy, Default)]
struct Folder {
    number: u64,
    link: Link,
}

impl Folder {
    fn attempt(self, server: &mut Server) -> Outcome {
        server.send(0, self.number + 1, &[("BASE", 3)], Sender { link: Some(self.link), ..Sender::default() })
    }

    /// Sends a request until it has an outcome, as an agent does.
    fn contact(&mut self, server: &mut Server) -> Option<Reason> {
        match self.attempt(server) {
            Outcome::Refused(Refusal { reason: Reason::StaleRequest { current }, .. }) => {
                self.number = current;
                self.contact(server)
            }
            Outcome::Refused(refusal) => Some(refusal.reason),
            outcome => {
                *self = Self { number: self.number + 1, link: granted(outcome).link.unwrap() };
                None
            }
        }
    }
}

fn alerts(server: &Server) -> Vec<AlertKey> {
    server
        .state
        .alerts()
        .map(|alert| alert.key.clone())
        .filter(|key| key.kind == AlertKind::DuplicateInstance)
        .collect()
}

/// Copies a product, and lets the copies contact the server in this order.
fn copied(copies: Copies, order: &[usize]) -> (Server, [Folder; 2]) {
    let (mut server, mut folder) = (Server::with(Policy { copies, ..Policy::default() }), Folder::default());
    folder.contact(&mut server);
    let mut folders = [folder; 2];
    for copy in order {
        folders[*copy].contact(&mut server);
    }
    (server, folders)
}

#[test]
fn copies_are_noticed_when_each_has_had_two_contacts_and_the_first_has_come_back() {
    for bits in 0..128usize {
        let order: Vec<usize> = (0..7).map(|n| bits >> n & 1).collect();
        let both_twice = (1..=7).find(|n| [0, 1].iter().all(|c| order[..*n].iter().filter(|o| *o == c).count() >= 2));
        let (before, after) = order.split_at(both_twice.unwrap_or(7));
        assert_eq!(alerts(&copied(Copies::Warn, &before[..before.len() - 1]).0), [], "{order:?}");
        // If the first one has not come back yet, this is what a restored backup looks like.
        let came_back = before.windows(2).filter(|pair| pair[0] != pair[1]).count() >= 2;
        if both_twice.is_some() && (came_back || after.contains(&order[0])) {
            assert_eq!(alerts(&copied(Copies::Warn, if came_back { before } else { &order }).0).len(), 1, "{order:?}");
        }
    }
}

#[test]
fn a_fork_with_one_side_that_goes_on_is_only_an_event() {
    let forks = |order| {
        let (server, _) = copied(Copies::Warn, order);
        (server.state.events(0).filter(|event| event.kind == "instance-forked").count(), alerts(&server).len())
    };
    assert_eq!([forks(&[0, 0, 0]), forks(&[0, 0, 1, 1, 1])], [(0, 0), (1, 0)]);
}

#[test]
fn the_policy_says_what_happens_to_copies() {
    assert_eq!(copied(Copies::Warn, &[0, 1, 0, 1]).0.in_use(), 3);
    let (mut server, _) = copied(Copies::CountBoth, &[0, 1, 0, 1]);
    assert_eq!(server.in_use(), 6);
    server.ask_as(0, &[("BASE", 7)], Sender::default());
    assert_eq!(server.in_use(), 14);
    server.run(Command::RemoveInstance { instance: server.products[0] });
    assert_eq!((server.in_use(), alerts(&server)), (0, vec![]));

    let (mut server, [mut first, _]) = copied(Copies::RegisterAgain, &[0, 1, 0, 1]);
    assert_eq!((first.contact(&mut server), server.in_use()), (Some(Reason::InstanceUnknown), 0));
    server.run(Command::AcknowledgeAlert { key: alerts(&server).remove(0) });
    assert_eq!(alerts(&server), []);
}

#[test]
fn each_device_of_a_cluster_has_its_own_chain() {
    let mut server = Server::with(Policy::default());
    server.register(0, 1, vec![device(9)]);
    let from = |n: u64, link| Sender {
        link: Some(link),
        device: Some(Box::new(Udi::clone(&device(n).udi))),
        ..Sender::default()
    };
    let mut links = [server.ask_as(0, &[], from(0, Link::default())).link.unwrap(); 2];
    for turn in [0, 1, 0, 1, 0, 1] {
        links[turn] = server.ask_as(0, &[], from(turn as u64 * 9, links[turn])).link.unwrap();
    }
    assert_eq!(alerts(&server), []);
    assert_matches!(server.send(0, 99, &[], from(8, links[0])), Outcome::Refused(_), "it is not its device");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn lost_answers_late_requests_and_restored_backups_raise_no_alarm(steps in prop::collection::vec((0..10u8, any::<prop::sample::Index>()), 60)) {
        let (mut server, mut folder) = (Server::with(Policy::default()), Folder::default());
        let (mut backups, mut servers, mut late) = (vec![folder], vec![server.clone()], vec![folder]);
        for (what, which) in steps {
            match what {
                0 | 1 => _ = folder.attempt(&mut server),
                2 => _ = which.get(&late).attempt(&mut server),
                3 => {
                    backups.truncate(which.index(backups.len()) + 1);
                    folder = backups[backups.len() - 1];
                    // No request is on its way as long as a restore takes.
                    late = vec![folder];
                }
                4 => {
                    let ids = server.state.meta().last_id;
                    server = which.get(&servers).clone();
                    server.run(Command::SkipIds { ids: ids - server.state.meta().last_id + 1 });
                    late = vec![folder];
                }
                _ => {
                    late.push(folder);
                    prop_assert_eq!(folder.contact(&mut server), None);
                    backups.push(folder);
                    servers.push(server.clone());
                }
            }
            prop_assert_eq!(alerts(&server), []);
        }
    }
}
