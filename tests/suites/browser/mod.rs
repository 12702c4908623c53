//! Tests the pages in a real browser, Debian's Chromium, with a cluster of real processes.

mod administration;
mod allocation;
mod central;
mod charts;
mod clarity;
mod company;
mod failover;
mod import;
mod jobs;
mod models;
mod people;
mod queue;
mod requests;
mod script;
mod selling;
mod soundness;
