//! The cases that operators meet, one by one.

use super::{Facts, Member, Step};
use raft::Leaving;
use std::collections::BTreeSet;

fn member(id: u64, name: &str) -> Member {
    Member {
        id,
        name: name.into(),
        witness: name == "w",
        replicates: true,
        here: true,
        seen: true,
        in_step: true,
        ..Member::default()
    }
}

/// A cluster from the view of `a`, which serves.
fn cluster(names: &[&str]) -> Facts {
    let members: Vec<Member> = names.iter().zip(1..).map(|(name, id)| member(id, name)).collect();
    let voters = members.iter().map(|m| m.id).collect();
    Facts { me: 1, members, voters: vec![voters], active: Some(1), deployed: true, ..Facts::default() }
}

fn vote(ids: &[u64]) -> Option<Step> {
    Some(Step::Vote(ids.iter().copied().collect()))
}

#[test]
fn an_absent_node_loses_its_vote_before_a_node_that_leaves() {
    let mut facts = cluster(&["a", "b", "w"]);
    facts.members[2].here = false;
    assert_eq!(facts.step(), None, "an absence alone changes nothing");
    facts.members[1].leaving = Leaving::Stops;
    assert_eq!(facts.step(), vote(&[1]));
    let mut facts = cluster(&["a", "b", "c"]);
    facts.members[1].leaving = Leaving::Ends;
    assert_eq!(facts.step(), None, "the two others are a majority");
}

#[test]
fn a_node_that_has_just_come_back_takes_over_only_after_its_first_answer_to_the_leader() {
    let mut facts = cluster(&["a", "b", "w"]);
    facts.members[1].unconfirmed = true;
    assert_eq!((facts.successor(), facts.tolerated()), (None, 0));
    assert!(!facts.is_well(&facts.members[1]));
    assert_eq!(facts.needed(1).unwrap(), "b is catching up");
}

#[test]
fn a_witness_votes_only_with_two_data_nodes() {
    let mut facts = cluster(&["a", "b", "w"]);
    facts.members[1].retired = true;
    assert_eq!(facts.step(), vote(&[1]));
    facts.members.remove(1);
    facts.voters = vec![BTreeSet::from([1])];
    assert_eq!(facts.step(), None);
    assert!(facts.votes_as_wanted(3), "its vote is as it should be");
    facts.members.push(member(4, "c"));
    assert_eq!(facts.step(), vote(&[1, 3, 4]), "both at once");
}

#[test]
fn why_a_node_cannot_leave_names_the_others() {
    let mut facts = cluster(&["a", "b", "w"]);
    assert_eq!(facts.needed(1), None);
    facts.members[1].trouble = Some("its clock is off".into());
    assert_eq!(facts.needed(1).unwrap(), "b has a problem: its clock is off");
    assert_eq!(cluster(&["a"]).needed(1).unwrap(), "there is no other data node");
}

#[test]
fn the_survivor_of_two_nodes_lacks_nothing_and_others_say_what_they_lack() {
    let mut pair = cluster(&["a", "b"]);
    assert!(pair.stakes().unwrap_err().to_string().contains("a quorum answers"));
    (pair.members[1].here, pair.active) = (false, None);
    let stakes = pair.stakes().unwrap();
    assert_eq!((stakes.others, stakes.lacks), (vec!["b".to_owned()], None));
    assert_eq!(pair.lost().unwrap().name, "b");
    assert!(pair.may_fence());
    assert!(Facts { voters: vec![BTreeSet::from([1, 2]), BTreeSet::from([1])], ..pair.clone() }.may_fence());

    let mut unseen = pair.clone();
    unseen.members[1].seen = false;
    let no_vote = Facts { voters: vec![BTreeSet::from([2])], ..pair.clone() };
    let mut differs = pair.clone();
    differs.members[0].differs = true;
    let mut of_three = Facts { active: None, ..cluster(&["a", "b", "w"]) };
    of_three.members[1..].iter_mut().for_each(|m| m.here = false);
    let joint = Facts { voters: vec![BTreeSet::from([1, 2]), BTreeSet::from([2])], ..pair.clone() };
    for (facts, why) in [
        (unseen, "has had no contact with b since it started"),
        (no_vote, "had no vote"),
        (Facts { learning: true, ..pair.clone() }, "has not copied all data yet"),
        (differs, "differed from that of the other nodes"),
        (joint, "could make changes without this node"),
        (of_three, "could make changes without this node"),
    ] {
        let lacks = facts.stakes().unwrap().lacks.unwrap();
        assert!(lacks.contains(why), "{lacks}");
        assert!(!facts.may_fence());
    }
    pair.members[0].trouble = Some("interface eth0 is down".into());
    assert!(!pair.may_fence(), "it may itself be disconnected");
    pair.members[0] = Member { witness: true, ..member(1, "w") };
    assert!(pair.stakes().unwrap_err().to_string().contains("a witness"));
    pair.members[0] = Member { replicates: false, ..member(1, "a") };
    assert!(pair.stakes().unwrap_err().to_string().contains("no data"));
}
