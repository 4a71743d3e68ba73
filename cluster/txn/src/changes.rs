//! Reads what has been committed between two timestamps (`kv::changes`), and gets past the transactions that hold that back.
//!
//! ```text
//! an intent is    young   nothing: its transaction will end soon
//!                 older   its record is asked; the intents of an ended or abandoned transaction are resolved
//!                 old     its record is pushed above the read, and the next request passes its intents where they lie
//! ```
//! A large transaction thus costs one write for each page, and none for each of its intents.

use crate::{Db, TxnError, db::wrong_reply};
use futures::future::{BoxFuture, try_join_all};
use kv::{
    BatchRequest, Bytes, Header, Key, KvError, Reply, Request, Timestamp, TxnId, TxnStatus,
    changes::{Changes, ChangesReply, Undecided},
    key, large,
    reply::Row,
    request::{ColumnIds, Get, PushKind},
};
use kv_client::recover::{self, Pushee};
use std::time::Duration;

/// How often one page is asked for again. Each reply names only a few of the transactions that hold it back.
const ROUNDS_MAX: usize = 64;

/// Up to when changes are read.
#[derive(Clone, Copy, Debug)]
pub enum ChangesAt {
    /// As far towards this time as a replica near by has closed. Writers pay nothing, and a sleeping range stays asleep. That lies
    /// 3 to 4 s back in a range that is written, and up to 11 s in others.
    Closed(Timestamp),
    /// Up to this time, which must not lie in the future. It is a read at the leaseholder, so older writers of the span must move.
    Exactly(Timestamp),
}

/// How changes are read.
#[derive(Clone, Copy, Debug)]
pub struct ChangesOptions {
    /// Of one page, about; 0: the range's own limits.
    pub versions_max: u64,
    pub bytes_max: u64,
    /// Of each request; 0: no limit.
    pub timeout_ms: u64,
    /// See `Header::is_background`.
    pub is_background: bool,
    /// The age of an intent from which its transaction's record is asked, and from which it is pushed.
    pub ask_after: Duration,
    pub push_after: Duration,
}

impl Default for ChangesOptions {
    fn default() -> ChangesOptions {
        ChangesOptions {
            versions_max: 0,
            bytes_max: 1 << 20,
            timeout_ms: 0,
            is_background: false,
            ask_after: Duration::from_secs(10),
            push_after: Duration::from_secs(10),
        }
    }
}

/// Marks the reads of a change stream, which follows the leaseholders closely. It waits for a commit that pushes have overtaken.
#[derive(Clone, Debug, Default)]
pub struct StreamOptions {
    /// See `Header::columns`. All values in the span must then be rows of one table.
    pub columns: Option<ColumnIds>,
}

/// What has become of a transaction that held a read back.
enum Fate {
    Open,
    Resolved,
    /// It commits above the read, if at all.
    Passed(Bytes),
}

impl Db {
    /// One page of changes, from the first range of the span. `ChangesReply::rest` says what is left. If `resolved` is below the
    /// wanted time, the caller pauses before it asks for more. Every cell must be of release 0.9 or later.
    ///
    /// # Errors
    /// `BelowCollection`: some of the versions may be gone. Otherwise asking again is harmless.
    pub fn changes<'a>(
        &'a self,
        ask: &'a Changes,
        at: ChangesAt,
        options: ChangesOptions,
    ) -> BoxFuture<'a, Result<ChangesReply, TxnError>> {
        self.changes_for(ask, at, options, None)
    }

    /// Replaces the references in the row of a change log by their values, and leaves it as the row codec reads it. The reply keeps
    /// the columns of `stream`. `None`: a value is gone, because the same transaction has written and overwritten it.
    ///
    /// # Errors
    /// Asking again is harmless.
    pub async fn fill_logged_row(
        &self,
        key: &Key,
        row: &Bytes,
        stream: &StreamOptions,
    ) -> Result<Option<Bytes>, TxnError> {
        let header = Header {
            columns: stream.columns.clone(),
            row_to_fill: Some(Box::new(Row { key: key.clone(), value: row.clone() })),
            ..self.header()
        };
        let get = Request::Get(Get { key: key.clone(), ..Get::default() });
        let mut reply = match self.services.sender.send(BatchRequest::new(header, [get])).await {
            Err(KvError::TxnRetry(_)) => return Ok(None),
            other => other?,
        };
        match reply.replies.pop().and_then(|union| union.reply) {
            Some(Reply::Get(got)) => Ok(got.value.map(|filled| large::without_prefix(key, filled))),
            _ => Err(wrong_reply()),
        }
    }

    pub(crate) fn changes_for<'a>(
        &'a self,
        ask: &'a Changes,
        at: ChangesAt,
        options: ChangesOptions,
        stream: Option<&'a StreamOptions>,
    ) -> BoxFuture<'a, Result<ChangesReply, TxnError>> {
        Box::pin(async move {
            let (to, follower_read) = match at {
                ChangesAt::Closed(to) => (to, true),
                ChangesAt::Exactly(to) => (to, false),
            };
            let header = Header {
                timestamp: to,
                follower_read,
                keys_max: options.versions_max,
                bytes_max: options.bytes_max,
                timeout_ms: options.timeout_ms,
                is_background: options.is_background,
                columns: stream.and_then(|stream| stream.columns.clone()),
                ..self.header()
            };
            let (mut page, read_at) = self.send_changes(header.clone(), ask.clone()).await?;
            let (header, mut again) = (Header { timestamp: read_at, ..header }, ask.clone());
            for _ in 0..ROUNDS_MAX {
                if page.resolved >= read_at {
                    break;
                }
                let fates =
                    try_join_all(page.undecided.iter().map(|txn| self.settle(txn, read_at, options, stream)))
                        .await?;
                if fates.iter().all(|fate| matches!(fate, Fate::Open)) {
                    break;
                }

                let are_all_passed = fates.iter().all(|fate| matches!(fate, Fate::Passed(_)));
                again.passed.extend(fates.into_iter().filter_map(|fate| match fate {
                    Fate::Passed(id) => Some(id),
                    Fate::Open | Fate::Resolved => None,
                }));
                page = self.send_changes(header.clone(), again.clone()).await?.0;
                if !are_all_passed {
                    break;
                }
            }
            Ok(page)
        })
    }

    /// The page, and the time up to which it would be final without intents.
    async fn send_changes(
        &self,
        header: Header,
        ask: Changes,
    ) -> Result<(ChangesReply, Timestamp), TxnError> {
        let mut reply = self.services.sender.send(BatchRequest::new(header, [Request::Changes(ask)])).await?;
        match reply.replies.pop().and_then(|union| union.reply) {
            Some(Reply::Changes(page)) => Ok((page, reply.timestamp)),
            _ => Err(wrong_reply()),
        }
    }

    async fn settle(
        &self,
        txn: &Undecided,
        read_at: Timestamp,
        options: ChangesOptions,
        stream: Option<&StreamOptions>,
    ) -> Result<Fate, KvError> {
        let age = Duration::from_nanos(self.services.clock.now().wall_ns.saturating_sub(txn.at.wall_ns));
        if age < options.ask_after {
            return Ok(Fate::Open);
        }

        let (sender, malformed) = (&*self.services.sender, |e: kv::DecodeError| KvError::bug(e.to_string()));
        let id = TxnId::from_slice(&txn.txn_id).map_err(malformed)?;
        let record = match &txn.vote_key {
            Some(vote_key) => {
                let staged = kv_client::staged::votes::decide(sender, id, vote_key.clone()).await?;
                kv::staged::as_record(staged.commit_ts)
            }
            None => {
                let domicile = key::domicile_of(&txn.span.start).map_err(malformed)?;
                let pushee = Pushee { id, domicile, start: txn.txn_start, epoch: 0 };
                let kind = if age < options.push_after { PushKind::Query } else { PushKind::Timestamp };
                let first = if stream.is_some() { PushKind::Query } else { kind };
                let record = recover::push(sender, &pushee, first, read_at, None).await?;

                let may_push = match record.txn_status() {
                    TxnStatus::Committed | TxnStatus::Aborted => false,
                    TxnStatus::Pending => !record.is_overtaken,
                    _ => true,
                };
                if first != kind && may_push && record.write_ts <= read_at {
                    recover::push(sender, &pushee, kind, read_at, None).await?
                } else {
                    record
                }
            }
        };

        match record.txn_status() {
            // A committed transaction looks aborted after its clean-up, while a follower may still show its intents. So an end is
            // never passed: the leaseholder resolves what is really there, and the follower learns that from its log.
            TxnStatus::Committed | TxnStatus::Aborted => {
                recover::resolve(sender, vec![txn.span.clone()], id, &record).await?;
                Ok(Fate::Resolved)
            }
            _ if age >= options.push_after && record.write_ts > read_at => {
                Ok(Fate::Passed(txn.txn_id.clone()))
            }
            _ => Ok(Fate::Open),
        }
    }
}
