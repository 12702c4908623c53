//! Tests the store: openraft's own suite, damaged files, and the data after `kill -9`, power cuts and a full disk.

mod central;
mod child;
mod crash;
mod decisions;
mod golden;
mod restart;
mod results;
mod suite;
mod support;
mod types;
mod version_12;
