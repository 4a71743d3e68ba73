//! Prints the operators and overloads of extensions with their schema, unless the search path finds them.
//!
//! A dump is restored with an empty search path. PostgreSQL then reads a bare `=` between citext values as the operator of text,
//! which respects case. The binder has no separate citext operators, so this module recognises them by their operands.

use super::Printer;
use crate::bind::collate::citext::overload_types;
use crate::error::Result;
use crate::parse::ast::{Call, Expr, ExprKind};
use crate::scalar::{Scalar, SubqueryKind};
use datum::TypeId;
use datum::extensions::{self, citext};
use datum::functions::string_any::quote_ident;

/// The extension that provides the operator of a bound operation. Pattern matches on citext are not visible there.
fn extension_of(bound: &Scalar) -> Option<&'static str> {
    let (operator, left) = match bound {
        Scalar::Not(inner) | Scalar::Checked { arg: inner, .. } | Scalar::Relabel { arg: inner, .. } => {
            return extension_of(inner);
        }
        Scalar::Call { function, .. } => {
            let function = extensions::row_function(function.oid)?;
            return extensions::of_routine(function.oid).map(|extension| extension.name);
        }
        Scalar::Operator { operator, args, .. } => (operator, args.get(..1)?),
        Scalar::Quantified { operator, arg, .. } | Scalar::InList { operator, arg, .. } => {
            (operator, std::slice::from_ref(&**arg))
        }
        Scalar::RowCompare { equal, left, .. } => (equal.first()?, &left[..]),
        Scalar::Subquery(query) => match &query.kind {
            SubqueryKind::Quantified { tests, left, .. } => (tests.first()?, &left[..]),
            _ => return None,
        },
        _ => return None,
    };
    if operator.right == TypeId::BYTEA && left.iter().all(|value| value.unkeyed_type().id == TypeId::CITEXT) {
        return Some(citext::NAME);
    }
    extensions::of_operator(operator.oid).map(|extension| extension.name)
}

impl Printer<'_> {
    /// Notes that the text uses an extension, and returns its schema unless the search path has it.
    pub(super) fn extension_qualifier(&mut self, extension: &str) -> Option<String> {
        self.uses_extension = true;
        self.hidden_schema(extension)
    }

    fn hidden_schema(&self, extension: &str) -> Option<String> {
        let view = self.binder.view;
        view.extension_schema(extension).filter(|home| !view.search_path().contains(home))
    }

    /// The schema of the extension whose function a call means, unless the search path has it.
    pub(super) fn function_qualifier(&mut self, call: &Call) -> Result<Option<String>> {
        let name = call.name.last().map_or("", String::as_str);
        if let Some(extension) = extensions::of_function(name) {
            return Ok(self.hidden_schema(extension.name));
        }
        let Some(extension) = self.binder.called_extensions(name).pop() else { return Ok(None) };

        // The overloads of a built-in name, such as avg, are those for the extension's types.
        let mut is_meant =
            !crate::bind::routines::is_built_in(self.binder.view.postgres_version(), name, None);
        for arg in &call.args {
            is_meant = is_meant || self.binder.expr(&arg.expr)?.ty().id.is_of_extension();
        }
        Ok(if is_meant { self.extension_qualifier(extension.name) } else { None })
    }

    /// The `symbol` of the operation `e`, as `OPERATOR(schema.symbol)` where an extension's operator needs that.
    pub(super) fn qualified_symbol(&mut self, e: &Expr, symbol: &str) -> Result<String> {
        let bound = self.binder.expr(e)?;
        let extension =
            self.citext_pattern_types(e, &bound)?.map(|_| citext::NAME).or_else(|| extension_of(&bound));
        Ok(match extension.and_then(|extension| self.extension_qualifier(extension)) {
            Some(schema) => format!("OPERATOR({}.{symbol})", quote_ident(&schema)),
            None => symbol.to_owned(),
        })
    }

    /// The operand types of LIKE or a regular-expression match on citext, which is `bound` as a case-insensitive match on text.
    pub(super) fn citext_pattern_types(
        &mut self,
        e: &Expr,
        bound: &Scalar,
    ) -> Result<Option<[Option<TypeId>; 2]>> {
        let (op, left, right) = match &e.kind {
            ExprKind::Binary { op, left, right }
            | ExprKind::Quantified { op, expr: left, array: right, .. } => (op, left, Some(right)),
            ExprKind::QuantifiedQuery { op, expr, .. } => (op, expr, None),
            _ => return Ok(None),
        };
        if !matches!(op.name.trim_matches(['!', '*']), "~" | "~~") || matches!(bound, Scalar::Routine { .. })
        {
            return Ok(None);
        }

        let left = self.binder.expr(left)?.ty().id;
        let right = right.map(|right| self.binder.expr(right)).transpose()?;
        let right = right.map_or(TypeId::TEXT, |right| right.ty().id.innermost());
        if self.binder.citext_operator(op, [left, right], 0)?.is_none() {
            return Ok(None);
        }
        let pattern =
            if matches!(right, TypeId::CITEXT | TypeId::UNKNOWN) { TypeId::CITEXT } else { TypeId::TEXT };
        let right = if matches!(e.kind, ExprKind::Binary { .. }) { Some(pattern) } else { pattern.array() };
        Ok(Some([Some(TypeId::CITEXT), right]))
    }

    /// The parameter types of the citext overload that a call of a built-in function means.
    pub(super) fn citext_overload(&mut self, call: &Call) -> Result<Option<Vec<TypeId>>> {
        let Some(name) = call.name.last().filter(|name| citext::overloads(name)) else { return Ok(None) };
        let types = call.args.iter().map(|arg| Ok(self.binder.expr(&arg.expr)?.ty().id));
        Ok(overload_types(name, &types.collect::<Result<Vec<_>>>()?))
    }
}
