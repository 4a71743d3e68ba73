//! What a plan takes for granted of a parameter.

use crate::bind::same::identical;
use crate::scalar::Scalar;
use datum::Datum;

#[derive(Clone, Debug)]
pub enum Known {
    Nothing,
    NotNull,
    Value(Datum),
}

impl Known {
    pub fn admits(&self, value: &Datum) -> bool {
        match (self, value) {
            (Known::Nothing, _) => true,
            (Known::NotNull, _) => !value.is_null(),
            (Known::Value(Datum::Int4(known)), Datum::Int4(value)) => known == value,
            (Known::Value(Datum::Text(known)), Datum::Text(value)) => known == value,
            (Known::Value(known), _) => identical(known, value),
        }
    }

    /// The most that is still known if `value` must be admitted too.
    pub fn widened(&self, value: &Datum) -> Known {
        match self {
            _ if self.admits(value) => self.clone(),
            Known::Value(known) if !known.is_null() && !value.is_null() => Known::NotNull,
            _ => Known::Nothing,
        }
    }
}

/// Replaces the parameters of an expression, and their tests for NULL, by what is known of them.
pub fn put_in(scalar: &mut Scalar, known: &[Known]) {
    scalar.transform(&mut |part| match part {
        Scalar::Param { index, ty } => {
            if let Some(Known::Value(value)) = known.get(*index) {
                *part = Scalar::constant(value.clone(), *ty);
            }
        }
        // Of a row IS NULL says something about the fields.
        Scalar::IsNull { arg, negated } if !arg.ty().id.is_row() && is_not_null(arg, known) => {
            *part = Scalar::bool(*negated);
        }
        Scalar::Coalesce { args, ty } if args.first().is_some_and(|first| is_not_null(first, known)) => {
            *part = args.swap_remove(0).relabeled(*ty);
        }
        _ => {}
    });
}

fn is_not_null(scalar: &Scalar, known: &[Known]) -> bool {
    match scalar {
        Scalar::Param { index, .. } => matches!(known.get(*index), Some(Known::NotNull)),
        Scalar::Relabel { arg, .. } => is_not_null(arg, known),
        _ => false,
    }
}
