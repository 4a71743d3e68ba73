//! A FULL JOIN whose condition waits for the session. The planner moves such conditions out of all other kinds of join.
//!
//! It holds the right side in memory, hashed by the keys, and tests one pair at a time.

use crate::ExecError;
use crate::key::{common, value_key};
use crate::rows::{Node, Row, RowStream, later};
use crate::scope::{Charge, Materialised, Scope};
use datum::{Datum, TypeId};
use futures::{StreamExt, TryStreamExt, stream};
use planner::Scalar;
use planner::plan::{Join, JoinKey, Rel};
use planner::rules::stopping_at_null;
use std::collections::HashMap;
use std::sync::Arc;

type Key = Vec<Vec<u8>>;

pub(super) fn lower(rel: &Rel, join: &Join, scope: &Scope) -> Result<Node, ExecError> {
    let own = Arc::new(Join { residual: join.residual.as_ref().map(stopping_at_null), ..join.clone() });
    let inner = scope.clone();
    scope.node("FullJoin", rel, &[&join.left, &join.right], move |mut inputs| {
        let (join, scope, right) = (own.clone(), inner.clone(), inputs.remove(1));
        later(async move {
            let state = FullJoin::build(join, scope, inputs.remove(0), right).await?;
            let rows = stream::try_unfold(state, |mut state| async move {
                Ok::<_, ExecError>(state.next().await?.map(|rows| (rows, state)))
            });
            Ok(rows.boxed())
        })
    })
}

/// Encodes the keys that can be hashed. `None`: one is NULL, and the row matches nothing.
fn hash_key(keys: &[JoinKey], values: &[Datum]) -> Option<Key> {
    let encode = |(key, value): (&JoinKey, &Datum)| {
        Some(value_key(value, common(key.left.ty().id, key.right.ty().id)?))
    };
    (!values.iter().any(Datum::is_null)).then(|| keys.iter().zip(values).filter_map(encode).collect())
}

struct FullJoin {
    join: Arc<Join>,
    scope: Scope,
    left: stream::Fuse<RowStream>,
    waiting: std::vec::IntoIter<Row>,
    right: Materialised,
    /// The positions of the right rows.
    by_key: HashMap<Key, Vec<usize>>,
    _keys_charge: Charge,
    is_matched: Vec<bool>,
    /// The right rows that are still to be checked for a match, once the left side has ended.
    unchecked: std::ops::Range<usize>,
}

impl FullJoin {
    async fn build(
        join: Arc<Join>,
        scope: Scope,
        left: RowStream,
        right: RowStream,
    ) -> Result<FullJoin, ExecError> {
        let right = scope.gather(right, "join").await?;
        let (mut by_key, mut charge) = (HashMap::<Key, Vec<usize>>::new(), scope.charge("join keys"));
        for (at, row) in right.rows.iter().enumerate() {
            let values = join.on.iter().map(|key| scope.eval(&key.right, row)).collect::<Result<Row, _>>()?;
            charge.rows(std::slice::from_ref(&values))?;
            if let Some(key) = hash_key(&join.on, &values) {
                by_key.entry(key).or_default().push(at);
            }
        }

        let (is_matched, unchecked) = (vec![false; right.rows.len()], 0..right.rows.len());
        let (left, waiting) = (left.fuse(), Vec::new().into_iter());
        Ok(FullJoin {
            join,
            scope,
            left,
            waiting,
            right,
            by_key,
            _keys_charge: charge,
            is_matched,
            unchecked,
        })
    }

    /// The output for the next left row, or else the next right row without a match.
    async fn next(&mut self) -> Result<Option<Vec<Row>>, ExecError> {
        tokio::task::consume_budget().await;
        while self.waiting.len() == 0 {
            let Some(batch) = self.left.try_next().await? else { break };
            self.waiting = batch.into_iter();
        }

        let pairs = if let Some(row) = self.waiting.next() {
            self.pairs_of(row).await?
        } else {
            let Some(at) = self.unchecked.find(|at| !self.is_matched[*at]) else { return Ok(None) };
            vec![[vec![Datum::Null; self.join.left.columns.len()], self.right.rows[at].clone()].concat()]
        };
        let output = |pair: Row| self.join.output.iter().map(|at| pair[*at].clone()).collect::<Row>();
        Ok(Some(pairs.into_iter().map(output).collect()))
    }

    async fn pairs_of(&mut self, left: Row) -> Result<Vec<Row>, ExecError> {
        let (join, scope) = (&*self.join, &self.scope);
        let values = join.on.iter().map(|key| scope.eval(&key.left, &left)).collect::<Result<Row, _>>()?;
        let candidates =
            hash_key(&join.on, &values).and_then(|key| self.by_key.get(&key)).map_or(&[][..], Vec::as_slice);

        let (mut pairs, mut charge) = (Vec::new(), scope.charge("join"));
        for &at in candidates {
            tokio::task::consume_budget().await;
            let right = &self.right.rows[at];
            if !are_equal(&join.on, &values, right, scope)? {
                continue;
            }
            let pair = [&left[..], &right[..]].concat();
            if let Some(condition) = &join.residual
                && scope.eval_hosted(condition, &pair).await?.as_bool() != Some(true)
            {
                continue;
            }
            charge.rows(std::slice::from_ref(&pair))?;
            self.is_matched[at] = true;
            pairs.push(pair);
        }

        if pairs.is_empty() {
            pairs.push([left, vec![Datum::Null; join.right.columns.len()]].concat());
        }
        Ok(pairs)
    }
}

/// Compares the keys by their operators, because not all types can be hashed.
fn are_equal(keys: &[JoinKey], of_left: &[Datum], right: &[Datum], scope: &Scope) -> Result<bool, ExecError> {
    for (key, value) in keys.iter().zip(of_left) {
        let args = vec![Scalar::constant(value.clone(), key.left.ty()), key.right.clone()];
        let test = Scalar::Operator { operator: key.equal, args, ty: TypeId::BOOL.plain() };
        if scope.eval(&test, right)?.as_bool() != Some(true) {
            return Ok(false);
        }
    }
    Ok(true)
}
