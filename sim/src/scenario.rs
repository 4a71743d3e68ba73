//! Runs a seed on the network that its options name.

pub use crate::load::Work;
pub use crate::story::{Failure, Options, Planted, Report, Wiring};
use crate::{calls, streams};

/// Runs one seed.
///
/// # Errors
/// What was wrong.
pub fn run(seed: u64, options: &Options) -> Result<Report, Failure> {
    match options.wiring {
        Wiring::Calls => calls::run(seed, options),
        Wiring::Streams => streams::run(seed, options),
    }
}
