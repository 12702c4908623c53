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

pub use processes::end_with_parent;

use anyhow::{Context, Result, bail};
use input::shell::word;
use plan::{Plan, Ports};
use scene::{PRODUCTS, Scene};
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
                println!("\nEnding all processes of the demo.");
                Ok(ExitCode::SUCCESS)
            }
        }
    })
}

async fn play(start: Start, args: DemoArgs) -> Result<ExitCode> {
    let ports = Ports::new(args.port_base);
    let fresh = args.dir.is_none();
    let dir = match args.dir {
        Some(dir) => std::path::absolute(dir).context("finding the demo's folder")?,
        None => tempfile::Builder::new().prefix("licraft-demo-").tempdir()?.keep(),
    };
    let plan = Plan { dir, ports };
    let busy = plan.busy();
    if !busy.is_empty() {
        let busy: Vec<String> = busy.iter().map(ToString::to_string).collect();
        bail!(
            "these addresses are in use: {}; stop the programs that use them, or choose other ports with --port-base",
            busy.join(", ")
        );
    }
    let old = plan.dir.join(setup::DONE).exists();
    if !old && !fresh && plan.dir.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
        bail!("{} is not empty and contains no finished demo; use an empty folder", plan.dir.display());
    }
    let mut scene = if old { setup::resume(plan).await? } else { setup::build(plan, start).await? };
    if args.non_interactive {
        failover::prove(&mut scene).await?;
        scene.end()?;
        if fresh {
            std::fs::remove_dir_all(&scene.plan.dir).context("removing the demo's folder")?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    jobs::start(&scene)?;
    invite(&scene).await?;
    watch(&mut scene).await
}

/// Prints the addresses and passwords, and what to try next.
async fn invite(scene: &Scene) -> Result<()> {
    let plan = &scene.plan;
    let active = scene.active().await?;
    println!("\nEverything runs.\n");
    println!("  Pages       {}   user admin, password {}", plan.gui_url(), scene.password);
    println!(
        "  CA file     {}   (the certificate of the pages and of the product port leads to it)",
        scene.ca_file().display()
    );
    println!("  Products    {}", plan.product_url());
    println!("  Data        {}", plan.dir.display());
    println!("  Processes   {}", scene.process_ids());
    let socket = plan.socket(&plan::NODES[0]);
    // Use the name with which the demo was called: a new build is not in the PATH.
    let licraft = word(std::env::args().next().unwrap_or_else(|| "licraft".to_owned()));
    println!("\nTry:");
    println!("  {licraft} --socket {} ha status", word(socket.display()));
    println!("  {licraft} --socket {} license list", word(socket.display()));
    println!("  {licraft} agent status --dir {}", word(scene.agent_dir(&PRODUCTS[0]).display()));
    let product = scene.agent_dir(&PRODUCTS[3]);
    println!(
        "  {licraft} agent request --dir {} --license CONSOLE=1      # swap its licenses for a seat of 30 s",
        word(product.display())
    );
    println!("  {licraft} --socket {} seat list", word(socket.display()));
    if scene.job_token.is_some() {
        println!("  {licraft} --socket {} license demand      # who waits, and who was denied", word(socket.display()));
    }
    if let Some(pid) = scene.pid(&active) {
        println!("  kill -9 {pid}      # {active} is active: the other node takes over in about a second");
    }
    let authorities = pki::ca::certificates_from_pem(&std::fs::read(scene.ca_file())?)?;
    let (url, ca, token, work) =
        (plan.product_url(), agent::message::pins(&authorities), &scene.token, plan.dir.display());
    println!("\nLicense a product of your own (the guide to the SDKs has C, Go, Java, Python and Rust):");
    let connection = agent::ConnectionString::new(&url, &ca, token, false);
    println!("  export URL={url} CA={ca} TOKEN={token} LICRAFT_CONNECTION={connection} WORK={}", word(work));
    println!(r#"  {licraft} agent register --dir "$WORK/mine" --sn 1"#);
    println!(r#"  {licraft} agent request --dir "$WORK/mine" --license ESSENTIAL=1"#);
    println!("\nSee the vendor's side at https://{}/, with a user of your own:", plan.central_listen());
    println!("  {licraft} central user create vendor --dir {}", word(plan.central_dir().display()));
    println!(
        "\nThe demo starts a dead node again after {} s; it comes back as standby. Ctrl-C ends everything.",
        RESTART_AFTER.as_secs()
    );
    Ok(())
}

/// Restarts each process that dies, until Ctrl-C.
async fn watch(scene: &mut Scene) -> Result<ExitCode> {
    let mut waiting = VecDeque::new();
    loop {
        tokio::time::sleep(Duration::from_millis(300)).await;
        for name in scene.dead()? {
            println!("{name} is dead; it is started again in {} s.", RESTART_AFTER.as_secs());
            waiting.push_back((name, Instant::now()));
        }
        if waiting.front().is_some_and(|(_, died)| died.elapsed() >= RESTART_AFTER)
            && let Some((name, _)) = waiting.pop_front()
        {
            scene.start(&name)?;
            println!("{name} runs again. {}", scene.process_ids());
        }
    }
}
