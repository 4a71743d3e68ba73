//! Holds the rows of a write to the checks of row-security policies.

use super::Compiled;
use super::eval::{Env, passes_hosted};
use crate::error::{SqlError, SqlResult, SqlState};
use datum::Datum;
use futures::future::BoxFuture;
use planner::Scalar;
use planner::row_check::{CheckedRow, RowCheck, RowTest};

/// Runs queries about single rows of a write. They read what the statement reads, and none of its writes.
pub trait CheckQueries: Send + Sync {
    /// Whether a query for one boolean says true.
    fn holds<'a>(&'a self, query: &'a Compiled, params: Vec<Datum>) -> BoxFuture<'a, SqlResult<bool>>;

    /// The one row of a common table expression of the statement's plan. `inputs` follow the statement's parameters.
    fn values(&self, cte: usize, inputs: Vec<Datum>) -> BoxFuture<'_, SqlResult<Vec<Datum>>>;
}

/// Each check, with its query if it is one.
pub(super) struct RowChecks(Vec<(RowCheck, Option<Compiled>)>);

impl RowChecks {
    pub fn new(checks: &[RowCheck]) -> SqlResult<RowChecks> {
        let mut all = Vec::new();
        for check in checks {
            let query = match &check.test {
                RowTest::Condition(_) => None,
                RowTest::Query { plan, .. } => Some(Compiled::new(plan.clone(), Vec::new(), None)?),
            };
            all.push((check.clone(), query));
        }
        Ok(RowChecks(all))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The checks that are not queries.
    pub fn conditions(&self) -> impl Iterator<Item = &Scalar> {
        self.0.iter().filter_map(|(check, _)| check.condition())
    }

    pub fn has_queries(&self) -> bool {
        self.0.iter().any(|(_, query)| query.is_some())
    }

    /// The future is boxed to keep those of writes without checks small.
    ///
    /// # Errors
    /// 42501, without a value of the row.
    pub fn judge<'a>(
        &'a self,
        which: CheckedRow,
        row: &'a [Datum],
        env: Env<'a>,
        queries: Option<&'a dyn CheckQueries>,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            for (check, query) in self.0.iter().filter(|(check, _)| check.row == which) {
                let is_met = match (&check.test, query.as_ref().zip(queries)) {
                    (RowTest::Condition(condition), _) => passes_hosted(Some(condition), row, env).await?,
                    (RowTest::Query { plan, inputs }, Some((query, queries))) => {
                        let mut params = vec![Datum::Null; plan.parameters.len()];
                        inputs.iter().for_each(|at| params[*at] = row[*at].clone());
                        queries.holds(query, params).await?
                    }
                    (RowTest::Query { .. }, None) => {
                        return Err(SqlError::internal(
                            "a write cannot run the query of a row-security policy",
                        ));
                    }
                };
                if !is_met {
                    return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, check.violation.clone()));
                }
            }
            Ok(())
        })
    }
}
