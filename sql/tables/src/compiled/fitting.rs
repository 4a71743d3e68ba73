//! Checks stored rows against new constraints, and writes their entries into new indexes within a transaction.

use super::exclusion::Checker;
use super::stored::{bound_insert, contains_nulls, violated_by_some_row};
use super::table::TableCodec;
use crate::error::{SqlError, SqlResult};
use catalog::job::FitRows;
use datum::{Datum, EvalContext};
use futures::future::BoxFuture;
use kv::reply::Row;
use planner::{TableRef, plan::Check};
use txn::{Transaction, TxnError};

/// A bound `FitRows`, without its foreign keys.
pub struct Fitting {
    pub codec: TableCodec,
    /// The numbers of the new indexes in `codec`.
    indexes: Vec<usize>,
    not_null: Vec<usize>,
    checks: Vec<Check>,
    /// The positions of the columns that the checks read.
    positions: Vec<usize>,
    ctx: EvalContext,
}

impl Fitting {
    /// # Errors
    /// The descriptor is malformed.
    pub fn new(table: &TableRef, fit: &FitRows, ctx: EvalContext) -> SqlResult<Fitting> {
        let codec = TableCodec::new(table)?;
        let indexes =
            (0..codec.indexes.len()).filter(|at| fit.index_ids.contains(&codec.indexes[*at].id)).collect();
        let (of_virtual, not_null): (Vec<usize>, Vec<usize>) = codec
            .positions(&fit.not_null_column_ids)?
            .into_iter()
            .partition(|at| table.descriptor.columns[*at].is_virtual);

        let (mut checks, mut positions) = (Vec::new(), Vec::new());
        if !fit.check_oids.is_empty() || !of_virtual.is_empty() {
            let new = || table.descriptor.checks.iter().filter(|check| fit.check_oids.contains(&check.oid));
            let bound = bound_insert(table)?;
            (checks, positions) = (bound.0.checks, bound.1);
            checks.retain(|bound| match table.descriptor.position_of_virtual_check(&bound.name) {
                Some(at) => of_virtual.contains(&at),
                None => new().any(|check| check.name == bound.name),
            });
        }
        Ok(Fitting { codec, indexes, not_null, checks, positions, ctx })
    }

    /// Leaves all checks to the caller if one of them may have to wait, which `check` cannot do.
    pub fn take_suspending_checks(&mut self) -> Vec<Check> {
        let suspends = self.checks.iter().any(|check| planner::calls::suspends(&check.condition));
        if suspends { std::mem::take(&mut self.checks) } else { Vec::new() }
    }

    /// Lays a decoded row out as the checks read it.
    pub fn input_of_checks(&self, row: &[Datum]) -> Vec<Datum> {
        self.positions.iter().map(|at| row[*at].clone()).collect()
    }

    /// Decodes a row, and checks it.
    ///
    /// # Errors
    /// 23502, 23514.
    pub fn check(&self, stored: &Row) -> SqlResult<Vec<Datum>> {
        let table = self.codec.descriptor();
        let mut row = vec![Datum::Null; table.columns.len()];
        self.codec.primary().decode(&stored.key, &stored.value, &vec![true; row.len()], &mut row)?;
        if let Some(at) = self.not_null.iter().find(|at| row[**at].is_null()) {
            return Err(contains_nulls(table, *at));
        }

        let seen = self.input_of_checks(&row);
        for check in &self.checks {
            if planner::eval(&check.condition, &seen, &[], &[], &self.ctx)?.as_bool() == Some(false) {
                return Err(violated_by_some_row(table, &check.name));
            }
        }
        Ok(row)
    }

    /// Checks rows, and writes their entries.
    ///
    /// # Errors
    /// As `check`; 23505, 23P01.
    pub fn write<'a>(&'a self, txn: &'a Transaction, rows: &'a [Row]) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let named = |error| self.name_duplicate(error);
            let mut searched = vec![Vec::new(); self.codec.indexes.len()];
            for stored in rows {
                let row = self.check(stored)?;
                for &tag in &self.indexes {
                    let index = &self.codec.indexes[tag];
                    for (key, value) in index.entries(&row)? {
                        if !index.unique {
                            searched[tag].extend(index.is_searched.then(|| key.clone()));
                            txn.put(key, value).await.map_err(named)?;
                            continue;
                        }
                        for other in self.codec.elsewhere(tag, &key) {
                            txn.require_absent(other, tag as u64).await.map_err(named)?;
                        }
                        txn.insert(key, value, tag as u64).await.map_err(named)?;
                    }
                }
            }
            txn.end_statement().await.map_err(named)?;

            for (index, keys) in self.codec.indexes.iter().zip(searched) {
                if index.is_searched {
                    Box::pin(Checker::new(&self.codec.table, index, txn)?.check_stored(&keys, &self.ctx))
                        .await?;
                }
            }
            Ok(())
        })
    }

    fn name_duplicate(&self, error: TxnError) -> SqlError {
        let TxnError::ConditionFailed { tag, key } = &error else { return error.into() };
        let Some(index) = self.codec.indexes.get(*tag as usize) else { return error.into() };

        self.codec.name_table(index.duplicated(&self.codec.table, Some(key), &self.ctx))
    }
}
