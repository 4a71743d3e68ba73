//! Decides which reads of CREATE TABLE AS and of materialized views a serializable transaction validates.
//!
//! Both statements copy one snapshot, and must commit however busy their sources are. But a copy can carry old values
//! into later writes, or take the place of its source:
//!
//! ```text
//! CREATE TEMP TABLE old AS SELECT * FROM accounts;  INSERT INTO payouts SELECT * FROM old;
//! CREATE TABLE new AS SELECT * FROM accounts;       DROP TABLE accounts;
//! ```
//! Its reads are therefore dropped at the commit, and only if the transaction has done nothing of this kind.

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
    /// The running copy has written a table besides its target, through a function or WITH.
    has_side_effects: bool,
    source_ids: BTreeSet<u32>,
    target_ids: BTreeSet<u32>,
    /// A later statement has used a target or written a source.
    has_dependents: bool,
}

/// A running copy. A copy within another one counts as a part of it.
pub(crate) struct RunningCopy {
    outermost: Option<Arc<()>>,
}

impl Copies {
    pub fn begin(&mut self) -> RunningCopy {
        let outermost = (!self.is_running()).then(Arc::default);
        if let Some(token) = &outermost {
            (self.running, self.has_side_effects) = (Arc::downgrade(token), false);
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
            self.has_dependents |= uses.iter().any(|used| self.target_ids.contains(&used.id))
                || written_ids(uses).any(|id| self.source_ids.contains(&id));
            return;
        }

        self.source_ids.extend(uses.iter().map(|used| used.id));
        for id in written_ids(uses) {
            let kind = catalog.table(id).and_then(|table| table.descriptor.view_kind());
            if schema.has_made(id) || kind == Some(catalog::view::ViewKind::Materialized) {
                self.target_ids.insert(id);
            } else {
                (self.has_side_effects, self.has_dependents) = (true, true);
            }
        }
    }

    pub fn end<T, E>(&self, copy: RunningCopy, txn: Option<&Transaction>, outcome: &Result<T, E>) {
        if let (Some(_), Some(txn)) = (copy.outermost, txn) {
            let is_pure = outcome.is_ok() && !self.has_side_effects;
            txn.end_copy(if is_pure { CopyReads::KeepApart } else { CopyReads::Keep });
        }
    }

    /// Makes every write of an existing table depend on the copies. A transaction that names its isolation level needs this, because
    /// a concurrent one can read such a table and write a source. Other transactions may record a migration's version freely.
    pub fn assume_dependents(&mut self) {
        self.has_dependents = true;
    }

    /// Drops the reads on which no existing table depends. Call it after the transaction's last statement.
    pub fn before_commit(&self, txn: &Transaction, schema: &SchemaTransaction, uses: &[Use]) {
        let is_existing = |id: &u32| !schema.has_made(*id) && !self.target_ids.contains(id);
        let feeds_writes = self.has_dependents && written_ids(uses).any(|id| is_existing(&id));
        let changes_source = self.source_ids.iter().any(|id| is_existing(id) && schema.stops_writers_of(*id));
        if !(feeds_writes || changes_source) {
            txn.forget_copies();
        }
    }
}

fn written_ids(uses: &[Use]) -> impl Iterator<Item = u32> {
    uses.iter().filter(|used| **used == Use::write(used.id)).map(|used| used.id)
}
