//! PURGE DATABASE: a job after which data that was deleted or overwritten before its start is in no file of any cell.
//!
//! Garbage collection and compaction remove only old versions. Live keys hold deleted values too: in statistics, in dropped columns,
//! in range boundaries. The job first deletes or overwrites those. The end of that work is the *horizon*, up to which the cells then
//! collect before they rewrite their files (`cell_purge`).
//!
//! ```text
//! records      reads the records of purges, and starts a purge
//! task         the work on the keys of one domicile, which runs in its region
//! columns      rewrites rows that hold a dropped column
//! leftovers    waits for dropped tables, and deletes job positions and notifications
//! ledger       removes the new values of marked updates from the erasure ledger
//! boundaries   moves range boundaries off deleted keys
//! views        finds materialized views that may hold deleted rows
//! worker       runs the steps
//! ```

mod records;
mod task;
mod columns;
mod leftovers;
mod ledger;
mod boundaries;
mod views;
mod worker;

pub use records::{Purges, all_purges, newest_purges};
pub use worker::{PurgeService, StatisticsPublisher};
