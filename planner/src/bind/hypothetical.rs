//! Hypothetical-set aggregates (`rank(5) WITHIN GROUP (ORDER BY x)`): the place that a row would take among the group's. Each
//! is arithmetic over counts of the rows that sort before it, or together with it.

use super::aggregate::SelectState;
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Call, OperatorName};
use crate::plan::{AggregateCall, AggregateFunction, SortKey};
use crate::scalar::Scalar;
use datum::{CastContext, Datum, TypeId};

impl Binder<'_> {
    pub(super) fn hypothetical(&mut self, name: &str, call: &Call, at: usize) -> Result<Scalar> {
        if call.args.len() != call.within_group.len() {
            let what = format!("function {name} needs as many direct arguments as WITHIN GROUP has");
            return Err(PlanError::new(PlanErrorKind::UndefinedFunction(what))
                .with_hint("To use the hypothetical-set aggregate, the number of hypothetical direct arguments must match the number of ordering columns.")
                .at(at));
        }
        let (before, same, rows) = self.in_aggregate(|b| b.places(call))?;
        let filter = match &call.filter {
            Some(f) => {
                let bound = self.plain_expr(f, "FILTER")?;
                Some(self.coerce_bool(bound, "FILTER", f.location())?)
            }
            None => None,
        };
        let both = |condition: Option<Scalar>| {
            Scalar::conjunction(condition.into_iter().chain(filter.clone()).collect())
        };
        let one = || Scalar::constant(Datum::Int8(1), TypeId::INT8);
        let ahead = self.count(both(Some(before.clone())), vec![], at)?;
        let plus = OperatorName::plain("+");
        let rank = self.operator(&plus, Some(ahead.clone()), one(), at)?;
        let float = |b: &mut Self, s: Scalar| b.coerce(s, TypeId::FLOAT8.plain(), CastContext::Implicit, at);
        match name {
            "rank" => Ok(rank),
            "dense_rank" => {
                let values = rows.into_iter().map(|k| k.expr).collect();
                let groups = self.count(both(Some(before)), values, at)?;
                self.operator(&plus, Some(groups), one(), at)
            }
            "percent_rank" => {
                let all = self.count(both(None), vec![], at)?;
                let (ahead, all) = (float(self, ahead)?, float(self, all)?);
                // Alone it is at the front.
                let zero = Scalar::constant(Datum::Float8(0.0), TypeId::FLOAT8);
                let empty = self.operator(&OperatorName::plain("="), Some(all.clone()), zero.clone(), at)?;
                let share = self.operator(&OperatorName::plain("/"), Some(ahead), all, at)?;
                let ty = TypeId::FLOAT8.plain();
                Ok(Scalar::Case { whens: vec![(empty, zero)], otherwise: Box::new(share), ty })
            }
            _ => {
                let up_to = self.count(both(Some(Scalar::Or(vec![before, same]))), vec![], at)?;
                let all = self.count(both(None), vec![], at)?;
                let up_to = self.operator(&plus, Some(up_to), one(), at)?;
                let all = self.operator(&plus, Some(all), one(), at)?;
                let (up_to, all) = (float(self, up_to)?, float(self, all)?);
                self.operator(&OperatorName::plain("/"), Some(up_to), all, at)
            }
        }
    }

    /// Binds as within the arguments of an aggregate.
    fn in_aggregate<T>(&mut self, f: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let inside = std::mem::replace(&mut self.state().in_aggregate, true);
        let out = f(self);
        self.state().in_aggregate = inside;
        out
    }

    /// Whether a row sorts before the hypothetical one, whether it is its peer, and the sort keys.
    fn places(&mut self, call: &Call) -> Result<(Scalar, Scalar, Vec<SortKey>)> {
        let keys = self.sort_keys(&call.within_group, "WITHIN GROUP")?;
        let (mut before, mut same) = (Vec::new(), Vec::new());
        for (key, arg) in keys.iter().zip(&call.args) {
            let at = arg.expr.at;
            let value = self.expr(&arg.expr)?;
            let ty = key.expr.ty().id;
            let value = self.coerce(value, ty.plain(), CastContext::Implicit, at)?;
            let value = self.direct_argument(value, arg.expr.location());
            let name = if key.descending { ">" } else { "<" };
            let less =
                self.operator(&OperatorName::plain(name), Some(key.expr.clone()), value.clone(), at)?;
            let null = |s: &Scalar, negated| Scalar::IsNull { arg: Box::new(s.clone()), negated };
            // A NULL sorts before or behind all values.
            let apart = Scalar::And(vec![null(&key.expr, !key.nulls_first), null(&value, key.nulls_first)]);
            let less = Scalar::Coalesce { args: vec![less, apart], ty: TypeId::BOOL.plain() };
            let (equal, _) = self.self_operator("=", ty, at)?;
            let mut all = same.clone();
            all.push(less);
            before.extend(Scalar::conjunction(all));
            let (left, right) = (Box::new(key.expr.clone()), Box::new(value));
            same.push(self.collated(Scalar::IsDistinct { equal, left, right, negated: true }, at)?);
        }
        Ok((Scalar::Or(before), Scalar::And(same), keys))
    }

    /// `count(*)`, or `count(DISTINCT (values))`, of the rows that pass.
    fn count(&mut self, filter: Option<Scalar>, values: Vec<Scalar>, at: usize) -> Result<Scalar> {
        let wanted = usize::from(!values.is_empty());
        let Some(function) = datum::aggregates::by_name("count").iter().find(|a| a.args.len() == wanted)
        else {
            return Err(PlanError::internal("there is no count"));
        };
        let distinct = !values.is_empty();
        self.place_aggregate(
            AggregateCall {
                function: AggregateFunction::Registered(function),
                args: if distinct { vec![Scalar::Row(values)] } else { values },
                distinct,
                filter,
                order_by: vec![],
                ty: TypeId::INT8.plain(),
            },
            at,
        )
    }

    /// Gives a bound aggregate to the SELECT that computes it.
    ///
    /// # Errors
    /// `GroupingError`: no aggregate may stand there.
    pub(super) fn place_aggregate(&mut self, mut bound: AggregateCall, at: usize) -> Result<Scalar> {
        let outcome = self.collate_aggregate(&mut bound, at)?;
        let level = self.aggregate_level(bound.scalars(), at)?;
        let refusal = match &self.selects[level] {
            SelectState { no_aggregates: Some(place), .. } => {
                Some(format!("aggregate functions are not allowed in {place}"))
            }
            SelectState { in_aggregate: true, .. } => {
                Some("aggregate function calls cannot be nested".into())
            }
            _ => None,
        };
        if let Some(what) = refusal {
            return error(PlanErrorKind::GroupingError(what), at);
        }
        let ty = bound.ty;
        let calls = &mut self.selects[level].aggregates;
        if let Some((id, _)) = calls.iter().find(|(_, a)| super::same::same_aggregate(a, &bound)) {
            let id = *id;
            return Ok(self.value_of_call(id, ty, &outcome));
        }
        let index = self.fresh();
        self.selects[level].aggregates.push((index, bound));
        Ok(self.value_of_call(index, ty, &outcome))
    }
}
