//! The commands that nodes run, and the devices behind them: a power switch for fencing, and a cloud API for the hook.

use crate::node::Node;
use crate::world::{VIP, World, control, note, spawn};
use anyhow::{Context, Result, ensure};
use simulator::protocol::{Control, HOST_VARIABLE, HostId};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::sleep;

/// This binary, in the directory of a run.
pub const PROGRAM: &str = "./agent";
const SOCKET: &str = "agents.sock";
const DONE: &str = "done";
/// How long a fenced machine needs to start again.
const REBOOT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct Agents {
    pub fence_time: Cell<Duration>,
    pub add_time: Cell<Duration>,
    pub remove_time: Cell<Duration>,
    /// The hosts whose commands fail.
    pub failing: RefCell<BTreeSet<HostId>>,
    /// The hosts whose commands succeed without an effect.
    pub lying: RefCell<BTreeSet<HostId>>,
    pub fencings: Cell<u32>,
}

/// A TOML array with the command for this verb.
pub fn command(verb: &str) -> String {
    format!("['/proc/self/cwd/{PROGRAM}', '{verb}']")
}

/// The process that a node has started.
pub async fn run(verb: &str) -> Result<()> {
    let mut stream = UnixStream::connect(SOCKET).await?;
    stream.write_all(format!("{verb} {}\n", std::env::var(HOST_VARIABLE)?).as_bytes()).await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    ensure!(response == DONE, "the device refuses");
    Ok(())
}

pub fn serve(world: &'static World) -> Result<()> {
    let listener = UnixListener::bind(SOCKET)?;
    spawn(async move {
        loop {
            spawn(respond(world, listener.accept().await?.0));
        }
    });
    Ok(())
}

async fn respond(world: &'static World, mut stream: UnixStream) -> Result<()> {
    let mut request = String::new();
    BufReader::new(&mut stream).read_line(&mut request).await?;
    let Some((verb, host)) = request.trim().split_once(' ') else { return Ok(()) };
    let node = world.nodes.iter().find(|node| node.host.to_string() == host).context("an unknown host")?;
    note(format!("{node} runs `{verb}`"));
    let agents = &world.agents;
    if agents.failing.borrow().contains(&node.host) && verb != "remove" {
        return Ok(());
    }
    let time = match verb {
        "fence" => &agents.fence_time,
        "add" => &agents.add_time,
        _ => &agents.remove_time,
    };
    // A command that is killed has no effect, but a power switch completes what it was asked for.
    let mut end = [0];
    tokio::select! {
        () = sleep(time.get()) => {}
        _ = stream.read(&mut end), if verb != "fence" => return Ok(()),
    }
    match verb {
        _ if agents.lying.borrow().contains(&node.host) => {}
        "fence" => fence(world, node)?,
        "add" => control(Control::Assign(*VIP.ip(), Some(node.host))),
        // As in many clouds, this takes the address from whichever node has it.
        _ => control(Control::Assign(*VIP.ip(), None)),
    }
    // The command's host may have lost power in the meantime.
    let _ = stream.write_all(DONE.as_bytes()).await;
    Ok(())
}

fn fence(world: &'static World, by: &Node) -> Result<()> {
    world.agents.fencings.update(|count| count + 1);
    let outage = world.others(by).next().context("no other node")?.power_off();
    spawn(async move {
        sleep(REBOOT).await;
        drop(outage);
        Ok(())
    });
    Ok(())
}
