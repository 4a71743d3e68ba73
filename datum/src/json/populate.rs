//! Makes rows of JSON objects, for `jsonb_to_record`, `jsonb_populate_recordset` and their kin.
//!
//! Only the binder knows which columns a call is to have. It passes them as one more argument, a [`RowType`].

use super::Kind;
use super::error::{Condition, invalid};

use super::part::Part;
use crate::record::FieldNames;
use crate::{Datum, DatumError, EvalContext, Record, SqlType, TypeId, text_format};

/// The names and types of the fields of a row.
#[derive(Clone)]
pub struct RowType {
    pub names: FieldNames,
    pub types: Vec<SqlType>,
}

impl RowType {
    /// A row with these names, each of whose fields holds a type and its modifier.
    pub fn to_datum(&self) -> Datum {
        let field = |ty: &SqlType| Datum::Record([Datum::Oid(ty.id.0), Datum::Int4(ty.typmod)].into());
        Datum::Record(Record::named(self.names.clone(), self.types.iter().map(field).collect()))
    }

    /// Reads what `to_datum` has made.
    pub fn from_datum(datum: &Datum) -> Option<RowType> {
        let Datum::Record(fields) = datum else { return None };
        let ty = |field: &Datum| {
            let Datum::Record(pair) = field else { return None };
            let [Datum::Oid(id), Datum::Int4(typmod)] = &pair[..] else { return None };
            Some(SqlType::new(TypeId(*id), *typmod))
        };
        Some(RowType { names: fields.names()?.into(), types: fields.iter().map(ty).collect::<Option<_>>()? })
    }

    /// The row type that the binder has put among the arguments of a call.
    pub(crate) fn of_call(argument: Option<&Datum>) -> Result<RowType, DatumError> {
        argument
            .and_then(RowType::from_datum)
            .ok_or_else(|| DatumError::Internal("a call has no row type".into()))
    }

    /// Fills a row from an object. A field that the object does not name is that of `base`, a row or NULL.
    pub(crate) fn populate(
        &self,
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
                (Some((_, value)), _) => field(ctx, name, *ty, *value)?,
                (None, Datum::Record(base)) => base.get(index).cloned().unwrap_or(Datum::Null),
                (None, _) => Datum::Null,
            });
        }
        Ok(Record::named(self.names.clone(), values))
    }
}

fn field(ctx: &EvalContext, name: &str, ty: SqlType, value: Part<'_>) -> Result<Datum, DatumError> {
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

fn scalar(ctx: &EvalContext, ty: SqlType, value: Part<'_>) -> Result<Datum, DatumError> {
    let text = match (ty.id, value) {
        _ if value.kind() == Kind::Null => None,
        (TypeId::JSONB, Part::Jsonb(node)) => return Ok(Datum::Jsonb(node.into())),
        (TypeId::JSON | TypeId::JSONB, _) => Some(value.written()),
        _ => value.text()?,
    };
    text.map_or(Ok(Datum::Null), |text| text_format::input(ty, &text, ctx))
}
