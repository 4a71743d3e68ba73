//! A wholesale supplier's order entry, against any PostgreSQL URL: the tables, the five transactions and the conditions of consistency.
//!
//! The transactions are right at READ COMMITTED too, because each changes a row by one UPDATE that computes from what it finds.
//! Deliberately absent: screens, the queue of deferred deliveries, and foreign keys. The results are no audited TPC-C results.
//!
//! Source: TPC Benchmark C, revision 5.11. Comments name its clauses.

mod schema;
mod random;
mod session;
mod load;
mod transactions;
mod terminal;
mod consistency;

pub use consistency::{Violation, check};
pub use load::{Loaded, load, load_parts};
pub use schema::{Database, SHRINK_MAX};
pub use session::{Error, Isolation, Values};
pub use terminal::{Pace, Report, Run, Times, run};
pub use transactions::Kind;
