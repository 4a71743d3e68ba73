//! Binds `JSON_OBJECT`, `JSON_ARRAY` and their aggregates.

use super::{call_of, volatility_of};
use crate::bind::{Binder, error, reg_names};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Call, JsonClauses};
use crate::plan::{AggregateFunction, WindowFunction};
use crate::scalar::Scalar;
use datum::functions::sql_json::{ARRAY, OBJECT};
use datum::{Aggregate, SqlType, TypeId};

/// A constructor makes `jsonb` if RETURNING says so. Without RETURNING it does if an argument has that type.
fn document_type(returning: Option<SqlType>, args: &[Scalar]) -> TypeId {
    let has_jsonb = || args.iter().any(|arg| arg.ty().id == TypeId::JSONB);
    if returning.map_or_else(has_jsonb, |ty| ty.id == TypeId::JSONB) { TypeId::JSONB } else { TypeId::JSON }
}

/// Finds the ordinary aggregate that does the work, such as `jsonb_object_agg_unique`.
fn aggregate_for(json: &JsonClauses, ty: TypeId) -> Result<&'static Aggregate> {
    let kind = if json.form.makes_array() { "agg" } else { "object_agg" };
    let unique = if json.has_unique_keys { "_unique" } else { "" };
    let strict = if json.skips_nulls { "_strict" } else { "" };
    let rows = datum::aggregates::by_name(&format!("{ty}_{kind}{unique}{strict}"));
    rows.first().copied().ok_or_else(|| PlanError::internal("a JSON aggregate is missing"))
}

impl Binder<'_> {
    pub(super) fn json_constructor(&mut self, call: &Call, json: &JsonClauses, at: usize) -> Result<Scalar> {
        let values = self.json_values(call, json)?;
        let returning = self.json_returning(json)?;
        let ty = document_type(returning, &values);

        let rows = if json.form.makes_array() { &ARRAY } else { &OBJECT };
        let function = rows.with(volatility_of(values.iter().map(|value| value.ty().id)));
        let mut args = vec![Scalar::bool(ty == TypeId::JSONB), Scalar::bool(json.skips_nulls)];
        args.extend((!json.form.makes_array()).then(|| Scalar::bool(json.has_unique_keys)));
        args.extend(values);
        self.json_output(call_of(function, args, ty), returning, at)
    }

    pub(super) fn json_aggregate(&mut self, call: &Call, json: &JsonClauses, at: usize) -> Result<Scalar> {
        if let Some(alias) = json.query_alias
            && self.scope_table(None, alias, at)?.columns.len() != 1
        {
            return error(PlanErrorKind::SyntaxError("subquery must return only one column".into()), at);
        }
        let returning = self.json_returning(json)?;
        let args = self.within_aggregate(call, |binder| binder.json_values(call, json))?;
        let ty = document_type(returning, &args);
        let (function, ty) = (aggregate_for(json, ty)?, ty.plain());

        let document = if call.over.is_some() {
            self.window_call_of(
                function.name,
                Some((WindowFunction::Aggregate(function), args, ty)),
                call,
                at,
            )?
        } else {
            let chosen = (AggregateFunction::Registered(function), args, ty);
            let bound = self.within_aggregate(call, |binder| {
                binder.complete_aggregate(function.name, chosen, call, at)
            })?;
            self.place_aggregate(bound, at)?
        };
        self.json_output(document, returning, at)
    }

    /// Binds the parts of an aggregate or window call, in which another such call is refused.
    fn within_aggregate<T>(&mut self, call: &Call, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let state = self.state();
        let before = (state.in_aggregate, state.in_window);
        state.in_aggregate |= call.over.is_none();
        state.in_window |= call.over.is_some();

        let bound = bind(self);
        let state = self.state();
        (state.in_aggregate, state.in_window) = before;
        bound
    }

    fn json_values(&mut self, call: &Call, json: &JsonClauses) -> Result<Vec<Scalar>> {
        let values = (0..call.args.len()).map(|position| self.json_argument(call, json, position));
        let mut values = values.collect::<Result<Vec<_>>>()?;
        reg_names::for_function("json_build_array", &mut values);
        Ok(values)
    }
}
