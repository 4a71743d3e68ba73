//! A pipeline that yields at most one row: one row of values, or the entry at one complete key. It needs no cursor.

use super::{Pipeline, ScanOp, Source, Stage, is_identity, row_count};
use crate::compiled::eval::{Env, eval, passes};
use crate::error::{SqlResult, SqlState};
use catalog::row::INDEX_KEY_BYTES_MAX;
use datum::Datum;
use kv::{Bytes, Key, large::UnusedColumns};
use planner::Scalar;
use planner::plan::ColumnConstraint;
use std::sync::Arc;
use txn::{Transaction, Values};

/// Room for the columns of a usual key.
const KEY_COLUMNS_BYTES: usize = 32;

/// See the module.
pub struct SingleRow {
    pipeline: Arc<Pipeline>,
    /// The values of the key's columns.
    key: Vec<Scalar>,
    /// A LIMIT matters only if it is zero or wrong.
    limits: Vec<Scalar>,
}

impl SingleRow {
    /// `None`: the pipeline may yield more rows, or must look in several places.
    pub fn of(pipeline: &Arc<Pipeline>) -> Option<SingleRow> {
        let mut limits = Vec::new();
        for stage in &pipeline.stages {
            match stage {
                Stage::Limit { offset: Some(_), .. } => return None,
                Stage::Limit { limit, .. } => limits.extend(limit.clone()),
                Stage::Filter(_) | Stage::Project(_) => {}
            }
        }

        let key = match &pipeline.source {
            Source::Values(rows) => (rows.len() == 1).then(Vec::new)?,
            Source::Function(..) | Source::Append(_) => return None,
            Source::Scan(op) => {
                limits.extend(op.limit.clone());
                complete_key(op)?
            }
        };
        Some(SingleRow { pipeline: pipeline.clone(), key, limits })
    }

    /// The key to read. `None`: the row needs no table, or there can be no row.
    ///
    /// # Errors
    /// For the client.
    pub fn key(&self, env: Env<'_>) -> SqlResult<Option<Key>> {
        let Source::Scan(op) = &self.pipeline.source else { return Ok(None) };
        if !self.is_wanted(env)? {
            return Ok(None);
        }

        let codec = &op.codec.indexes[op.index].codec;
        let prefix = &codec.parts()[0].prefix;
        let mut key = Vec::with_capacity(prefix.len() + KEY_COLUMNS_BYTES);
        key.extend_from_slice(prefix);
        for (column, value) in codec.key_columns.iter().zip(&self.key) {
            match eval(value, &[], env)? {
                Datum::Null => return Ok(None),
                value => column.encode(&mut key, &value),
            }
        }
        if let Some(bucketing) = codec.bucketing() {
            bucketing.insert(&mut key, 0)?;
        }

        // No entry has a longer key.
        key.truncate(INDEX_KEY_BYTES_MAX + 1);
        Ok(Some(key.into()))
    }

    /// The row, given the entry that was found at its key.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub fn row(&self, entry: Option<(Key, Bytes)>, env: Env<'_>) -> SqlResult<Option<Vec<Datum>>> {
        let row = match (&self.pipeline.source, entry) {
            (Source::Values(rows), _) if self.is_wanted(env)? => Some(project(&rows[0], &[], env)?),
            (Source::Scan(op), Some((key, value))) => scanned(op, &key, &value, env)?,
            _ => None,
        };
        let Some(mut row) = row else { return Ok(None) };

        for stage in &self.pipeline.stages {
            match stage {
                Stage::Filter(condition) if !passes(Some(condition), &row, env)? => return Ok(None),
                Stage::Project(exprs) => row = project(exprs, &row, env)?,
                Stage::Filter(_) | Stage::Limit { .. } => {}
            }
        }
        Ok(Some(row))
    }

    /// Reads the row, with the lock that the plan asks for.
    ///
    /// # Errors
    /// For the client, or for a retry.
    pub async fn read(&self, txn: &Transaction, env: Env<'_>) -> SqlResult<Option<Vec<Datum>>> {
        let (Source::Scan(op), Some(key)) = (&self.pipeline.source, self.key(env)?) else {
            return self.row(None, env);
        };

        let keys = std::slice::from_ref(&key);
        let mut found = match op.lock {
            Some(lock) => {
                let (columns, unused) = (op.entry_columns.clone(), self.unused_columns());
                let values = Values::Carrying { columns, unused, is_trimmed: false };
                txn.lock_many(keys, values, lock.strength, lock.wait).await?
            }
            None => txn.read_many(keys, Values::Using(op.entry_columns.clone()), None).await?,
        };
        let value = found.pop().filter(|reply| !reply.skipped).and_then(|reply| reply.value);
        self.row(value.map(|value| (key, value)), env)
    }

    /// The columns whose large values the entry may lack.
    pub fn unused_columns(&self) -> UnusedColumns {
        let Source::Scan(op) = &self.pipeline.source else { return UnusedColumns::default() };
        op.carried.unwrap_or_else(|| UnusedColumns::all_except(&op.entry_columns.ids))
    }

    pub fn pipeline(&self) -> &Arc<Pipeline> {
        &self.pipeline
    }

    /// The conditions over the table's columns, if the row is a whole row of the primary index as it is stored.
    pub(crate) fn conditions_of_whole_row(&self) -> Option<Vec<Scalar>> {
        let Source::Scan(op) = &self.pipeline.source else { return None };
        let is_whole = op.output.iter().map(|at| op.fetch[*at]).eq(0..op.codec.columns_len());
        if op.index != 0 || !is_whole || !self.limits.is_empty() || !self.pipeline.stages.is_empty() {
            return None;
        }

        let mut conditions = Vec::from_iter(op.filter.clone());
        for condition in &mut conditions {
            condition.transform(&mut |part| {
                if let Scalar::Column { index, .. } = part {
                    *index = op.fetch[*index];
                }
            });
        }
        Some(conditions)
    }

    /// Whether the row needs no table, and can be computed twice without anybody noticing.
    pub(crate) fn is_repeatable_values(&self) -> bool {
        let Source::Values(rows) = &self.pipeline.source else { return false };
        let is_repeatable = |exprs: &[Scalar]| !exprs.iter().any(planner::rules::is_volatile);
        is_repeatable(&rows[0])
            && self
                .pipeline
                .stages
                .iter()
                .all(|stage| matches!(stage, Stage::Project(exprs) if is_repeatable(exprs)))
    }

    pub fn locks(&self) -> bool {
        matches!(&self.pipeline.source, Source::Scan(op) if op.lock.is_some())
    }

    fn is_wanted(&self, env: Env<'_>) -> SqlResult<bool> {
        let mut is_wanted = true;
        for limit in &self.limits {
            is_wanted &= row_count(Some(limit), env, 1, "LIMIT", SqlState::INVALID_ROW_COUNT_IN_LIMIT)? > 0;
        }
        Ok(is_wanted)
    }
}

/// The values of all columns of a unique index that lies in one place and holds all that the scan wants.
fn complete_key(op: &ScanOp) -> Option<Vec<Scalar>> {
    let index = &op.codec.indexes[op.index];
    let ([span], [_]) = (&op.spans[..], index.codec.parts()) else { return None };
    let has_regions = index.codec.region().is_some() || span.region.is_some() || op.travel.is_some();
    if has_regions
        || op.index_join
        || !op.others.is_empty()
        || !index.has_point_keys()
        || span.columns.len() != index.codec.key_columns.len()
    {
        return None;
    }

    let value = |constraint: &ColumnConstraint| match constraint {
        ColumnConstraint::Equal(value) => Some(value.clone()),
        _ => None,
    };
    span.columns.iter().map(value).collect()
}

/// The scan's output for an entry, if it passes the filter.
fn scanned(op: &ScanOp, key: &Key, value: &Bytes, env: Env<'_>) -> SqlResult<Option<Vec<Datum>>> {
    let mut full = vec![Datum::Null; op.codec.columns_len()];
    op.codec.indexes[op.index].codec.decode(key, value, &op.wanted, &mut full)?;

    let fetched = pick(full, &op.fetch);
    Ok(passes(op.filter.as_ref(), &fetched, env)?.then(|| pick(fetched, &op.output)))
}

fn pick(row: Vec<Datum>, positions: &[usize]) -> Vec<Datum> {
    if is_identity(positions, row.len()) {
        row
    } else {
        positions.iter().map(|at| row[*at].clone()).collect()
    }
}

fn project(exprs: &[Scalar], row: &[Datum], env: Env<'_>) -> SqlResult<Vec<Datum>> {
    let mut out = Vec::with_capacity(exprs.len());
    for expr in exprs {
        out.push(eval(expr, row, env)?);
    }
    Ok(out)
}
