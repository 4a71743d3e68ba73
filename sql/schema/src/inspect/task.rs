//! Inspects the rows of a domicile in the region where they live: in this router, or in a cell there as a remote task.

use super::finding::Finding;
use super::measure::{Measure, Measures, measure};
use super::part;
use super::subject::Subject;
use crate::estimate;
use catalog::{Feature, rewrite::StepSettings};
use kv::{Bytes, DomicileId, Timestamp, key};
use prost::Message;
use tables::compiled::rewrite::settings;
use tables::policy::{PolicyModules, Reader};
use tables::{SessionCatalog, SqlError, SqlResult, SqlState};
use txn::{Db, RemoteTask, TxnOptions};

/// Its tags differ from those in the order of a foreign key, which therefore decodes as an order without work.
#[derive(Clone, PartialEq, Message)]
struct Order {
    #[prost(uint32, tag = "170")]
    table_id: u32,
    #[prost(uint32, tag = "171")]
    domicile_id: u32,
    #[prost(oneof = "Work", tags = "172, 173, 174")]
    work: Option<Work>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Work {
    #[prost(message, tag = "172")]
    Check(Check),
    /// Estimates the entries of the index with this id.
    #[prost(uint32, tag = "173")]
    Estimate(u32),
    /// Since release 0.9.
    #[prost(message, tag = "174")]
    Measure(Measure),
}

#[derive(Clone, PartialEq, Message)]
pub struct Check {
    #[prost(message, required, tag = "1")]
    pub at: Timestamp,
    #[prost(message, required, tag = "2")]
    pub settings: StepSettings,
    /// As `Subject::only_index`. Since release 0.10.
    #[prost(uint32, optional, tag = "3")]
    pub only_index: Option<u32>,
}

impl Check {
    pub(super) async fn subject(&self, db: &Db, table_id: u32) -> SqlResult<Subject> {
        Ok(Subject { only_index: self.only_index, ..Subject::read(db, table_id, self.at).await? })
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct Answer {
    #[prost(message, repeated, tag = "1")]
    pub findings: Vec<Finding>,
    #[prost(uint64, tag = "2")]
    pub rows: u64,
    /// The SQLSTATE of a failure. Its message could show a value.
    #[prost(string, optional, tag = "3")]
    failure: Option<String>,
    #[prost(message, optional, tag = "4")]
    measures: Option<Measures>,
}

/// Inspects tables of a session's database.
pub struct Inspector<'a> {
    pub db: &'a Db,
    pub catalog: &'a SessionCatalog,
}

impl Inspector<'_> {
    /// The entries of an index in each of its domiciles, as `estimate::rows_in` gives them.
    ///
    /// # Errors
    /// The index cannot be read.
    pub async fn estimate(&self, table_id: u32, index: &catalog::IndexDescriptor) -> SqlResult<Vec<u64>> {
        let parts = index
            .domiciles()
            .into_iter()
            .map(|domicile| self.run(table_id, domicile, Work::Estimate(index.id)));
        Ok(futures::future::try_join_all(parts).await?.iter().map(|answer| answer.rows).collect())
    }

    /// # Errors
    /// The rows cannot be read, or a policy has no answer.
    pub async fn measure(&self, table_id: u32, domicile: DomicileId, order: Measure) -> SqlResult<Measures> {
        Ok(self.run(table_id, domicile, Work::Measure(order)).await?.measures.unwrap_or_default())
    }

    pub(super) async fn run(&self, table_id: u32, domicile: DomicileId, work: Work) -> SqlResult<Answer> {
        let order = Order { table_id, domicile_id: domicile.0, work: Some(work) };
        let carrier = self.db.begin(TxnOptions { name: "inspect".to_owned(), ..Default::default() });
        let snapshot = &self.catalog.snapshot;
        let database =
            snapshot.database_by_id(self.catalog.database_id).filter(|database| !database.regions.is_empty());
        let Some(database) = database.filter(|database| database.global_domicile_id != domicile.0) else {
            return carry_out(self.db, order).await;
        };
        // A domicile that this catalog does not know yet counts as far.
        let home = database.region_of(domicile);
        if home == Some(carrier.gateway_region()) {
            return carry_out(self.db, order).await;
        }

        snapshot.cluster_version.require(Feature::IndependentChanges)?;
        let task = RemoteTask { domicile, work: order.encode_to_vec().into(), writes: None };
        let answer = Answer::decode(Box::pin(carrier.run_task(task)).await?).map_err(|error| {
            SqlError::internal(format!("the answer of a remote task is malformed: {error}"))
        })?;
        carrier.rollback().await;

        let Some(code) = &answer.failure else { return Ok(answer) };
        let text = format!("the rows in region \"{}\" could not be read", home.unwrap_or_default());
        Err(SqlError::new(SqlState::from_code(code).unwrap_or(SqlState::INTERNAL_ERROR), text)
            .with_hint("A router in that region shows the reason."))
    }
}

async fn carry_out(db: &Db, order: Order) -> SqlResult<Answer> {
    let domicile = DomicileId(order.domicile_id);
    match order.work.ok_or_else(|| SqlError::internal("an order without work"))? {
        Work::Estimate(index) => {
            let rows = estimate::rows_in(db, key::index_span(domicile, order.table_id, index)).await?;
            Ok(Answer { rows, ..Default::default() })
        }
        Work::Measure(wanted) => {
            let measures = Box::pin(measure(db, order.table_id, domicile, &wanted)).await?;
            Ok(Answer { measures: Some(measures), ..Default::default() })
        }
        Work::Check(check) => {
            let subject = check.subject(db, order.table_id).await?;
            let findings = check_subject(&subject, domicile, &check.settings).await?;
            Ok(Answer { findings, ..Default::default() })
        }
    }
}

async fn check_subject(
    subject: &Subject,
    domicile: DomicileId,
    captured: &StepSettings,
) -> SqlResult<Vec<Finding>> {
    if !subject.table.descriptor.foreign_keys.is_empty() {
        // A module may make the shard key of a parent.
        PolicyModules::default().provide(&subject.catalog, Reader::Transaction(&subject.reader)).await?;
    }

    let eval = settings::restore(captured, subject.catalog.enums());
    Box::pin(part::check(subject, domicile, eval)).await
}

/// Checks the rows that a table has in one domicile at `at`, in this process. Its region must be allowed to read them.
///
/// # Errors
/// The rows cannot be read. Damage is no error.
pub fn check_here<'a>(
    db: &'a Db,
    table_id: u32,
    domicile: DomicileId,
    at: Timestamp,
    unpublished: &'a [catalog::Descriptor],
) -> futures::future::BoxFuture<'a, SqlResult<Vec<Finding>>> {
    let captured = settings::capture(&datum::EvalContext::default());
    Box::pin(async move {
        let subject = Subject::read_with(db, table_id, at, unpublished).await?;
        check_subject(&subject, domicile, &captured).await
    })
}

/// Does a remote task in a cell. `None`: the task is of another kind.
pub async fn serve(db: &Db, task: Bytes) -> Option<Bytes> {
    let order = Order::decode(task).ok().filter(|order| order.work.is_some())?;
    let failed = |error: SqlError| Answer { failure: Some(error.code().to_string()), ..Default::default() };
    Some(carry_out(db, order).await.unwrap_or_else(failed).encode_to_vec().into())
}
