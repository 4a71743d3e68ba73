//! Load generators and checkers over a small client trait, which the simulator implements. Nothing of the database is known here.
//!
//! ```text
//! bank       transfers keep the sum                      register   one cell: linearizable
//! tokens     rows that move: each is in one place        lists      many cells: serializable, by adya
//! ```
//! `ledger` and `tpcc` speak SQL, and so need a URL.

pub mod client;
pub mod history;
pub mod linearizable;
pub mod bank;
pub mod register;
pub mod tokens;
pub mod lists;
pub mod postgres;
pub mod ledger;
pub mod tpcc;

pub use client::{Client, ClientError, Transaction};
