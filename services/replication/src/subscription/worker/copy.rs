//! The initial copy. Each table is read in a snapshot of its own, whose position tells the stream which changes to skip.
//!
//! A large table commits in pieces, which are written in parallel while the next is read. After a crash it is emptied and copied
//! again. That would destroy other rows and repeat the effects of triggers, so a table with either commits in one transaction.

use super::context::Context;
use super::publisher::{Publisher, from_source};
use super::statement::{column_list, copy_from};
use super::table::{ENABLE, REFRESH, Table, field, mismatch};
use super::target::Target;
use crate::subscription::state::{Phase, Progress, TableState};
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::task::JoinSet;

/// Each table takes a slot and a WAL sender at the source.
const PARALLEL_TABLES_MAX: usize = 2;
const PARALLEL_PIECES_MAX: usize = 3;
/// A piece of this size commits in one phase, and the session can retry it after a conflict.
/// Writing it takes about ten times its size in memory.
const PIECE_BYTES_MAX: usize = 1 << 20;
const PIECE_ROWS_MAX: u64 = 10_000;
const PIECE_ATTEMPTS_MAX: usize = 5;

type Tasks = JoinSet<SqlResult<()>>;

pub async fn pending_tables(cx: &Arc<Context>, mut publisher: Publisher) -> SqlResult<()> {
    let mut tables = cx.state().await?.tables;
    tables.retain(|state| state.phase() != Phase::Ready);
    if !tables.is_empty() {
        estimate_rows(cx, &mut publisher, &mut tables).await?;
    }
    publisher.connection.close().await;

    let mut tasks = Tasks::new();
    for state in tables {
        drain_to(&mut tasks, PARALLEL_TABLES_MAX - 1).await?;
        tasks.spawn(Box::pin(copy_table(cx.clone(), state)));
    }
    drain_to(&mut tasks, 0).await
}

/// Stores the sizes from the source's statistics, so that the progress of the whole copy can be shown.
async fn estimate_rows(cx: &Context, publisher: &mut Publisher, tables: &mut [TableState]) -> SqlResult<()> {
    let list = |column: &str| {
        format!(
            "SELECT nspname, relname, {column} FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p')"
        )
    };
    let (mut by_name, mut by_id) =
        (BTreeMap::<(String, String), u64>::new(), BTreeMap::<u32, Option<u64>>::new());
    for row in &publisher.rows(&list("greatest(reltuples, 0)::int8")).await? {
        by_name.insert((field(row, 0)?, field(row, 1)?), field(row, 2)?);
    }
    for row in &Target::open(cx).await?.query(&list("c.oid"), &[]).await? {
        by_id.insert(field(row, 2)?, by_name.get(&(field(row, 0)?, field(row, 1)?)).copied());
    }

    for state in tables.iter_mut() {
        state.rows_estimated = by_id.remove(&state.table_id).flatten().unwrap_or(0);
    }
    cx.record(&Progress { position: None, tables: tables.to_vec() }).await
}

async fn drain_to(tasks: &mut Tasks, running_max: usize) -> SqlResult<()> {
    while tasks.len() > running_max
        && let Some(ended) = tasks.join_next().await
    {
        ended.map_err(SqlError::internal)??;
    }
    Ok(())
}

async fn copy_table(cx: Arc<Context>, state: TableState) -> SqlResult<()> {
    let Some(table) = Table::with_id(&mut Target::open(&cx).await?, state.table_id).await? else {
        let text = format!("the table with OID {} was dropped before it was copied", state.table_id);
        return Err(mismatch(text, format!("Run {REFRESH}.")));
    };

    let (name, publisher) = (table.qualified(), Publisher::connect(&cx).await?);
    TableCopy { cx, table, state, publisher }.run().await.map_err(|mut error| {
        error.0.message = format!("could not copy table {name}: {}", error.0.message);
        if error.0.hint.is_none() && matches!(&error.code().as_str()[..2], "22" | "23") {
            error.0.hint = Some(format!(
                "Delete the conflicting rows or correct the table's definition, and then run {ENABLE}."
            ));
        }
        error
    })
}

/// Whole rows in COPY's text format.
#[derive(Default)]
struct Piece {
    data: Vec<u8>,
    rows: u64,
    is_last: bool,
}

struct TableCopy {
    cx: Arc<Context>,
    table: Table,
    state: TableState,
    publisher: Publisher,
}

impl TableCopy {
    async fn run(mut self) -> SqlResult<()> {
        let mut target = Target::open(&self.cx).await?;
        if self.state.is_partial {
            self.discard_pieces(&mut target).await?;
        }

        let slot = format!("meridian_copy_{:016x}", self.cx.services.db.entropy().below(u64::MAX));
        let sql = self.start_reading(&slot).await?;
        let mut piece = self.read_piece().await?;
        self.state.is_partial = !(piece.is_last
            || self.table.has_triggers
            || self.has_rows(&mut target).await?
            || self.is_shared(&mut target).await?);
        self.state.set_phase(Phase::Copying);
        self.state.rows_copied = 0;

        let (mut writers, throttle) = (Tasks::new(), self.cx.report.throttle(&self.cx.services.db));
        let spans = [kv::key::index_span(self.cx.assignment.domicile, self.table.id, 1)];
        loop {
            let Piece { data, rows, is_last } = piece;
            // This also stores `is_partial` before the first piece can commit.
            if !is_last {
                self.cx.record(&self.progress()).await?;
            }
            throttle.admit(&spans).await;
            if self.state.is_partial {
                drain_to(&mut writers, PARALLEL_PIECES_MAX - 1).await?;
                writers.spawn(commit_piece(self.cx.clone(), sql.clone(), data));
            } else {
                target.begin().await?;
                target.copy(&sql, &data).await?;
            }

            self.state.rows_copied += rows;
            self.cx.report.advance(rows);
            if is_last {
                break;
            }
            piece = self.read_piece().await?;
        }
        drain_to(&mut writers, 0).await?;

        self.state.set_phase(Phase::Ready);
        (self.state.is_partial, self.state.rows_estimated) = (false, self.state.rows_copied);
        target.begin().await?;
        target.commit(self.progress()).await?;
        self.publisher.end_snapshot(&slot).await
    }

    /// Starts COPY TO at the source, and returns the statement that takes its rows here.
    async fn start_reading(&mut self, slot: &str) -> SqlResult<String> {
        // A long transaction or a selective row filter can keep a healthy source silent. TCP keep-alives detect a dead one.
        self.publisher.connection.set_timeout(None);
        self.cx.report.set_note("waits for the source's open transactions".to_owned());
        let position = self.publisher.begin_snapshot(slot).await;
        self.cx.report.set_note(String::new());
        self.state.copied_at = position?.0;

        let Some(published) = self.publisher.published(&self.cx, &self.table).await? else {
            return Err(mismatch("the source does not publish it", format!("Run {REFRESH}.")));
        };
        self.publisher.pin_storage(&published).await?;
        let columns = self.table.columns_for(&published.definition)?;
        let sql = format!("COPY (SELECT {} {}) TO STDOUT", column_list(&columns), published.selection);
        self.publisher.connection.start_copy(&sql).await.map_err(from_source)?;

        self.state.source = Some(published.definition);
        Ok(copy_from(&self.table.qualified(), &columns))
    }

    async fn read_piece(&mut self) -> SqlResult<Piece> {
        let (connection, mut piece) = (&mut self.publisher.connection, Piece::default());
        while piece.data.len() < PIECE_BYTES_MAX && piece.rows < PIECE_ROWS_MAX {
            let Some(row) = connection.read_copy().await.map_err(from_source)? else {
                connection.finish_copy().await.map_err(from_source)?;
                return Ok(Piece { is_last: true, ..piece });
            };
            piece.data.extend_from_slice(&row);
            piece.rows += 1;
        }
        Ok(piece)
    }

    /// Empties the table after an unfinished copy.
    async fn discard_pieces(&mut self, target: &mut Target) -> SqlResult<()> {
        if self.is_shared(target).await? && self.has_rows(target).await? {
            return Err(mismatch(
                "the rows of an interrupted copy are mixed with those of another subscription",
                "Drop this subscription, delete its rows, and create it again.",
            ));
        }

        let name = self.table.own_rows();
        if !target.try_truncate(&format!("TRUNCATE {name}")).await? {
            target.write(&format!("DELETE FROM {name}"), &[]).await?;
        }
        (self.state.is_partial, self.state.rows_copied) = (false, 0);
        target.commit(self.progress()).await
    }

    async fn has_rows(&self, target: &mut Target) -> SqlResult<bool> {
        Ok(!target.query(&format!("SELECT 1 FROM {} LIMIT 1", self.table.own_rows()), &[]).await?.is_empty())
    }

    /// Whether another subscription writes to the table, its partitions or its parents.
    async fn is_shared(&self, target: &mut Target) -> SqlResult<bool> {
        let relatives = self.table.relatives(target).await?;
        let sql = "SELECT srrelid FROM pg_subscription_rel WHERE srsubid <> $1::oid";
        let others = target.query(sql, &[&self.cx.assignment.subscription.oid.to_string()]).await?;
        Ok(others.iter().any(|row| row.parse(0).is_ok_and(|id| relatives.contains(&id))))
    }

    fn progress(&self) -> Progress {
        Progress { position: None, tables: vec![self.state.clone()] }
    }
}

/// Repeats a piece that has certainly not committed, because any error starts the copy of the whole table again.
async fn commit_piece(cx: Arc<Context>, sql: String, data: Vec<u8>) -> SqlResult<()> {
    let mut attempts = 1;
    loop {
        match Target::open(&cx).await?.copy(&sql, &data).await {
            Err(error)
                if error.code() == SqlState::SERIALIZATION_FAILURE && attempts < PIECE_ATTEMPTS_MAX =>
            {
                attempts += 1;
            }
            result => return result,
        }
    }
}
