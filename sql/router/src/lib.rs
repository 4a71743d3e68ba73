//! The SQL gateway: PostgreSQL's protocol, sessions, settings and COPY.
//!
//! ```text
//! server    connections, cancel requests, stopping
//! signals   what others ask of a session
//! admission limits of connections
//! access    login rules, tokens and the PROXY header
//! auth      from a connection to a session
//! internal  sessions of jobs, which need no log-in
//! session   statements, transactions, settings
//! backends  the sessions of all routers: what they wait for, signals to them
//! notifications  LISTEN and NOTIFY over all routers
//! delivery       reads notifications for this router's listeners
//! statistics  of tables: in memory, and renewed in the background
//! distances the round trips to other regions
//! trips     how many of them a plan takes
//! audit     the audit log: its settings, lines and verification
//! erasures  the marked erasures that reads of the past must respect
//! history   the statements that have run, by fingerprint
//! tenant_loads  the same by tenant
//! copy      COPY data in and out
//! wire      bytes <-> messages                      (pgwire is named only here)
//! ```

#![recursion_limit = "256"] // the future of a connection is deep

pub mod access;
pub mod admission;
pub mod audit;
pub mod auth;
mod erasures;
pub mod backends;
pub mod copy;
pub mod distances;
pub mod driver;
pub mod faults;
mod history;
pub mod metrics;
mod notifications;
pub mod delivery;
pub mod residency;
pub mod subscriptions;
pub mod server;
pub mod session;
pub mod internal;
mod signals;
pub mod slot_calls;
pub mod statistics;
mod tenant_loads;
mod trips;
pub mod wire;

pub use auth::make_verifier;
pub use metrics::Metrics;
pub use server::{Router, RouterOptions};
