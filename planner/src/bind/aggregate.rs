//! Aggregates, window functions and sets of rows met while the expressions of one SELECT are bound. Each leaves a
//! placeholder; the operators that compute them are put below the projection afterwards.

use super::call::no_function;
use super::resolve::{Overload, choose_overload};
use super::same::{same, same_window};
use super::{Binder, error, json, reg_names};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Bound, Call, Expr, ExprKind, OrderItem, Over, WindowSpec};
use crate::plan::{
    AggregateCall, AggregateFunction, FrameBound, FrameExclude, FrameUnits, SetCall, SetFunction, SortKey,
    WindowCall, WindowFrame, WindowFunction,
};
use crate::scalar::Scalar;
use datum::record::RowType;
use datum::{Aggregate, CastContext, SqlType, TypeId};

type Chosen = (WindowFunction, Vec<Scalar>, SqlType);

/// What one SELECT has met so far. Ids are those of the columns that will carry the values.
#[derive(Default)]
pub struct SelectState {
    pub aggregates: Vec<(usize, AggregateCall)>,
    pub windows: Vec<(usize, WindowCall, Vec<Scalar>, Vec<SortKey>)>,
    pub sets: Vec<(usize, SetCall)>,
    pub groupings: Vec<(usize, Vec<Scalar>, usize)>,
    /// Each aggregate that needs the session: its id, its collected rows, and its value (`routines::folds`).
    pub folds: Vec<(u32, Scalar, Scalar)>,
    pub named_windows: Vec<(String, WindowSpec)>,
    /// Where aggregates, windows and sets are refused, and what to call that place; empty: allowed.
    pub no_aggregates: Option<&'static str>,
    pub no_windows: Option<&'static str>,
    pub no_sets: Option<&'static str>,
    pub in_aggregate: bool,
    pub in_window: bool,
    pub is_cursor: bool,
    /// Which of the binder's scopes holds the names of this SELECT's FROM clause.
    pub scope: usize,
}

/// The window of that name in a WINDOW clause, with the clauses that it inherits.
fn named_window(name: &str, windows: &[(String, WindowSpec)], at: usize) -> Result<WindowSpec> {
    let Some((_, spec)) = windows.iter().find(|(own, _)| own == name) else {
        return error(PlanErrorKind::UndefinedObject(format!("window \"{name}\" does not exist")), at);
    };
    completed_window(spec, windows)
}

/// Adds PARTITION BY and ORDER BY from the chain of windows that `spec` is based on.
fn completed_window(spec: &WindowSpec, windows: &[(String, WindowSpec)]) -> Result<WindowSpec> {
    let mut spec = spec.clone();
    let mut candidates = windows;
    while let Some(name) = spec.base.take() {
        let Some(position) = candidates.iter().position(|(own, _)| *own == name) else {
            return error(
                PlanErrorKind::UndefinedObject(format!("window \"{name}\" does not exist")),
                spec.at,
            );
        };
        let base = &candidates[position].1;
        let overridden = if !spec.partition_by.is_empty() {
            Some("PARTITION BY")
        } else {
            (!spec.order_by.is_empty() && !base.order_by.is_empty()).then_some("ORDER BY")
        };
        if let Some(clause) = overridden {
            let what = format!("cannot override {clause} clause of window \"{name}\"");
            return error(PlanErrorKind::WindowingError(what), spec.at);
        }

        spec.partition_by.clone_from(&base.partition_by);
        spec.order_by.extend(base.order_by.iter().cloned());
        spec.base.clone_from(&base.base);
        // A window of the WINDOW clause can name only an earlier one.
        candidates = &candidates[..position];
    }
    Ok(spec)
}

impl Binder<'_> {
    pub(super) fn state(&mut self) -> &mut SelectState {
        if self.selects.is_empty() {
            self.selects.push(SelectState {
                no_aggregates: Some("this expression"),
                no_windows: Some("this expression"),
                no_sets: Some("this expression"),
                ..SelectState::default()
            });
        }
        let last = self.selects.len() - 1;
        &mut self.selects[last]
    }
    /// Binds with aggregates and window functions refused.
    pub(super) fn plain_expr(&mut self, e: &Expr, place: &'static str) -> Result<Scalar> {
        self.in_plain_place(place, |binder| binder.expr(e))
    }

    /// As `plain_expr`, but set-returning functions are allowed.
    pub(super) fn expr_with_sets(&mut self, e: &Expr, place: &'static str) -> Result<Scalar> {
        self.in_plain_place(place, |binder| {
            binder.state().no_sets = None;
            binder.expr(e)
        })
    }

    /// Binds expressions in which aggregates, window functions and sets are refused.
    pub(super) fn in_plain_place<T>(&mut self, place: &'static str, bind: impl FnOnce(&mut Self) -> T) -> T {
        let state = self.state();
        let saved = (state.no_aggregates, state.no_windows, state.no_sets);
        (state.no_aggregates, state.no_windows, state.no_sets) = (Some(place), Some(place), Some(place));
        let out = bind(self);
        let state = self.state();
        (state.no_aggregates, state.no_windows, state.no_sets) = saved;
        out
    }

    /// As `plain_expr`, for a default, a check or a generated column.
    pub(super) fn stored_expr(&mut self, e: &Expr, place: &'static str) -> Result<Scalar> {
        let before = std::mem::replace(&mut self.is_stored, true);
        let out = self.plain_expr(e, place);
        self.is_stored = before;
        out
    }

    /// As `stored_expr`, for a text of a descriptor, by the rules that its mark asks for.
    pub(super) fn stored_sql(&mut self, sql: &str, place: &'static str) -> Result<Scalar> {
        let expr = crate::parse::parse_expr(sql)?;
        let before = std::mem::replace(&mut self.lowering.is_strict, catalog::strict::is_strict(sql));
        let was_of_18 = std::mem::replace(&mut self.lowering.is_of_18, catalog::strict::is_of_18(sql));
        let out = self.stored_expr(&expr, place);
        (self.lowering.is_strict, self.lowering.is_of_18) = (before, was_of_18);
        out
    }

    pub(super) fn aggregate_call(&mut self, name: &str, call: &Call, at: usize) -> Result<Scalar> {
        let inside = std::mem::replace(&mut self.state().in_aggregate, true);
        let bound = self.bind_aggregate(name, call, at);
        self.state().in_aggregate = inside;
        self.place_aggregate(bound?, at)
    }
    /// Which SELECT computes an aggregate: the innermost of those whose columns it names, as the standard has it; without
    /// any column the one that it stands in.
    pub(super) fn aggregate_level<'s>(
        &mut self,
        args: impl Iterator<Item = &'s Scalar>,
        at: usize,
    ) -> Result<usize> {
        self.state();
        let here = self.selects.len() - 1;
        let mut names = std::collections::HashSet::new();
        for arg in args {
            crate::rules::used(arg, &mut names);
            names.extend(super::direct_arguments::placeholders(arg));
        }
        let innermost =
            (0..self.scopes.len()).rev().find(|i| names.iter().any(|n| self.scopes[*i].holds(*n)));

        // An aggregate may contain only aggregates of a query further out than its own.
        let contains_own = |s: &SelectState| {
            Some(s.scope) >= innermost && s.aggregates.iter().any(|(id, _)| names.contains(id))
        };
        if self.selects.iter().any(contains_own) {
            return error(
                PlanErrorKind::GroupingError("aggregate function calls cannot be nested".into()),
                at,
            );
        }

        let Some(scope) = innermost else { return Ok(here) };
        if let Some(level) = (0..=here).rev().find(|l| self.selects[*l].scope == scope) {
            return Ok(level);
        }
        // The names are those of a FROM clause that is still being read.
        let place = self.selects[here].no_aggregates.unwrap_or("FROM clause of their own query level");
        error(PlanErrorKind::GroupingError(format!("aggregate functions are not allowed in {place}")), at)
    }
    fn bind_aggregate(&mut self, name: &str, call: &Call, at: usize) -> Result<AggregateCall> {
        let (function, args, ty) = self.resolve_aggregate(name, call, at)?;
        self.complete_aggregate(name, (AggregateFunction::Registered(function), args, ty), call, at)
    }
    /// Binds the clauses of a call whose aggregate is chosen.
    pub(super) fn complete_aggregate(
        &mut self,
        name: &str,
        (function, mut args, ty): (AggregateFunction, Vec<Scalar>, SqlType),
        call: &Call,
        at: usize,
    ) -> Result<AggregateCall> {
        let mut order_by = self.sort_keys(&call.order_by, "an aggregate's ORDER BY")?;
        if let Some(direct) = function.registered().and_then(|function| function.direct_args) {
            if call.within_group.is_empty() {
                let what = format!("WITHIN GROUP is required for ordered-set aggregate {name}");
                return error(PlanErrorKind::WrongObjectType(what), at);
            }
            // the ordered arguments are bound already; sort by them
            let direct = usize::from(direct).min(args.len());
            for (arg, written) in args[..direct].iter_mut().zip(&call.args) {
                *arg = self.direct_argument(arg.clone(), written.expr.location());
            }
            order_by = call
                .within_group
                .iter()
                .zip(&args[direct..])
                .map(|(o, arg)| SortKey {
                    expr: arg.clone(),
                    descending: o.descending,
                    nulls_first: o.nulls_first.unwrap_or(o.descending),
                })
                .collect();
        } else if !call.within_group.is_empty() {
            let what = format!("{name} is not an ordered-set aggregate, so it cannot have WITHIN GROUP");
            return error(PlanErrorKind::WrongObjectType(what), at);
        }
        if call.distinct {
            args.iter().try_for_each(|a| super::group::check_equality(a.ty(), at))?;
            let is_cast = |e: &Expr| matches!(e.kind, ExprKind::Cast { .. });
            for (k, key) in order_by.iter().zip(&call.order_by) {
                // The keys must match the arguments as written, before these got the types that the aggregate declares.
                let is_key = |(a, written): (&Scalar, &Expr)| match a {
                    Scalar::Relabel { arg, .. } | Scalar::Cast { arg, .. } if !is_cast(written) => {
                        same(arg, &k.expr) || (!is_cast(&key.expr) && same(a, &k.expr))
                    }
                    _ => same(a, &k.expr),
                };
                if !args.iter().zip(call.args.iter().map(|a| &a.expr)).any(is_key) {
                    let what =
                        "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list";
                    return error(PlanErrorKind::InvalidColumnReference(what.into()), at);
                }
            }
        }
        let filter = match &call.filter {
            Some(f) => {
                let bound = self.plain_expr(f, "FILTER")?;
                Some(self.coerce_bool(bound, "FILTER", f.location())?)
            }
            None => None,
        };
        args.shrink_to_fit();
        Ok(AggregateCall { function, args, distinct: call.distinct, filter, order_by, ty })
    }
    fn resolve_aggregate(
        &mut self,
        name: &str,
        call: &Call,
        at: usize,
    ) -> Result<(&'static Aggregate, Vec<Scalar>, SqlType)> {
        let mut all = self.aggregates_called(name);
        let is_added = |own: &&Aggregate| datum::extensions::of_routine(own.oid).is_some();
        if matches!(&call.name[..], [schema, _] if schema != "pg_catalog") && all.iter().any(is_added) {
            all.retain(is_added);
        }
        if call.star {
            return match all.iter().find(|a| a.args.is_empty()) {
                Some(a) => Ok((*a, vec![], a.result.plain())),
                None => Err(no_function(name, &[], false, at)),
            };
        }
        let exprs: Vec<&Expr> =
            call.args.iter().map(|a| &a.expr).chain(call.within_group.iter().map(|o| &o.expr)).collect();
        let args = exprs.iter().map(|e| self.expr(e)).collect::<Result<Vec<_>>>()?;
        if args.is_empty() && all.iter().any(|a| a.args.is_empty()) {
            let what = format!("{name}(*) must be used to call a parameterless aggregate function");
            return error(PlanErrorKind::WrongObjectType(what), at);
        }
        let overloads: Vec<Overload> = all
            .iter()
            .map(|a| Overload { args: a.args, variadic: false, optional: 0, result: a.result })
            .collect();
        let actual: Vec<TypeId> = args.iter().map(|a| a.ty().id).collect();
        let (i, s) =
            choose_overload(&overloads, &actual, false).map_err(|amb| no_function(name, &actual, amb, at))?;
        self.note_extension_of(all[i].oid);
        if matches!(name, "min" | "max") && actual == [TypeId::CITEXT] {
            return Ok((all[i], args, TypeId::CITEXT.plain()));
        }
        let mut args = args
            .into_iter()
            .zip(&s.args)
            .zip(&exprs)
            .map(|((a, ty), e)| self.coerce(a, ty.plain(), CastContext::Implicit, e.at))
            .collect::<Result<Vec<_>>>()?;
        reg_names::for_function(name, &mut args);
        let function = if self.binds_leniently() || self.views.is_describing() {
            all[i]
        } else {
            crate::eval::incomparable::guarded_aggregate(all[i], &args)
        };
        Ok((function, args, s.result.plain()))
    }
    pub(super) fn grouping(&mut self, args: &[Expr], at: usize) -> Result<Scalar> {
        let bound = args.iter().map(|a| self.plain_expr(a, "GROUPING")).collect::<Result<Vec<_>>>()?;
        let level = self.aggregate_level(bound.iter(), at)?;
        if let Some(place) = self.selects[level].no_aggregates {
            return error(
                PlanErrorKind::GroupingError(format!("grouping operations are not allowed in {place}")),
                at,
            );
        }

        let id = self.fresh();
        self.selects[level].groupings.push((id, bound, at));
        Ok(Scalar::Placeholder { index: id, ty: TypeId::INT4.plain() })
    }

    /// Binds a conditional expression. A set in it would multiply the rows whichever branch is taken.
    pub(super) fn without_sets<T>(&mut self, place: &'static str, bind: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.state().no_sets;
        if !self.binds_leniently() {
            self.state().no_sets = outer.or(Some(place));
        }
        let out = bind(self);
        self.state().no_sets = outer;
        out
    }

    /// Refuses a set-returning function where none may stand.
    pub(super) fn admit_set(&mut self, at: usize) -> Result<()> {
        let state = self.state();
        if let Some(place) = state.no_sets {
            let what = format!("set-returning functions are not allowed in {place}");
            return error(PlanErrorKind::FeatureNotSupported(what), at);
        }
        if state.in_aggregate {
            let what = "aggregate function calls cannot contain set-returning function calls".to_string();
            return error(PlanErrorKind::FeatureNotSupported(what), at);
        }
        Ok(())
    }

    pub(super) fn set_call_in_list(&mut self, name: &str, call: &Call, at: usize) -> Result<Scalar> {
        self.admit_set(at)?;
        let set = if json::makes_rows(name) {
            self.recordset_in_list(name, call, at)?
        } else {
            let exprs: Vec<&Expr> = call.args.iter().map(|a| &a.expr).collect();
            let args = exprs.iter().map(|e| self.expr(e)).collect::<Result<Vec<_>>>()?;
            self.set_call(name, args, &exprs, at)?
        };
        let earlier = super::sets::equal_call(&set, &self.state().sets);
        let (id, ty) = (earlier.unwrap_or_else(|| self.fresh()), set.value_type());
        if let (SetFunction::Table(function), TypeId::RECORD) = (set.function, ty.id) {
            let names = function.columns.iter().map(|(name, _)| (*name).into()).collect();
            let declared = RowType::anonymous(names, set.types.clone());
            self.record_fields.insert(id, json::row_type_of(name, &set.args).unwrap_or(declared));
        }
        self.note_result(id, &set.args);
        self.state().sets.extend(earlier.is_none().then_some((id, set)));
        let value = Scalar::Placeholder { index: id, ty };
        if json::makes_rows(name) { self.checked(value, ty) } else { Ok(value) }
    }

    pub(super) fn window_call(&mut self, name: &str, call: &Call, at: usize) -> Result<Scalar> {
        self.window_call_of(name, None, call, at)
    }
    /// `chosen`: the function with its arguments and its type, unless it is built in.
    pub(super) fn window_call_of(
        &mut self,
        name: &str,
        chosen: Option<Chosen>,
        call: &Call,
        at: usize,
    ) -> Result<Scalar> {
        if let Some(place) = self.state().no_windows {
            let what = format!("window functions are not allowed in {place}");
            return error(PlanErrorKind::WindowingError(what), at);
        }
        if self.state().in_window {
            return error(PlanErrorKind::WindowingError("window function calls cannot be nested".into()), at);
        }
        if self.state().in_aggregate {
            let what = "aggregate function calls cannot contain window function calls".to_string();
            return error(PlanErrorKind::GroupingError(what), at);
        }
        if call.distinct {
            return Err(PlanError::not_supported("DISTINCT for window functions").at(at));
        }
        if !call.order_by.is_empty() {
            return Err(PlanError::not_supported("aggregate ORDER BY for window functions").at(at));
        }
        self.state().in_window = true;
        let out = self.bind_window(name, chosen, call, at);
        // No window call is bound where one is forbidden, so nothing was forbidden before.
        let state = self.state();
        (state.in_window, state.no_windows) = (false, None);
        out
    }
    fn bind_window(&mut self, name: &str, chosen: Option<Chosen>, call: &Call, at: usize) -> Result<Scalar> {
        let pure: Vec<&'static datum::window::WindowFunction> = datum::window::by_name(name).collect();
        let (function, args, ty) = if let Some(chosen) = chosen {
            chosen
        } else if pure.is_empty() {
            if self.aggregates_called(name).is_empty() {
                if !self.functions_called(name).is_empty() {
                    let what = format!(
                        "OVER specified, but {name} is not a window function nor an aggregate function"
                    );
                    return error(PlanErrorKind::WrongObjectType(what), at);
                }
                let args = call.args.iter().map(|a| self.expr(&a.expr)).collect::<Result<Vec<_>>>()?;
                let actual: Vec<TypeId> = args.iter().map(|a| a.ty().id).collect();
                return Err(no_function(name, &actual, false, at));
            }
            let (a, args, ty) = self.resolve_aggregate(name, call, at)?;
            if a.direct_args.is_some() {
                return Err(PlanError::not_supported("OVER for ordered-set aggregates").at(at));
            }
            (WindowFunction::Aggregate(a), args, ty)
        } else {
            let exprs: Vec<&Expr> = call.args.iter().map(|a| &a.expr).collect();
            let args = exprs.iter().map(|e| self.expr(e)).collect::<Result<Vec<_>>>()?;
            let overloads: Vec<Overload> = pure
                .iter()
                .map(|f| Overload { args: f.args, variadic: false, optional: 0, result: f.result })
                .collect();
            let actual: Vec<TypeId> = args.iter().map(|a| a.ty().id).collect();
            let (i, s) = choose_overload(&overloads, &actual, false)
                .map_err(|amb| no_function(name, &actual, amb, at))?;
            let args = args
                .into_iter()
                .zip(&s.args)
                .zip(&exprs)
                .map(|((a, ty), e)| self.coerce(a, ty.plain(), CastContext::Implicit, e.at))
                .collect::<Result<Vec<_>>>()?;
            (WindowFunction::Window(pure[i]), args, s.result.plain())
        };
        let filter = match &call.filter {
            Some(f) => {
                let bound = self.expr(f)?;
                Some(self.coerce_bool(bound, "FILTER", f.location())?)
            }
            None => None,
        };
        self.state().no_windows = Some("window definitions");
        self.check_window_call(&function, call, at)?;
        let windows = &self.state().named_windows;
        let spec = match &call.over {
            Some(Over::Spec(spec)) => completed_window(spec, windows)?,
            Some(Over::Name(name)) => named_window(name, windows, at)?,
            None => return Err(PlanError::internal("a window call without OVER")),
        };
        let mut partition = spec
            .partition_by
            .iter()
            .map(|e| {
                let s = self.expr(e)?;
                super::group::check_equality(s.ty(), e.at)?;
                self.settle(s, e.at)
            })
            .collect::<Result<Vec<_>>>()?;
        let mut order = self.sort_keys(&spec.order_by, "a window's ORDER BY")?;
        let frame = self.window_frame(&spec, &order)?;
        let mut call = WindowCall { function, args, filter, frame, ty };
        let outcome = self.collate_window(&mut call, &mut partition, &mut order, at)?;
        let ty = call.ty;

        let mut earlier = self.state().windows.iter();
        if let Some((id, ..)) =
            earlier.find(|(_, c, p, o)| same_window((c, p, o), (&call, &partition, &order)))
        {
            let id = *id;
            return Ok(self.value_of_call(id, ty, &outcome));
        }
        let id = self.fresh();
        self.state().windows.push((id, call, partition, order));
        Ok(self.value_of_call(id, ty, &outcome))
    }

    /// Refuses the clauses that a call of a window function would ignore.
    fn check_window_call(&mut self, function: &WindowFunction, call: &Call, at: usize) -> Result<()> {
        if call.filter.is_some() && matches!(function, WindowFunction::Window(_)) {
            let what = "FILTER is not implemented for non-aggregate window functions".to_owned();
            self.refuse_if_new(PlanErrorKind::FeatureNotSupported(what), at)?;
        }

        let Some(Over::Spec(WindowSpec { base: Some(base), at, .. })) = &call.over else { return Ok(()) };
        if self.state().named_windows.iter().any(|(name, spec)| name == base && spec.frame.is_some()) {
            let what = format!("cannot copy window \"{base}\" because it has a frame clause");
            self.refuse_if_new(PlanErrorKind::WindowingError(what), *at)?;
        }
        Ok(())
    }

    fn window_frame(&mut self, spec: &WindowSpec, order: &[SortKey]) -> Result<WindowFrame> {
        let Some(f) = &spec.frame else {
            return Ok(WindowFrame {
                units: FrameUnits::Range,
                start: FrameBound::UnboundedPreceding,
                end: FrameBound::CurrentRow,
                exclude: FrameExclude::NoOthers,
            });
        };
        if f.units == FrameUnits::Groups && order.is_empty() {
            return error(
                PlanErrorKind::WindowingError("GROUPS mode requires an ORDER BY clause".into()),
                f.at,
            );
        }
        let mut bound = |b: &Bound| -> Result<FrameBound> {
            let mut offset = |e: &Expr| -> Result<Scalar> {
                let s = self.expr(e)?;
                if self.names_own_column(&s) {
                    let what = format!("argument of {:?} must not contain variables", f.units).to_uppercase();
                    return error(PlanErrorKind::InvalidColumnReference(what), e.at);
                }
                let target = match f.units {
                    FrameUnits::Rows | FrameUnits::Groups => TypeId::INT8,
                    FrameUnits::Range => {
                        let [key] = order else {
                            let what =
                                "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column";
                            return error(PlanErrorKind::WindowingError(what.into()), e.at);
                        };
                        match key.expr.ty().id {
                            TypeId::DATE
                            | TypeId::TIME
                            | TypeId::TIMETZ
                            | TypeId::TIMESTAMP
                            | TypeId::TIMESTAMPTZ
                            | TypeId::INTERVAL => TypeId::INTERVAL,
                            TypeId::INT2 | TypeId::INT4 | TypeId::INT8 => TypeId::INT8,
                            TypeId::NUMERIC => TypeId::NUMERIC,
                            TypeId::FLOAT4 | TypeId::FLOAT8 => TypeId::FLOAT8,
                            ty => {
                                let what = format!(
                                    "RANGE with offset PRECEDING/FOLLOWING is not supported for column type {ty}"
                                );
                                return error(PlanErrorKind::FeatureNotSupported(what), e.at);
                            }
                        }
                    }
                };
                if f.units == FrameUnits::Range
                    && !super::resolve::can_coerce(s.ty().id, target, CastContext::Implicit)
                {
                    let what = format!(
                        "RANGE with offset PRECEDING/FOLLOWING is not supported for column type {} and offset type {}",
                        order[0].expr.ty().id,
                        s.ty().id
                    );
                    return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what))
                        .with_hint("Cast the offset value to an appropriate type.")
                        .at(e.at));
                }
                self.coerce(s, target.plain(), CastContext::Assignment, e.at)
            };
            Ok(match b {
                Bound::UnboundedPreceding => FrameBound::UnboundedPreceding,
                Bound::UnboundedFollowing => FrameBound::UnboundedFollowing,
                Bound::CurrentRow => FrameBound::CurrentRow,
                Bound::Preceding(e) => FrameBound::Preceding(offset(e)?),
                Bound::Following(e) => FrameBound::Following(offset(e)?),
            })
        };
        Ok(WindowFrame { units: f.units, start: bound(&f.start)?, end: bound(&f.end)?, exclude: f.exclude })
    }
    /// Sort keys over the input columns (not output names).
    pub(super) fn sort_keys(&mut self, items: &[OrderItem], _what: &'static str) -> Result<Vec<SortKey>> {
        items
            .iter()
            .map(|o| {
                let s = self.expr(&o.expr)?;
                let s = self.settle(s, o.expr.at)?;
                self.check_sortable(&s, o.expr.at)?;
                Ok(SortKey {
                    expr: s,
                    descending: o.descending,
                    nulls_first: o.nulls_first.unwrap_or(o.descending),
                })
            })
            .collect()
    }
    pub(super) fn check_sortable(&self, s: &Scalar, at: usize) -> Result<()> {
        if s.ty().id == TypeId::RECORD {
            return Ok(());
        }
        let has_order = s.ty().id.has_order() || self.binds_leniently();
        // The order of hstore has operators of other names.
        let has_operator = s.ty().id.codec().is_some() && s.ty().id.has_order()
            || self.self_operator("<", s.ty().id, at).is_ok();
        (has_order && has_operator).then_some(()).ok_or_else(|| {
            PlanError::new(PlanErrorKind::UndefinedFunction(format!(
                "could not identify an ordering operator for type {}",
                s.ty().id
            )))
            .with_hint("Use an explicit ordering operator or modify the query.")
            .at(at)
        })
    }
}
