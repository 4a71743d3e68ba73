//! `*=` and its kin, which compare rows by the bytes of their fields: `1.0` and `1.00` differ, and no field needs an order.

use super::op;
use crate::function::Operator;
use crate::{Datum, DatumError, EvalContext, Record, TypeId as T, binary_format};
use std::cmp::Ordering;

fn image(value: &Datum, ty: T) -> Vec<u8> {
    let mut bytes = Vec::new();
    binary_format::output_into(&mut bytes, value, ty);
    bytes
}

/// Rows that do not know their types are told apart by their values.
fn field_types(a: &Record, b: &Record, index: usize) -> (T, T) {
    match a.row_type().zip(b.row_type()) {
        Some((a, b)) => (a.types[index].id, b.types[index].id),
        None => (a[index].natural_type(), b[index].natural_type()),
    }
}

fn compare(args: &[Datum]) -> Result<Ordering, DatumError> {
    let [Datum::Record(a), Datum::Record(b)] = args else {
        return Err(DatumError::Internal("a comparison of images takes two rows".into()));
    };

    args.iter().try_for_each(binary_format::reserve_output)?;
    for (index, (x, y)) in a.iter().zip(b.iter()).enumerate() {
        let (left, right) = field_types(a, b, index);
        if left != right && left != T::UNKNOWN && right != T::UNKNOWN {
            return Err(DatumError::DatatypeMismatch(format!(
                "cannot compare dissimilar column types {left} and {right} at record column {}",
                index + 1
            )));
        }
        let order = (x.is_null(), image(x, left)).cmp(&(y.is_null(), image(y, right)));
        if order.is_ne() {
            return Ok(order);
        }
    }

    if a.len() != b.len() {
        let what = "cannot compare record types with different numbers of columns";
        return Err(DatumError::DatatypeMismatch(what.into()));
    }
    Ok(Ordering::Equal)
}

macro_rules! by {
    ($test:ident) => {
        |_: &EvalContext, args: &[Datum]| Ok(Datum::Bool(compare(args)?.$test()))
    };
}

pub static OPERATORS: &[Operator] = &[
    op(3188, "*=", Some(T::RECORD), T::RECORD, T::BOOL, by!(is_eq)),
    op(3189, "*<>", Some(T::RECORD), T::RECORD, T::BOOL, by!(is_ne)),
    op(3190, "*<", Some(T::RECORD), T::RECORD, T::BOOL, by!(is_lt)),
    op(3191, "*>", Some(T::RECORD), T::RECORD, T::BOOL, by!(is_gt)),
    op(3192, "*<=", Some(T::RECORD), T::RECORD, T::BOOL, by!(is_le)),
    op(3193, "*>=", Some(T::RECORD), T::RECORD, T::BOOL, by!(is_ge)),
];
