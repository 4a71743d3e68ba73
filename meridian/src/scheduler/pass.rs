//! One pass over the rows that a table has in one domicile. It runs at a router of their region.
//!
//! The pass reads pages of expired keys from the past. Each batch of keys is then deleted in a transaction that tests the expression
//! again, so a row that has been renewed stays. A batch that fails is halved until the rows at fault stand alone, and those are counted.

use super::session::{Hooks, Session, is_outage};
use super::statements::{ReadTime, Statements};
use catalog::expiry::{DELETE_BATCH_SIZE, DELETE_RATE_LIMIT, SELECT_BATCH_SIZE, SELECT_RATE_LIMIT};
use catalog::scheduler::{ExpiringTable, LeftRows};
use kv::DomicileId;
use prost::Message;
use replication::client::Row;
use router::driver::Purpose;
use router::server::Services;
use std::sync::Arc;
use std::time::Duration;
use tables::ALL_EXTENSIONS;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::snapshot::Lack;
use tokio::time::{Instant, sleep};

const PAGE_ROWS_DEFAULT: usize = 500;
const PAGE_ROWS_MAX: usize = 50_000;
/// A client's write may wait while its range applies a batch, so a batch costs about as much as a few small transactions.
const BATCH_ROWS_DEFAULT: usize = 50;
/// With 32 key columns, this keeps a statement below the protocol's limit on parameters.
const BATCH_ROWS_MAX: usize = 1000;
/// Cascades and triggers make a batch of any cost. The next batch is half as large if a DELETE takes longer than this.
const SLOW_DELETE: Duration = Duration::from_millis(500);
/// A batch holds its locks while it waits for the rows of a cascade, and clients may wait for it in turn.
const LOCK_TIMEOUT: &str = "100ms";

/// The answer of a pass.
#[derive(Clone, PartialEq, Message)]
pub struct Outcome {
    #[prost(uint64, tag = "1")]
    pub rows_deleted: u64,
    #[prost(message, required, tag = "2")]
    pub left: LeftRows,
    /// Why the pass has failed, or why it has left a row.
    #[prost(string, tag = "3")]
    pub error: String,
    #[prost(bool, tag = "4")]
    pub has_failed: bool,
}

pub async fn run(services: &Arc<Services>, table: &ExpiringTable, domicile: DomicileId) -> Outcome {
    let mut outcome = Outcome::default();
    let done = match Pass::begin(services, table, domicile, &mut outcome).await {
        Ok(mut pass) => pass.delete_all().await,
        Err(error) => Err(error),
    };
    if let Err(error) = done {
        (outcome.error, outcome.has_failed) = (error.0.message.clone(), true);
    }
    outcome
}

struct Pass<'a> {
    table: &'a ExpiringTable,
    session: Session,
    sql: Statements,
    cutoff: String,
    batch_rows: usize,
    batch_rows_max: usize,
    outcome: &'a mut Outcome,
}

impl<'a> Pass<'a> {
    async fn begin(
        services: &Arc<Services>,
        table: &'a ExpiringTable,
        domicile: DomicileId,
        outcome: &'a mut Outcome,
    ) -> SqlResult<Pass<'a>> {
        let sql = prepare(services, table, domicile).await?;
        let hooks = Hooks::new(Purpose::Expiry, Some((table.key(), table.encode_to_vec().into())));
        let stream = hooks.connect(services, table.owner, table.database_id);
        // Any other schema would let the roles that can create objects in it run an operator or a function as the table's owner.
        let search_path = format!("pg_catalog, \"{ALL_EXTENSIONS}\", pg_temp");
        let settings = [
            ("search_path", search_path.as_str()),
            ("lock_timeout", LOCK_TIMEOUT),
            // A policy that applies to the owner then fails the pass, instead of hiding rows that would stay for ever.
            ("row_security", "off"),
        ];
        let mut session = Session::open(hooks, stream, &settings).await?;

        let cutoff = only_value(&session.query("SELECT now()", &[]).await?.rows)?;
        let batch_rows =
            table.expiry.number(DELETE_BATCH_SIZE).unwrap_or(BATCH_ROWS_DEFAULT).min(BATCH_ROWS_MAX);
        Ok(Pass { table, session, sql, cutoff, batch_rows, batch_rows_max: batch_rows, outcome })
    }

    async fn delete_all(&mut self) -> SqlResult<()> {
        let (expiry, width) = (&self.table.expiry, self.sql.key_width());
        let page_rows = expiry.number(SELECT_BATCH_SIZE).unwrap_or(PAGE_ROWS_DEFAULT).min(PAGE_ROWS_MAX);
        let mut bound = match &self.sql.index {
            Some(index) => {
                Some(only_value(&self.session.query(&index.bound_sql, &[&self.cutoff]).await?.rows)?)
            }
            None => None,
        };

        let mut position: Vec<String> = Vec::new();
        loop {
            let begun = Instant::now();
            let page = match self.read_page(bound.as_deref(), &position, page_rows).await {
                // The expression has failed for some row. The batches can single that row out, so they get all keys.
                Err(error) if error.code().as_str().starts_with("22") && !self.sql.selects_all => {
                    self.sql.selects_all = true;
                    (self.sql.index, bound, position, self.outcome.left) =
                        (None, None, Vec::new(), LeftRows::default());
                    continue;
                }
                read => read?,
            };
            let read_for = begun.elapsed();
            let (Some(first), Some(last)) = (page.first(), page.last()) else { return Ok(()) };
            let is_full = page.len() == page_rows;

            // Each page would scan a run of equal times from its start, so the pass begins again in the order of the primary key.
            if is_full && bound.is_some() && first.get(width + 1) == last.get(width + 1) {
                (self.sql.index, bound, position, self.outcome.left) =
                    (None, None, Vec::new(), LeftRows::default());
                continue;
            }

            self.delete_page(&page).await?;
            if !is_full {
                return Ok(());
            }
            position =
                last.get(width + 1).into_iter().chain(key_of(last, width)).map(str::to_owned).collect();
            sleep(rest_for_limit(page.len(), expiry.number(SELECT_RATE_LIMIT), begun).max(read_for)).await;
        }
    }

    async fn read_page(
        &mut self,
        bound: Option<&str>,
        position: &[String],
        rows_max: usize,
    ) -> SqlResult<Vec<Row>> {
        let mut parameters = vec![self.cutoff.as_str()];
        parameters.extend(bound);
        parameters.extend(position.iter().map(String::as_str));

        let sql = self.sql.page(ReadTime::Past, !position.is_empty(), rows_max);
        match self.session.query(&sql, &parameters).await {
            // The table, a column or a privilege may be younger than the closed past.
            Err(error) if !is_outage(&error) => {
                let sql = self.sql.page(ReadTime::Present, !position.is_empty(), rows_max);
                Ok(self.session.query(&sql, &parameters).await?.rows)
            }
            read => Ok(read?.rows),
        }
    }

    async fn delete_page(&mut self, page: &[Row]) -> SqlResult<()> {
        let mut rest = page;
        while !rest.is_empty() {
            let (batch, later) = rest.split_at(self.batch_rows.min(rest.len()));
            let begun = Instant::now();
            let deleted = match self.delete_batch(batch).await {
                Ok(deleted) => deleted,
                Err(error) if is_outage(&error) || self.session.is_fenced_off() => return Err(error),
                Err(error) => {
                    self.session.roll_back().await?;
                    if batch.len() > 1 {
                        self.batch_rows = batch.len() / 2;
                        continue;
                    }
                    self.outcome.error.clone_from(&error.0.message);
                    if error.is_undefined() {
                        self.outcome.error +=
                            "; a trigger's function must qualify its names, or have SET search_path";
                    }
                    0
                }
            };

            self.outcome.rows_deleted += deleted as u64;
            if deleted < batch.len() {
                self.count_remaining(batch, deleted).await?;
            }
            rest = later;

            // The pass rests for as long as it has worked, which leaves clients half of the time even without a limit.
            let limit = self.table.expiry.number(DELETE_RATE_LIMIT);
            sleep(rest_for_limit(deleted, limit, begun).max(begun.elapsed())).await;
        }
        Ok(())
    }

    /// Returns the number of deleted rows, and adapts the size of the next batch.
    async fn delete_batch(&mut self, batch: &[Row]) -> SqlResult<usize> {
        let width = self.sql.key_width();
        self.session.run("BEGIN").await?;
        let parameters = with_keys(&self.cutoff, batch, width);
        let locked = self.session.query(&self.sql.lock(batch.len()), &parameters).await?.rows;

        let (begun, mut deleted) = (Instant::now(), 0);
        if !locked.is_empty() {
            let parameters = with_keys(&self.cutoff, &locked, width);
            deleted = self.session.query(&self.sql.delete(locked.len()), &parameters).await?.count as usize;
        }
        let is_slow = begun.elapsed() > SLOW_DELETE;
        self.session.run("COMMIT").await?;

        let next = if is_slow { self.batch_rows / 2 } else { self.batch_rows * 2 };
        self.batch_rows = next.clamp(1, self.batch_rows_max);
        Ok(deleted)
    }

    /// Counts the rows of a batch that are neither deleted nor renewed.
    async fn count_remaining(&mut self, batch: &[Row], deleted: usize) -> SqlResult<()> {
        let width = self.sql.key_width();
        let parameters = with_keys(&self.cutoff, batch, width);
        let (count, oldest) = match self.session.query(&self.sql.remaining(batch.len()), &parameters).await {
            Ok(answer) => answer
                .rows
                .first()
                .map_or((0, None), |row| (row.parse::<u64>(0).unwrap_or(0), minute(row, 1))),
            Err(error) if is_outage(&error) => return Err(error),
            // A client is writing one of them, or the expression fails for it.
            Err(_) => {
                ((batch.len() - deleted) as u64, batch.iter().filter_map(|row| minute(row, width)).min())
            }
        };

        let left = &mut self.outcome.left;
        left.count += count;
        left.oldest_minute = left.oldest_minute.into_iter().chain(oldest).min();
        Ok(())
    }
}

/// Returns the statements for the table as it is now.
async fn prepare(services: &Services, table: &ExpiringTable, domicile: DomicileId) -> SqlResult<Statements> {
    let cache =
        services.catalog.cache().ok_or_else(|| SqlError::internal("this router has no stored catalog"))?;
    cache.refresh().await?;
    let catalog = cache.provide(&[Lack::Outline(table.database_id), Lack::Object(table.id)]).await?;
    let changed =
        || SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, "the table's definition has changed");
    let descriptor = catalog.table(table.id).ok_or_else(changed)?.descriptor;
    if ExpiringTable::of(table.id, &descriptor).as_ref() != Some(table) {
        return Err(changed());
    }
    let schema = catalog.schema_name(table.schema_id).ok_or_else(changed)?;
    Ok(Statements::new(table.id, &schema, &descriptor, table.expiry.expression(), domicile))
}

/// How much longer the work on `rows` must last to keep a limit of rows per second.
fn rest_for_limit(rows: usize, limit: Option<usize>, begun: Instant) -> Duration {
    let least = limit.map_or(Duration::ZERO, |limit| Duration::from_secs_f64(rows as f64 / limit as f64));
    least.saturating_sub(begun.elapsed())
}

fn key_of(row: &Row, width: usize) -> impl Iterator<Item = &str> {
    (0..width).filter_map(move |at| row.get(at))
}

fn with_keys<'r>(cutoff: &'r str, rows: &'r [Row], width: usize) -> Vec<&'r str> {
    std::iter::once(cutoff).chain(rows.iter().flat_map(|row| key_of(row, width))).collect()
}

/// Converts a column of seconds since 1970. Earlier times count as 1970.
fn minute(row: &Row, column: usize) -> Option<u64> {
    row.parse::<f64>(column).ok().map(|seconds| (seconds / 60.0) as u64)
}

fn only_value(rows: &[Row]) -> SqlResult<String> {
    let value = rows.first().and_then(|row| row.get(0)).map(str::to_owned);
    value.ok_or_else(|| {
        SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "the expiration expression is always null")
    })
}
