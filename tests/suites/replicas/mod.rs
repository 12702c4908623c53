//! Single rules of the crate `raft`, with replicas in one process. The simulation has the random faults.

mod clock;
mod sim;
mod timing;

use license::{BatchAuth, Seal};
use license::{Command, Member, Millis, Outcome, Request, RequestId, Stamp};
use openraft::EntryPayload;
use raft::Ballot;
use raft::*;
use sim::*;
use std::assert_matches;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use store::{Batch, Entry, Envelope, LeaderId, LogId, NodeInfo, Vote, write_snapshot};
use tokio::io::AsyncReadExt;

async fn create(sim: &Sim, name: &str) -> Result<Outcome, ProposeError> {
    let active = sim.active().await;
    sim.nodes[&active].replica.ledger().propose(0, "tester", request_account(name)).await
}

fn check_told(sim: &Sim, told: &BTreeMap<String, u64>) {
    for (id, node) in &sim.nodes {
        let state = node.store.state();
        for (name, account) in told {
            let found = state.account_by_name(name).map(|a| a.id.0);
            assert_eq!(found, Some(*account), "node {id} lost or changed the acknowledged account {name}");
        }
        assert!(state.check().is_empty(), "node {id}: {:?}", state.check());
    }
}

/// Renewals of seats depend on this.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_is_confirmed_without_a_log_entry_and_only_by_a_quorum() {
    let sim = Sim::form(1, 3, &[3]).await;
    let active = sim.active().await;
    let (replica, others) = (sim.nodes[&active].replica.clone(), [3 - active, 3]);
    let before = replica.status().last_log.unwrap();
    for _ in 0..20 {
        replica.ledger().confirm().await.unwrap();
    }
    assert!(replica.status().last_log.unwrap() < before + 10, "only the node's own work is in the log");
    // Its lease is still valid.
    sim.net.isolate(active, &others);
    replica.ledger().confirm().await.unwrap_err();
    sim.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_switchover_dismisses_those_who_wait_for_a_heartbeat() {
    let sim = Sim::form(1, 3, &[3]).await;
    let active = sim.active().await;
    let replica = sim.nodes[&active].replica.clone();
    let ledger = replica.ledger();
    let (result, mut early) = tokio::sync::oneshot::channel();
    let renewal = async { result.send(ledger.confirm().await).unwrap() };
    let remove_address = async { assert_matches!(early.try_recv(), Ok(Err(ProposeError::NotActive { .. }))) };
    futures::future::join(renewal, replica.transfer_to(3 - active, remove_address)).await.1.unwrap();
    sim.end().await;
}

/// With one thread, no other task runs between the polls.
#[tokio::test]
async fn a_caller_that_is_polled_again_at_once_still_lets_others_join_its_batch() {
    let sim = Sim::form(1, 3, &[3]).await;
    let replica = sim.nodes[&sim.active().await].replica.clone();
    let ledger = replica.ledger();
    let propose = |name| ledger.propose(0, "tester", request_account(name));
    // A lone caller would not wait at all.
    futures::future::try_join_all(["a", "b", "c", "d"].map(propose)).await.unwrap();
    let batches = || replica.proposer_stats().batches.load(std::sync::atomic::Ordering::Relaxed);
    let before = batches();
    let mut first = Box::pin(propose("first"));
    for _ in 0..2 {
        assert!(futures::poll!(&mut first).is_pending());
    }
    assert_eq!(batches(), before);
    first.await.unwrap();
    sim.end().await;
}

#[tokio::test]
async fn changes_of_groups_take_turns_and_other_commands_pass_them() {
    let sim = Sim::form(1, 3, &[3]).await;
    let replica = sim.nodes[&sim.active().await].replica.clone();
    let ledger = replica.ledger();
    let batches = || replica.proposer_stats().batches.load(std::sync::atomic::Ordering::Relaxed);
    let before = batches();
    let changes = (0..16).map(|id| ledger.propose(0, "tester", Command::DeleteGroup { group: license::GroupId(id) }));
    let other = async { ledger.propose(0, "tester", request_account("other")).await.map(|_| batches() - before) };
    let (outcomes, ahead) = futures::future::try_join(futures::future::try_join_all(changes), other).await.unwrap();
    assert_eq!(outcomes.len(), 16);
    assert!(batches() - before >= 16 && ahead < 8, "{} batches, {ahead} before the other command", batches() - before);
    sim.end().await;
}

/// The witness has the longest log, and the node that has written it is gone. Only the witness can
/// win, and it must hand over.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_witness_with_the_longest_log_hands_over() {
    let mut sim = Sim::form(1, 3, &[3]).await;
    create(&sim, "before").await.unwrap();
    sim.converge().await;
    assert_eq!(sim.active().await, 1);
    // Node 2 does not receive the entries that 1 and 3 commit.
    sim.net.isolate(2, &[1, 2, 3]);
    let mut told = BTreeMap::new();
    for n in 0..20 {
        let name = format!("missed {n}");
        let Outcome::Created(id) = create(&sim, &name).await.unwrap() else { panic!("not created") };
        told.insert(name, id);
    }
    sim.net.heal();
    sim.net.isolate(1, &[1, 2, 3]);
    sim.stop(1).await;
    sim.until("node 2 serves", Duration::from_secs(30), |s| s.nodes[&2].replica.guard().serving_until().is_some())
        .await;
    assert_eq!(sim.nodes[&3].replica.guard().serving_until(), None, "a witness serves");
    assert_matches!(
        sim.nodes[&3].replica.ledger().propose(0, "tester", request_account("x")).await,
        Err(ProposeError::NotActive { .. })
    );
    create(&sim, "after").await.unwrap();
    check_told(&sim, &told);
    sim.end().await;
}

/// After a restart, a voter no longer knows whose lease it has promised, and must not help to elect another leader
/// during this lease. It has no contact with its leader, so only this rule can make it refuse.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restarted_voter_takes_part_in_no_election_for_one_lease() {
    let mut sim = Sim::form(1, 3, &[]).await;
    let active = sim.active().await;
    create(&sim, "one").await.unwrap();
    sim.converge().await;
    let voter = (1..=3).find(|id| *id != active).unwrap();
    let rival = (1..=3).find(|id| *id != active && *id != voter).unwrap();
    sim.net.isolate(voter, &[1, 2, 3]);
    let (term, last) = {
        let metrics = sim.nodes[&active].replica.raft_metrics();
        let m = metrics.borrow();
        (m.current_term + 5, m.last_applied)
    };
    let mut ballot = Ballot::new(Vote::new(term, rival), last);
    // On a busy machine, the answers may come after this time. Then they prove nothing.
    let within_the_lease = 'tried: {
        for _ in 0..20 {
            sim.stop(voter).await;
            let started = Instant::now();
            sim.start(voter).await;
            let inbound = sim.net.inbound(voter).unwrap();
            let answers = [inbound.pre_vote(rival, ballot.clone()).await, inbound.vote(rival, ballot.clone()).await];
            if started.elapsed() < sim.timings.lease() {
                break 'tried Some(answers);
            }
            ballot.vote.leader_id.term += 1;
        }
        None
    };
    for answer in within_the_lease.expect("no restart was quick enough") {
        assert_matches!(answer, Err(PeerError::Refused(Refusal::JustStarted)));
    }
    let inbound = sim.net.inbound(voter).unwrap();
    let deadline = Instant::now() + Duration::from_secs(5);
    while !inbound.vote(rival, ballot.clone()).await.is_ok_and(|reply| reply.vote_granted) {
        assert!(Instant::now() < deadline, "the hold does not end");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    sim.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restarted_leader_does_not_serve_with_its_old_vote() {
    let mut sim = Sim::form(3, 1, &[]).await;
    for n in 0..50 {
        create(&sim, &format!("a{n}")).await.unwrap();
    }
    let term = sim.nodes[&1].replica.roles().borrow().term;
    sim.stop(1).await;
    sim.start(1).await;
    let replica = sim.nodes[&1].replica.clone();
    let (guard, metrics) = (replica.guard(), replica.raft_metrics());
    loop {
        let serving = guard.serving_until().is_some();
        let now = metrics.borrow().current_term;
        assert!(!serving || now > term, "it serves in the term of a leadership that ended with the process");
        if serving {
            break;
        }
        tokio::task::yield_now().await;
    }
    sim.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_without_its_store_starts_no_election_before_it_has_the_newest_membership() {
    // In most of the log, node 1 is the only voter.
    let mut sim = Sim::form(4, 1, &[]).await;
    for n in 0..400 {
        create(&sim, &format!("a{n}")).await.unwrap();
    }
    sim.start(2).await;
    let joined = sim.nodes[&1].replica.membership().add_voter(2, info(2, false), Duration::from_secs(5), |_, _| {});
    joined.await.unwrap();
    sim.until("node 1 knows node 2", Duration::from_secs(5), |s| {
        s.nodes[&1].replica.status().peers.iter().all(|peer| peer.trouble.is_none())
    })
    .await;
    sim.nodes[&1].replica.transfer_to(2, async {}).await.unwrap();
    sim.until("node 2 serves", Duration::from_secs(30), |s| s.nodes[&2].replica.guard().serving_until().is_some())
        .await;
    sim.nodes[&2].replica.membership().set_voters([2].into()).await.unwrap();
    for round in 0..5 {
        sim.net.weather(0, 0);
        sim.stop(1).await;
        sim.stop(2).await;
        // This leader does not have the data of node 1, as in a new epoch.
        sim.start(2).await;
        sim.active().await;
        let term = sim.nodes[&2].replica.raft_metrics().borrow().current_term;
        // The network is slow, so node 1 has only a part of the log for a while.
        sim.net.weather(0, 40);
        sim.start_anew(1).await;
        create(&sim, &format!("b{round}")).await.unwrap();
        sim.until("node 1 has this part", Duration::from_secs(5), |s| {
            let last = s.nodes[&2].replica.status().last_applied;
            s.nodes[&1].replica.status().last_applied == last
        })
        .await;
        assert!(sim.nodes[&1].replica.learning());
        for (id, node) in &sim.nodes {
            let now = node.replica.raft_metrics().borrow().current_term;
            assert_eq!(now, term, "round {round}: node {id} saw another election");
        }
    }
    sim.net.weather(0, 0);
    // When it has its vote again, it is a normal member.
    sim.nodes[&2].replica.membership().set_voters([1, 2].into()).await.unwrap();
    tokio::time::timeout(Duration::from_secs(5), sim.nodes[&1].replica.until_votes()).await.unwrap().unwrap();
    assert!(!sim.nodes[&1].replica.learning());
    sim.until("node 2 knows node 1", Duration::from_secs(5), |s| {
        s.nodes[&2].replica.status().peers.iter().all(|peer| peer.trouble.is_none())
    })
    .await;
    sim.nodes[&2].replica.transfer_to(1, async {}).await.unwrap();
    sim.until("node 1 serves", Duration::from_secs(5), |s| s.nodes[&1].replica.guard().serving_until().is_some()).await;
    sim.converge().await;
    sim.end().await;
}

/// Starts a change of the voters on node 1, as a caller that goes away before the second step.
async fn interrupt_change(sim: &Sim, wanted: Vec<u64>) {
    let membership = sim.nodes[&1].replica.membership();
    sim.net.cut(1, 2);
    sim.net.cut(1, 3);
    tokio::select! {
        result = membership.set_voters(wanted.into_iter().collect()) => panic!("ended without a quorum: {result:?}"),
        () = sim.until("the first step", Duration::from_secs(5), |_| membership.voter_sets().len() == 2) => {}
    }
    sim.net.heal();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failover_needs_the_old_voters_until_the_end_of_a_change_is_committed() {
    let sim = Sim::form(1, 3, &[3]).await;
    let membership = sim.nodes[&1].replica.membership();
    interrupt_change(&sim, vec![1, 2]).await;
    create(&sim, "commits the first step").await.unwrap();
    sim.net.cut(1, 2);
    let meanwhile = async {
        sim.until("the second step", Duration::from_secs(5), |_| membership.voter_sets().len() == 1).await;
        assert_eq!(membership.voter_sets_for_failover(), [[1, 2, 3].into(), [1, 2].into()]);
        sim.net.heal();
    };
    tokio::join!(membership.finish_change(), meanwhile).0.unwrap();
    sim.until("its commit", Duration::from_secs(5), |_| membership.voter_sets_for_failover() == [[1, 2].into()]).await;
    sim.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_change_of_the_voters_is_completed_also_by_another_leader() {
    // A leader undoes a change that would take its own vote.
    for (next_leader, wanted, result) in
        [(1, vec![1, 2], vec![1, 2]), (2, vec![1, 2], vec![1, 2]), (2, vec![1], vec![1, 2, 3])]
    {
        let sim = Sim::form(1, 3, &[3]).await;
        let first = sim.nodes[&1].replica.clone();
        interrupt_change(&sim, wanted).await;
        if next_leader == 2 {
            sim.until("all nodes know it", Duration::from_secs(5), |s| {
                s.nodes[&2].replica.membership().voter_sets().len() == 2
            })
            .await;
            first.transfer_to(2, async {}).await.unwrap();
        }
        let leader = sim.nodes[&next_leader].replica.clone();
        sim.until("the leader", Duration::from_secs(5), |_| leader.guard().serving_until().is_some()).await;
        leader.membership().finish_change().await.unwrap();
        assert_eq!(leader.membership().voter_sets(), [result.into_iter().collect()]);
        create(&sim, "after").await.unwrap();
        sim.end().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_planned_hand_over_loses_nothing() {
    let sim = Sim::form(1, 3, &[3]).await;
    let told = create(&sim, "kept").await.unwrap();
    let Outcome::Created(id) = told else { panic!("{told:?}") };
    sim.converge().await;
    let first = sim.nodes[&1].replica.clone();
    assert!(first.transfer_to(3, async {}).await.is_err(), "handed over to a witness");
    let gap = first.transfer_to(2, async {}).await.unwrap();
    println!("handed over in {gap:?}");
    sim.until("node 2 serves", Duration::from_secs(30), |s| s.nodes[&2].replica.guard().serving_until().is_some())
        .await;
    assert_matches!(first.ledger().propose(0, "tester", request_account("x")).await,
        Err(ProposeError::NotActive { active: Some(name) }) if name == "node-2");
    check_told(&sim, &BTreeMap::from([("kept".to_owned(), id)]));
    sim.end().await;
}

/// With one thread, the command cannot be committed during its first poll.
#[tokio::test]
async fn a_caller_that_goes_away_delays_no_other() {
    let sim = Sim::form(1, 1, &[]).await;
    let ledger = sim.nodes[&1].replica.ledger();
    {
        let mut gone = std::pin::pin!(ledger.propose(0, "tester", request_account("gone")));
        assert!(futures::poll!(gone.as_mut()).is_pending());
    }
    create(&sim, "next").await.unwrap();
    let state = sim.nodes[&1].store.state();
    assert!(["gone", "next"].iter().all(|name| state.account_by_name(name).is_some()));
    sim.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_after_a_burst_does_not_wait_for_callers_that_do_not_return() {
    let sim = Sim::form(1, 1, &[]).await;
    let ledger = sim.nodes[&1].replica.ledger();
    for round in 0..10 {
        let create = |name: usize| ledger.propose(0, "tester", request_account(&format!("account-{round}-{name}")));
        futures::future::try_join_all((1..=32).map(create)).await.unwrap();
        let alone = tokio::time::timeout(Duration::from_secs(30), create(0)).await.expect("it still waits");
        assert_matches!(alone, Ok(Outcome::Created(_)));
    }
    sim.end().await;
}

/// With one thread, the command cannot be committed during its first poll.
#[tokio::test]
async fn a_hand_over_completes_the_commands_that_wait_for_others() {
    let sim = Sim::form(1, 3, &[3]).await;
    sim.converge().await;
    let first = sim.nodes[&1].replica.clone();
    let ledger = first.ledger();
    let mut waiting = std::pin::pin!(ledger.propose(0, "tester", request_account("gathered")));
    assert!(futures::poll!(waiting.as_mut()).is_pending());
    first.transfer_to(2, async {}).await.unwrap();
    let outcome = waiting.await;
    assert_matches!(outcome, Ok(Outcome::Created(_)));
    sim.end().await;
}

/// A hostile witness wins an election and appends a batch that it has created, or an old one. `forge` receives the term
/// before and the witness as leader. It returns the batch, and the leader that its entry names.
async fn hostile(forge: impl Fn(u64, LeaderId) -> (Envelope, LeaderId)) {
    let sim = Sim::form(1, 3, &[3]).await;
    create(&sim, "honest").await.unwrap();
    sim.converge().await;
    let before = store::state_digest(&sim.nodes[&2].store.state()).unwrap();
    let (term, last): (u64, LogId) = {
        let metrics = sim.nodes[&2].replica.raft_metrics();
        let m = metrics.borrow();
        (m.current_term, m.last_applied.unwrap())
    };
    // The data nodes must not win before this.
    sim.net.isolate(2, &[1, 2, 3]);
    sim.net.isolate(1, &[1, 2, 3]);
    let leader = LeaderId { term: term + 1, node_id: 3 };
    let victim = sim.net.inbound(2).unwrap();
    let mut ballot = Ballot::new(Vote { leader_id: leader, committed: false }, Some(last));
    ballot.leadership_transfer = true;
    assert!(victim.vote(3, ballot).await.unwrap().vote_granted);
    let (envelope, named) = forge(term, leader);
    let id = LogId { leader_id: named, index: last.index + 1 };
    let entry = Entry { log_id: id, payload: EntryPayload::Normal(envelope) };
    let vote = Vote { leader_id: leader, committed: true };
    let append = Append { vote, prev_log_id: Some(last), entries: vec![entry], leader_commit: Some(id) };
    for node in [1, 2] {
        drop(sim.net.inbound(node).unwrap().append(3, append.clone()).await.unwrap());
        let metrics = sim.nodes[&node].replica.raft_metrics();
        sim.until("it is applied", Duration::from_secs(5), |_| metrics.borrow().last_applied == Some(id)).await;
        assert_eq!(store::state_digest(&sim.nodes[&node].store.state()).unwrap(), before, "the state changed");
    }
    // The data nodes continue.
    sim.net.heal();
    create(&sim, "later").await.unwrap();
    sim.until("both data nodes have the same state", Duration::from_secs(20), |sim| {
        let [first, second] = [1, 2].map(|node| sim.nodes[&node].store.state());
        first.account_by_name("later").is_some() && first == second
    })
    .await;
    sim.end().await;
}

fn batch(term: u64, node_id: u64) -> Batch {
    let request = Request { id: RequestId::own(77), actor: "admin".into(), command: request_account("forged") };
    let stamp = Stamp::at(license::Millis(1));
    Batch { epoch: EPOCH, term, node_id, seq: u64::MAX, stamp, requests: vec![request] }
}

/// With the MAC of the test's data nodes (key 9), or with another key.
fn sealed(batch: &Batch, key: u8) -> Envelope {
    let seal = |body: &[u8]| BatchAuth::seal(&test_auth(key), None, body);
    Envelope::seal(batch, &|body| Some(Seal { key: test_auth(9).in_force(), ..seal(body)? })).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_batch_that_a_witness_has_forged_counts_as_empty() {
    hostile(|_, leader| (sealed(&batch(leader.term, leader.node_id), 1), leader)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_batch_that_a_witness_sends_again_counts_as_empty() {
    hostile(|term, leader| (sealed(&batch(term, 1), 9), leader)).await;
}

/// The entry names the batch's own leader, so MAC, term and node are all right. But its number was applied before.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_batch_counts_as_empty_even_with_a_forged_leader() {
    // The first batch of the term, in which the account "honest" became possible, was applied long ago.
    let again = |term, _| (sealed(&Batch { seq: 1, ..batch(term, 1) }, 9), LeaderId { term, node_id: 1 });
    hostile(again).await;
}

/// A hostile witness creates a state, for example with its own administrator. It may pass on a snapshot from a data
/// node. This is necessary when only the witness has the newest log.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_needs_the_mac_of_a_data_node() {
    let sim = Sim::form(1, 3, &[3]).await;
    create(&sim, "honest").await.unwrap();
    sim.converge().await;
    let metrics = sim.nodes[&3].replica.raft_metrics();
    sim.nodes[&3].replica.take_snapshot().await.unwrap();
    sim.until("a snapshot of the witness", Duration::from_secs(10), |_| metrics.borrow().snapshot.is_some()).await;
    let (meta, mut bytes) = sim.net.inbound(3).unwrap().newest_snapshot(None).await.unwrap();
    let mut passed_on = Vec::new();
    bytes.read_to_end(&mut passed_on).await.unwrap();
    let made_up = |auth: Option<&dyn BatchAuth>| {
        let mut file = Vec::new();
        write_snapshot(&sim.nodes[&3].store.state(), &meta, auth, &mut file).unwrap();
        file
    };
    let leader_id = LeaderId { term: metrics.borrow().current_term + 1, node_id: 3 };
    let victim = sim.net.inbound(2).unwrap();
    let install = async |file: Vec<u8>| {
        let vote = Vote { leader_id, committed: true };
        victim.snapshot(3, vote, meta.clone(), Box::pin(std::io::Cursor::new(file))).await
    };
    for forged in [made_up(None), made_up(Some(&test_auth(1)))] {
        let refused = install(forged).await.unwrap_err().to_string();
        assert!(refused.contains("no seal of a data node"), "{refused}");
    }
    install(passed_on).await.unwrap();
    sim.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_members_may_call_and_only_for_themselves() {
    let sim = Sim::form(1, 3, &[3]).await;
    let inbound = sim.net.inbound(2).unwrap();
    let header = Header { from: 1, to: 2, cluster: CLUSTER.into(), epoch: EPOCH, timings: sim.timings };
    assert_eq!(inbound.check(&header), Ok(()));
    let check = |header: Header| inbound.check(&header).unwrap_err();
    assert_matches!(check(Header { cluster: "other".into(), ..header.clone() }), Refusal::Cluster { .. });
    assert_matches!(check(Header { to: 1, ..header.clone() }), Refusal::NotMe { .. });
    let epoch = store::Epoch { counter: 2, id: 1 };
    // The refusal also describes its own part of the cluster.
    let told = match check(Header { epoch, ..header.clone() }) {
        Refusal::Epoch(told) => told.fact,
        other => panic!("{other}"),
    };
    assert_eq!(told, sim.nodes[&2].replica.branch());
    let timings = Timings { election_max_ms: 301, ..sim.timings };
    assert_matches!(check(Header { timings, ..header.clone() }), Refusal::Timing { .. });
    // Node 3 is removed. It may call until it has lost its vote.
    let first = sim.nodes[&1].replica.clone();
    let NodeInfo { name, public_address, cluster_address, witness } = info(3, true);
    let (node_id, key_hash, joined, retired) = (3, [3; 32], Millis(0), None);
    let member = Member { node_id, name, public_address, cluster_address, witness, key_hash, joined, retired };
    for command in [Command::PutMember { member }, Command::RetireMember { node_id }] {
        assert_eq!(first.ledger().propose(0, "ann", command).await.unwrap(), Outcome::Done);
    }
    sim.converge().await;
    assert_eq!(inbound.check(&Header { from: 3, ..header.clone() }), Ok(()));
    first.membership().remove(3).await.unwrap();
    sim.until("node 3 is gone", Duration::from_secs(5), |s| {
        let metrics = s.nodes[&2].replica.raft_metrics();
        let metrics = metrics.borrow();
        metrics.membership_config.nodes().count() == 2 && metrics.committed_membership_config.nodes().count() == 2
    })
    .await;
    sim.until("node 3 is refused", Duration::from_secs(5), |_| {
        let refused = inbound.check(&Header { from: 3, ..header.clone() });
        matches!(refused, Err(Refusal::Removed(told)) if (told.fact.node, &*told.fact.by) == (3, "ann"))
    })
    .await;
    assert_matches!(first.membership().add_learner(3, info(3, true)).await, Err(MembershipError::UsedId(3)));
    let vote = Vote { leader_id: LeaderId { term: 99, node_id: 1 }, committed: true };
    let append = Append { vote, prev_log_id: None, entries: vec![], leader_commit: None };
    assert_matches!(inbound.append(3, append).await, Err(PeerError::Refused(Refusal::NotYours { .. })));
    sim.end().await;
}
