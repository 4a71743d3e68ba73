//! Gives tenants ranges of their own. A tenant is one value of the column that the tables of a group share.
//!
//! ```text
//! record   what is stored of a tenant, in the domicile of its rows
//! spans    its keys in each table of its group
//! marks    cuts the ranges there, and marks them with its number and its wishes
//! task     changes the records and lets the ranges follow, in the region of the rows
//! warning  tells the client when a schema change ends an isolation
//! ```
//! Ranges with different marks never merge, and the placement driver obeys the wishes in a mark. A mark holds no value, so it may be seen
//! everywhere. Each change compares all marks of its domicile with the records, so it also completes one that was cut off.

mod record;
mod spans;
mod marks;
mod task;
mod warning;

pub use record::TenantValue;
pub use task::{Change, Outcome, Verb, change};
pub(crate) use task::{follow_erased, follow_tables, serve};
pub(crate) use warning::isolation_warning;
