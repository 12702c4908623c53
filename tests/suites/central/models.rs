//! Usage reports and the conversion of old licenses.

use super::*;
use central::admin::{PolicyChange, SetOldLicense, SetPolicy};
use documents::Digest;
use rand::{RngExt, SeedableRng};

impl Scene {
    fn report(&self, sn: &str, records: &[UsageRecord]) -> Reporter {
        let udi = Udi { pid: "P".into(), sn: sn.into() };
        let report = Report {
            udi: udi.clone(),
            records: records.to_vec(),
            va: Some(self.account().default_va),
            ..Report::default()
        };
        self.ledger.must(Command::Report(Box::new(report)));
        self.ledger.state().reporter(self.account, &udi).unwrap().clone()
    }

    /// Synchronizes. The vendor accepts a restored server.
    async fn sync(&self) {
        if let Err(refused) = self.node.synchronize(self.account, "admin").await {
            self.central.take_back(&refused).await;
            self.node.synchronize(self.account, "admin").await.unwrap();
        }
    }

    async fn lose_response(&self) {
        _ = self.central.post(&self.node.begin_sync(self.account, "admin").await.unwrap()).await;
    }

    fn restore(&self, backup: &State, mark: u64) {
        let (name, public_address, cluster_address) = ("new".into(), "127.0.0.1".into(), "127.0.0.1:1".into());
        let member = Member {
            node_id: 1,
            name,
            public_address,
            cluster_address,
            witness: false,
            key_hash: [1; 32],
            joined: Millis(0),
            retired: None,
        };
        self.ledger.replace(backup.clone().restored(wall_clock()(), mark, member));
    }

    async fn sums(&self) -> Vec<(String, u64)> {
        let Reply::Metered(sums) = self.central.ask(Request::Metered).await else { panic!() };
        sums.into_iter().map(|sum| (sum.period, sum.amount)).collect()
    }
}

fn record(sequence: u64, amount: u64, at: u64) -> UsageRecord {
    UsageRecord { sequence, tag: "BASE".into(), amount, from: Millis(at), to: Millis(at) }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restored_central_gets_the_later_usage_again_and_counts_it_once() {
    let mut scene = Scene::new().await;
    let now = wall_clock()().0;
    let copy = scene.central.dir.path().join("copy");
    // With each report, the product has dropped its earlier record. The backup has only the first one.
    for (sequence, amount) in [(1, 1), (2, 20), (3, 300)] {
        scene.report("1", &[record(sequence, amount, now)]);
        scene.sync().await;
        if sequence == 1 {
            scene.central.copy_to(&copy).await;
        }
    }
    scene.report("1", &[record(4, 4_000, now)]);
    scene.central.stop().await;
    std::fs::remove_dir_all(scene.central.home()).unwrap();
    std::fs::rename(&copy, scene.central.home()).unwrap();
    scene.central.serve().await;
    point_at(&scene.ledger, &scene.central.url());
    assert_eq!(scene.sums().await[0].1, 1);

    for _ in 0..2 {
        scene.sync().await;
        assert_eq!(scene.sums().await[0].1, 4_321);
    }
    assert_eq!(scene.report("1", &[]).totals["BASE"], 4_321);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sums_are_exact_after_repeats_lost_answers_and_restored_backups() {
    for seed in 0..4 {
        let (scene, mut random) = (Scene::new().await, rand::rngs::StdRng::seed_from_u64(seed));
        let (mut kept, mut sequence, mut used) = (Vec::new(), 0, 0);
        let (mut server_backup, mut product_backup) = (scene.ledger.state(), (Vec::new(), 0));
        let report = |kept: &mut Vec<UsageRecord>| {
            let answer = scene.report("1", kept);
            kept.retain(|record| answer.acknowledged().all(|done| done.sequence != record.sequence));
        };
        let settle = async |kept: &mut Vec<UsageRecord>| {
            for _ in 0..3 {
                report(kept);
                scene.sync().await;
            }
            assert_eq!(*kept, [], "seed {seed}");
        };
        for step in 1..120 {
            match random.random_range(0..14) {
                0 | 1 => report(&mut kept),
                2 => _ = scene.report("1", &kept),
                3 => scene.sync().await,
                4 => scene.lose_response().await,
                5 => server_backup = scene.ledger.state(),
                6 => scene.restore(&server_backup, step),
                7 => product_backup = (kept.clone(), sequence),
                8 => {
                    settle(&mut kept).await;
                    (kept, sequence) = product_backup.clone();
                }
                _ => {
                    (sequence, used) = (sequence + 1, used + step);
                    kept.push(record(sequence, step, step));
                }
            }
        }
        settle(&mut kept).await;
        let billed = scene.sums().await.into_iter().filter(|(period, _)| !period.starts_with("1970"));
        assert_eq!(billed.map(|(_, amount)| amount).sum::<u64>(), used, "seed {seed}");
        assert!(scene.report("1", &[]).records.is_empty() && scene.ledger.state().check().is_empty());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_meter_sets_periods_and_dates_and_many_records_take_several_requests() {
    let scene = Scene::new().await;
    let policy = PolicyChange {
        meter: Some("GB/day".into()),
        first_report_days: Some(60),
        report_days: Some(7),
        ..Default::default()
    };
    scene
        .central
        .ask(Request::SetPolicy(SetPolicy {
            smart_account: "Example".into(),
            virtual_account: "Default".into(),
            tag: "BASE".into(),
            policy,
        }))
        .await;
    scene.sync().await;
    let days =
        |reporter: Reporter| (scene.ledger.state().report_due(&reporter).0 - reporter.last_report.0) / Millis::DAY;
    assert_eq!(days(scene.report("1", &[])), 60);
    let starts = [9, 8].map(|days| wall_clock()().0 - days * Millis::DAY);
    let records: Vec<_> = (0..500).map(|n| record(n, 1, starts[n as usize % 2])).collect();
    for device in 0..12 {
        assert_eq!(days(scene.report(&format!("{device:\"<128}"), &records)), 7);
    }
    scene.sync().await;
    assert_eq!(scene.sums().await, starts.map(|at| (machine::date(Millis(at)), 3_000)));
    assert_eq!(scene.account().sync.seq, 4);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_old_license_is_converted_once_for_one_customer() {
    let scene = Scene::new().await;
    scene.central.ask(Request::CreateAccount { smart_account: "Rival".into(), virtual_accounts: vec![] }).await;
    let (ours, rival) = (
        scene.account,
        make_account(&scene.ledger, AccountRequest { smart_account: "Rival".into(), ..request("RIVAL", "Default") }),
    );
    admit(&scene.central.home(), &scene.node, rival).await.unwrap();
    let signer = scene.ledger.state().account(rival).unwrap().keys.clone().unwrap().signer_cert;
    assert_eq!(ca::certificate_key(&signer).unwrap().algorithm(), pki::jws::Algorithm::Es256);
    let old = ["A", "B", "unknown"].map(|name| (Digest::of_text(name).0, name.to_owned()));
    let entry = |n: usize, tag: &str, owner: Option<&str>| {
        Request::SetOldLicense(SetOldLicense {
            sha256: Digest(old[n].0),
            description: "old".into(),
            smart_account: owner.map(Into::into),
            tag: tag.into(),
            name: tag.into(),
            quantity: 5,
            perpetual: true,
            ..Default::default()
        })
    };
    for entry in [entry(0, "BASE", None), entry(0, "NEW", None), entry(1, "BASE", Some("Example"))] {
        scene.central.ask(entry).await;
    }
    let verdicts =
        |account| old.clone().map(|(old, _)| scene.ledger.state().conversion(account, &old).unwrap().verdict.clone());
    let convert = |account, count| {
        scene
            .ledger
            .must(Command::ConvertOldLicenses { account, old: old.iter().take(count).map(|old| old.0).collect() })
    };
    use ConversionStatus::*;
    for (account, expected) in [(ours, [Ready, Ready, Refused]), (rival, [Ready, Refused, Refused])] {
        scene.ledger.must(Command::CheckOldLicenses { account, old: old.to_vec() });
        scene.node.synchronize(account, "admin").await.unwrap();
        assert_eq!(verdicts(account).map(|verdict| verdict.status), expected);
    }
    assert_eq!(
        (purchased(&scene.ledger, ours, "BASE"), verdicts(ours)[0].detail.as_str()),
        (10, "BASE (5 perpetual), NEW (5 perpetual)")
    );

    let backup = scene.ledger.state();
    convert(ours, 2);
    scene.lose_response().await;
    scene.sync().await;
    assert_eq!(verdicts(ours)[0].status, Converted);
    convert(rival, 1);
    scene.node.synchronize(rival, "admin").await.unwrap();
    assert!(
        verdicts(rival)[0].detail.ends_with("for another customer.")
            && scene.ledger.state().licenses(rival).count() == 0
    );
    scene.restore(&backup, 1);
    convert(ours, 2);
    scene.sync().await;
    assert_eq!(
        (verdicts(ours)[0].status, ["BASE", "NEW"].map(|tag| purchased(&scene.ledger, ours, tag))),
        (AlreadyConverted, [20, 5])
    );
    let Reply::OrderBook(orders) = scene.central.ask(Request::OrderBook(Default::default())).await else { panic!() };
    let by: Vec<_> = orders.iter().map(|order| format!("{} {}", order.id, order.history[0].actor)).collect();
    assert_eq!(by, ["ord_3 conversion", "ord_2 conversion", "ord_1 tester"]);
    scene.central.refused(entry(0, "BASE", None)).await;

    for (total, warns) in [(6, false), (2, true)] {
        let line = format!(
            "entitle --smart-account Example --virtual-account Default --license NEW --quantity {total} --perpetual"
        );
        let (status, said, error) = central_cli(&scene.central.home(), &line.split(' ').collect::<Vec<_>>());
        assert_eq!((status, said.contains("this total reduces order ord_2")), (0, warns), "{said}{error}");
    }
}
