//! Runs the queries that a write asks about each row: the checks of row-security policies, and `planner::row_query`.

use super::source::Source;
use super::subqueries;
use crate::server::Services;
use crate::session::Session;
use datum::{Datum, value_format};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use planner::plan::RelKind;
use planner::{Plan, PlanKind, Scalar};
use std::collections::HashMap;
use std::sync::Arc;
use tables::compiled::row_checks::CheckQueries;
use tables::compiled::{Compiled, CompiledKind, Reader};
use tables::error::{SqlError, SqlResult};
use tables::query::QueryContext;
use txn::Transaction;

/// Answers that one statement keeps, and the bytes of the values for which it keeps one.
const ANSWERS_MAX: usize = 4_096;
const QUESTION_BYTES_MAX: usize = 512;

struct Queries {
    services: Arc<Services>,
    /// The statement's, with the rows of its steps so far.
    plan: Arc<Plan>,
    query: QueryContext,
    before_statement: Transaction,
    /// By the address of the query and its encoded parameters. Most rows of a write belong to few owners.
    answers: Mutex<HashMap<Vec<u8>, bool>>,
    /// The rows of the queries that consist of uncorrelated subqueries, which run once for all written rows.
    constants: Mutex<HashMap<usize, Vec<Datum>>>,
}

impl Session {
    /// `before_statement` must see none of the statement's writes.
    pub(crate) fn check_queries(
        &self,
        plan: Arc<Plan>,
        query: QueryContext,
        before_statement: Transaction,
    ) -> Arc<dyn CheckQueries> {
        let query = QueryContext { profile: None, ..query };
        Arc::new(Queries {
            services: self.services.clone(),
            plan,
            query,
            before_statement,
            answers: Mutex::default(),
            constants: Mutex::default(),
        })
    }
}

impl Queries {
    async fn ask(&self, compiled: &Compiled, params: Vec<Datum>) -> SqlResult<bool> {
        let (PlanKind::Query(rel), CompiledKind::Query(reader)) = (&compiled.plan.kind, &compiled.kind)
        else {
            return Err(SqlError::internal("the check of a row-security policy is not a query"));
        };
        let query = QueryContext { params: params.into(), ..self.query.clone() };
        let (services, txn) = (&*self.services, &self.before_statement);

        // The query runner evaluates its slots by itself.
        let values = match reader {
            Reader::Pipeline(_) => subqueries::evaluate(services, compiled, &query, txn).await?,
            Reader::Runner => Arc::default(),
        };
        let reading = subqueries::Reading { services, compiled, plan: &compiled.plan, query: &query, txn };
        let mut source = reading.open(rel, reader, &values).await?;
        let mut holds = false;
        while let Some(batch) = source.next().await? {
            holds |= batch.iter().any(|row| matches!(row[..], [Datum::Bool(true)]));
        }
        Ok(holds)
    }
}

impl CheckQueries for Queries {
    fn holds<'a>(&'a self, compiled: &'a Compiled, params: Vec<Datum>) -> BoxFuture<'a, SqlResult<bool>> {
        Box::pin(async move {
            let mut question = Arc::as_ptr(&compiled.plan).addr().to_le_bytes().to_vec();
            params.iter().for_each(|value| value_format::encode(&mut question, value));
            let known = self.answers.lock().get(&question).copied();
            if let Some(holds) = known {
                return Ok(holds);
            }

            let holds = self.ask(compiled, params).await?;
            let mut answers = self.answers.lock();
            if !compiled.plan.volatile && question.len() <= QUESTION_BYTES_MAX && answers.len() < ANSWERS_MAX
            {
                answers.insert(question, holds);
            }
            Ok(holds)
        })
    }

    fn values(&self, cte: usize, inputs: Vec<Datum>) -> BoxFuture<'_, SqlResult<Vec<Datum>>> {
        Box::pin(async move {
            if let Some(row) = self.constants.lock().get(&cte) {
                return Ok(row.clone());
            }

            let params: Arc<[Datum]> = self.query.params.iter().cloned().chain(inputs).collect();
            let (query, rel) = (QueryContext { params, ..self.query.clone() }, &self.plan.ctes[cte].rel);
            let rows = self.services.runner.run(&self.plan, rel, query, &self.before_statement).await?;

            let (mut source, mut row) = (Source::Stream(Mutex::new(rows)), None);
            while let Some(mut batch) = source.next().await? {
                row = row.or(batch.pop());
            }
            let row = row.ok_or_else(|| SqlError::internal("the query for a written row has no row"))?;

            let is_slot = |expr: &Scalar| matches!(expr, Scalar::Slot { .. });
            if matches!(&rel.kind, RelKind::Project { exprs, .. } if exprs.iter().all(is_slot)) {
                self.constants.lock().insert(cte, row.clone());
            }
            Ok(row)
        })
    }
}
