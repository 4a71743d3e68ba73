//! The lists behind `pg_cursors` and `pg_prepared_statements`.
//!
//! A query cannot borrow the session that runs it. So each portal and named statement holds an entry in a shared list, and the entry
//! goes when its holder is dropped.

use datum::SqlType;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A cursor, or a named portal of the protocol.
#[derive(Clone, Default)]
pub struct CursorRow {
    pub name: String,
    pub statement: Arc<str>,
    pub is_holdable: bool,
    pub is_binary: bool,
    pub is_scrollable: bool,
    pub created_micros: i64,
}

/// A named prepared statement.
#[derive(Clone, Default)]
pub struct StatementRow {
    pub name: String,
    pub statement: Arc<str>,
    pub parameters: Vec<SqlType>,
    /// The types of the columns that it returns.
    pub results: Vec<SqlType>,
    /// PREPARE made it, and not a Parse message.
    pub from_sql: bool,
    pub created_micros: i64,
    pub executions: i64,
    /// Those of them by a plan that was made for their values.
    pub custom_plans: i64,
}

/// A transaction that PREPARE TRANSACTION has left.
#[derive(Clone)]
pub struct PreparedRow {
    /// A part of its id.
    pub number: u32,
    pub name: String,
    pub prepared_micros: i64,
    pub owner_id: u32,
    pub database_id: u32,
}

/// Rows in the order in which they were added.
#[derive(Clone, Default)]
pub struct Listing<T>(Arc<Mutex<BTreeMap<u64, T>>>);

/// Keeps a row in its list.
pub struct Listed<T> {
    listing: Listing<T>,
    id: u64,
}

impl<T: Clone> Listing<T> {
    pub fn add(&self, row: T) -> Listed<T> {
        let mut rows = self.0.lock();
        let id = rows.last_key_value().map_or(0, |(last, _)| last + 1);
        rows.insert(id, row);
        Listed { listing: self.clone(), id }
    }

    pub fn rows(&self) -> Vec<T> {
        self.0.lock().values().cloned().collect()
    }
}

impl<T> Listed<T> {
    pub fn update(&self, change: impl FnOnce(&mut T)) {
        self.listing.0.lock().entry(self.id).and_modify(change);
    }
}

impl<T> Drop for Listed<T> {
    fn drop(&mut self) {
        self.listing.0.lock().remove(&self.id);
    }
}
