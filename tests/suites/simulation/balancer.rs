//! A TCP load balancer with health checks, on the products' host.

use crate::node::Node;
use crate::world::{SECOND, World};
use anyhow::{Result, ensure};
use simulator::protocol::HostId;
use std::cell::RefCell;
use std::collections::BTreeSet;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

pub const ADDRESS: &str = "10.0.0.9";

#[derive(Default)]
pub struct Balancer {
    /// The nodes that its configuration lacks.
    pub unlisted: RefCell<BTreeSet<HostId>>,
    healthy: RefCell<BTreeSet<HostId>>,
    marked_down: Notify,
}

/// Checks one node. This also finds two nodes that serve at the same time.
pub async fn check(world: &World, node: &Node) -> Result<()> {
    let balancer = &world.balancer;
    loop {
        let generation = world.history.generation();
        let is_listed = !balancer.unlisted.borrow().contains(&node.host);
        if is_listed && world.is_ready(&node.public_ip()).await {
            balancer.healthy.borrow_mut().insert(node.host);
            for other in world.others(node).filter(|other| balancer.healthy.borrow().contains(&other.host)) {
                let both = world.is_ready(&other.public_ip()).await && world.is_ready(&node.public_ip()).await;
                ensure!(!both || !world.history.is_current(generation), "{node} and {other} both serve");
            }
        } else if balancer.healthy.borrow_mut().remove(&node.host) {
            balancer.marked_down.notify_waiters();
        }
        sleep(SECOND).await;
    }
}

/// Forwards connections to the healthy nodes in turn.
pub async fn forward(world: &'static World) -> Result<()> {
    let listener = TcpListener::bind((ADDRESS, 443)).await?;
    for turn in 0.. {
        let (mut client, _) = listener.accept().await?;
        let healthy = world.nodes.iter().filter(|node| world.balancer.healthy.borrow().contains(&node.host));
        let Some(node) = healthy.cycle().nth(turn % 6) else { continue };
        tokio::task::spawn_local(async move {
            let mut server = timeout(SECOND, TcpStream::connect((node.public_ip(), 443))).await??;
            tokio::select! {
                result = tokio::io::copy_bidirectional(&mut client, &mut server) => result.map(drop),
                () = world.balancer.marked_down.notified() => Ok(()),
            }
        });
    }
    Ok(())
}
