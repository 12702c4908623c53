//! The Slurm recipes of the manual, on a real Slurm.

use super::{Farm, Job, WORK, recipes};
use testkit::cluster::{Cluster, PRIMARY, until};

/// Records its signals, and works until there is a file with the ID of the job and `.go`.
const SOLVER: &str = r#"#!/bin/bash
trap 'echo USR1 >> $SLURM_JOB_ID.signals' USR1
trap 'echo TERM >> $SLURM_JOB_ID.signals' TERM
echo started > $SLURM_JOB_ID.signals
until [ -e $SLURM_JOB_ID.go ]; do sleep 0.1; done
"#;

struct Slurm {
    _daemons: Job,
    farm: Farm,
}

impl Slurm {
    fn start(seats: u64) -> Self {
        for (program, package) in [
            ("/usr/sbin/slurmctld", "slurmctld"),
            ("/usr/sbin/slurmd", "slurmd"),
            ("/usr/sbin/slurmdbd", "slurmdbd"),
            ("mariadb-install-db", "mariadb-server"),
            ("jq", "jq"),
        ] {
            testkit::need_program(program, package);
        }
        let farm = Farm::new(Cluster::alone(), seats, 10, "--ephemeral");
        farm.write("slurm.sh", include_str!("slurm.sh"));
        farm.write("solve", SOLVER);
        farm.write("job.sh", recipes("#SBATCH")[0]);
        let line = "chmod +x solve; exec unshare --pid --kill-child --mount-proc --uts bash slurm.sh &> slurm.said";
        let slurm = Self { _daemons: Job(farm.shell(line).spawn().unwrap()), farm };
        slurm.farm.until("slurm.said", "Slurm is ready");
        slurm
    }

    fn run(&self, script: &str) -> String {
        self.farm.prints(&format!("export SLURM_CONF=$PWD/slurm.conf USER=root\n{script}")).trim().into()
    }

    fn until(&self, script: &str, words: &str) {
        until(&format!("{words:?} from {script}"), || self.run(script).contains(words));
    }

    fn submit(&self, options: &str) -> String {
        self.run(&format!("sbatch --parsable --output %j.said {options} job.sh"))
    }

    fn until_started(&self, job: &str) {
        self.farm.until(&format!("{job}.signals"), "started");
    }

    fn suspend_beyond_lease(&self, job: &str) {
        self.run(&format!("scontrol suspend {job}"));
        self.farm.nothing_is_left();
    }
}

#[test]
#[ignore = "long: starts Slurm and waits for leases to end"]
fn a_job_survives_a_suspension_and_returns_its_seat_when_it_is_cancelled() {
    let slurm = Slurm::start(1);
    let farm = &slurm.farm;
    let job = slurm.submit("");
    slurm.until_started(&job);
    slurm.suspend_beyond_lease(&job);
    slurm.run(&format!("scontrol resume {job}"));
    farm.until(&format!("{job}.said"), "the seats are back");

    slurm.suspend_beyond_lease(&job);
    let other = slurm.submit("");
    slurm.until_started(&other);
    slurm.run(&format!("scontrol resume {job}"));
    farm.until(&format!("{job}.said"), "at queue position 1");
    farm.finish(&job);

    let waiter = slurm.submit("");
    farm.until(&format!("{waiter}.said"), "at queue position 2");
    slurm.run(&format!("scancel {waiter}"));
    slurm.until(&format!("scontrol show job {waiter}"), "JobState=CANCELLED");
    assert_eq!(farm.names("seat queue"), [format!("slurm-{job}")], "only a pause keeps this job from finishing");

    let signals = format!("{other}.signals");
    slurm.run(&format!("scancel --batch --signal USR1 {other}"));
    farm.until(&signals, "USR1");
    slurm.run(&format!("scancel {other}"));
    farm.until(&signals, "TERM");
    assert_eq!(farm.names("seat list"), [format!("slurm-{other}")]);
    farm.finish(&other);
    slurm.until(&format!("scontrol show job {other}"), "JobState=CANCELLED");
    assert!(!farm.names("seat list").contains(&format!("slurm-{other}")));
    assert_eq!(farm.read(&signals), "started\nUSR1\nTERM\n");
    slurm.until(&format!("scontrol show job {job}"), "JobState=COMPLETED");
    farm.nothing_is_left();
}

#[test]
#[ignore = "long: starts Slurm"]
fn the_remote_license_count_follows_the_desktops() {
    let slurm = Slurm::start(2);
    let farm = &slurm.farm;
    slurm.run(recipes("add resource")[0]);
    let create = ["admin-identity", "create", "slurm", "--role", "read-only"];
    assert!(farm.cluster.command(PRIMARY, &create).current_dir(&farm.folder).status().unwrap().success());
    let node = farm.cluster.host(PRIMARY).address();
    let variables =
        format!("LICRAFT_ENDPOINT=https://{node}:7440 LICRAFT_IDENTITY=slurm.pem LICRAFT_CLUSTER_CA=cluster-ca.pem");
    farm.write("update.sh", recipes("modify resource")[0]);
    let updates_to = |count: u64| {
        slurm.run(&format!("{variables} bash update.sh"));
        slurm.until("scontrol show licenses", &format!("Total={count} "));
    };
    updates_to(2);
    for (rule, count) in [("--label other 1", 1), ("--label batch 1", 1), ("--label other --remove", 2)] {
        farm.cluster.json(PRIMARY, &Vec::from_iter(format!("rules reserve SOLVER {rule}").split(' ')));
        updates_to(count);
    }
    farm.cluster.json(PRIMARY, &["rules", "reserve", "SOLVER", "--label", "batch", "--remove"]);
    let [mut ann, mut bob] = ["ann", "bob"].map(|name| farm.start(name, "", WORK));
    until("both desktops", || farm.names("seat list").len() == 2);
    updates_to(1);
    assert!(slurm.run("! sbatch --licenses=solver@licraft:2 job.sh 2>&1").contains("Invalid license"));
    let [first, second] = ["--licenses=solver@licraft:1"; 2].map(|options| slurm.submit(options));
    farm.finish("ann");
    assert_eq!(ann.code(), Some(0));
    slurm.until_started(&first);
    updates_to(1);
    slurm.until(&format!("scontrol show job {second}"), "JobState=PENDING Reason=Licenses");
    farm.finish("bob");
    assert_eq!(bob.code(), Some(0));
    updates_to(2);
    slurm.until_started(&second);
}
