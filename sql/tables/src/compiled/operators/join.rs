//! Joins that hold one side in a hash table. They stand in for the planner's hash, merge and nested loop joins, and yield rows in the
//! order of those. A join without keys has all held rows in one bucket.

use super::execution::{Batches, Execution, Outcome, Row};
use crate::compiled::eval::{eval, passes};
use crate::query::RowBatch;
use datum::{Datum, TypeId};
use futures::{StreamExt, TryFutureExt, TryStreamExt, future, stream};
use planner::Scalar;
use planner::plan::{Join, JoinKind, JoinStrategy};
use std::collections::HashMap;

/// Makes the output of any join from pairs of rows with equal keys.
pub(super) struct Pairing {
    kind: JoinKind,
    /// A condition over the left row followed by the right row.
    residual: Option<Scalar>,
    output: Vec<usize>,
}

impl Pairing {
    pub fn new(join: &Join, mut conditions: Vec<Scalar>) -> Pairing {
        assert!(join.kind != JoinKind::Full && !join.null_aware, "only DataFusion has these joins");
        conditions.extend(join.residual.clone());
        Pairing { kind: join.kind, residual: Scalar::conjunction(conditions), output: join.output.clone() }
    }

    /// Whether the first match of a left row decides its output.
    pub fn needs_one_match(&self) -> bool {
        matches!(self.kind, JoinKind::Semi | JoinKind::Anti)
    }

    pub fn has_residual(&self) -> bool {
        self.residual.is_some()
    }

    /// Appends the pairs of `left` with the candidates that match, and returns whether there is a match.
    pub fn pair<'r>(
        &self,
        left: &[Datum],
        candidates: impl IntoIterator<Item = &'r Row>,
        execution: &Execution<'_>,
        out: &mut RowBatch,
    ) -> Outcome<bool> {
        let mut is_matched = false;
        for right in candidates {
            execution.pairs.take(1)?;
            if self.has_residual()
                && !passes(self.residual.as_ref(), &[left, &right[..]].concat(), execution.env())?
            {
                continue;
            }
            if self.needs_one_match() {
                return Ok(true);
            }

            is_matched = true;
            let pick = |at: &usize| left.get(*at).unwrap_or_else(|| &right[*at - left.len()]).clone();
            out.push(execution.counted(self.output.iter().map(pick).collect())?);
        }
        Ok(is_matched)
    }

    /// Returns the row that `left` yields by itself, once it has met all its candidates.
    pub fn unpaired(
        &self,
        left: &[Datum],
        is_matched: bool,
        execution: &Execution<'_>,
    ) -> Outcome<Option<Row>> {
        let pick = |at: &usize| left.get(*at).cloned().unwrap_or(Datum::Null);
        let yields = self.kind != JoinKind::Inner && is_matched == (self.kind == JoinKind::Semi);
        yields.then(|| execution.counted(self.output.iter().map(pick).collect())).transpose()
    }
}

/// The keys of one side, each with the type in which both sides encode it.
#[derive(Default)]
struct Keys(Vec<(Scalar, TypeId)>);

impl Keys {
    /// Returns `None` if a value is NULL, which matches nothing.
    fn encode(&self, row: &[Datum], execution: &Execution<'_>) -> Outcome<Option<Vec<u8>>> {
        let mut key = Vec::new();
        for (expr, ty) in &self.0 {
            let value = match (eval(expr, row, execution.env())?, *ty) {
                (Datum::Null, _) => return Ok(None),
                (Datum::Int2(value), TypeId::INT8) => Datum::Int8(value.into()),
                (Datum::Int4(value), TypeId::INT8) => Datum::Int8(value.into()),
                (value, _) => value,
            };
            datum::key::encode(&mut key, *ty, &value);
        }
        execution.bytes.take(key.len()).map(|()| Some(key))
    }
}

/// Returns `None` if only the operator can compare values of these types.
fn common_type(left: TypeId, right: TypeId) -> Option<TypeId> {
    let are_among = |types: &[TypeId]| types.contains(&left) && types.contains(&right);
    if left == right {
        Some(left)
    } else if are_among(&[TypeId::INT2, TypeId::INT4, TypeId::INT8]) {
        Some(TypeId::INT8)
    } else {
        are_among(&[TypeId::TEXT, TypeId::VARCHAR]).then_some(TypeId::TEXT)
    }
}

/// The held side.
struct Table {
    rows: RowBatch,
    positions: HashMap<Vec<u8>, Vec<usize>>,
}

impl Table {
    fn new(rows: RowBatch, keys: &Keys, execution: &Execution<'_>) -> Outcome<Table> {
        let mut positions: HashMap<_, Vec<usize>> = HashMap::new();
        for (at, row) in rows.iter().enumerate() {
            if let Some(key) = keys.encode(row, execution)? {
                positions.entry(key).or_default().push(at);
            }
        }
        Ok(Table { rows, positions })
    }

    fn find(&self, key: Option<Vec<u8>>) -> &[usize] {
        key.and_then(|key| self.positions.get(&key)).map_or(&[], Vec::as_slice)
    }
}

pub(super) struct HashJoin {
    pairing: Pairing,
    left_keys: Keys,
    right_keys: Keys,
    strategy: JoinStrategy,
}

impl HashJoin {
    pub fn compile(join: &Join) -> HashJoin {
        let (mut left_keys, mut right_keys, mut conditions) = (Keys::default(), Keys::default(), Vec::new());
        for key in &join.on {
            if let Some(ty) = common_type(key.left.ty().id, key.right.ty().id) {
                left_keys.0.push((key.left.clone(), ty));
                right_keys.0.push((key.right.clone(), ty));
            } else {
                conditions.push(key.as_condition(join.left.columns.len()));
            }
        }
        HashJoin { pairing: Pairing::new(join, conditions), left_keys, right_keys, strategy: join.strategy }
    }

    pub fn holds_left(&self) -> bool {
        self.strategy == JoinStrategy::Hash { build_left: true }
    }

    /// The second side is not read if the first is empty and decides the result.
    pub fn open<'a>(
        &'a self,
        left: Batches<'a>,
        right: Batches<'a>,
        execution: &'a Execution<'a>,
    ) -> Batches<'a> {
        if self.holds_left() {
            self.holding_left(left, right, execution).try_flatten_stream().boxed()
        } else {
            self.holding_right(left, right, execution).try_flatten_stream().boxed()
        }
    }

    async fn holding_right<'a>(
        &'a self,
        mut left: Batches<'a>,
        right: Batches<'a>,
        execution: &'a Execution<'a>,
    ) -> Outcome<Batches<'a>> {
        // Merge and nested loop joins begin with their left side.
        let mut first = RowBatch::new();
        while first.is_empty() && !matches!(self.strategy, JoinStrategy::Hash { .. }) {
            let Some(batch) = left.try_next().await? else { return Ok(stream::empty().boxed()) };
            first = batch;
        }

        let table = Table::new(right.try_concat().await?, &self.right_keys, execution)?;
        if table.rows.is_empty() && matches!(self.pairing.kind, JoinKind::Inner | JoinKind::Semi) {
            return Ok(stream::empty().boxed());
        }
        let left = stream::once(future::ok(first)).chain(left);
        Ok(left.map(move |batch| self.probe_with_left(&batch?, &table, execution)).boxed())
    }

    fn probe_with_left(&self, batch: &[Row], table: &Table, execution: &Execution<'_>) -> Outcome<RowBatch> {
        let (mut out, mut unpaired) = (RowBatch::new(), RowBatch::new());
        for left in batch {
            let candidates =
                table.find(self.left_keys.encode(left, execution)?).iter().map(|at| &table.rows[*at]);
            let is_matched = self.pairing.pair(left, candidates, execution, &mut out)?;

            // The plan may rely on a merge join to keep the left order.
            let target = if self.strategy == JoinStrategy::Merge { &mut out } else { &mut unpaired };
            target.extend(self.pairing.unpaired(left, is_matched, execution)?);
        }
        out.append(&mut unpaired);
        Ok(out)
    }

    async fn holding_left<'a>(
        &'a self,
        left: Batches<'a>,
        right: Batches<'a>,
        execution: &'a Execution<'a>,
    ) -> Outcome<Batches<'a>> {
        let table = Table::new(left.try_concat().await?, &self.left_keys, execution)?;
        if table.rows.is_empty() {
            return Ok(stream::empty().boxed());
        }

        let mut are_matched = vec![false; table.rows.len()];
        let right_then_end = right.map_ok(Some).chain(stream::once(future::ok(None)));
        let joined = right_then_end.map(move |batch| {
            let mut out = RowBatch::new();
            let Some(batch) = batch? else {
                for (left, is_matched) in table.rows.iter().zip(&are_matched) {
                    out.extend(self.pairing.unpaired(left, *is_matched, execution)?);
                }
                return Ok(out);
            };

            for right in &batch {
                for at in table.find(self.right_keys.encode(right, execution)?) {
                    are_matched[*at] |= self.pairing.pair(&table.rows[*at], [right], execution, &mut out)?;
                }
            }
            Ok(out)
        });
        Ok(joined.boxed())
    }
}
