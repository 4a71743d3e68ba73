//! Makes rows of JSON objects, for `jsonb_to_record`, `jsonb_populate_recordset` and their kin.
//!
//! Only the binder knows which columns a call is to have. It passes them as one more argument, a [`RowType`].

use super::Kind;
use super::error::{Condition, invalid};

use super::part::Part;
use crate::record::RowType;
use crate::{Datum, DatumError, EvalContext, Record, SqlType, TypeId, text_format};
use std::sync::Arc;

impl RowType {
    /// A row of NULLs that has this type.
    pub fn to_datum(&self) -> Datum {
        Datum::Record(Record::typed(Arc::new(self.clone()), vec![Datum::Null; self.types.len()]))
    }

    /// Reads what `to_datum` has made.
    pub fn from_datum(datum: &Datum) -> Option<Arc<RowType>> {
        let Datum::Record(row) = datum else { return None };
        row.row_type().cloned()
    }

    /// The row type that the binder has put among the arguments of a call.
    pub(crate) fn of_call(argument: Option<&Datum>) -> Result<Arc<RowType>, DatumError> {
        argument
            .and_then(RowType::from_datum)
            .ok_or_else(|| DatumError::Internal("a call has no row type".into()))
    }

    /// Fills a row from an object. A field that the object does not name is that of `base`, a row or NULL.
    pub(crate) fn populate(
        self: &Arc<Self>,
        ctx: &EvalContext,
        base: &Datum,
        object: Part<'_>,
    ) -> Result<Record, DatumError> {
        match object.kind() {
            Kind::Object => {}
            Kind::Array => return invalid("cannot call populate_composite on an array"),
            _ => return invalid("cannot call populate_composite on a scalar"),
        }

        let members = object.members()?;
        let mut values = Vec::with_capacity(self.types.len());
        for (index, (name, ty)) in self.names.iter().zip(&self.types).enumerate() {
            values.push(match (members.iter().rfind(|(key, _)| **key == **name), base) {
                (Some((_, value)), Datum::Record(base)) if ty.id.is_composite() => {
                    nested(ctx, *ty, base.get(index).unwrap_or(&Datum::Null), *value)?
                }
                (Some((_, value)), _) => field(ctx, name, *ty, *value)?,
                (None, Datum::Record(base)) => base.get(index).cloned().unwrap_or(Datum::Null),
                (None, _) => Datum::Null,
            });
        }
        Ok(Record::typed(self.clone(), values))
    }
}

pub(crate) fn field(
    ctx: &EvalContext,
    name: &str,
    ty: SqlType,
    value: Part<'_>,
) -> Result<Datum, DatumError> {
    let Some(element) = ty.id.element() else { return scalar(ctx, ty, value) };
    match value.kind() {
        // A string may hold the literal of an array.
        Kind::Null | Kind::String => scalar(ctx, ty, value),
        Kind::Array => super::nested::array(name, element, value, &|value| {
            scalar(ctx, SqlType::new(element, ty.typmod), value)
        }),
        _ => {
            let error = Condition::InvalidTextRepresentation.error("expected JSON array");
            Err(error.with_hint(format!("See the value of key \"{name}\".")).into())
        }
    }
}

/// A field of a composite type. A string may hold its literal.
fn nested(ctx: &EvalContext, ty: SqlType, base: &Datum, value: Part<'_>) -> Result<Datum, DatumError> {
    match value.kind() {
        Kind::Null | Kind::String => scalar(ctx, ty, value),
        _ => ctx.enums.composite(ty.id)?.populate(ctx, base, value).map(Datum::Record),
    }
}

fn scalar(ctx: &EvalContext, ty: SqlType, value: Part<'_>) -> Result<Datum, DatumError> {
    if ty.id.is_composite() && !matches!(value.kind(), Kind::Null | Kind::String) {
        return nested(ctx, ty, &Datum::Null, value);
    }
    let text = match (ty.id, value) {
        _ if value.kind() == Kind::Null => None,
        (TypeId::JSONB, Part::Jsonb(node)) => return Ok(Datum::Jsonb(node.into())),
        (TypeId::JSON | TypeId::JSONB, _) => Some(value.written()?),
        _ => value.text()?,
    };
    text.map_or(Ok(Datum::Null), |text| text_format::input(ty, &text, ctx))
}
