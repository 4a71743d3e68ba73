//! Turns conditions into the spans of keys that may meet them: for indexes, partitions, shards and regions alike.
//!
//! ```text
//! condition --claim--> AND and OR over constraints of single keys --cover--> spans, and the conditions that they prove
//! ```
//! The spans hold every row for which all conditions are true. A condition that they prove is true of every row in them. Their values
//! stay expressions: whoever runs the scan computes them, and intersects, sorts and merges the keys.

pub mod kindred;
mod prefix;
mod confinement;
mod claim;
mod cover;

pub(super) use claim::{Claim, Keys, independent, unguarded};
pub(super) use cover::{Cover, KeyShape, cover};

/// The functions that values of spans may call. SQL cannot name them.
pub(crate) static FUNCTIONS: [&datum::Function; 5] =
    [&kindred::NEAREST_KEY, &kindred::EQUAL_KEYS, &kindred::EXTREME, &prefix::OF_LIKE, &prefix::OF_REGEX];
