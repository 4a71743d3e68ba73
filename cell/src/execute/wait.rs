//! Waiting for locks: the queue, the push of a holder that does not move, and deadlocks.
//!
//! ```text
//! in the way -> place in the queue -> woken: again
//!                                  -> 50 ms with the same holder: look for a circle; the first in the queue (and each
//!                                     reader) pushes: ended -> resolve; moved up -> resolve; pending -> wait on
//! ```
//! A staged commit whose announcement is overdue is asked about at once.

use super::{Executor, Passage};
use crate::{
    concurrency::{
        Push, Pusher,
        lock_table::{Place, Turn, Want},
    },
    mvcc::{Conflict, Holder, read},
};
use kv::{
    Key, KvError, Request, Span, Timestamp, TxnId, TxnStatus,
    error::{Deadlock, LockConflict, Message},
    reply::TxnReply,
    request::{LOCK_ATTEMPT_MS, PushKind, WaitPolicy},
};
use runtime::watch::{self, Kind, Subject};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// How long a request waits for one holder before it asks for its fate: most transactions are done by then.
const PUSH_AFTER: Duration = Duration::from_millis(50);
/// The announcement of an older staged commit is not waited for. It has probably gone to a former leaseholder, and so have those of
/// hundreds of others that the same scan meets.
const ANNOUNCED_WITHIN_NS: u64 = 200_000_000;
/// How often a request asks again.
const PUSH_EVERY: Duration = Duration::from_millis(250);
/// Holders of one key through which a circle is looked for. The others move up when these have ended.
const BLOCKERS_MAX: usize = kv_client::deadlock::VISITS_MAX / 2;
/// A request that meets so many intents of an ended transaction resolves all that lie in their index and range.
const MANY_INTENTS: usize = 200;
/// Waiters of one range that look for circles at the full rate.
const CROWD_MIN: usize = 32;
/// Each further one lengthens the pause of all, so that together they do not flood the system domicile.
const CROWD_DELAY_MS: u64 = 4;

/// Withdraws a registered wait, also when the request is abandoned: it could close a circle that does not exist.
struct Registered {
    pusher: Arc<dyn Pusher>,
    waiter: TxnId,
    start: Timestamp,
}

impl Drop for Registered {
    fn drop(&mut self) {
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        let (pusher, waiter, start) = (self.pusher.clone(), self.waiter, self.start);
        runtime.spawn(async move { pusher.forget(waiter, start).await });
    }
}

/// What a look at the holder's fate has brought.
enum Fate {
    /// It is over, or out of the way: try again.
    Gone,
    Pending,
}

impl super::Executor {
    /// Waits until the first of `conflicts` is out of the way (all those of the same holder are resolved with it).
    pub(super) async fn wait_for_locks(
        &self,
        passage: &mut Passage,
        conflicts: Vec<Conflict>,
        want: Want,
    ) -> Result<(), KvError> {
        let Some(first) = conflicts.first() else { return Ok(()) };
        if let Some(holder) = &first.holder {
            if let Some(record) = self.concurrency.locks().finished(holder.txn_id) {
                return self.resolve(passage, &conflicts, holder, &record).await;
            }
            if passage.batch.header.wait_policy == WaitPolicy::Error as i32 {
                // A push would make the holder prove all its reads again, for a sender that is ready to give up.
                let want = if passage.reads_beside_locks(&first.key) {
                    Want::Lock(kv::mvcc::LockStrength::Share)
                } else {
                    want
                };
                return match self.push(passage, &conflicts, holder, &first.key, want).await {
                    Ok(Fate::Gone) => Ok(()),
                    Ok(Fate::Pending) | Err(_) => Err(conflict_error(&first.key, holder.txn_id, 0)),
                };
            }
        }
        for place in passage.places.iter().filter(|p| *p.key() != first.key) {
            place.set_active(false);
        }
        let place = self.concurrency.locks().enqueue(first, passage.asker, want)?;
        passage.places.retain(|p| *p.key() != first.key);
        self.wait_at(passage, &place, &conflicts, want, Instant::now()).await?;
        passage.places.push(place);
        passage.places.iter().for_each(|p| p.set_active(true));
        Ok(())
    }

    async fn wait_at(
        &self,
        passage: &Passage,
        place: &Place,
        conflicts: &[Conflict],
        want: Want,
        begun: Instant,
    ) -> Result<(), KvError> {
        let header = &passage.batch.header;
        let lock_deadline =
            (header.lock_timeout_ms > 0).then(|| begun + Duration::from_millis(header.lock_timeout_ms));
        let mut push_at = begun + PUSH_AFTER;
        let mut registered = None;
        let mut last_holder = TxnId::default();

        let (range, waiter) = (self.replica.descriptor().id(), passage.asker.txn);
        let _span = runtime::trace::span("lock wait");
        let watched = watch::begin(Kind::Lock, Subject::Lock { range, waiter, holder: None });
        if header.lock_timeout_ms != LOCK_ATTEMPT_MS {
            watched.describe_by(place.describer(BLOCKERS_MAX));
        }

        loop {
            let now = Instant::now();
            let holder = match place.look() {
                Turn::Go => return Ok(()),
                Turn::Behind if header.wait_policy == WaitPolicy::Error as i32 => {
                    return Err(conflict_error(place.key(), last_holder, 0));
                }
                Turn::Behind => {
                    // Nobody is told when the next one has taken the lock. From then on it is waited for, and may itself wait for this one.
                    push_at = now + PUSH_AFTER;
                    None
                }
                Turn::Held(holder) => {
                    if holder.txn_id != last_holder {
                        watched.now_for(Subject::Lock { range, waiter, holder: Some(holder.txn_id) });
                        push_at = now + self.patience_with(&holder) + self.crowd_delay(place, &holder, want);
                    }
                    last_holder = holder.txn_id;
                    Some(holder)
                }
            };
            if passage.deadline.is_some_and(|at| now >= at) {
                return Err(KvError::DeadlineExceeded(Message::new("the range waited for a lock")));
            }
            if lock_deadline.is_some_and(|at| now >= at) {
                return Err(conflict_error(place.key(), last_holder, header.lock_timeout_ms));
            }
            let end = passage.deadline.into_iter().chain(lock_deadline).min();
            let Some(holder) = holder.filter(|_| now >= push_at) else {
                // Whichever comes first; the loop looks again.
                let _ = tokio::time::timeout_at(end.map_or(push_at, |end| end.min(push_at)), place.changed())
                    .await;
                continue;
            };
            if passage.batch.update().is_some() {
                // The sender cannot know the fate of a commit that waits, so a long wait belongs in a locking read.
                return Err(conflict_error(place.key(), holder.txn_id, 0));
            }
            push_at = now + PUSH_EVERY + self.crowd_delay(place, &holder, want);
            if let (Some(txn), Want::Lock(_)) = (&passage.txn, want) {
                registered.get_or_insert_with(|| Registered {
                    pusher: self.pusher.clone(),
                    waiter: txn.id,
                    start: txn.start_ts,
                });
            }
            let asking = self.ask(passage, place, conflicts, &holder, want);
            tokio::select! {
                biased;
                () = place.changed() => {}
                // The lock was resolved at the leaseholder. A replica that has been succeeded unawares would never hear of it.
                fate = asking => if matches!(fate?, Fate::Gone) && self.replica.check_lease(Timestamp::ZERO).is_err() {
                    return Ok(());
                },
                () = sleep_until(end) => {}
            }
        }
    }

    /// How long a request waits for a holder before it first asks for its fate.
    fn patience_with(&self, holder: &Holder) -> Duration {
        // The coordinator's clock has told the start.
        let due = holder.start_ts.add_ns(ANNOUNCED_WITHIN_NS + self.clock.max_offset_ns());
        let is_overdue = holder.vote_key.is_some() && due < self.clock.now().to_timestamp();
        if is_overdue { Duration::ZERO } else { PUSH_AFTER }
    }

    /// How much longer a request pauses because many wait in this range. One that has to push the holder does not.
    fn crowd_delay(&self, place: &Place, holder: &Holder, want: Want) -> Duration {
        let crowd = self.concurrency.waiting().saturating_sub(CROWD_MIN) as u64;
        if crowd == 0 || matches!(want, Want::Read(_)) || place.is_first(holder.txn_id) {
            return Duration::ZERO;
        }
        Duration::from_millis((crowd * CROWD_DELAY_MS).min(kv_client::deadlock::LOOK_DELAY_MAX_MS))
    }

    /// Looks for a circle, and pushes the holder if that is this request's part.
    async fn ask(
        &self,
        passage: &Passage,
        place: &Place,
        conflicts: &[Conflict],
        holder: &Holder,
        want: Want,
    ) -> Result<Fate, KvError> {
        if let (Some(txn), Want::Lock(_)) = (&passage.txn, want) {
            match self.pusher.look(txn.id, txn.start_ts, &place.blockers(want, BLOCKERS_MAX)).await {
                Ok(Some(circle)) if circle.first() == Some(&txn.id) => {
                    let txn_ids = circle.into_iter().map(Executor::id_bytes).collect();
                    return Err(KvError::Deadlock(Deadlock { txn_ids }));
                }
                Ok(_) => {}
                Err(error) => tracing::debug!(%error, "no look for a deadlock"),
            }
        }
        if matches!(want, Want::Lock(_)) && !place.is_first(holder.txn_id) {
            return Ok(Fate::Pending);
        }
        match self.push(passage, conflicts, holder, place.key(), want).await {
            Ok(fate) => return Ok(fate),
            Err(error) => {
                tracing::debug!(%error, holder = %holder.txn_id, "the holder of a lock could not be asked")
            }
        }

        // The next round asks again, unless the lease is lost: a cell that is cut off from the others never learns that the lock has ended.
        if self.replica.check_lease(Timestamp::ZERO).is_err() {
            self.replica.acquire_lease(Timestamp::ZERO).await?;
        }
        Ok(Fate::Pending)
    }

    async fn push(
        &self,
        passage: &Passage,
        conflicts: &[Conflict],
        holder: &Holder,
        key: &Key,
        want: Want,
    ) -> Result<Fate, KvError> {
        let (kind, push_to) = match want {
            Want::Read(at) => (PushKind::Timestamp, at),
            Want::Lock(_) => (PushKind::Query, passage.write_ts),
        };
        let record = self
            .pusher
            .push(Push {
                key: key.clone(),
                pushee_id: holder.txn_id,
                pushee_start: holder.start_ts,
                vote_key: holder.vote_key.clone(),
                kind,
                push_to,
                pusher_id: passage.asker.txn,
            })
            .await?;
        let gone = match record.txn_status() {
            TxnStatus::Committed | TxnStatus::Aborted => true,
            TxnStatus::Pending | TxnStatus::Staging | TxnStatus::Prepared => {
                kind == PushKind::Timestamp && record.write_ts > push_to
            }
            TxnStatus::Delegated => false,
        };
        if !gone {
            return Ok(Fate::Pending);
        }
        self.resolve(passage, conflicts, holder, &record).await?;
        Ok(Fate::Gone)
    }

    /// Resolves the locks of `holder` among `conflicts` by what its record said.
    async fn resolve(
        &self,
        passage: &Passage,
        conflicts: &[Conflict],
        holder: &Holder,
        record: &TxnReply,
    ) -> Result<(), KvError> {
        let locks = self.concurrency.locks();
        let ended = matches!(record.txn_status(), TxnStatus::Committed | TxnStatus::Aborted);
        if ended {
            locks.note_finished(holder.txn_id, record);
            if !passage.batch.header.is_background {
                locks.meet(holder.txn_id);
            }
        }
        if let Some(first) = conflicts.first().filter(|_| ended && !holder.replicated) {
            self.pass_stored_locks(passage, &first.key, holder.txn_id, record).await?;
        }

        let of_holder = |c: &&Conflict| c.holder.as_ref().is_some_and(|h| h.txn_id == holder.txn_id);
        let mut spans = Vec::new();
        for conflict in conflicts.iter().filter(of_holder) {
            if conflict.holder.as_ref().is_some_and(|h| h.replicated) {
                spans.push(Span::point(conflict.key.clone()));
            } else if ended {
                locks.release(&conflict.key, holder.txn_id);
            }
        }
        // While this request waited, the lock may have become an intent, or another holder may have moved up.
        match conflicts.first() {
            Some(first) if holder.replicated && spans.first().is_none_or(|span| span.start != first.key) => {
                spans.insert(0, Span::point(first.key.clone()))
            }
            Some(first) if !holder.replicated && ended => locks.release(&first.key, holder.txn_id),
            _ => {}
        }
        if spans.is_empty() {
            return Ok(());
        }

        if let [only] = &spans[..] {
            spans.extend(self.intents_ahead(passage, only, holder.txn_id));
        }
        if holder.vote_key.is_some() && record.txn_status() == TxnStatus::Committed {
            locks.note_finished(holder.txn_id.twin(), record);
            spans.iter().for_each(|span| locks.release_span(span, holder.txn_id.twin()));
        }

        if ended && spans.len() >= MANY_INTENTS {
            // A large write has left them, and its coordinator may be gone. Small steps would take this request all its attempts.
            let key = &spans[0].start;
            let index = Span::prefix(&key[..key.len().min(kv::key::INDEX_PREFIX_LEN)]);
            spans = index.intersect(&self.replica.descriptor().span).map_or(spans, |all| vec![all]);
        }

        let resolving = self.pusher.resolve(spans, holder.txn_id, record);
        self.until(passage.deadline, "the locks of an ended transaction", resolving).await?
    }

    /// The intents of `holder` at the single keys that a batch names after `met`. An evaluation stops at the first, so each would
    /// cost another one, and a command. They are read without latches: the next evaluation finds what was missed, and any error.
    ///
    /// This covers one holder. The batch is still evaluated once for each holder, and each key unpacks its page of intents
    /// anew, because only scans gather all their conflicts in one evaluation.
    fn intents_ahead(&self, passage: &Passage, met: &Span, holder: TxnId) -> Vec<Span> {
        let is_held = |span: &Span| matches!(read::lock_of(self.replica.reader(), &span.start), Ok(Some(lock)) if lock.txn_id[..] == holder.0[..]);
        let ahead = passage.batch.iter().map(Request::span).skip_while(|span| span != met);
        ahead.filter(|span| span.is_point() && span != met && is_held(span)).take(MANY_INTENTS).collect()
    }
}

fn conflict_error(key: &Key, holder: TxnId, waited_ms: u64) -> KvError {
    KvError::LockConflict(LockConflict { key: key.clone(), holder_id: Executor::id_bytes(holder), waited_ms })
}

/// Sleeps until then; for ever without a time.
async fn sleep_until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}
