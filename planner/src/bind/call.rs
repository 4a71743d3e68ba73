//! Binds calls: scalar functions, aggregates, window functions, set-returning functions, and the value functions of SQL.

use super::resolve::{Overload, choose_overload};
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Argument, Call, Expr, ExprKind};
use crate::plan::{SetCall, SetFunction};
use crate::scalar::Scalar;
use datum::table_functions::slots;
use datum::{CastContext, SqlType, TypeId};

/// Whether a call is of a hypothetical-set aggregate.
fn is_hypothetical(name: &str, call: &Call) -> bool {
    !call.within_group.is_empty() && ["rank", "dense_rank", "percent_rank", "cume_dist"].contains(&name)
}

impl Binder<'_> {
    pub(super) fn call(&mut self, call: &Call, at: usize) -> Result<Scalar> {
        if let Some(json) = self.json_syntax(call) {
            return self.sql_json(call, json, at);
        }
        if let Some(action) = self.merge_action_call(call, at)? {
            return Ok(action);
        }
        if let Some(ty) = self.constructed_type(&call.name) {
            return self.construct(ty, call, at);
        }
        if let Some(value) = self.routine_call(call, at)? {
            return Ok(value);
        }
        let name = self.function_name(call, at)?;
        if call.args.iter().any(|a| a.name.is_some()) {
            let positional = in_position(&name, call, at)?;
            return self.call(&positional, at);
        }
        if call.over.is_some() {
            return self.window_call(&name, call, at);
        }
        if is_hypothetical(&name, call) {
            return self.hypothetical(&name, call, at);
        }
        if datum::window::by_name(&name).next().is_some() {
            let what = format!("window function {name} requires an OVER clause");
            return error(PlanErrorKind::WindowingError(what), at);
        }
        if !self.aggregates_called(&name).is_empty() {
            return self.aggregate_call(&name, call, at);
        }
        if call.star {
            let what = format!("{name}(*) specified, but {name} is not an aggregate function");
            return error(PlanErrorKind::WrongObjectType(what), at);
        }
        if call.distinct
            || !call.order_by.is_empty()
            || call.filter.is_some()
            || !call.within_group.is_empty()
        {
            let part = if call.distinct {
                "DISTINCT"
            } else if !call.order_by.is_empty() {
                "ORDER BY"
            } else if call.filter.is_some() {
                "FILTER"
            } else {
                "WITHIN GROUP"
            };
            let what = format!("{part} specified, but {name} is not an aggregate function");
            return error(PlanErrorKind::WrongObjectType(what), at);
        }
        if !self.table_functions_called(&name).is_empty() && self.functions_called(&name).is_empty() {
            return self.set_call_in_list(&name, call, at);
        }
        if super::json::makes_rows(&name) {
            return self.record_call(&name, call, at);
        }
        let exprs: Vec<&Expr> =
            call.args.iter().map(|a| &a.expr).filter(|e| !self.is_void_parameter(e)).collect();
        let mut args = exprs.iter().map(|e| self.expr(e)).collect::<Result<Vec<_>>>()?;
        // Neither is one that a cast has made void.
        args.retain(|arg| !matches!(arg, Scalar::Param { ty, .. } if ty.id == TypeId::VOID));
        self.scalar_call(&name, args, call.variadic, &exprs, at)
    }

    /// JDBC passes the result of `{? = call f(?)}` as a parameter of type void, which is no argument.
    pub(super) fn is_void_parameter(&self, e: &Expr) -> bool {
        let (ExprKind::Param(number), None) = (&e.kind, &self.variables) else { return false };
        let declared = (*number as usize).checked_sub(1).and_then(|at| self.parameters.get(at));
        declared == Some(&Some(TypeId::VOID.plain()))
    }

    /// The name without its schema, which must be pg_catalog or that of the function's extension.
    pub(super) fn function_name(&mut self, call: &Call, at: usize) -> Result<String> {
        match call.name.as_slice() {
            [name] if self.names_extension(None, name, at)? => Ok(name.clone()),
            [schema, name] if self.names_extension(Some(schema), name, at)? => Ok(name.clone()),
            [name] => Ok(name.clone()),
            [schema, name] if schema == "pg_catalog" => Ok(name.clone()),
            [schema, name] if schema == "information_schema" && name.starts_with("_pg_") => Ok(name.clone()),
            [schema, name] if !self.may_name_citext_overload(schema, name) && self.lacks_schema(schema) => {
                error(PlanErrorKind::InvalidSchemaName(schema.clone()), at)
            }
            parts => {
                let type_of = |arg: &Argument| self.expr(&arg.expr).map(|arg| arg.ty().id);
                let actual = call.args.iter().map(type_of).collect::<Result<Vec<_>>>()?;
                match parts {
                    [schema, name] if self.names_citext_overload(schema, name, &actual) => {
                        self.use_schema(
                            Some(schema.as_str()).filter(|_| !self.is_stored && !self.views.is_inside()),
                            at,
                        )?;
                        Ok(name.clone())
                    }
                    _ => Err(no_function(&parts.join("."), &actual, false, at)),
                }
            }
        }
    }
    pub(crate) fn scalar_call(
        &mut self,
        name: &str,
        mut args: Vec<Scalar>,
        variadic: bool,
        exprs: &[&Expr],
        at: usize,
    ) -> Result<Scalar> {
        // the type of an expression is known here, and only here
        if let ("pg_typeof", [arg]) = (name, args.as_slice()) {
            return Ok(Scalar::constant(datum::Datum::Oid(arg.ty().declared().id.0), TypeId::REGTYPE));
        }
        if let ("pg_collation_for", [arg]) = (name, args.as_slice()) {
            return self.name_of_collation(arg, at);
        }
        if let Some(own) = self.citext_call(name, &args, at)? {
            return Ok(own);
        }
        self.citext_flags(name, &mut args, at)?;
        if datum::functions::system::is_of_large_objects(name) {
            let what = format!("large objects are not supported: function {name}");
            let refused = PlanError::new(PlanErrorKind::FeatureNotSupported(what));
            return Err(refused.with_hint("Keep the data in a column of type bytea.").at(at));
        }
        if let Some(cast) = self.cast_by_name(name, &args, at)? {
            return Ok(cast);
        }
        // `pg_lsn('0/0')` is a literal of that type, although a function has the name too.
        if let [arg] = args.as_slice()
            && arg.ty().id == TypeId::UNKNOWN
            && arg.as_const().is_some()
            && let Some(info) = datum::types::TYPES.iter().find(|t| t.name == name && t.category != 'P')
        {
            return self.coerce(arg.clone(), info.id.plain(), CastContext::Explicit, at);
        }
        // `AT LOCAL` is syntax, and so works in both versions. Its operand stands before it.
        let is_at_local = name == "timezone" && matches!(exprs, [operand] if operand.at < at);
        let functions =
            if is_at_local { datum::functions::by_name(name).to_vec() } else { self.functions_called(name) };
        let overloads: Vec<Overload> = functions
            .iter()
            .map(|f| Overload { args: f.args, variadic: f.variadic, optional: f.optional, result: f.result })
            .collect();
        let actual: Vec<TypeId> = args.iter().map(|a| a.ty().id).collect();
        let arg_at = |i: usize| exprs.get(i).map_or(at, |e| e.at);
        match choose_overload(&overloads, &actual, variadic) {
            Ok((i, signature)) => {
                let (function, first_type) = (functions[i], args.first().map(Scalar::ty));
                self.note_extension_of(function.oid);
                let mut spread = variadic && function.variadic;
                if spread && signature.args.last().is_none_or(|t| t.element().is_none()) {
                    let what = "VARIADIC argument must be an array".to_string();
                    return error(
                        PlanErrorKind::DatatypeMismatch(what),
                        arg_at(actual.len().saturating_sub(1)),
                    );
                }
                let mut args = args
                    .into_iter()
                    .zip(&signature.args)
                    .enumerate()
                    .map(|(i, (a, ty))| self.coerce(a, ty.plain(), CastContext::Implicit, arg_at(i)))
                    .collect::<Result<Vec<_>>>()?;
                if let Some((function, row)) = datum::extensions::row_function(function.oid).zip(first_type) {
                    return self.row_call(function, args, row, at);
                }
                super::reg_names::for_function(name, &mut args);
                self.open_query_argument(function.oid, &mut args, at)?;
                self.check_hashed_table(name, &args)?;
                self.pack_hashed_keys(name, &mut args, &actual, &mut spread);
                let ty = signature.result.plain();
                if function.args.first() == Some(&TypeId::ANYENUM) {
                    return self.enum_call(function, args, ty);
                }
                let value = match datum::functions::of_operators::string_operator(function) {
                    Some(operator) => Scalar::Operator { operator, args, ty },
                    None => Scalar::Call { function: self.form_of(function, &args), args, spread, ty },
                };
                let value = self.with_own_letters(self.in_own_version(self.collated(value, at)?));
                self.in_domain_of_operands(value)
            }
            Err(ambiguous) => {
                // `f(row)` is its field, also where a type has that name.
                if let [arg] = args.as_slice()
                    && let Some(field) = self.named_field(arg, name)
                {
                    self.meet_attributes(arg.ty().id);
                    return Ok(field);
                }
                // `text(x)`, `int4(x)`, `date(x)`: a type's name with one argument is a cast.
                if let [arg] = args.as_slice()
                    && let Some(info) =
                        datum::types::TYPES.iter().find(|t| t.name == name && t.category != 'P')
                    && (arg.ty().id == TypeId::UNKNOWN
                        || datum::cast::find_cast(arg.ty().id, info.id).is_some()
                        || arg.ty().id == info.id
                        || info.category == 'S')
                {
                    return self.coerce(arg.clone(), info.id.plain(), CastContext::Explicit, at);
                }
                // `d(x)` is a cast to a domain.
                if let [arg] = args.as_slice()
                    && let Some(domain) = self
                        .view
                        .enum_named(None, name)
                        .filter(|ty| ty.is_domain() && !self.is_stored && !self.views.binds_definition())
                {
                    let ty = self.view.enums().sql_type(domain)?;
                    return self.coerce(arg.clone(), ty, CastContext::Explicit, at);
                }
                let fits = |_: &Self, types: &[SqlType]| {
                    choose_overload(&overloads, &types.iter().map(|ty| ty.id).collect::<Vec<_>>(), variadic)
                        .is_ok()
                };
                match self.after_own_casts(&args, fits, at)? {
                    Some(args) => self.scalar_call(name, args, variadic, exprs, at),
                    None => Err(self.with_missing_extension(no_function(name, &actual, ambiguous, at), name)),
                }
            }
        }
    }

    /// A stored expression of an earlier release keeps the results that it had. A statement follows the older indexes of its tables.
    fn form_of(&self, function: &'static datum::Function, args: &[Scalar]) -> &'static datum::Function {
        let earlier =
            datum::functions::superseded::earlier_form(function, args.last().and_then(Scalar::as_const));
        earlier.filter(|_| !self.obeys_collations() && !self.views.is_describing()).unwrap_or(function)
    }

    /// Binds a call of a set-returning function.
    pub(super) fn set_call(
        &mut self,
        name: &str,
        mut args: Vec<Scalar>,
        exprs: &[&Expr],
        at: usize,
    ) -> Result<SetCall> {
        self.citext_flags(name, &mut args, at)?;
        let functions = self.table_functions_called(name);
        let ends_in_array = args.last().is_some_and(|last| last.ty().id.element().is_some());
        let overloads: Vec<Overload> = functions
            .iter()
            .map(|f| {
                let variadic = f.is_variadic() && args.len() >= f.args.len() && !ends_in_array;
                Overload { args: f.args, variadic, optional: f.optional, result: f.result }
            })
            .collect();
        let actual: Vec<TypeId> = args.iter().map(|a| a.ty().id).collect();
        let (i, signature) = choose_overload(&overloads, &actual, false)
            .map_err(|ambiguous| no_function(name, &actual, ambiguous, at))?;
        let function = functions[i];
        self.note_extension_of(function.oid);
        let mut args = args
            .into_iter()
            .zip(&signature.args)
            .enumerate()
            .map(|(i, (a, ty))| {
                self.coerce(a, ty.plain(), CastContext::Implicit, exprs.get(i).map_or(at, |e| e.at))
            })
            .collect::<Result<Vec<_>>>()?;
        self.open_query_argument(function.oid, &mut args, at)?;
        self.collate_search(name, &mut args, at)?;
        if matches!(name, "ts_parse" | "ts_debug") && self.knows_only_ascii() {
            args.push(Scalar::bool(true));
        }
        let types = if function.columns.is_empty() {
            vec![signature.result.plain()]
        } else {
            let element = signature.args.first().and_then(|array| array.element());
            let concrete = |ty| element.filter(|_| ty == TypeId::ANYELEMENT).unwrap_or(ty);
            function.columns.iter().map(|(_, ty)| concrete(*ty).plain()).collect()
        };

        if function.is_on_slots() {
            args.insert(0, Scalar::constant(datum::Datum::text(name), TypeId::TEXT));
            let ty = slots::CALL.result.plain();
            args = vec![Scalar::Call { function: &slots::CALL, args, spread: false, ty }];
        }
        Ok(SetCall { function: SetFunction::Table(function), args, types })
    }
    pub(super) fn value_function(&mut self, name: &str, precision: Option<i32>, at: usize) -> Result<Scalar> {
        let no_args = |b: &mut Self, f: &str| b.scalar_call(f, vec![], false, &[], at);
        let cast = |b: &mut Self, ty: TypeId| {
            let now = no_args(b, "now")?;
            b.coerce(now, ty.plain(), CastContext::Explicit, at)
        };
        let out = match name {
            "current_date" => return cast(self, TypeId::DATE),
            "current_timestamp" => no_args(self, "now")?,
            "localtimestamp" => cast(self, TypeId::TIMESTAMP)?,
            "current_time" => cast(self, TypeId::TIMETZ)?,
            "localtime" => cast(self, TypeId::TIME)?,
            "current_role" | "user" => return no_args(self, "current_user"),
            "current_catalog" => return no_args(self, "current_database"),
            other => return no_args(self, other),
        };
        Ok(match precision {
            Some(p) => {
                let ty = datum::SqlType::new(out.ty().id, p);
                Scalar::Typmod { arg: Box::new(out), ty, explicit: false }
            }
            None => out,
        })
    }
}

/// A call with named arguments as one without.
pub(super) fn in_position(name: &str, call: &Call, at: usize) -> Result<Call> {
    let is_named = |name: &str| call.args.iter().any(|arg| arg.name.as_deref() == Some(name));
    let parameters = &datum::functions::parameters_of_call(name, call.args.len(), is_named);
    let mut given: Vec<Option<&Expr>> = vec![None; parameters.len().max(call.args.len())];
    for (i, a) in call.args.iter().enumerate() {
        let place = match &a.name {
            None if call.args[..i].iter().any(|a| a.name.is_some()) => {
                let what = "positional argument cannot follow named argument".to_string();
                return error(PlanErrorKind::SyntaxError(what), a.expr.at);
            }
            None => Some(i),
            Some(n) => parameters.iter().position(|(p, _)| p == n),
        };
        match place.and_then(|p| given.get_mut(p)) {
            Some(slot @ None) => *slot = Some(&a.expr),
            Some(Some(_)) => {
                let what = format!(
                    "argument name \"{}\" used more than once",
                    a.name.as_deref().unwrap_or_default()
                );
                return error(PlanErrorKind::SyntaxError(what), a.expr.at);
            }
            None => {
                let what =
                    format!("function {name}({} => ...) does not exist", a.name.as_deref().unwrap_or(""));
                return error(PlanErrorKind::UndefinedFunction(what), at);
            }
        }
    }
    let count = given.iter().rposition(Option::is_some).map_or(0, |last| last + 1);
    let mut args = Vec::with_capacity(count);
    for (slot, (parameter, default)) in given[..count].iter().zip(parameters) {
        let expr = match (slot, default) {
            (Some(e), _) => (*e).clone(),
            (None, Some(text)) if *text == datum::functions::NULL_DEFAULT => Expr::new(at, ExprKind::Null),
            (None, Some(text)) => Expr::new(at, ExprKind::String((*text).into())),
            (None, None) => {
                let what = format!("function {name} needs its argument \"{parameter}\"");
                return error(PlanErrorKind::UndefinedFunction(what), at);
            }
        };
        args.push(Argument { name: None, expr });
    }
    Ok(Call { args, ..call.clone() })
}

/// These need a record of all running and ended transactions by their numbers. A number is known only to its own session.
const OF_OTHER_TRANSACTIONS: [&str; 4] =
    ["pg_current_snapshot", "txid_current_snapshot", "pg_xact_status", "txid_status"];

pub(super) fn no_function(name: &str, actual: &[TypeId], ambiguous: bool, at: usize) -> PlanError {
    if OF_OTHER_TRANSACTIONS.contains(&name) {
        let hint = "To read changes in commit order, use a change stream. To learn whether a transaction has committed, look for a row that it wrote.";
        return PlanError::not_supported(format!("function {name}")).with_hint(hint).at(at);
    }

    let types: Vec<String> = actual.iter().map(TypeId::to_string).collect();
    let spelled = format!("function {name}({})", types.join(", "));
    if ambiguous {
        return PlanError::new(PlanErrorKind::AmbiguousFunction(format!("{spelled} is not unique")))
            .with_hint(
                "Could not choose a best candidate function. You might need to add explicit type casts.",
            )
            .at(at);
    }
    PlanError::new(PlanErrorKind::UndefinedFunction(format!("{spelled} does not exist")))
        .with_hint("No function matches the given name and argument types. You might need to add explicit type casts.")
        .at(at)
}
