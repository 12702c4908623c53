//! Tests clusters on real networks. Hosts are network namespaces, nodes are processes, and the kernel sets the virtual
//! address. The tests use only the commands of operators. Needs root.

#![allow(clippy::unwrap_used)] // A test that panics has failed, as it should.

#[allow(dead_code, reason = "the stories use more of it")]
#[path = "network/cluster.rs"]
mod cluster;
#[allow(dead_code, reason = "the store's tests use more of it")]
#[path = "store/disk.rs"]
mod disk;
#[path = "network/lab.rs"]
mod lab;
#[allow(dead_code, reason = "the store's tests use more of it")]
#[path = "store/mount.rs"]
mod mount;
#[path = "network/observer.rs"]
mod observer;
#[path = "support/site.rs"]
mod site;

#[path = "network/address.rs"]
mod address;
#[path = "network/administration.rs"]
mod administration;
#[path = "network/alerts.rs"]
mod alerts;
#[path = "network/backup.rs"]
mod backup;
#[path = "network/bad_input.rs"]
mod bad_input;
#[path = "network/certificates.rs"]
mod certificates;
#[path = "network/clocks.rs"]
mod clocks;
#[path = "network/digests.rs"]
mod digests;
#[path = "network/failures.rs"]
mod failures;
#[path = "network/fencing.rs"]
mod fencing;
#[path = "network/files.rs"]
mod files;
#[path = "network/growth.rs"]
mod growth;
#[path = "network/guide.rs"]
mod guide;
#[path = "network/moved.rs"]
mod moved;
#[path = "network/planned.rs"]
mod planned;
#[path = "network/preflight.rs"]
mod preflight;
#[path = "network/promotion.rs"]
mod promotion;
#[path = "network/removed.rs"]
mod removed;
#[path = "network/seats.rs"]
mod seats;
#[path = "network/set_up.rs"]
mod set_up;
#[path = "network/story_a.rs"]
mod story_a;
#[path = "network/story_b.rs"]
mod story_b;
#[path = "network/story_c.rs"]
mod story_c;
#[path = "network/two_nodes.rs"]
mod two_nodes;
