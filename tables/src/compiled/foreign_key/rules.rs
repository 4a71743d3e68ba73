//! What a table's definition asks of a row that an action writes: defaults, generated columns, NOT NULL and checks.

use crate::compiled::eval::{Env, eval};
use crate::compiled::generate::compute_by;
use crate::compiled::stored::bound_insert;
use crate::compiled::table::TableCodec;
use crate::error::{SqlError, SqlResult};
use crate::policy::{self, NEW_SHARD_KEY};
use crate::snapshot::CatalogSnapshot;
use datum::{Datum, DatumError, EvalContext};
use planner::plan::{Insert, RelKind};

pub struct RowRules<'c> {
    codec: &'c TableCodec,
    /// An insertion of the defaults.
    insert: Insert,
    /// Where each column of that insertion stands in the descriptor.
    positions: Vec<usize>,
}

impl RowRules<'_> {
    /// # Errors
    /// The descriptor holds an expression that does not bind.
    pub fn of(codec: &TableCodec) -> SqlResult<RowRules<'_>> {
        let (insert, positions) = bound_insert(&codec.table)?;
        Ok(RowRules { codec, insert, positions })
    }

    /// The default of the column at this position of the descriptor.
    ///
    /// # Errors
    /// What its expression says.
    pub fn default_of(&self, position: usize, ctx: &EvalContext) -> SqlResult<Datum> {
        match (&self.insert.source.kind, self.positions.iter().position(|at| *at == position)) {
            (RelKind::Values(rows), Some(column)) => {
                Ok(eval(&rows[0][column], &[], Env { ctx, params: &[], slots: &[] })?)
            }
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

        self.codec.check_row(&self.insert.checks, &seen[0], row, env)
    }
}
