//! The jobs that run for an open transaction, and which of them still count after a rollback to a savepoint.

use crate::jobs::AttachedJob;
use imbl::OrdSet;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::error::SqlResult;
use txn::Transaction;

/// A clone is a savepoint.
#[derive(Clone, Default)]
pub struct Attachments {
    /// The jobs that succeed if the transaction commits.
    pub live: OrdSet<u64>,
    /// The tables whose other writers wait.
    pub held: OrdSet<u32>,
    ledger: Option<Arc<Mutex<Ledger>>>,
}

/// What has reached the store. No savepoint rolls it back.
#[derive(Default)]
struct Ledger {
    /// `None`: the job has not become ready, and ends by itself.
    jobs: BTreeMap<u64, Option<Arc<AttachedJob>>>,
    tables: BTreeSet<u32>,
}

impl Attachments {
    /// Makes later clones share what they begin with this one.
    pub fn share(&mut self) {
        self.ledger.get_or_insert_default();
    }

    /// Notes that a job is about to change the stored descriptors of these tables.
    pub fn begin(&mut self, job_id: u64, tables: &[u32]) {
        let mut ledger = self.ledger.get_or_insert_default().lock();
        ledger.jobs.insert(job_id, None);
        ledger.tables.extend(tables);
    }

    pub fn keep(&mut self, job_id: u64, job: AttachedJob) {
        self.ledger.get_or_insert_default().lock().jobs.insert(job_id, Some(Arc::new(job)));
        self.live.insert(job_id);
    }

    /// The tables whose stored descriptors the jobs may have changed.
    pub fn tables(&self) -> BTreeSet<u32> {
        self.ledger.as_ref().map(|ledger| ledger.lock().tables.clone()).unwrap_or_default()
    }

    /// The state of a savepoint, which knows of all that was begun since.
    pub fn rolled_back_to(&self, savepoint: &Attachments) -> Attachments {
        Attachments { ledger: self.ledger.clone(), ..savepoint.clone() }
    }

    /// Takes back the jobs that are not live. Returns whether there ever was one.
    pub async fn take_back_abandoned(&self) -> bool {
        let Some(ledger) = &self.ledger else { return false };
        let abandoned: Vec<_> = ledger
            .lock()
            .jobs
            .iter_mut()
            .filter(|(id, _)| !self.live.contains(*id))
            .map(|(_, job)| job.take())
            .collect();

        // The newest goes first, since it may build on the others.
        for job in abandoned.iter().rev().flatten() {
            job.end().await;
        }
        !abandoned.is_empty()
    }

    /// Lets the live jobs succeed with the commit of `txn`.
    ///
    /// # Errors
    /// One was cancelled, or another router is taking it back.
    pub async fn succeed_in(&self, txn: &Transaction) -> SqlResult<()> {
        let Some(ledger) = &self.ledger else { return Ok(()) };
        let jobs: Vec<_> = self.live.iter().filter_map(|id| ledger.lock().jobs.get(id)?.clone()).collect();
        for job in jobs {
            job.succeed_in(txn).await?;
        }
        Ok(())
    }
}
