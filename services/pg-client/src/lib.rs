//! The PostgreSQL client of subscriptions and of every command that takes a URL: connection strings, TLS and the log-in.
//!
//! `tokio-postgres` has neither replication connections nor libpq's TLS modes, so this builds on its lower half, `postgres-protocol`.
//! A connection has no task of its own: bytes move only during a call, so a slow caller slows the server down and nothing piles up.
//! All its values travel as text; [`typed`] hands a session to `tokio-postgres` instead.
//!
//! Source: PostgreSQL 15, section 34.1 (connection strings) and chapter 55 (the protocol).

mod error;
mod conninfo;
mod passfile;
mod config;
mod row;
mod socket;
mod tls;
mod log_in;
mod dial;
mod connection;
mod replay;
pub mod typed;
#[cfg(test)]
mod tests;

pub use config::{Config, TEXT_FORMATS};
pub use connection::{Connection, Outcome, Statement, TransactionStatus};
pub use error::{Error, Result, ServerError};
pub use replay::relay;
pub use row::Row;
pub use socket::Transport;

/// Quotes every name, because the server's reserved words depend on its version.
pub fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Quotes a text without `E'...'`, which replication commands lack. Every connection turns `standard_conforming_strings` on.
pub fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
