//! The rules that decide who may log in, from where, and with which proof.
//!
//! ```text
//! stored   the texts and token providers, as the root role's descriptor holds them
//! lexer    splits a text into lines, fields and words, as PostgreSQL does
//! pattern  the names, groups and regular expressions that select roles and databases
//! hba      rules in the syntax of pg_hba.conf
//! ident    maps in the syntax of pg_ident.conf
//! change   the statements' changes, and the checks that keep the parts consistent
//! ```
//! The router verifies passwords, tokens and certificates. This module only says which of them it has to ask for.

mod stored;
mod lexer;
mod pattern;
pub mod hba;
pub mod ident;
mod change;

pub use change::{AccessChange, AccessError};
pub use lexer::LineError;
pub use pattern::Role;
pub use stored::{AccessConfig, AccessSetting, KeySource, TokenProvider};

#[cfg(test)]
mod tests;
