//! Lets what prints values of any type see the names of reg* values: by itself such a value is only a number.

use super::json::makes_rows;
use crate::Scalar;
use datum::TypeId;

const PRINTING: [&str; 6] =
    ["concat", "concat_ws", "format", "quote_literal", "quote_nullable", "array_to_string"];

pub(super) fn for_function(name: &str, args: &mut [Scalar]) {
    if PRINTING.contains(&name) || name.contains("json") && !makes_rows(name) && !name.ends_with("_tsvector")
    {
        args.iter_mut().for_each(spell);
    }
}

pub(super) fn for_operator(operator: &datum::Operator, args: &mut [Scalar]) {
    if operator.name == "||" && operator.result == TypeId::TEXT {
        args.iter_mut().for_each(spell);
    }
}

fn spell(value: &mut Scalar) {
    let ty = value.ty().id;
    let text = match value {
        Scalar::Row(fields) | Scalar::WholeRow { fields, .. } => return fields.iter_mut().for_each(spell),
        _ if ty.is_reg() => TypeId::TEXT,
        _ if ty.element().is_some_and(TypeId::is_reg) => TypeId::TEXT_ARRAY,
        _ => return,
    };
    *value = Scalar::CastViaText { arg: Box::new(value.clone()), ty: text.plain() };
}
