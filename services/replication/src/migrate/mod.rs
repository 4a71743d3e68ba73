//! `meridian migrate`: moves a database in from a running PostgreSQL, and back. It is a client, and only sends SQL to both servers.
//!
//! The commands store their progress in the two databases (`state`), so each can be killed at any point and run again from any machine.
//! At most one of the databases accepts writes at any time (`fence`).

mod error;
mod server;
mod findings;
mod inventory;
mod plain;
mod state;
mod fence;
mod stream;
mod dump;
mod properties;
mod settings;
mod cron;
mod way_back;
mod users;
mod roles;
mod checks;
mod reprint;
mod definitions;
mod differences;
mod sequences;
mod assess;
mod start;
mod verify;
mod cutover;
mod force;
mod cleanup;
mod out;

pub use assess::assess;
pub use checks::TableOptions;
pub use cleanup::cleanup;
pub use cutover::{CutoverOptions, Direction, cutover};
pub use dump::SchemaSource;
pub use error::Error;
pub use findings::Accepted;
pub use force::force_back;
pub use out::{OutOptions, out};
pub use sequences::SequenceGap;
pub use server::{Migration, Output};
pub use start::start;
pub use stream::Export;
pub use verify::verify;
