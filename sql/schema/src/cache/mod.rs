//! The catalog in a router's memory. It knows nothing of leases.
//!
//! ```text
//! load      reads roles and databases, and parts of databases
//! log       what each version has changed
//! newest    the current snapshot, and how it catches up
//! demand    loads what a snapshot lacks, and evicts what nobody uses
//! past      snapshots for AS OF SYSTEM TIME
//! standstill  the last catalog of a system domicile without a majority
//! ```

mod load;
mod log;
mod newest;
mod demand;
mod past;
mod standstill;

pub use log::{Appended, CatalogUpdate, append};
pub use newest::CatalogCache;
