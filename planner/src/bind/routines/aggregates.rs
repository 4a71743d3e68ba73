//! Calls of the aggregates of CREATE AGGREGATE. Pure functions run within the aggregation, and others after it (`folds`).

use super::folds::Fold;
use super::polymorphism::Implied;
use super::support::{listed_type, parameters};
use crate::bind::direct_arguments::placeholders;
use crate::bind::same::same;
use crate::bind::{Binder, error};
use crate::callee::Callee;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::Call;
use crate::plan::{AggregateFunction, WindowFunction};
use crate::pure::OwnAggregate;
use crate::scalar::Scalar;
use catalog::built_routines::AggregateSteps;
use datum::{CastContext, Datum, SqlType, TypeId};
use std::sync::Arc;

impl Binder<'_> {
    pub(super) fn own_aggregate(
        &mut self,
        call: &Call,
        callee: &Callee,
        args: Vec<Scalar>,
        at: usize,
    ) -> Result<Scalar> {
        let name = &callee.descriptor().name;
        if args.is_empty() && !call.star {
            let what = format!("{name}(*) must be used to call a parameterless aggregate function");
            return error(PlanErrorKind::WrongObjectType(what), at);
        }
        if call.args.iter().any(|arg| arg.name.is_some()) {
            return error(
                PlanErrorKind::FeatureNotSupported("aggregates cannot use named arguments".into()),
                at,
            );
        }
        self.check_aggregated(call, &args, at)?;

        let (steps, state) = self.steps_and_state(callee)?;
        let own = match self.bound_aggregate(callee, steps, state) {
            Ok(own) => Arc::new(own),
            Err(refusal)
                if call.over.is_none() && matches!(refusal.kind(), PlanErrorKind::FeatureNotSupported(_)) =>
            {
                return self.folded_aggregate(call, callee, args, at);
            }
            Err(error) => return Err(error.without_position().at(at)),
        };
        if call.over.is_some() {
            return self.window_call_of(
                name,
                Some((WindowFunction::Own(own), args, callee.result)),
                call,
                at,
            );
        }
        let inside = std::mem::replace(&mut self.state().in_aggregate, true);
        let bound =
            self.complete_aggregate(name, (AggregateFunction::Own(own), args, callee.result), call, at);
        self.state().in_aggregate = inside;
        self.place_aggregate(bound?, at)
    }

    /// The arguments were bound before it was known that they are those of an aggregate.
    fn check_aggregated(&mut self, call: &Call, args: &[Scalar], at: usize) -> Result<()> {
        let named: Vec<usize> = args.iter().flat_map(placeholders).collect();
        let state = self.state();
        let refusal = if state.windows.iter().any(|window| named.contains(&window.0)) {
            match call.over {
                Some(_) => PlanErrorKind::WindowingError("window function calls cannot be nested".into()),
                None => PlanErrorKind::GroupingError(
                    "aggregate function calls cannot contain window function calls".into(),
                ),
            }
        } else if state.sets.iter().any(|set| named.contains(&set.0)) {
            PlanErrorKind::FeatureNotSupported(
                "aggregate function calls cannot contain set-returning function calls".into(),
            )
        } else {
            return Ok(());
        };
        error(refusal, at)
    }

    fn folded_aggregate(
        &mut self,
        call: &Call,
        callee: &Callee,
        args: Vec<Scalar>,
        at: usize,
    ) -> Result<Scalar> {
        let (steps, state) = self.steps_and_state(callee)?;
        let rows = self.collected_rows(call, args, at)?;
        let id = callee.routine.id;
        if let Some((_, _, value)) =
            self.state().folds.iter().find(|(own, of, _)| *own == id && same(of, &rows))
        {
            return Ok(value.clone());
        }

        let fold = Fold::new(self, rows.clone(), state, at)?;
        let values = std::iter::once(fold.state_before_row()).chain(fold.arguments(callee)).collect();
        let bound = self.steps_of(steps, callee, values, fold.last_state())?;
        let is_strict = self.is_strict(&steps.transition);
        let value = fold.into_subquery(self, callee, bound, is_strict)?;

        self.state().folds.push((id, rows, value.clone()));
        Ok(value)
    }

    /// The functions of an aggregate, and the type of its state in this call.
    fn steps_and_state<'c>(&self, callee: &'c Callee) -> Result<(&'c AggregateSteps, SqlType)> {
        let routine = callee.descriptor();
        let steps = &routine
            .aggregate
            .as_ref()
            .ok_or_else(|| PlanError::internal("an aggregate without functions"))?
            .steps;
        let types: Vec<_> =
            routine.inputs().map(|input| input.sql_type().id).zip(callee.input_types()).collect();
        let implied =
            Implied::of(&types).ok_or_else(|| PlanError::internal("the types of an aggregate disagree"))?;
        let state = implied.concrete(listed_type(self.view, TypeId(steps.state_type))?)?;
        Ok((steps, state))
    }

    fn bound_aggregate(
        &mut self,
        callee: &Callee,
        steps: &AggregateSteps,
        state: SqlType,
    ) -> Result<OwnAggregate> {
        let routine = callee.descriptor();
        let values = parameters(std::iter::once(state).chain(callee.input_types()));

        // As in PostgreSQL, it is the aggregate's owner who executes its functions.
        let ([initial, transition, finish], reads) =
            self.pure_bodies(&format!("aggregate {}", routine.name), Some(routine.owner), |binder| {
                binder.steps_of(steps, callee, values, Scalar::Param { index: 0, ty: state })
            })?;
        let (id, name, is_strict) =
            (callee.routine.id, routine.name.clone(), self.is_strict(&steps.transition));
        Ok(OwnAggregate { id, name, reads, initial, transition, is_strict, finish })
    }

    /// The first state; the next one, over `values`, which are a state and the arguments; and the result, over the `last` state.
    fn steps_of(
        &mut self,
        steps: &AggregateSteps,
        callee: &Callee,
        values: Vec<Scalar>,
        last: Scalar,
    ) -> Result<[Scalar; 3]> {
        let state = last.ty();
        let initial = match &steps.initial {
            Some(text) => self.coerce(
                Scalar::constant(Datum::text(text.as_str()), TypeId::UNKNOWN),
                state,
                CastContext::Explicit,
                0,
            )?,
            None => Scalar::null(state),
        };
        let next = self.support_call(&steps.transition, values, 0)?;
        let next = self.coerce(next, state.base(), CastContext::Implicit, 0)?;

        let mut result = last;
        if let Some(finish) = &steps.finish {
            let nulls = callee.input_types().filter(|_| steps.finish_takes_arguments).map(Scalar::null);
            result = self.support_call(finish, std::iter::once(result).chain(nulls).collect(), 0)?;
        }
        Ok([initial, next, self.coerce(result, callee.result.base(), CastContext::Implicit, 0)?])
    }
}
