//! Tests the store: openraft's own suite, damaged files, and the data after `kill -9`, power cuts and a full disk.

mod central;
mod child;
mod crash;
mod golden;
mod restart;
mod results;
mod suite;
mod support;
mod types;
mod version_10;
mod version_10_restore;
mod version_11;
mod version_12;
mod version_2;
mod version_6;
mod version_7;
mod version_8;
mod version_9;
