//! Decides what a node without data does, from the greetings of its peers.
//!
//! A node that has lost its disk looks like a new one. So only the first peer founds a cluster, and only when every
//! peer says that it has no data. A majority would not do: the silent one may have the only copy.

use config::FIRST_NAME;
use proto::pairing::Greeting;
use std::collections::BTreeSet;

#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    Found,
    /// At the active node with this address.
    Join(String),
    /// With the reason.
    Wait(String),
}

/// `answers` has one entry for each peer, also for this node: its greeting, or why there is none.
#[must_use]
pub fn step(own: &Greeting, answers: &[Result<Greeting, String>]) -> Step {
    let heard: Vec<&Greeting> = answers.iter().flatten().collect();
    if heard.iter().any(|peer| peer.public_address == own.public_address && peer.process != own.process) {
        return Step::Wait(format!("another machine answers at {}; give each node its own `host`", own.public_address));
    }
    let members: Vec<&Greeting> = heard.iter().copied().filter(|peer| !peer.cluster_id.is_empty()).collect();
    if let Some(first) = members.first() {
        if let Some(other) = members.iter().find(|other| other.cluster_id != first.cluster_id) {
            return Step::Wait(two_clusters(&first.public_address, &other.public_address));
        }
        return match members.iter().find(|member| member.active) {
            Some(active) => Step::Join(active.public_address.clone()),
            None => Step::Wait(format!(
                "{} has the data of a cluster, but no active node answers; run `licraft ha status` there{}",
                first.public_address,
                answers.iter().filter_map(|answer| Some(format!(". {}", answer.as_ref().err()?))).collect::<String>()
            )),
        };
    }
    let problem =
        |answer: &Result<_, String>| answer.as_ref().map_or_else(|why| Some(why.clone()), |p| differs(own, p));
    let problems: BTreeSet<String> = answers.iter().filter_map(problem).collect();
    if !problems.is_empty() {
        return Step::Wait(Vec::from_iter(problems).join(". "));
    }
    match (unfit(&heard), own.peers.first()) {
        (Some(why), _) => Step::Wait(why),
        (None, Some(first)) if *first != own.public_address => {
            Step::Wait(format!("{first} has not founded the cluster yet; `licraft ha status` there says why"))
        }
        (None, _) => Step::Found,
    }
}

#[must_use]
pub fn two_clusters(one: &str, other: &str) -> String {
    format!("{one} and {other} belong to two clusters; stop the wrong one, and move its data directory away")
}

fn differs(own: &Greeting, peer: &Greeting) -> Option<String> {
    let address = &peer.public_address;
    let (ours, theirs) = (own.peers.first()?, peer.peers.first().unwrap_or(address));
    let (key, what) = if ours != theirs {
        ("`cluster.peers`", format!("there are two founders: {address} lists {theirs} first, and this node {ours}"))
    } else if BTreeSet::from_iter(&own.peers) != BTreeSet::from_iter(&peer.peers) {
        ("`cluster.peers`", format!("{address} lists {}", peer.peers.join(", ")))
    } else if own.addresses != peer.addresses {
        ("`cluster.name` and `cluster.vip`", format!("{address} would serve at {}", peer.addresses.join(", ")))
    } else {
        return None;
    };
    Some(format!("{what}; give all nodes the same {key}"))
}

/// Why a cluster of these nodes would stay half formed. The founder comes first.
fn unfit(all: &[&Greeting]) -> Option<String> {
    let (founder, others) = all.split_first()?;
    if !others.is_empty() && others.iter().all(|peer| peer.witness) {
        return Some("a cluster needs two data nodes; correct `role`".into());
    }
    if let Some(old) = others.iter().find(|peer| peer.data_version < founder.data_version) {
        return Some(format!("{} has an older binary; install the same one on all nodes", old.public_address));
    }
    let mut names = BTreeSet::from([if founder.name.is_empty() { FIRST_NAME } else { &founder.name }]);
    let twin = others.iter().find(|peer| !peer.name.is_empty() && !names.insert(&peer.name))?;
    Some(format!("two nodes are called {}; change `name` on {}", twin.name, twin.public_address))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    const PEERS: [&str; 3] = ["a", "b", "c"];

    fn empty(address: &str) -> Greeting {
        Greeting { public_address: address.into(), peers: PEERS.map(Into::into).to_vec(), ..Greeting::default() }
    }

    #[test]
    fn only_the_first_peer_founds_and_only_if_all_say_that_they_are_empty() {
        for (own, case) in PEERS.into_iter().flat_map(|own| (0..64).map(move |case| (own, case))) {
            let answers = [0, 1, 2].map(|i| match (case >> (2 * i)) & 3 {
                0 => Ok(empty(PEERS[i])),
                1 => Err("silent".to_owned()),
                kind => Ok(Greeting { cluster_id: "one".into(), active: kind == 3, ..empty(PEERS[i]) }),
            });
            let step = step(&empty(own), &answers);
            assert_eq!(step == Step::Found, (own, case) == ("a", 0), "{answers:?}");
            assert_eq!(matches!(step, Step::Join(_)), answers.iter().flatten().any(|peer| peer.active));
        }
    }

    #[test]
    fn peers_that_do_not_fit_together_found_nothing() {
        let waits = |says: &str, change: fn(&mut [Greeting; 3])| {
            let mut all = PEERS.map(empty);
            change(&mut all);
            let step = step(&empty("a"), &all.map(Ok));
            assert_matches!(&step, Step::Wait(why) if why.contains(says));
        };
        waits("another machine answers at a", |all| all[0].process = "copy".into());
        waits("two founders", |all| all[1].peers.reverse());
        waits("b lists a, b;", |all| all[1].peers.truncate(2));
        waits("would serve at x", |all| all[1].addresses.push("x".into()));
        waits("two data nodes", |all| (all[1].witness, all[2].witness) = (true, true));
        waits("b has an older binary", |all| all[0].data_version = 1);
        waits("two nodes are called primary-node", |all| all[2].name = FIRST_NAME.into());
        waits("two clusters", |all| (all[1].cluster_id, all[2].cluster_id) = ("one".into(), "two".into()));
    }
}
