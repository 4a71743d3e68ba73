//! Applies the stream in batches. A batch is one local transaction with whole transactions of the source, and the position after them.
//!
//! Changes are written whenever the fold is full, so a transaction of any size needs the same memory. Nothing is kept for a retry:
//! after an error the stream starts again at the stored position. A batch that fails is read again in ever smaller ones, until all
//! transactions before the faulty one have committed and the error can name its position.

use super::context::Context;
use super::feed::Feed;
use super::fold::{Change, Fold, Kind, Step};
use super::relations::{Relations, Route};
use super::replay;
use super::statement;
use super::table::{ENABLE, Lookup, Mapping, Order};
use super::target::{Joins, Target};
use crate::pgoutput::{Frame, Lsn, Message, OldRow};
use crate::subscription::state::{Position, Progress, Segment};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::{Instant, sleep};

/// A batch that is not full commits no earlier than this after the last one.
const BATCH_INTERVAL: Duration = Duration::from_millis(100);
/// The same for a batch of keep-alives.
const QUIET_INTERVAL: Duration = Duration::from_millis(500);
const FOLD_MESSAGES_MAX: usize = 20_000;
const FOLD_BYTES_MAX: usize = 4 << 20;
/// A batch that has failed is divided into so many.
const NARROWING: usize = 16;
/// Serialization failures at one position, after which the caller hears of them.
const RESTARTS_MAX: u32 = 3;
/// The changes of the publications since the last transaction that a position remembers.
const SEGMENTS_MAX: usize = 16;

pub async fn run(cx: &Context) -> SqlResult<Infallible> {
    let mut recovery = Recovery::default();
    loop {
        let mut applier = Applier::open(cx, &recovery).await?;
        let error = loop {
            let transactions_max = recovery.transactions_max(applier.position());
            if let Err(error) = applier.apply_batch(transactions_max).await {
                break error;
            }
        };
        recovery.prepare_retry(error, applier.position(), &applier.batch)?;
    }
}

/// The open batch, as far as an error needs to know it.
#[derive(Default)]
pub struct Batch {
    pub transactions: usize,
    /// The commit position of the last transaction that has begun.
    pub last_commit: Lsn,
    /// The table whose change has failed.
    pub failed_table: Option<String>,
    /// The fold has been written, so the batch ends with the present transaction.
    pub is_full: bool,
}

/// Remembers how earlier batches have failed.
#[derive(Default)]
pub struct Recovery {
    ordered: BTreeSet<String>,
    /// Up to this commit position, batches have at most so many transactions.
    narrowed: Option<(Lsn, usize)>,
    restarts: (Lsn, u32),
}

impl Recovery {
    pub fn transactions_max(&self, position: Lsn) -> usize {
        self.narrowed.filter(|(until, _)| position <= *until).map_or(usize::MAX, |(_, count)| count)
    }

    /// # Errors
    /// Another attempt would not help now. If a transaction is at fault, the error names it and the remedy.
    pub fn prepare_retry(&mut self, mut error: SqlError, position: Lsn, batch: &Batch) -> SqlResult<()> {
        let code = error.code();
        if matches!(code, SqlState::SERIALIZATION_FAILURE | SqlState::DEADLOCK_DETECTED) {
            self.restarts = (position, if self.restarts.0 == position { self.restarts.1 + 1 } else { 1 });
            return if self.restarts.1 <= RESTARTS_MAX { Ok(()) } else { Err(error) };
        }
        if error.is_transient() || code == SqlState::OBJECT_IN_USE || batch.transactions == 0 {
            if let Some(table) = &batch.failed_table {
                error.0.message =
                    format!("could not write table {table} after {position}: {}", error.0.message);
            }
            return Err(error);
        }

        let may_depend_on_order = matches!(code, SqlState::UNIQUE_VIOLATION | SqlState::EXCLUSION_VIOLATION);
        if may_depend_on_order && batch.failed_table.clone().is_some_and(|table| self.ordered.insert(table)) {
            return Ok(());
        }
        // The source may also have failed after the last transaction, which would then commit by itself.
        if batch.transactions > 1 || batch.failed_table.is_none() && self.transactions_max(position) > 1 {
            self.narrowed = Some((batch.last_commit, batch.transactions.div_ceil(NARROWING)));
            return Ok(());
        }

        let commit = batch.last_commit;
        let table = batch.failed_table.as_ref().map(|table| format!(" to table {table}")).unwrap_or_default();
        error.0.message = format!("could not apply the transaction at {commit}{table}: {}", error.0.message);
        error.0.hint.get_or_insert_with(|| {
            format!("Correct the table or its rows here and run {ENABLE}, or skip the whole transaction with ALTER SUBSCRIPTION ... SKIP (lsn = '{commit}').")
        });
        Err(error)
    }
}

/// One run of the stream. It must be dropped after an error.
struct Applier<'a> {
    cx: &'a Context,
    feed: Feed<'a>,
    target: Target,
    relations: Relations<'a>,
    stored: Position,
    /// Every transaction that commits below this position has been read.
    reached: Lsn,
    /// The source's time at that position, if it is known.
    reached_micros: Option<i64>,
    /// The commit position of a transaction of which only Begin has been read.
    next_commit: Option<Lsn>,
    batch: Batch,
    fold: Fold,
    /// The messages since the fold was last written. Skipped ones count too, because they share buffers with the others.
    folded_messages: usize,
    folded_bytes: usize,
}

impl<'a> Applier<'a> {
    async fn open(cx: &'a Context, recovery: &Recovery) -> SqlResult<Applier<'a>> {
        let publisher = Box::pin(replay::connect_checked(cx)).await?;
        let (state, mut target) = (cx.state().await?, Target::open(cx).await?);
        // Under a deferrable key, even the source's order of changes can pass through duplicates.
        if !recovery.ordered.is_empty() {
            target.defer_constraints();
        }

        let (mut tail, publications) = (state.tail, &cx.assignment.subscription.publications);
        if tail.last().is_none_or(|last| last.publications != *publications) {
            tail.push(Segment {
                start: state.position.0,
                commit_micros: None,
                publications: publications.clone(),
            });
        }
        if tail.len() > SEGMENTS_MAX {
            tail.remove(0);
        }
        Ok(Applier {
            cx,
            feed: Feed::open(cx, publisher, state.position).await?,
            stored: Position {
                applied: state.position.0,
                source_micros: state.source_micros,
                pid: target.pid(),
                log: cx.log.get().copied(),
                tail,
                ..Default::default()
            },
            target,
            relations: Relations::new(cx, state.tables, recovery.ordered.clone()),
            reached: state.position,
            reached_micros: state.source_micros,
            next_commit: None,
            batch: Batch::default(),
            fold: Fold::default(),
            folded_messages: 0,
            folded_bytes: 0,
        })
    }

    fn position(&self) -> Lsn {
        Lsn(self.stored.applied)
    }

    async fn apply_batch(&mut self, transactions_max: usize) -> SqlResult<()> {
        self.batch = Batch::default();
        let begun = Instant::now();
        self.await_transaction(begun + QUIET_INTERVAL).await?;

        let control = self.cx.control().await?;
        let limit = control.limit_at(self.cx.now_ns()).max(self.position());
        self.relations.follow_catalog();
        while let Some(commit) = self.next_commit.take_if(|commit| *commit < limit) {
            self.read_transaction(commit, control.skipped()).await?;
            if self.batch.transactions < transactions_max && !self.batch.is_full {
                self.await_transaction(begun + BATCH_INTERVAL).await?;
            }
        }

        // Transactions arrive in the order of their commits, so one beyond the limit proves that none below it is missing.
        if self.next_commit.is_some() {
            self.commit(limit).await?;
            return self.feed.during(sleep(BATCH_INTERVAL)).await;
        }
        self.commit(self.reached.min(limit).max(self.position())).await
    }

    /// Reads up to the next Begin, or until the deadline.
    async fn await_transaction(&mut self, deadline: Instant) -> SqlResult<()> {
        while self.next_commit.is_none() {
            match self.feed.next(Some(deadline)).await? {
                None => break,
                Some(Frame::Data { data, .. }) => match Message::decode(data)? {
                    Message::Begin { commit, commit_micros, .. } if commit >= self.position() => {
                        (self.next_commit, self.reached_micros) = (Some(commit), Some(commit_micros));
                    }
                    _ => return Err(out_of_order()),
                },
                Some(Frame::Keepalive { end, sent_micros, .. }) => {
                    self.reached = self.reached.max(end);
                    // Amid a backlog, the time of a keep-alive says nothing about the time of its position.
                    if self.batch.transactions == 0 && end >= self.feed.backlog_end {
                        self.reached_micros = Some(sent_micros);
                    }
                    if self.batch.transactions == 0 && Instant::now() >= deadline {
                        break;
                    }
                }
            }
        }
        Ok(())
    }

    async fn read_transaction(&mut self, commit: Lsn, skipped: Option<Lsn>) -> SqlResult<()> {
        self.batch.transactions += 1;
        self.batch.last_commit = commit;
        if let Some(last) = self.stored.tail.pop() {
            self.stored.tail.clear();
            self.stored.tail.push(Segment { start: commit.0, commit_micros: self.reached_micros, ..last });
        }

        let is_skipped = skipped == Some(commit);
        if is_skipped {
            tracing::warn!(subscription = self.cx.name(), %commit, "skipping a transaction, as requested");
        }

        loop {
            if self.folded_messages >= FOLD_MESSAGES_MAX || self.folded_bytes >= FOLD_BYTES_MAX {
                self.write_fold().await?;
            }
            let Some(Frame::Data { data, .. }) = self.feed.next(None).await? else { continue };
            self.folded_messages += 1;
            self.folded_bytes += data.len();

            let (relation, kind, old, new) = match Message::decode(data)? {
                Message::Commit { end, .. } if end > commit => {
                    self.reached = self.reached.max(end);
                    return Ok(());
                }
                Message::Begin { .. } | Message::Commit { .. } => return Err(out_of_order()),
                Message::Origin { .. } | Message::Type { .. } => continue,
                Message::Relation(relation) => {
                    // The same rows may now come under the name of a partition's root, or the reverse.
                    self.fold.seal();
                    self.relations.announce(relation);
                    continue;
                }
                _ if is_skipped => continue,
                Message::Truncate { relations, restart_identity, .. } => {
                    self.truncate(&relations, if restart_identity { "RESTART" } else { "CONTINUE" }).await?;
                    continue;
                }
                Message::Insert { relation, new } => (relation, Kind::Insert, None, Some(new)),
                Message::Update { relation, old, new } => (relation, Kind::Update, old, Some(new)),
                Message::Delete { relation, old } => (relation, Kind::Delete, Some(old), None),
            };
            if let Some(table) = self.mapping(relation).await? {
                let change = Change::new(&table, kind, old.map(OldRow::into_tuple), new);
                self.fold.push(
                    &table,
                    change.inspect_err(|_| self.batch.failed_table = Some(table.name.clone()))?,
                );
            }
        }
    }

    /// `None`: the present transaction's changes of this relation do not apply.
    async fn mapping(&mut self, relation: u32) -> SqlResult<Option<Arc<Mapping>>> {
        let commit = self.batch.last_commit;
        let route = match self.relations.cached(relation, commit) {
            Some(route) => route,
            None => {
                let resolved = self
                    .feed
                    .during(Box::pin(self.relations.resolve(&mut self.target, relation, commit)))
                    .await?;
                resolved.inspect_err(|_| self.batch.failed_table = self.relations.name(relation))?
            }
        };
        Ok(match route {
            Route::Apply(table) => Some(table),
            Route::SkipBelow(_) => None,
        })
    }

    /// As in PostgreSQL, the source's CASCADE does not extend to further local tables.
    async fn truncate(&mut self, relations: &[u32], identity: &str) -> SqlResult<()> {
        let mut tables = Vec::new();
        for relation in relations {
            tables.extend(
                self.mapping(*relation).await?.map(|table| (table.name.clone(), table.own_rows.clone())),
            );
        }
        let (names, targets): (Vec<String>, Vec<String>) = tables.into_iter().unzip();
        self.write_fold().await?;

        // A table that was copied later keeps its rows, and its foreign keys would forbid truncating the others.
        if names.len() == relations.len() {
            let sql = format!("TRUNCATE {} {identity} IDENTITY", targets.join(", "));
            let truncated = self.feed.during(self.target.try_truncate(&sql)).await?;
            if truncated.inspect_err(|_| self.batch.failed_table = Some(names.join(", ")))? {
                return Ok(());
            }
        }
        for name in &targets {
            let sql = format!("DELETE FROM {name}");
            let written = self.feed.during(self.target.write(&sql, &[])).await?;
            written.inspect_err(|_| self.batch.failed_table = Some(names.join(", ")))?;
        }
        Ok(())
    }

    async fn write_fold(&mut self) -> SqlResult<()> {
        (self.folded_messages, self.folded_bytes, self.batch.is_full) = (0, 0, true);
        for step in self.fold.take() {
            let written = self.feed.during(write_step(&mut self.target, &step)).await?;
            written.inspect_err(|_| self.batch.failed_table = Some(step.table.name.clone()))?;
        }
        Ok(())
    }

    async fn commit(&mut self, end: Lsn) -> SqlResult<()> {
        self.write_fold().await?;
        let mut position = Position {
            applied: end.0,
            source_lsn: self.reached.max(end).max(self.feed.backlog_end).0,
            source_micros: self.reached_micros,
            ..self.stored.clone()
        };
        if position == self.stored && self.batch.transactions == 0 {
            return Ok(());
        }

        position.stored_micros = Some(self.cx.now_micros());
        let progress = Progress {
            position: Some((self.position(), position.clone())),
            tables: self.relations.take_changed(),
        };
        if self.target.is_in_transaction() {
            self.feed.during(self.target.commit(progress)).await??;
        } else {
            self.cx.record(&progress).await?;
        }
        self.stored = position;
        self.feed.confirm(end).await
    }
}

/// # Errors
/// 55000: a row is missing, or its key is not unique here.
async fn write_step(target: &mut Target, step: &Step) -> SqlResult<()> {
    let (table, kind) = (&step.table, step.changes[0].kind);
    let joins = if kind == Kind::Insert { Joins::Any } else { statement::joins_for(step) };
    if table.order == Order::Strict || kind != Kind::Insert && step.changes.len() > 1 {
        target.set_joins(joins).await?;
    }

    if kind == Kind::Insert {
        target.begin().await?;
        return target
            .copy(&statement::copy_from(&table.name, &table.columns), &statement::copy_data(&step.changes))
            .await;
    }

    let (sql, parameters) = statement::modify(step, joins, None);
    let (mut found, expected) = (target.write(&sql, &parameters).await?, step.changes.len() as u64);
    for partition in table.keyless_partitions.iter().flatten() {
        if found == 0 && table.lookup == Lookup::WholeRow {
            let (sql, parameters) = statement::modify(step, joins, Some(partition.as_str()));
            found = match target.try_write(&sql, &parameters).await? {
                Some(count) => count,
                None if kind == Kind::Delete => target.write(&sql, &parameters).await?,
                None => {
                    let (sql, parameters) = statement::relocate(step, partition);
                    target.write(&sql, &parameters).await?
                }
            };
        }
    }

    let text = match kind {
        _ if found == expected => return Ok(()),
        _ if found > expected => "several rows here have the key of one row of the source",
        Kind::Delete => "a row that the source has deleted does not exist here",
        _ => "a row that the source has updated does not exist here",
    };
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text))
}

fn out_of_order() -> SqlError {
    SqlError::protocol("the source has sent a message out of order")
}
