//! Keys of a table with SHARD BY begin with a shard key, which a policy module makes of some of the row's columns. No statement names
//! it: it follows from conditions that say what these columns equal.

use super::Rules;
use crate::plan::{ColumnConstraint, IndexSpan, Scan};
use crate::policy;
use crate::scalar::Scalar;
use catalog::{ColumnDescriptor, IndexDescriptor, TableDescriptor};
use datum::{CastContext, Datum, TypeId};

/// What a look-up calls instead of `policy_shard_key`: NULL, and so no row, where the module refuses the values.
const LOOKUP: &str = "policy_shard_lookup";

impl Rules<'_, '_> {
    /// The shards where rows can lie that meet the conditions: one, or several if the one column that decides is in a list. `None`:
    /// all.
    pub(super) fn shards(
        &mut self,
        s: &Scan,
        index: &IndexDescriptor,
        conditions: &[Scalar],
    ) -> Option<ColumnConstraint> {
        let table = s.table.descriptor.clone();
        let policy::Use { module, columns, .. } = policy::used_by(table.column(index.shard_column_id)?)?;
        let mut values = Vec::with_capacity(columns.len());
        for name in &columns {
            let column = table.column_by_name(name)?;
            let at = s.fetch.iter().position(|f| *f == column.id)?;
            match self.constraint(s.fetch_ids[at], column, conditions, &s.fetch_ids)?.constraint {
                ColumnConstraint::Equal(value) => values.push(self.argument(value, column)?),
                ColumnConstraint::In(list) if columns.len() == 1 => {
                    let key = |value| Some(call(module, vec![self.argument(value, column)?]));
                    return list.into_iter().map(key).collect::<Option<_>>().map(ColumnConstraint::In);
                }
                _ => return None,
            }
        }
        Some(ColumnConstraint::Equal(call(module, values)))
    }
    /// As the generated column passes it on.
    fn argument(&mut self, value: Scalar, column: &ColumnDescriptor) -> Option<Scalar> {
        if !policy::is_padded(column) {
            return Some(value);
        }
        self.binder.coerce(value, TypeId::TEXT.plain(), CastContext::Explicit, 0).ok()
    }
}

fn call(module: u32, values: Vec<Scalar>) -> Scalar {
    let function = datum::functions::by_name(LOOKUP)[0];
    let module = Scalar::constant(Datum::Oid(module), TypeId::OID);
    let args = std::iter::once(module).chain(values).collect();
    Scalar::Call { function, args, spread: false, ty: function.result.plain() }
}

/// A list of shards goes together with the list of values that they were made of: one span for each, not each with each.
pub fn pair(table: &TableDescriptor, index: &IndexDescriptor, span: IndexSpan) -> Vec<IndexSpan> {
    // All shards of an index come as constants: no value belongs to one of them.
    let is_made = |shards: &[Scalar]| shards.iter().all(|s| matches!(s, Scalar::Call { .. }));
    let Some(ColumnConstraint::In(shards)) = span.columns.first().filter(|_| index.policy_column_id() != 0)
    else {
        return vec![span];
    };
    if !is_made(shards) {
        return vec![span];
    }
    let Some((at, ColumnConstraint::In(values))) =
        source(table, index).and_then(|at| Some((at + 1, span.columns.get(at + 1)?)))
    else {
        return vec![span];
    };
    let one = |(shard, value): (&Scalar, &Scalar)| {
        let mut one = span.clone();
        one.columns[0] = ColumnConstraint::Equal(shard.clone());
        one.columns[at] = ColumnConstraint::Equal(value.clone());
        one
    };
    shards.iter().zip(values).map(one).collect()
}
/// The place among the index's declared columns of the one that shard keys are made of; `None`: there are several.
fn source(table: &TableDescriptor, index: &IndexDescriptor) -> Option<usize> {
    let used = policy::used_by(table.column(index.shard_column_id)?)?;
    let [name] = &used.columns[..] else { return None };
    let id = table.column_by_name(name)?.id;
    index.columns.iter().position(|k| k.column_id == id)
}
