//! What a table's definition asks of a row that an action writes: defaults, generated columns, NOT NULL and checks.

use crate::compiled::eval::{Env, eval_hosted};
use crate::compiled::generate::compute_by;
use crate::compiled::stored::{OneTable, bound_insert};
use crate::compiled::table::TableCodec;
use crate::error::{SqlError, SqlResult};
use crate::policy::{self, NEW_SHARD_KEY};
use crate::snapshot::CatalogSnapshot;
use datum::{Datum, DatumError, EvalContext};
use planner::bind::domains::checked_value;
use planner::plan::{Insert, RelKind};
use std::sync::Arc;

pub struct RowRules {
    pub codec: Arc<TableCodec>,
    /// An insertion of the defaults.
    insert: Insert,
    /// Where each column of that insertion stands in the descriptor.
    positions: Vec<usize>,
    /// The columns of domains by position, each with what checks a value.
    domains: Vec<(usize, planner::Scalar)>,
}

impl RowRules {
    /// # Errors
    /// The descriptor holds an expression that does not bind.
    pub fn of(codec: Arc<TableCodec>) -> SqlResult<RowRules> {
        let (insert, positions) = bound_insert(&codec.table)?;
        let mut domains = Vec::new();
        for (at, column) in codec.descriptor().columns.iter().enumerate().filter(|(_, c)| c.domain_oid != 0) {
            domains.push((at, checked_value(&OneTable(&codec.table), column.sql_type())?));
        }
        Ok(RowRules { codec, insert, positions, domains })
    }

    /// Checks a new value of the column at this position against its domain.
    ///
    /// # Errors
    /// 23502, 23514.
    pub async fn check_domain(&self, position: usize, value: &Datum, ctx: &EvalContext) -> SqlResult<()> {
        for (_, checked) in self.domains.iter().filter(|(at, _)| *at == position) {
            eval_hosted(checked, std::slice::from_ref(value), Env { ctx, params: &[], slots: &[] }).await?;
        }
        Ok(())
    }

    /// The default of the column at this position of the descriptor.
    ///
    /// # Errors
    /// The table has no such column.
    pub fn default_of(&self, position: usize) -> SqlResult<&planner::Scalar> {
        match (&self.insert.source.kind, self.positions.iter().position(|at| *at == position)) {
            (RelKind::Values(rows), Some(column)) => Ok(&rows[0][column]),
            _ => Err(SqlError::internal(format!(
                "the defaults of table {} were not bound",
                self.codec.table.id
            ))),
        }
    }

    /// Computes the generated columns of a row that is laid out as the descriptor, and checks it.
    ///
    /// # Errors
    /// 23502, 23514, or what an expression says.
    pub fn complete(&self, row: &mut [Datum], catalog: &CatalogSnapshot, ctx: &EvalContext) -> SqlResult<()> {
        let env = Env { ctx, params: &[], slots: &[] };
        let seen = self.generate(row, catalog, env)?;
        self.codec.check_row(&self.insert.checks, &seen, row, env)
    }

    /// Whether a check needs `complete_hosted`.
    pub fn calls_routines(&self) -> bool {
        self.insert.checks.iter().any(|check| planner::calls::suspends(&check.condition))
    }

    /// As `complete`, and lets the session run the routines of checks.
    ///
    /// # Errors
    /// As `complete`.
    pub async fn complete_hosted(
        &self,
        row: &mut [Datum],
        catalog: &CatalogSnapshot,
        ctx: &EvalContext,
    ) -> SqlResult<()> {
        let env = Env { ctx, params: &[], slots: &[] };
        let seen = self.generate(row, catalog, env)?;
        self.codec.check_row(&[], &seen, row, env)?;
        for check in &self.insert.checks {
            if let Datum::Bool(false) = eval_hosted(&check.condition, &seen, env).await? {
                return Err(self.codec.check_violation(&check.name, row, ctx));
            }
        }
        Ok(())
    }

    /// Gives the row as the checks read it.
    fn generate(&self, row: &mut [Datum], catalog: &CatalogSnapshot, env: Env<'_>) -> SqlResult<Vec<Datum>> {
        let ask = |function: &str, questions: &[&[Datum]]| {
            let function = if function == "policy_shard_key" { NEW_SHARD_KEY } else { function };
            policy::function(catalog, function, questions)
                .unwrap_or_else(|| Err(DatumError::Internal(format!("{function} is no policy's"))))
        };
        let mut seen = [self.positions.iter().map(|at| row[*at].clone()).collect::<Vec<_>>()];
        compute_by(&self.insert.generated, &mut seen, env, &ask)?;
        for generated in &self.insert.generated {
            row[self.positions[generated.column]] = seen[0][generated.column].clone();
        }

        let [seen] = seen;
        Ok(seen)
    }
}
