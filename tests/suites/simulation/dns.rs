//! The simulated DNS.

use crate::node::Node;
use crate::world::note;
use anyhow::Result;
use simulator::protocol::DNS_DIRECTORY;

/// The name in the products' URL.
pub const NAME: &str = "licenses.test";

#[derive(Clone, Copy, Debug)]
pub enum Resolver {
    Healthy,
    /// The first server is dead, so each answer takes five seconds.
    Slow,
    Down,
}

/// Without addresses, the name does not exist.
pub fn set(name: &str, addresses: &str) -> Result<()> {
    std::fs::create_dir_all(DNS_DIRECTORY)?;
    Ok(std::fs::write(format!("{DNS_DIRECTORY}/{name}"), addresses)?)
}

pub fn set_resolver(node: &Node, resolver: Resolver) -> Result<()> {
    note(format!("the resolver of {node} is {resolver:?}"));
    let mode = match resolver {
        Resolver::Healthy => "",
        Resolver::Slow => "slow",
        Resolver::Down => "down",
    };
    set(&format!("resolver-{}", node.host), mode)
}
