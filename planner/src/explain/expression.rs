//! Expressions as SQL.

use crate::scalar::Scalar;
use datum::EvalContext;
use datum::record::RowType;
use std::fmt::Write;

pub(super) fn list(items: &[String]) -> String {
    items.join(", ")
}

/// An expression as SQL, with the names of its row's columns.
pub fn show(e: &Scalar, row: &[String]) -> String {
    let s = |e: &Scalar| show(e, row);
    let all = |es: &[Scalar]| list(&es.iter().map(|e| show(e, row)).collect::<Vec<_>>());
    match e {
        Scalar::Const { value, ty } => {
            if value.is_null() {
                return format!("NULL::{ty}");
            }
            let text = datum::text_format::output(value, ty.id, &EvalContext::default());
            match value {
                datum::Datum::Int2(_)
                | datum::Datum::Int4(_)
                | datum::Datum::Int8(_)
                | datum::Datum::Numeric(_) => text,
                datum::Datum::Bool(b) => b.to_string(),
                _ => format!("'{}'::{ty}", text.replace('\'', "''")),
            }
        }
        Scalar::Column { index, .. } => row.get(*index).cloned().unwrap_or_else(|| format!("#{index}")),
        Scalar::Outer { level, index, .. } => format!("outer{level}.{index}"),
        Scalar::Param { index, .. } => format!("${}", index + 1),
        Scalar::Slot { index, .. } => format!("(InitPlan {})", index + 1),
        Scalar::Call { function, args, .. } => {
            crate::bind::arrays::print(e, &|part| Some(s(part)), &|array| Some(s(array)))
                .unwrap_or_else(|| format!("{}({})", function.name, all(written(args))))
        }
        Scalar::Routine { callee, args, .. } => format!("{}({})", callee.descriptor().name, all(args)),
        Scalar::Pure { routine, args, .. } => format!("{}({})", routine.name, all(args)),
        Scalar::Operator { operator, args, .. } => match args.as_slice() {
            [l, r] => format!("({} {} {})", s(l), operator.name, s(r)),
            _ => format!("({} {})", operator.name, all(args)),
        },
        Scalar::Cast { arg, ty, .. }
        | Scalar::CastViaText { arg, ty }
        | Scalar::CastArray { arg, ty, .. }
        | Scalar::Typmod { arg, ty, .. }
        | Scalar::Checked { arg, ty, .. }
        | Scalar::Relabel { arg, ty } => format!("{}::{ty}", s(arg)),
        Scalar::And(args) => format!("({})", args.iter().map(s).collect::<Vec<_>>().join(" AND ")),
        Scalar::Or(args) => format!("({})", args.iter().map(s).collect::<Vec<_>>().join(" OR ")),
        Scalar::Not(arg) => format!("(NOT {})", s(arg)),
        Scalar::IsNull { arg, negated } => {
            format!("({} IS {}NULL)", s(arg), if *negated { "NOT " } else { "" })
        }
        Scalar::IsBool { arg, value, negated } => {
            let what = value.map_or("UNKNOWN".into(), |b| b.to_string().to_uppercase());
            format!("({} IS {}{what})", s(arg), if *negated { "NOT " } else { "" })
        }
        Scalar::IsDistinct { left, right, negated, .. } => {
            format!("({} IS {}DISTINCT FROM {})", s(left), if *negated { "NOT " } else { "" }, s(right))
        }
        Scalar::Case { whens, otherwise, .. } => {
            let mut text = "CASE".to_string();
            for (c, r) in whens {
                let _ = write!(text, " WHEN {} THEN {}", s(c), s(r));
            }
            format!("{text} ELSE {} END", s(otherwise))
        }
        Scalar::Coalesce { args, .. } => format!("COALESCE({})", all(args)),
        Scalar::NullIf { left, right, .. } => format!("NULLIF({}, {})", s(left), s(right)),
        Scalar::MinMax { greatest, args, .. } => {
            format!("{}({})", if *greatest { "GREATEST" } else { "LEAST" }, all(args))
        }
        Scalar::InList { operator, all: every, arg, list: items } => {
            let word = if *every { "ALL" } else { "ANY" };
            format!("({} {} {word} ({}))", s(arg), operator.name, all(items))
        }
        Scalar::Quantified { operator, all: every, arg, array } => {
            format!("({} {} {} ({}))", s(arg), operator.name, if *every { "ALL" } else { "ANY" }, s(array))
        }
        Scalar::Array { items, .. } => format!("ARRAY[{}]", all(items)),
        Scalar::Subscript { array, index, .. } => format!("{}[{}]", s(array), s(index)),
        Scalar::Let { value, body } => format!("({} WITH operand = {})", s(body), s(value)),
        Scalar::Operand { .. } => "operand".into(),
        Scalar::Row(items) | Scalar::WholeRow { fields: items, .. } => format!("ROW({})", all(items)),
        Scalar::Field { arg, index, .. } => format!("({}).f{}", s(arg), index + 1),
        Scalar::RowCompare { comparison, left, right, .. } => {
            let op = comparison.symbol();
            format!("(ROW({}) {op} ROW({}))", all(left), all(right))
        }
        Scalar::Subquery(_) => "(SubPlan)".into(),
        // No column has this identity. It stands for a value that must not be shown.
        Scalar::Placeholder { index: 0, .. } => "?".into(),
        Scalar::Placeholder { index, .. } => format!("?{index}"),
    }
}

impl std::fmt::Debug for Scalar {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&show(self, &[]))
    }
}

/// The arguments of a call without the row type, and what follows it, that the binder has added.
pub(super) fn written(args: &[Scalar]) -> &[Scalar] {
    let row_type = args.iter().position(|arg| arg.as_const().and_then(RowType::from_datum).is_some());
    &args[..row_type.unwrap_or(args.len())]
}
