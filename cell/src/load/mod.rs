//! Measures what a range costs its leaseholder, and finds where a cut would divide that.
//!
//! ```text
//! samples   the keys of some recent batches, and what they say      they never leave the replica's memory
//! meter     totals, their rates, and since when the range is cold   `kv::load` is what a heartbeat tells of them
//! ```

mod samples;
mod meter;

pub(crate) use meter::{Meter, timed};
