//! Analyses each part of a table in the region where it lives: in this router, or in a cell there as a remote task.
//!
//! Counts always come back. Values come back if they may travel, and otherwise the cell stores them.

use super::pass::{LongPasses, Pass, Trigger};
use super::store;
use catalog::statistics::{PartValues, Runs, TableCounts};
use catalog::{ColumnDescriptor, DatabaseDescriptor, TableDescriptor};
use futures::future::{BoxFuture, try_join_all};
use kv::{Bytes, DomicileId, Timestamp};
use prost::{Enumeration, Message};
use tables::statistics::{Analysis, may_travel};
use tables::{SqlError, SqlResult, SqlState};
use txn::{Db, RemoteTask, TxnOptions};

/// Its tags are those of no other order, so a cell of a release without statistics answers with an error.
#[derive(Clone, PartialEq, Message)]
struct Order {
    #[prost(message, optional, tag = "180")]
    pass: Option<Pass>,
    #[prost(enumeration = "Destiny", tag = "181")]
    values: i32,
}

/// What a cell does with the values that it has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
enum Destiny {
    /// They may neither travel nor be stored, because their rows have not been committed.
    Forget = 0,
    Store = 1,
    Answer = 2,
}

#[derive(Clone, PartialEq, Message)]
struct Answer {
    #[prost(message, optional, tag = "180")]
    counts: Option<TableCounts>,
    #[prost(message, optional, tag = "181")]
    values: Option<PartValues>,
    /// The SQLSTATE of a failure. Its message could show a value.
    #[prost(string, optional, tag = "182")]
    failure: Option<String>,
}

/// One table to analyse.
pub struct Request<'a> {
    pub table_id: u32,
    pub table: &'a TableDescriptor,
    /// `None`: all.
    pub column_ids: Option<Vec<u32>>,
    /// The open transaction whose writes count, from `Transaction::share_writes`.
    pub writer: Option<kv::Txn>,
}

/// Analyses tables of one database as of one time. It stores no counts: see `store::write`.
pub struct Analyst<'a> {
    pub db: &'a Db,
    pub database: &'a DatabaseDescriptor,
    /// The router's.
    pub region: &'a str,
    pub at: Timestamp,
    pub trigger: Trigger,
    pub long_passes: LongPasses,
}

impl Analyst<'_> {
    /// # Errors
    /// A part of the table cannot be read.
    pub fn analyze<'a>(&'a self, request: Request<'a>) -> BoxFuture<'a, SqlResult<Analysis>> {
        Box::pin(async move {
            let Request { table_id, table, column_ids, writer } = request;
            let is_wanted = |column: &&ColumnDescriptor| {
                let is_internal =
                    Some(column.id) == table.row_id() || column.id == table.primary.policy_column_id();
                column.is_public()
                    && !is_internal
                    && column_ids.as_ref().is_none_or(|ids| ids.contains(&column.id))
            };
            let pass = Pass {
                table_id,
                table: table.clone(),
                domicile_id: 0,
                column_ids: table.columns.iter().filter(is_wanted).map(|column| column.id).collect(),
                at: self.at,
                writer,
                trigger: self.trigger.into(),
            };

            let domiciles = table.primary.domiciles();
            let parts: Vec<_> =
                domiciles.iter().map(|d| self.run(Pass { domicile_id: d.0, ..pass.clone() })).collect();
            let parts = txn::history::keep(self.db, self.at, try_join_all(parts)).await?;
            let (counts, values): (Vec<_>, Vec<_>) = parts.into_iter().unzip();

            let mut counts = TableCounts::sum(table, &counts);
            let run = Runs { count: 1, last_ns: self.db.clock().now().wall_ns };
            match self.trigger {
                Trigger::Manual => counts.manual = run,
                Trigger::Automatic => counts.automatic = run,
            }
            let values =
                domiciles.into_iter().zip(values).filter_map(|(domicile, part)| Some((domicile, part?)));
            Ok(Analysis::new(counts, values.collect(), self.region))
        })
    }

    async fn run(&self, pass: Pass) -> SqlResult<(TableCounts, Option<PartValues>)> {
        let (database, domicile) = (self.database, DomicileId(pass.domicile_id));
        let home = database.region_of(domicile);
        if database.regions.is_empty()
            || database.global_domicile_id == domicile.0
            || home == Some(self.region)
        {
            let (counts, values) = pass.run(self.db, &self.long_passes).await?;
            return Ok((counts, Some(values)));
        }

        let values = match may_travel(database, &pass.table, domicile, self.region) {
            true => Destiny::Answer,
            false if pass.writer.is_some() => Destiny::Forget,
            false => Destiny::Store,
        };
        let work = Order { pass: Some(pass), values: values.into() }.encode_to_vec().into();
        let carrier = self.db.begin(TxnOptions { name: "analyze".to_owned(), ..Default::default() });
        let answer = Box::pin(carrier.run_task(RemoteTask { domicile, work, writes: None })).await?;
        carrier.rollback().await;

        let (answer, home) = (Answer::decode(answer).unwrap_or_default(), home.unwrap_or_default());
        match (answer.counts, answer.failure) {
            // An empty part deletes the stored values, which are those of other rows than the counts.
            (Some(counts), _) if values == Destiny::Forget => Ok((counts, Some(PartValues::default()))),
            (Some(counts), _) => Ok((counts, answer.values)),
            (None, Some(code)) => Err(SqlError::new(
                SqlState::from_code(&code).unwrap_or(SqlState::INTERNAL_ERROR),
                format!("the rows in region \"{home}\" could not be read"),
            )),
            (None, None) => Err(SqlError::unsupported(format!(
                "a cell in region \"{home}\" runs a release without statistics"
            ))),
        }
    }
}

/// Does a remote task in a cell. `None`: the task is of another kind.
pub async fn serve(db: &Db, long_passes: &LongPasses, work: Bytes) -> Option<Bytes> {
    let order = Order::decode(work).ok()?;
    let pass = order.pass.as_ref()?;

    let work = async {
        let (counts, values) = pass.run(db, long_passes).await?;
        if order.values() == Destiny::Store {
            store::write_values(
                db,
                (pass.table_id, &pass.table),
                DomicileId(pass.domicile_id),
                (&values, pass.at),
            )
            .await?;
        }
        let values = (order.values() == Destiny::Answer).then_some(values);
        Ok(Answer { counts: Some(counts), values, failure: None })
    };
    let failed = |error: SqlError| Answer { failure: Some(error.code().to_string()), ..Default::default() };
    Some(Box::pin(work).await.unwrap_or_else(failed).encode_to_vec().into())
}
