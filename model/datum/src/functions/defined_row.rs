//! The function that stands behind a column definition list after a function of records. SQL cannot call it by name.

use super::f;
use crate::function::Function;
use crate::record::RowType;
use crate::{Datum, DatumError, EvalContext, Record, TypeId as T};

/// Takes a row and `RowType::to_datum` of the list. It gives the row, if that has the listed types.
pub static AS_DEFINED: Function = f(0, "record_as_defined", &[T::RECORD, T::RECORD], T::RECORD, as_defined);

fn as_defined(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let defined = RowType::of_call(args.get(1))?;
    match args.first() {
        Some(Datum::Record(row))
            if row.len() == defined.types.len()
                && defined.types.iter().enumerate().all(|(index, ty)| has_type(row, index, ty.id)) =>
        {
            Ok(Datum::Record(row.clone()))
        }
        _ => Err(DatumError::DatatypeMismatch(
            "function return row and query-specified return row do not match".into(),
        )),
    }
}

/// A value alone does not tell which kind of string it is.
fn has_type(row: &Record, index: usize, ty: T) -> bool {
    let own = row.field_type(index).id;
    row[index].is_null() || own == ty || matches!(own, T::TEXT | T::UNKNOWN) && ty.category() == 'S'
}
