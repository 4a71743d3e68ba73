//! Makes residency reports. `evidence` has their form, and `cell::audit` searches a disk.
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
mod in_demo;

pub use attester::DiskAttester;
pub use in_demo::DemoReports;
pub use reporter::Reporter;
