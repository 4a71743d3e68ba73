//! Hands each remote task that reaches a cell to the code of its kind. The kinds' messages share no tags, so each knows its own.

use crate::inspect;
use crate::jobs::CellPasses;
use crate::jobs::kinds::{compare_regions, fill_index};
use crate::statistics::{self, LongPasses};
use crate::tenants;
use futures::future::BoxFuture;
use kv::Bytes;
use tables::compiled::foreign_key::ForeignKeyTasks;
use txn::{Db, TaskRunner, Transaction};

/// Runs all remote tasks that reach a cell.
pub struct CellTasks {
    db: Db,
    foreign_keys: ForeignKeyTasks,
    long_passes: LongPasses,
    index_passes: CellPasses,
}

impl CellTasks {
    /// `db` is a client in the cell's region. Index builds may take `build_bytes_max` of memory together.
    pub fn new(db: Db, build_bytes_max: usize) -> CellTasks {
        let index_passes = CellPasses::new(db.clone(), fill_index::work_in_cell, build_bytes_max);
        CellTasks {
            db,
            foreign_keys: ForeignKeyTasks::default(),
            long_passes: LongPasses::default(),
            index_passes,
        }
    }

    /// Builds that have begun go on.
    pub fn set_build_bytes_max(&self, bytes: usize) {
        self.index_passes.set_bytes_max(bytes);
    }
}

impl TaskRunner for CellTasks {
    fn run<'a>(&'a self, txn: &'a Transaction, work: Bytes) -> BoxFuture<'a, Bytes> {
        Box::pin(async move {
            if let Some(answer) = statistics::serve(&self.db, &self.long_passes, work.clone()).await {
                return answer;
            }
            if let Some(answer) = self.index_passes.serve(txn.gateway_region(), work.clone()).await {
                return answer;
            }
            if let Some(answer) = inspect::serve(&self.db, work.clone()).await {
                return answer;
            }
            if let Some(answer) = tenants::serve(&self.db, work.clone()).await {
                return answer;
            }
            if let Some(answer) = compare_regions::serve(&self.db, work.clone()).await {
                return answer;
            }
            self.foreign_keys.run(txn, work).await
        })
    }
}
