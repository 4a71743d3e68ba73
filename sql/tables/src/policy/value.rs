//! From SQL's values to those of a policy. Only types of which equal values look equal here are passed on: a policy must give
//! them one answer.

use crate::error::{SqlError, SqlResult, SqlState};
use catalog::ColumnDescriptor;
use datum::{Datum, DatumError, TypeId};
use policies::{Column, Value, ValueKind};
use std::borrow::Cow;

pub(super) fn kind(ty: TypeId) -> Option<ValueKind> {
    Some(match ty {
        TypeId::BOOL => ValueKind::Boolean,
        TypeId::INT2 | TypeId::INT4 | TypeId::INT8 => ValueKind::Int64,
        TypeId::FLOAT4 | TypeId::FLOAT8 => ValueKind::Float64,
        TypeId::NUMERIC => ValueKind::Decimal,
        TypeId::TEXT | TypeId::VARCHAR | TypeId::BPCHAR | TypeId::NAME => ValueKind::Text,
        TypeId::BYTEA => ValueKind::Bytes,
        TypeId::UUID => ValueKind::Uuid,
        TypeId::DATE => ValueKind::Date,
        TypeId::TIMESTAMP | TypeId::TIMESTAMPTZ => ValueKind::Timestamp,
        _ if ty.is_enum() => ValueKind::Text,
        _ => return None,
    })
}

/// Columns as a policy is asked about them.
///
/// # Errors
/// 42804: a column's type cannot be passed to a policy.
pub fn columns(of: &[&ColumnDescriptor]) -> SqlResult<Vec<Column>> {
    let lower = |c: &&ColumnDescriptor| {
        let ty = c.sql_type();
        let kind = kind(ty.id).ok_or_else(|| {
            SqlError::new(
                SqlState::DATATYPE_MISMATCH,
                format!("column \"{}\" is of type {ty}, which no policy takes", c.name),
            )
            .with_hint("Policies take numbers, text, enums, booleans, bytea, uuid, dates and timestamps.")
        })?;
        Ok(Column { name: c.name.clone(), kind })
    };
    of.iter().map(lower).collect()
}

/// # Errors
/// The value is of a type that no policy takes.
pub fn lower(datum: &Datum) -> Result<Value<'_>, DatumError> {
    Ok(match datum {
        Datum::Null => Value::Null,
        Datum::Bool(v) => Value::Boolean(*v),
        Datum::Int2(v) => Value::Int64((*v).into()),
        Datum::Int4(v) => Value::Int64((*v).into()),
        Datum::Int8(v) => Value::Int64(*v),
        Datum::Float4(v) => Value::Float64((*v).into()),
        Datum::Float8(v) => Value::Float64(*v),
        Datum::Numeric(v) => Value::Decimal(shortest(v.to_string()).into()),
        Datum::Text(v) => Value::Text(Cow::Borrowed(v)),
        Datum::Bytea(v) => Value::Bytes(Cow::Borrowed(v)),
        Datum::Uuid(v) => Value::Uuid(*v),
        Datum::Date(v) => Value::Date(*v),
        Datum::Timestamp(v) | Datum::Timestamptz(v) => Value::Timestamp(*v),
        Datum::Enum(v) => Value::Text(v.label().to_owned().into()),
        other => {
            let text = format!("a policy takes no value of type {}", other.natural_type());
            return Err(DatumError::DatatypeMismatch(text));
        }
    })
}

/// A number without zeros at its end: 1.50 is 1.5.
fn shortest(mut text: String) -> String {
    if text.contains('.') {
        text.truncate(text.trim_end_matches('0').trim_end_matches('.').len());
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_numbers_have_one_spelling() {
        let spelled = ["1.50", "1.5", "100", "2.00", "0.0", "NaN"].map(|s| shortest(s.to_owned()));
        assert_eq!(spelled, ["1.5", "1.5", "100", "2", "0", "NaN"]);
    }
}
