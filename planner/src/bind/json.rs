//! Binds what JSON needs beyond plain calls: subscripts of `jsonb`, and the functions that make rows of documents.
//!
//! A NULL does not know its type. So a call such as `jsonb_populate_record(NULL::items, ...)` finds its row type here, and
//! gets it as one more argument.

use super::resolve::can_coerce;
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Call, Expr, ExprKind, OperatorName, TypeName};
use crate::plan::{SetCall, SetFunction};
use crate::scalar::Scalar;

use datum::record::{FieldNames, RowType};
use datum::{CastContext, TypeId};
use std::sync::Arc;

/// Whether it is `json_to_record`, `jsonb_populate_recordset` or one of their kin.
pub(super) fn makes_rows(name: &str) -> bool {
    let rest = name.strip_prefix("json_").or_else(|| name.strip_prefix("jsonb_"));
    matches!(rest, Some("to_record" | "to_recordset" | "populate_record" | "populate_recordset"))
}

/// The row type that a bound call of such a function has among its arguments.
pub(super) fn row_type_of(name: &str, args: &[Scalar]) -> Option<RowType> {
    let argument = args.get(written_arguments(name)).filter(|_| makes_rows(name))?;
    RowType::from_datum(argument.as_const()?).map(Arc::unwrap_or_clone)
}

/// The arguments that count: the document, and before it the row to populate.
fn written_arguments(name: &str) -> usize {
    1 + usize::from(name.contains("populate"))
}

pub(super) fn no_slices(at: usize) -> PlanError {
    PlanError::new(PlanErrorKind::DatatypeMismatch("jsonb subscript does not support slices".into())).at(at)
}

/// The bound arguments of a call that makes rows, and the type of those if the first argument has one.
struct Arguments {
    values: Vec<Scalar>,
    row_type: Option<RowType>,
}

impl Binder<'_> {
    /// `document[index]` means the same as `document #> ARRAY[index]`.
    pub(super) fn jsonb_subscript(&mut self, document: Scalar, index: &Expr) -> Result<Scalar> {
        let step = self.expr(index)?;
        let step = self.jsonb_step(step, index.at)?;
        let step = self.coerce(step, TypeId::TEXT.plain(), CastContext::Explicit, index.at)?;
        let path = Scalar::Array { element: TypeId::TEXT, items: vec![step], ty: TypeId::TEXT_ARRAY.plain() };
        self.operator(&OperatorName::plain("#>"), Some(document), path, index.at)
    }

    /// The new value of a column after `SET column[index]... = value`.
    pub(super) fn jsonb_assignment(
        &mut self,
        document: Scalar,
        target: &Expr,
        value: Scalar,
    ) -> Result<Scalar> {
        let mut args = vec![document, value];
        let mut part = target;
        loop {
            match &part.kind {
                ExprKind::Subscript { expr, index } => {
                    let step = self.plain_expr(index, "UPDATE")?;
                    args.insert(2, self.jsonb_step(step, index.at)?);
                    part = expr;
                }
                ExprKind::Slice { .. } => return Err(no_slices(part.at)),
                _ => break,
            }
        }
        let function = &datum::functions::json_access::ASSIGN;
        Ok(Scalar::Call { function, args, spread: false, ty: TypeId::JSONB.plain() })
    }

    fn jsonb_step(&mut self, step: Scalar, at: usize) -> Result<Scalar> {
        let from = step.ty().id;
        let fitting =
            [TypeId::TEXT, TypeId::INT4].into_iter().find(|to| can_coerce(from, *to, CastContext::Implicit));
        let Some(to) = fitting else {
            let kind = PlanErrorKind::DatatypeMismatch(format!("subscript type {from} is not supported"));
            let hint = "jsonb subscript must be coercible to either integer or text.";
            return Err(PlanError::new(kind).with_hint(hint).at(at));
        };
        self.coerce(step, to.plain(), CastContext::Implicit, at)
    }

    /// `jsonb_populate_record` and its kin in an expression.
    pub(super) fn record_call(&mut self, name: &str, call: &Call, at: usize) -> Result<Scalar> {
        let arguments = self.row_arguments(name, call, None, at)?;
        let row_type = arguments.row_type.ok_or_else(|| no_row_type(name))?;
        self.one_record(name, arguments.values, &row_type, at)
    }

    /// `jsonb_populate_recordset` and its kin in a select list, where each row is one value.
    pub(super) fn recordset_in_list(&mut self, name: &str, call: &Call, at: usize) -> Result<SetCall> {
        let arguments = self.row_arguments(name, call, None, at)?;
        let row_type = arguments.row_type.ok_or_else(|| no_row_type(name))?;
        self.set_of_records(name, arguments.values, &row_type, at)
    }

    fn set_of_records(
        &mut self,
        name: &str,
        args: Vec<Scalar>,
        row_type: &RowType,
        at: usize,
    ) -> Result<SetCall> {
        let ty = result_type(&args, row_type);
        let mut set = self.set_call(name, args, &[], at)?;
        pass_row_type(name, &mut set.args, row_type);
        set.args.push(Scalar::bool(true));
        Ok(SetCall { types: vec![ty], ..set })
    }

    /// A call in FROM with its column definition list, which may be empty. Gives the names of the columns too.
    pub(super) fn rows_in_from(
        &mut self,
        name: &str,
        call: &Call,
        definitions: &[(String, TypeName)],
        at: usize,
    ) -> Result<(SetCall, FieldNames)> {
        let arguments = self.row_arguments(name, call, Some("functions in FROM"), at)?;
        let defined = self.defined_row_type(definitions)?;
        let is_anonymous =
            call.args.first().is_some_and(|base| matches!(base.expr.kind, ExprKind::Row { .. }));
        let syntax_error =
            |what: &str| error(PlanErrorKind::SyntaxError(format!("a column definition list is {what}")), at);
        let (names, row_type) = match (defined, arguments.row_type) {
            (None, None) => return syntax_error("required for functions returning \"record\""),
            (Some(_), Some(_)) if !is_anonymous => {
                return syntax_error("redundant for a function returning a named composite type");
            }
            (Some(defined), Some(own))
                if !defined.types.iter().map(|ty| ty.id).eq(own.types.iter().map(|ty| ty.id)) =>
            {
                let what = "function return row and query-specified return row do not match";
                return error(PlanErrorKind::DatatypeMismatch(what.into()), 0);
            }
            (Some(defined), Some(own)) => (defined.names, own),
            (Some(only), None) | (None, Some(only)) => (only.names.clone(), only),
        };

        // A value of a composite type is checked as a whole before it is opened.
        if row_type.id.is_composite() {
            let call = if name.ends_with("set") {
                self.set_of_records(name, arguments.values, &row_type, at)?
            } else {
                let record = self.one_record(name, arguments.values, &row_type, at)?;
                SetCall { function: SetFunction::Scalar, types: vec![record.ty()], args: vec![record] }
            };
            return Ok((call, [Arc::from(name)].into()));
        }

        let (function, args) = if name.ends_with("set") {
            let mut set = self.set_call(name, arguments.values, &[], at)?;
            pass_row_type(name, &mut set.args, &row_type);
            set.args.push(Scalar::bool(false));
            (set.function, set.args)
        } else {
            let record = self.one_record(name, arguments.values, &row_type, at)?;
            // A function of one column gives that column's value, not a row.
            let value = match row_type.types[..] {
                [ty] => Scalar::Field { arg: Box::new(record), index: 0, ty },
                _ => record,
            };
            (SetFunction::Scalar, vec![value])
        };
        Ok((SetCall { function, args, types: row_type.types }, names))
    }

    fn one_record(&mut self, name: &str, args: Vec<Scalar>, row_type: &RowType, at: usize) -> Result<Scalar> {
        let ty = result_type(&args, row_type);
        let mut call = self.scalar_call(name, args, false, &[], at)?;
        if let Scalar::Call { args, .. } = &mut call {
            pass_row_type(name, args, row_type);
        }
        self.checked(call, ty)
    }

    pub(super) fn defined_row_type(&self, definitions: &[(String, TypeName)]) -> Result<Option<RowType>> {
        let mut types = Vec::with_capacity(definitions.len());
        for (index, (name, written)) in definitions.iter().enumerate() {
            if definitions[..index].iter().any(|(earlier, _)| earlier == name) {
                let what = format!("column name \"{name}\" specified more than once");
                return error(PlanErrorKind::DuplicateColumn(what), 0);
            }
            let ty = self.resolve_type(written)?;
            if matches!(ty.id.category(), 'P' | 'X') && ty.id.innermost() != TypeId::RECORD {
                let what = format!("column \"{name}\" has pseudo-type {ty}");
                return error(PlanErrorKind::InvalidTableDefinition(what), 0);
            }
            types.push(ty);
        }
        let names = definitions.iter().map(|(name, _)| Arc::from(name.as_str())).collect();
        Ok((!types.is_empty()).then(|| RowType::anonymous(names, types)))
    }

    /// `place`: where the call stands, if that allows no aggregates.
    fn row_arguments(
        &mut self,
        name: &str,
        call: &Call,
        place: Option<&'static str>,
        at: usize,
    ) -> Result<Arguments> {
        if self.is_stored {
            return Err(PlanError::not_supported(format!("{name} in the definition of a table")).at(at));
        }
        let mut arguments = Arguments { values: Vec::new(), row_type: None };
        for (index, argument) in call.args.iter().enumerate() {
            let value = if index + 1 < written_arguments(name) {
                let (base, row_type) = self.base_row(name, &argument.expr, place)?;
                arguments.row_type = row_type;
                base
            } else {
                self.expr_in(&argument.expr, place)?
            };
            arguments.values.push(value);
        }
        Ok(arguments)
    }

    fn expr_in(&mut self, expr: &Expr, place: Option<&'static str>) -> Result<Scalar> {
        match place {
            Some(place) => self.plain_expr(expr, place),
            None => self.expr(expr),
        }
    }

    /// The row to populate, with its type. `NULL::record` has none.
    fn base_row(
        &mut self,
        name: &str,
        base: &Expr,
        place: Option<&'static str>,
    ) -> Result<(Scalar, Option<RowType>)> {
        let mut row = self.expr_in(base, place)?;
        if !row.ty().id.is_row() {
            let what = format!("first argument of {name} must be a row type");
            return error(PlanErrorKind::DatatypeMismatch(what), base.at);
        }
        if let Scalar::Row(fields) = &mut row {
            for field in fields {
                *field = self.settle(field.clone(), base.at)?;
            }
        }
        match self.row_type(&row) {
            None if row.as_const().is_none() => Err(no_row_type(name)),
            row_type => Ok((row, row_type)),
        }
    }

    /// The names and types of the fields of a row value, where they are known.
    pub(super) fn row_type(&self, row: &Scalar) -> Option<RowType> {
        let types = |fields: &[Scalar]| fields.iter().map(Scalar::ty).collect();
        match row {
            _ if row.ty().id.is_composite() => self.composite(row.ty().id).ok().map(Arc::unwrap_or_clone),
            Scalar::Column { index, .. } | Scalar::Placeholder { index, .. } => {
                self.record_fields.get(index).cloned()
            }
            Scalar::Param { index, .. } => self.variable_of(*index)?.fields.as_deref().cloned(),
            Scalar::Call { function, args, ty, .. }
                if ty.id == TypeId::RECORD && datum::extensions::row_function(function.oid).is_some() =>
            {
                RowType::from_datum(args.get(function.args.len())?.as_const()?).map(Arc::unwrap_or_clone)
            }
            Scalar::Call { function, args, .. } => row_type_of(function.name, args),
            Scalar::Pure { routine, .. } => routine.fields.as_deref().cloned(),
            Scalar::Routine { callee, .. } => callee.fields.as_deref().cloned(),
            Scalar::WholeRow { row_type, .. } => Some((**row_type).clone()),
            Scalar::Row(fields) => Some(RowType::unnamed(types(fields))),
            _ => None,
        }
    }
}

/// The type of the rows that a call makes: that of its first argument, if it is a composite type or a domain over one.
fn result_type(args: &[Scalar], row_type: &RowType) -> datum::SqlType {
    args.first().filter(|_| row_type.id.is_composite()).map_or(TypeId::RECORD.plain(), Scalar::ty)
}

/// Puts the row type in the place of an obsolete flag that `json_populate_record` accepts and ignores.
fn pass_row_type(name: &str, args: &mut Vec<Scalar>, row_type: &RowType) {
    args.truncate(written_arguments(name));
    args.push(Scalar::constant(row_type.to_datum(), TypeId::RECORD));
}

fn no_row_type(name: &str) -> PlanError {
    let what = format!("could not determine row type for result of {name}");
    PlanError::new(PlanErrorKind::FeatureNotSupported(what)).with_hint(
        "Provide a non-null record argument, or call the function in the FROM clause using a column definition list.",
    )
}
