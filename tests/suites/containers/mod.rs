//! Tests the image, the Compose file and the Helm chart with real containers, on a host of the lab. Needs root.

mod chart;
mod compose;
mod engine;
mod stack;
