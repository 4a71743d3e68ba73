//! Brings a change to the point at which nobody uses its objects and nobody can begin to.
//!
//! ```text
//! at once     fence the routers that have no user; if none has one, that is all
//! otherwise   wait, blocking nobody, until the present users are gone
//!             fence, and let those end who have come meanwhile; if they take too long, lift and begin again with a longer hold
//! ```

use super::deferred::DeferredLocks;
use super::drain;
use super::fence::Fence;
use crate::change::DescriptorChange;
use crate::lease::ask::{self, Round};
use crate::lease::{Lease, Question, Use, Wait, roster};
use crate::rows;
use catalog::{ClusterVersion, DescriptorKind};
use futures::FutureExt;
use futures::future::{Either, select};
use kv::{Span, mvcc::LockStrength, request::WaitPolicy};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::{Duration, Instant, timeout};
use txn::{Transaction, Values};

/// How long newcomers wait at first for the answer of a silent router.
const ROUND_PATIENCE: Duration = Duration::from_millis(400);
/// How long newcomers wait at first for users to end, by what factor that grows, and up to where.
const HOLD_MIN: Duration = Duration::from_millis(150);
const HOLD_GROWTH: u32 = 3;
const HOLD_MAX: Duration = Duration::from_secs(30);
/// How often a switch raises its fence before it gives up.
const ATTEMPTS_MAX: usize = 64;

pub struct Switch<'a> {
    pub lease: &'a Arc<Lease>,
    pub txn: &'a Transaction,
    pub changes: &'a [DescriptorChange],
    pub deferred: Option<&'a DeferredLocks>,
    pub version: ClusterVersion,
    pub uses: &'a [Use],
    pub wait: Wait<'a>,
}

impl Switch<'_> {
    /// Gives the fence under which the transaction may commit what has been written.
    pub async fn prepare(&self) -> SqlResult<Fence> {
        match self.try_at_once().await? {
            Some(fence) => Ok(fence),
            None if self.deferred.is_some() => Err(DeferredLocks::refusal()),
            None => self.wait.waiter.within_lock_timeout(Box::pin(self.wait_and_try())).await,
        }
    }

    async fn try_at_once(&self) -> SqlResult<Option<Fence>> {
        let mut fence = Fence::new(self.lease, self.uses);
        let question = fence.question_if_unused();
        let asking = unused(ask::known(self.lease, &question, self.wait.waiter.own));
        self.write_under(fence, &question, asking).await
    }

    async fn wait_and_try(&self) -> SqlResult<Fence> {
        let mut hold = HOLD_MIN;
        for _ in 0..ATTEMPTS_MAX {
            let round_time =
                self.wait.during(drain::present_users(self.lease, self.uses, &self.wait)).await?;

            let mut fence = Fence::new(self.lease, self.uses);
            let draining = timeout((hold + 3 * round_time).min(HOLD_MAX), self.drain_behind(&mut fence));
            if let Ok(drained) = self.wait.during(draining).await {
                let (question, round) = drained?;
                if let Some(fence) = self.write_under(fence, &question, async { Ok(Some(round)) }).await? {
                    return Ok(fence);
                }
            }
            hold = (hold * HOLD_GROWTH).min(HOLD_MAX);
        }

        let text = format!(
            "the schema change could not get exclusive use of its objects in {ATTEMPTS_MAX} attempts"
        );
        Err(SqlError::new(SqlState::LOCK_NOT_AVAILABLE, text)
            .with_hint("Pause the long transactions that use them, or lower the load, and try again."))
    }

    /// Gives the first round in which no router has a user.
    async fn drain_behind(&self, fence: &mut Fence) -> SqlResult<(Question, Round)> {
        let started = Instant::now();
        loop {
            let question = fence.question();
            let round = ask::known(self.lease, &question, self.wait.waiter.own).await?;
            self.wait.set_users(round.users.clone());
            if round.users.is_empty() {
                return Ok((question, round));
            }
            drain::pause(started).await;
        }
    }

    /// Buffers the descriptors and reads the roster, in one round trip. A router that joins now waits for the commit; other switches do not.
    async fn write(&self) -> SqlResult<Vec<roster::Member>> {
        let mut keys = rows::replaced_keys(self.changes);
        keys.push(roster::key());
        self.txn.allow_weak_locks();
        let mut found = match self.deferred {
            Some(deferred) => deferred.take(self.lease, self.txn, &keys).boxed().await?,
            None => self.txn.lock_many(&keys, Values::All, LockStrength::Share, WaitPolicy::Block).await?,
        };

        let members = roster::members(found.pop().and_then(|row| row.value))?;
        rows::write_over(self.txn, self.changes, found, self.version).await?;
        Ok(members)
    }

    /// Runs `write` and `asking` concurrently. Writing many descriptors can outlast the fence, so it is renewed meanwhile.
    async fn write_beside(
        &self,
        fence: &mut Fence,
        asking: impl Future<Output = SqlResult<Option<Round>>>,
    ) -> SqlResult<(Vec<roster::Member>, Option<Round>)> {
        // The request for the locks takes longer than the questions, so it leaves first.
        match select(self.write().boxed(), Box::pin(asking)).await {
            Either::Left((members, asking)) => Ok((members?, asking.await?)),
            Either::Right((round, writing)) => {
                let Some(round) = round? else { return Ok((writing.await?, None)) };
                fence.routers.clone_from(&round.asked);
                Ok((fence.keep_during(self.txn, writing).await?, Some(round)))
            }
        }
    }

    /// Writes beside `asking`, and then fences the routers that have just joined. `None`: all of it is undone.
    async fn write_under(
        &self,
        mut fence: Fence,
        question: &Question,
        asking: impl Future<Output = SqlResult<Option<Round>>>,
    ) -> SqlResult<Option<Fence>> {
        let txn = self.txn;
        txn.begin_statement();
        let savepoint = txn.savepoint();

        let (members, round) = self.write_beside(&mut fence, asking).await?;
        if let Some(mut round) = round {
            fence.routers = members.iter().copied().filter(|member| *member != roster::PREPARED).collect();
            let question = &fence.repeat(question);
            let completing =
                async move { round.ask_roster(self.lease, question, members).await.map(|()| round) };
            let mut round = unused(completing).await?;
            if let Some(round) = &mut round {
                fence.keep_during(txn, round.add_prepared(self.lease, question)).await?;
            }

            if let Some(round) = round.filter(|round| round.users.is_empty())
                && self.prove_reads(&fence, &round).boxed().await?
            {
                txn.set_commit_from(self.lease.now());
                txn.add_commit_deadline(fence.deadline.clone());
                return Ok(Some(fence));
            }
        }

        // The roster may change while this transaction waits, so it forgets that it has read it.
        drop(fence);
        txn.rollback_to(savepoint)?;
        txn.release(savepoint);
        txn.restart_statement(txn.retry("the objects of a schema change are in use").by_schema_change())
            .await?;
        Ok(None)
    }

    /// Proves what the transaction has read in the fenced tables, however long that takes. The commit then need not do so while it
    /// holds the catalog's counter. Says whether the fence has stood, and leaves time to commit.
    async fn prove_reads(&self, fence: &Fence, round: &Round) -> SqlResult<bool> {
        // The lock on the roster has moved the read timestamp above its last change. Jobs and other schema changes write without a
        // use, but deferred locks show that no change has come between, and their statements read only tables that are empty.
        let is_unwritten = self.deferred.is_some() && round.has_no_write_since(self.txn.read_ts());
        if let Some(deferred) = self.deferred.filter(|_| !is_unwritten) {
            deferred.require_empty(self.lease, self.lease.now()).await?;
        }

        let spans = self.unwritten_spans();
        if !self.txn.has_read_in(&spans) {
            return Ok(fence.leaves_time_to_commit());
        }

        if !is_unwritten {
            tokio::select! {
                biased;
                proved = self.txn.refresh("another transaction has written what this one read before its schema change") => {
                    proved.map_err(txn::TxnError::by_schema_change)?;
                }
                () = fence.keep() => return Ok(false),
            }
        }

        let may_commit = fence.leaves_time_to_commit();
        if may_commit {
            self.txn.forget_reads(spans);
        }
        Ok(may_commit)
    }

    /// The tables that nobody writes between the fence and the commit. Their later users move above the new descriptors.
    fn unwritten_spans(&self) -> Vec<Span> {
        let mut spans = Vec::new();
        for stored in self.changes.iter().filter_map(|change| change.before.as_ref()) {
            let (id, Some(DescriptorKind::Table(table))) = (stored.id, &stored.kind) else { continue };
            let is_fenced =
                [Use::read(id), Use::write(id)].iter().any(|used| self.uses.binary_search(used).is_ok());

            // No fence stops a job, but the attached ones have done their work.
            let is_attached = |job: &u64| table.scaffolds.iter().any(|scaffold| scaffold.job_id == *job);
            if is_fenced
                && table.job_ids.iter().all(is_attached)
                && table.rewrite.is_none()
                && table.residency_change.is_none()
            {
                spans.extend(table.domiciles().into_iter().map(|home| kv::key::table_span(home, id)));
            }
        }
        spans
    }
}

/// The round, if all answer in time and none has a user.
async fn unused(asking: impl Future<Output = SqlResult<Round>>) -> SqlResult<Option<Round>> {
    let round = timeout(ROUND_PATIENCE, asking).await.ok().transpose()?;
    Ok(round.filter(|round| round.users.is_empty()))
}
