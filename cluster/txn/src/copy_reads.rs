//! Reads that copy a snapshot into a new table, and that a serializable commit need not refresh.
//!
//! A schema change commits at the present time. If it had to refresh its scan of a busy table, it would never commit. The reads of a
//! copy are therefore tracked apart, so that the caller can drop exactly these. Until then they count as ordinary reads, which keeps
//! the copy at one timestamp. The weaker isolation levels read a snapshot anyway, and track nothing here.

use crate::{Transaction, view::Owner};

/// How long the reads of a finished copy must stay valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyReads {
    /// They count until `Transaction::forget_copies`.
    KeepApart,
    /// They become ordinary reads of the current statement.
    Keep,
}

impl Transaction {
    /// Makes the reads of this handle part of the running copy, which `end_copy` ends.
    #[must_use]
    pub fn for_copy(mut self) -> Transaction {
        self.view.owner = Owner::Copy;
        self
    }

    /// Ends the running copy. None of its reads may be under way, unless it has failed.
    pub fn end_copy(&self, reads: CopyReads) {
        let state = &mut *self.inner.state.lock();
        match reads {
            CopyReads::KeepApart => state.finished_copy_reads.append(&mut state.copy_reads),
            CopyReads::Keep => state.statement_reads.append(&mut state.copy_reads),
        }
    }

    /// Drops the reads of `CopyReads::KeepApart`. The caller guarantees that only the copies themselves depend on them.
    pub fn forget_copies(&self) {
        self.inner.state.lock().finished_copy_reads.clear();
    }
}
