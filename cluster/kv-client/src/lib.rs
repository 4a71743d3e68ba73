//! From a batch of key-value requests to the cell that serves it, and what any sender does about the locks that it meets.
//!
//! ```text
//! Sender            takes a batch with any keys; `route::Distributor` cuts it by range, finds the leaseholders, and retries
//! CellTransport     takes a batch for one cell; `remote` reaches it by a stream or a function call
//! resolve, staged   turn the intents of an ended transaction into versions
//! recover           finishes a transaction whose coordinator has died
//! deadlock          finds cycles of transactions that wait for each other
//! ```
//! Cells use this crate too. It keeps no state of an open transaction: that is the coordinator's, in `txn`.

mod cost;
pub mod sender;
pub mod spans;
pub mod time;
pub mod remote;
pub mod route;
pub mod resolve;
pub mod staged;
pub mod recover;
pub mod deadlock;
pub mod holds;

pub use cost::{Cost, Measure, RegionCost};
pub use remote::{LocalCells, RemoteCells};
pub use resolve::resolve_intents;
pub use route::{Distributor, RouteOptions};
pub use sender::{CellTransport, Sender, TaskServer};
