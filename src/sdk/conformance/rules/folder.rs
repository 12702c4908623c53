//! A folder that cannot be written, that several processes share, or that was copied.

use super::{DAY, MINUTE, rule};
use crate::server::{JOB_TOKEN, LEASE, TOKEN};
use crate::{Rule, Run};
use anyhow::{Context, Result, ensure};
use std::fs;
use std::os::unix::fs::PermissionsExt;

pub(super) const RULES: &[Rule] = &[
    rule("disk.read-only", read_only, "A product that starts on a read-only folder has its licenses, and hears why."),
    rule("disk.private", private, "Only its owner can enter a state directory, unless it also has other files."),
    rule("disk.gone", gone, "Without its disk, a product renews all that it has, and changes nothing."),
    rule("processes.read", read, "A second process sees each change, and keeps its licenses if the files are damaged."),
    rule("processes.seats", seats, "A second process has a seat exactly as long as the first."),
    rule("processes.take-over", take_over, "When a process ends, the others go on."),
    rule("copies.seat", copies, "Of three copies, one has a limited seat, and another gets it after the lease."),
];

fn hears_of_the_disk(run: &mut Run) -> Result<()> {
    ensure!(!run.value("storage-failure")?.is_empty(), "the status does not name the problem");
    run.pass(2 * MINUTE)?;
    run.says("due", "0")?;
    run.fails("maintain", "storage")?;
    run.settle()
}

fn recovers(run: &mut Run) -> Result<()> {
    run.pass(2 * MINUTE)?;
    run.settle()?;
    ensure!(run.value("storage-failure")?.is_empty(), "the status still names a problem");
    Ok(())
}

pub(super) fn is_one_product(run: &Run) -> Result<()> {
    ensure!(run.server.state().instances(None).all(|one| one.duplicate.is_none()), "the server sees two copies");
    Ok(())
}

fn private(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1")?;
    let folder = run.path("state");
    let mut mode_after_a_start = || {
        run.kill();
        fs::set_permissions(&folder, fs::Permissions::from_mode(0o755))?;
        run.says("count BASE", "1")?;
        anyhow::Ok(fs::metadata(&folder)?.permissions().mode() & 0o777)
    };
    ensure!(mode_after_a_start()? == 0o700, "the directory stays open to others");
    fs::write(folder.join("notes.txt"), "")?;
    ensure!(mode_after_a_start()? == 0o755, "the agent closes a directory that is not only its own");
    Ok(())
}

fn read_only(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1")?;
    run.kill();
    let (folder, files) = (run.path("state"), run.files()?);
    // Permissions do not stop root. So each empty file, as a lock is, also becomes a folder.
    let locks = || files.iter().filter(|(_, bytes)| bytes.is_empty()).map(|(path, _)| path);
    locks().try_for_each(|path| fs::remove_file(path).and_then(|()| fs::create_dir(path)))?;
    fs::set_permissions(&folder, fs::Permissions::from_mode(0o500))?;
    run.note("the folder is read-only");
    let checked = keeps_its_license(run);
    fs::set_permissions(&folder, fs::Permissions::from_mode(0o700))?;
    locks().try_for_each(fs::remove_dir)?;
    checked?;
    recovers(run)?;
    run.ok("request BASE=2")?;
    run.both_have("BASE", 2)
}

fn keeps_its_license(run: &mut Run) -> Result<()> {
    run.says("count BASE", "1")?;
    hears_of_the_disk(run)?;
    run.ok("request BASE=1")?;
    run.fails("request BASE=2", "storage")?;
    run.both_have("BASE", 1)
}

fn gone(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1 SEAT=1")?;
    run.note("a file takes the place of the folder");
    fs::rename(run.path("state"), run.path("away"))?;
    fs::write(run.path("state"), "")?;
    for command in ["request BASE=2", "deregister", "renew-key", "measure TRAFFIC=1", &format!("register {TOKEN}")] {
        run.fails(command, "storage")?;
        run.both_have("SEAT", 1)?;
    }
    hears_of_the_disk(run)?;
    run.ok("request BASE=1 SEAT=1")?;
    for time in [LEASE * 2 / 3, LEASE * 2 / 3, 61 * DAY, 61 * DAY, 61 * DAY] {
        run.pass(time)?;
        run.settle()?;
        run.both_have("SEAT", 1)?;
        run.says("state", "authorized")?;
    }
    fs::remove_file(run.path("state"))?;
    fs::rename(run.path("away"), run.path("state"))?;
    recovers(run)?;
    run.kill();
    run.says("state", "authorized").context("what was only in memory is lost")?;
    run.both_have("BASE", 1)
}

fn read(run: &mut Run) -> Result<()> {
    run.switch(1);
    run.says("state", "unregistered")?;
    run.switch(0);
    run.register()?;
    for count in [1, 2] {
        run.switch(0);
        run.ok(&format!("request BASE={count}"))?;
        run.switch(1);
        run.both_have("BASE", count)?;
    }
    run.switch(0);
    run.ok("request BASE=2 EXTRA=1")?;
    let before: Vec<_> = run
        .files()?
        .into_iter()
        .filter(|(_, bytes)| serde_json::from_slice::<serde_json::Value>(bytes).is_ok())
        .collect();
    run.note("the files are damaged, and the first process ends");
    before.iter().try_for_each(|(path, bytes)| fs::write(path, &bytes[..bytes.len() / 2]))?;
    run.switch(0);
    run.kill();
    run.switch(1);
    hears_of_the_disk(run)?;
    run.both_have("BASE", 2)
}

fn seats(run: &mut Run) -> Result<()> {
    let second_has = |run: &mut Run, count| {
        run.switch(1);
        run.says("count SEAT", count).map(|()| run.switch(0))
    };
    run.licensed("SEAT=2")?;
    run.pass(LEASE / 2)?;
    second_has(run, "2")?;
    run.settle()?;
    run.pass(LEASE - 2 * MINUTE)?;
    second_has(run, "2")?;
    run.pass(4 * MINUTE)?;
    second_has(run, "0")?;
    run.settle()?;
    run.kill();
    run.says("reads-only", "false")?;
    second_has(run, "2").context("a restart of the first process takes the seat away")?;
    for (command, kind, left) in
        [("request SEAT=1", "authorize", "1"), (&format!("register {JOB_TOKEN}"), "register", "0")]
    {
        let sent = run.sends(command, kind)?;
        run.crash(sent)?;
        second_has(run, left).context("the second process uses a seat that was given back")?;
    }
    Ok(())
}

fn take_over(run: &mut Run) -> Result<()> {
    run.licensed("SEAT=1")?;
    for process in [1, 2] {
        run.switch(process);
        run.settle()?;
    }
    run.switch(0);
    let sent = run.sends("request BASE=1 SEAT=1", "authorize")?;
    run.crash(sent)?;
    for _ in 0..3 {
        run.pass(LEASE / 2)?;
        for process in [1, 2] {
            run.switch(process);
            run.says("count SEAT", "1")?;
            run.settle()?;

            run.both_have("BASE", 1)?;
        }
    }
    is_one_product(run)
}

/// After half a lease, each of these processes does what is due. Returns those that have the seat then.
fn holders(run: &mut Run, processes: &[usize]) -> Result<Vec<usize>> {
    run.pass(LEASE / 2)?;
    let mut holders = Vec::new();
    for process in processes {
        run.switch(*process);
        run.settle()?;
        run.says("count BASE", "1")?;
        holders.extend((run.value("count SEAT")? != "0").then_some(*process));
    }
    Ok(holders)
}

fn copies(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1 SEAT=1")?;
    run.restored = true;
    for process in [1, 2] {
        let folder = run.path(&format!("copy-{process}"));
        for (path, _) in run.files()? {
            let copy = folder.join(path.strip_prefix(run.path("state"))?);
            fs::create_dir_all(copy.parent().context("no folder")?)?;
            fs::copy(path, copy)?;
        }
        run.switch(process);
        run.set("folder", &folder.display().to_string());
        run.says("count BASE", "1")?;
    }
    let mut running = vec![0, 1, 2];
    for _ in 0..2 {
        let rounds = (0..9).map(|_| holders(run, &running)).collect::<Result<Vec<_>>>()?;
        let last = &rounds[8];
        ensure!(last.len() == 1 && rounds[6..].iter().all(|round| round == last), "the holders were {rounds:?}");
        running.retain(|process| *process != last[0]);
    }
    Ok(())
}
