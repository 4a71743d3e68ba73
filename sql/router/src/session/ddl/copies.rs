//! Decides which reads of CREATE TABLE AS and of materialized views a serializable transaction validates.
//!
//! Both statements copy one snapshot, and must commit however busy their sources are. But a copy can carry old values
//! into later writes, or take the place of its source. Even an unrelated write can close a cycle, since a concurrent transaction
//! may read that table and write a source:
//!
//! ```text
//! CREATE TEMP TABLE old AS SELECT * FROM accounts;  INSERT INTO payouts SELECT * FROM old;
//! CREATE TABLE new AS SELECT * FROM accounts;       DROP TABLE accounts;
//! CREATE TABLE old AS SELECT * FROM accounts;       INSERT INTO closed_years VALUES (2026);
//! ```
//! A copy's reads are therefore dropped at the commit, and only if the transaction has written no existing table and changed no source.

use schema::{SchemaTransaction, Use};
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use tables::snapshot::CatalogSnapshot;
use txn::{CopyReads, Transaction};

/// The copies of one transaction.
#[derive(Default)]
pub(crate) struct Copies {
    /// Alive while a copy runs, so a cancelled statement leaves nothing to reset.
    running: Weak<()>,
    source_ids: BTreeSet<u32>,
    target_ids: BTreeSet<u32>,
}

/// A running copy. A copy within another one counts as a part of it.
pub(crate) struct RunningCopy {
    outermost: Option<Arc<()>>,
}

impl Copies {
    pub fn begin(&mut self) -> RunningCopy {
        let outermost = (!self.is_running()).then(Arc::default);
        if let Some(token) = &outermost {
            self.running = Arc::downgrade(token);
        }
        RunningCopy { outermost }
    }

    fn is_running(&self) -> bool {
        self.running.strong_count() > 0
    }

    /// Marks the handle with which a statement reads, if that statement is part of a copy.
    pub fn mark(&self, reading: Transaction) -> Transaction {
        if self.is_running() { reading.for_copy() } else { reading }
    }

    /// Notes the objects of any statement of the transaction.
    pub fn note_uses(&mut self, uses: &[Use], schema: &SchemaTransaction, catalog: &CatalogSnapshot) {
        if !self.is_running() {
            return;
        }

        self.source_ids.extend(uses.iter().map(|used| used.id));
        for id in written_ids(uses) {
            let kind = catalog.table(id).and_then(|table| table.descriptor.view_kind());
            if schema.has_made(id) || kind == Some(catalog::view::ViewKind::Materialized) {
                self.target_ids.insert(id);
            }
        }
    }

    pub fn end<T, E>(&self, copy: RunningCopy, txn: Option<&Transaction>, outcome: &Result<T, E>) {
        if let (Some(_), Some(txn)) = (copy.outermost, txn) {
            txn.end_copy(if outcome.is_ok() { CopyReads::KeepApart } else { CopyReads::Keep });
        }
    }

    /// Drops the reads on which no existing table depends. Call it after the transaction's last statement.
    pub fn before_commit(&self, txn: &Transaction, schema: &SchemaTransaction, uses: &[Use]) {
        let is_existing = |id: &u32| !schema.has_made(*id) && !self.target_ids.contains(id);
        let feeds_writes = written_ids(uses).any(|id| is_existing(&id));
        let changes_source = self.source_ids.iter().any(|id| is_existing(id) && schema.stops_writers_of(*id));
        if !(feeds_writes || changes_source) {
            txn.forget_copies();
        }
    }
}

fn written_ids(uses: &[Use]) -> impl Iterator<Item = u32> {
    uses.iter().filter(|used| **used == Use::write(used.id)).map(|used| used.id)
}
