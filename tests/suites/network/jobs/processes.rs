//! The wrapper changes nothing for its command, and holds the seat for all processes of the job.

use super::{Farm, Job, RUN, WORK};
use rustix::process::{Signal, kill_process, kill_process_group};
use testkit::cluster::{Cluster, until};

#[test]
fn a_command_behaves_the_same_with_and_without_the_wrapper() {
    testkit::need_program("python3", "python3");
    let farm = Farm::new(Cluster::alone(), 100, 60, "--ephemeral");
    farm.write("differential.py", include_str!("differential.py"));
    print!("{}", farm.prints(&format!("unshare --pid --kill-child --mount-proc python3 differential.py {RUN} --")));
}

#[test]
fn the_seat_is_held_until_the_last_descendant_has_ended() {
    let farm = Farm::new(Cluster::alone(), 3, 600, "--ephemeral");
    let names = ["exited", "group", "wrapper"];
    let [mut exited, group, mut wrapper] = names.map(|name| farm.start_with_daemon(name, ""));
    farm.finish("exited");
    kill_process_group(group.pid(), Signal::KILL).unwrap();
    wrapper.signal(Signal::KILL);
    assert_eq!(exited.code(), Some(0));
    for name in names {
        farm.until_states(name, ['Z', 'S']);
    }
    assert_eq!(farm.start("late", "--wait 1", "true").code(), Some(75));
    names.iter().for_each(|name| farm.finish(&format!("{name}-daemon")));
    farm.nothing_is_left();

    let mut job = farm.start_with_daemon("keeper", "");
    let keeper = farm.prints(&format!("pgrep --parent {} seat-keeper | tee itself.pid", job.pid()));
    farm.prints(&format!("kill -STOP {keeper}"));
    until("the keeper, which the wrapper continues", || farm.state("itself") == 'S');
    farm.prints(&format!("kill -KILL {keeper}"));
    assert_eq!(job.code(), Some(137));
    farm.until_states("keeper", ['Z', 'Z']);

    let mut job = farm.start("named", "", WORK);
    farm.until("log", "+ named");
    farm.prints(&format!("kill $(pgrep --pgroup {} --full licraft)", job.pid()));
    assert_eq!(job.code(), Some(143));
}

#[test]
fn a_waiting_job_obeys_job_control() {
    let farm = Farm::new(Cluster::alone(), 1, 600, "--ephemeral");
    let mut holder = farm.start("holder", "", WORK);
    farm.until("log", "+ holder");
    let mut waiter = farm.start("waiter", "--wait", "echo started > waiter.log");
    farm.until("waiter.said", "at queue position 1");
    let mut killed = farm.start("killed", "--wait", WORK);
    farm.until("killed.said", "at queue position 2");
    killed.signal(Signal::KILL);
    until("the end of the killed job's wait", || farm.names("seat queue") == ["waiter"]);

    farm.write("waiter.pid", &waiter.pid().to_string());
    kill_process_group(waiter.pid(), Signal::TSTP).unwrap();
    until("the stop", || farm.state("waiter") == 'T');
    farm.finish("holder");
    assert_eq!([holder.code(), farm.start("late", "", "true").code()], [Some(0), Some(75)]);
    assert_eq!(farm.read("waiter.log"), "");
    kill_process_group(waiter.pid(), Signal::CONT).unwrap();
    assert_eq!((waiter.code(), farm.read("waiter.log").as_str()), (Some(0), "started\n"));
}

#[test]
fn as_process_1_it_reaps_orphans_and_returns_the_seat() {
    let farm = Farm::new(Cluster::alone(), 1, 600, "--ephemeral");
    // `kill -0` also finds a zombie.
    farm.write("orphan", "pid=$(sh -c 'sleep 0.1 & echo $!'); while kill -0 $pid 2> /dev/null; do sleep 0.05; done");
    for (name, options) in [("own-proc", "--mount-proc"), ("outer-proc", "")] {
        let line =
            format!("exec unshare --pid --kill-child {options} {RUN} -- sh -c 'sh orphan; sleep 600 & {WORK}' {name}");
        let mut job = Job(farm.shell(&line).spawn().unwrap());
        farm.until("log", &format!("+ {name}"));
        let first = job.processes()[1];
        farm.prints(&format!("timeout 60 nsenter --pid --target {first} sh orphan"));
        kill_process(first, Signal::TERM).unwrap();
        assert_eq!(job.code(), Some(143));
        farm.nothing_is_left();
    }
}
