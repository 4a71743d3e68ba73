//! Transactions on families, and the count of rows whose parent is missing.
//!
//! A later write may give an orphan a parent again, so the family is read as of each acknowledged commit. That happens a while
//! later: a read of the present would push the writers and so hide what they might do wrong.

use crate::{
    client::{SimClient, before_commit},
    family::{FAMILIES, Family, LEVELS, Statement},
    planted::Planted,
    trace::Trace,
};
use kv::Timestamp;
use parking_lot::Mutex;
use rand::{RngExt, rngs::StdRng};
use std::{collections::VecDeque, time::Duration};
use txn::{Db, Isolation, Transaction, TxnError, TxnOptions};
use workload::{ClientError, Transaction as _};

/// Statements of one transaction at most.
const STATEMENTS_MAX: u32 = 3;
/// Longest time between the start of a transaction and its first statement. Audits lie further back, so they do not push it.
const IDLE_MS_MAX: u64 = 800;
/// How many transactions there are for one that waits for a child to come and go.
const SHORT_LIFE_ONE_IN: u32 = 24;
/// How many transactions there are for one that deletes a parent right after the commit of its child.
const LOCKED_PARENT_ONE_IN: u32 = 16;
/// How old a commit is before its snapshot is read.
const AUDIT_AFTER_NS: u64 = 1_000_000_000;
/// Longest time of an audit, milliseconds.
const AUDIT_MS: u64 = 5_000;

/// How much was done and checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Checked {
    pub commits: usize,
    pub snapshots: usize,
    /// Rows in the snapshots that named a parent.
    pub references: usize,
}

#[derive(Default)]
pub struct Orphans {
    /// Commits whose snapshot has not been read yet.
    unread: Mutex<VecDeque<(Family, Timestamp)>>,
    pub checked: Mutex<Checked>,
}

impl Orphans {
    /// Runs one transaction, then reads the snapshots that are due.
    ///
    /// # Errors
    /// Orphans, or a fatal error of the client, as text.
    pub async fn step(&self, client: &mut SimClient, rng: &mut StdRng, trace: &Trace) -> Result<(), String> {
        let outcome = self.transact(client, rng).await;
        trace.event(format_args!("family transaction: {outcome:?}"));
        if let Err(ClientError::Fatal(text)) = outcome {
            return Err(text);
        }

        let due = client.process.db.clock().now().to_timestamp().saturating_sub_ns(AUDIT_AFTER_NS);
        while let Some((family, at)) = self.take_unread(due) {
            if let Err(ClientError::Fatal(text)) = self.audit(client, family, Some(at)).await {
                return Err(text);
            }
        }
        Ok(())
    }

    /// Reads all families as they are now.
    ///
    /// # Errors
    /// `Fatal` names the orphans; after another error, try again.
    pub async fn audit_all(&self, client: &SimClient) -> Result<(), ClientError> {
        for family in FAMILIES {
            self.audit(client, family, None).await?;
        }
        Ok(())
    }

    fn take_unread(&self, due: Timestamp) -> Option<(Family, Timestamp)> {
        let mut unread = self.unread.lock();
        if unread.front()?.1 <= due { unread.pop_front() } else { None }
    }

    async fn transact(&self, client: &mut SimClient, rng: &mut StdRng) -> Result<(), ClientError> {
        let family = Family::draw(rng);
        if rng.random_ratio(1, SHORT_LIFE_ONE_IN) {
            return self.short_life(&client.process.db, family, rng).await.map_err(|e| before_commit(&e));
        }
        if rng.random_ratio(1, LOCKED_PARENT_ONE_IN) {
            return self.locked_parent(&client.process.db, family, rng).await.map_err(|e| before_commit(&e));
        }

        let is_faulty = client.planted == Planted::SearchInSnapshot;
        let session = client.transaction();
        let txn = session.txn.clone();
        let txn = if is_faulty { txn.at_snapshot(Timestamp::ZERO) } else { txn.for_checks() };
        txn.allow_weak_locks();

        // A slow client writes at an old timestamp, after children have come and gone that it never sees.
        if rng.random_ratio(1, 4) {
            tokio::time::sleep(Duration::from_millis(rng.random_range(0..IDLE_MS_MAX))).await;
        }
        statements(&txn, family, rng).await.map_err(|e| before_commit(&e))?;

        let has_writes = txn.has_writes();
        Box::new(session).commit().await?;
        if has_writes {
            self.unread.lock().push_back((family, txn.write_ts()));
            self.checked.lock().commits += 1;
        }
        Ok(())
    }

    /// Deletes a parent in a transaction that began before its child came and went. Chance alone seldom brings that about.
    async fn short_life(&self, db: &Db, family: Family, rng: &mut StdRng) -> Result<(), TxnError> {
        let [parent_comes, child_comes, child_goes, parent_goes] = Statement::draw_short_life(rng);
        self.commit(begin(db), family, parent_comes).await?;
        let slow = begin(db);
        // The child lives beyond the slow transaction's uncertainty, so that it is not seen.
        tokio::time::sleep(Duration::from_nanos(db.clock().max_offset_ns()) * 3 / 2).await;
        self.commit(begin(db), family, child_comes).await?;
        self.commit(begin(db), family, child_goes).await?;
        self.commit(slow, family, parent_goes).await
    }

    /// Deletes a parent in a transaction that began between a child's lock and that child's commit. The lock is gone by then, so only
    /// the read that the commit has noted keeps the deletion from going below the child.
    async fn locked_parent(&self, db: &Db, family: Family, rng: &mut StdRng) -> Result<(), TxnError> {
        let [parent_comes, child_comes, parent_changes, parent_goes] = Statement::draw_locked_parent(rng);
        self.commit(begin(db), family, parent_comes).await?;

        let child = begin(db).with_isolation(Isolation::ReadCommitted).for_checks();
        child.store_locks();
        child.store_locks_later();
        child.keep_short_locks_in_memory();
        child.begin_statement();
        family.run(&child, child_comes).await?;

        // The deleter reads the leaseholder's clock, so the child's later commit is not uncertain to it.
        let deleter = begin(db);
        deleter.begin_statement();
        family.run(&deleter, parent_changes).await?;

        child.look_at_present().await?;
        let commit_ts = child.commit().await?.commit_ts;
        self.unread.lock().push_back((family, commit_ts));
        self.commit(deleter, family, parent_goes).await
    }

    async fn commit(&self, txn: Transaction, family: Family, last: Statement) -> Result<(), TxnError> {
        txn.begin_statement();
        family.run(&txn, last).await?;
        txn.commit().await?;
        self.unread.lock().push_back((family, txn.write_ts()));
        Ok(())
    }

    async fn audit(
        &self,
        client: &SimClient,
        family: Family,
        start: Option<Timestamp>,
    ) -> Result<(), ClientError> {
        let txn = client.process.db.begin(TxnOptions {
            start,
            statement_timeout_ms: AUDIT_MS,
            ..Default::default()
        });
        let mut tables = Vec::new();
        for level in 0..LEVELS {
            tables.push(family.rows(&txn, level).await.map_err(|e| before_commit(&e))?);
        }

        let (mut references, mut orphans) = (0, 0);
        for (parents, children) in tables.iter().zip(&tables[1..]) {
            for wanted in children.iter().filter_map(|child| child.parent) {
                references += 1;
                orphans += usize::from(!parents.iter().any(|parent| parent.id == wanted));
            }
        }
        if orphans > 0 {
            let at = txn.read_ts();
            return Err(ClientError::Fatal(format!(
                "{orphans} orphans in {family:?} as of {at}: {tables:?}"
            )));
        }

        let checked = &mut *self.checked.lock();
        checked.snapshots += 1;
        checked.references += references;
        Ok(())
    }
}

fn begin(db: &Db) -> Transaction {
    let txn = db.begin(TxnOptions { statement_timeout_ms: AUDIT_MS, ..Default::default() });
    txn.allow_weak_locks();
    txn
}

/// One statement whose conditions go with the commit, or a block in which statements are flushed, fail and are rolled back.
async fn statements(txn: &Transaction, family: Family, rng: &mut StdRng) -> Result<(), TxnError> {
    if rng.random() {
        txn.begin_statement();
        return family.run(txn, Statement::draw(rng)).await;
    }

    for _ in 0..rng.random_range(1..=STATEMENTS_MAX) {
        let savepoint = txn.savepoint();
        let (statement, flushes) = (Statement::draw(rng), rng.random_ratio(1, 3));
        txn.begin_statement();
        let run = async {
            family.run(txn, statement).await?;
            txn.end_statement().await?;
            if flushes { txn.flush().await } else { Ok(()) }
        };

        match run.await {
            Ok(()) if rng.random_ratio(5, 6) => txn.release(savepoint),
            Ok(()) | Err(TxnError::ConditionFailed { .. } | TxnError::Restart { .. }) => {
                txn.rollback_to(savepoint)?
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
