//! How many connections the product port keeps, on each address. Each holder of a seat keeps one.

use net::Limits;
use rustix::process::{Resource, getrlimit};
use std::sync::LazyLock;

/// The memory of a node without data, of a product instance, and of an idle connection with its socket in the kernel.
/// `docs/performance.md` and `benches/README.md` have the measurements.
const NODE_BYTES: u64 = 160 << 20;
const INSTANCE_BYTES: u64 = 1 << 10;
const CONNECTION_BYTES: u64 = 15 << 10;
/// For the other ports, and for the store, which fails if it cannot open a file.
const OTHER_FILES: u64 = 12_288;

/// What this process may use.
pub struct Capacity {
    pub memory_bytes: u64,
    pub files: u64,
}

impl Capacity {
    pub fn connections(&self, instances: u64) -> usize {
        let by_memory = self.memory_bytes.saturating_sub(NODE_BYTES + instances * INSTANCE_BYTES) / CONNECTION_BYTES;
        let by_files = self.files - OTHER_FILES.min(self.files / 2);
        usize::try_from(by_memory.min(by_files)).unwrap_or(usize::MAX).max(Limits::default().connections)
    }
}

/// The limit beside the data of this many product instances.
pub(super) fn product_connections(instances: u64) -> usize {
    static CAPACITY: LazyLock<Capacity> = LazyLock::new(|| Capacity {
        memory_bytes: machine::memory_limit(),
        files: getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX),
    });
    CAPACITY.connections(instances)
}
