//! Prints a stored default as PostgreSQL does, with the casts that binding has added.
//!
//! ORMs compare this text with what they expect, and alter the column at every start if it differs. Dumps contain it too, so it
//! must mean what was written. A default with other forms than literals, casts, calls, operators and arrays stays as written.

use super::Binder;
use crate::parse::ast::{Call, Expr, ExprKind};
use crate::scalar::Scalar;
use crate::view::CatalogView;
use catalog::routine::Mode;
use catalog::routine_copies::from_mark;
use datum::functions::string_any::quote_ident;
use datum::{CastContext, EvalContext, SqlType, TypeId};

/// The text of the default of a column of type `ty`; `None` if it is to be shown as written.
pub fn shown_default(sql: &str, ty: SqlType, view: &dyn CatalogView) -> Option<String> {
    let expr = crate::parse::parse_expr(sql).ok().filter(|_| !ty.id.is_nested_array())?;
    // Only the modifier of an interval changes how a literal is read.
    let typmod = if ty.id.innermost() == TypeId::INTERVAL { ty.typmod } else { -1 };
    Printer { binder: Binder::keeping_calls(view) }.print(&expr, SqlType::new(ty.id, typmod))
}

struct Printer<'a> {
    binder: Binder<'a>,
}

impl Printer<'_> {
    fn bind(&mut self, expr: &Expr) -> Option<Scalar> {
        self.binder
            .plain_expr(expr, "DEFAULT expressions")
            .ok()
            .filter(|bound| !bound.ty().id.is_nested_array())
    }

    /// A literal without a type takes `wanted`; any other expression keeps its own type.
    fn print(&mut self, expr: &Expr, wanted: SqlType) -> Option<String> {
        match (&expr.kind, self.bind(expr)?) {
            (ExprKind::Null, _) => Some(format!("NULL::{wanted}")),
            (ExprKind::Bool(value), _) => Some(value.to_string()),
            (ExprKind::Number(text) | ExprKind::BitString(text), bound) => {
                Some(literal(&value_text(&bound, text), bound.ty()))
            }
            (ExprKind::String(text), bound) => {
                let is_interval = wanted.id.innermost() == TypeId::INTERVAL;
                let context = if is_interval { CastContext::Assignment } else { CastContext::Explicit };
                let typed = self.binder.coerce(bound, wanted, context, 0).ok()?;
                Some(literal(&value_text(&typed, text), wanted))
            }
            (ExprKind::ValueFunction { name, precision }, _) => {
                Some(name.to_uppercase() + &precision.map(|p| format!("({p})")).unwrap_or_default())
            }
            (ExprKind::Cast { expr, ty }, _) => self.cast(expr, self.binder.resolve_type(ty).ok()?),
            (ExprKind::Array(items), bound) => self.array(items, bound.ty()),
            (ExprKind::Binary { op, left, right }, Scalar::Operator { operator, args, .. })
                if operator.name == op.name =>
            {
                let [l, r] = &args[..] else { return None };
                Some(format!(
                    "({} {} {})",
                    self.cast(left, l.unkeyed_type())?,
                    op.name,
                    self.cast(right, r.unkeyed_type())?
                ))
            }
            (ExprKind::Call(call), Scalar::Call { function, args, spread: false, .. })
                if call.json.is_none() =>
            {
                self.call(call, function.name, &args)
            }
            (ExprKind::Call(call), Scalar::Routine { callee, args, .. })
                if callee.descriptor().inputs().all(|input| input.mode() != Mode::Variadic) =>
            {
                let given = args.get(..call.args.len())?;
                self.call(call, call.name.last().filter(|name| from_mark(name).is_some())?, given)
            }
            _ => None,
        }
    }

    /// Prints an expression as a value of `to`.
    fn cast(&mut self, expr: &Expr, to: SqlType) -> Option<String> {
        if let (ExprKind::Array(items), Some(_)) = (&expr.kind, to.id.element()) {
            return self.array(items, to);
        }
        let (from, text) = (self.bind(expr)?.ty(), self.print(expr, to)?);
        Some(if from == to || from.id == TypeId::UNKNOWN { text } else { format!("({text})::{to}") })
    }

    fn array(&mut self, items: &[Expr], ty: SqlType) -> Option<String> {
        let has_arrays = items.iter().any(|item| {
            matches!(item.kind, ExprKind::Array(_))
                || self.bind(item).is_some_and(|item| super::arrays::is_stacked(item.ty().id))
        });
        let element = if has_arrays { ty } else { SqlType::new(ty.id.element()?, ty.typmod) };
        let items: Vec<String> = items.iter().map(|item| self.cast(item, element)).collect::<Option<_>>()?;
        Some(if items.is_empty() { format!("ARRAY[]::{ty}") } else { format!("ARRAY[{}]", items.join(", ")) })
    }

    fn call(&mut self, call: &Call, name: &str, bound: &[Scalar]) -> Option<String> {
        let is_positional = call.args.len() == bound.len() && call.args.iter().all(|arg| arg.name.is_none());
        if call.name.last()? != name || call.variadic || !is_positional {
            return None;
        }
        let args = call.args.iter().zip(bound).map(|(arg, bound)| self.cast(&arg.expr, bound.unkeyed_type()));
        let args: Vec<String> = args.collect::<Option<_>>()?;

        match (name, &call.args[..]) {
            ("timezone", [zone, time]) if time.expr.at < zone.expr.at => {
                Some(format!("({} AT TIME ZONE {})", args[1], args[0]))
            }
            // A name that is a key word has a grammar of its own.
            _ => (quote_ident(name) == name || from_mark(name).is_some())
                .then(|| format!("{name}({})", args.join(", "))),
        }
    }
}

/// The canonical text of a literal. One whose value depends on the session stays as `written`.
pub(super) fn value_text(bound: &Scalar, written: &str) -> String {
    match bound {
        Scalar::Const { value, ty } => datum::text_format::output(value, ty.id, &EvalContext::default()),
        _ => written.to_owned(),
    }
}

/// A literal has quotes and a cast unless its bare text is read as a value of its type.
pub(super) fn literal(text: &str, ty: SqlType) -> String {
    let is_unsigned = text.starts_with(|c: char| c.is_ascii_digit());
    match ty.id {
        _ if ty.domain.0 != 0 => format!("'{}'::{ty}", text.replace('\'', "''")),
        TypeId::BOOL => (text == "t").to_string(),
        TypeId::INT4 if is_unsigned => text.to_owned(),
        TypeId::NUMERIC if is_unsigned && text.contains('.') && ty.typmod < 0 => text.to_owned(),
        TypeId::UNKNOWN => format!("'{}'", text.replace('\'', "''")),
        _ => format!("'{}'::{ty}", text.replace('\'', "''")),
    }
}
