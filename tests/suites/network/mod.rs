//! Tests clusters on real networks. Hosts are network namespaces, nodes are processes, and the kernel sets the virtual
//! address. The tests use only the commands of operators. Needs root.

mod address;
mod administration;
mod alerts;
mod backup;
mod bad_input;
mod balancer;
mod certificates;
mod clocks;
mod cloud;
mod digests;
mod disasters;
mod failures;
mod fencing;
mod files;
mod growth;
mod guide;
mod haproxy;
mod ingress;
mod interrupted;
mod jobs;
mod moved;
mod names;
mod planned;
mod preflight;
mod promotion;
mod reach;
mod removed;
mod seats;
mod set_up;
pub mod story_a;
pub mod story_b;
mod story_c;
mod timing;
mod two_nodes;
mod unattended;
mod upgrade;
