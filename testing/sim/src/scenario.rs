//! Runs a seed on the network that its options name.

pub use crate::story::{Breakage, Failure, Options, Report, Wiring};
use crate::{calls, streams};
pub use crate::{load::Work, planted::Planted, sessions::Mix, strain::Strain};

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
