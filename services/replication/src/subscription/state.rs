//! The stored progress of a subscription. It is in the database's domicile, so that it can commit with the rows.
//!
//! ```text
//! /domicile/81/3/ subscription         -> Control     written by statements, and by a worker when it starts
//! /domicile/81/4/ subscription         -> Position    written by each commit of the stream
//! /domicile/81/5/ subscription, table  -> TableState
//! ```
//! Exactly those transactions of the source that commit below the position have been applied. Each commit of a worker reads the
//! control row, so it either precedes a change of that row or sees it. Writers of the control row lock the position first, which
//! queues them between the stream's commits.

use super::source_log::{Divergence, History, SourceLog};
use crate::pgoutput::Lsn;
use catalog::reserved::TABLE_SUBSCRIPTIONS;
use kv::request::WaitPolicy;
use kv::{DomicileId, Key, Span, Timestamp, encoding, key};
use prost::Message;
use std::collections::BTreeSet;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{ScanOptions, Transaction};

const INDEX_CONTROL: u32 = 3;
const INDEX_POSITION: u32 = 4;
const INDEX_TABLES: u32 = 5;

/// Says which worker may commit, and how far.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Control {
    /// Only a worker of this job may start; 0: none.
    #[prost(uint64, tag = "1")]
    job_id: u64,
    /// Only the worker that has set this value may commit.
    #[prost(uint64, tag = "2")]
    generation: u64,
    #[prost(uint64, optional, tag = "3")]
    skip: Option<u64>,
    #[prost(uint64, tag = "4")]
    limit: u64,
    #[prost(uint64, tag = "5")]
    limit_expires_ns: u64,
    /// The name of a log that the worker may follow, although it does not continue the stored one.
    #[prost(string, optional, tag = "6")]
    accepted_log: Option<String>,
}

impl Control {
    /// The commit of the transaction that ALTER SUBSCRIPTION ... SKIP has named.
    pub fn skipped(&self) -> Option<Lsn> {
        self.skip.map(Lsn)
    }

    /// The highest position that the worker may store at this wall time.
    pub fn limit_at(&self, wall_ns: u64) -> Lsn {
        if wall_ns < self.limit_expires_ns { Lsn(self.limit) } else { Lsn::MAX }
    }
}

/// How far the stream has been applied. `State` explains the fields.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Position {
    #[prost(uint64, tag = "1")]
    pub applied: u64,
    #[prost(uint64, tag = "2")]
    pub source_lsn: u64,
    #[prost(int64, optional, tag = "3")]
    pub source_micros: Option<i64>,
    #[prost(int64, optional, tag = "4")]
    pub stored_micros: Option<i64>,
    #[prost(int32, tag = "5")]
    pub pid: i32,
    /// The log of this position and of the tables' copies. A worker of 0.10 drops it, and the next one learns it again.
    #[prost(message, optional, tag = "6")]
    pub log: Option<SourceLog>,
    /// A worker of 0.10 drops this too, so it never describes an older position.
    #[prost(message, repeated, tag = "7")]
    pub tail: Vec<Segment>,
}

/// A part of the source's log that has been read with one list of publications. It ends at the next segment, or at the position.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Segment {
    #[prost(uint64, tag = "1")]
    pub start: u64,
    /// The time of the transaction that commits at `start`, if there is one. The stream had no other in the segment.
    #[prost(int64, optional, tag = "2")]
    pub commit_micros: Option<i64>,
    #[prost(string, repeated, tag = "3")]
    pub publications: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Phase {
    Pending = 0,
    Copying = 1,
    Ready = 2,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct TableState {
    #[prost(uint32, tag = "1")]
    pub table_id: u32,
    #[prost(enumeration = "Phase", tag = "2")]
    pub phase: i32,
    /// The copy includes the transactions that commit below this position.
    #[prost(uint64, tag = "3")]
    pub copied_at: u64,
    #[prost(uint64, tag = "4")]
    pub rows_copied: u64,
    #[prost(uint64, tag = "5")]
    pub rows_estimated: u64,
    /// The table was empty, and may now hold pieces of an unfinished copy.
    #[prost(bool, tag = "6")]
    pub is_partial: bool,
    /// The source's table as of the last applied change. `None` accepts any definition.
    #[prost(message, optional, tag = "7")]
    pub source: Option<SourceTable>,
    /// The table has stopped the subscription, because it has not followed a change of the source's definition.
    #[prost(bool, tag = "8")]
    pub has_mismatch: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct SourceTable {
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    #[prost(message, repeated, tag = "2")]
    pub columns: Vec<SourceColumn>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct SourceColumn {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint32, tag = "2")]
    pub type_oid: u32,
    #[prost(int32, tag = "3")]
    pub typmod: i32,
}

/// A subscription's progress, as views show it. Times are microseconds since 2000-01-01.
#[derive(Clone, Debug, Default)]
pub struct State {
    pub position: Lsn,
    /// The highest position that the source has reported.
    pub source_lsn: Lsn,
    /// The source's commits up to this time of its clock have been applied.
    pub source_micros: Option<i64>,
    /// When the position was stored.
    pub stored_micros: Option<i64>,
    /// The session that has stored it.
    pub pid: i32,
    pub skip: Option<Lsn>,
    pub tables: Vec<TableState>,
    /// The log from the last transaction that was read up to the position, by which a worker recognizes it.
    pub tail: Vec<Segment>,
}

/// The rows of one subscription. All methods see the transaction's earlier writes.
#[derive(Clone, Copy)]
pub struct Store {
    pub domicile: DomicileId,
    pub oid: u32,
}

impl Store {
    pub async fn read(&self, txn: &Transaction) -> SqlResult<State> {
        let control: Control = get(txn, self.key(INDEX_CONTROL)).await?;
        let position: Position = get(txn, self.key(INDEX_POSITION)).await?;
        Ok(State {
            position: Lsn(position.applied),
            source_lsn: Lsn(position.source_lsn),
            source_micros: position.source_micros,
            stored_micros: position.stored_micros,
            pid: position.pid,
            skip: control.skipped().filter(|skip| skip.0 >= position.applied),
            tables: self.tables(txn).await?,
            tail: position.tail,
        })
    }

    /// Replaces the set of tables, and fences the running worker. New tables start in phase `new`. Known ones keep their progress,
    /// and one whose mismatch has been reported accepts the next definition that the source sends.
    pub async fn set_tables(&self, txn: &Transaction, table_ids: &[u32], new: Phase) -> SqlResult<()> {
        self.edit(txn, |control, _| control.generation += 1).await?;

        let mut added: BTreeSet<u32> = table_ids.iter().copied().collect();
        for table in self.tables(txn).await? {
            if !added.remove(&table.table_id) {
                txn.delete(self.table_key(table.table_id)).await?;
            } else if table.has_mismatch {
                self.put_table(txn, &TableState { source: None, has_mismatch: false, ..table }).await?;
            }
        }
        for table_id in added {
            self.put_table(txn, &TableState { table_id, phase: new as i32, ..Default::default() }).await?;
        }
        Ok(())
    }

    /// Fences the running worker, and admits only workers of this job; 0: none.
    pub async fn fence(&self, txn: &Transaction, job_id: u64) -> SqlResult<()> {
        self.edit(txn, |control, _| (control.job_id, control.generation) = (job_id, control.generation + 1))
            .await?;
        Ok(())
    }

    /// # Errors
    /// 22023: the transaction has been applied already.
    pub async fn set_skip(&self, txn: &Transaction, lsn: Option<Lsn>) -> SqlResult<()> {
        let position = Lsn(self.lock_position(txn).await?.applied);
        if let Some(lsn) = lsn.filter(|lsn| *lsn < position) {
            let text = format!("skip WAL location (LSN {lsn}) must be greater than origin LSN {position}");
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text));
        }
        self.edit(txn, |control, _| control.skip = lsn.map(|lsn| lsn.0)).await.map(drop)
    }

    pub async fn accept_log(&self, txn: &Transaction, name: String) -> SqlResult<()> {
        self.edit(txn, |control, _| control.accepted_log = Some(name)).await.map(drop)
    }

    /// Stops the stream at `lsn`, or at its present position, until `expires`. Returns the present position.
    pub async fn set_limit(&self, txn: &Transaction, lsn: Option<Lsn>, expires: Timestamp) -> SqlResult<Lsn> {
        self.edit(txn, |control, position| {
            (control.limit, control.limit_expires_ns) = (lsn.unwrap_or(position).0, expires.wall_ns);
        })
        .await
    }

    pub async fn clear_limit(&self, txn: &Transaction) -> SqlResult<()> {
        self.edit(txn, |control, _| control.limit_expires_ns = 0).await.map(drop)
    }

    /// Deletes all rows, which fences the worker too.
    pub async fn remove(&self, txn: &Transaction) -> SqlResult<()> {
        self.set_tables(txn, &[], Phase::Pending).await?;
        txn.delete(self.key(INDEX_CONTROL)).await?;
        Ok(txn.delete(self.key(INDEX_POSITION)).await?)
    }

    /// Fences all earlier workers.
    ///
    /// # Errors
    /// 55006: the subscription has another job, or none.
    pub async fn take_over(&self, txn: &Transaction, job_id: u64) -> SqlResult<Fence> {
        self.lock_position(txn).await?;
        let control: Control = get(txn, self.key(INDEX_CONTROL)).await?;
        if control.job_id != job_id || job_id == 0 {
            return Err(fenced());
        }
        self.fence(txn, job_id).await?;
        Ok(Fence { store: *self, generation: control.generation + 1 })
    }

    /// Changes the control row, and returns the position.
    async fn edit(&self, txn: &Transaction, change: impl FnOnce(&mut Control, Lsn)) -> SqlResult<Lsn> {
        let position = Lsn(self.lock_position(txn).await?.applied);
        let mut control: Control = get(txn, self.key(INDEX_CONTROL)).await?;
        change(&mut control, position);
        txn.put(self.key(INDEX_CONTROL), control.encode_to_vec()).await?;
        Ok(position)
    }

    async fn lock_position(&self, txn: &Transaction) -> SqlResult<Position> {
        txn.see_own_writes();
        decode(
            &txn.get_for_update(self.key(INDEX_POSITION), WaitPolicy::Block).await?.value.unwrap_or_default(),
        )
    }

    async fn put_position(&self, txn: &Transaction, position: &Position) -> SqlResult<()> {
        Ok(txn.put(self.key(INDEX_POSITION), position.encode_to_vec()).await?)
    }

    async fn tables(&self, txn: &Transaction) -> SqlResult<Vec<TableState>> {
        let (mut unread, mut tables) = (Some(Span::prefix(&self.key(INDEX_TABLES))), Vec::new());
        while let Some(span) = unread {
            let page = txn.scan(span, ScanOptions::default()).await?;
            for row in &page.rows {
                tables.push(decode(&row.value)?);
            }
            unread = page.resume;
        }
        Ok(tables)
    }

    async fn put_table(&self, txn: &Transaction, table: &TableState) -> SqlResult<()> {
        Ok(txn.put(self.table_key(table.table_id), table.encode_to_vec()).await?)
    }

    fn key(&self, index: u32) -> Key {
        let mut out = key::index_prefix(self.domicile, TABLE_SUBSCRIPTIONS, index);
        encoding::put_u32(&mut out, self.oid);
        out.into()
    }

    fn table_key(&self, table_id: u32) -> Key {
        let mut out = self.key(INDEX_TABLES).to_vec();
        encoding::put_u32(&mut out, table_id);
        out.into()
    }
}

/// The state that commits together with a worker's rows.
#[derive(Clone, Default)]
pub struct Progress {
    /// The position at which the batch has started, and the new one.
    pub position: Option<(Lsn, Position)>,
    pub tables: Vec<TableState>,
}

/// A worker's permission to commit. Its methods fail with 55006 once it has been revoked, and they fail before they write.
#[derive(Clone, Copy)]
pub struct Fence {
    pub store: Store,
    generation: u64,
}

impl Fence {
    pub async fn check(&self, txn: &Transaction) -> SqlResult<Control> {
        let control: Control = get(txn, self.store.key(INDEX_CONTROL)).await?;
        if control.generation == self.generation { Ok(control) } else { Err(fenced()) }
    }

    /// # Errors
    /// 40001: the position would pass a limit that was set during the batch.
    pub async fn record(&self, txn: &Transaction, progress: &Progress) -> SqlResult<()> {
        if let Some((from, to)) = &progress.position {
            if self.store.lock_position(txn).await?.applied != from.0 {
                return Err(fenced());
            }
            // ADVANCE TO rewrites the control row while a batch runs. The lock moves the batch's reads past that, or it could never commit.
            txn.get_for_update(self.store.key(INDEX_CONTROL), WaitPolicy::Block).await?;
            let limit = self.check(txn).await?.limit_at(txn.read_ts().wall_ns);
            if Lsn(to.applied) > limit.max(*from) {
                return Err(SqlError::new(
                    SqlState::SERIALIZATION_FAILURE,
                    format!("the subscription is held at {limit}"),
                ));
            }
            self.store.put_position(txn, to).await?;
        } else {
            self.check(txn).await?;
        }

        for table in &progress.tables {
            self.store.put_table(txn, table).await?;
        }
        Ok(())
    }

    /// Stores the source's log, whose slot is at `confirmed`. No copy and no batch may be in progress.
    ///
    /// # Errors
    /// 55000: that log lacks changes which the tables have, and the option `source_log` has not accepted it.
    pub async fn follow_log(&self, txn: &Transaction, history: &History, confirmed: Lsn) -> SqlResult<()> {
        let mut position = self.store.lock_position(txn).await?;
        let accepted = self.check(txn).await?.accepted_log;

        // An unfinished copy starts again, so its snapshot does not count.
        let mut tables = self.store.tables(txn).await?;
        tables.retain(|table| table.phase() == Phase::Ready);
        let reached = Lsn(tables.iter().map(|table| table.copied_at).fold(position.applied, u64::max));

        if let Some(known) = position.log
            && let Some(divergence) = history.divergence(&known, reached, confirmed)
        {
            if accepted != Some(history.log.name()) {
                return Err(history.refusal(&known, reached, divergence));
            }
            // Without a common position, `follow_slot` starts at the slot's.
            let common = match divergence {
                Divergence::Fork(at) => at.0,
                Divergence::OtherSystem | Divergence::OtherBranch => 0,
            };
            position.applied = position.applied.min(common);
            position.tail.clear();
            for table in tables {
                // The tables of another system have other OIDs.
                let source = table.source.clone().filter(|_| divergence != Divergence::OtherSystem);
                let copied_at = table.copied_at.min(common);
                self.store.put_table(txn, &TableState { copied_at, source, ..table }).await?;
            }
            self.store.set_skip(txn, None).await?;
        }

        if accepted.is_some() {
            self.store.edit(txn, |control, _| control.accepted_log = None).await?;
        }
        self.store.put_position(txn, &Position { log: Some(history.log), ..position }).await
    }

    /// Starts the position at the slot's, or checks that the slot still has all changes from the position on.
    ///
    /// # Errors
    /// 55000: there is a gap, and no SKIP has accepted it.
    pub async fn follow_slot(&self, txn: &Transaction, confirmed: Lsn) -> SqlResult<()> {
        let position = self.store.lock_position(txn).await?;
        let (applied, control) = (Lsn(position.applied), self.check(txn).await?);
        if confirmed <= applied {
            return Ok(());
        }

        if applied != Lsn::ZERO {
            if control.skipped() != Some(confirmed) {
                let text =
                    format!("the source's slot no longer has the changes from {applied} to {confirmed}");
                let hint = format!(
                    "Empty the tables and create the subscription again, or accept the gap with ALTER SUBSCRIPTION ... SKIP (lsn = '{confirmed}')."
                );
                return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(hint));
            }
            self.store.set_skip(txn, None).await?;
        }
        self.store.put_position(txn, &Position { applied: confirmed.0, tail: Vec::new(), ..position }).await
    }
}

fn fenced() -> SqlError {
    SqlError::new(
        SqlState::OBJECT_IN_USE,
        "the subscription has been changed, or another worker has taken it over",
    )
}

async fn get<M: Message + Default>(txn: &Transaction, key: Key) -> SqlResult<M> {
    txn.see_own_writes();
    decode(&txn.get(key).await?.unwrap_or_default())
}

fn decode<M: Message + Default>(bytes: &[u8]) -> SqlResult<M> {
    M::decode(bytes).map_err(|error| {
        SqlError::new(SqlState::DATA_CORRUPTED, format!("the state of a subscription is malformed: {error}"))
    })
}
