//! Clocks that jump: one, all together, and to the time of the others.

use super::sim::*;
use license::{AlertKind, Command, Millis, Outcome, State};
use raft::ProposeError;
use std::sync::Arc;
use std::time::{Duration, Instant};

const YEAR_MS: i64 = 365 * 24 * 3_600_000;
const HOUR_MS: i64 = 3_600_000;

async fn propose(sim: &Sim, command: Command) -> Result<Outcome, ProposeError> {
    let active = sim.active().await;
    sim.nodes[&active].replica.ledger().propose(0, "tester", command).await
}

/// Proposes until it is known that the clocks of the nodes agree.
async fn surely(sim: &Sim, command: Command) -> Outcome {
    let deadline = Instant::now() + Duration::from_secs(10);
    loop {
        match propose(sim, command.clone()).await {
            Ok(outcome) => return outcome,
            Err(error) => assert!(Instant::now() < deadline, "{error}"),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn state(sim: &Sim) -> Arc<State> {
    let active = sim.active().await;
    sim.nodes[&active].store.state()
}

/// The difference between the state time and a time, in seconds.
fn away(state: &State, ms: i64) -> u64 {
    machine::now().0.saturating_add_signed(ms).abs_diff(state.now().0) / 1_000
}

fn doubted(state: &State) -> bool {
    let alert = state.alerts().any(|alert| alert.key.kind == AlertKind::ClockSkew);
    assert_eq!(alert, state.meta().clock_ahead > 0);
    alert
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_time_of_a_sole_voter_does_not_jump_with_its_clock_until_an_operator_accepts_it() {
    let mut sim = Sim::form(1, 1, &[]).await;
    sim.clock(1).shift(YEAR_MS);
    assert!(sim.nodes[&1].replica.clock_news());
    surely(&sim, Command::PassTime).await;
    assert!(!sim.nodes[&1].replica.clock_news(), "it is already recorded");
    let now = state(&sim).await;
    assert!(doubted(&now) && away(&now, 0) < 60, "{}", away(&now, 0));
    // A restart does not confirm the clock.
    sim.stop(1).await;
    sim.start(1).await;
    surely(&sim, request_account("after the restart")).await;
    let now = state(&sim).await;
    assert!(doubted(&now) && away(&now, 0) < 60);
    // After the clock was corrected, everything is as before.
    sim.clock(1).shift(0);
    surely(&sim, Command::PassTime).await;
    assert!(!doubted(&*state(&sim).await));
    // After it is accepted, it becomes the state time.
    sim.clock(1).shift(YEAR_MS);
    surely(&sim, Command::PassTime).await;
    let time = Millis(machine::now().0.saturating_add_signed(YEAR_MS));
    assert_eq!(surely(&sim, Command::AcceptClock { time }).await, Outcome::Done);
    surely(&sim, Command::PassTime).await;
    let now = state(&sim).await;
    assert!(!doubted(&now) && away(&now, YEAR_MS) < 60);
    // The state time never goes back.
    sim.clock(1).shift(0);
    surely(&sim, Command::PassTime).await;
    assert!(state(&sim).await.now() >= now.now());
    sim.end().await;
}

/// The leader refuses all changes and says why. When another node leads, the time continues.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_clock_is_the_only_one_to_jump_accepts_no_changes() {
    let mut sim = Sim::form(1, 3, &[3]).await;
    sim.until("node 1 knows the clocks", Duration::from_secs(5), |s| {
        s.nodes[&1].replica.status().peers.iter().all(|peer| peer.clock_offset_ms.is_some())
    })
    .await;
    surely(&sim, request_account("before")).await;
    sim.converge().await;
    sim.clock(1).shift(YEAR_MS);
    for _ in 0..50 {
        let refused = propose(&sim, Command::PassTime).await.unwrap_err();
        assert!(refused.to_string().contains("2 of 2 other nodes; set the clocks"), "{refused}");
    }
    let trouble = sim.nodes[&1].replica.status().trouble.unwrap();
    assert!(trouble.contains("this node's clock is more than 10 s away"), "so that it hands over: {trouble}");
    assert!(away(&*state(&sim).await, 0) < 60);
    sim.nodes[&1].replica.transfer_to(2, async {}).await.unwrap();
    sim.until("node 2 serves", Duration::from_secs(5), |s| s.nodes[&2].replica.guard().serving_until().is_some()).await;
    surely(&sim, request_account("after")).await;
    let now = state(&sim).await;
    assert!(!doubted(&now) && away(&now, 0) < 60);
    sim.end().await;
}

/// All nodes may follow the same wrong time server, so their agreement proves nothing.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clocks_that_jump_together_do_not_confirm_each_other() {
    let mut sim = Sim::form(1, 3, &[3]).await;
    surely(&sim, request_account("before")).await;
    (1..=3).for_each(|id| sim.clock(id).shift(YEAR_MS));
    surely(&sim, request_account("after")).await;
    let now = state(&sim).await;
    assert!(doubted(&now) && away(&now, 0) < 60);
    // The clock of another leader is not better.
    sim.nodes[&1].replica.transfer_to(2, async {}).await.unwrap();
    sim.until("node 2 serves", Duration::from_secs(5), |s| s.nodes[&2].replica.guard().serving_until().is_some()).await;
    surely(&sim, Command::PassTime).await;
    let now = state(&sim).await;
    assert!(doubted(&now) && away(&now, 0) < 60);
    let time = now.now().plus(now.meta().clock_ahead);
    assert_eq!(surely(&sim, Command::AcceptClock { time }).await, Outcome::Done);
    surely(&sim, Command::PassTime).await;
    let now = state(&sim).await;
    assert!(!doubted(&now) && away(&now, YEAR_MS) < 60);
    sim.converge().await;
    sim.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_clock_that_jumps_to_the_time_of_the_others_is_right() {
    // The clock of the first node is slow from the start.
    let mut sim = Sim::form_at(1, 1, &[], -2 * HOUR_MS).await;
    sim.start(2).await;
    let first = sim.nodes[&1].replica.clone();
    first.membership().add_voter(2, info(2, false), Duration::from_secs(10), |_, _| {}).await.unwrap();
    sim.until("node 1 knows the clock of node 2", Duration::from_secs(5), |s| {
        s.nodes[&1].replica.status().peers.iter().all(|peer| peer.clock_offset_ms.is_some())
    })
    .await;
    // It is not clear which clock is wrong, so the node that serves continues with its own.
    surely(&sim, Command::PassTime).await;
    assert!(away(&*state(&sim).await, -2 * HOUR_MS) < 60);
    sim.until("node 2 does not take over", Duration::from_secs(5), |s| s.nodes[&2].replica.status().trouble.is_some())
        .await;
    sim.clock(1).shift(0);
    surely(&sim, Command::PassTime).await;
    let now = state(&sim).await;
    assert!(!doubted(&now) && away(&now, 0) < 60);
    sim.end().await;
}

/// While a clock is disputed, a node reads its lease for its report. This must not block Raft.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_a_disputed_clock_reports_without_blocking_raft() {
    let mut sim = Sim::form(1, 2, &[]).await;
    sim.clock(2).shift(HOUR_MS);
    sim.until("node 2 does not take over", Duration::from_secs(5), |s| s.nodes[&2].replica.status().trouble.is_some())
        .await;
    let inbound = sim.net.inbound(2).unwrap();
    let reports = std::thread::spawn(move || (0..20_000).for_each(|_| drop(inbound.report())));
    let watched = std::thread::spawn(move || {
        let deadline = Instant::now() + Duration::from_secs(60);
        while !reports.is_finished() {
            if Instant::now() > deadline {
                eprintln!("the node and its Raft wait for each other");
                // These threads can only be ended together with the process.
                std::process::abort();
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    });
    for n in 0.. {
        surely(&sim, request_account(&format!("a{n}"))).await;
        if watched.is_finished() {
            break;
        }
    }
    sim.end().await;
}
