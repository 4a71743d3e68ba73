//! Measures what a range costs its leaseholder, and finds where a cut would divide that.
//!
//! ```text
//! samples   the keys of some recent batches, and what they say      they never leave the replica's memory
//! meter     totals, their rates, and since when the range is cold   `kv::load` is what a heartbeat tells of them
//! tasks     the processor time of replication and apply
//! queueing  whether the requests of the whole cell queue
//! ```

mod samples;
mod meter;
mod tasks;
mod queueing;

pub(crate) use meter::{Meter, timed};
pub(crate) use queueing::Queueing;
pub(crate) use tasks::TaskLoads;
