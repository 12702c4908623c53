//! Single parts of the server crates and of the Rust SDK. Unit tests would compile each crate a second time.

mod callers;
mod calls;
mod charts;
mod doctor;
mod later_changes;
mod navigation;
mod pages;
mod patience;
mod product;
mod rest;
