//! Keys of a table with SHARD BY begin with a shard key, which a policy module makes of some of the row's columns. No statement names
//! it: it follows from conditions that say what these columns equal.

use super::Rules;
use crate::plan::{ColumnConstraint, IndexSpan, Scan};
use crate::policy;
use crate::scalar::Scalar;
use catalog::{ColumnDescriptor, IndexDescriptor, TableDescriptor};
use datum::{CastContext, Datum, TypeId};

/// Shards at most that are looked into one by one for a condition on what lies behind the shard key, and so many for all spans.
const SHARDS_MAX: u32 = 256;
const SHARDS_OF_SPANS_MAX: usize = 65_536;

/// What a look-up calls instead of `policy_shard_key`: NULL, and so no row, where the module refuses the values.
const LOOKUP: &str = "policy_shard_lookup";

impl Rules<'_, '_> {
    /// Puts its shards in front of each span over the index's declared columns. `None`: what is said of these is of no help.
    pub(super) fn in_shards(
        &mut self,
        s: &Scan,
        index: &IndexDescriptor,
        conditions: &[Scalar],
        mut spans: Vec<Vec<ColumnConstraint>>,
    ) -> Option<Vec<Vec<ColumnConstraint>>> {
        let table = &s.table.descriptor;
        let used = table.column(index.shard_column_id).and_then(policy::used_by);
        let sources = used.iter().flat_map(|used| &used.columns).map(|name| table.column_by_name(name));
        let sources: Vec<&ColumnDescriptor> = sources.collect::<Option<_>>()?;

        // A column that the span lacks may be fixed all the same.
        let count = spans.len();
        let mut of_all_rows = |column: &&ColumnDescriptor| {
            let (values, _) = self.listed(s, column, conditions)?;
            (count == 1 || values.only_value().is_some()).then_some(values)
        };
        let of_all_rows: Vec<Option<ColumnConstraint>> = sources.iter().map(&mut of_all_rows).collect();

        for span in &mut spans {
            let said = |(column, otherwise): (&&ColumnDescriptor, &Option<ColumnConstraint>)| {
                let at = index.key_columns().skip(1).position(|key| key.column_id == column.id);
                let own = at.and_then(|at| span.get(at)).map(|constraint| &constraint.parts()[0]);
                let own =
                    own.filter(|own| matches!(own, ColumnConstraint::Equal(_) | ColumnConstraint::In(_)));
                own.or(otherwise.as_ref()).cloned()
            };
            let said: Option<Vec<ColumnConstraint>> = sources.iter().zip(&of_all_rows).map(said).collect();

            let shards =
                used.as_ref().zip(said).and_then(|(used, said)| self.shards(used.module, &sources, said));
            let shards = match shards {
                None if span.is_empty() => return None,
                None => every_shard(index, count)?,
                Some(shards) => shards,
            };
            span.insert(0, shards);
        }
        Some(spans)
    }

    /// The shards of rows with these values: one, or several if the one column that decides is in a list.
    fn shards(
        &mut self,
        module: u32,
        sources: &[&ColumnDescriptor],
        said: Vec<ColumnConstraint>,
    ) -> Option<ColumnConstraint> {
        let mut values = Vec::with_capacity(sources.len());
        for (column, said) in sources.iter().zip(said) {
            match said {
                ColumnConstraint::Equal(value) => values.push(self.argument(value, column)?),
                ColumnConstraint::In(list) if sources.len() == 1 => {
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

/// `None`: they are too many for so many spans, or not known.
fn every_shard(index: &IndexDescriptor, spans: usize) -> Option<ColumnConstraint> {
    let are_few = (1..=SHARDS_MAX).contains(&index.shard_buckets)
        && spans * index.shard_buckets as usize <= SHARDS_OF_SPANS_MAX;
    let key = |key| Scalar::constant(Datum::bytea(key), TypeId::BYTEA);
    are_few.then(|| ColumnConstraint::In(index.shard_keys().map(key).collect()))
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
    let listed = source(table, index).and_then(|at| Some((at + 1, span.columns.get(at + 1)?.parts())));
    let Some((at, [ColumnConstraint::In(values), rest @ ..])) = listed.filter(|_| !shards.is_empty()) else {
        return vec![span];
    };

    let mut model = span.clone();
    (model.columns[0], model.columns[at]) = (ColumnConstraint::IsNull, ColumnConstraint::IsNull);
    let one = |(shard, value): (&Scalar, &Scalar)| {
        let (mut one, value) = (model.clone(), ColumnConstraint::Equal(value.clone()));
        one.columns[0] = ColumnConstraint::Equal(shard.clone());
        one.columns[at] =
            if rest.is_empty() { value } else { ColumnConstraint::All([&[value][..], rest].concat()) };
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
