//! A router's statistics of tables.
//!
//! ```text
//! cache       what sessions plan with
//! changes     the rows that statements have changed since the last ANALYZE
//! exchange    loads statistics, stores new ones, and tells the other routers
//! automatic   analyses tables in the background
//! retyped     keeps statistics when a column gets another type
//! ```
//! Nothing here polls: a router reads statistics when a statement needs them, and looks at a table when statements have changed it.

mod cache;
mod changes;
pub(crate) mod exchange;
mod automatic;
mod retyped;

pub use automatic::upkeep;
pub(crate) use cache::Cache;
pub(crate) use changes::Changes;
pub use exchange::publish;
pub(crate) use retyped::Retyped;
