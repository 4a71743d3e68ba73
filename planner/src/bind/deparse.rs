//! Prints a bound expression as PostgreSQL does, with the casts that binding has added.

use super::collate::{arguments_of, collate_clause, keyed_value};
use super::shown_default::literal;
use crate::scalar::Scalar;
use catalog::routine::{Mode, Parameter};
use catalog::routine_copies;
use datum::collation::{self, functions};
use datum::functions::string_any::quote_ident;
use datum::{EvalContext, SqlType, TypeId};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Style {
    /// Every operation stands in parentheses.
    Plain,
    /// Only those that need them, as psql shows it.
    Pretty,
}

impl Style {
    /// By the argument `pretty` of a catalog function.
    pub fn of(pretty: bool) -> Style {
        if pretty { Style::Pretty } else { Style::Plain }
    }
}

/// `columns`: the quoted names of the row's columns. `None`: the expression has a form that this does not print.
pub(super) fn deparse(expr: &Scalar, columns: &[String], style: Style) -> Option<String> {
    let mut expr = expr.clone();
    super::of_18::as_written(&mut expr);
    expr.transform(&mut |part| {
        if let Some((value, _)) = keyed_value(part) {
            *part = value.clone();
        } else if let Some([pattern]) = arguments_of(&functions::ASCII_PATTERN, part) {
            *part = pattern.clone();
        } else if let Some([texts]) = arguments_of(&functions::ASCII_WORDS, part) {
            *part = texts.clone();
        } else if let Scalar::Call { function, args, .. } = part {
            // No text names the argument for the letters of ASCII.
            let is_of_citext =
                datum::extensions::citext::SEARCHES.iter().any(|own| std::ptr::eq(own, *function));
            if is_of_citext || datum::search::takes_letters(function) {
                args.truncate(function.args.len());
            }
            *function = datum::functions::superseded::current_form(function).unwrap_or(*function);
        }
    });
    Printer { columns, style }.whole(&expr)
}

struct Printer<'a> {
    columns: &'a [String],
    style: Style,
}

impl Printer<'_> {
    /// An expression that nothing binds more tightly: all of it, or an element of a list.
    fn whole(&self, expr: &Scalar) -> Option<String> {
        self.enclosed(expr, self.style == Style::Plain && is_operation(expr))
    }

    fn operand(&self, expr: &Scalar, parent: &Scalar) -> Option<String> {
        self.enclosed(
            expr,
            is_operation(expr) && (self.style == Style::Plain || !binds_tighter(expr, parent)),
        )
    }

    fn enclosed(&self, expr: &Scalar, has_parentheses: bool) -> Option<String> {
        self.bare(expr).map(|text| if has_parentheses { format!("({text})") } else { text })
    }

    fn list(&self, items: &[Scalar]) -> Option<String> {
        Some(items.iter().map(|item| self.whole(item)).collect::<Option<Vec<_>>>()?.join(", "))
    }

    fn bare(&self, expr: &Scalar) -> Option<String> {
        let operand = |arg: &Scalar| self.operand(arg, expr);
        // As in PostgreSQL, `(a AND b) AND c` is one list.
        let joined = |args: &[Scalar], word| {
            let (first, others) = args.split_first()?;
            let is_alike = std::mem::discriminant(first) == std::mem::discriminant(expr);
            let first = if is_alike { self.bare(first) } else { operand(first) };
            Some(
                [first].into_iter().chain(others.iter().map(operand)).collect::<Option<Vec<_>>>()?.join(word),
            )
        };
        let not = |negated: &bool| if *negated { "NOT " } else { "" };
        let quantifier = |all: &bool| if *all { "ALL" } else { "ANY" };

        if let Some((value, oid)) = collate_clause(expr) {
            return Some(format!("{} COLLATE {}", operand(value)?, collation::written(oid)));
        }
        Some(match expr {
            Scalar::Column { index, .. } => self.columns.get(*index)?.clone(),
            Scalar::Const { value, ty } => constant(value, *ty),
            Scalar::Cast { arg, ty, .. }
            | Scalar::CastViaText { arg, ty }
            | Scalar::CastArray { arg, ty, .. }
            | Scalar::Typmod { arg, ty, .. }
            | Scalar::Relabel { arg, ty } => match self.style {
                Style::Plain => format!("({})::{}", self.whole(arg)?, type_name(*ty)),
                Style::Pretty => format!("{}::{}", operand(arg)?, type_name(*ty)),
            },
            Scalar::Operator { operator, args, .. } => match &args[..] {
                [left, right] => format!("{} {} {}", operand(left)?, operator.name, operand(right)?),
                _ => format!("{} {}", operator.name, operand(args.first()?)?),
            },
            Scalar::And(args) => joined(args, " AND ")?,
            Scalar::Or(args) => joined(args, " OR ")?,
            Scalar::Not(arg) => format!("NOT {}", operand(arg)?),
            Scalar::IsNull { arg, negated } => format!("{} IS {}NULL", operand(arg)?, not(negated)),
            Scalar::IsBool { arg, value, negated } => {
                let word = value.map_or("UNKNOWN", |value| if value { "TRUE" } else { "FALSE" });
                format!("{} IS {}{word}", operand(arg)?, not(negated))
            }
            Scalar::IsDistinct { left, right, negated, .. } => {
                format!("{} IS {}DISTINCT FROM {}", operand(left)?, not(negated), operand(right)?)
            }
            Scalar::InList { operator, all, arg, list } => {
                format!(
                    "{} {} {} (ARRAY[{}])",
                    operand(arg)?,
                    operator.name,
                    quantifier(all),
                    self.list(list)?
                )
            }
            Scalar::Quantified { operator, all, arg, array } => {
                format!("{} {} {} ({})", operand(arg)?, operator.name, quantifier(all), operand(array)?)
            }
            _ => self.call(expr)?,
        })
    }

    /// The forms that enclose their arguments.
    fn call(&self, expr: &Scalar) -> Option<String> {
        if let Some(args) = super::range_types::constructor_arguments(expr) {
            return Some(format!("{}({})", expr.ty().id, self.list(args)?));
        }
        Some(match expr {
            Scalar::Call { function, .. }
                if datum::functions::array_syntax::by_name(function.name).is_some() =>
            {
                let container =
                    |array: &Scalar| self.enclosed(array, !matches!(array, Scalar::Column { .. }));
                super::arrays::print(expr, &|part| self.whole(part), &container)?
            }
            Scalar::Call { function, args, .. }
                if functions::all().any(|own| std::ptr::eq(own, *function)) =>
            {
                let is_case = matches!(function.name, "upper" | "lower" | "initcap");
                format!("{}({})", function.name, self.whole(args.first().filter(|_| is_case)?)?)
            }
            Scalar::Call { function, .. } if datum::functions::sql_json::by_name(function.name).is_some() => {
                return None;
            }
            Scalar::Call { function, args, spread: false, .. } => {
                format!("{}({})", quote_ident(function.name), self.list(args)?)
            }
            Scalar::Routine { callee, args, .. } => {
                let shown = |(arg, input): (&Scalar, &Parameter)| {
                    let word = if input.mode() == Mode::Variadic { "VARIADIC " } else { "" };
                    Some(format!("{word}{}", self.whole(arg)?))
                };
                let args =
                    args.iter().zip(callee.descriptor().inputs()).map(shown).collect::<Option<Vec<_>>>()?;
                format!("{}({})", routine_copies::mark(callee.routine.id), args.join(", "))
            }
            Scalar::Coalesce { args, .. } => format!("COALESCE({})", self.list(args)?),
            Scalar::NullIf { left, right, .. } => {
                format!("NULLIF({}, {})", self.whole(left)?, self.whole(right)?)
            }
            Scalar::MinMax { greatest, args, .. } => {
                format!("{}({})", if *greatest { "GREATEST" } else { "LEAST" }, self.list(args)?)
            }
            Scalar::Array { items, ty, .. } if items.is_empty() => format!("ARRAY[]::{}", type_name(*ty)),
            Scalar::Array { items, .. } => format!("ARRAY[{}]", self.list(items)?),
            Scalar::Subscript { array, index, .. } => {
                let is_column = matches!(**array, Scalar::Column { .. });
                format!("{}[{}]", self.enclosed(array, !is_column)?, self.whole(index)?)
            }
            Scalar::Case { whens, otherwise, .. } => {
                let mut text = "\nCASE".to_owned();
                for (condition, result) in whens {
                    text += &format!("\n    WHEN {} THEN {}", self.whole(condition)?, self.whole(result)?);
                }
                format!("{text}\n    ELSE {}\nEND", self.whole(otherwise)?)
            }
            _ => return None,
        })
    }
}

fn constant(value: &datum::Datum, ty: SqlType) -> String {
    if value.is_null() {
        return format!("NULL::{}", type_name(ty));
    }
    let text = literal(&datum::text_format::output(value, ty.id, &EvalContext::default()), ty);
    match text.strip_suffix(&format!("::{ty}")) {
        Some(quoted) => format!("{quoted}::{}", type_name(ty)),
        None => text,
    }
}

/// `character` without a length would be read as `character(1)`.
pub(super) fn type_name(ty: SqlType) -> String {
    match ty.id.element() {
        None if ty.id == TypeId::BPCHAR && ty.typmod < 0 => "bpchar".to_owned(),
        Some(TypeId::BPCHAR) if ty.typmod < 0 => "bpchar[]".to_owned(),
        _ => ty.to_string(),
    }
}

fn is_operation(expr: &Scalar) -> bool {
    use Scalar as S;
    matches!(
        expr,
        S::Operator { .. } | S::And(_) | S::Or(_) | S::Not(_) | S::InList { .. } | S::Quantified { .. }
    ) || matches!(expr, S::IsNull { .. } | S::IsBool { .. } | S::IsDistinct { .. })
        || collate_clause(expr).is_some()
}

/// Whether an operation needs no parentheses as an operand of another.
fn binds_tighter(child: &Scalar, parent: &Scalar) -> bool {
    use Scalar as S;
    let rank = |expr: &Scalar| match expr {
        S::Operator { operator, args, .. } if args.len() == 2 => match operator.name {
            "+" | "-" => Some(1),
            "*" | "/" | "%" => Some(2),
            _ => None,
        },
        _ => None,
    };

    match (child, parent) {
        (S::Or(_), _) => matches!(parent, S::Or(_)),
        (S::And(_) | S::Not(_), _) => matches!(parent, S::And(_) | S::Or(_)),
        (S::InList { .. } | S::Quantified { .. }, _) => false,
        (_, S::And(_) | S::Or(_) | S::Not(_)) => true,
        (_, S::Operator { args, .. }) => rank(child)
            .zip(rank(parent))
            .is_some_and(|(inner, outer)| inner > outer || inner == outer && std::ptr::eq(child, &args[0])),
        _ => false,
    }
}
