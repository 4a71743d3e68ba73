//! A step: the transaction in which a job changes descriptors. It commits only while this router has the job (`record`).

use super::context::Context;
use super::{claim, failure, record};
use crate::change::DescriptorChange;
use crate::rows::{self, locks};
use catalog::job::{Job, JobState};
use catalog::{Descriptor, DescriptorKind, TableDescriptor, reserved};
use kv::request::WaitPolicy;
use std::collections::BTreeMap;
use std::time::Duration;
use tables::error::SqlResult;
use txn::{Transaction, TxnErrorKind, TxnOptions};

const ATTEMPTS_MAX: u32 = 20;
/// The pause before an attempt grows by this.
const BACKOFF: Duration = Duration::from_millis(2);

/// The objects that a step may change, by id.
#[derive(Default)]
pub struct Descriptors(pub BTreeMap<u32, DescriptorKind>);

impl Descriptors {
    /// `None` also if it was dropped.
    pub fn table(&mut self, id: u32) -> Option<&mut TableDescriptor> {
        self.0.get_mut(&id).and_then(living_table)
    }

    pub fn tables(&mut self) -> impl Iterator<Item = &mut TableDescriptor> {
        self.0.values_mut().filter_map(living_table)
    }
}

fn living_table(object: &mut DescriptorKind) -> Option<&mut TableDescriptor> {
    match object {
        DescriptorKind::Table(table) if !table.dropped => Some(table),
        _ => None,
    }
}

/// How a step keeps out of the way of clients' changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Locking {
    /// It locks the objects that it changes.
    Objects,
    /// Its client holds those locks. After the client's end, other changes wait for the job.
    ByClient,
    /// The old protocol: it locks the catalog's counter, and the job's row because older routers write no fence.
    Counter,
}

pub struct Step<'a> {
    cx: &'a Context,
    job: &'a Job,
    pub txn: Transaction,
    pub locking: Locking,
    stored: BTreeMap<u32, Descriptor>,
    pub descriptors: Descriptors,
    /// An object that gets a new version even if it is unchanged.
    pub touched: Option<u32>,
}

/// Runs `attempt`, which publishes, on the objects `ids`; again if its transaction must restart.
pub async fn run<'a, T, F: Future<Output = SqlResult<T>>>(
    cx: &'a Context,
    job: &'a Job,
    ids: &[u32],
    attempt: impl Fn(Step<'a>) -> F,
) -> SqlResult<T> {
    let mut options = TxnOptions { name: format!("step of job {}", job.id), ..Default::default() };
    let mut attempts = 0;
    loop {
        let txn = cx.db.begin(options.clone());
        let attempted = async { attempt(Step::begin(cx, job, txn.clone(), ids).await?).await };
        let error = match runtime::trace::span("job step").run(Box::pin(attempted)).await {
            Ok(done) => return Ok(done),
            Err(error) => error,
        };
        txn.rollback().await;

        attempts += 1;
        match &error.0.txn {
            Some(cause) if cause.kind() == TxnErrorKind::Restart && attempts < ATTEMPTS_MAX => {
                options.not_before.forward(cause.retry_at());
            }
            _ => return Err(error),
        }
        tokio::time::sleep(BACKOFF * attempts).await;
    }
}

impl<'a> Step<'a> {
    async fn begin(cx: &'a Context, job: &'a Job, txn: Transaction, ids: &[u32]) -> SqlResult<Step<'a>> {
        let locking = match job.client {
            Some(_) => Locking::ByClient,
            None if cx.is_upgraded().await? => Locking::Objects,
            None => Locking::Counter,
        };
        if locking == Locking::Counter {
            rows::locked_version(&txn).await?;
        }

        let (stored, descriptors) = Default::default();
        let mut step = Step { cx, job, txn: txn.clone(), locking, stored, descriptors, touched: None };
        tokio::try_join!(step.open(ids), record::read_fence(&txn, job.id))?;
        Ok(step)
    }

    /// Reads further objects.
    pub async fn open(&mut self, ids: &[u32]) -> SqlResult<()> {
        for stored in rows::read(&self.txn, ids).await?.into_iter().flatten() {
            self.descriptors.0.extend(stored.kind.clone().map(|kind| (stored.id, kind)));
            self.stored.insert(stored.id, stored);
        }
        Ok(())
    }

    pub fn changes(&self) -> Vec<DescriptorChange> {
        let change = |(id, before): (&u32, &Descriptor)| {
            let kind = self.descriptors.0.get(id);
            (kind != before.kind.as_ref() || self.touched == Some(*id)).then(|| {
                let after = Descriptor { version: before.version + 1, kind: kind.cloned(), ..*before };
                DescriptorChange { id: *id, before: Some(before.clone()), after: Some(after) }
            })
        };
        self.stored.iter().filter_map(change).collect()
    }

    /// Locks what the changes need, and returns the job's row.
    ///
    /// # Errors
    /// 40001: another router has the job, or it is to stop.
    pub async fn secure(&self, changes: &[DescriptorChange]) -> SqlResult<Job> {
        let (db, id) = (&self.cx.db, self.job.id);
        let row = match self.locking {
            Locking::Objects if !changes.is_empty() => {
                tokio::try_join!(record::read(db, id), locks::take_for(&self.txn, changes))?.0
            }
            Locking::Objects | Locking::ByClient => record::read(db, id).await?,
            Locking::Counter => {
                let locked = self.txn.get_for_update(reserved::job_key(id), WaitPolicy::Block).await?;
                locked.value.map(|bytes| claim::decode(&bytes)).transpose()?
            }
        };

        let row = row.filter(|row| row.claimed_by == self.cx.options.router_id);
        let row = row.ok_or_else(|| record::taken_over(id))?;
        if row.state != self.job.state {
            return Err(failure::try_again(format!("job {id} is {}", JobState::name(row.state()))));
        }
        Ok(row)
    }
}
