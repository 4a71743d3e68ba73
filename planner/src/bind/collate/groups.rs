//! Aggregates, windows, GROUP BY and DISTINCT under collations.
//!
//! Where unlike texts can be equal, rows are grouped by sort keys, and the first text that a group meets stands for it.

use super::{Purpose, call, constant, unless_null};
use crate::bind::Binder;
use crate::bind::direct_arguments::Calls;
use crate::error::{PlanError, Result};
use crate::parse::ast::OperatorName;
use crate::plan::*;
use crate::scalar::Scalar;
use datum::collation::functions::{FIRST, MAX, MIN, PACK, UNPACK};
use datum::{Aggregate, Datum, SqlType, TypeId};

pub(super) fn ascending(expr: Scalar) -> SortKey {
    SortKey { expr, descending: false, nulls_first: false }
}

pub(super) fn values_of(columns: &[Column]) -> Vec<Scalar> {
    columns.iter().map(|column| Scalar::column(column.id, column.ty)).collect()
}

/// A call that sees its whole partition and gives a bigint.
pub(super) fn counting(function: WindowFunction, filter: Option<Scalar>) -> WindowCall {
    let frame = WindowFrame::whole_partition();
    WindowCall { function, args: Vec::new(), filter, frame, ty: TypeId::INT8.plain() }
}

pub(super) fn row_number() -> Result<WindowCall> {
    let function = datum::window::by_name("row_number").next();
    Ok(counting(
        WindowFunction::Window(function.ok_or_else(|| PlanError::internal("there is no row_number"))?),
        None,
    ))
}

/// What an aggregate or window call is to the query around it.
pub(in crate::bind) struct Outcome {
    /// The arguments as they were written.
    args: Vec<Scalar>,
    ty: SqlType,
}

impl Binder<'_> {
    /// Lets min and max compare sort keys.
    fn collate_extreme(
        &self,
        function: &mut &'static Aggregate,
        args: &mut [Scalar],
        ty: &mut SqlType,
        at: usize,
    ) -> Result<bool> {
        let ("min" | "max", [value]) = (function.name, args) else { return Ok(false) };
        let Some(order) = self.order_of(&[&*value], Purpose::Compare, at)? else { return Ok(false) };
        *function = if function.name == "min" { &MIN } else { &MAX };
        *value = call(&PACK, vec![value.clone(), constant(&order)], TypeId::BYTEA);
        *ty = TypeId::BYTEA.plain();
        Ok(true)
    }

    fn outcome(&self, args: &[Scalar], ty: SqlType, at: usize) -> Result<Outcome> {
        self.check_collations(args, at)?;
        Ok(Outcome { args: if self.collations.is_used { args.to_vec() } else { Vec::new() }, ty })
    }

    /// The value of a call, given the placeholder of its collated form.
    pub(in crate::bind) fn value_of_call(&mut self, index: usize, ty: SqlType, outcome: &Outcome) -> Scalar {
        self.note_result(index, &outcome.args);
        let placeholder = Scalar::Placeholder { index, ty };
        if ty == outcome.ty {
            return placeholder;
        }
        let element =
            outcome.ty.id.element().map(|element| Scalar::constant(Datum::Oid(element.0), TypeId::OID));
        call(&UNPACK, [placeholder].into_iter().chain(element).collect(), outcome.ty)
    }

    pub(in crate::bind) fn collate_aggregate(&self, bound: &mut AggregateCall, at: usize) -> Result<Outcome> {
        let outcome = self.outcome(&bound.args, bound.ty, at)?;
        let AggregateCall { function, args, distinct, order_by, ty, .. } = bound;
        let AggregateFunction::Registered(function) = function else {
            return self.collate_order(order_by, at).map(|()| outcome);
        };
        // An ordered set sorts by its last argument itself.
        if let ("percentile_disc" | "mode", [.., value], [key]) =
            (function.name, &mut args[..], &mut order_by[..])
            && let Some(order) = self.order_of(&[&*value], Purpose::Sort, at)?
            && (order.is_exact() || function.name != "mode")
        {
            let is_single = ty.id == value.ty().id;
            *ty = if is_single { TypeId::BYTEA.plain() } else { TypeId::BYTEA_ARRAY.plain() };
            *value = call(&PACK, vec![value.clone(), constant(&order)], TypeId::BYTEA);
            key.expr = value.clone();
            return Ok(outcome);
        }
        if function.direct_args.is_none() {
            self.collate_order(order_by, at)?;
        }

        if self.collate_extreme(function, args, ty, at)? {
            return Ok(outcome);
        }
        for value in args.iter().filter(|value| *distinct && value.ty().id == TypeId::RECORD) {
            self.key_of(value, Purpose::Group, at)?;
        }
        match (function.name, &mut args[..]) {
            ("count", [value]) if *distinct => *value = self.keyed(value.clone(), Purpose::Group, at)?,
            ("mode", [value]) if self.key_of(value, Purpose::Group, at)?.is_some() => {
                return Err(PlanError::not_supported(
                    "mode() of citext or under a nondeterministic collation",
                )
                .at(at));
            }
            // Distinct values come in their order.
            (_, [first, ..])
                if *distinct && order_by.is_empty() && self.key_of(first, Purpose::Sort, at)?.is_some() =>
            {
                *order_by = args.iter().cloned().map(ascending).collect();
                self.collate_order(order_by, at)?;
            }
            _ => {}
        }
        Ok(outcome)
    }

    pub(in crate::bind) fn collate_window(
        &self,
        bound: &mut WindowCall,
        partition: &mut [Scalar],
        order: &mut [SortKey],
        at: usize,
    ) -> Result<Outcome> {
        let outcome = self.outcome(&bound.args, bound.ty, at)?;
        if let WindowFunction::Aggregate(function) = &mut bound.function {
            self.collate_extreme(function, &mut bound.args, &mut bound.ty, at)?;
        }
        for value in partition {
            *value = self.keyed(value.clone(), Purpose::Group, at)?;
        }
        self.collate_order(order, at)?;
        Ok(outcome)
    }

    /// Groups by keys where that makes a difference. `columns`: those of the groups, whose values `calls` then chooses.
    pub(in crate::bind) fn collate_groups(
        &mut self,
        groups: &mut [Scalar],
        columns: &mut [Column],
        calls: &mut Calls,
    ) -> Result<()> {
        for (group, column) in groups.iter_mut().zip(columns) {
            let Some(key) = self.key_of(group, Purpose::Group, 0)? else { continue };
            let of_key = Column { id: self.fresh(), name: "group".into(), ty: key.ty(), source: None };
            let packed = call(&PACK, vec![std::mem::replace(group, key)], TypeId::BYTEA);

            let (function, ty) = (AggregateFunction::Registered(&FIRST), packed.ty());
            let first = AggregateCall {
                function,
                args: vec![packed],
                distinct: false,
                filter: None,
                order_by: vec![],
                ty,
            };
            let value = call(&UNPACK, vec![self.add_hidden_call(calls, first)], column.ty);

            // A grouping set that leaves the key out has no value either.
            let value = unless_null(Scalar::column(of_key.id, of_key.ty), value);
            calls.chosen.push((std::mem::replace(column, of_key), value));
        }
        Ok(())
    }

    /// Lets aggregates with DISTINCT take only the first row of each key.
    pub(in crate::bind) fn collate_distinct_calls(&mut self, mut rel: AggregateRel) -> Result<AggregateRel> {
        for bound in rel.calls.iter_mut().filter(|bound| bound.distinct) {
            let Some(keys) = self.group_keys(&bound.args)? else { continue };
            if rel.sets.is_some() {
                let what = "DISTINCT in this aggregate of citext or under a nondeterministic collation with grouping sets";
                return Err(PlanError::not_supported(what));
            }

            let partition = rel.groups.iter().chain(&keys).chain(&bound.filter).cloned().collect();
            let input = std::mem::replace(&mut rel.input, Rel::one_row());
            let numbers;
            (rel.input, numbers) = self.counted(WindowRel {
                input,
                partition,
                order: vec![],
                calls: vec![row_number()?],
                is_sorted: false,
            });
            let is_first =
                self.compare_count("=", &numbers[0], Scalar::constant(Datum::Int8(1), TypeId::INT8))?;
            bound.filter = Scalar::conjunction(bound.filter.take().into_iter().chain([is_first]).collect());
            bound.distinct = false;
        }
        Ok(rel)
    }

    /// The rows of a window of `counting` calls, and their results.
    pub(super) fn counted(&mut self, window: WindowRel) -> (Rel, Vec<Scalar>) {
        let new = |bound: &WindowCall| Column {
            id: self.fresh(),
            name: "window".into(),
            ty: bound.ty,
            source: None,
        };
        let results: Vec<Column> = window.calls.iter().map(new).collect();
        let columns = [&window.input.columns[..], &results[..]].concat();
        (Rel::new(RelKind::Window(Box::new(window)), columns), values_of(&results))
    }

    pub(super) fn compare_count(&mut self, name: &str, count: &Scalar, other: Scalar) -> Result<Scalar> {
        self.operator(&OperatorName::plain(name), Some(count.clone()), other, 0)
    }

    /// What tells rows of these values apart; `None`: the values themselves.
    pub(super) fn group_keys(&self, values: &[Scalar]) -> Result<Option<Vec<Scalar>>> {
        let keys =
            values.iter().map(|value| self.key_of(value, Purpose::Group, 0)).collect::<Result<Vec<_>>>()?;
        let differs = keys.iter().any(Option::is_some);
        Ok(differs.then(|| {
            keys.into_iter().zip(values).map(|(key, value)| key.unwrap_or_else(|| value.clone())).collect()
        }))
    }

    /// SELECT DISTINCT
    pub(in crate::bind) fn distinct_rows(&self, rel: Rel) -> Result<Rel> {
        let columns = rel.columns.clone();
        let Some(keys) = self.group_keys(&values_of(&columns))? else {
            return Ok(Rel::new(RelKind::Distinct { input: Box::new(rel) }, columns));
        };
        let sort = RelKind::Sort {
            input: Box::new(rel),
            keys: keys.iter().cloned().map(ascending).collect(),
            fetch: None,
            presorted: 0,
        };
        Ok(Rel::new(RelKind::DistinctOn { input: Box::new(Rel::new(sort, columns.clone())), keys }, columns))
    }
}
