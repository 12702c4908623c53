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
struct Capacity {
    memory_bytes: u64,
    files: u64,
}

impl Capacity {
    fn connections(&self, instances: u64) -> usize {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_follows_the_sizing_table_and_leaves_room_for_data_and_files() {
        for (mebibytes, files, instances, expected) in [
            (512, 65_536, 100_000, 15_000..20_000),
            (1_024, 65_536, 100_000, 50_000..55_000),
            (1_024, 65_536, 300_000, 35_000..40_000),
            (16_384, 65_536, 0, 53_248..53_249),
            (16_384, 20_000, 0, 10_000..10_001),
            (0, u64::MAX, 300_000, 8_192..8_193),
        ] {
            let limit = Capacity { memory_bytes: mebibytes << 20, files }.connections(instances);
            assert!(expected.contains(&limit), "{limit} with {mebibytes} MiB, {files} files, {instances} instances");
        }
    }
}
