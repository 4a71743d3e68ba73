//! The ids in stored values: arrays and range values hold their types, keys of rows hold the types of their fields, and the reg* types
//! hold objects. A column of type `oid` is a number like any other, and stays.

use super::numbers::Numbers;
use catalog::TableDescriptor;
use catalog::partitioning::{Bound, Edge};
use datum::{Datum, EnumTypes, RangeValue, Record, TypeId, value_format};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult};

/// Whether the stored form of a value of this type may hold an id. That of an enum value is only its place.
pub fn has_ids(ty: TypeId) -> bool {
    ty.innermost().is_reg() || ty.catalog_type().is_some() && !ty.is_enum()
}

/// Translates the values of one table.
pub struct Values {
    numbers: Arc<Numbers>,
    old_types: EnumTypes,
    new_types: EnumTypes,
}

impl Values {
    pub fn new(numbers: &Arc<Numbers>, old: &TableDescriptor, new: &TableDescriptor) -> Values {
        Values { numbers: numbers.clone(), old_types: old.used_types(), new_types: new.used_types() }
    }

    /// `ty` is the value's old type. Rows in it know their types, as those do that a codec has read.
    pub fn translate(&self, ty: TypeId, value: &mut Datum) -> SqlResult<()> {
        let new_type = |old: TypeId| TypeId(self.numbers.object(old.0));
        match value {
            Datum::Oid(oid) if ty.is_reg() => *oid = self.numbers.value(ty, *oid),
            Datum::Enum(member) => member.ty = new_type(member.ty),
            Datum::Array(array) => {
                let array = Arc::make_mut(array);
                let element = ty.element().unwrap_or(array.element);
                array.element = new_type(array.element);
                for value in &mut array.values {
                    self.translate(element, value)?;
                }
            }
            Datum::Record(row) if row.type_id().is_composite() => {
                let mut fields = row.to_vec();
                for (position, field) in fields.iter_mut().enumerate() {
                    self.translate(row.field_type(position).id, field)?;
                }
                *row = Record::typed(self.new_types.composite(new_type(row.type_id()))?, fields);
            }
            Datum::Range(range) if range.ty().kind().is_some() => {
                let kind = new_type(range.ty()).range_type();
                let kind = kind.ok_or_else(|| SqlError::internal("a range type has lost its subtype"))?;
                *range = Arc::new(match range.is_multirange() {
                    true => RangeValue::multirange(kind, range.pieces().to_vec()),
                    false => RangeValue::range(kind, range.pieces().first().cloned()),
                });
            }
            _ => {}
        }
        Ok(())
    }

    /// Translates the values that the descriptor itself holds: those for rows from before a column, and the bounds of partitions.
    pub fn translate_descriptor(&self, old: &TableDescriptor, new: &mut TableDescriptor) -> SqlResult<()> {
        for (old, new) in old.columns.iter().zip(&mut new.columns) {
            let ty = TypeId(old.type_oid);
            let Some(stored) = old.missing_value.as_ref().filter(|_| has_ids(ty)) else { continue };
            let (mut value, mut out) = (value_format::decode(&mut &stored[..])?, Vec::new());
            self.translate_stored(ty, &mut value)?;
            value_format::encode(&mut out, &value);
            new.missing_value = Some(out.into());
        }

        let types = old.partition_key_types();
        let Some(by) = new.partitioning.as_mut().filter(|_| types.iter().any(|ty| has_ids(*ty))) else {
            return Ok(());
        };
        for member in &mut by.members {
            let mut bound = member.bound()?;
            self.translate_bound(&types, &mut bound)?;
            member.bound = bound.encode();
        }
        Ok(())
    }

    fn translate_bound(&self, types: &[TypeId], bound: &mut Bound) -> SqlResult<()> {
        match bound {
            Bound::List(values) => {
                values.iter_mut().try_for_each(|value| self.translate_stored(types[0], value))
            }
            Bound::Range(from, to) => {
                for (ty, edge) in types.iter().zip(from).chain(types.iter().zip(to)) {
                    if let Edge::Value(value) = edge {
                        self.translate_stored(*ty, value)?;
                    }
                }
                Ok(())
            }
            Bound::Default | Bound::Hash { .. } => Ok(()),
        }
    }

    fn translate_stored(&self, ty: TypeId, value: &mut Datum) -> SqlResult<()> {
        self.old_types.restore(ty, value)?;
        self.translate(ty, value)
    }
}
