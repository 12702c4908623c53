//! The seeds that CI runs. They need the examples `simulate` and `preload`, so run them with `--workspace`.

#![allow(clippy::unwrap_used)]

use std::path::Path;
use std::process::Command;

/// Returns the number of simulated seconds.
fn simulate(arguments: &str) -> u64 {
    // Virtual time does not notice load, so the tests that run in real time come first.
    let mut command = Command::new("chrt");
    let binary = Path::new(env!("CARGO_BIN_EXE_licraft"));
    let simulator = binary.with_file_name("examples").join("simulate");
    command.args(["--idle", "0"]).arg(simulator).args(arguments.split(' '));
    let output = command.output().expect("chrt is needed, from util-linux");
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{report}{}", String::from_utf8_lossy(&output.stderr));
    print!("{report}");
    report.split(' ').next().unwrap().parse().unwrap()
}

/// The number of seeds in CI, or with `tests/run --all`.
fn seeds(in_ci: u64, in_all: u64) -> u64 {
    if std::env::var_os("LICRAFT_TEST_ALL").is_some() { in_all } else { in_ci }
}

/// Random faults.
fn campaign(setup: &str, first_seed: u64, seeds: u64) {
    let seconds = simulate(&format!("{first_seed} --seeds={seeds} --episodes=5 {setup}"));
    assert!(seconds > 80 * seeds, "only {seconds} s were simulated");
}

mod simulation {
    use super::{campaign, seeds, simulate};

    #[test]
    fn two_nodes_with_a_witness_stay_safe_and_recover() {
        campaign("--topology=witness --access=vip", 1000, seeds(1, 6));
        campaign("--topology=witness --access=balancer", 1100, seeds(1, 2));
        campaign("--topology=witness", 1200, seeds(1, 2));
    }

    #[test]
    fn two_nodes_stay_safe_and_recover() {
        campaign("--pair=tiebreaker --fence=false", 2000, seeds(1, 4));
        campaign("--pair=continue --access=vip --fence=false", 2100, seeds(1, 2));
        campaign("--topology=two", 2200, seeds(1, 2));
    }

    #[test]
    fn a_pair_continues_as_far_as_its_mode_allows() {
        let seeds = seeds(1, 2);
        for mode in ["continue", "tiebreaker"] {
            simulate(&format!("1 --seeds={seeds} --episodes=2 --episode=lasting-fault --pair={mode}"));
            simulate(&format!("1 --seeds={seeds} --episodes=2 --episode=flapping --pair={mode}"));
        }
    }

    #[test]
    #[ignore = "long: builds the last release from git"]
    fn a_pair_stays_safe_during_an_upgrade() {
        let older = testkit::release(testkit::pins::Release::previous().commit);
        let setup = format!("--pair=tiebreaker --fence=false --older={}", older.display());
        for episode in ["flapping", "lasting-fault", "suspended-leader"] {
            simulate(&format!("1 --seeds=4 --episodes=2 --episode={episode} {setup}"));
        }
    }

    #[test]
    fn the_node_with_the_better_link_serves() {
        for setup in ["--pair=tiebreaker --fence=false", "--topology=witness"] {
            simulate(&format!("1 --seeds={} --episodes=1 --episode=lossy-link {setup}", seeds(1, 12)));
        }
    }

    #[test]
    fn old_data_never_wins() {
        for episode in ["old-node-returns", "cold-snapshot", "two-rooms", "blocked-cluster-port"] {
            simulate(&format!("1 --seeds={} --episodes=1 --episode={episode} --pair=continue", seeds(1, 2)));
        }
    }

    #[test]
    fn products_find_the_active_node_but_never_an_old_image() {
        campaign("--topology=witness --access=direct", 1300, seeds(1, 4));
        simulate(&format!("1 --seeds={} --episodes=1 --episode=old-image", seeds(1, 12)));
    }

    #[test]
    fn three_nodes_stay_safe_and_recover() {
        campaign("--topology=three --access=vip", 3000, seeds(1, 2));
        campaign("--topology=three", 3100, seeds(1, 2));
    }

    #[test]
    fn faults_at_the_worst_moments_break_no_promise() {
        simulate(&format!("1 --seeds={} --episodes=1 --episode=aimed", seeds(1, 4)));
        simulate(&format!(
            "1 --seeds={} --episodes=1 --episode=restarted-voter --topology=three --access=bind",
            seeds(1, 2)
        ));
    }

    #[test]
    fn a_replaced_leader_stops_in_time() {
        simulate("1 --episodes=1 --episode=cut-off-command --topology=witness --access=bind");
        simulate("1 --episodes=1 --episode=suspended-leader --topology=witness");
        simulate(&format!(
            "1 --seeds={} --episodes=1 --episode=hasty-promotion --topology=two --access=vip",
            seeds(1, 2)
        ));
    }

    #[test]
    fn acknowledged_writes_survive_on_few_disks() {
        simulate(&format!("1 --seeds={} --episodes=1 --episode=lagging-disk --topology=witness", seeds(1, 2)));
        simulate("1 --episodes=1 --episode=bare-quorum --topology=three");
        simulate(&format!("1 --seeds={} --episodes=1 --episode=split-brain --topology=witness", seeds(1, 2)));
    }

    #[test]
    fn any_two_nodes_serve_after_a_shutdown_by_signals() {
        simulate(&format!("4 --seeds={} --episode=shutdown --topology=witness", seeds(1, 4)));
    }

    #[test]
    fn the_service_returns_without_the_node_that_ran_last() {
        simulate(&format!("1 --seeds={} --episodes=1 --episode=last-node-lost --topology=witness", seeds(1, 4)));
    }

    #[test]
    fn the_queue_keeps_its_properties_through_failovers() {
        simulate(&format!("1 --seeds={} --episodes=0 --queue --topology=witness", seeds(1, 2)));
    }

    #[test]
    fn runs_and_named_users_are_counted_through_failovers() {
        simulate(&format!("1 --seeds={} --episodes=0 --counting --topology=witness --access=bind", seeds(1, 8)));
    }

    #[test]
    fn every_story_ends_well() {
        let stories = std::fs::read_dir("tests/suites/simulation/stories").unwrap();
        let files = stories.map(|entry| entry.unwrap().path().display().to_string());
        simulate(&format!("1 --story {}", Vec::from_iter(files).join(" ")));
    }

    #[test]
    fn dns_load_balancers_and_restores_fail_and_recover() {
        for episode in
            ["name-failure", "unlisted-node", "boot-without-dns", "swapped-addresses", "restore-beside-original"]
        {
            simulate(&format!("1 --seeds={} --episodes=1 --episode={episode}", seeds(1, 4)));
        }
    }

    #[test]
    fn a_start_with_wrong_clocks_leaves_no_damage() {
        simulate(&format!("1 --seeds={} --episodes=1 --episode=wrong-start", seeds(1, 8)));
    }

    #[test]
    fn a_seed_repeats_its_trace() {
        simulate(&format!("1 --seeds={} --episodes=1 --episode=storm --twice", seeds(1, 2)));
    }
}
