//! Ports that no other test process uses.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::sync::LazyLock;

/// Below the ports that the kernel gives to outgoing connections.
const RANGE: std::ops::Range<u16> = 22_000..32_000;
const BLOCK: u16 = 100;

/// A block of ports, reserved until it is dropped.
pub struct Block {
    first: u16,
    /// An abstract socket: it ends with the process, and every user can make one.
    _lock: UnixListener,
}

impl Block {
    pub fn claim() -> Self {
        let blocks = RANGE.step_by(BLOCK.into());
        // Not always the first free block: the nodes of a test that just ended may still listen there.
        let mut blocks = blocks.clone().cycle().skip(std::process::id() as usize % blocks.len()).take(blocks.len());
        let claim = |first| {
            let name = SocketAddr::from_abstract_name(format!("licraft-test-ports-{first}")).unwrap();
            Some(Self { first, _lock: UnixListener::bind_addr(&name).ok()? })
        };
        blocks.find_map(claim).expect("all blocks of ports are in use")
    }

    pub fn port(&self, offset: u16) -> u16 {
        assert!(offset < BLOCK);
        self.first + offset
    }
}

/// A port in the block of this process. Under `cargo test`, all tests of a binary share that block.
pub fn port(offset: u16) -> u16 {
    static SHARED: LazyLock<Block> = LazyLock::new(Block::claim);
    SHARED.port(offset)
}
