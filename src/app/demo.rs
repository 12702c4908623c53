//! Runs the whole system on this machine, as real processes on loopback. The demo uses the
//! same commands as an operator.

mod failover;
mod jobs;
mod past;
mod plan;
mod processes;
mod scene;
mod setup;
mod totals;
mod vendor;
mod welcome;

pub use processes::end_with_parent;

use crate::cli::console::outln;
use anyhow::{Context, Result, bail};
use plan::{Plan, Ports};
use scene::Scene;
use setup::Start;
use std::collections::VecDeque;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// The demo starts a dead node again after this time, so that one can first see the cluster without it.
const RESTART_AFTER: Duration = Duration::from_secs(15);

#[derive(Clone, Debug)]
pub struct DemoArgs {
    /// `None`: a new temporary folder.
    pub dir: Option<PathBuf>,
    /// The first port. `None`: the documented ports.
    pub port_base: Option<u16>,
    /// Runs without input, proves the failover and ends.
    pub non_interactive: bool,
}

/// Starts everything and runs until Ctrl-C, or until everything is proven.
///
/// # Errors
/// When a port is in use, a process does not start, or a check fails.
pub fn run(args: DemoArgs) -> Result<ExitCode> {
    run_from(Start::WithPast, args)
}

/// As [`run`], but a new demo has no history, no second virtual account and no other customers.
///
/// # Errors
/// As [`run`].
pub fn run_bare(args: DemoArgs) -> Result<ExitCode> {
    run_from(Start::Bare, args)
}

fn run_from(start: Start, args: DemoArgs) -> Result<ExitCode> {
    // Use one thread, because the processes end with the thread that started them.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("starting the runtime")?;
    runtime.block_on(async {
        tokio::select! {
            result = play(start, args) => result,
            interrupted = tokio::signal::ctrl_c() => {
                interrupted.context("waiting for Ctrl-C")?;
                outln!("\nEnding all processes of the demo.");
                Ok(ExitCode::SUCCESS)
            }
        }
    })
}

async fn play(start: Start, args: DemoArgs) -> Result<ExitCode> {
    let ports = Ports::new(args.port_base);
    let fresh = args.dir.is_none();
    let dir = match args.dir {
        Some(dir) => std::path::absolute(dir).context("finding the demo's directory")?,
        None => tempfile::Builder::new().prefix("licraft-demo-").tempdir()?.keep(),
    };
    let mut plan = Plan { dir, ports };
    let old = plan.dir.join(setup::DONE).exists();
    if old {
        // The nodes, central and the products have stored each other's ports.
        plan.ports = plan.configured_ports()?;
        if args.port_base.is_some() && plan.ports != ports {
            bail!(
                "the demo in {} keeps the ports that it was created with; omit --port-base, or use another directory",
                plan.dir.display()
            );
        }
    } else if args.port_base.is_none() && plan.move_to_free_ports() {
        outln!("The usual ports are in use, so this demo uses those from {}.", plan.ports.gui);
    }
    let busy = plan.busy();
    if !busy.is_empty() {
        let busy: Vec<String> = busy.iter().map(ToString::to_string).collect();
        let other_ports = if old { "" } else { ", or choose other ports with --port-base" };
        bail!("these addresses are in use: {}; stop the programs that use them{other_ports}", busy.join(", "));
    }
    if !old && !fresh && plan.dir.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
        bail!("{} is not empty and contains no finished demo; use an empty directory", plan.dir.display());
    }
    let mut scene = if old { setup::resume(plan).await? } else { setup::build(plan, start).await? };
    if args.non_interactive {
        failover::prove(&mut scene).await?;
        scene.end()?;
        if fresh {
            std::fs::remove_dir_all(&scene.plan.dir).context("removing the demo's directory")?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    jobs::start(&scene)?;
    welcome::print(&scene).await?;
    watch(&mut scene).await
}

/// Restarts each process that dies, until Ctrl-C.
async fn watch(scene: &mut Scene) -> Result<ExitCode> {
    let mut waiting = VecDeque::new();
    loop {
        tokio::time::sleep(Duration::from_millis(300)).await;
        for name in scene.dead()? {
            outln!("{name} is dead; it is started again in {} s.", RESTART_AFTER.as_secs());
            waiting.push_back((name, Instant::now()));
        }
        if waiting.front().is_some_and(|(_, died)| died.elapsed() >= RESTART_AFTER)
            && let Some((name, _)) = waiting.pop_front()
        {
            scene.start(&name)?;
            outln!("{name} runs again. {}", scene.process_ids());
        }
    }
}
