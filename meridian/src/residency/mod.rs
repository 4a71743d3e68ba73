//! Makes residency reports, and the attestations of purges (`purger`). `evidence` has their form, and `cell::audit` searches a disk.
//!
//! ```text
//! router   reads the premises and the listing --> digest --> every cell: reads the premises too, searches its disk, signs
//!          judges, seals, and keeps the counters of traffic for the next report <-------------------------------------'
//! ```

mod premises;
mod counters;
mod attester;
mod listing;
mod reporter;
mod purger;
mod in_demo;

pub use attester::DiskAttester;
pub use in_demo::DemoReports;
pub use purger::Purger;
pub use reporter::Reporter;
