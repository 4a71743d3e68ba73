//! What this process has counted of the traffic between regions.

use evidence::traffic::Counters;
use proto::Traffic;
use std::sync::LazyLock;

/// Tells this process from all others, and from its earlier starts.
static PROCESS: LazyLock<String> = LazyLock::new(random_name);

pub fn random_name() -> String {
    format!("{:032x}", rand::random::<u128>())
}

pub fn read(traffic: &Traffic) -> Counters {
    Counters::of(PROCESS.clone(), traffic)
}
