//! Ports that no other test process uses.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::sync::LazyLock;

/// Below the ports that the kernel gives to outgoing connections.
const RANGE: std::ops::Range<u16> = 22_000..32_000;
const BLOCK: u16 = 100;

/// A port in the block of this process.
pub fn port(offset: u16) -> u16 {
    // An abstract socket is the lock: it ends with the process, and every user can make one.
    static CLAIM: LazyLock<(u16, UnixListener)> = LazyLock::new(|| {
        let blocks = RANGE.step_by(BLOCK.into());
        // Not always the first free block: the nodes of a test that just ended may still listen there.
        let mut blocks = blocks.clone().cycle().skip(std::process::id() as usize % blocks.len()).take(blocks.len());
        let claim = |first| {
            let name = SocketAddr::from_abstract_name(format!("licraft-test-ports-{first}")).unwrap();
            Some((first, UnixListener::bind_addr(&name).ok()?))
        };
        blocks.find_map(claim).expect("all blocks of ports are in use")
    });
    assert!(offset < BLOCK);
    CLAIM.0 + offset
}
