//! The timing changes on each node by itself, and two nodes still never serve.

use super::create;
use super::sim::Sim;
use raft::Timings;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

fn change(sim: &Sim, id: u64, factor: u32) -> tokio::task::JoinHandle<()> {
    let (replica, saved) = (sim.nodes[&id].replica.clone(), sim.stretches.clone());
    let save = async move { saved.lock().unwrap().insert(id, factor).map(drop).ok_or("it has never run") };
    tokio::spawn(async move { replica.timing().change(factor, save).await.unwrap() })
}

async fn until_lease_is_long(sim: &Sim) {
    let long = Duration::from_secs(20);
    sim.until("a long lease", long, |sim| {
        sim.nodes.values().any(|n| n.replica.guard().serving_until() > Some(Instant::now() + sim.timings.lease() * 2))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_cut_off_during_a_change_stops_before_the_next_one_serves() {
    let timings = Timings { heartbeat_ms: 10, election_min_ms: 50, election_max_ms: 100 };
    for seed in 1..=2 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut sim = Sim::form_with(seed, 3, &[], 0, timings).await;
        // The others never get the long lease, keep it, give it up, or forget it in a restart.
        for (before, after, restart) in [(1, 1, false), (10, 10, false), (10, 1, false), (10, 10, true)] {
            let leader = sim.active().await;
            for id in 1..=3 {
                change(&sim, id, if id == leader { 10 } else { before }).await.unwrap();
            }
            if before > 1 {
                until_lease_is_long(&sim).await;
            }
            tokio::time::sleep(Duration::from_millis(rng.random_range(0..500))).await;
            sim.net.isolate(leader, &[1, 2, 3]);
            let others: Vec<u64> = (1..=3).filter(|id| *id != leader).collect();
            for id in others.iter().filter(|_| restart) {
                sim.stop(*id).await;
                sim.start(*id).await;
            }
            let changes: Vec<_> = others.iter().map(|id| change(&sim, *id, after)).collect();
            let taken = |sim: &Sim| others.iter().any(|id| sim.nodes[id].replica.serves());
            sim.until("another leader", Duration::from_secs(20), taken).await;
            assert!(!sim.nodes[&leader].replica.serves(), "seed {seed}: {before} to {after}, restart {restart}");
            futures::future::try_join_all(changes).await.unwrap();
            sim.net.heal();
            sim.converge().await;
        }
        sim.end().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lease_holds_on_a_slow_link() {
    let sim = Sim::form(1, 3, &[3]).await;
    for (factor, round_trip_ms) in [(1, 120), (4, 400)] {
        futures::future::try_join_all((1..=3).map(|id| change(&sim, id, factor))).await.unwrap();
        if factor > 1 {
            until_lease_is_long(&sim).await;
        }
        sim.net.distance_ms.store(round_trip_ms / 2, Ordering::Relaxed);
        let replica = &sim.nodes[&sim.active().await].replica;
        let mut roles = replica.roles();
        roles.mark_unchanged();
        let lost = tokio::time::timeout(replica.timing().lease() * 2, roles.changed()).await;
        assert!(lost.is_err(), "factor {factor}: {}", sim.describe());
        create(&sim, &format!("factor {factor}")).await.unwrap();
    }
    sim.end().await;
}
